//! `evensong replica status`, `check` and `retire`, and what `evensong status` and the metrics say about whole groups
//! of replicas.

use std::cell::RefCell;
use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::Arc;
use std::time::Duration;

use c_tests::compile::compile_as;
use c_tests::{stage, Against, Running};
use evensong_client::{Daemon, OnLoss, Replica, ReplicaOptions, StateMachine, Update};
use nix::sys::signal::Signal;
use serde_json::{json, Value};

use crate::case::{Case, Tier, CASE};
use crate::scene::{quoted, Scene};

const TIMEOUT: Duration = Duration::from_secs(60);
const DIRECTORY: &str = "/var/lib/evensong/table";
const KIND: &str = "replica_group";
const LAST_CHANCE: &str = "Working replicas: 2 of 3, so one more failure would stop the group";

/// Starts the C example with a directory.
fn start_table(scene: &Scene, node: usize) -> Running {
    let program = compile_as(&stage::root().join("examples/table.c"), "diagnosis", |cc| {
        Against::Staged.arguments(&stage::usr(), cc);
        cc.arg("-levensong_replica");
    });
    let mut table = scene.lab.node(node).client(program).arg(DIRECTORY).timeout(10 * TIMEOUT).spawn();
    assert!(table.line().is_some(), "{}", table.stderr_text());
    table
}

fn set(table: &mut Running, key: &str) {
    table.say(&format!("{key} 1"));
    assert_eq!(table.line().as_deref(), Some("added"), "{}", table.stderr_text());
}

/// Waits until `node` lists one group, whose replicas have these states, and returns that group.
#[track_caller]
fn await_states(scene: &Scene, node: usize, expected: &[&str]) -> Value {
    let found = RefCell::new(Value::Null);
    scene.await_ok("the states of the replicas", |scene| {
        let printed = scene.evensong(node, "replica status --json").stdout;
        let status: Value = serde_json::from_str(&printed).expect("JSON");
        let replicas = status["groups"][0]["replicas"].as_array().into_iter().flatten();
        if Vec::from_iter(replicas.map(|replica| replica["state"].clone())) != expected {
            return Err(printed);
        }
        found.replace(status["groups"][0].clone());
        Ok(())
    });
    found.take()
}

/// The value of the first sample that begins with `start`.
#[track_caller]
fn sample(metrics: &str, start: &str) -> f64 {
    let line = metrics.lines().find(|line| line.starts_with(start)).unwrap_or_else(|| panic!("{start}: {metrics}"));
    line.rsplit(' ').next().and_then(|value| value.parse().ok()).expect("a number")
}

fn assert_documented(metrics: &str) {
    let manual = std::fs::read_to_string(stage::root().join("docs/reference/METRICS.md")).expect("the page");
    for name in metrics.lines().filter_map(|line| line.strip_prefix("# TYPE evensong_")?.split(' ').next()) {
        assert!(manual.contains(&format!("`{name}`")), "{name} is not documented");
    }
}

fn stop_and_retire(scene: &mut Scene) {
    scene.start_all();
    let [mut first, second, third] = [1, 2, 3].map(|node| start_table(scene, node));
    await_states(scene, 2, &["serving"; 3]);
    set(&mut first, "a");
    scene.await_health("while the group works");
    let group = await_states(scene, 2, &["serving"; 3]);
    assert_eq!((&group["durable"], &group["spare"], &group["expected"]), (&json!(true), &json!(1), &json!([1, 2, 3])));
    let own = &group["replicas"][1];
    assert!(own["directory"] == DIRECTORY && own["role"] == "voter" && own["position"].as_u64() > Some(0), "{own}");
    assert!(own["sync_us"].is_u64() && own["disk_bytes"].as_u64() > Some(0), "{own}");
    let refusal = scene.evensong(1, "replica retire table");
    assert!(refusal.code() == Some(1) && refusal.stderr.contains("still runs on node1, node2, node3"), "{refusal:?}");

    // The failure outlasts its process.
    scene.lab.node(3).shell(&format!("rm -r {DIRECTORY}"));
    await_states(scene, 1, &["serving", "serving", "stopped"]);
    drop(third);
    let problem = scene.await_only(1, KIND, "cannot keep its state on disk");
    assert!(problem["nodes"] == json!([3]) && problem.to_string().contains(LAST_CHANCE), "{problem}");
    let details = scene.evensong(2, "replica status table");
    assert!(details.code() == Some(3) && details.stdout.contains(DIRECTORY), "{details:?}");
    let metrics = scene.evensong(2, "metrics").stdout;
    assert_eq!(sample(&metrics, r#"evensong_replica_group_spare{group="replica:table"}"#), 0.0);
    assert_eq!(sample(&metrics, r#"evensong_replica_failure{group="replica:table",name="node3""#), 1.0);
    assert!(sample(&metrics, r#"evensong_replica_disk_bytes{group="replica:table",name="node1""#) > 0.0);
    assert_documented(&metrics);
    let third = start_table(scene, 3);
    scene.await_health("once the program runs again");

    // The group is missed without any replica, even by new daemons.
    drop((first, second, third));
    await_states(scene, 1, &["missing"; 3]);
    for node in scene.lab.nodes() {
        node.stop();
    }
    scene.start_all();
    let problem = scene.await_only(2, KIND, "the replica is missing on node1, node2, node3");
    assert_eq!(await_states(scene, 2, &["missing"; 3])["replicas"][2]["directory"], DIRECTORY);

    // A node that is absent learns of the retirement when it returns.
    scene.lab.node(3).stop();
    let retire = quoted(problem["advice"].as_str().expect("a text")).pop().expect("a command");
    assert_eq!(retire, "evensong replica retire table");
    scene.evensong(1, "replica retire table").expect_success();
    scene.lab.node(3).restart();
    scene.await_health("after the retirement");
    await_states(scene, 3, &[]);
    assert_eq!(scene.evensong(3, "replica status table").code(), Some(1));

    // A group that runs again is missed again.
    let tables = [1, 2, 3].map(|node| start_table(scene, node));
    await_states(scene, 1, &["serving"; 3]);
    drop(tables);
    await_states(scene, 1, &["missing"; 3]);
    scene.evensong(2, "replica retire replica:table").expect_success();
}

fn freeze_process(scene: &mut Scene) {
    scene.start_all();
    let mut tables = [1, 2, 3].map(|node| start_table(scene, node));
    await_states(scene, 1, &["serving"; 3]);
    assert!(tables[2].signal(Signal::SIGSTOP));
    for key in ["a", "b", "c"] {
        set(&mut tables[0], key);
    }
    let problem = scene.await_only(2, KIND, "is behind");
    assert!(problem["nodes"] == json!([3]) && problem.to_string().contains(LAST_CHANCE), "{problem}");
    assert!(tables[2].signal(Signal::SIGCONT));
    scene.await_health("once the process continues");
    scene.running.extend(tables);
}

fn lose_majority(scene: &mut Scene) {
    scene.start_all();
    let [first, second, third] = [1, 2, 3].map(|node| start_table(scene, node));
    await_states(scene, 1, &["serving"; 3]);
    drop((second, third));
    scene.lab.node(2).stop();
    scene.lab.node(3).stop();
    scene.await_advice(1, "no_quorum", "Changing the votes does not help");
    scene.await_advice(1, KIND, "`evensong replica recover`");
    let status = scene.evensong(1, "status").stdout;
    assert!(status.contains("evensong replica restore") && !status.contains("quorumtool"), "{status}");

    scene.running.push(first);
    for node in [2, 3] {
        scene.lab.node(node).restart();
        let table = start_table(scene, node);
        scene.running.push(table);
    }
}

/// The means by which a test disturbs a `Tally`.
#[derive(Default)]
struct Faults {
    hangs: AtomicBool,
    /// Is added to the digest.
    error: AtomicU64,
}

/// Counts its updates. It has a digest only with `Faults`.
struct Tally(u64, Option<Arc<Faults>>);

impl StateMachine for Tally {
    type Output = ();

    fn execute(&mut self, _: Update<'_>) {
        while self.1.as_ref().is_some_and(|faults| faults.hangs.load(Ordering::Relaxed)) {
            std::thread::sleep(Duration::from_millis(20));
        }
        self.0 += 1;
    }

    fn state_digest(&self) -> Option<u64> {
        Some(self.0 + self.1.as_ref()?.error.load(Ordering::Relaxed))
    }

    fn save(&self) -> io::Result<Vec<u8>> {
        Ok(self.0.to_le_bytes().to_vec())
    }

    fn load(&mut self, snapshot: Vec<u8>) -> io::Result<()> {
        self.0 = u64::from_le_bytes(snapshot.try_into().map_err(|_| io::ErrorKind::InvalidData)?);
        Ok(())
    }
}

fn join(scene: &Scene, node: usize, faults: Option<&Arc<Faults>>, root: Option<&Path>) -> Replica<Tally> {
    let daemon = Daemon::at(scene.lab.node(node).path("/run/evensong"));
    let mut options = ReplicaOptions::new(|_| OnLoss::Continue);
    if let Some(root) = root {
        options = options.directory(root.join(node.to_string()));
    }
    Replica::join_with(&daemon, "tally", Tally(0, faults.cloned()), options).expect("a replica")
}

#[track_caller]
fn assert_check(scene: &Scene, node: usize, code: i32, words: &str) {
    let done = scene.evensong(node, "replica check tally");
    assert!(done.code() == Some(code) && format!("{}{}", done.stdout, done.stderr).contains(words), "{done:?}");
}

fn hang_and_diverge(scene: &mut Scene) {
    scene.start_all();
    let root = tempfile::tempdir().expect("a directory");
    let faults: [Arc<Faults>; 3] = Default::default();
    let start = |node: usize| join(scene, node, Some(&faults[node - 1]), Some(root.path()));
    let [first, second, third] = [1, 2, 3].map(start);
    await_states(scene, 1, &["serving"; 3]);

    faults[2].hangs.store(true, Ordering::Relaxed);
    let hanging = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
        assert_eq!(first.update(b""), Ok(()));
        scene.await_only(1, KIND, "waits for a method or a read of its own state")
    }));
    // A replica that hangs cannot be dropped, so even a failure must end that first.
    faults[2].hangs.store(false, Ordering::Relaxed);
    assert_eq!(hanging.expect("the problem")["nodes"], json!([3]));
    scene.await_health("once the method has returned");
    assert_check(scene, 1, 0, "Compared replicas: 3");

    faults[2].error.store(1, Ordering::Relaxed);
    assert_check(scene, 3, 3, "the state on node3 differs from that of 2 replicas");
    scene.await_only(2, KIND, "its state differs from that of a majority");
    drop(third);
    faults[2].error.store(0, Ordering::Relaxed);
    let third = start(3);
    scene.await_health("once the replica has started again");
    assert_check(scene, 2, 0, "Compared replicas: 3");

    drop((first, second, third));
    await_states(scene, 1, &["missing"; 3]);
    scene.evensong(1, "replica retire tally").expect_success();
}

fn diverge_in_memory(scene: &mut Scene) {
    scene.start_all();
    let plain = [1, 2].map(|node| join(scene, node, None, None));
    await_states(scene, 3, &["serving"; 2]);
    assert_check(scene, 1, 1, "has no digest");
    assert_check(scene, 3, 1, "run this command on one of node1, node2");
    scene.await_health("without a replica on node 3");
    drop(plain);
    await_states(scene, 1, &[]);

    let faults: [Arc<Faults>; 3] = Default::default();
    let start = |node: usize| join(scene, node, Some(&faults[node - 1]), None);
    let [_first, second, third] = [1, 2, 3].map(start);
    await_states(scene, 1, &["serving"; 3]);
    faults[1].error.store(1, Ordering::Relaxed);
    faults[2].error.store(2, Ordering::Relaxed);
    assert_check(scene, 1, 3, "none has a majority");
    scene.await_only(3, KIND, "differ, and none has a majority");

    drop(third);
    faults[2].error.store(0, Ordering::Relaxed);
    let third = start(3);
    assert_eq!(third.wait_until_ready(TIMEOUT), Ok(()));
    assert_check(scene, 2, 3, "the state on node2 differ");
    scene.await_only(3, KIND, "the state on node2 differed from the majority's");

    drop(second);
    faults[1].error.store(0, Ordering::Relaxed);
    let second = start(2);
    assert_eq!(second.wait_until_ready(TIMEOUT), Ok(()));
    scene.await_health("once the wrong states are replaced");
    assert_check(scene, 1, 0, "the states are equal");
}

pub static CASES: &[Case] = &[
    Case { name: "durable group stops and is retired", tier: Tier::Always, steps: stop_and_retire, ..CASE },
    Case { name: "durable replica is frozen", tier: Tier::Always, steps: freeze_process, ..CASE },
    Case { name: "durable group lacks its majority", tier: Tier::Always, steps: lose_majority, ..CASE },
    Case { name: "durable replica hangs and diverges", tier: Tier::Always, steps: hang_and_diverge, ..CASE },
    Case { name: "states in memory differ", tier: Tier::Always, steps: diverge_in_memory, ..CASE },
];
