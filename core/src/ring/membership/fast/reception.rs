//! Handles the status frames of other daemons, and the reports of their sentinels.
//!
//! A *sentinel* is a companion process that reports when its daemon exits or hangs. A daemon's status takes four steps:
//!
//! 1. **Note the sender's ring.** A member that has moved on is released even by an old status, and is then foreign in
//!    the later steps.
//! 2. **Verify the contact.** Only a fresh status shows that its sender is alive (see `exchange`).
//! 3. **Apply the content.** A member's status renews the promises in both directions. A foreign node's goes to
//!    `merging`.
//! 4. **Reply.** The reply carries the promise and the flags that step 3 has just changed.

use evensong_proto::ids::NodeId;

use super::context::Context;
use super::merging::{Merging, Proof};
use super::removal::Removal;
use super::sender::StatusSender;
use crate::config::DataPath;
use crate::ring::env::Env;
use crate::ring::membership::admission::Admission;
use crate::ring::membership::cause::Cause;
use crate::ring::membership::contact::candidacy::INTEREST;
use crate::ring::membership::contact::exchange::{Contact, Receipt, Source};
use crate::ring::membership::contact::peers::Peers;
use crate::ring::membership::decisions::status::HANDSHAKE;
use crate::ring::membership::lease::{LaterRing, Leases};
use crate::ring::membership::monitor::Monitor;
use crate::ring::membership::situation::Situation;
use crate::ring::membership::totem::state::{Demand, State};
use crate::time::{Instant, Span};
use crate::votes::QuorumRule;
use crate::wire::status::{flag, Body, Incarnation, Status, StatusFrame};

/// The result of verifying a status.
#[derive(Clone, Copy, Debug)]
struct Arrival {
    receipt: Receipt,
    /// Whether the sender is a member of the watched ring.
    is_member: bool,
    /// Whether the path may drop large frames, so that only a padded status proves contact.
    needs_padding: bool,
    /// The exchange with the sender before this status.
    before: Contact,
}

/// The parts that the reception of a status uses, borrowed for its duration.
pub struct Reception<'a> {
    pub context: Context<'a>,
    pub rule: &'a QuorumRule,
    pub leases: &'a mut Leases,
    pub monitor: &'a mut Monitor,
    pub peers: &'a mut Peers,
    pub admission: &'a mut Admission,
}

impl Reception<'_> {
    /// Handles a status or sentinel frame of another node.
    pub fn run(&mut self, frame: StatusFrame) -> Option<Demand> {
        let Env { me, now, .. } = *self.context.env;
        let from = Source { node: frame.from, run: frame.incarnation, ring: frame.ring };
        self.leases.watched_mut().update();

        let demand = match frame.body {
            Body::Ended => self.release(from.node, from.run, u64::MAX, Cause::Ended),
            Body::Stalled if from.ring.seq >= self.leases.watched().ring().seq => {
                self.leases.on_stalled(from.node, from.run, now);
                None
            }
            Body::Status(status) if frame.to == me => self.on_status(from, status),
            _ => None,
        };
        let after_rejections = self.removal().act_on_rejections();
        after_rejections.or(demand)
    }

    /// Takes the four steps for a daemon's status. The head of this file gives the reason for their order.
    fn on_status(&mut self, from: Source, status: Status) -> Option<Demand> {
        let after_release = self.note_ring(from, &status);
        let arrival = self.verify(from, &status);
        let echo = echo_for(&status, arrival);
        let replies = status.replies.min(HANDSHAKE);

        let demand = match arrival.receipt {
            Receipt::Duplicate => return after_release,
            Receipt::Unproven => {
                self.on_unproven(from.node, &status, arrival);
                None
            }
            Receipt::Fresh(sent) if arrival.is_member => self.on_member_status(from, status, sent),
            Receipt::Fresh(sent) => {
                let proof = self.count_answer(from.node, sent, arrival.before);
                self.merging().on_foreign_status(from, status, proof)
            }
        };

        if replies > 0 {
            self.sender().send(from.node, replies - 1, echo);
        }
        demand.or(after_release)
    }

    /// Step 1: records the ring of a sender that no longer counts this node as a member. Only such a sender lists its
    /// members.
    fn note_ring(&mut self, from: Source, status: &Status) -> Option<Demand> {
        if status.members.is_empty() {
            return None;
        }
        // A node that has moved on to a ring without this one no longer needs this node's promise.
        let mut demand = None;
        let has_moved_on = !status.members.contains(&self.context.env.me) && self.has_left_old_quorum(from, status);
        if has_moved_on {
            demand = self.release(from.node, from.run, from.ring.seq, Cause::MovedOn);
        }

        let has = |flag: u16| status.flags & flag != 0;
        let later_ring = LaterRing {
            id: from.ring,
            members: status.members.clone(),
            // Until a ring has settled, `flag::QUORATE` describes the ring before it.
            is_quorate: has(flag::SETTLED) && has(flag::QUORATE),
            awaits_device: has(flag::DEVICE),
        };
        self.leases.watched_mut().on_later_ring(from.node, later_ring);
        demand
    }

    /// Whether the sender of a status can no longer report the quorum of a ring before its present one.
    fn has_left_old_quorum(&self, from: Source, status: &Status) -> bool {
        if status.flags & flag::SETTLED != 0 {
            return true;
        }
        let awaits_device = status.flags & flag::DEVICE != 0 || self.leases.watched().awaits_device_on(from.ring);
        if !awaits_device {
            return false;
        }

        // The sender's ring only waits for its device, whose arbiter may in turn wait for this node's next ring.
        if self.rule.could_be_quorate(&status.members) {
            // A single node that the device could make quorate never steps down, and so relies on no promise.
            status.members == [from.node]
        } else {
            status.flags & flag::QUORATE == 0
        }
    }

    /// Drops the promise to the daemon incarnation `run`, and rejects that incarnation if it is a member. It has
    /// exited, or has left every ring whose sequence number is below `ring_seq`.
    fn release(&mut self, node: NodeId, run: Incarnation, ring_seq: u64, cause: Cause) -> Option<Demand> {
        let must_reject = self.leases.release(node, run, ring_seq);
        if must_reject {
            self.removal().reject(node, cause);
        }
        self.review_if_forbidden()
    }

    /// Requests a review if the proposed ring waits for its permit, because the reason for that wait may have ended.
    fn review_if_forbidden(&self) -> Option<Demand> {
        if self.context.totem.awaits_permit() {
            Some(Demand::Review)
        } else {
            None
        }
    }

    /// Step 2: finds out whether the status proves two-way contact.
    fn verify(&mut self, from: Source, status: &Status) -> Arrival {
        let env = self.context.env;
        let terms = self.situation().exchange_terms(env);
        let is_member = self.situation().watches(from.node);
        let peer = self.peers.entry(from.node);
        peer.candidacy.on_sign(env.now);
        if status.flags & flag::FULL_SIZE != 0 && !is_member {
            peer.suspect_path();
        }

        // A node stops padding when the new ring's first token arrives there, which can be a rotation earlier than
        // here.
        let state = self.context.totem.state();
        let is_recovering = matches!(state, State::Recovery { members, .. } if members.contains(&from.node));
        let needs_padding = peer.needs_full_size() && !is_member && !is_recovering;
        let before = peer.contact;
        let receipt = if needs_padding && status.flags & flag::PADDED == 0 {
            Receipt::Unproven
        } else {
            self.peers.receive(from.node, from.run, status, terms, env.now)
        };
        Arrival { receipt, is_member, needs_padding, before }
    }

    /// Step 3 for a status that proves no contact. The reply usually establishes it, but not on a suspect path.
    fn on_unproven(&mut self, from: NodeId, status: &Status, arrival: Arrival) {
        let env = self.context.env;
        if !arrival.needs_padding {
            return;
        }
        if status.flags & flag::PADDED != 0 {
            // The reply echoes nothing, so only this node's next request can establish contact.
            self.peers.entry(from).owe_news();
        }
        if env.data_path == DataPath::Multicast {
            // Keep polling the sender. A merge-detect would normally cause that, but none arrives if the path drops
            // multicasts.
            self.admission.poll(from, INTEREST, self.peers, env.now);
        }
    }

    /// Step 3 for a foreign node: counts its status towards its probation, if the status is a new and timely answer to
    /// the frame that this node has `sent` at that time.
    fn count_answer(&mut self, from: NodeId, sent: Instant, before: Contact) -> Proof {
        let env = self.context.env;
        let Some(terms) = self.situation().exchange_terms(env) else { return Proof { sent, is_answer: false } };

        // A member with a longer round trip could not keep its lease.
        let is_timely = env.now.since(sent) <= terms.timeout / 2;
        let is_answer = is_timely && sent > before.answered;
        if is_answer {
            let peer = self.peers.entry(from);
            let is_reply = peer.contact.replied > before.replied;
            peer.candidacy.on_answer(is_reply, &peer.contact, terms, env.now);
        }
        Proof { sent, is_answer }
    }

    /// Step 3 for a member, whose status echoes a timestamp that this node has `sent` at that time. This node renews
    /// its own promise only after it has followed the member's rejections, because a rejected member gets none.
    fn on_member_status(&mut self, from: Source, status: Status, sent: Instant) -> Option<Demand> {
        let member = self.leases.watched().get(from.node)?;
        if member.incarnation() != from.run {
            // An answer of another daemon to a recent frame shows that the member's daemon has ended.
            let is_successor = sent >= member.since();
            if !is_successor {
                return None;
            }
            return self.release(from.node, member.incarnation(), u64::MAX, Cause::Ended);
        }

        self.take_promise(from.node, &status, sent);
        let has_new_rejections = self.follow_rejections(from, &status, sent);
        self.poll_heard_nodes(status.hears);
        self.renew_promise(from.node, sent);

        if has_new_rejections {
            if let Some(demand) = self.removal().check_members() {
                return Some(demand);
            }
        }
        self.review_if_forbidden()
    }

    /// Records the flags of a member's status, and the promise in it.
    fn take_promise(&mut self, from: NodeId, status: &Status, sent: Instant) {
        if let Some(member) = self.leases.watched_mut().get_mut(from) {
            member.set_flags(status.flags);
        }
        self.leases.on_answer(from, sent, Span::from_millis(status.promise_ms.into()));
    }

    /// Records the nodes that a member has rejected, and returns whether that list has changed. This node rejects the
    /// member if it is itself on the list. It also rejects the nodes that the member knows to have exited or moved on.
    /// Any other rejection is a conflict, which the monitor settles.
    fn follow_rejections(&mut self, from: Source, status: &Status, sent: Instant) -> bool {
        let Env { me, now, .. } = *self.context.env;
        // A member that is on a later ring without this node has rejected it, even if that ring has not settled yet.
        let is_on_later_ring = from.ring.seq > self.context.totem.ring().seq && !status.members.is_empty();
        let rejected = if is_on_later_ring { &[me] } else { status.rejected.as_slice() };

        // The status applies to the watched ring if it names that ring, or answers a frame sent after that ring's first
        // token arrived here: every member had committed to the ring by then.
        let watched = self.leases.watched_mut();
        let names_watched_ring = from.ring == watched.ring();
        let applies = names_watched_ring || sent >= watched.since();
        if !applies {
            return false;
        }
        let Some(member) = watched.get_mut(from.node) else { return false };
        let is_active = member.is_active();
        let is_news = rejected != member.rejects();
        if is_news {
            member.set_rejects(rejected, now);
        }

        if rejected.contains(&me) {
            // `Monitor::apply_rules` explains why a classic gather does not answer a rejection with another one.
            if self.context.totem.is_closed() && (is_news || is_active) {
                self.removal().reject(from.node, Cause::RejectsThisNode);
            }
        } else if names_watched_ring && is_active {
            for &node in &status.released {
                if node != from.node {
                    self.removal().reject(node, Cause::Reported(from.node));
                }
            }
        }
        is_news
    }

    /// Starts to poll the foreign ones among the `nodes` with which a member has contact.
    fn poll_heard_nodes(&mut self, mut nodes: Vec<NodeId>) {
        nodes.retain(|node| !self.situation().shares_ring(*node));
        self.admission.on_hearsay(&nodes, self.peers, self.context.env.now);
    }

    fn renew_promise(&mut self, to: NodeId, sent: Instant) {
        let contact = &self.peers[to].contact;
        let allowance = contact.allowance().max(contact.delay());
        self.leases.renew_promise(to, sent, allowance, self.context.env.now);
    }
}

/// Lending the parts.
impl Reception<'_> {
    fn situation(&self) -> Situation<'_> {
        let Reception { context, rule, leases, monitor, peers, admission } = self;
        Situation { totem: &context.totem, rule, leases, monitor, peers, admission }
    }

    fn removal(&mut self) -> Removal<'_> {
        let Reception { context, rule, leases, monitor, peers, admission } = self;
        Removal { context: context.reborrow(), rule, leases, monitor, peers, admission }
    }

    fn merging(&mut self) -> Merging<'_> {
        let Reception { context, rule, leases, monitor, peers, admission } = self;
        Merging { context: context.reborrow(), rule, leases, monitor, peers, admission }
    }

    fn sender(&mut self) -> StatusSender<'_> {
        let Reception { context, rule, leases, monitor, peers, admission } = self;
        StatusSender { context: context.reborrow(), rule, leases, monitor, peers, admission }
    }
}

/// The timestamp that the reply to `status` echoes.
///
/// If the path may drop large frames, nothing is echoed to a node that still counts this one as a member, or whose
/// status was unpadded or not fresh. The reply is then unpadded: it shows that this node is running, but cannot pass
/// for proof that large frames arrive.
fn echo_for(status: &Status, arrival: Arrival) -> u64 {
    let has_tested_path = !status.members.is_empty() && arrival.receipt != Receipt::Unproven;
    if arrival.needs_padding && !has_tested_path {
        0
    } else {
        status.stamp
    }
}
