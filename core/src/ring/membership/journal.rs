//! What the operator learns of membership changes: log lines, observations and counters.
//!
//! The protocol only writes to the [`Journal`], so nothing here affects which ring is formed.

use evensong_proto::ids::NodeId;
use evensong_proto::TotemConfchg;

use super::explain::Explained;
use super::situation::Situation;
use super::totem::state::State;
use super::totem::Totem;
use crate::debug::GatherReason;
use crate::health::Disruptions;
use crate::observation::{Departure, Observation};
use crate::output::LogLevel;
use crate::ring::env::{log, Env, Outputs};
use crate::ring::notices::{self, Leaves};
use crate::stats::RingCounters;

/// The record of membership changes.
#[derive(Debug, Default)]
pub struct Journal {
    /// The member that received the token but not the data when the last ring ended.
    lagging: Option<NodeId>,
    leaves: Leaves,
    disruptions: Disruptions,
    counters: RingCounters,
    explained: Explained,
}

impl Journal {
    /// A member has sent its leave message.
    pub fn on_leave(&mut self, node: NodeId, outputs: &mut Outputs) {
        let departure = self.leaves.record(node);
        outputs.push_back(departure.into());
    }

    /// A failure has ended a ring, or the attempt to form one, in this `state`.
    pub fn on_token_lost(&mut self, state: &State) {
        match state {
            State::Synchronizing | State::Settled => self.counters.token_lost += 1,
            State::Commit(_) => self.counters.commit_lost += 1,
            State::Recovery { .. } => self.counters.recovery_lost += 1,
            State::Idle | State::Gather | State::Left => {}
        }
    }

    /// This node is about to enter gather. A `lagging` member has received the token but not the data.
    pub fn on_gather(
        &mut self,
        reason: GatherReason,
        lagging: Option<NodeId>,
        situation: Situation<'_>,
        env: &Env,
        outputs: &mut Outputs,
    ) {
        self.explained.explain_gather(reason, situation, env, outputs);
        self.counters.gathered += 1;
        self.counters.consecutive_gathers += 1;
        if lagging.is_some() {
            self.lagging = lagging;
        }
    }

    pub fn on_consensus_timeout(&mut self) {
        self.counters.disagreed += 1;
    }

    pub fn on_commit(&mut self, totem: &Totem, env: &Env, outputs: &mut Outputs) {
        self.counters.committed += 1;
        self.counters.consecutive_gathers = 0;
        self.explained.explain_state(totem, env, outputs);
    }

    pub fn on_recovery(&mut self, totem: &Totem, env: &Env, outputs: &mut Outputs) {
        self.counters.recovered += 1;
        self.explained.explain_state(totem, env, outputs);
    }

    /// A ring has been installed with these `changes`, which are its transitional and its regular configuration.
    pub fn on_install(&mut self, changes: &[TotemConfchg; 2], totem: &Totem, env: &Env, outputs: &mut Outputs) {
        let [TotemConfchg { left, .. }, TotemConfchg { ring, joined, .. }] = changes;
        self.counters.rings += 1;
        self.counters.consecutive_gathers = 0;
        self.explained.explain_state(totem, env, outputs);
        log(outputs, LogLevel::Notice, notices::formed(*ring, joined, left));
        self.report_lagging(left, env.me, outputs);

        let failure_notice = self.leaves.finish(left);
        let lost = if failure_notice.is_some() { Some(left.as_slice()) } else { None };
        let is_unchanged = left.is_empty() && joined.is_empty();
        self.disruptions.on_install(lost, is_unchanged, &env.config, env.now);
        if let Some(line) = failure_notice {
            log(outputs, LogLevel::Notice, line);
        }
    }

    /// Reports which nodes have `left` because the last ring carried the token but not the data. If this node was the
    /// one that lacked the data, that holds for all of them.
    fn report_lagging(&mut self, left: &[NodeId], me: NodeId, outputs: &mut Outputs) {
        let Some(lagging) = self.lagging.take() else { return };
        for &node in left {
            if lagging == node || lagging == me {
                let detail = "the token passed, but the data did not".to_owned();
                outputs.push_back(Observation::Departure { node, reason: Departure::NoData, detail }.into());
            }
        }
    }

    pub fn on_synchronized(&mut self, env: &Env) {
        self.disruptions.on_synchronized(&env.config, env.now);
    }

    pub fn on_bad_frame(&mut self) {
        self.counters.bad_frames += 1;
    }

    pub fn on_foreign_frame(&mut self) {
        self.counters.foreign += 1;
    }

    pub fn explained(&mut self) -> &mut Explained {
        &mut self.explained
    }

    #[inline]
    pub fn disruptions(&self) -> &Disruptions {
        &self.disruptions
    }

    pub fn disruptions_mut(&mut self) -> &mut Disruptions {
        &mut self.disruptions
    }

    pub fn counters(&self) -> RingCounters {
        self.counters
    }
}
