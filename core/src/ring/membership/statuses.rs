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
        if from == me || from == NodeId(0) || call.env.config.failure.is_none() && self.monitor.leases.terms.is_none() {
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
        let demand = self.handle_rejections(call).or(demand)?;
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
        if self.monitor.leases.release(node, run, ring_seq) {
            self.monitor.reject(node, cause, call.env.now, call.outputs);
        }
        self.permit.is_running().then_some(Demand::Review)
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
        let (&Env { me, now, .. }, has) = (call.env, |flag: u16| status.flags & flag != 0);
        let (stamp, replies, is_foreign) = (status.stamp, status.replies.min(HANDSHAKE), !status.members.is_empty());
        // A node that has moved on to a ring without this one no longer needs this node's promise, even if the frame is
        // not fresh.
        let moved_on = is_foreign && !status.members.contains(&me) && self.has_left_old_quorum(from, ring, &status);
        let mut demand = moved_on.then(|| self.release(from, run, ring.seq, Cause::MovedOn, call)).flatten();
        if is_foreign {
            // Until a ring has settled, the flag describes the ring before it.
            let is_quorate = has(flag::SETTLED) && has(flag::QUORATE);
            let (members, awaits_device) = (status.members.clone(), has(flag::DEVICE));
            self.monitor.leases.on_later_ring(from, LaterRing { id: ring, members, is_quorate, awaits_device });
        }
        let terms = self.exchange_terms(call.env);
        // A node stops padding when the new ring's first token arrives there, which can be a rotation earlier than here.
        let is_recovering = matches!(&self.state, State::Recovery { members, .. } if members.contains(&from));
        let (is_member, peer) = (self.watches(from), self.peers.entry(from));
        peer.candidacy.on_sign(now);
        peer.needs_full_size |= has(flag::FULL_SIZE) && !is_member;
        let (needs_padding, before) = (peer.needs_full_size && !is_member && !is_recovering, peer.contact);
        let receipt = match needs_padding && !has(flag::PADDED) {
            true => Receipt::Unproven,
            false => self.exchange.receive(&mut peer.contact, run, &status, terms, now),
        };
        if needs_padding && has(flag::PADDED) && receipt == Receipt::Unproven {
            // The reply below echoes nothing, so only this node's next request can establish contact.
            peer.awaits_news = true;
        }
        match receipt {
            Receipt::Duplicate => return demand,
            // Keep polling the sender. A merge detect would normally cause that, but none arrives if the path drops
            // multicasts.
            Receipt::Unproven if needs_padding && call.env.data_path == DataPath::Multicast => {
                self.poll(from, INTEREST, now)
            }
            Receipt::Unproven => {}
            Receipt::Fresh(sent) if is_member => {
                demand = self.on_member_status(from, run, ring, status, sent, call).or(demand);
            }
            Receipt::Fresh(sent) => {
                // A member with a longer round trip could not keep its lease.
                let timely = terms.filter(|terms| now.since(sent) <= terms.timeout / 2 && sent > before.answered);
                if let Some(terms) = timely {
                    let is_reply = peer.contact.replied > before.replied;
                    peer.candidacy.on_answer(is_reply, &peer.contact, terms, now);
                }
                let proof = Proof { sent, is_answer: timely.is_some() };
                demand = self.on_foreign_status(from, run, ring, status, proof, call).or(demand)
            }
        }
        if replies > 0 {
            // If the path may drop large frames, echo nothing to a node that still counts this one as a member, or
            // whose status was unpadded or not fresh. The reply is then unpadded: it shows that this node is running,
            // but cannot pass for proof that large frames arrive.
            let echo = if needs_padding && (!is_foreign || receipt == Receipt::Unproven) { 0 } else { stamp };
            self.send_status(from, replies - 1, Some(echo), call);
        }
        demand
    }

    /// Whether the sender of a status can no longer report the quorum of a ring before its present one.
    fn has_left_old_quorum(&self, from: NodeId, ring: RingId, status: &Status) -> bool {
        if status.flags & flag::SETTLED != 0 {
            return true;
        }
        if status.flags & flag::DEVICE == 0 && !self.monitor.leases.awaits_device_on(ring) {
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

    fn on_member_status(
        &mut self,
        from: NodeId,
        run: Incarnation,
        ring: RingId,
        mut status: Status,
        sent: Instant,
        call: &mut Call<'_>,
    ) -> Option<Demand> {
        let is_closed = self.is_closed();
        let (&Env { me, now, .. }, leases) = (call.env, &mut self.monitor.leases);
        // A member that is on a later ring without this node has rejected it, even if that ring has not settled yet.
        if ring.seq > self.ring.seq && !status.members.is_empty() {
            status.rejected = vec![me];
        }
        // The status applies to the watched ring if it names that ring, or answers a frame sent after that ring's first
        // token arrived here: every member had committed to the ring by then.
        let applies = ring == leases.ring || sent >= leases.since;
        let member = leases.get_mut(from)?;
        if member.incarnation != run {
            let (old, is_successor) = (member.incarnation, sent >= member.since);
            return is_successor.then(|| self.release(from, old, u64::MAX, Cause::Ended, call)).flatten();
        }
        let (is_active, is_news) = (member.rejected.is_none(), applies && status.rejected != member.rejects);
        if is_news {
            member.rejects_since = if member.rejects.is_empty() { now } else { member.rejects_since };
            member.rejects.clone_from(&status.rejected);
        }
        member.flags = status.flags;
        leases.on_answer(from, sent, Span::from_millis(status.promise_ms.into()));
        if applies && status.rejected.contains(&me) {
            // `Scene::is_closed` explains why a classic gather does not answer a rejection with another one.
            if is_closed && (is_news || is_active) {
                self.monitor.reject(from, Cause::RejectsThisNode, now, call.outputs);
            }
        } else if ring == leases.ring && is_active {
            for node in status.released.into_iter().filter(|node| *node != from) {
                self.monitor.reject(node, Cause::Reported(from), now, call.outputs);
            }
        }
        self.on_hearsay(Vec::from_iter(status.hears.into_iter().filter(|node| !self.shares_ring(*node))), now);
        let contact = self.peers[from].contact;
        self.monitor.leases.renew_promise(from, sent, contact.allowance().max(contact.delay()), now);
        let demand = is_news.then(|| self.check_members(call)).flatten();
        demand.or(self.permit.is_running().then_some(Demand::Review))
    }

    /// Rejects the `selected` members.
    pub(super) fn reject_members(
        &mut self,
        selected: impl Fn(NodeId) -> bool,
        cause: Cause,
        call: &mut Call<'_>,
    ) -> Option<Demand> {
        for node in self.monitor.leases.nodes(|_| true).into_iter().filter(|node| selected(*node)) {
            self.monitor.reject(node, cause, call.env.now, call.outputs);
        }
        self.handle_rejections(call)
    }

    /// If members were rejected, aborts any merge and requests a gather. If this node is losing its majority, it also
    /// tries to replace the lost votes. The other members get a status at once, unless all the rejected ones have
    /// exited or sent a leave message.
    pub(super) fn handle_rejections(&mut self, call: &mut Call<'_>) -> Option<Demand> {
        let env = call.env;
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
        Some(Demand::Gather)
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
        let terms = self.exchange_terms(call.env);
        let is_current = self.peers[to].contact.is_current(terms, call.env.now);
        let peer = self.peers.entry(to);
        peer.contact.on_request(terms, call.env.now);
        peer.candidacy.on_request();
        if let Some(member) = self.monitor.leases.get_mut(to) {
            member.responses.on_request(call.env.now);
        }
        self.send_status(to, if is_current { 1 } else { HANDSHAKE }, None, call);
    }

    /// Sends a status that asks for `replies` further frames. If it is a reply, `echo` is the timestamp of the request.
    pub(super) fn send_status(&mut self, to: NodeId, replies: u8, echo: Option<u64>, call: &mut Call<'_>) {
        let (env, now, contact, leases) = (call.env, call.env.now, self.peers[to].contact, &self.monitor.leases);
        let (echo, is_member) = (echo.unwrap_or(contact.echo.stamp), self.watches(to));
        let full_size = !is_member && self.peers[to].needs_full_size;
        let host = if is_member { None } else { self.peers.host(self.rank(), now) };
        let may_admit = self.is_operational() && host.is_none() && self.discovery_left(now) == Span::ZERO;
        let is_ready = may_admit && self.peers.has_passed(to, now);
        let lists_contacts = is_member || self.peers[to].candidacy.rank(now) > Some(self.rank());
        let flags = [
            (flag::SETTLED, self.state == State::Settled),
            (flag::READY, is_ready || self.admission.is_merging(to)),
            (flag::ACCEPTED, host == Some(to) && self.is_accepted_by(to, env)),
            (flag::FULL_SIZE, full_size),
            (flag::PADDED, full_size && (echo != 0 || replies == HANDSHAKE)),
        ];
        let flags = flags.iter().filter(|(_, set)| *set).fold(self.rank_flags(), |all, (flag, _)| all | flag);
        let promise = if echo == contact.echo.stamp { leases.promise_since(to, contact.echo) } else { Span(0) };
        // A former member that is part of the committed ring has returned.
        let has_returned =
            |node: &NodeId| !self.watches(*node) && self.state.committed().is_some_and(|ring| ring.contains(node));
        let listed = |selected: fn(&Member) -> bool| {
            leases
                .nodes(|member| is_member && selected(member))
                .into_iter()
                .filter(|node| !has_returned(node))
                .collect()
        };
        let ring = self.members.iter().copied().filter(|node| self.shares_ring(*node));
        let is_on_probation = self.admission.is_protected() && !self.shares_ring(to);
        let probation = if is_on_probation { self.peers.probation_left(to, now) } else { Span::ZERO };
        let status = Status {
            flags: flags | self.monitor.flags(&self.state, now),
            replies,
            echo,
            promise_ms: u32::try_from(promise.as_millis()).unwrap_or(u32::MAX),
            probation_ms: u16::try_from(probation.as_millis()).unwrap_or(u16::MAX),
            config_version: env.config_version,
            rejected: listed(|member| member.rejected.is_some()),
            released: listed(|member| member.released),
            members: if self.shares_ring(to) { Vec::new() } else { ring.collect() },
            hears: if lists_contacts { self.peers.nodes(|_, it| it.contact(now).is_some()) } else { Vec::new() },
            stamp: self.exchange.stamp(&mut self.peers.entry(to).contact, now),
        };
        if self.rank_flags() == 0 {
            self.monitor.leases.renounce_candidates(status.stamp);
        }
        let (incarnation, body) = (self.exchange.incarnation, Body::Status(status));
        let mut frame =
            StatusFrame { from: env.me, to, incarnation, ring: self.confirmed(), body }.encode(Order::NATIVE);
        // A path that passes statuses but not the larger commit token would fail every attempt to form a ring. So in a
        // slow membership change, statuses are padded to that token's size in corosync's encoding, and the member
        // behind such a path counts as silent.
        let nodes = (is_member && self.is_slow(env)).then(|| self.monitor.leases.active().count() + 1);
        let padding = nodes.map_or(0, CommitToken::size_with_lease_offer).min(call.full_frame);
        frame.resize(frame.len().max(if flags & flag::PADDED != 0 { call.full_frame } else { padding }), 0);
        // A padded status must test the path that data takes, so it is multicast if data is. Other receivers ignore it,
        // because it is not addressed to them.
        let is_multicast = flags & flag::PADDED != 0 && env.data_path == DataPath::Multicast;
        self.monitor.leases.record(now, call.outputs);
        send(call.outputs, if is_multicast { ALL } else { to }, Bytes::from(frame));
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
