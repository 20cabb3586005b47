//! Forwards the token and retransmits it until the next one arrives.
//!
//! corosync retransmits only after `token_retransmit`. Unless the ring is idle, evensong instead derives the timeout
//! from the measured rotation time, and doubles it with each retransmission. Copies must not break a narrow path, so
//! they also follow its round trip, and pause if it limits its packet rate (see `rate_limit`).

use bytes::Bytes;
use evensong_proto::cursor::Order;
use evensong_proto::ids::NodeId;

use super::env::{send, successor, Env, Outputs};
use super::mutation::Mutation;
use super::rate_limit::{RateLimit, PAUSE};
use super::timer::{Jitter, Timer};
use crate::seq::Seq;
use crate::time::{Instant, Span};
use crate::wire::commit::CommitToken;
use crate::wire::token::Token;

/// The timeout for the first retransmission, as a multiple of the rotation time. It can be this short because a
/// needless retransmission is harmless: the receiver drops the duplicate. Waiting for `token_retransmit` instead would
/// stall a lossy ring for a quarter of a second at every lost token.
const QUICK_ROTATIONS: u64 = 4;
const QUICK_MIN: Span = Span::from_millis(2);
/// The wait while the rotation time is unknown.
const QUICK_START: Span = Span::from_millis(100);
/// So many retransmissions overcome random loss. If they fail on a path that also loses status requests, its packet
/// rate may be limited, and only a pause lets the next visit's frames pass.
const EAGER_RETRIES: u32 = 4;

/// What may delay the token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Activity {
    /// The ring is idle, so its holder may keep the token.
    Idle,
    /// The ring is neither idle nor loaded, so nothing should delay the token.
    Light,
    /// The ring is loaded, so the token may be queued behind data.
    Loaded,
}

impl Activity {
    pub fn of(idle: bool, loaded: bool) -> Activity {
        if idle {
            Activity::Idle
        } else if loaded {
            Activity::Loaded
        } else {
            Activity::Light
        }
    }
}

/// What the status frames of fast membership have shown about the token's path.
#[derive(Clone, Copy, Debug, Default)]
pub struct Pace {
    /// The time between status requests to the successor, if that path loses some of them.
    pub backoff: Span,
    /// The longest current round trip to any member; zero if none is known.
    pub round_trip: Span,
}

/// The last token sent, and the rotation time from which its retransmission timeout follows.
#[derive(Debug, Default)]
pub struct TokenSender {
    /// The hop count (`token_seq`) of the last token that arrived.
    token_seq: Seq,
    /// When that token arrived.
    arrived: Option<Instant>,
    /// When the token before it arrived.
    arrived_before: Instant,
    /// The smoothed rotation time; zero if unknown.
    rotation: Span,
    /// The durations of the last loaded rotations, newest last; zero for those that loss or a hold prolonged.
    loaded: [Span; 3],
    last: Option<(NodeId, Bytes)>,
    /// When that token or its latest copy was sent.
    sent: Instant,
    timer: Timer,
    /// The number of retransmissions of the last token. `hasten` resets it.
    retries: u32,
    /// The same, without that reset.
    copies: u32,
    limit: RateLimit,
    /// The number of retransmissions of all tokens.
    total: u64,
    /// The path as of the last expiry of the timer.
    pace: Pace,
    jitter: Jitter,
}

impl TokenSender {
    /// Resets the state for a new ring. The estimate of the rotation time is kept, because the new ring will rotate
    /// about as fast as the previous one. Only a ring of one discards the estimate.
    pub fn reset(&mut self, members: usize, env: &Env) {
        let rotation = if members == 1 { Span::ZERO } else { self.rotation };
        let token_seq = env.rules.start().previous();
        let jitter = Jitter::new(env.now.0);
        *self = TokenSender { token_seq, rotation, jitter, limit: self.limit, total: self.total, ..Self::default() };
    }

    pub fn is_duplicate(&self, token_seq: Seq) -> bool {
        !self.token_seq.is_before(token_seq)
    }

    /// Starts a visit. Returns the time since the previous one, which includes the time that the token has `rested`.
    pub fn on_token(&mut self, token_seq: Seq, idle: bool, rested: Span, now: Instant) -> Option<Span> {
        self.token_seq = token_seq;
        self.limit.on_rotation(self.copies, idle);
        self.arrived_before = self.arrived.replace(now)?;
        let took = now.since(self.arrived_before);
        if !idle {
            self.rotation = smoothed(self.rotation, took - rested);
        }
        Some(took)
    }

    /// Records a loaded rotation. `clean`: it was prolonged by neither loss nor a hold.
    pub fn on_loaded_rotation(&mut self, took: Span, clean: bool) {
        self.loaded = [self.loaded[1], self.loaded[2], if clean { took } else { Span(0) }];
    }

    /// Sends the regular token to this node's successor among `members`.
    pub fn forward(&mut self, token: &Token, members: &[NodeId], activity: Activity, env: &Env, outputs: &mut Outputs) {
        let to = successor(members, env.me);
        let mut frame = Vec::new();
        token.encode(env.me, to, Order::NATIVE, &mut frame);
        self.send(to, frame, activity, env, outputs);
    }

    /// Sends a commit token on its next hop.
    pub fn forward_commit(&mut self, mut token: CommitToken, activity: Activity, env: &Env, outputs: &mut Outputs) {
        token.token_seq = token.token_seq.next();
        let to = successor(&token.addrs, env.me);
        let mut frame = Vec::new();
        token.encode(env.me, to, Order::NATIVE, &mut frame);
        self.send(to, frame, activity, env, outputs);
    }

    fn send(&mut self, to: NodeId, token: Vec<u8>, activity: Activity, env: &Env, outputs: &mut Outputs) {
        self.last = Some((to, token.into()));
        self.retries = 0;
        self.copies = 0;
        self.transmit(activity, env, outputs);
    }

    /// Handles the expiry of the timer, and returns whether it has retransmitted the token. `pace` takes the successor,
    /// and the time from which a measurement counts: a whole rotation since then has shown the path's present speed.
    ///
    /// A copy that leaves before the token can be back only lengthens the queues of a slow path. The round trip is
    /// often measured after the timer was set, so it is checked here.
    pub fn on_timer(
        &mut self,
        pace: impl FnOnce(NodeId, Instant) -> Pace,
        activity: Activity,
        env: &Env,
        outputs: &mut Outputs,
    ) -> bool {
        self.pace = match &self.last {
            Some((successor, _)) => pace(*successor, self.arrived_before),
            None => Pace::default(),
        };
        let earliest = self.sent.after(self.pace.round_trip.min(longest_wait(env)));
        if env.now < earliest {
            self.timer.set(earliest);
            return false;
        }
        self.retries += 1;
        self.copies += 1;
        self.total += 1;
        self.transmit(activity, env, outputs);
        true
    }

    /// Stops the timer and returns true if it expires at `due`. [`TokenSender::on_timer`] must follow.
    pub fn expire(&mut self, due: Instant) -> bool {
        self.timer.expire(due)
    }

    fn transmit(&mut self, activity: Activity, env: &Env, outputs: &mut Outputs) {
        let Some((to, token)) = self.last.clone() else { return };
        let mut timeout = self.next_timeout(activity, env);
        timeout = self.shorten_to_tick(timeout, env);
        timeout = self.lengthen_for_path(timeout, env);
        self.sent = env.now;
        self.timer.set(env.now.after(timeout));
        send(outputs, to, token);
    }

    /// With fast membership, a node behind a lossy or flapping link stays in the ring as long as some of its status
    /// frames get through. Those are sent once per tick. The token needs as many chances to cross that link, so after
    /// the first retransmission its timeout is at most one tick.
    fn shorten_to_tick(&mut self, timeout: Span, env: &Env) -> Span {
        let Some(terms) = env.terms else { return timeout };
        let tick = terms.ticks(1).min(env.config.token_retransmit);
        if self.retries == 0 || timeout < tick {
            return timeout;
        }
        tick - self.jitter.below(tick / 3)
    }

    /// Spaces the copies on a path that needs it: one on which the status frames have become rare, one that is slow,
    /// or one that limits its packet rate.
    fn lengthen_for_path(&mut self, mut timeout: Span, env: &Env) -> Span {
        let backoff = self.pace.backoff;
        if self.retries >= EAGER_RETRIES && backoff > Span::ZERO {
            timeout = timeout.max(backoff / 4 + self.jitter.below(backoff / 2));
        }
        let longest = longest_wait(env);
        timeout = timeout.max(self.rotation.min(longest));
        if self.limit.pauses_after(self.copies) {
            let pause = PAUSE.min(longest);
            timeout = timeout.max(pause - self.jitter.below(pause / 4));
        }
        timeout
    }

    /// The ring is no longer idle: resets the backoff, so that a lost token does not cost all of `token_retransmit`.
    pub fn hasten(&mut self, activity: Activity, env: &Env) {
        self.retries = 0;
        self.timer.hasten(env.now.after(self.next_timeout(activity, env)));
    }

    /// Retransmits no sooner than `until`, because the token is known to have passed the successor.
    #[inline]
    pub fn postpone(&mut self, until: Instant) {
        if self.timer.deadline().is_some_and(|deadline| deadline < until) {
            self.timer.set(until);
        }
    }

    /// The token is back at this node, or the ring has ended.
    pub fn stop(&mut self) {
        self.timer.stop();
    }

    /// The time until the next retransmission. corosync always waits `token_retransmit`, as evensong does on an idle
    /// ring.
    fn next_timeout(&self, activity: Activity, env: &Env) -> Span {
        let activity = if env.rules.on(Mutation::QuickRetransmit) { activity } else { Activity::Idle };
        let mut configured = env.config.token_retransmit;
        // On a leased ring, `token_retransmit` allows for a hold. A ring that is not idle has none to wait for.
        if let Some(terms) = env.terms {
            if activity != Activity::Idle {
                configured = configured.min(terms.ticks(2));
            }
        }
        self.timeout(activity, configured)
    }

    /// The retransmit timeout, which doubles with each retransmission, up to the `configured` time.
    fn timeout(&self, activity: Activity, configured: Span) -> Span {
        if activity == Activity::Idle {
            return configured;
        }
        let mut first = QUICK_START;
        if self.rotation != Span::ZERO {
            first = (self.rotation * QUICK_ROTATIONS).max(QUICK_MIN);
        }
        // On a slow link the token waits behind the data, and retransmissions would only join that queue. So wait at
        // least 1.5 times as long as the fastest of the last loaded rotations took.
        if activity == Activity::Loaded {
            let fastest = self.loaded.into_iter().min().unwrap_or_default();
            first = first.max(fastest + fastest / 2);
        }
        Span(first.0 << self.retries.min(20)).min(configured)
    }

    /// Whether the last token has been retransmitted. Retransmissions before a call of `hasten` do not count.
    #[inline]
    pub fn has_retransmitted(&self) -> bool {
        self.retries > 0
    }

    /// Whether the ring's path seems to limit its packet rate.
    #[inline]
    pub fn is_limited(&self) -> bool {
        self.limit.is_evident()
    }

    /// Whether a token was sent since the last [`TokenSender::reset`].
    pub fn has_sent(&self) -> bool {
        self.last.is_some()
    }

    pub fn retransmissions(&self) -> u64 {
        self.total
    }

    pub fn next_timer(&self) -> Timer {
        self.timer
    }
}

/// The longest time for which a slow path may postpone a retransmission.
fn longest_wait(env: &Env) -> Span {
    env.configured.token_retransmit.min(env.rotation_limit() / 4)
}

/// Estimates how long a rotation takes when no token is lost. Short samples weigh more than long ones, because a
/// rotation with a lost token includes the retransmit timeout. That timeout is a multiple of this estimate, so such
/// samples would otherwise keep raising both.
fn smoothed(rotation: Span, took: Span) -> Span {
    if rotation == Span::ZERO {
        took
    } else if took < rotation / 64 {
        // A far shorter sample lowers the estimate quickly. The first sample may have included an outage, and the
        // estimate must recover before the ring goes idle, because idle rotations do not update it.
        rotation / 4
    } else if took < rotation {
        rotation - (rotation - took) / 4
    } else {
        rotation + (took.min(rotation * 2) - rotation) / 16
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CONFIGURED: Span = Span::from_millis(1300);

    /// Every other rotation waits for a lost token, as with 5 % loss on a ring of nine.
    #[test]
    fn lost_tokens_do_not_inflate_the_estimate() {
        let (mut sender, mut now) = (TokenSender::default(), Instant(0));
        for round in 0..1000 {
            let stall = if round % 2 == 0 { sender.timeout(Activity::Light, CONFIGURED) } else { Span(0) };
            now = now.after(Span::from_millis(36)).after(stall);
            sender.on_token(Seq(round), false, Span::ZERO, now);
        }
        assert!(sender.rotation < Span::from_millis(72), "{sender:?}");
    }

    #[test]
    fn the_estimate_forgets_an_outage_and_follows_a_slower_ring() {
        let after = |first, samples, took| (0..samples).fold(first, |estimate, _| smoothed(estimate, took));
        assert!(after(Span::from_millis(5000), 25, Span(300_000)) < Span(400_000));
        assert!(after(Span(50_000), 300, Span(5_000_000)) > Span(4_750_000));
    }

    #[test]
    fn a_token_that_waits_behind_data_is_not_retransmitted() {
        let mut sender = TokenSender { rotation: Span(100_000), ..TokenSender::default() };
        (0..3).for_each(|_| sender.on_loaded_rotation(Span::from_millis(80), true));
        assert_eq!(sender.timeout(Activity::Loaded, CONFIGURED), Span::from_millis(120));
        sender.on_loaded_rotation(Span::from_millis(80), false);
        assert_eq!(sender.timeout(Activity::Loaded, CONFIGURED), QUICK_MIN);
    }

    #[test]
    fn the_timeout_doubles_and_an_idle_ring_uses_the_configured_one() {
        assert_eq!(TokenSender::default().timeout(Activity::Light, CONFIGURED), QUICK_START);
        let sender = |retries| TokenSender { rotation: Span(100_000), retries, ..TokenSender::default() };
        let timeouts = [0, 3, 30].map(|retries| sender(retries).timeout(Activity::Light, CONFIGURED));
        assert_eq!(timeouts, [QUICK_MIN, Span::from_millis(16), CONFIGURED]);
        assert_eq!(sender(0).timeout(Activity::Idle, CONFIGURED), CONFIGURED);
    }
}
