//! Connects votequorum, which counts the votes, with membership, which decides who is in the ring. Neither knows the
//! other, so the node passes their changes on.
//!
//! Membership needs the *quorum rule*, which says what sets of nodes can be quorate. In return it can *suspend* the
//! quorum that the votes give. A node *steps down* on its old ring when other nodes may soon be quorate without it. And
//! a new ring *withholds* its quorum while an absent node may still count on the vote of one of its members.

use super::shared::Shared;
use super::Node;
use crate::debug::{DebugEvent, MembershipEvent, Topic};
use crate::service::votequorum::{self, Votequorum};
use crate::wire::service::Incoming;

impl Node {
    /// Tells membership which sets of nodes can be quorate.
    pub(super) fn update_quorum_rule(&mut self) {
        let rule = self.control.registry.instance::<Votequorum>().quorum_rule(&self.shared.config);
        self.shared.ring.set_quorum_rule(rule);
    }

    /// During synchronization the votes are incomplete. Its end updates the rule.
    pub(super) fn update_quorum_rule_unless_syncing(&mut self) {
        if !self.shared.ring.is_synchronizing() {
            self.update_quorum_rule();
        }
    }

    /// If a delivered message was one of votequorum, tells membership what it has changed.
    pub(super) fn follow_votes(&mut self, incoming: &Incoming<'_>) {
        if incoming.service != votequorum::wire::SERVICE {
            return;
        }
        if let Some(ring) = self.control.registry.instance_mut::<Votequorum>().take_ended_withholding() {
            self.shared.ring.membership_mut().end_withholding(ring);
            self.follow_suspension();
        }
        self.update_quorum_rule_unless_syncing();
    }

    /// Tells votequorum when membership starts or stops suspending this node's quorum.
    #[inline]
    pub(super) fn follow_suspension(&mut self) {
        let ring = &self.shared.ring;
        // Stay suspended until the services have seen the new ring, or the old ring's quorum would briefly return.
        let awaits_services = self.is_suspended && ring.is_installing();
        let suspends = ring.membership().suspends_quorum() || awaits_services;
        if suspends == self.is_suspended {
            return;
        }
        self.is_suspended = suspends;
        self.explain_suspension();
        self.control.call(&mut self.shared, |registry, context| {
            registry.instance_mut::<Votequorum>().suspend(suspends, context);
        });
        self.update_quorum_rule();
    }

    #[cold]
    fn explain_suspension(&mut self) {
        let Shared { ring, outputs, config, now, .. } = &mut self.shared;
        // A suspension has no effect without a quorum provider.
        if !ring.debug().has(Topic::Membership) || !config.quorum.votequorum {
            return;
        }
        let event = match ring.membership().suspension(*now) {
            Some(suspension) => MembershipEvent::Suspended(suspension),
            None => MembershipEvent::SuspensionEnded,
        };
        outputs.push_back(DebugEvent::Membership(event).into());
    }
}
