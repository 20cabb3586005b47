//! Checks the membership contract (docs/CONTRACT.md) on real daemons, with corosync as the reference. The scenarios and
//! checks are those of the simulator.
//!
//! `EVENSONG_SCENARIO` names one file to play instead of all in `tools/contract/scenarios`. `EVENSONG_SEED` and
//! `EVENSONG_SCHEDULES` choose the random schedules.

use std::path::{Path, PathBuf};
use std::sync::Mutex;

use c_tests::lab::{self, Lab};
use c_tests::{dice, note, scenario};
use evensong_contract::known::{self, Findings};
use evensong_contract::{draw, judge, judge_reference, parse, summary, Engine, Repeats, Scenario, Violation};

/// How many scenarios run at once. The clusters are nearly idle, so the number can be high.
const PARALLEL: usize = 12;

/// A scenario, with the suite and number under which the list of known faults refers to it.
struct Case {
    suite: String,
    number: u64,
    scenario: Scenario,
}

impl Case {
    fn read(file: &Path) -> Case {
        let text = std::fs::read_to_string(file).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
        let scenario = parse(&text).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
        Case { suite: file.file_stem().expect("it has a name").to_string_lossy().into(), number: 0, scenario }
    }

    fn play(&self, engine: Engine) -> evensong_contract::History {
        let history = scenario::play(&self.scenario, engine);
        println!("{} {} on {engine}:\n{}", self.suite, self.number, summary(&self.scenario, &history));
        history
    }

    fn check(&self) -> Vec<Violation> {
        judge(&self.scenario, Repeats::LAB, |engine, _| self.play(engine))
    }

    fn check_reference(&self) -> Vec<Violation> {
        judge_reference(&self.scenario, Repeats::LAB, |_| self.play(Engine::Corosync))
    }
}

fn files() -> Vec<Case> {
    let one = std::env::var_os("EVENSONG_SCENARIO").map(|file| vec![PathBuf::from(file)]);
    one.unwrap_or_else(evensong_contract::scenario_files).iter().map(|file| Case::read(file)).collect()
}

fn schedules(suite: &str) -> Vec<Case> {
    let count =
        std::env::var("EVENSONG_SCHEDULES").map_or(30, |text| text.parse().expect("EVENSONG_SCHEDULES is a number"));
    (dice::seed(1)..)
        .take(count)
        .map(|number| Case { suite: suite.to_owned(), number, scenario: draw(number) })
        .collect()
}

/// Runs `check` on all cases, and fails if a violation is not in the list of known faults. Real timing varies, so a
/// listed violation need not occur.
fn assert_only_known(cases: Vec<Case>, check: fn(&Case) -> Vec<Violation>) {
    if Lab::new(1).is_none() || !lab::Engine::Corosync.is_available() {
        return;
    }
    assert!(!cases.is_empty());
    let (count, waiting, new) = (cases.len(), Mutex::new(cases.iter()), Mutex::new(Vec::new()));
    let next = || waiting.lock().expect("not poisoned").next();
    let work = || {
        while let Some(case @ Case { suite, number, scenario }) = next() {
            let listed = [suite, &format!("lab/{suite}")].map(|suite| Findings::listed(suite, &known::read()));
            for violation in check(case) {
                let is_known = listed.iter().any(|listed| listed.has(*number, &violation));
                println!("{} {suite} {number}: {violation}", if is_known { "known" } else { "NEW" });
                let text = (!is_known).then(|| format!("# {suite} {number}: {violation}\n{scenario}"));
                new.lock().expect("not poisoned").extend(text);
            }
        }
    };
    std::thread::scope(|scope| (0..PARALLEL.min(count)).for_each(|_| drop(scope.spawn(work))));
    let new = new.into_inner().expect("not poisoned");
    note(&format!("{count} scenarios, {} new violations", new.len()));
    assert!(new.is_empty(), "replay one with make lab-scenarios SCENARIO=FILE\n\n{}", new.join("\n"));
}

#[test]
#[ignore = "takes up to 20 minutes: make lab-scenarios"]
fn files_on_evensong() {
    assert_only_known(files(), Case::check);
}

/// Checks the real corosync against what the scenario files expect of corosync. The simulator's model of corosync has
/// to meet the same expectations, so this test ties the model to the real daemon.
#[test]
#[ignore = "takes up to 20 minutes: make lab-scenarios"]
fn files_on_corosync() {
    assert_only_known(files(), Case::check_reference);
}

#[test]
#[ignore = "takes a quarter of an hour: make lab-compare"]
fn random_schedules_beside_corosync() {
    assert_only_known(schedules("search"), Case::check);
}

#[test]
#[ignore = "takes a quarter of an hour: make lab-self-check"]
fn corosync_beside_itself_raises_no_alarm() {
    assert_only_known(schedules("self-check"), Case::check_reference);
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
    let history = scenario::play(&parse(text).expect("it is valid"), Engine::Evensong);
    assert_eq!(history.broken, None);
    let first = &history.records[0];
    assert_eq!(Vec::from_iter(first.departures.iter().map(|(_, node)| *node)), [3, 2, 3], "{history}");
    assert!(first.views.last().is_some_and(|view| view.members.len() == 3), "{history}");
    let restarted = first.departures[2].0;
    assert!((1..=3).all(|node| first.deliveries.iter().any(|(at, from)| *from == node && *at > restarted)));
}
