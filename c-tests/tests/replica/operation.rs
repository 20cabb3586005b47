//! The jobs of `docs/operating/REPLICAS.md` on a group that serves: upgrades, added nodes and comparisons.
//!
//! A `Store` that writes the load ends at once if one of its updates fails.

use std::fs;
use std::time::{Duration, Instant};

use c_tests::lab::{Engine, Lab};
use c_tests::{Finished, Program};
use evensong_types::cs_error_t;
use serde_json::{json, Value};

use crate::store::*;
use crate::{cluster, config, ALL, TIMEOUT};

const LOAD: &str = "write 1000";

/// Runs `evensong replica VERB store` on a node.
fn command(lab: &Lab, node: usize, verb: &str) -> Finished {
    lab.node(node).client("evensong").args(["replica", verb, "store"]).timeout(2 * TIMEOUT).run()
}

/// Waits until the group, as `evensong replica status --json` shows it on a node, satisfies a condition.
#[track_caller]
pub fn await_group(lab: &Lab, node: usize, what: &str, holds: impl Fn(&Value) -> bool) -> Value {
    let began = Instant::now();
    loop {
        let done = lab.node(node).client("evensong").args(["replica", "status", "--json"]).run();
        let status: Value = serde_json::from_str(&done.stdout).unwrap_or_else(|_| panic!("{done:?}"));
        let group = &status["groups"][0];
        if holds(group) {
            return group.clone();
        }
        assert!(began.elapsed() < TIMEOUT, "timeout while waiting for {what}: {group:#}");
        std::thread::sleep(Duration::from_millis(50));
    }
}

/// One field of each of the group's replicas.
fn column(group: &Value, field: &str) -> Value {
    let replicas = group["replicas"].as_array().into_iter().flatten();
    replicas.map(|replica| replica[field].clone()).collect()
}

#[track_caller]
fn await_states(lab: &Lab, node: usize, states: &[&str]) -> Value {
    await_group(lab, node, &format!("{states:?}"), |group| column(group, "state") == json!(states))
}

/// Waits until `evensong replica status GROUP` exits with 0, and its first line has these words.
#[track_caller]
fn await_health(lab: &Lab, node: usize, words: &str) {
    lab.wait_until(&format!("the group is healthy, with {words:?}"), || {
        let done = command(lab, node, "status");
        done.code() == Some(0) && done.stdout.lines().next().is_some_and(|line| line.contains(words))
    });
}

#[track_caller]
fn expect_output(done: &Finished, code: i32, words: &str) {
    assert!(done.code() == Some(code) && done.stdout.contains(words), "{done:?}");
}

/// Starts a program, and has it write the load once it is ready.
#[track_caller]
fn writer(program: Program) -> Store {
    let mut store = Store::ready(program);
    store.run(LOAD);
    store
}

/// Ends all load first, because the last programs to stop may have no majority.
#[track_caller]
fn stop_writers<const N: usize>(mut stores: [Store; N]) {
    for store in &mut stores {
        store.rest();
    }
    for store in stores {
        store.stop();
    }
}

/// Three programs that all write the load.
fn writers(programs: [Program; 3]) -> [Store; 3] {
    let mut stores = Store::group(programs);
    for store in &mut stores {
        store.run(LOAD);
    }
    stores
}

#[test]
fn a_job_queue_is_upgraded_node_by_node_and_the_older_program_then_stops() {
    let Some(lab) = cluster() else { return };
    let directories = Directories::new();
    let program = |node, version: u32| directories.program(&lab, node).args(["-v", &version.to_string()]);
    let replace = |store, node, version| {
        stop_writers([store]);
        let store = writer(program(node, version));
        await_health(&lab, node, "durable");
        store
    };
    let [mut first, mut second, mut third] = writers(ALL.map(|node| program(node, 1)));
    first.add(1..=6);
    await_health(&lab, 1, "version 1");

    // If only the upgraded node cancelled job 1, both nodes would hand out job 2.
    first = replace(first, 1, 2);
    assert_eq!(first.ask("cancel 1"), "refused");
    assert_eq!([first.ask("take"), second.ask("take")], ["1", "2"]);
    // Until the last node has the new version, a node can go back.
    second = replace(second, 2, 2);
    first = replace(first, 1, 1);
    first = replace(first, 1, 2);
    assert_eq!(second.ask("cancel 3"), "refused");
    third = replace(third, 3, 2);
    await_health(&lab, 3, "version 2");
    assert_eq!(first.ask("cancel 4"), "4");
    assert_eq!(third.rows(), [3, 5, 6]);
    expect_output(&command(&lab, 1, "check"), 0, "Compared replicas: 3");

    stop_writers([third]);
    let mut older = Store::start(program(3, 1));
    let answer = older.ask("ready");
    assert!(answer.starts_with(&error(cs_error_t::CS_ERR_VERSION)) && answer.contains("version 2"), "{answer}");
    older.stop();
    let group = await_states(&lab, 3, &["serving", "serving", "stopped"]);
    assert!(group["replicas"][2]["reason"].to_string().contains("version 2"), "{group:#}");

    // A replay refuses again what the group's version had refused.
    stop_writers([first, second]);
    let mut stores = Store::group(ALL.map(|node| program(node, 2)));
    expect_no_loss(&mut stores, &[3, 5, 6]);
    assert_eq!(stores[2].number("directory"), DIRECTORY_INTACT);
}

#[test]
fn an_added_node_counts_only_once_its_replica_has_caught_up() {
    let Some(lab) = Lab::new(4) else { return };
    lab.configure(config().members(&ALL));
    lab.start(&ALL, Engine::Evensong);
    lab.wait_for_ring(&ALL);
    let directories = Directories::new();
    let program = |node| directories.program(&lab, node);
    let [mut first, second, third] = writers(ALL.map(program));
    first.add([1]);

    lab.reload(config());
    lab.start(&[4], Engine::Evensong);
    lab.wait_for_ring(&[1, 2, 3, 4]);
    let group = await_states(&lab, 1, &["serving", "serving", "serving", "missing"]);
    assert_eq!((&group["voters"], &group["spare"]), (&json!(ALL), &json!(1)));
    assert_eq!(group["replicas"][3]["role"], "learner");
    // Two of four nodes would be no majority.
    stop_writers([third]);
    first.add([2]);

    let _third = writer(program(3));
    let mut fourth = writer(program(4));
    await_group(&lab, 1, "four voters", |group| group["voters"] == json!([1, 2, 3, 4]));
    stop_writers([second]);
    first.add([3]);
    assert_eq!(fourth.rows(), [1, 2, 3]);
    assert_eq!(fourth.number("losses"), NO_LOSS);
    assert!(first.rest().0 > 0);
}

#[test]
fn a_group_on_three_of_five_nodes_counts_and_misses_only_those() {
    let Some(lab) = Lab::new(5) else { return };
    lab.configure(config());
    lab.form(&[Engine::Evensong; 5]);
    let directories = Directories::new();
    let program = |node| directories.program(&lab, node).args(["-o", "2", "-o", "4", "-o", "5"]);
    let mut second = Store::start(program(2));
    // The first report is the one of a replica that has been in no view.
    let group = await_group(&lab, 2, "a report", |group| group["version"].is_u64());
    assert_eq!(column(&group, "node"), json!([2, 4, 5]));

    let [mut fourth, fifth] = Store::group([4, 5].map(program));
    second.run("ready");
    second.run(LOAD);
    fourth.add([1]);
    await_health(&lab, 1, "durable");
    // Two of five nodes would be no majority.
    fifth.stop();
    fourth.add([2]);
    let group = await_states(&lab, 1, &["serving", "serving", "missing"]);
    assert_eq!((&group["voters"], &group["spare"]), (&json!([2, 4, 5]), &json!(0)));
    assert_eq!(second.rows(), [1, 2]);
    assert!(second.rest().0 > 0);
}

#[test]
fn a_replica_that_differs_from_the_majority_stops_is_named_and_starts_afresh() {
    let Some(lab) = cluster() else { return };
    let directories = Directories::new();
    let program = |node| directories.program(&lab, node);
    let [mut first, _second, mut third] = Store::group(ALL.map(program));
    first.run(LOAD);
    first.add([1]);
    await_health(&lab, 1, "durable");
    expect_output(&command(&lab, 1, "check"), 0, "Compared replicas: 3");

    third.run("spoil 9");
    expect_output(&command(&lab, 1, "check"), 3, "the state on node3 differs from that of 2 replicas");
    third.await_stop().expect_words("differs");
    third.stop();
    let group = await_states(&lab, 2, &["serving", "serving", "stopped"]);
    assert!(group["replicas"][2]["reason"].to_string().contains("differs"), "{group:#}");
    first.add([2]);

    let mut third = Store::ready(program(3));
    assert_eq!(third.rows(), [1, 2]);
    let inspection = lab.node(3).client("evensong").args(["replica", "inspect"]).arg(directories.of(3)).run();
    expect_output(&inspection, 0, "Set aside");
    await_health(&lab, 1, "durable");
    expect_output(&command(&lab, 1, "check"), 0, "Compared replicas: 3");
    assert!(first.rest().0 > 0);
}

#[test]
fn without_a_majority_all_replicas_report_that_they_differ_until_the_wrong_ones_are_replaced() {
    let Some(lab) = cluster() else { return };
    let directories = Directories::new();
    let program = |node| directories.program(&lab, node);
    let mut stores = writers(ALL.map(program));
    stores[0].add([1]);
    stores[1].run("spoil 8");
    stores[2].run("spoil 9");
    // Compactions put the wrong states into the directories, so that a restart alone does not correct them.
    for store in &mut stores {
        let snapshots = store.number("snapshots");
        while store.number("snapshots") == snapshots {
            store.run("flood 20");
        }
    }
    await_health(&lab, 1, "durable");
    expect_output(&command(&lab, 1, "check"), 3, "none has a majority");
    for (node, store) in ALL.into_iter().zip(&mut stores) {
        store.await_that("it reports the difference", |status| status.text("remark").contains("differ"));
        store.add([node as u64 + 1]);
        await_group(&lab, node, "the problem", |group| group["problem"].to_string().contains("none has a majority"));
    }

    stop_writers(stores);
    lab.node(1).client("evensong").args(["replica", "recover", "--yes"]).arg(directories.of(1)).run().expect_success();
    for node in [2, 3] {
        fs::rename(directories.of(node), directories.beside(&format!("wrong{node}"))).expect("a directory");
    }
    let mut fresh = Store::group(ALL.map(program));
    for store in &mut fresh {
        assert_eq!(store.rows(), [1, 2, 3, 4]);
    }
    await_states(&lab, 1, &["serving"; 3]);
    expect_output(&command(&lab, 1, "check"), 0, "Compared replicas: 3");
    await_health(&lab, 1, "durable");
}

#[test]
fn a_directory_that_is_refused_at_the_start_is_shown_with_the_reason() {
    let Some(lab) = cluster() else { return };
    let directories = Directories::new();
    let [_first, second, third] = Store::group(ALL.map(|node| directories.program(&lab, node)));
    await_health(&lab, 3, "durable");
    second.stop();
    third.stop();
    let foreign = directories.of(2);
    expect_refusal(in_memory(&lab, 3).arg("-d").arg(&foreign), &foreign, "it belongs to node 2");
    let _second = Store::ready(directories.program(&lab, 2));
    await_states(&lab, 1, &["serving", "serving", "stopped"]);
    expect_output(&command(&lab, 1, "status"), 3, "it belongs to node 2, and this is node 3");
}
