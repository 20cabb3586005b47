//! Sends status frames, and handles those of other daemons and of their sentinels.
//!
//! A status is a unicast frame by which nodes with fast membership prove two-way contact (see `exchange`), renew their
//! promises while the token is late, and report the members that they have rejected. A sentinel is a companion process
//! that reports when its daemon exits or hangs. The parent module defines the other terms.

use bytes::Bytes;
use evensong_proto::cursor::Order;
use evensong_proto::ids::{NodeId, RingId};

use super::admission::candidacy::{INTEREST, PERIOD};
use super::admission::rescue::Occasion;
use super::admission::{Proof, Role};
use super::cause::Cause;
use super::contact::exchange::Receipt;
use super::lease::{LaterRing, Member, Poll};
use super::monitor::{Rejections, Scene};
use super::totem::state::{Demand, State, Transition};
use super::Membership;
use crate::config::DataPath;
use crate::debug::GatherReason;
use crate::ring::env::{send, Call, Env, ALL};
use crate::ring::terms::Terms;
use crate::time::{Instant, Span};
use crate::wire::commit::CommitToken;
use crate::wire::status::{flag, Body, Incarnation, Status, StatusFrame};

/// The number of statuses that two nodes must exchange after a request until each holds a promise from the other. It
/// applies if neither has a recent timestamp of the other to echo.
const HANDSHAKE: u8 = 3;

/// Whether `Membership::probe` sends a status request at once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Probe {
    /// A request goes out only if there is no contact with the node.
    UnlessInContact,
    /// A request goes out even if there is contact, because this node needs the other node's latest status.
    Urgent,
}

impl Membership {
    /// Handles a status or sentinel frame.
    pub fn on_status(&mut self, frame: &[u8], call: &mut Call<'_>) -> Option<Transition> {
        let Ok(StatusFrame { from, to, incarnation, ring, body }) = StatusFrame::decode(frame) else {
            self.counters.bad_frames += 1;
            return None;
        };
        let Env { me, now, .. } = *call.env;
        let uses_fast_membership = call.env.config.failure.is_some() || self.monitor.leases.terms.is_some();
        if from == me || from == NodeId(0) || !uses_fast_membership {
            return None;
        }

        self.notice_pause(call.env);
        self.monitor.leases.update();
        let demand = match body {
            Body::Ended => self.release(from, incarnation, u64::MAX, Cause::Ended, call),
            Body::Stalled if ring.seq >= self.monitor.leases.ring.seq => {
                self.monitor.leases.on_stalled(from, incarnation, now);
                None
            }
            Body::Status(status) if to == me => self.on_report(from, incarnation, ring, status, call),
            _ => None,
        };

        let after_rejections = self.handle_rejections(call);
        let demand = after_rejections.or(demand)?;
        self.on_demand(demand, call)
    }

    /// Drops the promise to the daemon incarnation `run`, and rejects that incarnation if it is a member. It has
    /// exited, or has left every ring whose sequence number is below `ring_seq`.
    fn release(
        &mut self,
        node: NodeId,
        run: Incarnation,
        ring_seq: u64,
        cause: Cause,
        call: &mut Call<'_>,
    ) -> Option<Demand> {
        let must_reject = self.monitor.leases.release(node, run, ring_seq);
        if must_reject {
            self.monitor.reject(node, cause, call.env.now, call.outputs);
        }
        self.review_if_forbidden()
    }

    /// Requests a review if the proposed ring waits for its permit, because the reason for that wait may have ended.
    fn review_if_forbidden(&self) -> Option<Demand> {
        if self.permit.is_running() {
            Some(Demand::Review)
        } else {
            None
        }
    }

    /// Handles a daemon's status that is addressed to this node, and replies if the sender asks for that.
    fn on_report(
        &mut self,
        from: NodeId,
        run: Incarnation,
        ring: RingId,
        status: Status,
        call: &mut Call<'_>,
    ) -> Option<Demand> {
        let now = call.env.now;
        let stamp = status.stamp;
        let replies = status.replies.min(HANDSHAKE);
        let is_padded = status.flags & flag::PADDED != 0;
        // A sender lists its members only if it does not count this node as one of them.
        let is_foreign = !status.members.is_empty();

        let mut demand = None;
        if is_foreign {
            demand = self.on_other_ring(from, run, ring, &status, call);
        }

        let terms = self.exchange_terms(call.env);
        let is_member = self.watches(from);
        let peer = self.peers.entry(from);
        peer.candidacy.on_sign(now);
        if status.flags & flag::FULL_SIZE != 0 && !is_member {
            peer.needs_full_size = true;
        }

        // A node stops padding when the new ring's first token arrives there, which can be a rotation earlier than
        // here.
        let is_recovering = matches!(&self.state, State::Recovery { members, .. } if members.contains(&from));
        let needs_padding = peer.needs_full_size && !is_member && !is_recovering;
        let before = peer.contact;
        let receipt = if needs_padding && !is_padded {
            Receipt::Unproven
        } else {
            self.exchange.receive(&mut peer.contact, run, &status, terms, now)
        };

        match receipt {
            Receipt::Duplicate => return demand,
            Receipt::Unproven => {
                if needs_padding && is_padded {
                    // The reply below echoes nothing, so only this node's next request can establish contact.
                    peer.awaits_news = true;
                }
                if needs_padding && call.env.data_path == DataPath::Multicast {
                    // Keep polling the sender. A merge detect would normally cause that, but none arrives if the path
                    // drops multicasts.
                    self.poll(from, INTEREST, now);
                }
            }
            Receipt::Fresh(sent) if is_member => {
                demand = self.on_member_status(from, run, ring, status, sent, call).or(demand);
            }
            Receipt::Fresh(sent) => {
                let mut proof = Proof { sent, is_answer: false };
                if let Some(terms) = terms {
                    // A member with a longer round trip could not keep its lease.
                    let is_timely = now.since(sent) <= terms.timeout / 2;
                    if is_timely && sent > before.answered {
                        let is_reply = peer.contact.replied > before.replied;
                        peer.candidacy.on_answer(is_reply, &peer.contact, terms, now);
                        proof.is_answer = true;
                    }
                }
                demand = self.on_foreign_status(from, run, ring, status, proof, call).or(demand);
            }
        }

        if replies > 0 {
            // If the path may drop large frames, echo nothing to a node that still counts this one as a member, or
            // whose status was unpadded or not fresh. The reply is then unpadded: it shows that this node is running,
            // but cannot pass for proof that large frames arrive.
            let has_tested_path = is_foreign && receipt != Receipt::Unproven;
            let echo = if needs_padding && !has_tested_path { 0 } else { stamp };
            self.send_status(from, replies - 1, Some(echo), call);
        }
        demand
    }

    /// Records the `ring` of a node whose status lists its members. That status need not be fresh.
    fn on_other_ring(
        &mut self,
        from: NodeId,
        run: Incarnation,
        ring: RingId,
        status: &Status,
        call: &mut Call<'_>,
    ) -> Option<Demand> {
        // A node that has moved on to a ring without this one no longer needs this node's promise.
        let mut demand = None;
        let has_moved_on = !status.members.contains(&call.env.me) && self.has_left_old_quorum(from, ring, status);
        if has_moved_on {
            demand = self.release(from, run, ring.seq, Cause::MovedOn, call);
        }

        let has = |flag: u16| status.flags & flag != 0;
        let later_ring = LaterRing {
            id: ring,
            members: status.members.clone(),
            // Until a ring has settled, `flag::QUORATE` describes the ring before it.
            is_quorate: has(flag::SETTLED) && has(flag::QUORATE),
            awaits_device: has(flag::DEVICE),
        };
        self.monitor.leases.on_later_ring(from, later_ring);
        demand
    }

    /// Whether the sender of a status can no longer report the quorum of a ring before its present one.
    fn has_left_old_quorum(&self, from: NodeId, ring: RingId, status: &Status) -> bool {
        if status.flags & flag::SETTLED != 0 {
            return true;
        }
        let awaits_device = status.flags & flag::DEVICE != 0 || self.monitor.leases.awaits_device_on(ring);
        if !awaits_device {
            return false;
        }

        // The sender's ring only waits for its device, whose arbiter may in turn wait for this node's next ring.
        if self.rule.could_be_quorate(&status.members) {
            // A single node that the device could make quorate never steps down, and so relies on no promise.
            status.members == [from]
        } else {
            status.flags & flag::QUORATE == 0
        }
    }

    /// Handles a fresh status of a member, which echoes a timestamp that this node has `sent` at that time.
    fn on_member_status(
        &mut self,
        from: NodeId,
        run: Incarnation,
        ring: RingId,
        mut status: Status,
        sent: Instant,
        call: &mut Call<'_>,
    ) -> Option<Demand> {
        let Env { me, now, .. } = *call.env;
        let is_closed = self.is_closed();
        let leases = &mut self.monitor.leases;

        // A member that is on a later ring without this node has rejected it, even if that ring has not settled yet.
        if ring.seq > self.ring.seq && !status.members.is_empty() {
            status.rejected = vec![me];
        }
        // The status applies to the watched ring if it names that ring, or answers a frame sent after that ring's first
        // token arrived here: every member had committed to the ring by then.
        let names_watched_ring = ring == leases.ring;
        let applies = names_watched_ring || sent >= leases.since;

        let member = leases.get_mut(from)?;
        if member.incarnation != run {
            let is_successor = sent >= member.since;
            if !is_successor {
                return None;
            }
            let ended_run = member.incarnation;
            return self.release(from, ended_run, u64::MAX, Cause::Ended, call);
        }

        let is_active = member.rejected.is_none();
        let is_news = applies && status.rejected != member.rejects;
        if is_news {
            if member.rejects.is_empty() {
                member.rejects_since = now;
            }
            member.rejects.clone_from(&status.rejected);
        }
        member.flags = status.flags;
        leases.on_answer(from, sent, Span::from_millis(status.promise_ms.into()));

        let rejects_this_node = applies && status.rejected.contains(&me);
        if rejects_this_node {
            // `Scene::is_closed` explains why a classic gather does not answer a rejection with another one.
            if is_closed && (is_news || is_active) {
                self.monitor.reject(from, Cause::RejectsThisNode, now, call.outputs);
            }
        } else if names_watched_ring && is_active {
            for node in status.released.into_iter().filter(|node| *node != from) {
                self.monitor.reject(node, Cause::Reported(from), now, call.outputs);
            }
        }

        let foreign_nodes = Vec::from_iter(status.hears.into_iter().filter(|node| !self.shares_ring(*node)));
        self.on_hearsay(foreign_nodes, now);

        let contact = &self.peers[from].contact;
        let allowance = contact.allowance().max(contact.delay());
        self.monitor.leases.renew_promise(from, sent, allowance, now);

        let demand = if is_news { self.check_members(call) } else { None };
        demand.or(self.review_if_forbidden())
    }

    /// Rejects the `selected` members.
    pub(super) fn reject_members(
        &mut self,
        selected: impl Fn(NodeId) -> bool,
        cause: Cause,
        call: &mut Call<'_>,
    ) -> Option<Demand> {
        let nodes = Vec::from_iter(self.monitor.leases.all().map(|(node, _)| node));
        for node in nodes {
            if selected(node) {
                self.monitor.reject(node, cause, call.env.now, call.outputs);
            }
        }
        self.handle_rejections(call)
    }

    /// If members were rejected, aborts any merge and requests a gather. If this node is losing its majority, it also
    /// tries to replace the lost votes. The other members get a status at once, unless all the rejected ones have
    /// exited or sent a leave message.
    pub(super) fn handle_rejections(&mut self, call: &mut Call<'_>) -> Option<Demand> {
        let env = call.env;
        self.explain_nodes(call);
        let rejections = self.monitor.take_rejections();
        if rejections == Rejections::None {
            return None;
        }

        self.abort_merge(env);
        self.rescue(Occasion::Rejection, env);
        if rejections == Rejections::Urgent {
            self.poll_members(Poll::All, call);
        }

        // Skip the next round of status requests: the next ring usually forms before it.
        let terms = self.monitor.leases.terms?;
        self.monitor.pacer.postpone_poll(env.now.after(terms.ticks(1)));
        self.monitor.pacer.set_deadline(Some(env.now));
        Some(Demand::Gather(GatherReason::Rejection))
    }

    /// Applies the rules of the [`super::Monitor`].
    pub(super) fn check_members(&mut self, call: &mut Call<'_>) -> Option<Demand> {
        let is_closed = self.is_closed();
        let hosts = match self.admission.attempts.role {
            Role::Host => Some(self.members.as_slice()),
            Role::Guest => None,
        };
        let mut scene = Scene {
            env: call.env,
            outputs: call.outputs,
            rule: &self.rule,
            peers: &mut self.peers,
            state: &self.state,
            round: &self.round,
            is_closed,
            high: call.high,
            hosts,
        };
        let (poll, demand) = self.monitor.check(&mut scene);

        let after_rejections = self.handle_rejections(call);
        if after_rejections.is_some() {
            return demand.or(after_rejections);
        }
        if let Some(poll) = poll {
            self.poll_members(poll, call);
        }
        demand
    }

    /// Starts to poll `node`, unless it is a member of the watched ring. Depending on `probe`, a request also goes out
    /// at once, unless the node was sent a status within the last `PERIOD`.
    pub(super) fn probe(&mut self, node: NodeId, probe: Probe, call: &mut Call<'_>) {
        let now = call.env.now;
        if !self.watches(node) {
            self.poll(node, INTEREST, now);
        }

        if probe == Probe::UnlessInContact && self.peers.is_in_contact(node, now) {
            return;
        }
        let has_just_sent = self.peers[node].contact.sent.is_some_and(|sent| now.since(sent) <= PERIOD);
        if !has_just_sent {
            self.request_status(node, call);
        }
    }

    /// The timeouts for which an answer is awaited: those of the watched ring, or else this node's own.
    pub(super) fn exchange_terms(&self, env: &Env) -> Option<Terms> {
        self.monitor.leases.terms.or(env.own_terms())
    }

    /// Asks a node for its status. Every request to a member is evidence for the monitor, whatever its purpose, because
    /// all requests share the spacing of the path.
    pub(super) fn request_status(&mut self, to: NodeId, call: &mut Call<'_>) {
        let now = call.env.now;
        let terms = self.exchange_terms(call.env);
        let is_current = self.peers[to].contact.is_current(terms, now);

        let peer = self.peers.entry(to);
        peer.contact.on_request(terms, now);
        peer.candidacy.on_request();
        if let Some(member) = self.monitor.leases.get_mut(to) {
            member.responses.on_request(now);
        }

        let replies = if is_current { 1 } else { HANDSHAKE };
        self.send_status(to, replies, None, call);
    }

    /// Sends a status that asks for `replies` further frames. If it is a reply, `echo` is the timestamp of the request.
    pub(super) fn send_status(&mut self, to: NodeId, replies: u8, echo: Option<u64>, call: &mut Call<'_>) {
        let env = call.env;
        let now = env.now;
        let echo = echo.unwrap_or(self.peers[to].contact.echo.stamp);
        let mut status = self.status_for(to, replies, echo, env);
        status.stamp = self.exchange.stamp(&mut self.peers.entry(to).contact, now);
        if self.rank_flags() == 0 {
            self.monitor.leases.renounce_candidates(status.stamp);
        }

        let is_padded = status.flags & flag::PADDED != 0;
        let incarnation = self.exchange.incarnation;
        let frame = StatusFrame { from: env.me, to, incarnation, ring: self.confirmed(), body: Body::Status(status) };
        let mut frame = frame.encode(Order::NATIVE);
        let least_size = if is_padded { call.full_frame } else { self.commit_padding(to, env).min(call.full_frame) };
        if frame.len() < least_size {
            frame.resize(least_size, 0);
        }

        // A padded status must test the path that data takes, so it is multicast if data is. Other receivers ignore it,
        // because it is not addressed to them.
        let is_multicast = is_padded && env.data_path == DataPath::Multicast;
        let destination = if is_multicast { ALL } else { to };
        self.monitor.leases.record(now, call.outputs);
        send(call.outputs, destination, Bytes::from(frame));
    }

    /// This node's status for the node `to`, still without its stamp.
    fn status_for(&self, to: NodeId, replies: u8, echo: u64, env: &Env) -> Status {
        let now = env.now;
        let peer = &self.peers[to];
        let is_member = self.watches(to);

        let mut flags = self.rank_flags() | self.admission_flags(to, env) | self.monitor.flags(&self.state, now);
        if self.state == State::Settled {
            flags |= flag::SETTLED;
        }
        if !is_member && peer.needs_full_size {
            flags |= flag::FULL_SIZE;
            if echo != 0 || replies == HANDSHAKE {
                flags |= flag::PADDED;
            }
        }

        let latest = peer.contact.echo;
        let promise = if echo == latest.stamp { self.monitor.leases.promise_since(to, latest) } else { Span::ZERO };
        let is_on_probation = self.admission.is_protected() && !self.shares_ring(to);
        let probation = if is_on_probation { self.peers.probation_left(to, now) } else { Span::ZERO };
        let mut status = Status {
            flags,
            replies,
            echo,
            promise_ms: u32::try_from(promise.as_millis()).unwrap_or(u32::MAX),
            probation_ms: u16::try_from(probation.as_millis()).unwrap_or(u16::MAX),
            config_version: env.config_version,
            ..Status::default()
        };

        if is_member {
            status.rejected = self.former_members(|member| member.rejected.is_some());
            status.released = self.former_members(|member| member.released);
        }
        if !self.shares_ring(to) {
            status.members = self.members.iter().copied().filter(|node| self.shares_ring(*node)).collect();
        }
        if is_member || peer.candidacy.rank(now) > Some(self.rank()) {
            status.hears = self.peers.nodes(|_, candidacy| candidacy.contact(now).is_some());
        }
        status
    }

    /// The flags that tell the node `to` how far its admission to this ring, or this node's to its ring, has come.
    fn admission_flags(&self, to: NodeId, env: &Env) -> u16 {
        let now = env.now;
        let host = if self.watches(to) { None } else { self.peers.host(self.rank(), now) };
        let may_admit = self.is_operational() && host.is_none() && self.discovery_left(now) == Span::ZERO;
        let is_ready = may_admit && self.peers.has_passed(to, now);

        let mut flags = 0;
        if is_ready || self.admission.is_merging(to) {
            flags |= flag::READY;
        }
        if host == Some(to) && self.is_accepted_by(to, env) {
            flags |= flag::ACCEPTED;
        }
        flags
    }

    /// The `selected` entries of the lease table, except former members that have returned. A former member has
    /// returned if it is part of the ring to which this node has committed.
    fn former_members(&self, selected: impl Fn(&Member) -> bool) -> Vec<NodeId> {
        let is_in_committed_ring = |node: &NodeId| self.state.committed().is_some_and(|ring| ring.contains(node));
        let has_returned = |node: &NodeId| !self.watches(*node) && is_in_committed_ring(node);
        let mut nodes = self.monitor.leases.nodes(selected);
        nodes.retain(|node| !has_returned(node));
        nodes
    }

    /// The size to which a status for the node `to` is padded to test the path for the commit token; 0 for no padding.
    ///
    /// A path that passes statuses but not the larger commit token would fail every attempt to form a ring. So in a
    /// slow membership change, statuses are padded to that token's size in corosync's encoding, and the member behind
    /// such a path counts as silent.
    fn commit_padding(&self, to: NodeId, env: &Env) -> usize {
        if !self.watches(to) || !self.is_slow(env) {
            return 0;
        }
        let nodes = self.monitor.leases.active().count() + 1;
        CommitToken::size_with_lease_offer(nodes)
    }

    /// Sends status requests to the members that `poll` selects.
    pub(super) fn poll_members(&mut self, poll: Poll, call: &mut Call<'_>) {
        let now = call.env.now;

        // A busy large ring takes some time for a rotation, and longer for a membership change. A round of requests
        // would prolong both. The usual duration of a rotation or a membership change therefore does not count as a
        // stall here.
        let slack = self.monitor.leases.slack();
        let usual = if self.state == State::Settled { slack } else { slack * 2 };
        let stalled = self.monitor.stalls.is_stalled(now - usual);

        let progress = self.monitor.stalls.progress();
        let asked = self.monitor.leases.ask(poll, stalled, progress, &self.peers, now);
        for node in asked {
            self.request_status(node, call);
        }
    }
}
