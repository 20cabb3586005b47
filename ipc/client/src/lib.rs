//! Totally ordered group messaging, membership, quorum and replicated state on a cluster of evensong, the replacement
//! for corosync. The crate talks to the local daemon over shared memory, runs on Linux, and needs no C library.
//!
//! | need | start with |
//! |---|---|
//! | send messages that all members receive in the same order | [`Group`] |
//! | keep a value identical on several nodes, through joins, partitions and merges | [`Replica`] |
//! | back up, restore or recover such a value | [`offline`] |
//! | elect a leader, and replace it if it crashes or hangs | [`Election`] |
//! | build locks or sessions | [`StateMachine`] |
//! | list or follow the nodes and the quorum | [`Daemon`] |
//! | read, set or follow configuration keys and statistics | [`Map`] |
//!
//! ```
//! # let _daemon = evensong_lab::Daemon::for_example();
//! use evensong_client::{Daemon, Event, Group};
//!
//! let mut group = Group::join(&Daemon::from_env(), "greetings")?;
//! group.send(b"hello")?;
//! loop {
//!     if let Event::Message(message) = group.recv()? {
//!         assert_eq!(&*message.data, b"hello");
//!         break;
//!     }
//! }
//! # Ok::<(), evensong_client::Error>(())
//! ```
//!
//! To try it without a cluster and without root, run `evensong sandbox --nodes 1 -- cargo run`. For several nodes,
//! start `evensong sandbox`, and then `evensong sandbox run NODE cargo run` for each. On a real node, the user must be
//! root or be listed in `uidgid` of `corosync.conf`.
//!
//! # Blocking, polling and async
//!
//! Calls block by default, and a send waits during backpressure. For an event loop, [`Group`] and [`Watch`] have a
//! descriptor to poll, with `try_recv` and `send_now`. The feature `tokio` adds `AsyncDaemon`, `AsyncElection`,
//! `AsyncGroup`, `AsyncMap`, `AsyncReplica` and `AsyncWatch`, whose calls never block the runtime. Each wait for the
//! daemon has a [timeout](Daemon), except the wait for the next event.
//!
//! # When the daemon goes away
//!
//! After the daemon has stopped or restarted, each handle returns its remaining events and then
//! [`Error::Disconnected`]. A handle does not reconnect by itself, because that would hide that the process has left
//! its groups and missed messages. Drop the handle and join again.

#![forbid(unsafe_code)]
#![deny(missing_docs)]

#[cfg(feature = "tokio")]
mod asynchronous;
mod daemon;
mod election;
mod error;
mod event;
mod group;
mod map;
mod replica;
mod sender;
mod watch;

#[cfg(feature = "tokio")]
pub use asynchronous::{AsyncDaemon, AsyncElection, AsyncGroup, AsyncMap, AsyncReplica, AsyncWatch};
pub use daemon::Daemon;
pub use election::{Election, ElectionOptions, Leader};
pub use error::{Error, Result};
pub use event::{Event, Member, Membership, Message, Quorum, Ring, RingId};
pub use group::Group;
pub use map::{Change, Map, Value};
#[doc(hidden)]
pub use replica::embedding;
pub use replica::offline;
pub use replica::{
    Found, Loss, OnLoss, Pending, Remark, Replica, ReplicaId, ReplicaOptions, SnapshotReader, Stamp, State,
    StateMachine, Status, Update, Version, Wait,
};
pub use sender::{Sender, MAX_MESSAGE_SIZE};
pub use watch::Watch;
