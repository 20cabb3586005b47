//! Numbers of frames and of the token's hops wrap after 2^32. Rings that begin just before that do the same,
//! event by event, as rings that begin at 0.

use evensong_sim::options::{Options, Profile};
use evensong_sim::run::{run, Outcome};
use evensong_sim::scenario::rounds;

/// Profiles in turn: each rule meets the wrap under the faults that it is for.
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
fn rings_whose_numbers_wrap_do_what_others_do() {
    for seed in 0..u64::from(rounds(35)) {
        let profile = PROFILES[seed as usize % PROFILES.len()];
        let mut options = Options { events_max: 2000, ..Options::draw(seed, profile, None) };
        let reports = [0, 20, 300].map(|wrap| {
            options.wrap = wrap;
            run(options.clone(), 0)
        });
        let did = reports.map(|report| {
            assert_eq!(report.outcome, Outcome::Ok, "seed {seed}, {profile:?}");
            (report.events, report.time, report.sent, report.delivered, report.configs)
        });
        assert!(did.iter().all(|other| *other == did[0]), "seed {seed}, {profile:?}: {did:?}");
    }
}
