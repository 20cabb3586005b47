//! Recognizes an *idle* ring: one whose members all have all frames, so that its token may be held.

use crate::ring::env::{Env, IDLE_ROTATIONS_MIN};
use crate::seq::Seq;
use crate::wire::token::Token;

/// Counts the visits without new frames.
#[derive(Debug, Default)]
pub(super) struct Idleness {
    /// The highest sequence number seen in the token.
    seq: Seq,
    /// Whether other members have sent frames in the rotation before the latest visit.
    others_sent: bool,
    /// The *idle count*: the visits since `seq` last grew.
    count: u32,
    /// How often in a row the token has left this node with its aru at its sequence number.
    aru_at_seq: u32,
    is_idle: bool,
    /// True if the ring was idle or nearly idle at the last visit. [`Idleness::end`] does not clear this.
    was_idle: bool,
}

impl Idleness {
    pub fn new(seq: Seq) -> Idleness {
        Idleness { seq, ..Idleness::default() }
    }

    /// The highest sequence number when the token last left this node.
    #[inline]
    pub fn seq(&self) -> Seq {
        self.seq
    }

    pub fn count(&self) -> u32 {
        self.count
    }

    pub fn restart_count(&mut self) {
        self.count = 0;
    }

    pub fn others_sent(&self) -> bool {
        self.others_sent
    }

    #[inline]
    pub fn is_idle(&self) -> bool {
        self.is_idle
    }

    pub fn was_idle(&self) -> bool {
        self.was_idle
    }

    /// Whether the holder may regard the ring as idle. That is assumed one visit early, since the nodes' counts differ.
    #[inline]
    pub fn may_be_idle(&self, env: &Env) -> bool {
        let is_holder = false;
        self.count.saturating_add(2) > idle_after(is_holder, env)
    }

    /// Some member has a message. Returns whether the ring was idle until now.
    #[inline]
    pub fn end(&mut self) -> bool {
        std::mem::take(&mut self.is_idle)
    }

    /// Counts a duplicate token as a visit.
    pub fn on_duplicate(&mut self, seq: Seq) {
        self.count = self.count.saturating_add(u32::from(seq == self.seq));
    }

    /// Starts a visit. Returns the number of frames that other members have sent since the last one.
    pub fn on_token(&mut self, seq: Seq) -> u32 {
        let new = seq.distance_from(self.seq);
        self.seq = seq;
        self.others_sent = new > 0;
        self.count = if new == 0 { self.count.saturating_add(1) } else { 0 };
        new
    }

    /// This node has sent its frames up to `seq`. Returns whether there were any.
    pub fn on_sent(&mut self, seq: Seq) -> bool {
        let has_grown = std::mem::replace(&mut self.seq, seq) != seq;
        if has_grown {
            self.count = 0;
        }
        has_grown
    }

    /// Ends a visit. It `is_complete` if the ring is operational and every member knows that all frames have arrived.
    pub fn on_visit(&mut self, is_holder: bool, is_complete: bool, env: &Env) {
        // The holder's idle count may be one ahead of another member's, and that member must know of a hold in order to
        // cancel it. So every member except the holder adds one to its own count.
        let visits = self.count.saturating_add(u32::from(!is_holder));
        let idle_after = idle_after(is_holder, env);
        // For the same reason, the holder waits until the visits of all others have been complete. An earlier hold
        // would also delay safe messages, and retransmission: one rotation can request only `RTR_MAX` frames.
        let is_known = !is_holder || self.aru_at_seq > IDLE_ROTATIONS_MIN;
        self.is_idle = visits > idle_after && is_complete && is_known;
        self.was_idle = self.count > 0 && visits >= idle_after;
    }

    pub fn on_forward(&mut self, token: &Token) {
        self.aru_at_seq = if token.aru == token.seq { self.aru_at_seq.saturating_add(1) } else { 0 };
    }
}

/// The rotations without a new frame after which the ring is idle. A configured count binds only the holder, because
/// another member cannot know whether the holder has one too.
fn idle_after(is_holder: bool, env: &Env) -> u32 {
    let may_be_early = env.config.may_hold_early || !is_holder;
    if env.features.sender_hold && may_be_early {
        IDLE_ROTATIONS_MIN.min(env.config.seqno_unchanged_const)
    } else {
        env.config.seqno_unchanged_const
    }
}
