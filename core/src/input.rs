//! All events that a node handles, except client requests (see `submit`), as plain values.
//!
//! The *caller* is the code that drives the node: the daemon or the simulator.

use bytes::Bytes;
use evensong_proto::ids::ClientId;
use evensong_proto::{coded, Service, Status, Value};

use crate::config::NodeConfig;
use crate::debug::Topics;
use crate::links::Link;
use crate::output::{CryptoPhase, Salt};
use crate::run::Run;

/// One input of `Node::handle`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// The daemon is ready: form the first ring.
    Start,
    /// `now` has reached the node's next deadline. An early or repeated tick is harmless.
    Tick,
    /// Check the node's health now. The node answers with `Output::Health`.
    CheckHealth,
    /// A datagram arrived from the network.
    Packet {
        /// Its bytes.
        bytes: Bytes,
    },
    /// A batch of datagrams arrived. This is equivalent to one `Packet` for each.
    Packets {
        /// The datagrams.
        run: Run,
    },
    /// The configuration changed at run time.
    Reconfigure(Box<NodeConfig>),
    /// The caller wants the debug events of these topics from now on. At first it gets none.
    Debug(Topics),
    /// A client connected.
    Connect {
        /// The client's id.
        client: ClientId,
        /// The service that the client has connected to.
        service: Service,
        /// The client's process id.
        pid: u32,
    },
    /// A connected client runs as root or as the daemon's user, so it may read the secret key.
    Privileged {
        /// The client's id.
        client: ClientId,
    },
    /// A client is gone: its process died, or its connection was closed.
    Disconnect {
        /// The client's id.
        client: ClientId,
    },
    /// Reports a client's unread events: when it falls behind, as its backlog changes, and when it has caught up.
    ReaderLevel {
        /// The client.
        client: ClientId,
        /// Its unread events.
        level: ReaderLevel,
    },
    /// The caller has submitted the requests of every active client once.
    EndOfPass {
        /// The number of active clients.
        active: usize,
    },
    /// Changes cmap keys: values from the configuration file, or statistics.
    Map(Vec<MapEdit>),
    /// The addresses or states of links have changed. This is the complete new list.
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
    /// The answer to `SessionStep::End`: fresh random bytes for the session keys of the new ring.
    Salt(Box<Salt>),
    /// This node's health summary, for the other members of the current ring.
    Summary(Vec<u8>),
    /// The answer to `Output::Reload`: the new configuration. `None` means that it could not be read or applied; the
    /// errors were logged, and nothing changes.
    Reloaded(Option<Box<Reload>>),
    /// The answer to an `Output::ReopenLogs`, and to all earlier ones that have had none.
    LogsReopened {
        /// The ticket of that output.
        ticket: u64,
        /// The result for the client, which is an error if a log file could not be opened.
        status: Status,
    },
    /// The daemon accepts no further messages, and sends the queued ones before it stops.
    Drain,
    /// The node is about to stop, and services may send their last messages while the ring still exists. `Stop` follows
    /// when `Node::is_leave_delivered` is true, or after a timeout.
    Leave,
    /// The answer to `Output::Dump`.
    Dumped {
        /// The ticket of that output.
        ticket: u64,
        /// The path of the file; empty if it could not be written, which was logged.
        path: String,
    },
    /// Orderly stop: leave the ring.
    Stop,
}

/// The state of a client's unread events, as the caller of the node measures it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReaderLevel {
    /// Whether the client is behind: its unread events no longer fit into its event queue. With several nodes, it is
    /// also behind if they exceed a fixed size that stands for the CPU cache.
    pub behind: bool,
    /// Bytes that the client has read since it connected.
    pub read: u64,
    /// Unread bytes beyond the client's event queue.
    pub backlog: u64,
    /// The part of the backlog that the client sent itself.
    pub own: u64,
    /// The part of the backlog that is in fragmented messages. It does not count towards the hard limit, at which the
    /// client is disconnected, because a single such message may exceed that limit.
    pub fragmented: u64,
    /// Bytes that the client has sent and that have not been delivered back to it yet.
    pub in_flight: u64,
    /// Memory that is left for the backlogs of all clients.
    pub free: u64,
}

/// A reloaded configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reload {
    /// The settings.
    pub config: NodeConfig,
    /// The resulting changes to cmap.
    pub edits: Vec<MapEdit>,
}

coded! {
    /// One change to cmap's configuration map or statistics map.
    pub enum MapEdit {
        /// Sets a key of the configuration map.
        1 => Set {
            /// The key.
            key: String,
            /// Its value.
            value: Value,
        },
        /// Deletes a key of the configuration map.
        2 => Delete {
            /// The key.
            key: String,
        },
        /// Sets a key of the statistics map.
        3 => SetStat {
            /// The key.
            key: String,
            /// Its value.
            value: Value,
        },
        /// Deletes a key of the statistics map.
        4 => DeleteStat {
            /// The key.
            key: String,
        },
    }
}
