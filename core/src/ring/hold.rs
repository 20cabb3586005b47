//! Decides when the token stays at this node instead of moving on. A *visit* is the processing of the token at a node.
//!
//! After its visit, the token may be kept for two reasons. A hold cancel message from another member ends both.
//!
//! - *Hold*: the representative of an idle ring holds the token, as in corosync.
//! - *Rest*: a node that is the only sender keeps the token briefly for its clients' next messages ([`rest`]).
//!
//! Before its visit, the token may be *deferred* for three reasons:
//!
//! - *Pacing*: a member keeps missing a frame (the ring is *stalled*), and fast rotations would only waste CPU time.
//! - *Throttling*: a local client cannot keep up with senders that ignore backpressure, such as corosync.
//! - This node's deliveries lag behind the ring ([`catch_up`]).

mod burst;
mod catch_up;
mod rest;

use bytes::Bytes;
use evensong_proto::ids::RingId;

use self::catch_up::CatchUp;
use self::rest::Rest;
use super::env::{send, Env, Outputs, View, ALL};
use super::mutation::Mutation;
use super::timer::Timer;
use crate::seq::Seq;
use crate::time::{Instant, Span};
use crate::wire::frame;
use crate::wire::token::Token;

/// The shortest paced rotation. corosync leaves a stalled ring only after a number of rotations, so a longer time would
/// prolong the stall.
const PACED_MIN: Span = Span::from_millis(4);
/// The pacing delay for each packet sent: about ten times its CPU cost.
const PACED_PER_PACKET: Span = Span(100_000);

/// The outcome of a visit.
#[derive(Clone, Copy, Debug, Default)]
pub struct Visit {
    /// Frames sent, retransmissions included.
    pub frames: u32,
    /// Whether every member knows that all frames have arrived everywhere.
    pub complete: bool,
    pub stalled: bool,
    /// Whether the token may rest here: all members run evensong, and no other member has queued messages, misses a
    /// frame or waits for a safe one.
    pub may_rest: bool,
    /// Whether this node is the only sender, and has emptied its queue without using up its share of the window.
    pub undisturbed: bool,
    /// Whether other nodes send heavily.
    pub contended: bool,
}

/// Decides when the token stays at this node, and when to ask another node for it.
#[derive(Debug, Default)]
pub struct TokenHold {
    /// The token that is held or resting here after its visit.
    held: Option<Token>,
    hold_timer: Timer,
    rest: Rest,
    /// The token whose visit is deferred.
    deferred: Option<Token>,
    defer_timer: Timer,
    paced_until: Instant,
    catch_up: CatchUp,
    /// Whether the next token is to be throttled.
    throttle: bool,
    /// Whether the deferred token is being throttled.
    throttled: bool,
    /// The highest sequence number seen in the token.
    seq: Seq,
    /// The *idle count*: the visits since `seq` last grew.
    seq_unchanged: u32,
    /// Whether the ring is idle, so that the representative may be holding the token.
    idle: bool,
    /// True if the ring was idle or nearly idle at the last visit. A hold cancel does not clear this.
    was_idle: bool,
    /// Whether the token may be resting with another node, which has sent lately.
    rests_elsewhere: bool,
    /// Whether this node has sent a hold cancel since its last visit or, as the representative of a large ring, has
    /// received one.
    requested: bool,
}

impl TokenHold {
    /// Drops the token and forgets the ring.
    pub fn reset(&mut self, env: &Env) {
        *self = TokenHold { seq: env.rules.start(), throttle: self.throttle, ..TokenHold::default() };
    }

    /// Restarts the idle count, so that the rotations of recovery do not make the new ring idle.
    pub fn on_install(&mut self) {
        self.seq_unchanged = 0;
    }

    pub fn reconfigure(&mut self, env: &Env) {
        self.hold_timer.hasten(env.now.after(env.config.hold));
    }

    /// Returns an arriving token unless its visit is deferred. `may_throttle` is true if the ring takes client
    /// messages. If it does not, only pacing defers the token.
    pub fn admit(&mut self, token: Token, may_throttle: bool, members: usize, env: &Env) -> Option<Token> {
        // Each member may defer the token for an equal share of half of the token timeout.
        let share = Span(env.config.token.0 / 2 / members as u64);
        let catching_up = self.catch_up.wait(token.seq, share, env.now).filter(|_| may_throttle);
        let was_throttled = std::mem::replace(&mut self.throttled, self.throttle && may_throttle);
        if self.throttled {
            // A retransmitted token does not extend the wait.
            if !was_throttled {
                self.defer_timer.set(env.now.after(share));
            }
        } else if env.now < self.paced_until {
            self.defer_timer.set(self.paced_until);
        } else if let Some(until) = catching_up {
            self.defer_timer.set(until);
        } else {
            self.catch_up.on_visit(token.seq, may_throttle);
            (self.deferred, self.defer_timer) = (None, Timer::default());
            return Some(token);
        }
        self.deferred = Some(token);
        None
    }

    /// Returns the deferred token if it is due. A throttle request applies to one token only, and is cleared here.
    pub fn poll_deferred(&mut self, due: Instant) -> Option<Token> {
        let token = self.deferred.take_if(|_| self.defer_timer.expire(due))?;
        self.throttle &= !std::mem::take(&mut self.throttled);
        Some(token)
    }

    pub fn set_throttle(&mut self, on: bool, now: Instant) {
        self.throttle = on;
        if self.throttled && !on {
            self.defer_timer.hasten(now);
        }
    }

    /// Records how far delivery has come. `delivered` is the last delivered frame while delivery is paused, and `None`
    /// while it is not paused.
    pub fn set_delivered(&mut self, delivered: Option<Seq>, now: Instant) {
        if std::mem::replace(&mut self.catch_up.delivered, delivered) != delivered && !self.throttled {
            self.defer_timer.hasten(now);
        }
    }

    pub fn is_throttled(&self) -> bool {
        self.throttled
    }

    /// Counts a duplicate token towards an idle ring. Only the simulator's model of corosync does so.
    pub fn on_duplicate(&mut self, seq: Seq, env: &Env) {
        if !env.rules.on(Mutation::IdleCount) && seq == self.seq {
            self.seq_unchanged = self.seq_unchanged.saturating_add(1);
        }
    }

    /// Starts a visit. Returns two numbers. The first counts the frames that other members have sent since the last
    /// visit. If there are none, the second counts the consecutive earlier visits without new frames; else it is 0.
    pub fn on_token(&mut self, seq: Seq) -> (u32, u32) {
        let (new, unchanged) = (seq.distance_from(self.seq), self.seq_unchanged);
        (self.seq, self.seq_unchanged) = (seq, if new == 0 { unchanged.saturating_add(1) } else { 0 });
        if new > 0 {
            self.hold_timer.stop();
        }
        (new, self.seq_unchanged.saturating_sub(1))
    }

    /// Records that this node has sent `frames` frames together, after which the token's sequence number is `seq`.
    pub fn on_sent(&mut self, frames: u32, seq: Seq, now: Instant) {
        if std::mem::replace(&mut self.seq, seq) != seq {
            self.seq_unchanged = 0;
        }
        self.rest.on_sent(frames, now);
    }

    /// Ends a visit. Returns the token unless it stays here.
    pub fn keep(&mut self, token: Token, visit: Visit, view: View<'_>, env: &Env) -> Option<Token> {
        let (now, config, representative) = (env.now, &env.config, view.ring.rep == env.me);
        // Without pacing, a stalled ring would rotate as fast as the CPUs allow.
        let packets = u64::from(visit.frames) * (view.members.len() as u64 - 1);
        let pause = Span(PACED_PER_PACKET.0.saturating_mul(packets)).max(PACED_MIN).min(Span(config.token.0 / 16));
        self.paced_until = if visit.stalled { now.after(pause) } else { now };
        (self.requested, self.rests_elsewhere) = (false, env.is_adaptive() && visit.contended);
        // The representative's idle count may be one ahead of another member's, and that member must know of a hold in
        // order to cancel it. So every member except the representative adds one to its own count.
        let visits = self.seq_unchanged.saturating_add(u32::from(!representative));
        self.idle = visits > config.seqno_unchanged_const && view.operational && visit.complete;
        self.was_idle = self.seq_unchanged > 0 && visits >= config.seqno_unchanged_const;
        let until = if self.idle && representative {
            self.rest.end(now);
            Some(now.after(config.hold))
        } else if visit.may_rest {
            self.rest.begin(visit.frames, env.is_adaptive() && visit.undisturbed && !self.idle, now)
        } else {
            None
        };
        self.hold_until(token, until, now)
    }

    /// After messages were sent with a resting token, continues the rest if `may_rest`. Returns the token unless it
    /// stays.
    pub fn keep_resting(&mut self, token: Token, may_rest: bool, now: Instant) -> Option<Token> {
        self.hold_until(token, self.rest.resume(now).filter(|_| may_rest), now)
    }

    fn hold_until(&mut self, token: Token, until: Option<Instant>, now: Instant) -> Option<Token> {
        let Some(until) = until else {
            self.rest.end(now);
            return Some(token);
        };
        self.hold_timer.set(until);
        self.held = Some(token);
        None
    }

    /// Takes the held token, to send with it. [`TokenHold::keep_resting`] must follow.
    pub fn take(&mut self) -> Option<Token> {
        self.hold_timer.stop();
        self.held.take()
    }

    /// Returns true if the hold timer expires at `due`. Either the hold or rest then ends, or the messages queued
    /// during a rest are to be sent.
    pub fn poll_hold(&mut self, due: Instant) -> bool {
        self.hold_timer.expire(due)
    }

    /// A message was queued. Returns true if the token is here and must be released now. A resting token stays only if
    /// the send queue still `has_room`.
    #[inline]
    pub fn on_message(&mut self, has_room: impl FnOnce() -> bool, now: Instant) -> bool {
        self.rest.on_message();
        if self.held.is_none() {
            return false;
        }
        let send_at = self.rest.send_at(now).filter(|_| has_room());
        match send_at {
            Some(at) => self.hold_timer.set(at),
            None => self.idle = false,
        }
        send_at.is_none()
    }

    /// Whether a new message needs a hold cancel. `announced` is true if the token already carries this node's backlog,
    /// which keeps the token from resting elsewhere.
    #[inline]
    pub fn needs_cancel(&self, announced: bool, token_late: bool, env: &Env) -> bool {
        let may_rest = self.rests_elsewhere && env.features.all_evensong && !announced;
        self.held.is_none() && (may_rest || !self.requested && self.may_be_held(token_late, env))
    }

    /// Whether the token might be held by the representative before its next visit here. This is assumed one visit
    /// early, since the nodes' idle counts differ. corosync also counts duplicate tokens, so its count may be ahead by
    /// any number. On a ring with corosync, any late token may therefore be a held one.
    #[inline]
    fn may_be_held(&self, token_late: bool, env: &Env) -> bool {
        token_late && !env.features.all_evensong
            || self.seq_unchanged.saturating_add(2) > env.config.seqno_unchanged_const
    }

    pub fn send_cancel(&mut self, ring: RingId, env: &Env, outputs: &mut Outputs) {
        (self.requested, self.rests_elsewhere, self.idle) = (true, false, false);
        // On a large ring, the cancel goes only to the representative. The other members need it only if the token is
        // lost, to reset their retransmit backoff. `repeat_cancel` sends it to them in that case.
        let to = if env.is_large() { ring.rep } else { ALL };
        if to != env.me {
            send(outputs, to, Bytes::from(frame::hold_cancel(env.me, ring)));
        }
    }

    /// Repeats the hold cancel after the token was retransmitted, since its holder may have missed the cancel.
    /// `queued` is true if messages are waiting.
    ///
    /// On a large ring, only the representative repeats it to all members. If every waiting member did, a late token
    /// would cause traffic that grows with the square of their number, and that traffic would delay the token further.
    pub fn repeat_cancel(&mut self, queued: bool, ring: RingId, env: &Env, outputs: &mut Outputs) {
        self.requested |= queued && self.may_be_held(true, env);
        if self.requested {
            let to = if env.is_large() && ring.rep != env.me { ring.rep } else { ALL };
            send(outputs, to, Bytes::from(frame::hold_cancel(env.me, ring)));
        }
    }

    /// Handles another member's hold cancel. Returns whether to reset the backoff of token retransmissions. That is so
    /// if the ring was idle. It is also so if this node is the representative of a large ring, which passes the cancel
    /// on when it retransmits the token (see `repeat_cancel`). Each case applies at most once per visit.
    pub fn on_cancel(&mut self, representative: bool, env: &Env) -> bool {
        if representative {
            self.seq_unchanged = 0;
        }
        self.rest.on_request();
        let must_pass_on = representative && env.is_large() && !std::mem::replace(&mut self.requested, true);
        std::mem::take(&mut self.idle) || must_pass_on
    }

    /// Records that another member has sent frames. `may_rest` is true if the token may now be resting at that member.
    #[inline]
    pub fn on_frames(&mut self, may_rest: bool) {
        self.rests_elsewhere = may_rest;
    }

    /// Whether the token is here and a new message would leave at once.
    pub fn has_token(&self) -> bool {
        self.held.is_some() && !self.rest.lingers()
    }

    pub fn is_idle(&self) -> bool {
        self.idle
    }

    /// The longest time for which the representative may have held the token in the last rotation.
    pub fn possible_hold(&self, env: &Env) -> Span {
        // The representative's hold timer may fire a little late.
        Span(if self.was_idle { env.config.hold.0 + env.config.hold.0 / 128 } else { 0 })
    }

    pub fn next_timer(&self) -> Timer {
        self.hold_timer.min(self.defer_timer)
    }

    /// Asserts the invariants. `circulates` is true if a token is expected.
    pub fn check(&self, circulates: bool) {
        assert_eq!(self.deferred.is_some(), self.defer_timer.is_running(), "token and timer must be set together");
        assert!(self.deferred.is_some() || !self.throttled);
        assert!(self.held.is_some() || !self.hold_timer.is_running());
        assert!(circulates || (self.held.is_none() && self.deferred.is_none()));
    }
}

#[cfg(test)]
mod tests {
    use evensong_proto::ids::NodeId;

    use super::*;
    use crate::config::NodeConfig;
    use crate::ring::env::LARGE_RING;
    use crate::ring::terms::Terms;

    const VIEW: View<'_> =
        View { ring: RingId { rep: NodeId(1), seq: 8 }, members: &[NodeId(1), NodeId(2)], operational: true };

    #[test]
    fn a_stall_is_paced_within_the_token_timeout() {
        let (env, token) = (Env::new(&NodeConfig::default()), Token::first(VIEW.ring, Seq(0)));
        for (frames, pause) in [(0, PACED_MIN.0), (300, 30_000_000), (100_000, env.config.token.0 / 16)] {
            let mut hold = TokenHold::default();
            assert!(hold
                .keep(token.clone(), Visit { frames, stalled: true, ..Visit::default() }, VIEW, &env)
                .is_some());
            assert_eq!(hold.admit(token.clone(), true, 2, &env), None);
            assert_eq!([pause - 1, pause].map(|due| hold.poll_deferred(Instant(due))), [None, Some(token.clone())]);
        }
    }

    /// The backoff must end even if the representative does not count the ring as idle. The other members may already
    /// do so, while the representative is retransmitting a lost token with a long backoff.
    #[test]
    fn the_first_cancel_ends_the_backoff_of_a_large_rings_representative() {
        let (mut env, mut hold) = (Env::new(&NodeConfig::default()), TokenHold::default());
        let timeout = Span::from_millis(8000);
        env.set_terms(Some(Terms { timeout, stall_limit: timeout }));
        assert!(!hold.on_cancel(true, &env));
        env.nodes = LARGE_RING + 1;
        assert!(!hold.on_cancel(false, &env));
        assert_eq!([hold.on_cancel(true, &env), hold.on_cancel(true, &env)], [true, false]);
    }

    #[test]
    fn a_retransmission_does_not_extend_a_throttle_and_only_one_token_is_throttled() {
        let (mut env, token) = (Env::new(&NodeConfig::default()), Token::first(VIEW.ring, Seq(0)));
        let (mut hold, due) = (TokenHold::default(), Instant(env.config.token.0 / 4));
        hold.set_throttle(true, env.now);
        for now in [0, 1000] {
            env.now = Instant(now);
            assert_eq!((hold.admit(token.clone(), true, 2, &env), hold.next_timer().deadline()), (None, Some(due)));
        }
        let deferred = hold.poll_deferred(due).expect("the token is due");
        assert_eq!(hold.admit(deferred, true, 2, &env), Some(token));
    }
}
