//! Everything that can happen to a node except client requests, as plain values.

use bytes::Bytes;
use evensong_proto::ids::ClientId;
use evensong_proto::{coded, Service, Value};

use crate::config::NodeConfig;
use crate::links::Link;
use crate::output::{CryptoPhase, Salt};
use crate::run::Run;

/// One input of `Node::handle`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// The daemon is ready: form the first ring.
    Start,
    /// `now` has reached the deadline that the node asked for; early or repeated is harmless.
    Tick,
    /// A datagram arrived from the network.
    Packet {
        /// Its bytes.
        bytes: Bytes,
    },
    /// Several datagrams arrived, one behind the other: the same as each by itself.
    Packets {
        /// The datagrams.
        run: Run,
    },
    /// The configuration changed at run time.
    Reconfigure(Box<NodeConfig>),
    /// A client connected.
    Connect {
        /// Its number.
        client: ClientId,
        /// The service it wants.
        service: Service,
        /// Its process id.
        pid: u32,
    },
    /// A connected client runs as root or as the daemon's user, so it may read the secret key.
    Privileged {
        /// Its number.
        client: ClientId,
    },
    /// A client is gone: its process died, or its connection was closed.
    Disconnect {
        /// Its number.
        client: ClientId,
    },
    /// The level of a reader: when it falls behind, as its backlog changes, and when it has caught up.
    ReaderLevel {
        /// The reader.
        client: ClientId,
        /// Its unread events.
        level: ReaderLevel,
    },
    /// The caller has submitted the requests of every active client once.
    EndOfPass {
        /// The number of active clients.
        active: usize,
    },
    /// The caller changes the maps: what the configuration file says, or figures.
    Map(Vec<MapEdit>),
    /// What is known of the network has changed; this is all of it.
    Links(Vec<Link>),
    /// The socket buffers that the kernel granted, in bytes as it accounts them.
    SocketBuffers {
        /// `SO_RCVBUF`.
        receive: u32,
        /// `SO_SNDBUF`.
        send: u32,
    },
    /// The largest frame that knet sends in one datagram, in bytes.
    DatagramPayload(u32),
    /// This node has reached a phase of a key rotation, which the other members must learn.
    Crypto(CryptoPhase),
    /// The answer to `SessionStep::End`: random bytes that were never used.
    Salt(Box<Salt>),
    /// This node's health summary, for the other members of the current ring.
    Summary(Vec<u8>),
    /// The answer to `Output::Reload`: what the configuration says now; none: it has errors, which
    /// are in the log, and nothing changes.
    Reloaded(Option<Box<Reload>>),
    /// The answer to `Output::ReopenLogs`.
    LogsReopened {
        /// The number that the output had.
        ticket: u64,
        /// Whether all of them could be opened.
        done: bool,
    },
    /// The node is about to stop: services may say so while there still is a ring. `Stop` follows
    /// when `Node::has_taken_leave`, or when that takes too long.
    Leave,
    /// The answer to `Output::Dump`.
    Dumped {
        /// The number that the output had.
        ticket: u64,
        /// The file; empty when it could not be written, which is in the log.
        path: String,
    },
    /// Orderly stop: leave the ring.
    Stop,
}

/// The state of a client's unread events, as the caller of the node measures it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReaderLevel {
    /// More is unread than stays in the CPU cache or fits the event queue.
    pub behind: bool,
    /// Bytes read since it connected.
    pub read: u64,
    /// Unread bytes beyond its event queue.
    pub backlog: u64,
    /// The part of the backlog that it sent itself.
    pub own: u64,
    /// The part of the backlog in fragmented messages, one of which may exceed the hard limit.
    pub fragmented: u64,
    /// Bytes that it has sent and that have not come back yet.
    pub in_flight: u64,
    /// Memory that is left for the backlogs of all clients.
    pub free: u64,
}

/// A configuration that was read again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reload {
    /// The settings.
    pub config: NodeConfig,
    /// What is different in the maps.
    pub edits: Vec<MapEdit>,
}

coded! {
    /// One change of the maps by the caller.
    pub enum MapEdit {
        /// Sets a key of the configuration map.
        1 => Set {
            /// The key.
            key: String,
            /// Its value.
            value: Value,
        },
        /// Takes a key out of the configuration map.
        2 => Delete {
            /// The key.
            key: String,
        },
        /// Sets a key of the statistics map.
        3 => SetFigure {
            /// The key.
            key: String,
            /// Its value.
            value: Value,
        },
        /// Takes a key out of the statistics map.
        4 => DeleteFigure {
            /// The key.
            key: String,
        },
    }
}
