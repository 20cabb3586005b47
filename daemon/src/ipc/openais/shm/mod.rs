//! The shared-memory transports of openais 0.80.6 and corosync 0.97 to 1.4.
//!
//! The client creates a request buffer, a response buffer and an event ring buffer (`ring`), and one of the
//! `semaphores` for each. openais puts the buffers into a System V segment (`objects`), and corosync into files. A
//! request makes no descriptor ready, so a `waiter` thread blocks on the request semaphore while the event loop sleeps.
//! The socket (`notifier`) carries one byte per event. The client can change all of this memory at any time, so
//! requests are copied and indexes are checked.

mod connection;
mod handshake;
mod notifier;
mod objects;
mod ring;
mod semaphores;
mod waiter;

pub use handshake::{accept_files, accept_segment};
pub use objects::Registry;
