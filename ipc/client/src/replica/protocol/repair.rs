//! How long a replica waits for its note to show up in the group's order, before it acknowledges in order.
//!
//! The time follows the measured delay from an acknowledgement to its appearance in the order. A time that is too short
//! costs an ordered message, and one that is too long delays the update whose note was lost.

use std::time::Duration;

use super::news;

/// The writer's pause before its news, and the granularity of its timer.
const SLACK: Duration = news::PAUSE.saturating_mul(2);
/// A stalled ring must not teach a time that a lease or an operator would notice. A path that needs more than this gets
/// its acknowledgements in order.
const TIMEOUT_MAX: Duration = Duration::from_millis(250);
/// After this many misses in a row, notes are taken not to work. The last of them has had eight times the usual timeout,
/// which no jitter explains.
const MISSES_MAX: u32 = 4;
/// For how many acknowledgements notes are then given up. The number doubles while they keep failing, so at any rate of
/// updates and on any path, one update in a thousand is delayed in the end.
const PAUSE_MIN: u32 = 16;
const PAUSE_MAX: u32 = 1024 * MISSES_MAX;

#[derive(Debug, Default)]
pub struct Repair {
    /// The longest recent delay. Each sample lowers it by an eighth at most.
    peak: Duration,
    /// How many notes in a row have not shown up in time.
    misses: u32,
    /// The last result of `on_miss` that was not 0, unless a note has arrived since.
    pause: u32,
}

impl Repair {
    pub fn timeout(&self) -> Duration {
        (self.usual_timeout() * (1 << self.misses)).min(TIMEOUT_MAX)
    }

    fn usual_timeout(&self) -> Duration {
        2 * self.peak + SLACK
    }

    /// An acknowledgement has taken this long to show up. One late sample, as after a pause of this process, counts no
    /// more than a timeout.
    pub fn on_delay(&mut self, delay: Duration) {
        self.peak = delay.min(self.timeout()).max(self.peak - self.peak / 8);
    }

    /// The same for a note, which has therefore arrived.
    pub fn on_hit(&mut self, delay: Duration) {
        self.on_delay(delay);
        self.misses = 0;
        self.pause = 0;
    }

    /// A note has not shown up in time. Returns for how many further acknowledgements notes are given up.
    pub fn on_miss(&mut self) -> u32 {
        self.misses = (self.misses + 1) % MISSES_MAX;
        if self.misses > 0 {
            return 0;
        }
        self.pause = (2 * self.pause).clamp(PAUSE_MIN, PAUSE_MAX);
        self.pause
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn timeout_after(repair: &mut Repair, samples: usize, delay_ms: u64) -> u128 {
        for _ in 0..samples {
            repair.on_hit(Duration::from_millis(delay_ms));
        }
        repair.timeout().as_millis()
    }

    #[test]
    fn the_timeout_follows_the_path_and_survives_one_long_pause() {
        let mut repair = Repair::default();
        let timeouts = [(5, 20), (50, 1), (1, 60_000), (50, 1), (10, 60_000)];
        assert_eq!(timeouts.map(|(samples, ms)| timeout_after(&mut repair, samples, ms)), [42, 4, 10, 4, 250]);
    }

    #[test]
    fn misses_double_the_timeout_until_notes_are_given_up() {
        let mut repair = Repair::default();
        let steps = [(); 4].map(|()| (repair.on_miss(), repair.timeout().as_millis()));
        assert_eq!(steps, [(0, 4), (0, 8), (0, 16), (16, 2)]);
    }

    #[test]
    fn notes_are_given_up_for_longer_each_time_until_one_arrives() {
        let mut repair = Repair::default();
        let give_up = |repair: &mut Repair| (0..4).map(|_| repair.on_miss()).sum::<u32>();
        assert_eq!([(); 10].map(|()| give_up(&mut repair)), [16, 32, 64, 128, 256, 512, 1024, 2048, 4096, 4096]);
        repair.on_hit(Duration::ZERO);
        assert_eq!(give_up(&mut repair), 16);
    }
}
