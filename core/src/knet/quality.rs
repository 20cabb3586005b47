//! Whether a link that is up is impaired: slow or lossy enough that data should prefer another.
//!
//! The ring's own traffic must not count. It is clocked by the token, so its queues drain once per rotation, and a
//! link is slow only if *every* pong is late for seconds. Its bursts overflow shallow queues now and then, so a ping
//! that is lost under load counts half.

use super::heartbeat::Answer;
use crate::stats::knet::{Condition, LinkQuality};
use crate::time::{Instant, Span};

/// A pong is slow if it takes this much longer than the link's best, and twice as long.
/// Pings and status frames that queue up during a visit leave about half of this on a link of 2 Mbit/s.
const QUEUE_MIN: Span = Span::from_millis(100);
/// A link's best round trip counts as at most this much above that of the peer's fastest link. A link that was
/// congested from the start has never shown its own.
const SKEW_MAX: Span = Span::from_millis(100);
/// A link is much slower than another if its round trip exceeds twice the other's by this.
const DETOUR_MIN: Span = Span::from_millis(5);
/// Slow pongs must keep arriving for this long. Those that a paused peer owes arrive all at once.
const SLOW_FOR: Span = Span::from_millis(2000);
/// They must also be this many, and a quarter as many restart the proof.
const SLOW_PONGS: u32 = 40;
/// Slow pongs cause more pings only after this long, or the pings would add to every queue of the ring's own.
const SLOW_WATCHED: Span = Span::from_millis(500);
/// The weight of losses that impairs a link: four in 64 pings, or eight under load. Half of it restarts the proof.
const LOSS_WEIGHT: u32 = 8;
/// Good pongs that end the first impairment.
const PROOF: u32 = 128;
/// The proof doubles with each relapse, up to this many times.
const DOUBLINGS_MAX: u32 = 5;
/// An impairment within this time of the end of the last one is a relapse.
const RELAPSE: Span = Span::from_millis(600_000);

/// The current series of slow pongs.
#[derive(Clone, Copy, Debug)]
struct SlowPongs {
    /// The arrival of the first.
    since: Instant,
    /// From then to the arrival of the last.
    lasted: Span,
    count: u32,
}

/// The recent pongs of a link, and the verdict on them.
#[derive(Debug, Default)]
pub(super) struct Quality {
    round_trip: Span,
    /// The shortest round trip ever.
    best: Option<Span>,
    slow: Option<SlowPongs>,
    /// One bit for each of the last pings, set if it was lost. The newest is the lowest.
    lost: u64,
    /// The same for those lost without load.
    lost_idle: u64,
    /// The good pongs that an impaired link still owes.
    owed: u32,
    doublings: u32,
    recovered: Option<Instant>,
}

/// Series of adjacent set bits. An outage counts once, however long it is.
fn series(bits: u64) -> u32 {
    (bits & !(bits >> 1)).count_ones()
}

impl Quality {
    pub fn is_impaired(&self) -> bool {
        self.owed > 0
    }

    /// Whether more pings are needed to reach or to revise a verdict.
    pub fn is_unsettled(&self) -> bool {
        self.is_impaired() || self.slow.is_some_and(|slow| slow.lasted >= SLOW_WATCHED) || self.lost != 0
    }

    pub fn best(&self) -> Option<Span> {
        self.best
    }

    /// Whether the link has no queue, and the `other` is much slower at its best.
    pub fn is_much_faster(&self, other: &Quality) -> bool {
        let slower = |(own, other): (Span, Span)| other.0 > 2 * own.0 + DETOUR_MIN.0;
        self.slow.is_none() && self.best.zip(other.best).is_some_and(slower)
    }

    /// `fastest` is the best round trip of any link to the peer.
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
        let weight = series(self.lost) + series(self.lost_idle);

        if self.is_impaired() {
            match count >= SLOW_PONGS / 4 || weight >= LOSS_WEIGHT / 2 {
                true => self.owed = PROOF << self.doublings,
                false => self.owed -= u32::from(!is_slow),
            }
            self.recovered = Some(now);
        } else if (count >= SLOW_PONGS && lasted >= SLOW_FOR) || weight >= LOSS_WEIGHT {
            let relapse = self.recovered.is_some_and(|at| now.since(at) < RELAPSE);
            self.doublings = if relapse { DOUBLINGS_MAX.min(self.doublings + 1) } else { 0 };
            self.owed = PROOF << self.doublings;
        }
    }

    pub fn summary(&self) -> LinkQuality {
        let condition = match (self.is_impaired(), self.slow, self.lost) {
            (false, ..) => Condition::Good,
            (true, Some(_), _) => Condition::Slow,
            (true, None, 1..) => Condition::Lossy,
            (true, None, 0) => Condition::Recovering,
        };
        // Pings before the oldest loss may precede the fault, and would dilute the share.
        let pings = if series(self.lost) > 2 { u64::BITS - self.lost.leading_zeros() } else { u64::BITS };
        LinkQuality {
            condition,
            round_trip_us: u32::try_from(self.round_trip.0 / 1000).unwrap_or(u32::MAX),
            loss_percent: self.lost.count_ones() * 100 / pings,
        }
    }
}
