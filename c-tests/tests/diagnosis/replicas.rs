//! `evensong status` and the metrics show the replicas of applications that wait, for as long as they do.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::Arc;
use std::time::Duration;

use c_tests::compile::{compile_as, source};
use c_tests::{stage, Program, Running};
use evensong_client::{Daemon, OnLoss, Replica, ReplicaOptions, StateMachine, Update};
use nix::sys::signal::Signal;
use serde_json::{json, Value};

use crate::case::{Case, Tier, CASE};
use crate::scene::Scene;

const TIMEOUT: Duration = Duration::from_secs(60);

/// A state whose snapshots fail while the flag is set. It keeps that flag when it loads a snapshot, because any replica
/// that has the state can be asked for the next one.
#[derive(Default)]
struct Fragile(Arc<AtomicBool>);

impl StateMachine for Fragile {
    type Output = ();

    fn execute(&mut self, _: Update<'_>) {}

    fn save(&self) -> io::Result<Vec<u8>> {
        if self.0.load(Ordering::Relaxed) {
            return Err(io::Error::other("disk full"));
        }
        Ok(Vec::new())
    }

    fn load(&mut self, _: Vec<u8>) -> io::Result<()> {
        Ok(())
    }
}

fn join(scene: &Scene, node: usize, state: Fragile, options: fn(ReplicaOptions) -> ReplicaOptions) -> Replica<Fragile> {
    let daemon = Daemon::at(scene.lab.node(node).path("/run/evensong"));
    let options = options(ReplicaOptions::new(|_| OnLoss::Continue));
    Replica::join_with(&daemon, "table", state, options).expect("a replica")
}

/// Starts a C program on node 1 that joins these groups. Also returns its process id on that node.
fn start_program(scene: &Scene, names: &[&str]) -> (Running, u32) {
    let program = compile_as(&source("lab/replicas.c"), "replica", |cc| {
        let query = Program::new("pkg-config").args(["--cflags", "--libs", "libevensong_replica"]);
        let query = query.env("PKG_CONFIG_PATH", stage::lib().join("pkgconfig"));
        cc.args(query.run().expect_success().stdout.split_whitespace());
    });
    let mut running = scene.lab.node(1).client(program).args(names).timeout(5 * TIMEOUT).spawn();
    let line = running.expect_line("joined ");
    (running, line["joined ".len()..].parse().expect("a process id"))
}

/// Waits until `node` lists these replicas and no other problem. Each is given by its node and its field `replica`.
#[track_caller]
fn await_replicas(scene: &Scene, node: usize, expected: &[(u32, &Value)]) {
    let expected = Vec::from_iter(expected.iter().map(|(node, replica)| json!(["replica", [node], replica])));
    scene.await_ok("the replicas", |scene| {
        let problems = scene.problems(&[node], false).remove(0);
        let listed = problems.iter().map(|problem| json!([problem["kind"], problem["nodes"], problem["replica"]]));
        if Vec::from_iter(listed) == expected {
            return Ok(());
        }
        Err(format!("{problems:#?} instead of {expected:#?}"))
    });
}

fn wait_for_absent_node(scene: &mut Scene) {
    scene.start_all();
    let start = |node: usize| join(scene, node, Fragile::default(), |options| options.wait_for_all(true));
    let [first, second, third] = [1, 2, 3].map(start);
    assert_eq!(first.wait_until_ready(TIMEOUT), Ok(()));
    assert_eq!(first.update(b"acknowledged"), Ok(()));
    scene.await_health("while the group works");

    drop(third);
    drop(second);
    let second = start(2);
    let text = "the replica on node 3, which may have newer updates: bring it back, and do not restart the running \
                replicas; if it is gone for good, let a program call stop_waiting, which gives up the updates that \
                only it has";
    let pid = std::process::id();
    let replica = json!({ "group": "replica:table", "pid": pid, "conditions": { "waiting": text } });
    for node in [1, 2, 3] {
        await_replicas(scene, node, &[(1, &replica), (2, &replica)]);
    }
    let line = format!("Group replica:table: the replica on node2 (process {pid}) waits for {text}");
    let status = scene.evensong(3, "status").stdout;
    assert!(status.contains(&line), "{status}");
    scene.lab.node(3).wait_for_log(&line);
    let labels = format!(r#"group="replica:table",name="node2",node_id="2",pid="{pid}",text="{text}""#);
    let metrics = scene.evensong(3, "metrics").stdout;
    assert!(
        metrics.contains(&format!("evensong_replica_condition{{condition=\"waiting\",{labels}}} 1\n")),
        "{metrics}"
    );

    let third = start(3);
    assert_eq!(second.wait_until_ready(TIMEOUT), Ok(()));
    scene.await_health("once the replica is back");
    assert!(!scene.evensong(3, "metrics").stdout.contains("replica_condition"));
    assert_eq!(first.update(b"again"), Ok(()));

    // The other remedy of the text.
    drop(third);
    drop(second);
    let _second = start(2);
    await_replicas(scene, 3, &[(1, &replica), (2, &replica)]);
    assert_eq!(first.stop_waiting(), Ok(()));
    scene.await_health("once the wait is ended");
    assert_eq!(first.update(b"without node 3"), Ok(()));
}

fn fail_snapshots(scene: &mut Scene) {
    scene.start_all();
    let fails = Arc::new(AtomicBool::new(false));
    let start = |node: usize| join(scene, node, Fragile(Arc::clone(&fails)), |options| options);
    let [first, _second] = [1, 2].map(start);
    assert_eq!(first.wait_until_ready(TIMEOUT), Ok(()));
    assert_eq!(first.update(b"acknowledged"), Ok(()));

    fails.store(true, Ordering::Relaxed);
    let third = start(3);
    let problem = scene.await_only(1, "replica", "keeps retrying after this error");
    let error = problem["replica"]["conditions"]["retrying"].as_str().expect("a text");
    assert!(problem["nodes"] == json!([3]) && error.contains("snapshot: disk full"), "{problem}");

    fails.store(false, Ordering::Relaxed);
    assert_eq!(third.wait_until_ready(TIMEOUT), Ok(()));
    scene.await_health("once the snapshots work");
}

fn kill_waiting_process(scene: &mut Scene) {
    scene.start_all();
    let (mut program, pid) = start_program(scene, &["a\"\u{1b}[2J\nb"]);
    let waiting = "replicas on more than half of the nodes: 1 of 3 have one";
    let group = r#"replica:a"\x1B[2J\x0Ab"#;
    let problem = scene.await_only(2, "replica", waiting);
    assert_eq!(problem["replica"], json!({ "group": group, "pid": pid, "conditions": { "waiting": waiting } }));
    let (status, metrics) = (scene.evensong(2, "status").stdout, scene.evensong(2, "metrics").stdout);
    assert!(status.contains(&format!("Group {group}: ")) && !status.contains('\u{1b}'), "{status}");
    assert!(metrics.contains(r#"group="replica:a\"\\x1B[2J\\x0Ab""#) && !metrics.contains('\u{1b}'), "{metrics}");

    assert!(program.signal(Signal::SIGKILL));
    scene.await_health("after the kill");
}

fn end_many_waiting_replicas(scene: &mut Scene) {
    scene.start_all();
    let (program, _) = start_program(scene, &["a", "b", "c", "d", "e", "f", "g", "h", "i", "j", "k"]);
    scene.await_ok("eight replicas and the number of the others", |scene| {
        let problems = scene.problems(&[2], false).remove(0);
        let has_count = |problem: &Value| problem["what"] == "Further replicas on node1 that wait or keep failing: 3";
        if problems.len() == 9 && has_count(&problems[8]) {
            return Ok(());
        }
        Err(format!("{problems:#?}"))
    });
    program.finish().expect_success();
}

pub static CASES: &[Case] = &[
    Case { name: "replica waits for a node", tier: Tier::Always, steps: wait_for_absent_node, ..CASE },
    Case { name: "replica killed while it waits", tier: Tier::Always, steps: kill_waiting_process, ..CASE },
    Case { name: "replica gets no snapshot", steps: fail_snapshots, ..CASE },
    Case { name: "replicas of many groups wait", steps: end_many_waiting_replicas, ..CASE },
];
