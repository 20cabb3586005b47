//! The failure detector of a leased ring: watches the members, and decides which of them to reject.
//!
//! While the token arrives on time, it renews all promises and nothing is done here. Once it is late or the ring has
//! stalled, the members poll each other with status frames, and [`Monitor::check`] runs about once in every tick. Each
//! of its phases has a reason for its place:
//!
//! 1. **Catch up** (`charging`). The token's visits are applied to the members only now, and every later phase reads
//!    them. A stall that has ended is charged before the next one is recorded.
//! 2. **Rest if the ring is healthy.** No rule has anything to decide, so the check ends.
//! 3. **Collect the evidence** (`symptoms`). The rules must see the requests that were missed since the last round.
//! 4. **Wait after a pause** (`pause`). A node that has not run cannot blame the others for the silence, so the check
//!    ends.
//! 5. **Follow a common silence** (`silence`). It postpones removals, so it precedes the rules that make them.
//! 6. **Step down** (`timeouts`). This node's lease is shorter than the promises that it has made, and giving up quorum
//!    must wait for no other rule.
//! 7. **Reject silent members** (`timeouts`). An expired promise is the usual cause, and a member that it removes is no
//!    party of a conflict.
//! 8. **Resolve conflicts** (`conflicts`). If one member has rejected another, one of the two must go.
//! 9. **Enforce the stall limit** (`limits`). It is the last resort, for a stall that no earlier rule has ended.
//!
//! The rules of phases 6 to 9 only read a `Scene` and name members. [`Monitor::reject`] is the only way to reject one.
//! `Terms::ticks` and `Terms::margin` define the tick and the margin, and `membership` the other terms.

mod charging;
mod check;
mod conflicts;
mod limits;
mod long_visit;
mod pause;
mod polling;
mod rejections;
mod scene;
mod silence;
mod symptoms;
mod timeouts;

use evensong_proto::ids::NodeId;

pub use self::check::Check;
use self::limits::Remedy;
use self::pause::Pauses;
pub use self::polling::Poll;
use self::polling::Polling;
pub use self::rejections::Rejections;
use self::scene::Scene;
use self::silence::CommonSilence;
use self::symptoms::Symptoms;
pub use self::symptoms::SyncWait;
use super::cause::Cause;
use super::contact::pacer::Pacer;
use super::contact::peers::Peers;
use super::contact::stall::StallClock;
use super::lease::{Leases, WatchedRing};
use super::totem::state::{Demand, State};
use super::totem::Totem;
use crate::debug::GatherReason;
use crate::output::LogLevel;
use crate::ring::env::{log, Env, Outputs};
use crate::ring::mutation::Mutation;
use crate::ring::terms::Terms;
use crate::ring::timer::Timer;
use crate::time::{Instant, Span};
use crate::votes::QuorumRule;

/// What must follow a check, apart from the consequences of its rejections.
#[derive(Clone, Copy, Debug, Default)]
pub struct Outcome {
    /// The members to ask for their status.
    pub poll: Option<Poll>,
    pub demand: Option<Demand>,
}

/// A visit of the token, as far as the monitor is concerned.
#[derive(Clone, Copy, Debug)]
pub struct TokenVisit {
    /// Whether the ring is delivering.
    pub is_delivering: bool,
    /// Whether the rotation has brought no frames, so that a hold may follow.
    pub is_quiet: bool,
    /// The frames that this node has sent.
    pub sent: u32,
}

/// The supervision of the members.
#[derive(Debug, Default)]
pub struct Monitor {
    pacer: Pacer,
    polling: Polling,
    symptoms: Symptoms,
    pauses: Pauses,
    silence: CommonSilence,
    rejections: Rejections,
}

/// The check of the members.
impl Monitor {
    /// Runs the phases of a check. The head of this file gives the reason for their order.
    pub fn check(&mut self, check: &mut Check<'_>) -> Outcome {
        let Some(terms) = check.leases.watched().terms() else {
            self.pacer.stop();
            return Outcome::default();
        };

        self.catch_up(check);
        if self.is_healthy(terms, check) {
            return self.rest(terms, check);
        }
        let poll = self.collect_evidence(terms, check);
        if let Some(until) = self.grace_after_pause(check) {
            self.pacer.set_deadline(Some(until));
            return Outcome { poll, demand: None };
        }
        self.follow_common_silence(terms, check);
        let demand = self.apply_rules(poll, terms, check);

        let scene = Scene::new(check, &self.symptoms);
        self.pacer.set_deadline(timeouts::next_expiry(scene, terms));
        if poll.is_some() && timeouts::needs_round(scene, terms) {
            return Outcome { poll: Some(Poll::All), demand };
        }
        Outcome { poll, demand }
    }

    /// Phase 1: applies what the token has brought since the last check.
    fn catch_up(&mut self, check: &mut Check<'_>) {
        let Env { me, now, .. } = *check.env;
        check.leases.watched_mut().update();
        if check.totem.is_settled() {
            check.leases.step_up(me, check.rule, now);
        }
        if let Some(stall) = self.symptoms.take_ended_stall() {
            let exhausted = charging::charge(stall, check);
            let over_budget = charging::over_budget(Scene::new(check, &self.symptoms), &exhausted, stall);
            self.reject_all(over_budget, check);
        }
    }

    /// Whether no rule has anything to decide: the token is on time, no member is rejected, and no conflict is open.
    fn is_healthy(&self, terms: Terms, check: &Check<'_>) -> bool {
        let watched = check.leases.watched();
        let is_token_on_time = check.env.now < self.quiet_until(terms, watched);
        is_token_on_time && !watched.has_rejected() && !conflicts::any_open(watched)
    }

    /// Phase 2: schedules the next check for the time at which the token would be late.
    fn rest(&mut self, terms: Terms, check: &Check<'_>) -> Outcome {
        self.pacer.check_at(self.quiet_until(terms, check.leases.watched()));
        self.pacer.set_deadline(None);
        Outcome { poll: self.polling.take_stamp_requests(), demand: None }
    }

    /// Phase 3: schedules the next check. If a round of requests is due, evaluates the last one, and returns the poll.
    fn collect_evidence(&mut self, terms: Terms, check: &mut Check<'_>) -> Option<Poll> {
        let now = check.env.now;
        let is_poll_due = self.pacer.take_poll(terms.ticks(1), now);
        self.pacer.check_at(now);
        if !is_poll_due {
            return None;
        }
        self.symptoms.observe(terms, check);
        Some(Poll::Due)
    }

    /// Phase 4: returns until when the members may still answer after a pause of this node, if that time lasts.
    fn grace_after_pause(&mut self, check: &Check<'_>) -> Option<Instant> {
        let may_extend = !pause::is_left_behind(check.leases.watched(), check.rule);
        self.pacer.grace(may_extend, check.env.now)
    }

    /// Phase 5: postpones the removal of members that may have paused together.
    fn follow_common_silence(&mut self, terms: Terms, check: &mut Check<'_>) {
        let Env { me, now, .. } = *check.env;
        let has_wait_begun = self.silence.follow(check.leases, terms, check.rule, me, now);
        if has_wait_begun {
            self.symptoms.restart_wait(now);
        }
    }

    /// Phases 6 to 9. Each rule sees the rejections of the rules before it.
    fn apply_rules(&mut self, poll: Option<Poll>, terms: Terms, check: &mut Check<'_>) -> Option<Demand> {
        if let Some(resignation) = self.step_down(terms, check) {
            return Some(resignation);
        }
        let silent = timeouts::silent_members(Scene::new(check, &self.symptoms), terms);
        self.reject_all(silent, check);

        // A rejection restarts any gather, but only a closed one then proposes another ring. A classic one commits to
        // the same members again, and reinstates them. If the members followed each other's rejections there, each
        // rejection would cause new ones in every tick, and a commit token that needs longer than a tick would never
        // complete its rotations. The joins and corosync's timeouts choose the members instead.
        if !check.totem.is_closed() {
            return None;
        }
        let losers = conflicts::losers(Scene::new(check, &self.symptoms), terms);
        self.reject_all(losers, check);

        // The stall limit depends on the evidence of phase 3, which changes only with a round of requests.
        if poll.is_some() {
            self.enforce_stall_limit(terms, check)
        } else {
            None
        }
    }

    /// Phase 6: if this node's lease has expired, rejects the members whose promises have lapsed, so that it can form a
    /// ring with the remaining members. If that ring is not ready by the hard deadline, quorum is suspended. Without a
    /// quorum provider, the node forms a ring of one instead, because nothing else would tell its clients.
    fn step_down(&mut self, terms: Terms, check: &mut Check<'_>) -> Option<Demand> {
        let env = check.env;
        let expiry = check.leases.expiry(env.me, check.rule)?;
        if expiry > env.now || !env.rules.on(Mutation::StepDown) {
            return None;
        }
        let lapsing = timeouts::lapsing_members(Scene::new(check, &self.symptoms), &self.silence, terms);
        self.reject_all(lapsing, check);

        let deadline = timeouts::hard_deadline(Scene::new(check, &self.symptoms), expiry, terms)?;
        if deadline > env.now {
            return None;
        }
        let has_quorum_provider = check.rule.quorate_members.is_some();
        if has_quorum_provider && env.rules.on(Mutation::MinorityRing) {
            check.leases.suspend_quorum();
            return None;
        }
        Some(Demand::Resign)
    }

    /// Phase 9: ends a stall that has reached the stall limit.
    fn enforce_stall_limit(&mut self, terms: Terms, check: &mut Check<'_>) -> Option<Demand> {
        match limits::remedy(Scene::new(check, &self.symptoms), terms)? {
            Remedy::Reject { node, stalled } => {
                self.reject_all([(node, Cause::StallLimit(stalled))], check);
                None
            }
            Remedy::NewRing { waited, guests } => self.give_up_ring(waited, guests, check),
        }
    }

    /// Asks for a new ring, after this node has `waited` for progress without finding a member to blame.
    fn give_up_ring(&mut self, waited: Span, guests: Vec<NodeId>, check: &mut Check<'_>) -> Option<Demand> {
        self.symptoms.restart_wait(check.env.now);
        let text = format!("The ring has made no progress for {} ms; forming a new ring", waited.as_millis());
        log(check.outputs, LogLevel::Warning, text);

        if !guests.is_empty() {
            // Another attempt with the same guests could stall just as long. Their rejection ends the ring.
            self.reject_all(guests.into_iter().map(|guest| (guest, Cause::Omitted)), check);
            return None;
        }
        if check.totem.is_gathering() {
            return Some(Demand::Refuse);
        }
        Some(Demand::Gather(GatherReason::StallLimit))
    }

    fn reject_all(&mut self, members: impl IntoIterator<Item = (NodeId, Cause)>, check: &mut Check<'_>) {
        for (node, cause) in members {
            self.reject(node, cause, check.leases, check.env.now, check.outputs);
        }
    }

    /// Rejects a member, and logs why. The caller must later act on [`Monitor::take_rejections`].
    pub fn reject(&mut self, node: NodeId, cause: Cause, leases: &mut Leases, now: Instant, outputs: &mut Outputs) {
        let is_first = !leases.watched().has_rejected();
        let was_active = leases.reject(node, cause, now);
        if !was_active {
            return;
        }

        if let Some(terms) = leases.watched().terms() {
            self.pauses.on_rejection(cause, self.stalls().progress(), terms, now);
        }
        self.symptoms.restart_wait(now);
        self.rejections.add(cause);
        if is_first {
            rejections::report_first(node, cause, outputs);
        } else {
            rejections::report_further(node, cause, outputs);
        }
    }

    /// Returns whether members were rejected since the last call, and how urgent that news is.
    pub fn take_rejections(&mut self) -> Rejections {
        std::mem::take(&mut self.rejections)
    }
}

/// The events between two checks.
impl Monitor {
    pub fn new(seed: u64) -> Monitor {
        Monitor { pacer: Pacer::new(seed), ..Monitor::default() }
    }

    /// A new ring is about to replace the `watched` one.
    pub fn on_watch(&mut self, watched: &WatchedRing, now: Instant) {
        if watched.terms().is_none() {
            self.symptoms.start_clock(now);
        }
        self.silence.end();
    }

    /// Records a token visit, and postpones the next check.
    #[inline]
    pub fn on_visit(&mut self, visit: TokenVisit, terms: Terms, watched: &WatchedRing, now: Instant) {
        if visit.is_delivering {
            let held = if visit.is_quiet { terms.hold() - terms.shortest_hold() } else { Span::ZERO };
            self.symptoms.on_progress(held, now);
        }
        self.symptoms.on_visit();

        let quiet_until = self.quiet_until(terms, watched);
        self.pacer.check_at(quiet_until);
        if now < quiet_until {
            self.pacer.end_grace();
            self.silence.end();
            self.pauses.forget();
        }

        let needs_stamps = self.polling.schedule_stamp_requests(visit.sent, terms, now);
        if needs_stamps {
            self.request_check(now);
        }
    }

    /// See [`StallClock::on_local_progress`].
    pub fn on_local_progress(&mut self, rotation: Span) {
        self.symptoms.on_local_progress(rotation);
    }

    /// The watched ring is about to count its votes, and to report its members to the quorum clients.
    pub fn on_vote_count(&mut self, watched: &WatchedRing) {
        self.symptoms.on_vote_count(watched.ring());
    }

    /// Every member has got its messages through, so none of them has to answer for the time that the change took.
    pub fn on_synchronized(&mut self, now: Instant) {
        self.symptoms.restart_wait(now);
    }

    pub fn set_sync_wait(&mut self, wait: SyncWait) {
        self.symptoms.set_sync_wait(wait);
    }

    /// Gives the members time to answer if this node has not run for a while.
    pub fn notice_pause(&mut self, leases: &mut Leases, peers: &Peers, rule: &QuorumRule, env: &Env) {
        let Some(terms) = leases.watched().terms() else { return };
        if self.pacer.pause(env.now) <= terms.margin() {
            return;
        }
        self.pauses.resume(&mut self.pacer, terms, leases, peers, rule, env);
        leases.watched_mut().excuse_all(env.now);
        self.symptoms.on_pause(env.now);
    }

    /// Returns the members to send a status request to.
    pub fn select(
        &mut self,
        poll: Poll,
        totem: &Totem,
        watched: &WatchedRing,
        peers: &Peers,
        now: Instant,
    ) -> Vec<NodeId> {
        // A busy large ring takes some time for a rotation, and longer for a membership change. A round of requests
        // would prolong both. The usual duration of a rotation or a membership change therefore does not count as a
        // stall here.
        let slack = watched.slack();
        let usual = if totem.is_settled() { slack } else { slack * 2 };
        let stalled = self.stalls().is_stalled(now - usual);
        let progress = self.stalls().progress();
        self.polling.select(poll, stalled, progress, watched, peers, now)
    }

    /// Skips the next round of status requests.
    pub fn skip_poll(&mut self, terms: Terms, now: Instant) {
        self.pacer.postpone_poll(now.after(terms.ticks(1)));
    }

    /// Makes the next check due at once.
    pub fn request_check(&mut self, now: Instant) {
        self.pacer.set_deadline(Some(now));
    }

    #[inline]
    pub fn next_timer(&self) -> Timer {
        self.pacer.next_timer()
    }

    /// Returns true if a check is due at this time.
    pub fn expire(&mut self, due: Instant) -> bool {
        self.pacer.expire(due)
    }
}

/// Queries.
impl Monitor {
    /// Until when no status requests are needed.
    #[inline]
    fn quiet_until(&self, terms: Terms, watched: &WatchedRing) -> Instant {
        watched.renewed().after(terms.late()).min(self.stalls().due())
    }

    #[inline]
    pub fn stalls(&self) -> &StallClock {
        self.symptoms.stalls()
    }

    pub fn pauses(&self) -> &Pauses {
        &self.pauses
    }

    /// Whether the service synchronization of this node waits for its quorum device.
    pub fn awaits_device(&self) -> bool {
        self.symptoms.sync().device
    }

    /// The status flags that describe this node's side of a stall.
    pub fn flags(&self, state: &State, watched: &WatchedRing, now: Instant) -> u16 {
        self.symptoms.flags(state, watched, now)
    }

    /// Asserts the invariants.
    pub fn assert_invariants(&self, watched: &WatchedRing) {
        assert!(self.rejections == Rejections::None, "the input that rejects a member also requests the next gather");
        if watched.terms().is_some() {
            assert!(self.next_timer().is_running(), "a watched ring is always due for a check");
        }
    }
}
