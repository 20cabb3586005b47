//! All effects that a node asks of its *caller*, which is the daemon or the simulator. The caller drains them after
//! every input, and carries them out in order.

use std::panic::Location;
use std::sync::Arc;

use bytes::Bytes;
use evensong_proto::control::ControlEvent;
use evensong_proto::ids::{ClientId, NodeId, RingId};
use evensong_proto::{CpgConfchg, Note, Part, Payload, Reply, TotemConfchg};

use crate::config::{Inherited, QuorumMemory};
use crate::debug::DebugEvent;
use crate::health::Report;
use crate::observation::Observation;
use crate::run::Run;
use crate::time::Span;

/// One effect. The type is kept small, because deliveries are moved millions of times a second.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Send frames to peers.
    Send {
        /// The destination; 0 for every peer.
        to: NodeId,
        /// The frames. They are immutable, and shared with the retransmission window and the sending threads.
        frames: Box<Run>,
    },
    /// The reply to the client's oldest unanswered synchronous request.
    Reply {
        /// The client.
        client: ClientId,
        /// The answer.
        reply: Box<Reply>,
    },
    /// A cpg message for a local member.
    CpgDeliver {
        /// The recipient.
        to: ClientId,
        /// Node of the sender.
        node: NodeId,
        /// Process of the sender.
        pid: u32,
        /// The message.
        payload: Payload,
    },
    /// All messages that the node accepted from the latest burst (see `submit::Burst`), for one local recipient. The
    /// caller has just submitted that burst, so it still has the payloads.
    BurstDeliver {
        /// The recipient.
        to: ClientId,
        /// This node.
        node: NodeId,
        /// The process that sent the messages if they are cpg messages, or `None` if they are evs messages.
        pid: Option<u32>,
        /// Whether the recipient is also the sender of the burst.
        own: bool,
    },
    /// A fragment of a large cpg message, for a local member.
    CpgPartialDeliver {
        /// The recipient.
        to: ClientId,
        /// Node of the sender.
        node: NodeId,
        /// Process of the sender.
        pid: u32,
        /// The fragment's position in its message: first, middle or last.
        part: Part,
        /// Length of the whole message.
        total: u32,
        /// The fragment.
        payload: Payload,
    },
    /// A note for a local member.
    CpgNote {
        /// The recipient.
        to: ClientId,
        /// The note and its sender.
        note: Box<Note>,
    },
    /// A change of a group, for a local member.
    CpgConfchg {
        /// The recipient.
        to: ClientId,
        /// The change.
        change: Arc<CpgConfchg>,
    },
    /// A change of the ring, for a local cpg client.
    CpgTotemConfchg {
        /// The recipient.
        to: ClientId,
        /// The change.
        change: Arc<TotemConfchg>,
    },
    /// An evs message for a local client.
    EvsDeliver {
        /// The recipient.
        to: ClientId,
        /// Node of the sender.
        node: NodeId,
        /// The message.
        payload: Payload,
    },
    /// A configuration change, for a local evs client.
    EvsConfchg {
        /// The recipient.
        to: ClientId,
        /// The change.
        change: Arc<TotemConfchg>,
    },
    /// An event of a control service, such as cmap, cfg or votequorum, for a client.
    ControlEvent {
        /// The recipient.
        to: ClientId,
        /// The event.
        event: Box<ControlEvent>,
    },
    /// Close the connection of a client that does not read. It must get no further event.
    Disconnect {
        /// The client.
        client: ClientId,
        /// Why, for the log.
        reason: String,
    },
    /// Shut the node down cleanly.
    Shutdown {
        /// Why, for the log.
        reason: &'static str,
        /// The daemon's exit status.
        status: u8,
        /// Whether the daemon first sends the messages that it has accepted.
        drains: bool,
    },
    /// Reload the configuration file; answered by `Input::Reloaded`.
    Reload,
    /// All members have reached this phase of a key rotation. `CryptoPhase::Loading` only reports progress: some
    /// members have loaded the new key.
    Crypto(CryptoPhase),
    /// Change the session keys, before any later output is carried out.
    Session(Box<SessionStep>),
    /// Reopen the log files; answered by `Input::LogsReopened`.
    ReopenLogs {
        /// Identifies the request in the answer.
        ticket: u64,
    },
    /// The cmap keys that configure this part of the caller have changed. The caller must read them again.
    Follow(RuntimeSetting),
    /// Update statistics through `Input::Map`, because a client tracks them.
    ReadStat {
        /// A key or key prefix of the statistics map.
        key: String,
    },
    /// A client has cleared these statistics.
    ClearStats(Cleared),
    /// Store the ring sequence number. It must be durable before any later output is carried out.
    StoreRingSeq {
        /// Ring sequence number.
        seq: u64,
    },
    /// Store these promises for the next daemon on this host, before any later frame is sent. The record must outlive a
    /// crash of the daemon, but not a reboot.
    StorePromises(Box<Inherited>),
    /// Store the highest expected votes so far, for the next start of the daemon.
    StoreExpectedVotes {
        /// The votes.
        votes: u32,
    },
    /// Store this memory for the next start of the daemon, in place of the previous one. The record must outlive a
    /// reboot. Later outputs need not wait for it.
    StoreQuorumMemory(Box<QuorumMemory>),
    /// Write the flight recorder (the blackbox) to its file; answered by `Input::Dumped`.
    Dump {
        /// Identifies the request in the answer.
        ticket: u64,
    },
    /// A report on whether the ring delivers and, if it does not, why. This answers `Input::CheckHealth`.
    Health(Box<Report>),
    /// Log the daemon's current state.
    LogState,
    /// Measure a system resource, and set its keys `current` and `last_updated`, in this order, through `Input::Map`.
    Measure(Reading),
    /// A monitored resource has failed: take this recovery action.
    Recover(Recovery),
    /// Write a log line.
    Log(Box<LogEvent>),
    /// An event for the debug log, of a topic that `Input::Debug` has named.
    Debug(Box<DebugEvent>),
    /// An event for the daemon's diagnosis and history.
    Observed(Box<Observation>),
    /// Replace the instructions of the sentinel process.
    Sentinel(Box<SentinelOrders>),
}

impl From<Observation> for Output {
    fn from(observation: Observation) -> Output {
        Output::Observed(Box::new(observation))
    }
}

impl From<DebugEvent> for Output {
    fn from(event: DebugEvent) -> Output {
        Output::Debug(Box::new(event))
    }
}

/// Instructions for the sentinel, a companion process that tells the other members when the daemon exits or hangs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SentinelOrders {
    /// The other members. If there are none, the sentinel sends nothing.
    pub peers: Vec<NodeId>,
    /// The frame to send a few times after the daemon has exited.
    pub ended: Bytes,
    /// The frame to send every `tick` once the event loop has not advanced for eight ticks.
    pub stalled: Bytes,
    /// The interval at which the ring's members poll each other while the token is late.
    pub tick: Span,
}

/// Random bytes from which a member's session keys for one ring are derived.
pub type Salt = [u8; 32];

/// A step towards the [session keys](crate::knet::session) of a ring.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SessionStep {
    /// A new ring is installed, which ends the use of the previous ring's session keys. A transport that offers session
    /// keys answers with `Input::Salt`.
    End,
    /// All members have sent a salt, so packets under their session keys must be accepted.
    Accept {
        /// The ring.
        ring: RingId,
        /// The salts, sorted by node id. This node's salt is fresh: it has appeared in no other step.
        salts: Vec<(NodeId, Salt)>,
    },
    /// All members accept the session keys, so this node may encrypt with them.
    Start,
}

impl From<SessionStep> for Output {
    fn from(step: SessionStep) -> Output {
        Output::Session(Box::new(step))
    }
}

/// A node's progress in a key rotation. The values are those of the cfg service's `crypto_reconfig` message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CryptoPhase {
    /// One more member accepts the new key, but not all do yet. This value is never sent to other nodes.
    Loading = 0,
    /// The node accepts the new key.
    Loaded = 1,
    /// The node sends with the new key.
    Activated = 2,
}

/// A part of the caller whose settings can be changed through cmap at run time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RuntimeSetting {
    /// The log: keys below `logging`.
    Log,
    /// The network: the addresses whose packets are dropped, and how often a missing interface is checked.
    Network,
    /// The watchdog's timeout.
    Watchdog,
}

/// A system resource that is measured.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reading {
    /// Memory and swap in use, in percent, as a `u32`.
    MemoryUsed,
    /// The 15-minute load average, as an `f64`.
    Load15Min,
}

impl Reading {
    /// All resources.
    pub const ALL: [Reading; 2] = [Reading::MemoryUsed, Reading::Load15Min];

    /// The prefix of the resource's keys in the configuration map.
    pub fn prefix(self) -> &'static str {
        match self {
            Reading::MemoryUsed => "resources.system.memory_used.",
            Reading::Load15Min => "resources.system.load_15min.",
        }
    }

    /// Parses a limit. As in corosync, only the leading number counts, so `95%` is valid.
    pub fn limit(text: &str) -> Option<f64> {
        let text = text.trim_start();
        // Try the longest prefix first, but none of more than 64 bytes.
        let mut ends = (1..=text.len().min(64)).rev().filter(|end| text.is_char_boundary(*end));
        ends.find_map(|end| text[..end].parse().ok()).filter(|limit: &f64| limit.is_finite())
    }
}

/// What happens when a resource fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Recovery {
    /// The watchdog keepalives stop, so that the watchdog expires.
    Watchdog,
    /// The machine restarts at once.
    Reboot,
    /// The machine is switched off.
    PowerOff,
}

/// The groups of statistics to clear.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Cleared {
    /// `stats.srp` and `stats.pg`, which the node keeps itself.
    pub totem: bool,
    /// `stats.knet`.
    pub knet: bool,
    /// `stats.ipcs`.
    pub ipc: bool,
    /// `stats.schedmiss`.
    pub schedmiss: bool,
}

/// The severity of a log event. As in syslog, the most severe level comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LogLevel {
    /// The operator must act.
    Error,
    /// Something is wrong, but the node continues.
    Warning,
    /// Normal but significant.
    Notice,
    /// Informational.
    Info,
    /// An explanation, for finding a fault.
    Debug,
}

/// A log line of the core.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogEvent {
    /// Severity.
    pub level: LogLevel,
    /// Subsystem as in `logger_subsys` (`TOTEM`, `CPG`, `EVS`, `SYNC`, ...).
    pub subsystem: &'static str,
    /// The text.
    pub text: String,
    /// Where the line was written, for `logging.fileline`.
    pub source: &'static Location<'static>,
}

impl LogEvent {
    /// A line whose source is the caller. A function that only passes a line on needs `#[track_caller]` too.
    #[track_caller]
    pub fn new(level: LogLevel, subsystem: &'static str, text: String) -> LogEvent {
        LogEvent { level, subsystem, text, source: Location::caller() }
    }
}
