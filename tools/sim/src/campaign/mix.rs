//! Which profile or search a seed of a campaign belongs to, and how that seed is played.

use std::cell::Cell;
use std::time::Duration;

use clap::ValueEnum;
use evensong_contract::{Engine, Repeats, Scenario, Search};

use super::failure::Failure;
use crate::contract::suite;
use crate::knet::{blame, over_knet, Blame, KnetOptions};
use crate::options::{Options, Profile};
use crate::reached::Reached;
use crate::run::{self, Outcome};

/// A source of runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Source {
    Profile(Profile),
    /// A profile over two knet links.
    OverKnet(Profile),
    Search(Search),
}

/// Each source with its share of `CYCLE` consecutive seeds. The shares favour the runs that have the most membership
/// changes for their CPU time: a seed with heavy load takes as long as ten others. The profiles `storm` and `large` take
/// hundreds of times as long, and are left to `make soak`.
const SHARES: [(Source, u64); 22] = [
    (Source::Profile(Profile::Hard), 200),
    (Source::Profile(Profile::Distant), 200),
    (Source::Search(Search::BadNode), 190),
    (Source::Profile(Profile::Membership), 40),
    (Source::Profile(Profile::Links), 35),
    (Source::Profile(Profile::Mixed), 30),
    (Source::Profile(Profile::Hostile), 20),
    (Source::Profile(Profile::Relay), 10),
    (Source::Profile(Profile::Saf), 5),
    (Source::Profile(Profile::Plain), 1),
    (Source::Profile(Profile::Congestion), 1),
    (Source::Profile(Profile::Readers), 1),
    (Source::Profile(Profile::ReaderFaults), 1),
    (Source::OverKnet(Profile::Congestion), 1),
    (Source::OverKnet(Profile::Readers), 1),
    (Source::OverKnet(Profile::ReaderFaults), 1),
    (Source::Search(Search::Together), 120),
    (Source::Search(Search::Faults), 110),
    (Source::Search(Search::Operator), 22),
    (Source::Search(Search::Network), 6),
    (Source::Search(Search::Slow), 3),
    (Source::Search(Search::Longer), 2),
];
pub const CYCLE: u64 = 1000;
/// Consecutive seeds are this far apart in the cycle, so that a short campaign meets all common sources. It has no
/// common divisor with `CYCLE`.
const STRIDE: u64 = 617;

/// The result of one seed.
#[derive(Debug)]
pub struct Played {
    /// The simulated time.
    pub time: Duration,
    pub reached: Reached,
    pub failure: Option<Failure>,
}

fn source_of(seed: u64) -> Source {
    let mut position = seed % CYCLE * STRIDE % CYCLE;
    for (source, share) in SHARES {
        if position < share {
            return source;
        }
        position -= share;
    }
    unreachable!("the shares add up to the cycle")
}

/// Plays a seed. A panic in drawing or judging it is a failure too.
pub fn play(seed: u64) -> Played {
    std::panic::catch_unwind(|| play_source(seed)).unwrap_or_else(|_| {
        let arguments = format!("campaign --seed {seed} --seeds 1");
        let failure = Failure::of_run(&Outcome::Crash(run::last_panic()), arguments);
        Played { time: Duration::ZERO, reached: Reached::default(), failure }
    })
}

fn play_source(seed: u64) -> Played {
    match source_of(seed) {
        Source::Profile(profile) => play_profile(Options::draw(seed, profile, None), ""),
        Source::OverKnet(profile) => {
            let options = over_knet(Options::draw(seed, profile, None), KnetOptions::new(2));
            play_profile(options, " --knet")
        }
        Source::Search(search) => play_search(seed, search),
    }
}

/// `flags` are the arguments that reproduce these options, besides the seed and the profile.
fn play_profile(options: Options, flags: &str) -> Played {
    let report = run::run(options.clone(), 0);
    let time = Duration::from_nanos(report.time);
    let outcome = match blame(&options, &report.outcome) {
        Blame::Evensong => report.outcome,
        Blame::Corosync => Outcome::Ok,
        Blame::Both(silent) => run::run(*silent, 0).outcome,
    };
    let profile = options.profile.to_possible_value().expect("every profile has a name");
    let arguments = format!("--profile {} --seed {}{flags}", profile.get_name(), options.seed);
    Played { time, reached: report.reached, failure: Failure::of_run(&outcome, arguments) }
}

fn play_search(seed: u64, search: Search) -> Played {
    let (scenario, player) = suite::drawn(search, seed);
    let reached = Cell::new(Reached::default());
    let play = |scenario: &Scenario, engine: Engine, number: u32| {
        let (history, states) = player.play_with_reach(scenario, engine, number);
        if engine == Engine::Evensong && number == 0 {
            reached.set(states);
        }
        history
    };
    let violations = search.judge(&scenario, Engine::Evensong, Repeats::SIMULATOR, play);
    let arguments = format!("contract search --kind {search} --seed {seed}");
    Played { time: scenario.end(), reached: reached.get(), failure: Failure::of_scenario(&violations, arguments) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_thousand_consecutive_seeds_give_each_source_its_share() {
        for first in [0, 1_799_040_368_000_123] {
            for (source, share) in SHARES {
                let count = (first..first + CYCLE).filter(|seed| source_of(*seed) == source).count();
                assert_eq!(count as u64, share, "{source:?}");
            }
        }
    }

    #[test]
    fn a_fifth_of_the_seeds_aim_at_hard_states_a_fifth_have_long_rotations_and_every_search_is_played() {
        assert!(SHARES.contains(&(Source::Profile(Profile::Hard), CYCLE / 5)));
        assert!(SHARES.contains(&(Source::Profile(Profile::Distant), CYCLE / 5)));
        for search in Search::ALL {
            assert!(SHARES.iter().any(|(source, _)| *source == Source::Search(search)), "{search}");
        }
    }
}
