//! Message sequence numbers and the token's hop counter wrap after 2^32. A ring that starts just before the wrap must
//! behave exactly like one that starts at 0.

use evensong_sim::options::{Options, Profile};
use evensong_sim::run::{run, Outcome};
use evensong_sim::scenario::rounds;

/// The profiles alternate, so that the wrap occurs under each kind of fault.
const PROFILES: [Profile; 7] = [
    Profile::Mixed,
    Profile::Lossy,
    Profile::Partition,
    Profile::Crash,
    Profile::Pause,
    Profile::Membership,
    Profile::Plain,
];

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn wrapping_sequence_numbers_do_not_change_a_run() {
    for seed in 0..u64::from(rounds(35)) {
        let profile = PROFILES[seed as usize % PROFILES.len()];
        let mut options = Options { events_max: 2000, ..Options::draw(seed, profile, None) };
        let reports = [0, 20, 300].map(|wrap| {
            options.wrap = wrap;
            run(options.clone(), 0)
        });
        let results = reports.map(|report| {
            assert_eq!(report.outcome, Outcome::Ok, "seed {seed}, {profile:?}");
            (report.events, report.time, report.sent, report.delivered, report.configs)
        });
        assert!(results.iter().all(|other| *other == results[0]), "seed {seed}, {profile:?}: {results:?}");
    }
}
