//! Defers the visit of an arriving token, which slows the ring down. A *visit* is the processing of the token at a
//! node. There are three reasons:
//!
//! - *Pacing*: a member keeps missing a frame (the ring is *stalled*), and fast rotations would only waste CPU time.
//! - *Throttling*: a local client cannot keep up with senders that ignore backpressure, such as corosync.
//! - This node's deliveries lag behind the ring ([`catch_up`]).

mod catch_up;

use self::catch_up::CatchUp;
use super::env::Env;
use super::timer::Timer;
use crate::seq::Seq;
use crate::time::{Instant, Span};
use crate::wire::token::Token;

/// The shortest paced rotation. corosync leaves a stalled ring only after a number of rotations, so a longer time would
/// prolong the stall.
const PACED_MIN: Span = Span::from_millis(4);
/// The pacing delay for each packet sent: about ten times its CPU cost.
const PACED_PER_PACKET: Span = Span(100_000);

/// Decides when an arriving token is processed.
#[derive(Debug, Default)]
pub struct Deferral {
    /// The token whose visit is deferred.
    token: Option<Token>,
    timer: Timer,
    paced_until: Instant,
    catch_up: CatchUp,
    /// Whether the next token is to be throttled.
    throttle: bool,
    /// Whether the deferred token is being throttled.
    throttled: bool,
}

impl Deferral {
    /// Drops the token and forgets the ring.
    pub fn reset(&mut self) {
        *self = Deferral { throttle: self.throttle, ..Deferral::default() };
    }

    /// Ends a visit that has sent this number of `frames`, retransmissions included. Without pacing, a `stalled` ring
    /// would rotate as fast as the CPUs allow.
    pub fn pace(&mut self, stalled: bool, frames: u32, members: usize, env: &Env) {
        let packets = u64::from(frames) * (members as u64 - 1);
        let pause = Span(PACED_PER_PACKET.0.saturating_mul(packets)).max(PACED_MIN).min(env.config.token / 16);
        self.paced_until = if stalled { env.now.after(pause) } else { env.now };
    }

    /// Returns an arriving token unless its visit is deferred. `may_throttle` is true if the ring takes client
    /// messages. If it does not, only pacing defers the token.
    pub fn admit(&mut self, token: Token, may_throttle: bool, members: usize, env: &Env) -> Option<Token> {
        // Each member may defer the token for an equal share of half of the token timeout.
        let share = Span(env.config.token.0 / 2 / members as u64);
        let mut catching_up = self.catch_up.wait(token.seq, share, env.now);
        if !may_throttle {
            catching_up = None;
        }
        let was_throttled = self.throttled;
        self.throttled = self.throttle && may_throttle;
        if self.throttled {
            // A retransmitted token does not extend the wait.
            if !was_throttled {
                self.timer.set(env.now.after(share));
            }
        } else if env.now < self.paced_until {
            self.timer.set(self.paced_until);
        } else if let Some(until) = catching_up {
            self.timer.set(until);
        } else {
            self.catch_up.on_visit(token.seq, may_throttle);
            self.token = None;
            self.timer.stop();
            return Some(token);
        }
        self.token = Some(token);
        None
    }

    /// Returns the deferred token if it is due. A throttle request applies to one token only, and is cleared here.
    pub fn poll(&mut self, due: Instant) -> Option<Token> {
        // The timer runs exactly while a token is deferred.
        if !self.timer.expire(due) {
            return None;
        }
        if self.throttled {
            self.throttled = false;
            self.throttle = false;
        }
        self.token.take()
    }

    pub fn set_throttle(&mut self, on: bool, now: Instant) {
        self.throttle = on;
        if self.throttled && !on {
            self.timer.hasten(now);
        }
    }

    /// Records how far delivery has come. `delivered` is the last delivered frame while delivery is paused, and `None`
    /// while it is not paused.
    pub fn set_delivered(&mut self, delivered: Option<Seq>, now: Instant) {
        let has_advanced = self.catch_up.delivered != delivered;
        self.catch_up.delivered = delivered;
        if has_advanced && !self.throttled {
            self.timer.hasten(now);
        }
    }

    pub fn is_throttled(&self) -> bool {
        self.throttled
    }

    pub fn next_timer(&self) -> Timer {
        self.timer
    }

    /// Asserts the invariants. `circulates` is true if a token is expected.
    pub fn check(&self, circulates: bool) {
        assert_eq!(self.token.is_some(), self.timer.is_running(), "token and timer must be set together");
        assert!(self.token.is_some() || !self.throttled);
        assert!(circulates || self.token.is_none());
    }
}

#[cfg(test)]
mod tests {
    use evensong_proto::ids::RingId;

    use super::*;
    use crate::config::NodeConfig;

    #[test]
    fn a_stall_is_paced_within_the_token_timeout() {
        let (env, token) = (Env::new(&NodeConfig::default()), Token::first(RingId::default(), Seq(0)));
        for (frames, pause) in [(0, PACED_MIN.0), (300, 30_000_000), (100_000, env.config.token.0 / 16)] {
            let mut deferral = Deferral::default();
            deferral.pace(true, frames, 2, &env);
            assert_eq!(deferral.admit(token.clone(), true, 2, &env), None);
            assert_eq!([pause - 1, pause].map(|due| deferral.poll(Instant(due))), [None, Some(token.clone())]);
        }
    }

    #[test]
    fn a_retransmission_does_not_extend_a_throttle_and_only_one_token_is_throttled() {
        let (mut env, token) = (Env::new(&NodeConfig::default()), Token::first(RingId::default(), Seq(0)));
        let (mut deferral, due) = (Deferral::default(), Instant(env.config.token.0 / 4));
        deferral.set_throttle(true, env.now);
        for now in [0, 1000] {
            env.now = Instant(now);
            assert_eq!(
                (deferral.admit(token.clone(), true, 2, &env), deferral.next_timer().deadline()),
                (None, Some(due))
            );
        }
        let deferred = deferral.poll(due).expect("the token is due");
        assert_eq!(deferral.admit(deferred, true, 2, &env), Some(token));
    }
}
