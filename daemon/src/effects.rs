//! Work that the node (the protocol core, which does no I/O) has requested and the event loop has yet to do. Replies
//! and events for clients are not queued here; they go straight to the IPC server.

use evensong_core::config::{Inherited, QuorumMemory};
use evensong_core::output::{CryptoPhase, LogEvent, Reading, Recovery, RuntimeSetting, SentinelOrders, SessionStep};

use crate::net::Outbox;

/// The pending work, collected from the outputs of one or more inputs to the node.
#[derive(Debug, Default)]
pub struct Effects {
    /// A ring sequence number that must be stored before any frame in `outbox` is sent.
    pub ring_seq: Option<u64>,
    /// The promises that must be recorded before any frame in `outbox` is sent.
    pub promises: Option<Box<Inherited>>,
    /// The highest expected votes, to be stored on disk.
    pub expected_votes: Option<u32>,
    /// The memory of the latest quorate ring, to be stored on disk.
    pub quorum_memory: Option<Box<QuorumMemory>>,
    /// The reason for a shutdown, and its kind.
    pub shutdown: Option<(&'static str, Stop)>,
    /// A configuration reload is requested.
    pub reload: bool,
    /// A reload has ended. The diagnosis must run at once, because it sends the result to the node that has asked.
    pub review: bool,
    /// Phases of a key rotation that all members have reached.
    pub crypto: Vec<CryptoPhase>,
    /// Changes of the session keys, to be applied before the frames in `outbox` are sent.
    pub session: Vec<SessionStep>,
    /// The node needs random bytes, from which the session keys of a new ring are derived.
    pub wants_salt: bool,
    /// Subsystems that must re-read their settings from cmap.
    pub followers: Vec<RuntimeSetting>,
    /// Statistics keys that must be refreshed because clients track them.
    pub stats_keys: Vec<String>,
    /// The recorded scheduling pauses (`stats.schedmiss`) must be cleared.
    pub clear_schedmiss: bool,
    /// knet's counters are to be reset.
    pub clear_knet: bool,
    /// Ticket numbers of requests to reopen the log files. The node matches each result to its request by that number.
    pub reopen: Vec<u64>,
    /// Ticket numbers of requests to write the flight recorder (corosync's blackbox) to disk.
    pub dump: Vec<u64>,
    /// Host resources (memory, load) that must be measured.
    pub readings: Vec<Reading>,
    /// Recovery actions for monitored resources that have failed.
    pub recoveries: Vec<Recovery>,
    /// A statistics dump to the log is requested.
    pub log_stats: bool,
    /// New frames and recipients for the sentinel, the child process that reports a crash or stall.
    pub sentinel: Option<Box<SentinelOrders>>,
    /// Frames for other nodes.
    pub outbox: Outbox,
    /// Lines for the log.
    pub log: Vec<LogEvent>,
}

/// How the daemon stops.
#[derive(Clone, Copy, Debug)]
pub struct Stop {
    /// Its exit status.
    pub status: u8,
    /// Whether it first sends the messages that it has accepted.
    pub drains: bool,
}
