//! Decides where the token waits after its visit. A *visit* is the processing of the token at a node.
//!
//! The token waits where the next message is expected, for as long as the other members can spare it. Both follow from
//! the senders' recent pauses and from the measured rotation:
//!
//! - It *rests* at a node whose next message is due within a few rotations ([`rest`]).
//! - Otherwise it circulates until all members have all frames. The ring is then *idle*, and the likely next sender
//!   *holds* the token, unless another member is expected to send soon ([`senders`]). A hold lasts `totem.hold`, or
//!   less on a leased ring (see `terms`).
//!
//! A member with a message ends either wait with a hold cancel, and so does a member that misses a frame. If a member
//! lacks the capability `SENDER_HOLD`, the representative holds the token after `seqno_unchanged_const` rotations, as
//! in corosync, and no rest exceeds one hop.

mod burst;
mod cancels;
mod idleness;
mod pauses;
mod rest;
mod senders;

use evensong_proto::ids::{NodeId, RingId};

use self::burst::Burst;
use self::cancels::Cancels;
use self::idleness::Idleness;
use self::rest::{Cue, Rest};
use self::senders::Senders;
use super::congestion::delay_target;
use super::env::{Env, Outputs, View};
use super::mutation::Mutation;
use super::timer::Timer;
use crate::seq::Seq;
use crate::time::{Instant, Span};
use crate::wire::token::Token;

/// The outcome of a visit.
#[derive(Clone, Copy, Debug, Default)]
pub struct Visit {
    /// Whether every member knows that all frames have arrived everywhere.
    pub complete: bool,
    /// Whether the token may rest here: all members run evensong, none misses a frame or waits for a safe one, and this
    /// node has emptied its queue without using up its share of the window.
    pub may_rest: bool,
    /// Whether the token shows queued messages of other members.
    pub others_wait: bool,
    /// The duration of a rotation without load.
    pub rotation: Span,
}

/// Decides when the token stays at this node, and when to ask another node for it.
#[derive(Debug, Default)]
pub struct TokenHold {
    /// The token that is held or resting here after its visit.
    held: Option<Token>,
    timer: Timer,
    /// The latest visit, and the time by which the token must have left after it.
    visit: Visit,
    leaves_by: Instant,
    /// When the hold after the latest visit began, and how long it has lasted.
    hold: Option<(Instant, Span)>,
    rest: Rest,
    /// The limit of a rest that follows the latest visit.
    rest_limit: Span,
    /// The token's total of rests on its last arrival.
    rested: u32,
    burst: Burst,
    /// The holder that the token named at the latest visit, if that is a member.
    named_holder: Option<NodeId>,
    senders: Senders,
    idleness: Idleness,
    cancels: Cancels,
}

/// Where the token waits.
impl TokenHold {
    /// Drops the token and forgets the ring.
    pub fn reset(&mut self, env: &Env) {
        *self = TokenHold { idleness: Idleness::new(env.rules.start()), ..TokenHold::default() };
    }

    /// Restarts the idle count, so that the rotations of recovery do not make the new ring idle.
    pub fn on_install(&mut self) {
        self.idleness.restart_count();
    }

    pub fn reconfigure(&mut self, env: &Env) {
        self.timer.hasten(env.now.after(env.config.hold));
    }

    /// Counts a duplicate token towards an idle ring. Only the simulator's model of corosync does so.
    pub fn on_duplicate(&mut self, seq: Seq, env: &Env) {
        if !env.rules.on(Mutation::IdleCount) {
            self.idleness.on_duplicate(seq);
        }
    }

    /// Starts a visit. Returns two numbers. The first counts the frames that other members have sent since the last
    /// visit. If there are none, the second counts the consecutive earlier visits without new frames; else it is 0.
    pub fn on_token(&mut self, seq: Seq) -> (u32, u32) {
        let new = self.idleness.on_token(seq);
        (new, self.idleness.count().saturating_sub(1))
    }

    /// For how long the arriving token has rested in its last rotation, at any member. The token of a quiet ring drops
    /// its total, and so becomes shorter.
    pub fn take_rested(&mut self, token: &mut Token) -> Span {
        let micros = token.rested.saturating_sub(self.rested);
        if self.idleness.count() > 1 {
            token.rested = 0;
        }
        self.rested = token.rested;
        Span(u64::from(micros) * 1000)
    }

    /// Records that this node has sent this number of `frames` together, and now has this `token`.
    pub fn on_sent(&mut self, frames: u32, token: &mut Token, env: &Env) {
        if self.idleness.on_sent(token.seq) {
            if let Some(again) = self.senders.starts_again(env.me).filter(|_| env.features.sender_hold) {
                token.holder = if again && token.ring.rep != env.me { env.me } else { NodeId(0) };
            }
            self.senders.on_frames(env.me, token.seq, env.now);
            self.rest.on_cue(Cue::Own, env.now);
        }
        self.burst.on_sent(frames);
    }

    /// Records the frames of another member up to `seq`. Returns whether they show that the token may be resting there.
    #[inline]
    pub fn on_frames(&mut self, sender: NodeId, seq: Seq, now: Instant) -> bool {
        let is_newest = self.senders.on_frames(sender, seq, now);
        if is_newest {
            self.idleness.end();
        }
        is_newest && self.senders.lone().is_some()
    }

    /// Ends a visit. Returns the token unless it stays here.
    pub fn keep(&mut self, token: Token, visit: Visit, view: View<'_>, env: &Env) -> Option<Token> {
        self.named_holder = Some(token.holder).filter(|node| env.features.sender_hold && view.members.contains(node));
        let holder = self.holder(view.ring);
        let is_holder = holder == env.me;
        let others_sent = self.idleness.others_sent();
        self.cancels.on_visit();
        if others_sent && self.senders.last() != Some(env.me) {
            self.rest.on_cue(Cue::Other, env.now);
        }
        self.idleness.on_visit(is_holder, view.operational && visit.complete, env);
        if self.is_idle() {
            self.senders.on_idle(holder);
        }

        let is_alone = env.features.sender_hold && !others_sent && !visit.others_wait && !self.cancels.is_wanted();
        let hop = visit.rotation / view.members.len() as u64;
        self.rest_limit = if is_alone { longest_rest(visit.rotation, env) } else { hop };
        let hold = env.terms.map_or(env.config.hold, |terms| terms.hold_beside(visit.rotation).min(env.config.hold));
        (self.visit, self.leaves_by) = (visit, env.now.after(hold));
        self.hold = (self.is_idle() && is_holder && !self.circulates(env)).then_some((env.now, Span::ZERO));
        if self.hold.is_some() {
            return self.wait_until(token, Some(self.leaves_by), env);
        }
        self.keep_resting(token, true, env)
    }

    /// Whether the token of an idle ring keeps circulating for another member. It does so no longer than corosync's.
    fn circulates(&self, env: &Env) -> bool {
        let rotations = env.config.seqno_unchanged_const;
        self.idleness.count() <= rotations && self.senders.expect_handover(self.visit.rotation * rotations.into())
    }

    /// After a visit, or after messages were sent with the waiting token, lets the token rest if it `may_rest` and the
    /// next message is expected in time. Returns the token unless it stays.
    pub fn keep_resting(&mut self, token: Token, may_rest: bool, env: &Env) -> Option<Token> {
        // The other members' timers allow for one hold in a rotation, so a hold and a rest together take no longer.
        let limit = self.rest_limit.min(self.leaves_by.since(env.now));
        let until = (may_rest && self.visit.may_rest).then(|| self.rest.wait(limit, self.visit.rotation, env.now));
        self.wait_until(token, until.flatten(), env)
    }

    fn wait_until(&mut self, mut token: Token, until: Option<Instant>, env: &Env) -> Option<Token> {
        let Some(until) = until else {
            let rested = self.rest.end(env.now);
            if env.features.sender_hold {
                token.rested = token.rested.wrapping_add((rested.0 / 1000) as u32);
            }
            self.idleness.on_forward(&token);
            self.cancels.on_forward();
            self.senders.on_forward();
            return Some(token);
        };
        self.timer.set(until);
        self.held = Some(token);
        None
    }

    /// Takes the waiting token, to send with it. [`TokenHold::keep_resting`] must follow.
    pub fn take(&mut self, now: Instant) -> Option<Token> {
        let token = self.held.take()?;
        self.timer.stop();
        if self.rest.latest_end().is_none() {
            self.hold = self.hold.map(|(began, _)| (began, now.since(began)));
        }
        Some(token)
    }

    /// Returns true if the timer expires at `due`. Either the hold or rest then ends, or the messages queued during a
    /// rest are to be sent.
    pub fn poll(&mut self, due: Instant) -> bool {
        self.timer.expire(due)
    }

    /// A message was queued. Returns true if the token is here and the message must be sent now. During a rest it may
    /// wait for further messages, if the send queue still `has_room`.
    #[inline]
    pub fn on_message(&mut self, has_room: impl FnOnce() -> bool, now: Instant) -> bool {
        self.rest.on_message(now);
        self.burst.on_message();
        if self.held.is_none() {
            return false;
        }
        let latest = self.rest.latest_end().filter(|end| now < *end && has_room());
        match latest {
            Some(latest) => self.timer.set(self.burst.send_at(now).min(latest)),
            None => _ = self.idleness.end(),
        }
        latest.is_none()
    }

    /// The member that holds the token of the idle ring.
    #[inline]
    fn holder(&self, ring: RingId) -> NodeId {
        self.named_holder.unwrap_or(ring.rep)
    }

    /// Whether the token is here and a new message would leave at once.
    pub fn has_token(&self) -> bool {
        self.held.is_some() && !self.burst.lingers()
    }

    pub fn is_idle(&self) -> bool {
        self.idleness.is_idle()
    }

    /// For how long this node has held the token in the last rotation, and for how long another member may have.
    pub fn last_hold(&self, env: &Env) -> (Span, Span) {
        match self.hold {
            Some((_, lasted)) => (lasted, Span::ZERO),
            // The holder's timer may fire a little late.
            None if self.idleness.was_idle() => (Span::ZERO, env.config.hold + env.config.hold / 128),
            None => (Span::ZERO, Span::ZERO),
        }
    }

    pub fn next_timer(&self) -> Timer {
        self.timer
    }

    /// Asserts the invariants. `circulates` is true if a token is expected.
    pub fn check(&self, circulates: bool) {
        assert_eq!(self.held.is_some(), self.timer.is_running(), "token and timer must be set together");
        assert!(self.held.is_some() || self.rest.latest_end().is_none());
        assert!(circulates || self.held.is_none());
    }
}

/// When the token must be asked for.
impl TokenHold {
    /// Whether a queued message needs a cancel because the token may be held.
    ///
    /// corosync counts duplicate tokens too, so its idle count may be ahead by any number. On a ring with corosync, any
    /// late token may therefore be a held one.
    #[inline]
    pub fn may_be_held(&self, token_late: bool, env: &Env) -> bool {
        let is_due = self.idleness.may_be_idle(env) || token_late && !env.features.all_evensong;
        self.held.is_none() && !self.cancels.has_requested() && is_due
    }

    pub fn cancel_hold(&mut self, ring: RingId, env: &Env, outputs: &mut Outputs) {
        self.idleness.end();
        self.cancels.request(self.holder(ring), ring, env, outputs);
    }

    /// The member at which the token may rest for more than a hop, unless this node has already asked it.
    #[inline]
    pub fn unasked_sender(&self, env: &Env) -> Option<NodeId> {
        let may_rest = env.features.all_evensong && self.held.is_none();
        self.senders.lone().filter(|node| may_rest && *node != env.me && !self.cancels.has_asked(*node))
    }

    /// Ends a rest of the token at `sender`.
    pub fn ask(&mut self, sender: NodeId, ring: RingId, env: &Env, outputs: &mut Outputs) {
        self.cancels.ask(sender, ring, env, outputs);
    }

    /// Repeats the hold cancel after the token was retransmitted, since its holder may have missed the cancel.
    /// `queued` is true if messages are waiting.
    pub fn repeat_cancel(&mut self, queued: bool, ring: RingId, env: &Env, outputs: &mut Outputs) {
        self.cancels.repeat(queued && self.may_be_held(true, env), self.holder(ring), ring, env, outputs);
    }

    /// Handles another member's hold cancel. Returns whether to reset the backoff of token retransmissions. That is so
    /// if the ring was idle, or if this node must pass the cancel on. Each case applies at most once per visit.
    pub fn on_cancel(&mut self, ring: RingId, env: &Env) -> bool {
        let is_holder = self.holder(ring) == env.me;
        if is_holder {
            self.idleness.restart_count();
        }
        let must_pass_on = self.cancels.on_cancel(is_holder, env);
        self.idleness.end() || must_pass_on
    }
}

/// The limit of a rest at the only sender, on a ring whose `rotation` takes this long without load.
pub fn longest_rest(rotation: Span, env: &Env) -> Span {
    delay_target(rotation, false).min(env.config.hold)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::NodeConfig;
    use crate::ring::env::LARGE_RING;
    use crate::ring::terms::Terms;

    /// The backoff must end even if the holder does not count the ring as idle. The other members may already do so,
    /// while the holder is retransmitting a lost token with a long backoff.
    #[test]
    fn the_first_cancel_ends_the_backoff_of_the_holder_on_a_large_ring() {
        let (mut env, mut hold) = (Env::new(&NodeConfig::default()), TokenHold::default());
        let [own, other] = [env.me, NodeId(env.me.0 + 1)].map(|rep| RingId { rep, seq: 8 });
        let timeout = Span::from_millis(8000);
        env.set_terms(Some(Terms { timeout, stall_limit: timeout }));
        assert!(!hold.on_cancel(own, &env));
        env.nodes = LARGE_RING + 1;
        assert!(!hold.on_cancel(other, &env));
        assert_eq!([hold.on_cancel(own, &env), hold.on_cancel(own, &env)], [true, false]);
    }
}
