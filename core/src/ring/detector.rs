//! Failure detection: token loss, failure to receive, and pauses of this node.
//!
//! Only the token itself restarts the token timeout. Frames that still arrive may have been queued long ago, and do not
//! show that the other members can hear this node.
//!
//! Here a ring is *stalled* if the token rotates but retransmissions do not bring a member the frame that it misses.
//! That member is *lagging*. The usual cause is a path that drops full-size packets. The token of a stalled ring is
//! *paced* (slowed down by the `deferral` module) to save CPU time.

use evensong_proto::ids::NodeId;

use super::env::Env;
use super::timer::Timer;
use crate::config::TotemConfig;
use crate::health::Fault;
use crate::seq::Seq;
use crate::time::{Instant, Span};
use crate::wire::token::Token;

/// Random loss does not explain this many rotations with a retransmit request for the same frame.
const FUTILE_ROTATIONS: u32 = 48;
/// A member fails to receive when it has missed a frame for both `fail_recv_const` rotations and `fail_recv_time`. A
/// pause of a node can use up these limits without any retransmission, so extra rotations are required once 15/16 of
/// both have passed. After this many extra rotations the frame's sender may leave the ring (`FailedToSend`). The
/// lagging member leaves only after twice as many (`FailedToReceive`).
const LAST_CHANCES: u32 = 3;
/// A frame may be this late on a healthy network, so a shorter lag is no stall. The exception is a member that is about
/// to leave the ring: one that has lagged for 3/4 of `fail_recv_const` rotations.
const STALL_AFTER: Span = Span::from_millis(20);
/// A stall is confirmed after this time. So that this happens before the lagging member leaves the ring, half of
/// `fail_recv_time` or 3/4 of `fail_recv_const` rotations also suffice.
const CONFIRM_AFTER: Span = Span::from_millis(500);

/// Why the ring is suspected to have failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Suspicion {
    TokenTimeout,
    /// Neither a token nor a multicast arrived.
    HeartbeatTimeout,
    /// This node has missed one frame for too long.
    FailedToReceive {
        rotations: u32,
    },
    /// No member has received a certain frame of this node, so all of them would soon leave with "failed to receive".
    FailedToSend,
    /// This member has missed one frame for longer than loss explains. Reported once per stall.
    Stalled(NodeId),
    /// The token says that a member has frames left to recover, but no member sends any.
    StuckRecovery,
}

/// This node's part in a stall.
#[derive(Clone, Copy, Debug)]
pub struct OwnPart {
    /// Whether this node has sent the missing frame, and no other member seems to have it.
    pub is_only_source: bool,
    /// Whether the other members are a majority without this node.
    pub is_spare: bool,
}

/// Watches one ring.
#[derive(Debug, Default)]
pub struct FailureDetector {
    token: Timer,
    /// Since when the token is awaited; cleared once the `token_warning` has been logged.
    awaited: Option<Instant>,
    heartbeat: Timer,
    /// The time of the last visit at which the token's aru had advanced or equalled its seq.
    progress_at: Instant,
    /// The number of visits since `progress_at`.
    aru_count: u32,
    /// The time of the first visit without progress.
    lagging_since: Instant,
    /// The member that held the aru down at the latest visit, and the time of that visit.
    lagging: Option<(NodeId, Instant)>,
    /// The visits since the lagging member has used up 15/16 of both limits for the failure to receive.
    last_chances: u32,
    /// During a stall, the rotation time before the token was paced.
    unpaced: Option<Span>,
    /// The lagging member, once the stall has been reported.
    confirmed: Option<NodeId>,
    /// The time of the last input.
    last_input: Instant,
    /// The time of the last input that followed a *pause*: more than half of the token timeout without any input.
    resumed_at: Option<Instant>,
}

impl FailureDetector {
    /// Resets the state for a new ring, except for pause detection.
    pub fn stop(&mut self) {
        *self = FailureDetector { last_input: self.last_input, resumed_at: self.resumed_at, ..Self::default() };
    }

    /// Starts pause detection.
    pub fn start(&mut self, now: Instant) {
        self.last_input = now;
    }

    #[inline]
    pub fn on_input(&mut self, env: &Env) {
        if env.now.since(self.last_input).0 > env.config.token.0 / 2 {
            self.resumed_at = Some(env.now);
        }
        self.last_input = env.now;
    }

    /// Whether the current input follows a pause of this node.
    pub fn has_resumed(&self, now: Instant) -> bool {
        self.resumed_at == Some(now)
    }

    /// Applies a shorter token timeout at once. It cannot wait for the next visit, because the token may never return.
    pub fn reconfigure(&mut self, env: &Env) {
        self.token.hasten(env.now.after(env.config.token));
        if env.config.heartbeat.is_none() {
            self.heartbeat.stop();
        }
    }

    /// This node has sent a commit token or created the regular one.
    pub fn await_token(&mut self, env: &Env) {
        self.token.set(env.now.after(env.config.token));
        self.awaited = Some(env.now);
    }

    /// Returns the `token_warning` line for a token that is still missing, once per wait. The warning cannot wait for
    /// the token's arrival, because the token may never come.
    #[inline]
    pub fn take_warning(&mut self, env: &Env) -> Option<String> {
        let waited = env.now.since(self.awaited?);
        let warning = super::notices::late_token(waited, &env.config)?;
        self.awaited = None;
        Some(warning)
    }

    #[inline]
    pub fn on_heartbeat(&mut self, env: &Env) {
        if let Some(timeout) = env.config.heartbeat {
            self.heartbeat.set(env.now.after(timeout));
        }
    }

    /// Records a token visit. `lagging` is the member, if any, that has kept the token's aru unchanged since the
    /// previous visit.
    pub fn on_visit(&mut self, lagging: Option<NodeId>, env: &Env) -> Option<Suspicion> {
        self.await_token(env);
        self.on_heartbeat(env);
        match lagging {
            Some(_) => self.aru_count += 1,
            None => self.on_progress(env.now),
        }
        if lagging.is_some() && self.has_lagged(15, env) {
            self.last_chances += 1;
        } else {
            self.last_chances = 0;
        }
        let has_no_chance_left = self.last_chances > 2 * LAST_CHANCES && self.has_lagged(16, env);
        if lagging == Some(env.me) && has_no_chance_left {
            return Some(Suspicion::FailedToReceive { rotations: self.aru_count });
        }

        if self.aru_count <= 1 {
            self.lagging_since = env.now;
            self.unpaced = None;
            self.confirmed = None;
        }
        self.lagging = lagging.map(|member| (member, env.now));
        self.check_stall(lagging?, env)
    }

    /// Decides whether the lag of `member` is a stall. Returns the suspicion once, when the stall is confirmed.
    fn check_stall(&mut self, member: NodeId, env: &Env) -> Option<Suspicion> {
        let config = &env.config;
        let rotations = self.aru_count;
        let lasted = env.now.since(self.lagging_since);
        if rotations < FUTILE_ROTATIONS.saturating_add(config.miss_count_const) {
            return None;
        }
        // corosync leaves after `fail_recv_const` rotations, however little time they took.
        let about_to_leave = rotations >= config.fail_recv_const / 4 * 3;
        if lasted < STALL_AFTER && !about_to_leave {
            return None;
        }
        if self.unpaced.is_none() {
            self.unpaced = Some(lasted / u64::from(rotations - 1));
        }

        if lasted < CONFIRM_AFTER.min(config.fail_recv_time / 2) && !about_to_leave {
            return None;
        }
        let was_reported = self.confirmed.is_some();
        self.confirmed = Some(member);
        if was_reported {
            return None;
        }
        Some(Suspicion::Stalled(member))
    }

    /// Decides whether this node must leave because no member receives its frame.
    ///
    /// A member that keeps missing a frame eventually leaves the ring. If this node has sent that frame and no other
    /// member has it, all of them would leave. So this node leaves just before, if the others are a majority.
    /// `own_part` searches the ring's frames, so it is called only when that time has come.
    #[inline]
    pub fn failure_to_send(&self, own_part: impl FnOnce() -> OwnPart) -> Option<Suspicion> {
        if !self.is_stalled() || self.last_chances <= LAST_CHANCES {
            return None;
        }
        let own_part = own_part();
        if own_part.is_only_source && own_part.is_spare {
            return Some(Suspicion::FailedToSend);
        }
        None
    }

    /// Whether the lagging member has used up this many sixteenths of both limits, `fail_recv_const` and
    /// `fail_recv_time`. With fast membership, a stall of `Terms::longest_lag` also counts as `fail_recv_const`
    /// rotations.
    fn has_lagged(&self, sixteenths: u64, env: &Env) -> bool {
        let part = |limit: u64| limit.saturating_mul(sixteenths) / 16;
        if env.now.since(self.progress_at).0 <= part(env.config.fail_recv_time.0) {
            return false;
        }
        let lasted = env.now.since(self.lagging_since);
        let is_late = self.is_stalled() && env.terms.is_some_and(|terms| lasted.0 > part(terms.longest_lag().0));
        let mut rotations = u64::from(self.aru_count);
        // Pacing must not prolong `fail_recv_const`, so the rotations that it prevented count too.
        if let Some(rotation) = self.unpaced {
            rotations = rotations.max(lasted.0 / rotation.0.max(1));
        }
        is_late || rotations > part(env.config.fail_recv_const.into())
    }

    /// The time until the lagging member has used up both limits, if the token keeps its speed.
    fn time_to_failure(&self, env: &Env, now: Instant) -> Span {
        let lasted = now.since(self.lagging_since);
        let rotation = self.unpaced.unwrap_or(lasted / u64::from(self.aru_count.max(1)));
        let by_count = Span(rotation.0.saturating_mul(env.config.fail_recv_const.into()));
        let limit = env.terms.map_or(by_count, |terms| by_count.min(terms.longest_lag()));
        (limit - lasted).max(env.config.fail_recv_time - now.since(self.progress_at))
    }

    /// The token's aru has advanced, or the ring was installed.
    pub fn on_progress(&mut self, now: Instant) {
        self.aru_count = 0;
        self.progress_at = now;
    }

    #[inline]
    pub fn progress_at(&self) -> Instant {
        self.progress_at
    }

    /// What keeps the ring from delivering. `forming` is the reason why no ring is installed, if none is.
    pub fn fault(&self, forming: Option<Fault>, has_peers: bool, env: &Env, now: Instant) -> Option<Fault> {
        let is_stuck = is_overdue(self.progress_at, &env.config, now);
        if let Some((node, visit)) = self.lagging {
            let is_lasting = is_stuck || self.confirmed.is_some();
            let token_rotates = !is_overdue(visit, &env.config, now);
            if is_lasting && token_rotates {
                let remaining = if env.is_all_evensong() { Some(self.time_to_failure(env, now)) } else { None };
                return Some(Fault::NotReceiving { node, remaining });
            }
        }
        if forming.is_some() {
            return forming;
        }
        if is_stuck && has_peers {
            return Some(Fault::TokenLate);
        }
        None
    }

    pub fn is_stalled(&self) -> bool {
        self.unpaced.is_some()
    }

    /// The lagging member, once a stall is confirmed.
    pub fn stalled_member(&self) -> Option<NodeId> {
        self.confirmed
    }

    pub fn next_timer(&self) -> Timer {
        self.token.min(self.heartbeat)
    }

    /// Returns a timeout that has expired by `now`.
    pub fn poll(&mut self, now: Instant) -> Option<Suspicion> {
        if self.token.expire(now) {
            return Some(Suspicion::TokenTimeout);
        }
        if self.heartbeat.expire(now) {
            return Some(Suspicion::HeartbeatTimeout);
        }
        None
    }

    /// Asserts the invariants. `circulates` is true if a commit token or regular token is expected.
    pub fn check(&self, circulates: bool) {
        assert_eq!(self.token.is_running(), circulates, "the token timer must run exactly while a token is expected");
        assert!(self.confirmed.is_none() || self.is_stalled());
        assert!(self.lagging.is_some() || (self.aru_count == 0 && !self.is_stalled()));
    }
}

/// The member that has kept the token's aru at its value of the previous visit, because it misses the next frame.
#[inline]
pub fn lagging_member(token: &Token, previous_aru: Seq) -> Option<NodeId> {
    if token.aru != previous_aru || token.aru_addr == NodeId(0) {
        return None;
    }
    Some(token.aru_addr)
}

/// Whether more time has passed since a token visit than an idle ring needs for a rotation.
#[inline]
pub fn is_overdue(visit: Instant, config: &TotemConfig, now: Instant) -> bool {
    let TotemConfig { token, hold, .. } = *config;
    now.since(visit) > Span((token.0 / 2).max(hold.0.saturating_add(token.0 / 4)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::NodeConfig;

    const PEER: NodeId = NodeId(2);

    fn at(ms: u64) -> Env {
        Env { now: Instant(ms * 1_000_000), ..Env::new(&NodeConfig::default()) }
    }

    /// The first two suspicions, with their time in ms, in a series of visits in which `member` lags except in every
    /// `period`th. Stalled rotations take 4 ms.
    fn rotate(member: NodeId, visits: u32, period: u32, rotation: Span) -> Vec<(u64, Suspicion)> {
        let (mut detector, mut env) = (FailureDetector::default(), at(0));
        env.config.fail_recv_time = Span::from_millis(3000);
        let visit = |visit| {
            env.now = env.now.after(if detector.is_stalled() { Span::from_millis(4) } else { rotation });
            let suspicion = detector.on_visit((visit % period != 0).then_some(member), &env);
            detector.check(true);
            suspicion.map(|suspicion| (env.now.0 / 1_000_000, suspicion))
        };
        (0..visits).filter_map(visit).take(2).collect()
    }

    #[test]
    fn ordinary_loss_raises_no_suspicion() {
        assert_eq!(rotate(PEER, 1000, 300, Span(50_000)), []);
        assert_eq!(rotate(PEER, 1000, 40, Span::from_millis(100)), []);
    }

    /// The stall is confirmed after `CONFIRM_AFTER`, and the node fails to receive after a `fail_recv_time` of 3 s.
    /// By then it has had 201 rotations of 0.1 ms and 745 paced ones of 4 ms.
    #[test]
    fn a_stall_is_reported_once_and_pacing_does_not_delay_the_failure_to_receive() {
        let me = at(0).me;
        assert_eq!(rotate(PEER, 5000, u32::MAX, Span(100_000)), [(500, Suspicion::Stalled(PEER))]);
        let failed = (3000, Suspicion::FailedToReceive { rotations: 946 });
        assert_eq!(rotate(me, 5000, u32::MAX, Span(100_000)), [(500, Suspicion::Stalled(me)), failed]);
    }

    #[test]
    fn the_reported_time_left_ends_when_the_member_leaves() {
        // The first limit is `fail_recv_time`, and the second is 2500 rotations of 4 ms.
        for (rotation_ms, leaves_ms) in [(1, 3000), (4, 10_000)] {
            let (mut detector, mut env) = (FailureDetector::default(), at(0));
            (env.config.fail_recv_time, env.features.all_evensong) = (Span::from_millis(3000), true);
            let mut announced = Vec::new();
            while !matches!(detector.on_visit(Some(env.me), &env), Some(Suspicion::FailedToReceive { .. })) {
                if let Some(Fault::NotReceiving { remaining, .. }) = detector.fault(None, true, &env, env.now) {
                    announced.push(env.now + remaining.expect("all members run evensong"));
                }
                env.now = env.now + Span::from_millis(rotation_ms);
            }
            let is_on_time = |end: &Instant| end.since(Instant(0)).as_millis().abs_diff(leaves_ms) <= 10;
            assert!(announced.len() > 2000 && announced.iter().all(is_on_time) && is_on_time(&env.now));
        }
    }

    #[test]
    fn a_reload_that_disables_heartbeats_stops_their_timer() {
        let (mut detector, mut env) = (FailureDetector::default(), at(0));
        env.config.heartbeat = Some(Span::from_millis(100));
        detector.on_visit(None, &env);
        detector.reconfigure(&at(50));
        assert_eq!(detector.poll(at(200).now), None);
    }

    #[test]
    fn a_heartbeat_timeout_and_a_pause_are_detected() {
        let (mut detector, mut env) = (FailureDetector::default(), at(0));
        env.config.heartbeat = Some(Span::from_millis(800));
        detector.on_visit(None, &env);
        assert_eq!([799, 800].map(|ms| detector.poll(at(ms).now)), [None, Some(Suspicion::HeartbeatTimeout)]);
        // A gap between two inputs is a pause if it exceeds 1500 ms, which is half of the token timeout.
        for (ms, resumed) in [(1500, false), (3001, true), (3002, false)] {
            detector.on_input(&at(ms));
            assert_eq!(detector.has_resumed(at(ms).now), resumed);
        }
    }
}
