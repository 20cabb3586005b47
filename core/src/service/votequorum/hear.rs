//! What nodes tell each other. Everyone hears the same in the same order and draws the same
//! conclusions: what a node says about itself counts here too when the message comes back.

use evensong_proto::ids::NodeId;

use super::count::Change;
use super::nodes::{flag, Known, State};
use super::report::claim;
use super::wire::Message;
use super::Votequorum;
use crate::output::LogLevel;
use crate::service::context::Context;

/// What a node says about itself.
#[derive(Clone, Copy, Debug)]
struct Said {
    votes: u32,
    expected: u32,
    flags: u32,
}

impl Votequorum {
    /// A message that the ring delivered.
    pub(super) fn hear(&mut self, origin: NodeId, message: &Message, context: &mut Context<'_>) {
        if let Message::About { report: Some(report), .. } = message {
            // It was queued before the ring changed, and the report in the synchronization supersedes it.
            if report.ring != self.ring.seq {
                return;
            }
            if self.changing && report.claims(claim::OUTGROWN) {
                self.set_outgrown(true, context);
            }
        }
        let before = self.ballot.decision();
        self.ballot.deliver(origin, message);
        self.apply(origin, message, context);
        // Other messages must not undo a local change of the expected votes that is still in flight.
        let is_command = matches!(message, Message::Expect { .. } | Message::WaitNoLonger { .. });
        if let Some(decision) = self.ballot.decision().filter(|decision| is_command || Some(*decision) != before) {
            if self.adopt(decision, context) {
                self.announce(context);
            }
        }
    }

    fn apply(&mut self, origin: NodeId, message: &Message, context: &mut Context<'_>) {
        match *message {
            Message::About { node: NodeId(0), votes, .. } => self.hear_device_votes(origin, votes, context),
            Message::About { node, votes, expected, flags, .. } => {
                // Nobody speaks for others.
                if node == origin {
                    self.hear_node(node, Said { votes, expected, flags }, context);
                }
            }
            Message::Expect { votes, .. } => {
                self.inherited = self.inherited.map(|_| votes);
                self.expect(votes);
                self.tell_expected(context);
                self.set_floor(votes, context);
                if self.settings.tracking && self.ballot.decision().is_none() {
                    let me = self.nodes.me_mut();
                    me.expected = me.expected.max(self.tracked);
                }
                self.count(Change::Free, context);
            }
            Message::Votes { node: NodeId(0), votes } => {
                self.device.votes = votes;
                self.count(Change::Free, context);
            }
            Message::Votes { node, votes } => {
                if let Some(known) = self.nodes.get_mut(node) {
                    known.votes = votes;
                    self.count(Change::Free, context);
                }
            }
            Message::WaitNoLonger { node } => {
                self.set_waits(false, context);
                let text = format!("wait_for_all was cancelled on node {}", node.0);
                context.log(LogLevel::Notice, "VOTEQ", text);
                self.count(Change::Grows, context);
            }
            Message::Device { registered, ref name } => self.hear_device(origin, registered, name, context),
            Message::Renamed { ref old, ref new } => self.device.rename(old, new),
        }
    }

    fn hear_node(&mut self, node: NodeId, said: Said, context: &mut Context<'_>) {
        let own = node == self.nodes.me().node;
        let quorate = said.flags & flag::QUORATE != 0;
        let leaving = said.flags & flag::LEAVING != 0;
        // Who has quorum knows better what to expect.
        let decided = self.ballot.decision().is_some();
        let knows_better = quorate && !self.quorate && !self.changing && !decided;
        if quorate && self.changing {
            self.inherited = self.inherited.max(Some(said.expected));
        }
        if knows_better {
            self.nodes.me_mut().expected = said.expected;
        }
        // What a node remembers counts where nobody has quorum, and so knows better.
        let believed = quorate || self.settings.tracking && !self.quorate && !own;
        let expected = if believed { said.expected } else { self.nodes.me().expected };
        let is_new = self.nodes.get(node).is_none();
        let known = self.nodes.open(node);
        let before = *known;
        // What this node is like now it knows better than a message that was under way.
        let flags = if own { known.flags } else { said.flags };
        let expected = if decided || own && self.changing { known.expected } else { expected };
        let state = if leaving { State::Leaving } else { State::Member };
        *known = Known { node, state, votes: said.votes, expected, flags };
        let news = is_new || own || said.flags & flag::FIRST != 0 || *known != before;
        if self.settings.last_man_standing && said.votes > 1 {
            let text = "last_man_standing is disabled: it requires exactly one vote per node";
            context.log(LogLevel::Warning, "VOTEQ", text.to_owned());
            self.settings.last_man_standing = false;
            self.window_end = None;
        }
        if news {
            let change = match (leaving, knows_better) {
                // During synchronization the members that have not reported yet would be left out.
                (true, _) if self.changing => Change::Grows,
                (true, _) => Change::ToThoseHere,
                (false, true) => Change::Free,
                (false, false) => Change::Grows,
            };
            self.count(change, context);
        }
        if self.settings.wait_for_all && !decided && !own && quorate && said.flags & flag::WAITING == 0 {
            // A ring that never comes about releases nobody: the other may be lost again.
            self.released = self.changing;
            if !self.changing {
                self.set_waits(false, context);
            }
        }
    }

    fn hear_device_votes(&mut self, origin: NodeId, votes: u32, context: &mut Context<'_>) {
        if self.ballot.decision().is_some() {
            return;
        }
        let quorate = self.nodes.get(origin).is_some_and(|known| known.flags & flag::QUORATE != 0);
        let before = self.device.votes;
        self.device.votes = if quorate && !self.quorate { votes } else { before.max(votes) };
        if self.device.votes != before {
            self.count(Change::Grows, context);
        }
    }
}
