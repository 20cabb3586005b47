//! The steps from the rejection of a member to the demand for a ring without it.
//!
//! Members are rejected by the monitor's rules, on news from a status or a leave message, or because the next ring
//! omits them. Each of those ways ends in [`Removal::act_on_rejections`], within the same input.

use evensong_proto::ids::NodeId;

use super::context::Context;
use super::merging::Merging;
use super::sender::StatusSender;
use crate::debug::GatherReason;
use crate::ring::membership::admission::{Admission, Role};
use crate::ring::membership::cause::Cause;
use crate::ring::membership::contact::peers::Peers;
use crate::ring::membership::decisions::rescue::Occasion;
use crate::ring::membership::lease::Leases;
use crate::ring::membership::monitor::{Check, Monitor, Outcome, Poll, Rejections};
use crate::ring::membership::totem::state::Demand;
use crate::votes::QuorumRule;
use crate::wire::join::Join;

/// The parts that a removal uses, borrowed for its duration.
pub struct Removal<'a> {
    pub context: Context<'a>,
    pub rule: &'a QuorumRule,
    pub leases: &'a mut Leases,
    pub monitor: &'a mut Monitor,
    pub peers: &'a mut Peers,
    pub admission: &'a mut Admission,
}

impl Removal<'_> {
    /// Applies the rules of the monitor. If they reject no member, the members that are due get a status request.
    pub fn check_members(&mut self) -> Option<Demand> {
        let outcome = self.run_monitor();
        if let Some(gather) = self.act_on_rejections() {
            return Some(outcome.demand.unwrap_or(gather));
        }
        if let Some(poll) = outcome.poll {
            self.poll_members(poll);
        }
        outcome.demand
    }

    fn run_monitor(&mut self) -> Outcome {
        let Removal { context, rule, leases, monitor, peers, admission } = self;
        let totem = &context.totem;
        let hosts = match admission.role() {
            Role::Host => Some(totem.members()),
            Role::Guest => None,
        };
        let mut check =
            Check { env: context.env, outputs: context.outputs, totem, rule, leases, peers, high: context.high, hosts };
        monitor.check(&mut check)
    }

    /// If members were rejected, demands a gather. Before that, in this order:
    ///
    /// 1. A running merge is aborted, because its ring was chosen before the rejection.
    /// 2. If this node is losing its majority, a rescue begins, so that the gather proposes its ring from the start.
    /// 3. The other members get a status that names the rejected ones, unless they learn of those by themselves.
    pub fn act_on_rejections(&mut self) -> Option<Demand> {
        let now = self.context.env.now;
        self.merging().explain_nodes();
        let rejections = self.monitor.take_rejections();
        if rejections == Rejections::None {
            return None;
        }

        self.merging().abort();
        self.merging().rescue(Occasion::Rejection);
        if rejections == Rejections::Urgent {
            self.poll_members(Poll::All);
        }

        // The next ring usually forms before the next round of status requests.
        let terms = self.leases.watched().terms()?;
        self.monitor.skip_poll(terms, now);
        self.monitor.request_check(now);
        Some(Demand::Gather(GatherReason::Rejection))
    }

    /// Handles a leave message. One from an earlier run of the sender's daemon has a lower ring sequence number, and is
    /// ignored.
    pub fn on_leave(&mut self, join: &Join) -> Option<Demand> {
        self.leases.on_leave(join.from, join.ring_seq);
        if join.ring_seq >= self.leases.watched().ring().seq {
            self.reject(join.from, Cause::Left);
        }
        self.act_on_rejections()
    }

    /// Rejects the members that this `ring` lacks.
    pub fn keep_only(&mut self, ring: &[NodeId]) -> Option<Demand> {
        self.reject_selected(|node| !ring.contains(&node), Cause::Omitted)
    }

    /// Rejects these members, because the next ring must do without them.
    pub fn omit(&mut self, nodes: &[NodeId]) -> Option<Demand> {
        self.reject_selected(|node| nodes.contains(&node), Cause::Omitted)
    }

    /// Rejects all members, so that this node can form a ring of one. No merge may delay that ring, because installing
    /// it may be the only way to tell clients that this node is cut off.
    pub fn resign(&mut self) {
        self.reject_selected(|_| true, Cause::Resigned);
        self.merging().abort();
        self.admission.use_last_try();
    }

    fn reject_selected(&mut self, is_selected: impl Fn(NodeId) -> bool, cause: Cause) -> Option<Demand> {
        let nodes = Vec::from_iter(self.leases.watched().all().map(|(node, _)| node));
        for node in nodes {
            if is_selected(node) {
                self.reject(node, cause);
            }
        }
        self.act_on_rejections()
    }

    /// Rejects one member. The caller must end its input with [`Removal::act_on_rejections`].
    pub(super) fn reject(&mut self, node: NodeId, cause: Cause) {
        self.monitor.reject(node, cause, self.leases, self.context.env.now, self.context.outputs);
    }

    /// Sends status requests to the members that `poll` selects.
    fn poll_members(&mut self, poll: Poll) {
        let now = self.context.env.now;
        let nodes = self.monitor.select(poll, &self.context.totem, self.leases.watched(), self.peers, now);
        for node in nodes {
            self.sender().request(node);
        }
    }

    fn merging(&mut self) -> Merging<'_> {
        let Removal { context, rule, leases, monitor, peers, admission } = self;
        Merging { context: context.reborrow(), rule, leases, monitor, peers, admission }
    }

    fn sender(&mut self) -> StatusSender<'_> {
        let Removal { context, rule, leases, monitor, peers, admission } = self;
        StatusSender { context: context.reborrow(), rule, leases, monitor, peers, admission }
    }
}
