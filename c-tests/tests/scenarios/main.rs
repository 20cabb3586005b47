//! Checks the membership contract (docs/internals/CONTRACT.md) on real daemons, with corosync as the reference. The
//! scenarios and checks are those of the simulator.
//!
//! `EVENSONG_SCENARIO` names one file to play instead of all in `tools/contract/scenarios`. `EVENSONG_KIND`,
//! `EVENSONG_SEED` and `EVENSONG_SCHEDULES` choose the random schedules.

mod frontier;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use c_tests::lab::{self, Lab};
use c_tests::{dice, note, scenario};
use evensong_contract::parallel::in_order;
use evensong_contract::{judge_alone, measure, parse, summary, Engine, Repeats, Scenario, Search, Violation};

/// How many scenarios run at once. The clusters are nearly idle, so the number can be high.
const PARALLEL: usize = 12;

/// A scenario, with the suite and number that name it in the output.
struct Case {
    suite: String,
    number: u64,
    scenario: Scenario,
    /// The search whose checks apply.
    search: Search,
}

impl Case {
    fn read(file: &Path) -> Case {
        let text = std::fs::read_to_string(file).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
        let scenario = parse(&text).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
        Case {
            suite: file.file_stem().expect("it has a name").to_string_lossy().into(),
            number: 0,
            scenario,
            search: Search::Faults,
        }
    }

    fn play(&self, scenario: &Scenario, engine: Engine, run: u32) -> evensong_contract::History {
        let history = scenario::play(scenario, engine, run);
        println!("{} {} on {engine}:\n{}", self.suite, self.number, summary(scenario, &history));
        history
    }

    fn check(&self, engine: Engine) -> Vec<Violation> {
        self.search
            .judge(&self.scenario, engine, Repeats::LAB, |scenario, engine, run| self.play(scenario, engine, run))
    }
}

/// The scenario files that a lab can play, longest first.
fn files() -> Vec<Case> {
    if let Some(file) = std::env::var_os("EVENSONG_SCENARIO") {
        return vec![Case::read(&PathBuf::from(file))];
    }
    let mut cases = Vec::from_iter(evensong_contract::scenario_files().iter().map(|file| Case::read(file)));
    cases.retain(|case| scenario::can_play(&case.scenario));
    cases.sort_by_key(|case| std::cmp::Reverse(case.scenario.end()));
    cases
}

fn schedules(prefix: &str) -> Vec<Case> {
    let search = std::env::var("EVENSONG_KIND").map_or(Ok(Search::Faults), |name| name.parse());
    let search = search.unwrap_or_else(|why| panic!("KIND: {why}"));
    let count =
        std::env::var("EVENSONG_SCHEDULES").map_or(30, |text| text.parse().expect("EVENSONG_SCHEDULES is a number"));
    let case = |number| Case { suite: format!("{prefix}{search}"), number, scenario: search.draw(number), search };
    (dice::seed(1)..).take(count).map(case).collect()
}

/// Runs `check` on all cases, and fails for any violation.
fn assert_all_pass(cases: Vec<Case>, check: impl Fn(&Case) -> Vec<Violation> + Sync) {
    if Lab::new(1).is_none() || !lab::Engine::Corosync.is_available() {
        return;
    }
    assert!(!cases.is_empty());
    let mut failed = Vec::new();
    in_order(
        PARALLEL,
        cases.iter(),
        |case| (case, check(case)),
        |(Case { suite, number, scenario, .. }, violations)| {
            for violation in violations {
                println!("FAILED {suite} {number}: {violation}");
                failed.push(format!("# {suite} {number}: {violation}\n{scenario}"));
            }
            ControlFlow::Continue(())
        },
    );
    note(&format!("{} scenarios, {} violations", cases.len(), failed.len()));
    assert!(failed.is_empty(), "replay one with make lab-scenarios SCENARIO=FILE\n\n{}", failed.join("\n"));
}

#[test]
#[ignore = "takes up to an hour: make lab-scenarios"]
fn files_on_evensong() {
    assert_all_pass(files(), |case| case.check(Engine::Evensong));
}

#[test]
#[ignore = "takes six minutes: make lab-contract"]
fn files_within_the_fixed_bounds() {
    let engine = Engine::Evensong;
    assert_all_pass(files(), |case| judge_alone(&case.scenario, engine, &case.play(&case.scenario, engine, 0)));
}

/// Checks the real corosync against what the scenario files expect of corosync. The simulator's model of corosync has
/// to meet the same expectations, so this test ties the model to the real daemon.
#[test]
#[ignore = "takes up to an hour: make lab-scenarios"]
fn files_on_corosync() {
    assert_all_pass(files(), |case| case.check(Engine::Corosync));
}

#[test]
#[ignore = "takes a quarter of an hour: make lab-compare"]
fn random_schedules_beside_corosync() {
    assert_all_pass(schedules(""), |case| {
        // The contract's checks and the measurement share their runs.
        let runs = RefCell::new(BTreeMap::new());
        let play = |scenario: &Scenario, engine: Engine, run: u32| {
            let key = (scenario.to_string(), engine.to_string(), run);
            runs.borrow_mut().entry(key).or_insert_with(|| case.play(scenario, engine, run)).clone()
        };
        for worse in measure(&case.scenario, Repeats::LAB, |engine, run| play(&case.scenario, engine, run)) {
            note(&format!("{} {} is worse than corosync: {}", case.suite, case.number, worse.text));
        }
        case.search.judge(&case.scenario, Engine::Evensong, Repeats::LAB, play)
    });
}

#[test]
#[ignore = "takes a quarter of an hour: make lab-self-check"]
fn corosync_beside_itself_raises_no_alarm() {
    assert_all_pass(schedules("self-check/"), |case| case.check(Engine::Corosync));
}

/// Checks that each kind of step takes effect. Only the order of events is checked, so the test also passes on a busy
/// machine.
#[test]
fn the_lab_carries_out_a_scenario() {
    if Lab::new(1).is_none() {
        return;
    }
    let text = "nodes 3\ntransport udpu\nfailure_timeout 2\nnode 2 is 0.005 away\n\
                at 0: cut 3 - * for 5\nat 9: pause 2 for 5\nat 18: power-off 3 for 5\nend at 28\n";
    let history = scenario::play(&parse(text).expect("it is valid"), Engine::Evensong, 0);
    assert_eq!(history.broken, None);
    let first = &history.records[0];
    assert_eq!(Vec::from_iter(first.departures.iter().map(|(_, node)| *node)), [3, 2, 3], "{history}");
    assert!(first.views.last().is_some_and(|view| view.members.len() == 3), "{history}");
    let restarted = first.departures[2].0;
    assert!((1..=3).all(|node| first.deliveries.iter().any(|(at, from)| *from == node && *at > restarted)));
}

#[test]
fn the_lab_queues_packets_and_acts_as_an_operator() {
    if Lab::new(1).is_none() {
        return;
    }
    let text =
        "nodes 2\nlinks 2\ntoken 10\nat 0: queue * > 2 for 3\nat 6: stop 2\nat 9: expected_votes 1 on 1\nend at 12";
    let history = scenario::play(&parse(text).expect("it is valid"), Engine::Evensong, 0);
    let seconds = Vec::from_iter(history.records[1].deliveries.iter().map(|(at, _)| at.as_secs()));
    assert!(!seconds.contains(&2) && seconds.iter().any(|second| *second >= 3), "{seconds:?}");
    let quorum = Vec::from_iter(history.records[0].views.iter().map(|view| view.quorate));
    assert!(quorum.ends_with(&[false, true]), "{history}");
}
