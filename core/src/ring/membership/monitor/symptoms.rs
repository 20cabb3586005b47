//! What this node observes of a stall: how long it has lasted, what excuses it, and which members are suspects.
//!
//! [`Symptoms::observe`] evaluates each round of status requests. Its result is each member's `Trust`, which decides
//! how long a promise the member's next answer earns (see `verdict`). Nothing here rejects a member.

use evensong_proto::ids::{NodeId, RingId};

use super::check::Check;
use super::long_visit::LongVisit;
use crate::ring::membership::cause::Cause;
use crate::ring::membership::contact::peers::Peers;
use crate::ring::membership::contact::stall::{Elapsed, Stall, StallClock, STALL};
use crate::ring::membership::contact::verdict::{self, Evidence};
use crate::ring::membership::lease::{Member, WatchedRing};
use crate::ring::membership::totem::state::State;
use crate::ring::terms::Terms;
use crate::time::{Instant, Span};
use crate::wire::status::flag;

/// A member that has missed a status request within this time counts as still missing requests.
const LATELY: Span = Span::from_millis(800);

/// What the service synchronization of this node waits for.
#[derive(Clone, Debug, Default)]
pub struct SyncWait {
    /// Whether it waits for its quorum device.
    pub device: bool,
    /// The members whose barrier message has not arrived.
    pub missing: Vec<NodeId>,
}

/// This node's side of a stall.
#[derive(Debug, Default)]
pub struct Symptoms {
    stalls: StallClock,
    long_visit: LongVisit,
    sync: SyncWait,
    /// The last watched ring that has counted its votes.
    counted: RingId,
    /// When the last round of status requests was due.
    polled: Instant,
    /// How many members have kept this node waiting for at least `SUSPECT_AFTER` in this stall.
    suspects: usize,
}

/// The evaluation of a round of requests.
impl Symptoms {
    /// Records the state of the ring and of the answers. The members' trust comes last, because the time that is
    /// excused must not count against them.
    pub fn observe(&mut self, terms: Terms, check: &mut Check<'_>) {
        let now = check.env.now;
        self.count_misses(check);
        self.long_visit.observe(check.high, check.leases, terms, now);
        self.account_for_time(check);
        self.review_trust(check.leases.watched_mut(), check.peers, now);
    }

    /// Counts each member's open request as answered or missed.
    fn count_misses(&mut self, check: &mut Check<'_>) {
        let now = check.env.now;
        let previous_round = self.polled;
        self.polled = now;

        // If the ring has made progress since the previous round, the evidence belongs to an earlier stall.
        if previous_round < self.stalls.progress().min(check.leases.stall_began()) {
            check.leases.watched_mut().excuse_all(now);
        }
        for (node, member) in check.leases.watched_mut().all_mut() {
            let contact = &check.peers[node].contact;
            member.responses_mut().judge(contact.replied, contact.allowance(), now);
        }
    }

    /// Adds the time since the last round to the stall. It is excused during a long visit, and while a member waits for
    /// its quorum device.
    fn account_for_time(&mut self, check: &mut Check<'_>) {
        let now = check.env.now;
        let anyone_says = |flag| self.anyone_says(flag, check.totem.state(), check.leases.watched(), check.peers, now);
        let is_any_receiving = anyone_says(flag::RECEIVING);
        let is_device_awaited = anyone_says(flag::DEVICE);

        if is_device_awaited {
            self.stalls.restart_wait(now);
        }
        let elapsed = if is_any_receiving || is_device_awaited { Elapsed::Excused } else { Elapsed::Counted };
        self.stalls.observe(elapsed, now);
        if is_any_receiving {
            check.leases.on_reception(now);
            check.leases.watched_mut().excuse_all(now);
        }
    }

    /// Reassesses how likely each member is to be the cause of the stall.
    fn review_trust(&mut self, watched: &mut WatchedRing, peers: &Peers, now: Instant) {
        let worst = watched.worst_wait(now);
        let is_explained = watched.has_rejected();
        let is_suspect = |member: &Member| member.responses().waited(now) >= verdict::SUSPECT_AFTER;
        self.suspects = watched.all().filter(|(_, member)| is_suspect(member)).count();

        // If a member waits for several others, suspect only that member: its bad paths explain why the others wait.
        let one_waits_for_many = watched.active().any(|(_, member)| member.says(flag::WAITING_FOR_MANY));
        let waiting_flag = if one_waits_for_many { flag::WAITING_FOR_MANY } else { flag::WAITING };

        for (node, member) in watched.all_mut() {
            let contact = &peers[node].contact;
            let lately = LATELY + contact.allowance() + contact.backoff * 2;
            let trust = verdict::trust(Evidence {
                waited: member.responses().waited(now),
                worst,
                has_missed_lately: member.responses().has_missed_within(lately, now),
                is_waiting: member.says(waiting_flag),
                is_explained,
            });
            member.set_trust(trust);
        }
    }
}

/// The events between two rounds.
impl Symptoms {
    /// Starts to measure stalls, when the first leased ring is watched.
    pub fn start_clock(&mut self, now: Instant) {
        self.stalls = StallClock::new(now);
    }

    #[inline]
    pub fn on_visit(&mut self) {
        self.long_visit.end();
        self.suspects = 0;
    }

    /// See [`StallClock::on_progress`].
    #[inline]
    pub fn on_progress(&mut self, held: Span, now: Instant) {
        self.stalls.on_progress(held, now);
    }

    /// See [`StallClock::on_local_progress`].
    pub fn on_local_progress(&mut self, rotation: Span) {
        self.stalls.on_local_progress(rotation);
    }

    /// This node has not run for a while, which is no member's fault.
    pub fn on_pause(&mut self, now: Instant) {
        self.suspects = 0;
        self.stalls.observe(Elapsed::Excused, now);
    }

    pub fn on_vote_count(&mut self, ring: RingId) {
        self.counted = ring;
    }

    pub fn set_sync_wait(&mut self, wait: SyncWait) {
        self.sync = wait;
    }

    /// See [`StallClock::restart_wait`].
    pub fn restart_wait(&mut self, now: Instant) {
        self.stalls.restart_wait(now);
    }

    pub fn take_ended_stall(&mut self) -> Option<Stall> {
        self.stalls.take_ended()
    }
}

/// Queries.
impl Symptoms {
    #[inline]
    pub fn stalls(&self) -> &StallClock {
        &self.stalls
    }

    pub fn sync(&self) -> &SyncWait {
        &self.sync
    }

    pub fn has_counted_votes(&self, ring: RingId) -> bool {
        self.counted == ring
    }

    pub fn has_suspects(&self) -> bool {
        self.suspects > 0
    }

    pub fn newest_frame_seen(&self) -> Instant {
        self.long_visit.newest_frame_seen()
    }

    /// The flags that describe this node's side of a stall.
    pub fn flags(&self, state: &State, watched: &WatchedRing, now: Instant) -> u16 {
        let mut flags = 0;
        if watched.terms().is_some() && self.stalls.is_stalled(now) {
            flags |= flag::STALLED;
        }
        if self.long_visit.is_receiving() {
            flags |= flag::RECEIVING;
        }
        if self.suspects > 0 {
            flags |= flag::WAITING;
        }
        if self.suspects > 1 {
            flags |= flag::WAITING_FOR_MANY;
        }
        if watched.all().any(|(_, member)| member.cause().is_some_and(Cause::is_stall)) {
            flags |= flag::ACCUSES;
        }
        if self.sync.device && *state == State::Synchronizing {
            flags |= flag::DEVICE;
        }
        flags
    }

    /// Returns true if this node or any active member that has answered recently reports `flag`.
    pub fn anyone_says(&self, flag: u16, state: &State, watched: &WatchedRing, peers: &Peers, now: Instant) -> bool {
        if self.flags(state, watched, now) & flag != 0 {
            return true;
        }

        // Go by the arrival time of the status: on a slow link, even a recent one echoes an old request.
        let limit = STALL + watched.slack();
        let is_recent = |node| peers[node].contact.heard.is_some_and(|at| now.since(at) <= limit);
        watched.active().any(|(node, member)| member.says(flag) && is_recent(node))
    }
}
