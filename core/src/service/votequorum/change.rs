//! Following the membership and the configuration: who is gone, and what this node tells others.

use std::sync::Arc;

use evensong_proto::ids::NodeId;
use evensong_proto::TotemConfchg;

use super::nodes::{flag, State};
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
        let of_state = [(flag::QUORATE, self.quorate), (flag::WAITING, self.settings.wait_for_all && self.waits)];
        let me = self.nodes.me_mut();
        for (flag, is) in of_state {
            me.flags = if is { me.flags | flag } else { me.flags & !flag };
        }
        let message = Message::About { node: me.node, votes: me.votes, expected: me.expected, flags: me.flags };
        say(context, message);
    }

    pub(super) fn say_device(&self, context: &mut Context<'_>) {
        say(context, Message::About { node: NodeId(0), votes: self.device.votes, expected: 0, flags: 0 });
    }

    /// The options have changed at run time.
    pub(super) fn renew(&mut self, context: &mut Context<'_>) {
        let me = *self.nodes.me();
        let registered = me.flags & flag::DEVICE != 0;
        let remarks = self.settings.renew(me.node, &self.options, self.tracked, registered);
        log_remarks(&remarks, context);
        if remarks.iter().any(|remark| remark.is_fatal()) {
            return;
        }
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
