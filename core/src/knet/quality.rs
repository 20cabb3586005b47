//! Decides from a link's pongs whether it is *impaired*: up, but so slow or lossy that data should prefer another link.
//! An impaired link counts as good again after a *probation*, a number of good pongs.
//!
//! The ring's own traffic must not impair a link. That traffic is paced by the token, so its queues drain once per
//! rotation. A link therefore counts as slow only if *every* pong is late for seconds. The ring's bursts also overflow
//! shallow queues now and then, so a ping that is lost under load counts half as much as one lost on an idle link.
//!
//! Pings that are lost in an outage that takes all links to the peer down do not count. An outage of the peer or of
//! the whole network says nothing about one link, and there is no better link for the data.

use super::heartbeat::Answer;
use crate::stats::knet::{Condition, LinkQuality};
use crate::time::{Instant, Span};

/// A pong is slow if its round trip exceeds the link's best by this much, and is also more than twice the best. On a
/// link of 2 Mbit/s, the pings and status frames that queue up while a node holds the token add about half of this.
const QUEUE_MIN: Span = Span::from_millis(100);
/// A link's best round trip counts as at most this much above that of the peer's fastest link, because a link that was
/// congested from the start has never shown its real round trip.
const SKEW_MAX: Span = Span::from_millis(100);
/// A link is much slower than another if its round trip exceeds twice the other's by this much.
const DETOUR_MIN: Span = Span::from_millis(5);
/// To impair a link, slow pongs must keep arriving for this long. The late pongs of a paused peer all arrive at once,
/// and so do not impair it.
const SLOW_FOR: Span = Span::from_millis(2000);
/// To impair a link, there must also be this many consecutive slow pongs. On a link that is already impaired, a quarter
/// as many restart the probation.
const SLOW_PONGS: u32 = 40;
/// The ping rate rises only once slow pongs have kept arriving for this long. Otherwise every burst of the ring would
/// cause extra pings.
const SLOW_WATCHED: Span = Span::from_millis(500);
/// A link is impaired if its losses in the last 64 pings weigh this much. Each series of consecutive lost pings weighs
/// 2, or 1 under load. Half of this weight restarts the probation.
const LOSS_WEIGHT: u32 = 8;
/// The length of the first probation, in good pongs.
const PROBATION: u32 = 128;
/// The probation doubles with each relapse, up to this many times.
const DOUBLINGS_MAX: u32 = 5;
/// An impairment within this time of the end of the last one is a relapse.
const RELAPSE: Span = Span::from_millis(600_000);

/// The current series of slow pongs.
#[derive(Clone, Copy, Debug)]
struct SlowPongs {
    /// When the first one arrived.
    since: Instant,
    /// The time from the first to the latest one.
    lasted: Span,
    count: u32,
}

/// The recent pongs of a link, and whether it is impaired.
#[derive(Debug, Default)]
pub(super) struct Quality {
    round_trip: Span,
    /// The shortest round trip ever.
    best: Option<Span>,
    slow: Option<SlowPongs>,
    /// One bit for each of the last pings, set if it was lost. The newest is the lowest.
    lost: u64,
    /// Like `lost`, but only for pings that were lost while the link was not loaded.
    lost_idle: u64,
    /// Like `lost`, but only for pings that were lost in an outage of all links.
    lost_in_outage: u64,
    /// Whether the peer has become unreachable since the last pong.
    is_in_outage: bool,
    /// Good pongs that are still needed to end the probation; 0 if the link is not impaired.
    probation_left: u32,
    doublings: u32,
    /// The time of the last pong that arrived while the link was impaired.
    last_impaired: Option<Instant>,
}

/// Counts the groups of adjacent set bits, so that an outage counts as one loss however long it is.
fn series(bits: u64) -> u32 {
    (bits & !(bits >> 1)).count_ones()
}

impl Quality {
    pub fn is_impaired(&self) -> bool {
        self.probation_left > 0
    }

    /// Whether the latest pong was slow.
    pub fn is_slow(&self) -> bool {
        self.slow.is_some()
    }

    /// Whether frequent pings are needed, either to confirm that the link is impaired or to detect its recovery. A
    /// single loss does not justify them on a link that `is_last`: data has no other link to prefer, and if the cause
    /// was a limit on the packet rate, they would displace the token.
    pub fn is_unsettled(&self, is_last: bool) -> bool {
        let is_slow = self.slow.is_some_and(|slow| slow.lasted >= SLOW_WATCHED);
        self.is_impaired() || is_slow || self.lost.count_ones() > u32::from(is_last)
    }

    pub fn best(&self) -> Option<Span> {
        self.best
    }

    /// Whether this link's pongs are not slow, and its best round trip is much shorter than that of `other`.
    pub fn is_much_faster(&self, other: &Quality) -> bool {
        let slower = |(own, other): (Span, Span)| other.0 > 2 * own.0 + DETOUR_MIN.0;
        self.slow.is_none() && self.best.zip(other.best).is_some_and(slower)
    }

    /// Records that the last usable link to the peer has failed.
    pub fn on_outage(&mut self) {
        self.is_in_outage = true;
    }

    /// The bits of `lost` that count against this link.
    fn own_losses(&self) -> u64 {
        self.lost & !self.lost_in_outage
    }

    /// Records a pong. `fastest` is the best round trip of any link to the peer.
    pub fn on_answer(&mut self, answer: Answer, fastest: Option<Span>, now: Instant) {
        let Answer { round_trip, lost, loaded } = answer;
        let best = self.best.map_or(round_trip, |best| best.min(round_trip));
        (self.round_trip, self.best) = (round_trip, Some(best));
        let normal = fastest.map_or(best.0, |fastest| best.0.min(fastest.0.saturating_add(SKEW_MAX.0)));
        let is_slow = round_trip.0 > normal.saturating_add(normal.max(QUEUE_MIN.0));
        let (since, count) = self.slow.filter(|_| is_slow).map_or((now, 0), |slow| (slow.since, slow.count));
        let (lasted, count) = (now.since(since), count.saturating_add(is_slow.into()));
        self.slow = is_slow.then_some(SlowPongs { since, lasted, count });

        let gap = ((1 << lost) - 1) << 1;
        self.lost = self.lost << (lost + 1) | gap;
        self.lost_idle = self.lost_idle << (lost + 1) | if loaded { 0 } else { gap };
        let ends_outage = std::mem::take(&mut self.is_in_outage);
        self.lost_in_outage = self.lost_in_outage << (lost + 1) | if ends_outage { gap } else { 0 };
        let weight = series(self.own_losses()) + series(self.lost_idle & !self.lost_in_outage);

        if self.is_impaired() {
            match count >= SLOW_PONGS / 4 || weight >= LOSS_WEIGHT / 2 {
                true => self.probation_left = PROBATION << self.doublings,
                false => self.probation_left -= u32::from(!is_slow),
            }
            self.last_impaired = Some(now);
        } else if (count >= SLOW_PONGS && lasted >= SLOW_FOR) || weight >= LOSS_WEIGHT {
            let relapse = self.last_impaired.is_some_and(|at| now.since(at) < RELAPSE);
            self.doublings = if relapse { DOUBLINGS_MAX.min(self.doublings + 1) } else { 0 };
            self.probation_left = PROBATION << self.doublings;
        }
    }

    pub fn summary(&self) -> LinkQuality {
        let lost = self.own_losses();
        let condition = match (self.is_impaired(), self.slow, lost) {
            (false, ..) => Condition::Good,
            (true, Some(_), _) => Condition::Slow,
            (true, None, 1..) => Condition::Lossy,
            (true, None, 0) => Condition::Recovering,
        };
        // With three or more series of losses, only the pings since the oldest loss count. Earlier ones may precede the
        // fault, and would dilute the loss percentage.
        let pings = if series(lost) > 2 { u64::BITS - lost.leading_zeros() } else { u64::BITS };
        LinkQuality {
            condition,
            round_trip_us: u32::try_from(self.round_trip.0 / 1000).unwrap_or(u32::MAX),
            loss_percent: lost.count_ones() * 100 / pings,
        }
    }
}
