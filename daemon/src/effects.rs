//! What carrying out a node's outputs leaves for the event loop: nothing of it concerns clients.

use evensong_core::output::{CryptoPhase, Follower, LogEvent, Reading, Recovery, SentinelOrders, SessionStep};

use crate::net::Outbox;

/// Collected over one or several inputs.
#[derive(Debug, Default)]
pub struct Effects {
    /// Number of a ring that must be stored before anything in the box goes out.
    pub ring_seq: Option<u64>,
    /// Votes that are to be remembered.
    pub expected_votes: Option<u32>,
    /// The node stops for this reason, and the daemon ends with this status.
    pub shutdown: Option<(&'static str, u8)>,
    /// The configuration is to be read again.
    pub reload: bool,
    /// Phases of a key rotation that all members have reached.
    pub crypto: Vec<CryptoPhase>,
    /// Changes of the session keys, which precede the frames in the outbox.
    pub session: Vec<SessionStep>,
    /// The node waits for a salt.
    pub wants_salt: bool,
    /// These follow the configuration map anew.
    pub followers: Vec<Follower>,
    /// Figures that are to be read for programs that track them.
    pub figures: Vec<String>,
    /// Delays of the loop are to be forgotten.
    pub forget_delays: bool,
    /// knet's counters are to be reset.
    pub clear_knet: bool,
    /// The log's files are to be opened again, for each of these numbers of the node.
    pub reopen: Vec<u64>,
    /// The flight recorder is to be written, for each of these numbers of the node.
    pub dump: Vec<u64>,
    /// What is to be measured of the machine.
    pub readings: Vec<Reading>,
    /// What a resource that failed makes necessary.
    pub recoveries: Vec<Recovery>,
    /// The log is to say how things are.
    pub tell: bool,
    /// New orders for the sentinel.
    pub sentinel: Option<Box<SentinelOrders>>,
    /// Frames for other nodes.
    pub outbox: Outbox,
    /// Lines for the log.
    pub log: Vec<LogEvent>,
}
