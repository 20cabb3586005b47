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
//! The last two rules rest during a classic gather, in which the joins and corosync's timeouts choose the members.
//!
//! A *long visit* is a token visit whose frames take so long to transmit that the token is late although no node has
//! failed. `Terms::ticks` and `Terms::margin` define the tick and the margin, and the parent module the other terms.

mod limits;
mod silence;

use std::collections::{BTreeMap, BTreeSet};

use evensong_proto::ids::NodeId;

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
    /// same members again, and reinstates them. If they followed each other's rejections there, each would renew the
    /// others' in every tick, and a commit token that needs longer than a tick would never get round.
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
    /// When this node learned of its removal although it had noticed no long stall. Its clock has then stood still.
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

    /// Records a token visit in which this node has `sent` frames. `progress` is true if the ring is delivering. If it
    /// `is_quiet`, the rotation has brought no frames, and a hold may follow.
    #[inline]
    pub fn on_visit(&mut self, terms: Terms, progress: bool, is_quiet: bool, sent: u32, now: Instant) {
        if progress {
            self.stalls.on_progress(if is_quiet { terms.hold() - terms.shortest_hold() } else { Span::ZERO }, now);
        }
        (self.receiving, self.suspects) = (false, 0);
        self.pacer.check_at(self.quiet_until(terms));
        if now < self.quiet_until(terms) {
            self.pacer.end_grace();
            self.silence.end();
            (self.resumed, self.surprised) = (None, None);
        }
        // If this node's link slows down, its statuses queue up behind its data. The members can then renew their
        // promises only by echoing a timestamp that left earlier. So if the failure timeout is set below its default, a
        // heavy sender sends them a new timestamp regularly.
        if sent > MAX_MESSAGES && terms.is_shortened() && now.since(self.stamped) > terms.stall_limit / 8 {
            (self.stamped, self.stamps_due) = (now, true);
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
        let flags = [
            (flag::STALLED, self.leases.terms.is_some() && self.stalls.is_stalled(now)),
            (flag::RECEIVING, self.receiving),
            (flag::WAITING, self.suspects > 0),
            (flag::WAITING_FOR_MANY, self.suspects > 1),
            (flag::ACCUSES, self.leases.all().any(|(_, it)| it.rejected.is_some_and(Cause::is_stall))),
            (flag::DEVICE, self.sync.device && *state == State::Synchronizing),
        ];
        flags.iter().filter(|(_, set)| *set).fold(0, |all, (flag, _)| all | flag)
    }

    /// Rejects a member, and logs why.
    pub fn reject(&mut self, node: NodeId, cause: Cause, now: Instant, outputs: &mut Outputs) {
        let is_first = !self.leases.has_rejected();
        if !self.leases.reject(node, cause, now) {
            return;
        }
        let is_sudden = self.leases.terms.is_some_and(|terms| now.since(self.stalls.progress()) < terms.timeout / 4);
        if is_sudden && matches!(cause, Cause::MovedOn | Cause::RejectsThisNode) {
            self.surprised = Some(now);
        }
        self.stalls.restart_wait(now);
        outputs.extend(cause.observation(node).map(Into::into));
        if !matches!(cause, Cause::Ended | Cause::Left) {
            self.rejections = Rejections::Urgent;
        } else if self.rejections == Rejections::None {
            self.rejections = Rejections::OnlyExits;
        }
        match cause {
            Cause::Left | Cause::Resigned | Cause::Omitted => {
                log(outputs, LogLevel::Info, format!("Removing node {}: {cause}", node.0));
            }
            _ if is_first => {
                let text = format!("A processor failed, forming new configuration (node {}: {cause})", node.0);
                log(outputs, LogLevel::Warning, text);
            }
            _ => log(outputs, LogLevel::Warning, format!("Also removing node {}: {cause}", node.0)),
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

    /// Whether this node has just resumed from a pause, and a member has gone on without it meanwhile. Lapsed promises
    /// alone do not prove that: the members may have been paused too, and candidates may keep up the lease.
    pub fn was_removed_in_pause(&self, now: Instant) -> bool {
        let Some((resumed, terms)) = self.resumed.zip(self.leases.terms) else { return false };
        now < resumed + terms.round() && self.leases.all().any(|(_, member)| member.has_gone_on())
    }

    /// Whether the members that have gone on without this node could be quorate, together with the nodes on their side.
    /// If they could not, the silent members may have paused with this node, and no quorum is waiting for its own to end.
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
    pub fn notice_pause(&mut self, peers: &Peers, rule: &QuorumRule, &Env { me, now, .. }: &Env) {
        let pause = self.pacer.pause(now);
        let Some(terms) = self.leases.terms.filter(|terms| pause > terms.margin()) else { return };
        let round_trip =
            self.leases.all().map(|(node, _)| peers[node].contact.round_trip.latest()).min().unwrap_or_default();
        // Frames have queued up during the pause. Extra time to read them is granted only if all members' promises to
        // this node have lapsed anyway. It grows with the time since the last of them lapsed.
        self.leases.update();
        let lapsed = self.leases.all().map(|(_, member)| now.since(self.leases.lapses_at(member, terms))).min();
        let reading = (lapsed.unwrap_or_default() / READING_SPEEDUP).min(READING_MAX);
        let mut grace = terms.margin() + round_trip.min(terms.margin()) * 2 + reading;
        if self.leases.all().all(|(_, member)| self.leases.lapses_at(member, terms) <= now + terms.margin()) {
            self.resumed = Some(now);
            // A node that could be quorate alone has no quorum to give up, and so can wait as long as corosync.
            grace = if rule.could_be_quorate(&[me]) && self.leases.expiry(me, rule).is_none() {
                grace.max(terms.round())
            } else {
                grace
            };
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
        let is_near = |expiry: Instant| scene.env.now < expiry && expiry <= scene.env.now.after(terms.late());
        self.leases.slack() > Span::ZERO && self.leases.expiry(scene.env.me, scene.rule).is_some_and(is_near)
    }

    /// Returns true if this node or any active member that has answered recently reports `flag`.
    fn anyone_says(&self, flag: u16, scene: &Scene<'_>) -> bool {
        // Go by the arrival time of the status: on a slow link, even a recent one echoes an old request.
        let limit = STALL + self.leases.slack();
        let is_recent = |node| scene.peers[node].contact.heard.is_some_and(|at| scene.env.now.since(at) <= limit);
        self.flags(scene.state, scene.env.now) & flag != 0
            || self.leases.active().any(|(node, member)| member.flags & flag != 0 && is_recent(node))
    }

    /// Records the state of the ring and of the answers, once per round of requests.
    fn observe(&mut self, terms: Terms, scene: &mut Scene<'_>) {
        let now = scene.env.now;
        let previous = std::mem::replace(&mut self.polled, now);
        // If the ring has made progress since the previous round, the evidence belongs to an earlier stall.
        if previous < self.stalls.progress().min(self.leases.stall_began()) {
            self.leases.excuse_all(now);
        }
        for (node, member) in self.leases.all_mut() {
            let contact = scene.peers[node].contact;
            member.responses.judge(contact.replied, contact.allowance(), now);
        }
        let ((seq, sender), known) = (scene.high, self.newest);
        if known.seq != seq {
            self.newest = Newest { seq, sender, seen: now };
            // Only growth in two consecutive checks indicates a long visit. The frames of a short visit arrive
            // together, however late its token was. Frames that the last token has counted belong to no later visit.
            let is_new = known.seen > self.leases.visit() && self.leases.seq().is_none_or(|it| it.is_before(known.seq));
            if is_new && now.since(known.seen) <= STALL {
                self.streamed = now;
                if known.sender == sender {
                    self.leases.on_frames(sender, now);
                }
            }
        }
        // Frames that came with the last token do not count.
        let is_late = |at: Instant| at.since(self.leases.visit()) > (terms.late() + terms.ticks(1)).max(STALL);
        self.receiving = is_late(self.streamed) && now.since(self.streamed) <= STALL;
        let (receiving, device) = (self.anyone_says(flag::RECEIVING, scene), self.anyone_says(flag::DEVICE, scene));
        if device {
            self.stalls.restart_wait(now);
        }
        let elapsed = if receiving || device { Elapsed::Excused } else { Elapsed::Counted };
        self.stalls.observe(elapsed, now);
        if receiving {
            self.leases.on_reception(now);
            self.leases.excuse_all(now);
        }
        self.review_trust(scene.peers, now);
    }

    /// Reassesses how likely each member is to be the cause of the stall.
    fn review_trust(&mut self, peers: &Peers, now: Instant) {
        let (worst, is_explained) = (self.leases.worst_wait(now), self.leases.has_rejected());
        self.suspects = self.leases.all().filter(|(_, it)| it.responses.waited(now) >= verdict::SUSPECT_AFTER).count();
        // If a member waits for several others, suspect only that member: its bad paths explain why the others wait.
        let has_many = self.leases.active().any(|(_, member)| member.flags & flag::WAITING_FOR_MANY != 0);
        let waits = if has_many { flag::WAITING_FOR_MANY } else { flag::WAITING };
        for (node, member) in self.leases.all_mut() {
            let contact = peers[node].contact;
            member.trust = verdict::trust(Evidence {
                waited: member.responses.waited(now),
                worst,
                has_missed_lately: member
                    .responses
                    .has_missed_within(LATELY + contact.allowance() + contact.backoff * 2, now),
                is_waiting: member.flags & waits != 0,
                is_explained,
            });
        }
    }

    /// By when this node must have given up quorum after its lease expired at `expiry`; `None` if its ring could not be
    /// quorate anyway.
    fn hard_deadline(&self, expiry: Instant, terms: Terms, scene: &Scene<'_>) -> Option<Instant> {
        let nodes = Vec::from_iter(self.leases.all().map(|(node, _)| node).chain([scene.env.me]));
        let time = if scene.env.rules.on(Mutation::MinorityRing) { terms.margin() / 2 } else { Span::ZERO };
        scene.rule.could_be_quorate(&nodes).then(|| expiry + time)
    }

    /// If this node's lease has expired, rejects the members whose promises have lapsed, so that it can form a ring
    /// with the remaining members. A member that has just missed a request is also rejected if its promise is about to
    /// lapse. If the new ring is not ready by the hard deadline, quorum is suspended. Without a quorum provider, the
    /// node forms a ring of one instead, because nothing else would tell its clients.
    fn step_down(&mut self, terms: Terms, scene: &mut Scene<'_>) -> Option<Demand> {
        let (now, is_enabled) = (scene.env.now, scene.env.rules.on(Mutation::StepDown));
        let expiry = self.leases.expiry(scene.env.me, scene.rule).filter(|expiry| is_enabled && *expiry <= now)?;
        let lapsing = |(_, member): &(NodeId, &Member)| {
            let has_missed = member.responses.has_missed_within(terms.late(), now);
            // Reinstated and hung members are kept, because they will renew their promises. A reinstated member does so
            // when it forwards the new ring's token, and a hung one does so when it resumes.
            !member.reinstated
                && !member.is_hung(terms, now)
                && self.leases.lapses_at(member, terms) <= if has_missed { now + terms.late() } else { now }
        };
        let silent: Vec<_> =
            self.leases.active().filter(lapsing).map(|(node, it)| (node, now.since(it.responses.answered()))).collect();
        let mut companions: BTreeSet<NodeId> = BTreeSet::new();
        for (node, time) in silent {
            self.reject(node, Cause::Outvoted(time), now, scene.outputs);
            companions.extend(self.silence.companions(node, now));
        }
        for node in companions {
            self.reject(node, Cause::Omitted, now, scene.outputs);
        }
        self.hard_deadline(expiry, terms, scene).filter(|deadline| *deadline <= now)?;
        if scene.rule.quorate_members.is_some() && scene.env.rules.on(Mutation::MinorityRing) {
            self.leases.step_down();
            return None;
        }
        Some(Demand::Resign)
    }

    fn reject_silent(&mut self, terms: Terms, scene: &mut Scene<'_>) {
        let now = scene.env.now;
        let delay = if scene.env.rules.on(Mutation::SilentRemoval) { Span(0) } else { terms.stall_limit };
        let is_silent = |(node, member): &(NodeId, &Member)| match scene.env.rules.on(Mutation::PromiseWait) {
            true => self.leases.silent_at(*node, member).after(delay) <= now,
            false => now.since(member.responses.answered()) >= terms.timeout / 2,
        };
        let silent: Vec<_> =
            self.leases.active().filter(is_silent).map(|(node, it)| (node, silence(it, now))).collect();
        silent.into_iter().for_each(|(node, cause)| self.reject(node, cause, now, scene.outputs));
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
        let now = scene.env.now;
        let Some(age) = self.reports().map(|(_, member, _)| now.since(member.rejects_since)).max() else { return };
        let pairs = BTreeSet::from_iter(self.reports().map(|(by, _, node)| (by, node)));
        let parties = pairs.iter().flat_map(|(by, node)| [*by, *node]);
        let records = BTreeMap::from_iter(
            BTreeSet::from_iter(parties).into_iter().map(|node| (node, self.record(node, terms, scene))),
        );
        let is_lowest = self.leases.active().all(|(node, _)| node > scene.env.me || records.contains_key(&node));
        let mut losers = verdict::evident_losers(&pairs, &records);
        if losers.is_empty() && age >= terms.margin() * verdict::margins_to_wait(&records, is_lowest) {
            losers = verdict::losers(&pairs, &records);
        }
        for (node, with) in losers {
            let cause = match self.leases.get(node) {
                _ if records[&node].is_guest => Cause::Omitted,
                Some(member) if records[&node].is_silent && member.responses.is_missing() => silence(member, now),
                _ => Cause::Conflict(with),
            };
            self.reject(node, cause, now, scene.outputs);
        }
    }

    /// Collects the evidence against one party of a conflict.
    fn record(&self, node: NodeId, terms: Terms, scene: &Scene<'_>) -> Record {
        let (now, Some(member)) = (scene.env.now, self.leases.get(node)) else { return Record::default() };
        let earliest_since = self.leases.active().map(|(_, other)| other.since).min().unwrap_or(now);
        Record {
            is_guest: scene.is_guest(node),
            // A member is silent only if it has missed a request, because during short stalls a large ring polls only
            // the suspects.
            is_silent: member.responses.is_missing() && self.leases.is_late(member, terms.lease() / 2, now)
                || self.reports().any(|(_, by, accused)| accused == node && self.shares_side(by, terms, now)),
            is_convicted: self.reports().any(|(_, by, accused)| accused == node && self.shares_verdict(by, scene)),
            waits_for_many: self.suspects == 0 && member.flags & flag::WAITING_FOR_MANY != 0,
            is_spare: self.can_spare(&[node], scene),
            is_replaceable: scene.rule.could_be_quorate(&self.with_substitutes(node, scene)),
            is_faulty: is_faulty(member, now),
            loss: member.responses.loss(),
            is_no_accuser: member.flags & flag::ACCUSES == 0,
            stalled: scene.peers[node].budget.charges(now).1,
            is_joining: self.is_joining(member),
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
        let mut accused = self.leases.all().filter(|(node, _)| accuser.rejects.contains(node));
        accuser.rejects.len() > 1 && accused.all(|(_, it)| it.responses.waited(now) >= terms.lease() / 2)
    }

    fn is_joining(&self, member: &Member) -> bool {
        member.since > self.stalls.progress()
    }

    /// Whether `accuser` has rejected nodes for their stalls, and this node's own evidence agrees for all of them.
    fn shares_verdict(&self, accuser: &Member, scene: &Scene<'_>) -> bool {
        let (now, half) = (scene.env.now, scene.env.stall_budget().unwrap_or_default() / 2);
        let mut accused = self.leases.active().filter(|(node, _)| accuser.rejects.contains(node));
        accuser.flags & flag::ACCUSES != 0
            && self.can_spare(&accuser.rejects, scene)
            && accused.all(|(node, it)| is_faulty(it, now) && scene.peers[node].budget.charges(now).1 >= half)
    }

    /// The next time at which a promise or this node's lease expires, so that the rules must be applied again.
    fn next_expiry(&self, terms: Terms, scene: &Scene<'_>) -> Option<Instant> {
        let expiry = self.leases.expiry(scene.env.me, scene.rule);
        let silent = self.leases.active().map(|(node, member)| self.leases.silent_at(node, member));
        let own = [expiry, expiry.and_then(|expiry| self.hard_deadline(expiry, terms, scene))];
        silent.chain(own.into_iter().flatten()).filter(|at| *at > scene.env.now).min()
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
