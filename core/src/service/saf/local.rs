//! The state of the SA Forum services that is local to this node, and the replies and events for its clients that
//! result from applying a call. Nothing here influences the replicated state.

use std::collections::{BTreeMap, BTreeSet};

use evensong_proto::ids::NodeId;
use evensong_proto::saf::{Answer, Event, FOREVER};
use evensong_proto::Status;

use super::garbage::Garbage;
use super::id::{Handle, Id};
use super::inbox::Inboxes;
use super::outcome::{Effect, Reply};
use super::parts::Parts;
use super::rule::Rule;
use super::timer::Timer;
use super::trackers::Trackers;
use crate::time::Instant;

/// The local state. Effects are kept only for clients of `node`. The default value belongs to no node, and so keeps
/// none.
#[derive(Debug, Default)]
pub struct Local {
    pub node: NodeId,
    pub now: Instant,
    /// The replica's current history hash, which is the same on all nodes. It stamps new timers and seeds generated
    /// section ids.
    pub stamp: u64,
    pub effects: Vec<Effect>,
    pub inboxes: Inboxes,
    pub trackers: Trackers,
    /// The checkpoints that are known to have no active replica (see `collocated`).
    pub inactive: BTreeSet<Id>,
    pub garbage: Garbage,
    /// For each queue handle, the number of messages that were already in the queue when the handle was opened, and of
    /// which its client has not been notified yet.
    pub unannounced: BTreeMap<Handle, usize>,
    pub rule_off: Option<Rule>,
    /// The results of the calls that are being withdrawn, by call number.
    withdrawn: BTreeMap<u64, Answer>,
}

impl Local {
    pub fn complete(&mut self, call: Id, reply: Reply) {
        if call.node == self.node {
            let answer = self.withdrawn.remove(&call.number).filter(|_| reply == Err(Status::Timeout));
            let reply = answer.map_or(reply, |answer| Ok(Some(answer)));
            self.effects.push(Effect::Complete { call: call.number, reply });
        }
    }

    pub fn complete_in_parts(&mut self, call: Id, parts: Parts) {
        if call.node == self.node {
            self.effects.push(Effect::CompleteInParts { call: call.number, parts });
        }
    }

    /// Ends a blocked call with `answer`, unless it completes first. The call is either a lock request that conflicts
    /// with an orphan lock, or a `saMsgMessageSendReceive` whose buffer is too small for the reply.
    ///
    /// Version 1 of the replication protocol keeps such a call blocked in the replicas. The caller's node therefore
    /// removes it by multicasting an early timeout, and returns `answer` instead of `SA_AIS_ERR_TIMEOUT`.
    pub fn withdraw(&mut self, call: Id, answer: Answer) {
        if call.node == self.node && self.withdrawn.insert(call.number, answer).is_none() {
            self.effects.push(Effect::Withdraw { call: call.number });
        }
    }

    pub fn notify(&mut self, handle: Handle, event: Event) {
        if handle.node == self.node {
            self.effects.push(Effect::Event { session: handle.session, event });
        }
    }

    /// Starts a timer, unless the duration is infinite.
    pub fn timer(&self, duration: u64) -> Option<Timer> {
        (duration < FOREVER).then(|| Timer { at: self.now.0.saturating_add(duration), stamp: self.stamp })
    }

    pub fn obeys(&self, rule: Rule) -> bool {
        !cfg!(feature = "mutation") || self.rule_off != Some(rule)
    }
}
