//! The state that all parts of a node work on.

use std::collections::VecDeque;

use evensong_proto::ids::{ClientId, NodeId};
use evensong_proto::{Reply, ReplyBody, Status};

use super::budget::DeliveryBudget;
use super::negotiation::Negotiation;
use super::traffic::{self, Traffic};
use crate::config::NodeConfig;
use crate::health::Refusal;
use crate::output::{LogEvent, LogLevel, Output};
use crate::ring::Ring;
use crate::service::Message;
use crate::stats::NoteCounts;
use crate::time::{Instant, Span};

/// How long a malformed message shows in the health report.
const MALFORMED_SHOWN: Span = Span::from_millis(60_000);

/// Counts of dropped messages and frames by reason, since the node was created.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    /// Messages that were not sent: the client was in no group, the ring had not started or had stopped, or the message
    /// and its groups exceeded the size limit.
    pub not_sent: u64,
    /// Malformed messages in valid frames.
    pub bad_messages: u64,
    /// Invalid frames on this ring.
    pub bad_frames: u64,
    /// cpg messages from nodes that have no process in the group.
    pub unknown_node: u64,
}

/// The ring, the output queue and the counters.
#[derive(Debug)]
pub struct Shared {
    pub config: NodeConfig,
    pub ring: Ring<Message>,
    pub negotiation: Negotiation,
    /// Whether this node has queued the last barrier of the running synchronization.
    pub is_past_last_barrier: bool,
    pub outputs: VecDeque<Output>,
    pub budget: DeliveryBudget,
    /// The time of the current call.
    pub now: Instant,
    pub traffic: Traffic,
    pub counters: Counters,
    pub notes: NoteCounts,
    /// The sender of the latest malformed message, and the time of its delivery.
    malformed: Option<(NodeId, Instant)>,
}

impl Shared {
    pub fn new(config: NodeConfig) -> Shared {
        Shared {
            ring: Ring::new(&config),
            negotiation: Negotiation::default(),
            is_past_last_barrier: false,
            outputs: VecDeque::new(),
            budget: DeliveryBudget::default(),
            now: Instant(0),
            traffic: Traffic::default(),
            counters: Counters::default(),
            notes: NoteCounts::default(),
            malformed: None,
            config,
        }
    }

    pub fn reply(&mut self, client: ClientId, answer: Result<ReplyBody, Status>) {
        self.outputs.push_back(Output::Reply { client, reply: Box::new(Reply::from(answer)) });
    }

    #[track_caller]
    pub fn log(&mut self, level: LogLevel, subsystem: &'static str, text: String) {
        self.outputs.push_back(Output::Log(Box::new(LogEvent::new(level, subsystem, text))));
    }

    /// Records that a message of `origin` was dropped, because it could not be decoded.
    #[cold]
    pub fn on_malformed(&mut self, origin: NodeId) {
        self.counters.bad_messages += 1;
        self.malformed = Some((origin, self.now));
    }

    /// Reports a recent malformed message.
    pub fn refusal(&self) -> Option<Refusal> {
        self.malformed.filter(|(_, at)| self.now.since(*at) < MALFORMED_SHOWN).map(|(node, _)| Refusal::Malformed(node))
    }

    /// Sends a message of service synchronization, ahead of the messages in the client queue.
    pub fn send_sync(&mut self, message: &[u8]) {
        self.traffic.sent(traffic::of_bytes(message));
        self.ring.mcast_sync(&[message], self.now, &mut self.outputs);
    }
}
