//! What a node remembers from one visit of the token to the next: its part of the token's sums,
//! what it misses and what it sends again for others, when the token must be sent again.

use bytes::Bytes;
use evensong_proto::ids::NodeId;

use super::congestion::{Load, Loss};
use super::mutation::Mutation;
use super::progress::Progress;
use super::rest::Rest;
use super::window::{live, Window};
use super::{Outputs, Ring, State};
use crate::seq::Seq;
use crate::time::{Instant, Span};
use crate::wire::token::{Token, RTR_MAX};

/// A token is first sent again after this many rotations without a sign of life, however long the
/// configured time is: who has it already drops the copy, and on a lossy network the ring does
/// not stand still for a quarter of a second at every lost token.
const QUICK_ROTATIONS: u64 = 4;
/// Least time before a token is sent again.
const QUICK_MIN: Span = Span::from_millis(2);
/// The same where nothing is known of the ring yet.
const QUICK_START: Span = Span::from_millis(100);

/// Frames from which a rotation counts as loaded.
const LOADED: u32 = 8;
/// Gaps in a flood that are shorter than this do not end it.
const CONTENDED_FOR: Span = Span::from_millis(100);

/// Most missing frames that are counted; more come when these are here.
const MISSING_MAX: usize = 1024;

/// What a node remembers from one visit of the token to the next.
#[derive(Debug)]
pub(super) struct Flow {
    /// Hop number of the last token that was taken.
    pub token_seq: Seq,
    /// The token's aru when it came last.
    pub last_aru: Seq,
    /// Frames sent in the last visit, and what waited then: this node's part of the token's sums.
    pub sent: u32,
    pub waited: u32,
    /// Visits, and since when, without progress of this node's aru.
    pub stuck: u32,
    pub stuck_since: Instant,
    /// Highest number seen in the token, and visits since it last grew.
    pub last_seq: Seq,
    pub unchanged: u32,
    /// When the token came last, and how long a rotation takes (smoothed; 0: unknown).
    visited: Option<Instant>,
    rotation: Span,
    /// Durations of the last rotations under load, newest last; zero for those that lost frames.
    loaded: [Span; 3],
    /// The token's highest number when it last arrived.
    pub arrived_seq: Seq,
    /// The load of the last rotation.
    pub load: Load,
    /// Until then, other nodes count as sending heavily.
    pub contended_until: Instant,
    /// A light local sender has queued a message beside a heavy sender since the last visit.
    pub light_waits: bool,
    /// Frames that extended visits sent beyond this node's share.
    pub debt: u32,
    /// Until then, light local senders are expected to queue behind heavy ones.
    pub shared_queue_until: Instant,
    /// How often the token that was sent last was sent again.
    pub resends: u32,
    /// Frames that were sent again in the last visit.
    pub resent: Vec<Seq>,
    /// Bytes sent in this visit so far.
    pub bytes: u64,
    /// Frames that are missing, and for how many visits.
    missing: Vec<(Seq, u32)>,
    /// The token, while it stays here: the representative keeps that of an idle ring, and a node
    /// that alone sends now and then lets it rest.
    pub held: Option<Token>,
    pub rest: Rest,
    /// The token may be resting with another node, which has sent lately.
    pub rests_elsewhere: bool,
    /// The ring is idle: the token may be kept somewhere.
    pub idle: bool,
    /// It was idle, or nearly so, at the last visit. Unlike `idle`, a request for the token does not clear this.
    pub was_idle: bool,
    /// This node has asked for the token, and it has not come since.
    pub asks: bool,
    /// The last token that was sent, and to whom.
    pub copy: Option<(NodeId, Bytes)>,
    pub progress: Progress,
}

impl Flow {
    /// Of a ring whose numbers begin at `start`.
    pub fn new(start: Seq) -> Flow {
        Flow {
            token_seq: start.previous(),
            last_aru: start,
            sent: 0,
            waited: 0,
            stuck: 0,
            stuck_since: Instant(0),
            last_seq: start,
            unchanged: 0,
            visited: None,
            rotation: Span(0),
            loaded: [Span(0); 3],
            arrived_seq: start,
            load: Load::default(),
            contended_until: Instant(0),
            light_waits: false,
            debt: 0,
            shared_queue_until: Instant(0),
            resends: 0,
            resent: Vec::new(),
            bytes: 0,
            missing: Vec::new(),
            held: None,
            rest: Rest::default(),
            rests_elsewhere: false,
            idle: false,
            was_idle: false,
            asks: false,
            copy: None,
            progress: Progress::default(),
        }
    }

    /// For the next ring: its rotations will take about as long.
    pub fn after(flow: &Flow, start: Seq) -> Flow {
        Flow { rotation: flow.rotation, ..Flow::new(start) }
    }

    /// Whether no token was ever sent on this ring.
    pub fn is_reset(&self) -> bool {
        self.copy.is_none()
    }

    /// The ring's frames are numbered on, but what is known of them begins anew.
    pub fn restart_aru(&mut self, start: Seq, now: Instant) {
        self.last_aru = start;
        self.unchanged = 0;
        self.stuck = 0;
        self.stuck_since = now;
        self.missing.clear();
    }

    /// Counts this visit for the frames that are missing. A frame counts as lost at its second visit: at the first,
    /// the token may just have overtaken it.
    pub fn count_missing<C>(&mut self, window: &Window<C>, last: Seq) -> Loss {
        let mut loss = Loss::default();
        if window.my_aru() == last {
            self.missing.clear();
            return loss;
        }
        let before = std::mem::take(&mut self.missing);
        let mut old = before.iter().peekable();
        let mut burst = 0;
        window.each_missing(last, MISSING_MAX, |seq| {
            while old.next_if(|(other, _)| other.is_before(seq)).is_some() {}
            let visits = old.next_if(|(other, _)| *other == seq).map_or(0, |(_, visits)| *visits) + 1;
            if visits == 2 {
                burst = if self.missing.last() == Some(&(seq.previous(), 2)) { burst + 1 } else { 1 };
                loss = Loss { frames: loss.frames + 1, burst: loss.burst.max(burst) };
            }
            self.missing.push((seq, visits));
        });
        loss
    }

    /// Records the load of the rotation that just ended. `lossless`: no member misses earlier frames.
    pub fn carried(&mut self, load: Load, took: Span, lossless: bool, now: Instant) {
        if load.frames - load.own >= LOADED {
            self.contended_until = now.after(CONTENDED_FOR);
        }
        self.load = load;
        if load.frames >= LOADED {
            self.loaded = [self.loaded[1], self.loaded[2], if lossless && !self.idle { took } else { Span(0) }];
        }
    }

    /// The token came: how long ago it came before, if it did.
    pub fn visited(&mut self, now: Instant) -> Option<Span> {
        let took = now.since(self.visited.replace(now)?);
        if !self.idle {
            self.rotation = smoothed(self.rotation, took);
        }
        Some(took)
    }

    /// How long to wait for a sign of life before the token is sent again, `full` being what is
    /// configured: longer each time, and at once all of it on an idle ring, where someone keeps
    /// the token.
    pub fn resend_after(&self, full: Span) -> Span {
        let first = match self.rotation.0 {
            _ if self.idle => return full,
            0 => QUICK_START,
            rotation => Span(rotation.saturating_mul(QUICK_ROTATIONS)).max(QUICK_MIN),
        };
        // On a slow link the token waits behind the data, and copies would only join that queue.
        let loaded = self.loaded.iter().min().filter(|_| self.load.frames.max(self.sent) >= LOADED);
        let first = first.max(Span(loaded.map_or(0, |took| took.0.saturating_add(took.0 / 2))));
        Span(first.0.checked_shl(self.resends.min(20)).unwrap_or(u64::MAX)).min(full)
    }
}

/// How long a rotation takes, after one that took so long. What is wanted is a rotation without a
/// loss, and where tokens are lost many take as long as a resend: so a shorter one counts much, a
/// longer one little, however long it was. Else the estimate would follow the stalls that it makes.
fn smoothed(rotation: Span, took: Span) -> Span {
    let (old, took) = (rotation.0, took.0);
    Span(match old {
        0 => took,
        // The first sample may have been an outage, which must be forgotten before the ring goes idle.
        _ if took < old / 64 => old / 4,
        _ if took < old => old - (old - took) / 4,
        _ => old + (took.min(old.saturating_mul(2)) - old) / 16,
    })
}

impl<M> Ring<M> {
    /// Sends what the token asks for and this node has; returns how many frames.
    pub(super) fn send_again(&mut self, token: &mut Token, allowed: u32, outputs: &mut Outputs) -> u32 {
        let ring = self.ring;
        let answers = self.rules.on(Mutation::RetransmitList);
        let before = std::mem::take(&mut self.flow.resent);
        let others = self.ring_members().len() > 2;
        let mut resent = Vec::new();
        // Retransmissions leave half of a budget to new frames.
        let most = self.congestion.byte_limit() / if self.regular.is_empty() { 1 } else { 2 };
        let mut bytes = 0;
        let window = live!(self);
        let (all_have, last) = (window.stable(), token.seq);
        token.rtr.retain(|(of, seq)| {
            // What everybody has, or nobody sent, would take a place in the list for ever.
            if *of != ring || seq.is_up_to(all_have) || last.is_before(*seq) {
                return false;
            }
            // What was sent again in the last visit, and did not arrive, another one may send: there
            // may be no way from here to the node that asks.
            let in_vain = others && before.contains(seq);
            let found = window.get(*seq).and_then(|entry| entry.frame(*seq));
            let room = (resent.len() as u32) < allowed && bytes < most;
            match found.filter(|_| room && answers && !in_vain) {
                Some(frame) => {
                    bytes += frame.len() as u64;
                    Self::send(outputs, NodeId(0), frame);
                    resent.push(*seq);
                    false
                }
                None => true,
            }
        });
        let sent = resent.len() as u32;
        (self.flow.resent, self.flow.bytes) = (resent, bytes);
        self.counters.resent += u64::from(sent);
        sent
    }

    /// Adds what this node misses to the token's list.
    pub(super) fn ask_for_missing(&mut self, token: &mut Token) {
        if !self.rules.on(Mutation::Asking) {
            return;
        }
        for &(seq, _) in self.flow.missing.iter().filter(|(_, visits)| *visits >= self.config.miss_count_const) {
            if token.rtr.len() >= RTR_MAX {
                break;
            }
            if !token.rtr.contains(&(self.ring, seq)) {
                token.rtr.push((self.ring, seq));
                self.counters.asked += 1;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Every second rotation waits for a lost token, as with 5 % loss on a ring of nine.
    #[test]
    fn stalls_do_not_make_the_estimate() {
        let full = Span::from_millis(1300);
        let mut flow = Flow::new(Seq(0));
        let mut now = Instant(0);
        for round in 0..1000 {
            let stall = if round % 2 == 0 { flow.resend_after(full) } else { Span(0) };
            now = now.after(Span::from_millis(36)).after(stall);
            flow.visited(now);
        }
        assert!(flow.resend_after(full) < Span::from_millis(4 * 72), "{:?}", flow.resend_after(full));
    }

    #[test]
    fn an_outage_in_the_first_rotation_is_soon_forgotten() {
        let estimate = (0..25).fold(Span::from_millis(5000), |estimate, _| smoothed(estimate, Span(300_000)));
        assert!(estimate < Span(400_000), "{estimate:?}");
    }

    #[test]
    fn a_ring_that_becomes_slower_is_followed() {
        let mut flow = Flow::new(Seq(0));
        let mut now = Instant(0);
        for round in 0..400 {
            now = now.after(Span(if round < 100 { 50_000 } else { 5_000_000 }));
            flow.visited(now);
        }
        assert!(flow.resend_after(Span::from_millis(1000)) > Span::from_millis(19));
    }

    #[test]
    fn a_token_that_waits_behind_data_is_not_retransmitted() {
        let (full, took) = (Span::from_millis(700), Span::from_millis(80));
        let mut flow = Flow::new(Seq(0));
        flow.visited(Instant(0));
        flow.visited(Instant(100_000));
        let load = Load { frames: 50, ..Load::default() };
        (0..3).for_each(|_| flow.carried(load, took, true, Instant(0)));
        assert_eq!(flow.resend_after(full), Span::from_millis(120));
        flow.carried(load, took, false, Instant(0));
        assert_eq!(flow.resend_after(full), QUICK_MIN);
    }

    #[test]
    fn waits_grow_and_an_idle_ring_is_left_alone() {
        let full = Span::from_millis(300);
        let mut flow = Flow::new(Seq(0));
        assert_eq!(flow.resend_after(full), QUICK_START);
        flow.visited(Instant(0));
        flow.visited(Instant(100_000));
        assert_eq!(flow.resend_after(full), QUICK_MIN);
        flow.resends = 3;
        assert_eq!(flow.resend_after(full), Span::from_millis(16));
        flow.resends = 30;
        assert_eq!(flow.resend_after(full), full);
        (flow.resends, flow.idle) = (0, true);
        assert_eq!(flow.resend_after(full), full);
    }
}
