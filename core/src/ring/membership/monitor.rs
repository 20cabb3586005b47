//! The failure detector of a leased ring: watches the members, and decides which of them to reject.
//!
//! While the token arrives on time, it renews all promises and nothing is done here. Once it is late or the ring has
//! stalled, the members poll each other with status frames, and [`Monitor::check`] applies these rules:
//!
//! - If this node's own lease has expired, it steps down (`step_down`).
//! - A member is rejected when this node's promise to it has expired, or later if its daemon hangs (`reject_silent`).
//!   Members that may have paused together are rejected together (`silence`).
//! - If one member has rejected another, which is a *conflict*, one of the two is rejected (`resolve_conflicts`).
//! - A member that exceeds the stall limit, or a stall budget that the operator has set, is rejected (`limits`).
//!
//! The last two rules do not apply during a classic gather, in which the joins and corosync's timeouts choose the
//! members.
//!
//! A *long visit* is a token visit whose frames take so long to transmit that the token is late although no node has
//! failed. `Terms::ticks` and `Terms::margin` define the tick and the margin, and the parent module the other terms.

mod limits;
mod silence;

use std::collections::{BTreeMap, BTreeSet};

use evensong_proto::ids::{NodeId, RingId};

use self::silence::CommonSilence;
use super::cause::Cause;
use super::contact::pacer::Pacer;
use super::contact::peers::Peers;
use super::contact::stall::{Elapsed, StallClock, STALL};
use super::contact::verdict::{self, Evidence, Record};
use super::lease::{Leases, Member, Poll};
use super::totem::negotiation::Agreement;
use super::totem::round::Round;
use super::totem::state::{Demand, State};
use crate::config::MAX_MESSAGES;
use crate::output::LogLevel;
use crate::ring::env::{log, Env, Outputs};
use crate::ring::mutation::Mutation;
use crate::ring::terms::Terms;
use crate::seq::Seq;
use crate::time::{Instant, Span};
use crate::votes::QuorumRule;
use crate::wire::status::flag;

/// A member that has missed a status request within this time counts as still missing requests.
const LATELY: Span = Span::from_millis(800);
/// If this node has seen a member miss a request within this time, that fault can explain why another member has
/// rejected it.
const RECENTLY: Span = Span::from_millis(2000);
/// Members that joined within this time of each other count as equally old, as when they start together.
const SAME_AGE: Span = Span::from_millis(3000);
/// After a pause, a busy machine reads the queued frames at least this many times as fast as they arrived.
const READING_SPEEDUP: u64 = 16;
/// The most time that is granted for reading those frames. It is fixed, because the node may have a stale quorum
/// meanwhile.
const READING_MAX: Span = Span::from_millis(1000);

/// The members that were rejected since the last call of [`Monitor::take_rejections`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Rejections {
    #[default]
    None,
    /// All of them have exited or left, which the other members learn by themselves.
    OnlyExits,
    /// The other members may not know the reason for a rejection, and must be notified at once.
    Urgent,
}

/// What the service synchronization of this node waits for.
#[derive(Clone, Debug, Default)]
pub struct SyncWait {
    /// Whether it waits for its quorum device.
    pub device: bool,
    /// The members whose barrier message has not arrived.
    pub missing: Vec<NodeId>,
}

/// The parts of the node that the monitor needs during one call.
#[derive(Debug)]
pub struct Scene<'a> {
    pub env: &'a Env,
    pub outputs: &'a mut Outputs,
    pub rule: &'a QuorumRule,
    pub peers: &'a mut Peers,
    pub state: &'a State,
    pub round: &'a Round,
    /// Whether the next ring is formed in a closed gather.
    ///
    /// A rejection restarts any gather, but only a closed one then proposes another ring. A classic one commits to the
    /// same members again, and reinstates them. If the members followed each other's rejections there, each rejection
    /// would cause new ones in every tick, and a commit token that needs longer than a tick would never complete its
    /// rotations.
    pub is_closed: bool,
    /// The sequence number of the ring's newest frame, and that frame's sender.
    pub high: (Seq, NodeId),
    /// The members of the installed ring; `None` if this node is itself a guest in a merge.
    pub hosts: Option<&'a [NodeId]>,
}

impl Scene<'_> {
    /// Whether a member of the watched ring is still being admitted.
    fn is_guest(&self, node: NodeId) -> bool {
        self.hosts.is_some_and(|hosts| !hosts.contains(&node))
    }
}

/// The ring's newest frame, as of the last check.
#[derive(Clone, Copy, Debug, Default)]
struct Newest {
    seq: Seq,
    sender: NodeId,
    /// The check that first saw this frame.
    seen: Instant,
}

/// The supervision of the members.
#[derive(Debug, Default)]
pub struct Monitor {
    pub leases: Leases,
    pub stalls: StallClock,
    pub pacer: Pacer,
    pub sync: SyncWait,
    /// The last watched ring that has counted its votes.
    counted: RingId,
    newest: Newest,
    silence: CommonSilence,
    /// When the sequence number was last seen to grow in consecutive checks without a token visit in between.
    streamed: Instant,
    /// When the last round of status requests was due.
    polled: Instant,
    /// When `on_visit` last scheduled status requests to give all members a new timestamp.
    stamped: Instant,
    /// Whether those requests have yet to be sent.
    stamps_due: bool,
    /// Whether frames of a long visit are still arriving here.
    receiving: bool,
    /// How many members have kept this node waiting for at least `SUSPECT_AFTER` in this stall.
    suspects: usize,
    rejections: Rejections,
    /// When this node resumed from a pause that outlasted the members' promises.
    resumed: Option<Instant>,
    /// When this node learned of its removal although it had noticed no long stall. That shows that this node was
    /// paused, and that its clock stopped during the pause.
    surprised: Option<Instant>,
}

impl Monitor {
    pub fn new(seed: u64) -> Monitor {
        Monitor { pacer: Pacer::new(seed), ..Monitor::default() }
    }

    /// Starts to watch a ring, before its first visit.
    pub fn watch(&mut self, agreement: Agreement, me: NodeId, now: Instant) {
        if self.leases.terms.is_none() {
            self.stalls = StallClock::new(now);
        }
        self.silence.end();
        self.leases.watch(agreement, me, now);
    }

    /// The watched ring is about to count its votes, and to report its members to the quorum clients.
    pub fn on_vote_count(&mut self) {
        self.counted = self.leases.ring;
        self.leases.on_vote_count();
    }

    /// Records a token visit in which this node has `sent` frames. `progress` is true if the ring is delivering. If it
    /// `is_quiet`, the rotation has brought no frames, and a hold may follow.
    #[inline]
    pub fn on_visit(&mut self, terms: Terms, progress: bool, is_quiet: bool, sent: u32, now: Instant) {
        if progress {
            let held = if is_quiet { terms.hold() - terms.shortest_hold() } else { Span::ZERO };
            self.stalls.on_progress(held, now);
        }
        self.receiving = false;
        self.suspects = 0;

        let quiet_until = self.quiet_until(terms);
        self.pacer.check_at(quiet_until);
        if now < quiet_until {
            self.pacer.end_grace();
            self.silence.end();
            self.resumed = None;
            self.surprised = None;
        }

        // If this node's link slows down, its statuses queue up after its data. The members can then renew their
        // promises only by echoing a timestamp that left earlier. So if the failure timeout is set below its default, a
        // heavy sender sends them a new timestamp regularly.
        let needs_stamps = sent > MAX_MESSAGES && terms.is_shortened();
        if needs_stamps && now.since(self.stamped) > terms.stall_limit / 8 {
            self.stamped = now;
            self.stamps_due = true;
            self.pacer.set_deadline(Some(now));
        }
    }

    /// Until when no status requests are needed.
    #[inline]
    fn quiet_until(&self, terms: Terms) -> Instant {
        self.leases.renewed().after(terms.late()).min(self.stalls.due())
    }

    /// The flags that describe this node's side of a stall.
    pub fn flags(&self, state: &State, now: Instant) -> u16 {
        let mut flags = 0;
        if self.leases.terms.is_some() && self.stalls.is_stalled(now) {
            flags |= flag::STALLED;
        }
        if self.receiving {
            flags |= flag::RECEIVING;
        }
        if self.suspects > 0 {
            flags |= flag::WAITING;
        }
        if self.suspects > 1 {
            flags |= flag::WAITING_FOR_MANY;
        }
        if self.leases.all().any(|(_, member)| member.rejected.is_some_and(Cause::is_stall)) {
            flags |= flag::ACCUSES;
        }
        if self.sync.device && *state == State::Synchronizing {
            flags |= flag::DEVICE;
        }
        flags
    }

    /// Rejects a member, and logs why.
    pub fn reject(&mut self, node: NodeId, cause: Cause, now: Instant, outputs: &mut Outputs) {
        let is_first = !self.leases.has_rejected();
        let was_active = self.leases.reject(node, cause, now);
        if !was_active {
            return;
        }

        let is_sudden = self.leases.terms.is_some_and(|terms| now.since(self.stalls.progress()) < terms.timeout / 4);
        if is_sudden && matches!(cause, Cause::MovedOn | Cause::RejectsThisNode) {
            self.surprised = Some(now);
        }
        self.stalls.restart_wait(now);
        if !matches!(cause, Cause::Ended | Cause::Left) {
            self.rejections = Rejections::Urgent;
        } else if self.rejections == Rejections::None {
            self.rejections = Rejections::OnlyExits;
        }

        if let Some(observation) = cause.observation(node) {
            outputs.push_back(observation.into());
        }
        let is_planned = matches!(cause, Cause::Left | Cause::Resigned | Cause::Omitted);
        if is_planned {
            log(outputs, LogLevel::Info, format!("Removing node {}: {cause}", node.0));
        } else if is_first {
            let text = format!("A processor failed, forming new configuration (node {}: {cause})", node.0);
            log(outputs, LogLevel::Warning, text);
        } else {
            log(outputs, LogLevel::Warning, format!("Also removing node {}: {cause}", node.0));
        }
    }

    /// Returns whether members were rejected since the last call, and how urgent that news is.
    pub fn take_rejections(&mut self) -> Rejections {
        std::mem::take(&mut self.rejections)
    }

    pub fn resumed(&self) -> Option<Instant> {
        self.resumed
    }

    pub fn surprised(&self) -> Option<Instant> {
        self.surprised
    }

    /// Whether this node has just resumed from a pause, and a member has rejected it or formed a new ring meanwhile.
    /// Lapsed promises alone do not prove that: the members may have been paused too, and candidates may keep up the
    /// lease.
    pub fn was_removed_in_pause(&self, now: Instant) -> bool {
        let Some(resumed) = self.resumed else { return false };
        let Some(terms) = self.leases.terms else { return false };
        let has_just_resumed = now < resumed + terms.round();
        has_just_resumed && self.leases.all().any(|(_, member)| member.has_gone_on())
    }

    /// Whether the members that have rejected this node, or have formed a new ring without it, could be quorate
    /// together with the nodes on their side. If they could not, the silent members may have paused with this node, and
    /// no other ring is waiting for this node to give up quorum.
    fn is_left_behind(&self, rule: &QuorumRule) -> bool {
        let mut side = BTreeSet::new();
        for (_, member) in self.leases.all() {
            if let Some(ring) = &member.later_ring {
                if ring.is_quorate {
                    return true;
                }
                side.extend(&ring.members);
            } else if member.has_gone_on() {
                let nodes = self.leases.all().map(|(node, _)| node);
                side.extend(nodes.filter(|node| !member.rejects.contains(node)));
            }
        }
        !side.is_empty() && rule.could_be_quorate(&Vec::from_iter(side))
    }

    /// Gives the members time to answer if this node has not run for a while.
    pub fn notice_pause(&mut self, peers: &Peers, rule: &QuorumRule, env: &Env) {
        let Env { me, now, .. } = *env;
        let pause = self.pacer.pause(now);
        let Some(terms) = self.leases.terms else { return };
        if pause <= terms.margin() {
            return;
        }

        let round_trips = self.leases.all().map(|(node, _)| peers[node].contact.round_trip.latest());
        let round_trip = round_trips.min().unwrap_or_default();
        // Frames have queued up during the pause. Extra time to read them is granted only if all members' promises to
        // this node have lapsed anyway. It grows with the time since the last of them lapsed.
        self.leases.update();
        let lapsed = self.leases.all().map(|(_, member)| now.since(self.leases.lapses_at(member, terms))).min();
        let reading = (lapsed.unwrap_or_default() / READING_SPEEDUP).min(READING_MAX);
        let mut grace = terms.margin() + round_trip.min(terms.margin()) * 2 + reading;

        let lapses_soon = |member: &Member| self.leases.lapses_at(member, terms) <= now + terms.margin();
        let has_outlasted_promises = self.leases.all().all(|(_, member)| lapses_soon(member));
        if has_outlasted_promises {
            self.resumed = Some(now);
            // A node that could be quorate alone has no quorum to give up, and so can wait as long as corosync.
            if rule.could_be_quorate(&[me]) && self.leases.expiry(me, rule).is_none() {
                grace = grace.max(terms.round());
            }
        }
        self.pacer.resume(grace, now);

        // The other machines may have paused too. After a shorter pause the leases leave time for them to resume, and
        // an extension would only keep a cut-off node quorate beyond the margin of sbd.
        if pause >= terms.timeout / 2 {
            self.pacer.allow_extension(now + resume_spread(terms), now);
            // The token may be lost meanwhile. As on corosync, members that answer get a round to pass it on.
            self.leases.spared_until = now + terms.round();
        }

        self.leases.excuse_all(now);
        self.suspects = 0;
        self.stalls.observe(Elapsed::Excused, now);
    }

    /// Applies the rules in the module description. Returns which members to poll, and any state change that is needed.
    pub fn check(&mut self, scene: &mut Scene<'_>) -> (Option<Poll>, Option<Demand>) {
        let Env { me, now, .. } = *scene.env;
        let Some(terms) = self.leases.terms else {
            self.pacer.stop();
            return (None, None);
        };

        self.leases.update();
        if *scene.state == State::Settled {
            self.leases.step_up(me, scene.rule, now);
        }
        if let Some(stall) = self.stalls.take_ended() {
            self.settle(stall, scene);
        }

        if self.is_healthy(terms, now) {
            self.pacer.check_at(self.quiet_until(terms));
            self.pacer.set_deadline(None);
            let stamps_due = std::mem::take(&mut self.stamps_due);
            let poll = if stamps_due { Some(Poll::All) } else { None };
            return (poll, None);
        }

        let is_poll_due = self.pacer.take_poll(terms.ticks(1), now);
        self.pacer.check_at(now);
        let mut poll = None;
        if is_poll_due {
            poll = Some(Poll::Due);
            self.observe(terms, scene);
        }

        let may_extend = !self.is_left_behind(scene.rule);
        if let Some(until) = self.pacer.grace(may_extend, now) {
            self.pacer.set_deadline(Some(until));
            return (poll, None);
        }

        let has_wait_begun = self.silence.follow(&mut self.leases, terms, scene.rule, me, now);
        if has_wait_begun {
            self.stalls.restart_wait(now);
        }

        let mut demand = self.step_down(terms, scene);
        if demand.is_none() {
            self.reject_silent(terms, scene);
            if scene.is_closed {
                self.resolve_conflicts(terms, scene);
                if is_poll_due {
                    demand = self.enforce_limit(terms, scene);
                }
            }
        }

        self.pacer.set_deadline(self.next_expiry(terms, scene));
        if is_poll_due && self.needs_round(terms, scene) {
            poll = Some(Poll::All);
        }
        (poll, demand)
    }

    /// Whether no rule has anything to decide: the token is on time, no member is rejected, and no conflict is open.
    fn is_healthy(&self, terms: Terms, now: Instant) -> bool {
        let is_token_on_time = now < self.quiet_until(terms);
        is_token_on_time && !self.leases.has_rejected() && !self.has_conflict()
    }

    fn has_conflict(&self) -> bool {
        self.reports().next().is_some()
    }

    /// Whether a large ring must poll all members without its usual pause between rounds (`Leases::slack`), because
    /// this node's lease is about to expire.
    fn needs_round(&self, terms: Terms, scene: &Scene<'_>) -> bool {
        let Env { me, now, .. } = *scene.env;
        let is_large_ring = self.leases.slack() > Span::ZERO;
        if !is_large_ring {
            return false;
        }
        let Some(expiry) = self.leases.expiry(me, scene.rule) else { return false };
        now < expiry && expiry <= now.after(terms.late())
    }

    /// Returns true if this node or any active member that has answered recently reports `flag`.
    fn anyone_says(&self, flag: u16, scene: &Scene<'_>) -> bool {
        let now = scene.env.now;
        if self.flags(scene.state, now) & flag != 0 {
            return true;
        }

        // Go by the arrival time of the status: on a slow link, even a recent one echoes an old request.
        let limit = STALL + self.leases.slack();
        let is_recent = |node| scene.peers[node].contact.heard.is_some_and(|at| now.since(at) <= limit);
        self.leases.active().any(|(node, member)| member.flags & flag != 0 && is_recent(node))
    }

    /// Records the state of the ring and of the answers, once per round of requests.
    fn observe(&mut self, terms: Terms, scene: &mut Scene<'_>) {
        let now = scene.env.now;
        let previous_round = self.polled;
        self.polled = now;

        // If the ring has made progress since the previous round, the evidence belongs to an earlier stall.
        if previous_round < self.stalls.progress().min(self.leases.stall_began()) {
            self.leases.excuse_all(now);
        }
        for (node, member) in self.leases.all_mut() {
            let contact = &scene.peers[node].contact;
            member.responses.judge(contact.replied, contact.allowance(), now);
        }

        self.observe_long_visit(terms, scene);
        let is_any_receiving = self.anyone_says(flag::RECEIVING, scene);
        let is_device_awaited = self.anyone_says(flag::DEVICE, scene);
        if is_device_awaited {
            self.stalls.restart_wait(now);
        }
        let elapsed = if is_any_receiving || is_device_awaited { Elapsed::Excused } else { Elapsed::Counted };
        self.stalls.observe(elapsed, now);
        if is_any_receiving {
            self.leases.on_reception(now);
            self.leases.excuse_all(now);
        }

        self.review_trust(scene.peers, now);
    }

    /// Records whether the frames of a long visit are arriving, and renews the promise to their sender if they are.
    fn observe_long_visit(&mut self, terms: Terms, scene: &Scene<'_>) {
        let now = scene.env.now;
        let (seq, sender) = scene.high;
        let known = self.newest;
        if known.seq != seq {
            self.newest = Newest { seq, sender, seen: now };
            // Only growth in two consecutive checks indicates a long visit. The frames of a short visit arrive
            // together, however late its token was. Frames that the last token has counted belong to no later visit.
            let was_seen_after_token = known.seen > self.leases.visit();
            let is_uncounted = self.leases.seq().is_none_or(|counted| counted.is_before(known.seq));
            let is_consecutive = now.since(known.seen) <= STALL;
            if was_seen_after_token && is_uncounted && is_consecutive {
                self.streamed = now;
                if known.sender == sender {
                    self.leases.on_frames(sender, now);
                }
            }
        }

        // Frames that came with the last token do not count.
        let usual_delay = (terms.late() + terms.ticks(1)).max(STALL);
        let came_long_after_token = self.streamed.since(self.leases.visit()) > usual_delay;
        let are_still_arriving = now.since(self.streamed) <= STALL;
        self.receiving = came_long_after_token && are_still_arriving;
    }

    /// Reassesses how likely each member is to be the cause of the stall.
    fn review_trust(&mut self, peers: &Peers, now: Instant) {
        let worst = self.leases.worst_wait(now);
        let is_explained = self.leases.has_rejected();
        let is_suspect = |member: &Member| member.responses.waited(now) >= verdict::SUSPECT_AFTER;
        self.suspects = self.leases.all().filter(|(_, member)| is_suspect(member)).count();

        // If a member waits for several others, suspect only that member: its bad paths explain why the others wait.
        let one_waits_for_many = self.leases.active().any(|(_, member)| member.flags & flag::WAITING_FOR_MANY != 0);
        let waiting_flag = if one_waits_for_many { flag::WAITING_FOR_MANY } else { flag::WAITING };

        for (node, member) in self.leases.all_mut() {
            let contact = &peers[node].contact;
            let lately = LATELY + contact.allowance() + contact.backoff * 2;
            member.trust = verdict::trust(Evidence {
                waited: member.responses.waited(now),
                worst,
                has_missed_lately: member.responses.has_missed_within(lately, now),
                is_waiting: member.flags & waiting_flag != 0,
                is_explained,
            });
        }
    }

    /// By when this node must have given up quorum after its lease expired at `expiry`; `None` if its ring could not be
    /// quorate anyway.
    fn hard_deadline(&self, expiry: Instant, terms: Terms, scene: &Scene<'_>) -> Option<Instant> {
        let nodes = BTreeSet::from_iter(self.leases.voters().map(|(node, _)| node).chain([scene.env.me]));
        if !scene.rule.could_be_quorate(&Vec::from_iter(nodes)) {
            return None;
        }
        let time = if scene.env.rules.on(Mutation::MinorityRing) { terms.margin() / 2 } else { Span::ZERO };
        Some(expiry + time)
    }

    /// If this node's lease has expired, rejects the members whose promises have lapsed, so that it can form a ring
    /// with the remaining members. A member that has just missed a request is also rejected if its promise is about to
    /// lapse. If the new ring is not ready by the hard deadline, quorum is suspended. Without a quorum provider, the
    /// node forms a ring of one instead, because nothing else would tell its clients.
    fn step_down(&mut self, terms: Terms, scene: &mut Scene<'_>) -> Option<Demand> {
        let Env { me, now, .. } = *scene.env;
        let expiry = self.leases.expiry(me, scene.rule)?;
        if expiry > now || !scene.env.rules.on(Mutation::StepDown) {
            return None;
        }

        let mut lapsing = Vec::new();
        for (node, member) in self.leases.active() {
            if self.is_lapsing(member, terms, now) {
                lapsing.push((node, now.since(member.responses.answered())));
            }
        }
        let mut companions: BTreeSet<NodeId> = BTreeSet::new();
        for (node, silent_for) in lapsing {
            self.reject(node, Cause::Outvoted(silent_for), now, scene.outputs);
            companions.extend(self.silence.companions(node, now));
        }
        for node in companions {
            self.reject(node, Cause::Omitted, now, scene.outputs);
        }

        let deadline = self.hard_deadline(expiry, terms, scene)?;
        if deadline > now {
            return None;
        }
        let has_quorum_provider = scene.rule.quorate_members.is_some();
        if has_quorum_provider && scene.env.rules.on(Mutation::MinorityRing) {
            self.leases.step_down();
            return None;
        }
        Some(Demand::Resign)
    }

    /// Whether a node that steps down must reject this member, because its promise has lapsed or is about to.
    fn is_lapsing(&self, member: &Member, terms: Terms, now: Instant) -> bool {
        // Reinstated and hung members are kept, because they will renew their promises. A reinstated member does so
        // when it forwards the new ring's token, and a hung one does so when it resumes.
        if member.reinstated || member.is_hung(terms, now) {
            return false;
        }
        // Rejecting a member that answers would end every new ring in its first rotation, before the token has renewed
        // the lease. One that does not answer gets no such time, because sbd needs the ring without it.
        if member.awaits_second_visit && !member.responses.is_missing() {
            return false;
        }
        let has_just_missed = member.responses.has_missed_within(terms.late(), now);
        let horizon = if has_just_missed { now + terms.late() } else { now };
        self.leases.lapses_at(member, terms) <= horizon
    }

    fn reject_silent(&mut self, terms: Terms, scene: &mut Scene<'_>) {
        let now = scene.env.now;
        let delay = if scene.env.rules.on(Mutation::SilentRemoval) { Span::ZERO } else { terms.stall_limit };

        let mut silent = Vec::new();
        for (node, member) in self.leases.active() {
            let is_silent = if scene.env.rules.on(Mutation::PromiseWait) {
                self.leases.silent_at(node, member).after(delay) <= now
            } else {
                now.since(member.responses.answered()) >= terms.timeout / 2
            };
            if is_silent {
                silent.push((node, silence(member, now)));
            }
        }
        for (node, cause) in silent {
            self.reject(node, cause, now, scene.outputs);
        }
    }

    /// The open conflicts, as (active member, its entry in the lease table, an active member that it has rejected).
    fn reports(&self) -> impl Iterator<Item = (NodeId, &Member, NodeId)> {
        self.leases.active().flat_map(move |(node, member)| {
            let accused = member.rejects.iter().filter(|other| self.leases.is_active(**other));
            accused.map(move |other| (node, member, *other))
        })
    }

    /// Rejects one party of each conflict. Unless the loser is evident, it first waits for the other members' statuses.
    fn resolve_conflicts(&mut self, terms: Terms, scene: &mut Scene<'_>) {
        let Env { me, now, .. } = *scene.env;
        let ages = self.reports().map(|(_, accuser, _)| now.since(accuser.rejects_since));
        let Some(age) = ages.max() else { return };

        let pairs = BTreeSet::from_iter(self.reports().map(|(accuser, _, accused)| (accuser, accused)));
        let parties = BTreeSet::from_iter(pairs.iter().flat_map(|(accuser, accused)| [*accuser, *accused]));
        let mut records = BTreeMap::new();
        for node in parties {
            records.insert(node, self.record(node, terms, scene));
        }

        let is_lowest_uninvolved = self.leases.active().all(|(node, _)| node > me || records.contains_key(&node));
        let mut losers = verdict::evident_losers(&pairs, &records);
        if losers.is_empty() {
            let wait = terms.margin() * verdict::margins_to_wait(&records, is_lowest_uninvolved);
            if age >= wait {
                losers = verdict::losers(&pairs, &records);
            }
        }

        for (node, opponent) in losers {
            let record = &records[&node];
            let cause = if record.is_guest {
                Cause::Omitted
            } else {
                match self.leases.get(node) {
                    Some(member) if record.is_silent && member.responses.is_missing() => silence(member, now),
                    _ => Cause::Conflict(opponent),
                }
            };
            self.reject(node, cause, now, scene.outputs);
        }
    }

    /// Collects the evidence against one party of a conflict.
    fn record(&self, node: NodeId, terms: Terms, scene: &Scene<'_>) -> Record {
        let now = scene.env.now;
        let Some(member) = self.leases.get(node) else { return Record::default() };
        let earliest_since = self.leases.active().map(|(_, other)| other.since).min().unwrap_or(now);
        let accusers = || self.reports().filter(|(_, _, accused)| *accused == node).map(|(_, accuser, _)| accuser);

        // A member is silent only if it has missed a request, because during short stalls a large ring polls only the
        // suspects.
        let is_silent_here = member.responses.is_missing() && self.leases.is_late(member, terms.lease() / 2, now);
        let is_silent = is_silent_here || accusers().any(|accuser| self.shares_side(accuser, terms, now));

        Record {
            is_guest: scene.is_guest(node),
            is_silent,
            is_convicted: accusers().any(|accuser| self.shares_verdict(accuser, scene)),
            waits_for_many: self.suspects == 0 && member.flags & flag::WAITING_FOR_MANY != 0,
            is_spare: self.can_spare(&[node], scene),
            is_replaceable: scene.rule.could_be_quorate(&self.with_substitutes(node, scene)),
            is_faulty: is_faulty(member, now),
            loss: member.responses.loss(),
            is_no_accuser: member.flags & flag::ACCUSES == 0,
            stalled: scene.peers[node].budget.level_at(now),
            is_joining: member.since > self.stalls.progress(),
            juniority: member.since.since(earliest_since).0 / SAME_AGE.0,
        }
    }

    /// This node and the active members other than `nodes`.
    fn rest(&self, nodes: &[NodeId], scene: &Scene<'_>) -> Vec<NodeId> {
        self.leases.active().map(|(node, _)| node).filter(|node| !nodes.contains(node)).chain([scene.env.me]).collect()
    }

    /// Whether the members are a majority without `nodes`.
    fn can_spare(&self, nodes: &[NodeId], scene: &Scene<'_>) -> bool {
        scene.rule.is_majority(self.rest(nodes, scene))
    }

    /// The ring that a rescue would form without `node`: the other members, and the candidates that reach them.
    fn with_substitutes(&self, node: NodeId, scene: &Scene<'_>) -> Vec<NodeId> {
        let mut ring = self.rest(&[node], scene);
        ring.extend(scene.peers.select_reaching(&ring, scene.env.now));
        ring.sort_unstable();
        ring
    }

    /// Whether `accuser` was on this node's side of a split that has ended too late for it: it has rejected several
    /// members, and each of them has kept this node waiting for long too. The silence of a single member says nothing
    /// about a conflict once it has ended, because the other members may not have noticed it.
    fn shares_side(&self, accuser: &Member, terms: Terms, now: Instant) -> bool {
        if accuser.rejects.len() <= 1 {
            return false;
        }
        let mut accused = self.leases.all().filter(|(node, _)| accuser.rejects.contains(node));
        accused.all(|(_, member)| member.responses.waited(now) >= terms.lease() / 2)
    }

    /// Whether `accuser` has rejected nodes for their stalls, and this node's own evidence agrees for all of them.
    fn shares_verdict(&self, accuser: &Member, scene: &Scene<'_>) -> bool {
        let accuses_of_stalls = accuser.flags & flag::ACCUSES != 0;
        if !accuses_of_stalls || !self.can_spare(&accuser.rejects, scene) {
            return false;
        }

        let now = scene.env.now;
        let half_budget = scene.env.stall_budget().unwrap_or_default() / 2;
        let mut accused = self.leases.active().filter(|(node, _)| accuser.rejects.contains(node));
        accused.all(|(node, member)| is_faulty(member, now) && scene.peers[node].budget.level_at(now) >= half_budget)
    }

    /// The next time at which a promise or this node's lease expires, so that the rules must be applied again.
    fn next_expiry(&self, terms: Terms, scene: &Scene<'_>) -> Option<Instant> {
        let expiry = self.leases.expiry(scene.env.me, scene.rule);
        let hard_deadline = expiry.and_then(|expiry| self.hard_deadline(expiry, terms, scene));
        let removals = self.leases.active().map(|(node, member)| self.leases.silent_at(node, member));

        let times = removals.chain(expiry).chain(hard_deadline);
        times.filter(|at| *at > scene.env.now).min()
    }

    /// Asserts the invariants. `members` are those of the installed ring.
    pub fn assert_invariants(&self, state: &State, members: &[NodeId], me: NodeId) {
        self.leases.check();
        assert!(self.leases.get(me).is_none(), "a node does not watch itself");
        assert!(self.rejections == Rejections::None, "the input that rejects a member also requests the next gather");
        if self.leases.terms.is_none() {
            return;
        }
        assert!(self.pacer.next_timer().is_running(), "a watched ring is always due for a check");
        if state.is_operational() {
            let others = members.iter().copied().filter(|node| *node != me);
            let active = self.leases.active().map(|(node, _)| node);
            assert!(active.eq(others), "an operational ring has exactly the members that are not rejected");
        }
        if *state == State::Settled {
            assert!(!self.leases.has_rejected(), "a ring that has synchronized has dismissed its former members");
        }
    }
}

/// By how much the last of several machines that have paused together may answer later than the first. It may resume a
/// third of the timeout later, and must then read its frames.
fn resume_spread(terms: Terms) -> Span {
    terms.timeout / 3 + READING_MAX + terms.margin() * 2
}

fn is_faulty(member: &Member, now: Instant) -> bool {
    member.responses.is_evidently_faulty() && member.responses.has_missed_within(RECENTLY, now)
}

fn silence(member: &Member, now: Instant) -> Cause {
    Cause::Silent(now.since(member.responses.answered()))
}
