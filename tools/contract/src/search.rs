//! The random searches: which schedules each draws, and how it judges them.

use std::fmt;
use std::str::FromStr;

use crate::comparison::Repeats;
use crate::draw;
use crate::history::History;
use crate::run::seconds;
use crate::scenario::Scenario;
use crate::verdict::{judge, judge_alone, judge_reference, Engine, Property, Violation};

/// The factor by which [`Search::Longer`] lengthens the timeouts.
const LONGER: u32 = 10;

/// A kind of random schedule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Search {
    /// Cuts, loss, crashes and pauses on a LAN.
    Faults,
    /// Delays, queues, duplicates and pauses, up to the limits of a slow cluster.
    Slow,
    /// Short silences, which are played again with longer timeouts.
    Longer,
    /// Reloads, overrides, restarts and boots.
    Operator,
    /// Faults on a slow network, on single links, and for five minutes.
    Network,
    /// Outages, pauses and power failures that hit nodes together.
    Together,
    /// Any fault of one node in a settled ring, often of a length near a timeout.
    BadNode,
}

impl Search {
    /// All of them.
    pub const ALL: [Search; 7] = [
        Search::Faults,
        Search::Slow,
        Search::Longer,
        Search::Operator,
        Search::Network,
        Search::Together,
        Search::BadNode,
    ];

    /// The scenario of a seed.
    pub fn draw(self, seed: u64) -> Scenario {
        match self {
            Search::Faults => draw::faults::draw(seed),
            Search::Slow => draw::slow::draw(seed),
            Search::Longer => draw::slow::draw_silences(seed),
            Search::Operator => draw::operator::draw(seed),
            Search::Network => draw::network::draw(seed),
            Search::Together => draw::together::draw(seed),
            Search::BadNode => draw::bad_node::draw(seed),
        }
    }

    /// Applies this search's checks to an engine. Applied to corosync, they validate themselves. `play` should vary a
    /// run's timing with the number that it gets.
    pub fn judge(
        self,
        scenario: &Scenario,
        engine: Engine,
        repeats: Repeats,
        play: impl Fn(&Scenario, Engine, u32) -> History,
    ) -> Vec<Violation> {
        match (self, engine) {
            (Search::Slow, _) => judge_alone(scenario, engine, &play(scenario, engine, 0)),
            (Search::Longer, _) => {
                let found = lengthen(scenario, repeats, |scenario, number| play(scenario, engine, number));
                Vec::from_iter(found.err())
            }
            (_, Engine::Evensong) => judge(scenario, repeats, |engine, number| play(scenario, engine, number)),
            (_, Engine::Corosync) => judge_reference(scenario, repeats, |number| play(scenario, engine, number)),
        }
    }
}

/// Checks that a schedule without a removal has none with longer timeouts either, which finds fixed thresholds. A
/// schedule near a timeout can go either way, so all repeated runs must agree.
fn lengthen(scenario: &Scenario, repeats: Repeats, play: impl Fn(&Scenario, u32) -> History) -> Result<(), Violation> {
    let removal = |scenario: &Scenario, number: u32| match play(scenario, number) {
        History { broken: Some(text), .. } => Err(Violation::new(Property::Invariant, text)),
        history => Ok(history.first_departure()),
    };
    if removal(scenario, 0)?.is_some() {
        return Ok(());
    }
    let mut raised = scenario.clone();
    raised.cluster.token *= LONGER;
    'variants: for (what, longer) in [("the token timeout is", raised), ("all times are", scenario.stretched(LONGER))] {
        let Some((at, witness, node)) = removal(&longer, 0)? else { continue };
        for number in 1..repeats.evensong {
            if removal(scenario, number)?.is_some() || removal(&longer, number)?.is_none() {
                continue 'variants;
            }
        }
        let text =
            format!("if {what} {LONGER} times as long, node {witness} sees node {node} leave at {}", seconds(at));
        return Err(Violation::new(Property::LongerTimeouts, text));
    }
    Ok(())
}

impl fmt::Display for Search {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Search::Faults => "faults",
            Search::Slow => "slow",
            Search::Longer => "longer",
            Search::Operator => "operator",
            Search::Network => "network",
            Search::Together => "together",
            Search::BadNode => "bad-node",
        })
    }
}

impl FromStr for Search {
    type Err = String;

    fn from_str(name: &str) -> Result<Search, String> {
        let names = Search::ALL.map(|search| search.to_string());
        let index = names.iter().position(|known| known == name);
        index.map(|index| Search::ALL[index]).ok_or(format!("choose a search from {}, not {name:?}", names.join(", ")))
    }
}
