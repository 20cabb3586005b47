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
use self::rest::{Cue, Limit, Rest};
use self::senders::Senders;
use super::congestion::{delay_target, Loss, Rotation};
use super::env::{Env, Outputs, View};
use super::mutation::Mutation;
use super::timer::Timer;
use crate::config::MAX_MESSAGES;
use crate::seq::Seq;
use crate::time::{Instant, Span};
use crate::wire::token::Token;

/// What an arriving token shows about its last rotation.
#[derive(Clone, Copy, Debug)]
pub struct Arrival {
    /// The frames that other members have sent since the last visit.
    pub new_frames: u32,
    /// If there are none, the number of consecutive earlier visits without new frames; otherwise 0.
    pub quiet_visits: u32,
    /// For how long the token has rested, at any member.
    pub rested: Span,
}

/// The facts about a visit that decide whether the token may wait afterwards.
#[derive(Clone, Copy, Debug)]
pub struct VisitSummary {
    /// Whether all members were known to have all frames, even before this visit.
    pub was_stable: bool,
    /// Whether the visit has retransmitted a frame, or the token still requests one.
    pub has_repairs: bool,
    /// Whether client messages may leave.
    pub sends_regular: bool,
    /// Whether no member misses a frame or waits for a safe one.
    pub is_settled: bool,
    /// Whether this node has emptied its queue without using up its share of the window.
    pub has_spare_share: bool,
    /// Whether that queue was full before. Its clients then have more to send at once.
    pub has_unblocked: bool,
    /// Whether the token shows queued messages of other members.
    pub others_wait: bool,
    /// The duration of a rotation without load.
    pub rotation: Span,
}

impl VisitSummary {
    /// Whether every member knows that all frames have arrived everywhere, which a hold requires.
    fn is_complete(&self, env: &Env) -> bool {
        let prevents_hold = self.has_repairs && env.config.cancel_hold_on_retransmit;
        self.was_stable && !prevents_hold
    }

    /// Whether the token may rest here. That requires that nothing but the next message needs it.
    fn allows_rest(&self, token: &Token, env: &Env) -> bool {
        // corosync does not expect a rest, and a rest would make overlapping senders take turns again.
        if !env.features.all_evensong || token.overlaps {
            return false;
        }
        self.sends_regular && self.is_settled && self.has_spare_share
    }
}

/// What happens to the token after this node has sent with it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Afterwards {
    Forward,
    /// The token rests if the next message is expected in time.
    MayRest,
}

/// Decides when the token stays at this node, and when to ask another node for it.
#[derive(Debug, Default)]
pub struct TokenHold {
    /// The token that is held or resting here after its visit.
    held: Option<Token>,
    timer: Timer,
    /// Whether the latest visit allows a rest.
    allows_rest: bool,
    /// The duration of a rotation without load, as of that visit.
    base_rotation: Span,
    /// The time by which the token must have left after that visit.
    leaves_by: Instant,
    /// When the forwarded token is back, unless it is held or lost on its way.
    due_back: Instant,
    /// When the hold after the latest visit began, and how long it has lasted.
    hold: Option<(Instant, Span)>,
    rest: Rest,
    /// The limit of a rest that follows the latest visit.
    rest_limit: Limit,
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
        self.leaves_by = self.leaves_by.min(env.now.after(env.config.hold));
        self.timer.hasten(env.now.after(env.config.hold));
    }

    /// Counts a duplicate token towards an idle ring. Only the simulator's model of corosync does so.
    pub fn on_duplicate(&mut self, seq: Seq, env: &Env) {
        if !env.rules.on(Mutation::IdleCount) {
            self.idleness.on_duplicate(seq);
        }
    }

    /// Starts a visit.
    pub fn on_token(&mut self, token: &mut Token) -> Arrival {
        let new_frames = self.idleness.on_token(token.seq);
        let quiet_visits = self.idleness.count().saturating_sub(1);
        Arrival { new_frames, quiet_visits, rested: self.take_rested(token) }
    }

    /// For how long the arriving token has rested in its last rotation, at any member. The token of a quiet ring drops
    /// its total, and so becomes shorter.
    fn take_rested(&mut self, token: &mut Token) -> Span {
        let micros = token.rested.saturating_sub(self.rested);
        if self.idleness.count() > 1 {
            token.rested = 0;
        }
        self.rested = token.rested;
        Span(u64::from(micros) * 1000)
    }

    /// Describes a rotation that `took` this long, for congestion control. A hold at this node is known exactly, and is
    /// taken out of the time. Of a hold at another member, only an upper bound is known.
    pub fn rotation(&self, mut took: Span, rested: Span, loss: Loss, env: &Env) -> Rotation {
        let mut hold = Span::ZERO;
        if let Some((_, own_hold)) = self.hold {
            took = took - own_hold;
        } else if self.idleness.was_idle() {
            // The holder's timer may fire a little late.
            hold = env.config.hold + env.config.hold / 128;
        }
        Rotation { took, hold, rested: rested.min(took), loss, ..Rotation::default() }
    }

    /// Records that this node has sent this number of `frames` together, and now has this `token`.
    pub fn on_sent(&mut self, frames: u32, token: &mut Token, env: &Env) {
        let has_new_frames = self.idleness.on_sent(token.seq);
        if has_new_frames {
            if env.features.sender_hold {
                self.name_holder(token, env);
            }
            self.senders.on_frames(env.me, token.seq, env.now);
            self.rest.on_cue(Cue::Own, env.now);
        }
        self.burst.on_sent(frames);
    }

    /// If this node's frames end an idle period, chooses the next holder: this node if it has ended the previous period
    /// too, and otherwise the representative, which the token names as node 0.
    fn name_holder(&self, token: &mut Token, env: &Env) {
        let Some(starts_again) = self.senders.starts_again(env.me) else { return };
        if starts_again && token.ring.rep != env.me {
            token.holder = env.me;
        } else {
            token.holder = NodeId(0);
        }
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
    pub fn keep(&mut self, token: Token, visit: VisitSummary, view: View<'_>, env: &Env) -> Option<Token> {
        self.named_holder = None;
        if env.features.sender_hold && view.members.contains(&token.holder) {
            self.named_holder = Some(token.holder);
        }
        let holder = self.holder(view.ring);
        let is_holder = holder == env.me;

        self.cancels.on_visit();
        if self.idleness.others_sent() && self.senders.last() != Some(env.me) {
            self.rest.on_cue(Cue::Other, env.now);
        }
        if visit.has_unblocked && visit.has_spare_share {
            self.rest.on_unblocked();
        }
        let is_complete = view.operational && visit.is_complete(env);
        self.idleness.on_visit(is_holder, is_complete, env);
        if self.is_idle() {
            self.senders.on_idle(holder);
        }

        self.allows_rest = visit.allows_rest(&token, env);
        self.base_rotation = visit.rotation;
        self.rest_limit = self.rest_limit_after(&visit, view, env);
        self.leaves_by = env.now.after(longest_hold(visit.rotation, env));

        if self.is_idle() && is_holder && !self.circulates(env) {
            self.hold = Some((env.now, Span::ZERO));
            self.wait_until(token, self.leaves_by);
            return None;
        }
        self.hold = None;
        self.keep_resting(token, Afterwards::MayRest, env)
    }

    /// The token may rest for longer than one hop only at a node that sends alone.
    ///
    /// That node delivers its own messages before it knows that any member has them. A slow writer therefore gets no
    /// more pauses than corosync's visit has frames. It gets only one if the token is late, as after a hold elsewhere.
    fn rest_limit_after(&self, visit: &VisitSummary, view: View<'_>, env: &Env) -> Limit {
        let others_need_token = self.idleness.others_sent() || visit.others_wait || self.cancels.is_wanted();
        if others_need_token || !env.features.sender_hold {
            return Limit { time: visit.rotation / view.members.len() as u64, pauses: 1 };
        }
        let pauses = if env.now > self.due_back { 1 } else { MAX_MESSAGES };
        Limit { time: longest_rest(visit.rotation, env), pauses }
    }

    /// Whether the token of an idle ring keeps circulating for another member. It does so no longer than corosync's.
    fn circulates(&self, env: &Env) -> bool {
        let rotations = env.config.seqno_unchanged_const;
        self.idleness.count() <= rotations && self.senders.expect_handover(self.base_rotation * rotations.into())
    }

    /// After a visit, or after messages were sent with the waiting token, lets the token rest if it may, and if the
    /// next message is expected in time. Returns the token unless it stays.
    pub fn keep_resting(&mut self, mut token: Token, afterwards: Afterwards, env: &Env) -> Option<Token> {
        if afterwards == Afterwards::MayRest && self.allows_rest {
            // The other members' timers allow for one hold in a rotation, so a hold and a rest together take no longer.
            let mut limit = self.rest_limit;
            limit.time = limit.time.min(self.leaves_by.since(env.now));
            if let Some(until) = self.rest.wait(limit, self.base_rotation, env.now) {
                self.wait_until(token, until);
                return None;
            }
        }
        self.on_forward(&mut token, env);
        Some(token)
    }

    fn wait_until(&mut self, token: Token, until: Instant) {
        self.timer.set(until);
        self.held = Some(token);
    }

    /// The token leaves this node, and tells the others for how long it has rested here.
    fn on_forward(&mut self, token: &mut Token, env: &Env) {
        let rested = self.rest.end(env.now);
        if env.features.sender_hold {
            token.rested = token.rested.wrapping_add((rested.0 / 1000) as u32);
        }
        self.due_back = latest_return(self.base_rotation, env);
        self.idleness.on_forward(token);
        self.cancels.on_forward();
        self.senders.on_forward();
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
        if let Some(latest) = self.rest.latest_end() {
            if now < latest && has_room() {
                let send_at = self.burst.send_at(now);
                self.timer.set(send_at.min(latest));
                return false;
            }
        }
        self.idleness.end();
        true
    }

    /// The member that holds the token of the idle ring.
    #[inline]
    fn holder(&self, ring: RingId) -> NodeId {
        self.named_holder.unwrap_or(ring.rep)
    }

    /// Whether the token is here and a new message would leave at once.
    pub fn sends_at_once(&self) -> bool {
        self.held.is_some() && !self.burst.lingers()
    }

    pub fn is_idle(&self) -> bool {
        self.idleness.is_idle()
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
        if self.held.is_some() || self.cancels.has_requested() {
            return false;
        }
        let corosync_may_hold = token_late && !env.features.all_evensong;
        corosync_may_hold || self.idleness.may_be_idle(env)
    }

    pub fn cancel_hold(&mut self, ring: RingId, env: &Env, outputs: &mut Outputs) {
        self.idleness.end();
        self.cancels.request(self.holder(ring), ring, env, outputs);
    }

    /// The member at which the token may rest for more than a hop, unless this node has just asked it. If that member
    /// still sends a whole pause later, the cancel may have been lost. It may also be in a long visit on a slow link, so
    /// the interval doubles with each cancel.
    #[inline]
    pub fn unasked_sender(&self, env: &Env) -> Option<NodeId> {
        if !env.features.all_evensong || self.held.is_some() {
            return None;
        }
        let sender = self.senders.lone()?;
        if sender == env.me {
            return None;
        }
        if let Some(asked_at) = self.cancels.asked_at(sender) {
            let interval = longest_rest(self.base_rotation, env).max(asked_at.since(self.cancels.first_asked_at()));
            if self.senders.active_at().since(asked_at) <= interval {
                return None;
            }
        }
        Some(sender)
    }

    /// Whether the token is overdue, and this node can still not deliver all frames that were sent before it left. One
    /// of them is then missing, or is a safe frame whose acknowledgement was lost. Both need the token.
    #[inline]
    pub fn delays_delivery(&self, deliverable: impl FnOnce() -> Seq, now: Instant) -> bool {
        now > self.due_back && deliverable().is_before(self.idleness.seq())
    }

    /// Ends a rest of the token at `sender`.
    pub fn ask(&mut self, sender: NodeId, ring: RingId, env: &Env, outputs: &mut Outputs) {
        self.cancels.ask(sender, ring, env, outputs);
    }

    /// Repeats the hold cancel after the token was retransmitted, since its holder may have missed the cancel.
    /// `queued` is true if messages are waiting.
    pub fn repeat_cancel(&mut self, queued: bool, ring: RingId, env: &Env, outputs: &mut Outputs) {
        let token_late = true;
        let is_needed = queued && self.may_be_held(token_late, env);
        self.cancels.repeat(is_needed, self.holder(ring), ring, env, outputs);
    }

    /// Handles another member's hold cancel. Returns whether to reset the backoff of token retransmissions. That is so
    /// if the ring was idle, or if this node must pass the cancel on. Each case applies at most once per visit.
    pub fn on_cancel(&mut self, ring: RingId, env: &Env) -> bool {
        let is_holder = self.holder(ring) == env.me;
        if is_holder {
            self.idleness.restart_count();
        }
        let must_pass_on = self.cancels.on_cancel(is_holder, env);
        let was_idle = self.idleness.end();
        was_idle || must_pass_on
    }
}

/// The limit of a pause at the only sender, on a ring whose `rotation` takes this long without load.
fn longest_rest(rotation: Span, env: &Env) -> Span {
    delay_target(rotation).min(env.config.hold)
}

/// The limit of a hold on such a ring.
fn longest_hold(rotation: Span, env: &Env) -> Span {
    match env.terms {
        Some(terms) => terms.hold_beside(rotation).min(env.config.hold),
        None => env.config.hold,
    }
}

/// When a token that may now be resting at another member of such a ring is back here at the latest.
#[inline]
pub fn latest_return(rotation: Span, env: &Env) -> Instant {
    env.now + longest_rest(rotation, env) + rotation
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
