//! `evensong status`, `evensong history` and `corosync-cfgtool -R` name the faulty node and the cause.
//!
//! The main test injects each fault of the table in `faults.rs` into a cluster of its own, checks the diagnosis on
//! every node, and repairs the fault as advised. The cases in `quorum.rs`, `changes.rs`, `waits.rs`, `replicas.rs` and
//! `groups.rs` follow the advice for longer stories. `remedies.rs` lists all advice with its tests.

mod case;
mod changes;
mod faults;
mod groups;
mod history;
mod members;
mod quorum;
mod remedies;
mod replicas;
mod scene;
mod waits;

use std::cell::RefCell;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use c_tests::lab::Group;
use c_tests::stage;
use serde_json::Value;

use case::{Case, Tier};
use faults::{Fault, FAULTS, SLOW_FAULTS};
use scene::{knet, Scene};

/// Labs that run at once. They mostly wait for timeouts.
const PARALLEL: usize = 10;

/// Kind, nodes and link of each problem.
fn outline(problems: &[Value]) -> Vec<String> {
    problems.iter().map(|problem| format!("{} {} {}", problem["kind"], problem["nodes"], problem["link"])).collect()
}

fn find<'a>(problems: &'a [Value], (kind, nodes): (&str, &[u32])) -> Option<&'a Value> {
    problems.iter().find(|problem| problem["kind"] == kind && problem["nodes"] == Value::from(nodes))
}

impl Fault {
    /// Checks that the nodes list the same problems, which include this fault and nothing unrelated. If `third` is set,
    /// node 3 is left out of that comparison and must list the problem in `third`, if any. Stores the advice for the
    /// fault in `advice`.
    fn check(&self, scene: &Scene, advice: &RefCell<String>) -> Result<(), String> {
        let answers = scene.problems(if self.third.is_some() { &[1, 2] } else { &[1, 2, 3] }, self.shown.0 == "paused");
        let is_related =
            |problem: &Value| problem["kind"] == self.shown.0 || self.also.iter().any(|kind| problem["kind"] == *kind);
        for problems in &answers {
            let text = find(problems, self.shown).map(|problem| format!("{}. {}", problem["what"], problem["advice"]));
            if !text.is_some_and(|text| text.contains(self.words))
                || !problems.iter().all(is_related)
                || outline(problems) != outline(&answers[0])
            {
                return Err(format!("{answers:#?}"));
            }
        }
        let problem = find(&answers[0], self.shown).expect("the problem was just found");
        advice.replace(problem["advice"].as_str().expect("a text").to_owned());
        let Some(Some(shown)) = self.third else { return Ok(()) };
        let problems = scene.problems(&[3], false).remove(0);
        find(&problems, shown).map(drop).ok_or_else(|| format!("on node 3: {problems:#?}"))
    }

    fn run(&self) {
        let Some(mut scene) = Scene::form((self.config)()) else { return };
        (self.prepare)(&mut scene);
        scene.await_health("before the fault");
        (self.inject)(&mut scene);
        let advice = RefCell::default();
        scene.await_ok("the diagnosis", |scene| self.check(scene, &advice));
        scene.advice = advice.take();
        let kind = self.shown.0;
        scene.await_ok("the history and the metrics", |scene| {
            let recorded = scene.history(1).iter().any(|event| event["event"] == "problem" && event["cause"] == kind);
            let metrics = scene.evensong(2, "metrics").stdout;
            (recorded && metrics.contains(&format!("evensong_problem{{kind=\"{kind}\""))).then_some(()).ok_or(metrics)
        });
        scene.lab.node(1).wait_for_log(self.logged.unwrap_or(self.words));
        (self.repair)(&mut scene);
        scene.await_health("after the repair");
        remedies::assert_shown(self.name, &scene.shown());
    }
}

/// Runs the `rows` in parallel, and fails with the names of those that failed. `EVENSONG_FAULTS` selects the rows whose
/// names contain one of its comma-separated parts.
fn run_each<Row: Sync>(rows: Vec<&Row>, name: fn(&Row) -> &'static str, run: fn(&Row)) {
    let wanted = std::env::var("EVENSONG_FAULTS").unwrap_or_default();
    let selected = rows.into_iter().filter(|row| wanted.split(',').any(|part| name(row).contains(part)));
    let (queue, failed) = (Mutex::new(selected), Mutex::new(Vec::new()));
    let next = || queue.lock().expect("not poisoned").next();
    std::thread::scope(|scope| {
        for _ in 0..PARALLEL {
            scope.spawn(|| {
                while let Some(row) = next() {
                    let thread = std::thread::Builder::new().name(name(row).to_owned());
                    let result = thread.spawn_scoped(scope, move || run(row)).expect("a thread").join();
                    if result.is_err() {
                        failed.lock().expect("not poisoned").push(name(row));
                    }
                }
            });
        }
    });
    assert_eq!(failed.into_inner().expect("not poisoned"), [""; 0]);
}

fn run_cases(tier: Tier) {
    let cases = [waits::CASES, quorum::CASES, changes::CASES, replicas::CASES, groups::CASES].into_iter().flatten();
    run_each(cases.filter(|case| case.tier == tier).collect(), |case| case.name, Case::run);
}

#[test]
fn every_node_names_each_fault_and_is_healthy_after_the_repair() {
    run_each(FAULTS.iter().collect(), |fault| fault.name, Fault::run);
}

#[test]
#[ignore = "takes a minute; make test-stack runs it"]
fn the_rarer_faults_are_named_and_repaired_too() {
    run_each(SLOW_FAULTS.iter().collect(), |fault| fault.name, Fault::run);
}

#[test]
fn following_the_advice_ends_the_problem() {
    run_cases(Tier::Always);
}

#[test]
#[ignore = "takes a few minutes; make test-stack runs it"]
fn following_the_advice_ends_the_problem_in_the_rarer_cases() {
    run_cases(Tier::Slow);
}

#[test]
fn the_troubleshooting_page_has_the_kind_of_each_fault() {
    let page = std::fs::read_to_string(stage::root().join("docs/operating/TROUBLESHOOTING.md")).expect("the page");
    let kinds = FAULTS
        .iter()
        .chain(SLOW_FAULTS)
        .flat_map(|fault| [fault.shown.0].into_iter().chain(fault.third.flatten().map(|shown| shown.0)));
    assert_eq!(Vec::from_iter(kinds.filter(|kind| !page.contains(&format!("`{kind}`")))), [""; 0]);
    assert!(FAULTS.len() >= 40);
}

#[test]
#[ignore = "takes ten minutes of both CPUs; make soak runs it"]
fn a_healthy_cluster_under_load_raises_no_alarm_in_ten_minutes() {
    let Some(scene) = Scene::form(knet().token(3000)) else { return };
    let mut group = Group::join(&scene.lab, "load", &[1, 2, 3]);
    scene.await_health("before the load");
    let before = [1, 2, 3].map(|node| scene.history(node).len());
    let end = Instant::now() + Duration::from_secs(600);
    while Instant::now() < end {
        group.talk(&[0, 1, 2], -1, 0);
        for _ in 0..20 {
            assert_eq!(scene.problems(&[1, 2, 3], true).concat(), Vec::<Value>::new());
        }
        // Checking and forgetting the deliveries after each round bounds the test's memory.
        group.settle(&[0, 1, 2]);
        group.check();
        group.forget();
    }
    let events = [1, 2, 3].map(|node| scene.history(node).split_off(before[node - 1]));
    assert!(!events.concat().iter().any(|event| event["event"] == "problem"), "{events:#?}");
}
