//! Keeps the token from circling while frames of this node's earlier visits are still queued in this host.
//!
//! Totem assumes that the token travels behind the frames. But a fair queue, such as Linux's fq_codel, has one queue
//! for each flow, and the token shares its flow with at most one copy of the frames. It then overtakes the others, and
//! comes back again and again while they wait. The members take them for lost, and their retransmission lengthens the
//! queue. Congestion control measures the token's delay, so it does not notice any of that.
//!
//! The gate therefore makes a returning token wait until the sockets are empty. The token may overtake a frame once,
//! which ordering allows for, and a rotation again lasts as long as its frames need. To the node, the token is merely
//! late. Nothing that the node sends is delayed, and all other received frames pass.
//!
//! The sockets are queried only if the token's aru shows that a member lacks a frame which the token should have
//! followed. So a network that keeps the order pays no system call, and never waits for a network card that is slow to
//! report the frames that it has sent.
//!
//! The gate sees only the queues of this host. Frames that wait in a router or a hypervisor, and those of a corosync
//! node, can still be retransmitted needlessly.

#[cfg(test)]
mod tests;

use evensong_proto::ids::RingId;

use super::headers::token;
use crate::run::Run;
use crate::seq::Seq;
use crate::time::{Instant, Span};
use crate::wire::token::Token;

const MICROSECOND: u64 = 1000;
/// The longest wait of one token. It is several times as long as a visit that congestion control allows on 10 Mbit/s.
/// Short timeouts lower it (see [`RingLimits`]).
const WAIT_MAX: Span = Span::from_millis(200);
/// Queued bytes count as stuck if none of them leaves in the time that all of them need at 2 Mbit/s. The time must
/// depend on their number, because the kernel may release a whole GSO batch at once.
const TIME_PER_BYTE: Span = Span(4 * MICROSECOND);
/// The kernel does not report when a socket has become empty, so the gate polls it, at most this often.
const POLL_MIN: Span = Span(100 * MICROSECOND);
/// A later poll comes after this fraction of the wait so far, which limits both the wake-ups and the link's idle time.
const POLL_DIVISOR: u64 = 32;

/// The properties of the ring that limit a wait.
#[derive(Clone, Copy, Debug)]
pub struct RingLimits {
    /// The timeout that a rotation must stay below: the token timeout, or the lease if that is shorter.
    pub rotation_limit: Span,
    /// The number of members through which the token circulates.
    pub members: usize,
}

impl RingLimits {
    /// Even if the token waits at every member, a rotation uses only a quarter of its limit for that.
    fn longest_wait(self) -> Span {
        let members = self.members.max(1) as u64;
        WAIT_MAX.min(self.rotation_limit / 4 / members)
    }
}

/// The token that this node has forwarded last.
#[derive(Clone, Copy, Debug)]
struct Forwarded {
    ring: RingId,
    token_seq: Seq,
    seq: Seq,
    /// The token was sent after the frames up to here.
    follows: Seq,
    /// Whether it was sent ahead of its visit's frames on purpose.
    overlaps: bool,
    is_back: bool,
}

/// A token that waits for the sockets.
#[derive(Debug)]
struct Wait {
    token: Run,
    since: Instant,
    longest: Span,
    /// The smallest number of unsent bytes so far, and when it was first seen.
    least: usize,
    least_at: Instant,
    poll_at: Instant,
}

/// Decides when the node gets a received token.
///
/// The argument `unsent` of its methods returns the bytes that are still queued in this host, as the rules of
/// [`unsent`](super::unsent) count them.
#[derive(Debug, Default)]
pub struct TokenGate {
    forwarded: Option<Forwarded>,
    wait: Option<Wait>,
    /// Whether the last token may have overtaken frames without meaning to.
    may_overtake: bool,
    /// The unsent bytes for which waiting is useless. They are mostly packets for a dead host, which stay in their
    /// socket for seconds while the kernel tries to resolve its address.
    stuck: usize,
}

impl TokenGate {
    /// Inspects outgoing frames.
    pub fn on_send(&mut self, run: &Run) {
        let Some(token) = token(run.frame(0)) else { return };
        let previous = self.forwarded.filter(|previous| previous.ring == token.ring);
        let is_copy = previous.is_some_and(|previous| previous.token_seq == token.token_seq);
        if is_copy {
            return;
        }
        let follows = match previous {
            Some(previous) if token.overlaps => previous.seq,
            _ => token.seq,
        };
        let Token { ring, token_seq, seq, overlaps, .. } = token;
        self.forwarded = Some(Forwarded { ring, token_seq, seq, follows, overlaps, is_back: false });
        // A token that still waits belongs to an earlier ring.
        self.wait = None;
    }

    /// Returns the received frames that the node may handle now: all, except for a token that must wait.
    pub fn admit(&mut self, run: Run, limits: RingLimits, now: Instant, unsent: impl FnOnce() -> usize) -> Option<Run> {
        let last = run.len() - 1;
        let Some(token) = token(run.frame(last)) else { return Some(run) };
        let Some(forwarded) = self.forwarded else { return Some(run) };
        let is_next = token.ring == forwarded.ring && forwarded.token_seq.is_before(token.token_seq);
        if !is_next || forwarded.is_back {
            return Some(run);
        }

        if let Some(wait) = &mut self.wait {
            // The predecessor has retransmitted the token. The copy replaces the first one, which may be damaged.
            wait.token = run.part(last..last + 1);
            return frames_before(&run, last);
        }

        let is_frame_missing = token.aru.is_before(forwarded.follows);
        // An overlapping token is ahead of its frames on purpose, and the aru would show too late that it has overtaken
        // them a second time. So a suspicion lasts for as long as visits overlap.
        let is_still_suspected = forwarded.overlaps && self.may_overtake;
        self.may_overtake = is_frame_missing || is_still_suspected;
        if !self.may_overtake {
            self.mark_back();
            return Some(run);
        }

        let unsent = unsent();
        if unsent <= self.stuck {
            self.stuck = unsent;
            self.mark_back();
            return Some(run);
        }
        self.wait = Some(Wait {
            token: run.part(last..last + 1),
            since: now,
            longest: limits.longest_wait(),
            least: unsent,
            least_at: now,
            poll_at: now + POLL_MIN,
        });
        frames_before(&run, last)
    }

    /// When [`TokenGate::release`] must be called next. It is `None` unless a token waits.
    #[inline]
    pub fn deadline(&self) -> Option<Instant> {
        self.wait.as_ref().map(|wait| wait.poll_at)
    }

    /// Returns the waiting token if the frames have left, if they are stuck, or if it has waited for too long.
    pub fn release(&mut self, now: Instant, unsent: impl FnOnce() -> usize) -> Option<Run> {
        let wait = self.wait.as_mut()?;
        if now < wait.poll_at {
            return None;
        }
        let unsent = unsent();
        if unsent < wait.least {
            wait.least = unsent;
            wait.least_at = now;
        }

        let moving = unsent.saturating_sub(self.stuck) as u64;
        let stall_timeout = (TIME_PER_BYTE * moving).min(wait.longest / 2);
        let waited = now.since(wait.since);
        if now.since(wait.least_at) >= stall_timeout {
            // This is also the normal end, at which no moving bytes remain and the timeout is zero.
            self.stuck = unsent;
        } else if waited < wait.longest {
            wait.poll_at = now + POLL_MIN.max(waited / POLL_DIVISOR);
            return None;
        }
        self.mark_back();
        self.wait.take().map(|wait| wait.token)
    }

    /// Records that the node gets the token, so that further copies of it need not wait.
    fn mark_back(&mut self) {
        if let Some(forwarded) = &mut self.forwarded {
            forwarded.is_back = true;
        }
    }
}

/// The frames of `run` before the index `end`, if there are any.
fn frames_before(run: &Run, end: usize) -> Option<Run> {
    if end == 0 {
        return None;
    }
    Some(run.part(0..end))
}
