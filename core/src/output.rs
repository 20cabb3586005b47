//! Everything a node can ask its caller to do. Drain after every input, in order.

use std::sync::Arc;

use bytes::Bytes;
use evensong_proto::control::ControlEvent;
use evensong_proto::ids::{ClientId, NodeId, RingId};
use evensong_proto::{CpgConfchg, Part, Payload, Reply, TotemConfchg};

use crate::observation::Observation;
use crate::run::Run;
use crate::time::Span;

/// One effect. Small on purpose: the hot ones are moved millions of times a second.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Send frames to peers.
    Send {
        /// Who gets them; 0: every peer.
        to: NodeId,
        /// The frames, immutable and shareable (retransmission, send workers).
        frames: Box<Run>,
    },
    /// Answer of the oldest unanswered synchronous request of the client.
    Reply {
        /// Who asked.
        client: ClientId,
        /// The answer.
        reply: Box<Reply>,
    },
    /// A cpg message for a local member.
    CpgDeliver {
        /// Who gets it.
        to: ClientId,
        /// Node of the sender.
        node: NodeId,
        /// Process of the sender.
        pid: u32,
        /// The message.
        payload: Payload,
    },
    /// All executed messages of the burst that was just submitted, for a local client. Their payloads are with the caller.
    BurstDeliver {
        /// The recipient.
        to: ClientId,
        /// This node.
        node: NodeId,
        /// The process that sent cpg messages; `None` for evs.
        pid: Option<u32>,
        /// The recipient is their sender.
        own: bool,
    },
    /// A piece of a large cpg message for a local member.
    CpgPartialDeliver {
        /// Who gets it.
        to: ClientId,
        /// Node of the sender.
        node: NodeId,
        /// Process of the sender.
        pid: u32,
        /// Which piece.
        part: Part,
        /// Length of the whole message.
        total: u32,
        /// The piece.
        payload: Payload,
    },
    /// A change of a group, for a local member.
    CpgConfchg {
        /// Who gets it.
        to: ClientId,
        /// The change.
        change: Arc<CpgConfchg>,
    },
    /// A change of the ring, for a local cpg client.
    CpgTotemConfchg {
        /// Who gets it.
        to: ClientId,
        /// The change.
        change: Arc<TotemConfchg>,
    },
    /// An evs message for a local client.
    EvsDeliver {
        /// Who gets it.
        to: ClientId,
        /// Node of the sender.
        node: NodeId,
        /// The message.
        payload: Payload,
    },
    /// A configuration change, for a local evs client.
    EvsConfchg {
        /// Who gets it.
        to: ClientId,
        /// The change.
        change: Arc<TotemConfchg>,
    },
    /// An event of cmap, for a client.
    ControlEvent {
        /// Who gets it.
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
    /// Stop the node in order, for the reason given.
    Shutdown {
        /// Why, for the log.
        reason: &'static str,
        /// What the daemon ends with; 0: an operator asked for it.
        status: u8,
    },
    /// Read the configuration again; answered by `Input::Reloaded`.
    Reload,
    /// All members have reached this phase of a key rotation.
    Crypto(CryptoPhase),
    /// Change the session keys, before any output behind this one is carried out.
    Session(Box<SessionStep>),
    /// Open the files of the log again; answered by `Input::LogsReopened`.
    ReopenLogs {
        /// Comes back in the answer.
        ticket: u64,
    },
    /// Settings that concern only the caller follow from other keys of the configuration map now.
    Follow(Follower),
    /// Say what figures are now, by `Input::Map`: a program tracks them.
    ReadFigure {
        /// A key of the statistics map, or what keys begin with.
        key: String,
    },
    /// A program has these figures start anew.
    ClearFigures(Cleared),
    /// The number of the ring must be durable before any output behind this one is carried out.
    StoreRingSeq {
        /// Ring sequence number.
        seq: u64,
    },
    /// The most votes that this node ever expected, to be kept beyond its life.
    StoreExpectedVotes {
        /// The votes.
        votes: u32,
    },
    /// Write the flight recorder to its file; answered by `Input::Dumped`.
    Dump {
        /// Comes back in the answer.
        ticket: u64,
    },
    /// Write into the log how things are.
    TellState,
    /// Say how much of this is in use, by `Input::Map`: `current` and `last_updated` of the resource, in
    /// this order.
    Measure(Reading),
    /// A resource has failed: do this.
    Recover(Recovery),
    /// Something worth a log line.
    Log(Box<LogEvent>),
    /// A fact for the diagnosis and the history.
    Observed(Box<Observation>),
    /// Replace the sentinel's orders.
    Sentinel(Box<SentinelOrders>),
}

impl From<Observation> for Output {
    fn from(observation: Observation) -> Output {
        Output::Observed(Box::new(observation))
    }
}

/// What the sentinel process sends when the daemon cannot.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SentinelOrders {
    /// The other members. If there are none, the sentinel sends nothing.
    pub peers: Vec<NodeId>,
    /// The frame to send a few times after the daemon has exited.
    pub ended: Bytes,
    /// The frame to send every `tick` once the event loop has not advanced for eight ticks.
    pub stalled: Bytes,
    /// The tick of the ring's leases.
    pub tick: Span,
}

/// Random bytes from which a member's session keys for one ring are derived.
pub type Salt = [u8; 32];

/// A step towards the [session keys](crate::knet::session) of a ring.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SessionStep {
    /// A new ring is installed. A transport that offers session keys answers with `Input::Salt`.
    End,
    /// All members have sent a salt, so their packets must be opened.
    Accept {
        /// The ring.
        ring: RingId,
        /// Sorted by node id. This node's salt is in no other step.
        salts: Vec<(NodeId, Salt)>,
    },
    /// All members have taken that step, so packets may be sealed.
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
    /// Never sent: one more member accepts the new key, but not all do yet.
    Loading = 0,
    /// It accepts the new key.
    Loaded = 1,
    /// It sends with the new key.
    Activated = 2,
}

/// What of the caller follows the configuration map while the node runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Follower {
    /// The log: keys below `logging`.
    Log,
    /// The network: who is heard, how often a missing interface is looked for.
    Network,
    /// The watchdog's timeout.
    Watchdog,
}

/// What is measured of the machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reading {
    /// Memory and swap in use, in percent: an `u32`.
    MemoryUsed,
    /// Processes that run or wait, the mean of 15 minutes: an `f64`.
    Load15Min,
}

impl Reading {
    /// All of them.
    pub const ALL: [Reading; 2] = [Reading::MemoryUsed, Reading::Load15Min];

    /// What its keys in the configuration map begin with.
    pub fn prefix(self) -> &'static str {
        match self {
            Reading::MemoryUsed => "resources.system.memory_used.",
            Reading::Load15Min => "resources.system.load_15min.",
        }
    }

    /// The limit that a text sets: the number that it begins with, as with the original, so that `95%` is one.
    pub fn limit(text: &str) -> Option<f64> {
        let text = text.trim_start();
        // No number is longer.
        let mut ends = (1..=text.len().min(64)).rev().filter(|end| text.is_char_boundary(*end));
        ends.find_map(|end| text[..end].parse().ok()).filter(|limit: &f64| limit.is_finite())
    }
}

/// What happens when a resource fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Recovery {
    /// The watchdog gets no more food.
    Watchdog,
    /// The machine restarts at once.
    Reboot,
    /// The machine is switched off.
    PowerOff,
}

/// Groups of figures.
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

/// Severity of a log event, syslog's order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LogLevel {
    /// The operator must act.
    Error,
    /// Something is wrong but goes on.
    Warning,
    /// Normal but significant.
    Notice,
    /// Informational.
    Info,
    /// For developers.
    Debug,
}

/// Something worth a log line, as the core sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogEvent {
    /// Severity.
    pub level: LogLevel,
    /// Subsystem as in `logger_subsys` (`TOTEM`, `CPG`, `EVS`, `SYNC`, ...).
    pub subsystem: &'static str,
    /// The text.
    pub text: String,
}
