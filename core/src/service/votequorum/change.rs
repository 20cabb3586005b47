//! Following the membership and the configuration: who is gone, and what this node tells others.

use std::sync::Arc;

use evensong_proto::ids::NodeId;
use evensong_proto::TotemConfchg;

use super::ballot::Ballot;
use super::history::{Epoch, Primary};
use super::nodes::{flag, State};
use super::report::{claim, Report};
use super::wire::Message;
use super::{log_remarks, say, Votequorum};
use crate::service::context::Context;

impl Votequorum {
    /// A new ring; the change to it takes effect when all members have introduced themselves.
    pub(super) fn follow(&mut self, change: &Arc<TotemConfchg>, context: &mut Context<'_>) {
        // A ring that never came about is none to start from.
        if !self.changing {
            if self.quorate {
                self.had_quorum.clone_from(&self.members);
            }
            self.before.clone_from(&self.members);
        }
        if std::mem::take(&mut self.reported) && self.may_be_primary() {
            self.history.interrupt(self.as_primary());
        }
        self.ballot = Ballot::new(&change.members);
        self.inherited = None;
        if change.members.len() > 2 && self.two_node() {
            self.set_outgrown(true, context);
        }
        self.changing = true;
        self.released = false;
        if change.members.len() > 1 {
            self.nodes.me_mut().flags &= !flag::FIRST;
        }
        let gone: Vec<NodeId> = self.members.iter().copied().filter(|node| !change.members.contains(node)).collect();
        for node in &gone {
            if let Some(known) = self.nodes.get_mut(*node) {
                known.state = State::Dead;
            }
        }
        if self.settings.last_man_standing && self.starts_window(change.members.len(), !gone.is_empty()) {
            self.window_end = Some(context.now.after(self.settings.window));
        }
        self.members.clone_from(&change.members);
        self.ring = change.ring;
        let alive = flag::DEVICE | flag::DEVICE_ALIVE;
        let in_use = self.nodes.me().flags & alive == alive;
        self.device.on_ring(in_use.then(|| context.now.after(self.settings.device.sync_timeout)));
    }

    /// The current ring as an entry of the history.
    pub(super) fn as_primary(&self) -> Primary {
        let listed =
            |node| self.options.nodes.iter().find(|listed| listed.node == node).map_or(1, |listed| listed.votes);
        let votes = |node| self.nodes.get(node).map_or_else(|| listed(node), |known| known.votes);
        Primary {
            epoch: Epoch::of(self.ring),
            members: self.members.iter().map(|node| (*node, votes(*node))).collect(),
        }
    }

    /// Whether other members may have found the interrupted ring quorate, where an option depends on that.
    fn may_be_primary(&mut self) -> bool {
        let tie_breaker = self.settings.tie_breaker.as_ref();
        if tie_breaker.is_none() && !self.settings.last_man_standing {
            return false;
        }
        self.ballot.conclude();
        if let Some(decision) = self.ballot.decision() {
            return decision.quorate;
        }
        let votes = self.as_primary().votes();
        let reaches = |basis: u32| {
            votes > basis / 2 || votes == basis / 2 && self.history.may_break_tie(&self.members, tie_breaker)
        };
        if self.is_lowered() && !self.history.may_succeed(&self.members, tie_breaker) {
            reaches(self.settings.expected)
        } else {
            reaches(self.basis())
        }
    }

    fn basis(&self) -> u32 {
        self.nodes.me().expected.max(self.held_basis)
    }

    pub(super) fn is_lowered(&self) -> bool {
        self.settings.last_man_standing && self.basis() < self.settings.expected
    }

    fn report(&self, claims: u32) -> Report {
        let settings = &self.settings;
        let tie_breaker = settings.tie_breaker.as_ref();
        let holder = tie_breaker.and_then(|_| self.as_primary().holder(tie_breaker));
        // `Settings` checks the parity only of a nodelist.
        let odd_ties = settings.wait_for_all || self.is_lowered() || !self.options.nodes.is_empty();
        let flags = [
            (self.two_node(), claim::TWO_NODE),
            (self.outgrown, claim::OUTGROWN),
            (settings.wait_for_all, claim::WAIT_FOR_ALL),
            (tie_breaker.is_some(), claim::TIE_BREAKER),
            (odd_ties, claim::ODD_TIES),
            (holder.is_some_and(|node| self.members.contains(&node)), claim::KEEPS_HOLDER),
            (self.is_lowered(), claim::LOWERED),
        ];
        Report {
            flags: flags.into_iter().filter(|(set, _)| *set).fold(claims, |flags, (_, bit)| flags | bit),
            ring: self.ring.seq,
            epoch: self.history.primary().epoch,
            objections: self.history.objections(&self.members, tie_breaker),
            primary_votes: self.history.primary().votes(),
            basis: self.basis(),
            configured: settings.expected,
            floor: if settings.allow_downscale { self.floor } else { 0 },
            tracked: if settings.tracking { self.tracked } else { 0 },
            device_votes: self.device.votes,
        }
    }

    /// Whether those who are gone may be forgotten after a while.
    fn starts_window(&self, members: usize, anyone_left: bool) -> bool {
        let needed = self.needed as usize;
        let lowest = || {
            let lowest = self.ends.and_then(|(lowest, _)| self.nodes.get(lowest));
            lowest.is_some_and(|known| known.state == State::Member)
        };
        members >= needed && anyone_left || members <= needed && self.settings.tie_breaker.is_some() && lowest()
    }

    /// Tells the others about this node: itself first, then its device.
    pub(super) fn introduce(&mut self, context: &mut Context<'_>) {
        self.reported = true;
        self.say_own(context);
        self.say_device(context);
        if !self.device.name.is_empty() {
            say(context, Message::Device { registered: true, name: self.device.name.clone() });
        }
        for (client, state) in self.clients.iter().filter(|(_, state)| state.lists) {
            if let Some(mark) = state.tracks {
                context.tell(client, self.nodes_event(mark));
            }
        }
    }

    /// Tells the others how this node is.
    pub(super) fn say_own(&mut self, context: &mut Context<'_>) {
        self.send_nodeinfo(0, context);
    }

    /// Sends this node's state, with additional bits of [`claim`].
    pub(super) fn send_nodeinfo(&mut self, claims: u32, context: &mut Context<'_>) {
        let report = Some(self.report(claims));
        let of_state = [(flag::QUORATE, self.quorate), (flag::WAITING, self.settings.wait_for_all && self.waits)];
        let me = self.nodes.me_mut();
        for (flag, is) in of_state {
            me.flags = if is { me.flags | flag } else { me.flags & !flag };
        }
        let message = Message::About { node: me.node, votes: me.votes, expected: me.expected, flags: me.flags, report };
        say(context, message);
    }

    pub(super) fn say_device(&self, context: &mut Context<'_>) {
        say(context, Message::About { node: NodeId(0), votes: self.device.votes, expected: 0, flags: 0, report: None });
    }

    /// The options have changed at run time.
    pub(super) fn renew(&mut self, context: &mut Context<'_>) {
        let me = *self.nodes.me();
        let registered = me.flags & flag::DEVICE != 0;
        // The stored value does not overrule a quorate ring.
        let tracked = if self.quorate { self.tracked.min(me.expected) } else { self.tracked };
        let remarks = self.settings.renew(me.node, &self.options, tracked, registered);
        log_remarks(&remarks, context);
        if remarks.iter().any(|remark| remark.is_fatal()) {
            return;
        }
        self.outgrown &= self.members.len() > 2;
        self.take_settings(context);
        self.show_tie_breaker(context);
        if !self.settings.wait_for_all && self.settings.wait_follows && self.waits {
            self.set_waits(false, context);
        }
        self.say_own(context);
        self.say_device(context);
        let node = me.node;
        let (votes, expected) = (self.settings.votes, self.settings.expected);
        if votes != me.votes {
            say(context, Message::Votes { node, votes });
        }
        if expected != me.expected {
            say(context, Message::Expect { node, votes: expected });
        }
    }
}
