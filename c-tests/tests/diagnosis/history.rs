//! Tests `evensong history`, the event log that each daemon keeps in its state directory, with real daemons.

use std::fs;
use std::os::fd::AsRawFd;
use std::path::PathBuf;
use std::time::Duration;

use c_tests::lab::Engine::Evensong;
use c_tests::lab::{Config, Group, Lab};
use c_tests::{stage, Program};
use nix::libc;
use nix::sys::signal::Signal;
use serde_json::{json, Value};

use crate::scene::{knet, Scene};

const STATE: &str = "/var/lib/corosync";

/// Waits for an event that has all these fields, and returns it. The field `charged` lists the nodes to which the
/// history attributes the event.
#[track_caller]
fn await_event(scene: &Scene, node: usize, fields: &Value) -> Value {
    let find = |scene: &Scene| {
        let matches =
            |event: &Value| fields.as_object().into_iter().flatten().all(|(name, value)| event[name] == *value);
        scene.history(node).into_iter().rfind(matches)
    };
    scene.await_ok(&fields.to_string(), |scene| {
        find(scene).map(drop).ok_or_else(|| scene.evensong(node, "history").stdout)
    });
    find(scene).expect("the event was just found")
}

#[test]
fn a_fenced_node_records_its_own_view_and_the_files_merge() {
    let Some(scene) = Scene::form(knet().token(4000)) else { return };
    let lab = &scene.lab;
    lab.wait_for_links();
    lab.cut_link(3, 1);
    await_event(&scene, 1, &json!({ "event": "link_down", "link": 1, "charged": [3] }));
    lab.heal();
    assert!(await_event(&scene, 1, &json!({ "event": "link_up", "link": 1, "charged": [3] }))["duration_ms"].is_u64());
    scene.reload().expect_success();
    await_event(&scene, 3, &json!({ "event": "reload", "text": "Reloaded, as requested from node1" }));
    lab.node(2).pause();
    std::thread::sleep(Duration::from_millis(2000));
    lab.node(2).resume();
    assert!(await_event(&scene, 1, &json!({ "event": "stall", "charged": [2] }))["duration_ms"].as_u64() >= Some(1500));

    lab.split(&[&[1, 2], &[3]]);
    await_event(&scene, 3, &json!({ "event": "quorum", "cause": "no_quorum" }));
    lab.node(3).signal(Signal::SIGKILL);
    lab.node(3).ends();
    await_event(&scene, 3, &json!({ "event": "membership", "cause": "no_contact", "charged": [3] }));
    let change = await_event(&scene, 1, &json!({ "event": "membership", "cause": "silent", "charged": [3] }));
    assert!(change["duration_ms"].as_u64() >= Some(3000), "{change}");
    lab.heal();
    lab.node(3).start(Evensong);
    await_event(&scene, 3, &json!({ "event": "crash", "charged": [3] }));
    lab.node(3).stop();
    await_event(&scene, 3, &json!({ "event": "stop" }));
    assert!(scene.evensong(1, "report").stdout.contains("left (silent): node3"));

    let dir = tempfile::tempdir().expect("a directory");
    for node in 1..=3 {
        let mut bytes = fs::read(lab.node(node).path(&format!("{STATE}/history_{node}"))).expect("a history");
        // Flip a bit in the first record of node 2's file.
        bytes[30] ^= u8::from(node == 2);
        fs::write(dir.path().join(format!("history_{node}")), bytes).expect("writable");
    }
    let history = |options: &[&str]| {
        Program::new(stage::usr().join("bin/evensong")).arg("history").args(options).arg(dir.path()).run()
    };
    let merged = history(&["--json"]);
    assert!(
        merged.expect_success().stderr.contains("history_2: skipped damaged or unknown records in 1 place"),
        "{merged:?}"
    );
    let events: Vec<Value> = serde_json::from_str(&merged.stdout).expect("JSON");
    let starts = events.iter().filter(|event| event["event"] == "start").map(|event| event["node"].as_u64());
    // The sum of the node ids of all starts: node 1 started once and node 3 twice. The start of node 2 is in the
    // damaged record.
    assert_eq!(Vec::from_iter(starts).iter().flatten().sum::<u64>(), 1 + 3 + 3);
    assert!(events.is_sorted_by_key(|event| event["time"].as_str()));
    let later = history(&["--since", change["time"].as_str().expect("a time")]).stdout;
    assert!(later.contains("left (silent): node3") && !later.contains("Reloaded"), "{later}");
    assert!(history(&["--since", "yesterday"]).stderr.contains("expected an age"));
}

#[test]
fn a_blocked_or_full_disk_delays_no_ring() {
    for (damage, repair) in [
        // A write to this pipe blocks forever once it is full.
        ("rm history_3; mkfifo history_3", None),
        ("mount -t tmpfs -o size=64k none .; cd $PWD; head -c 65536 /dev/zero >x", Some("rm x")),
    ] {
        let Some(scene) = Scene::form(knet()) else { return };
        let (lab, mut group) = (&scene.lab, Group::join(&scene.lab, "talk", &[1, 3]));
        await_event(&scene, 3, &json!({ "event": "quorum" }));
        scene.shell(&format!("cd {STATE}; {damage}"));
        let ring = lab.wait_for_ring(&[1, 2, 3]);
        group.talk(&[0], 100, 100);
        // Break node 3's corosync.conf. Each reload then fails, which adds a record of about 300 bytes to the history.
        // 400 such records fill the pipe.
        scene.edit("nodelist {", &format!("{}\nnodelist {{", "x".repeat(100)));
        for _ in 0..if repair.is_some() { 1 } else { 400 } {
            lab.node(3).signal(Signal::SIGHUP);
            std::thread::sleep(Duration::from_millis(10));
        }
        let delivered = group.stream(1).count();
        group.wait_for_messages(&[1], delivered + 50);
        assert_eq!(lab.wait_for_ring(&[1, 2, 3]), ring);
        let Some(repair) = repair else {
            assert!(lab.node(3).stop().0.success());
            continue;
        };
        lab.node(3).wait_for_log("Cannot write the history");
        scene.shell(&format!("cd {STATE}; {repair}"));
        lab.node(3).wait_for_log("is being written again");
        await_event(&scene, 3, &json!({ "event": "reload", "cause": "reload_failed" }));
    }
}

#[test]
fn a_failed_start_is_recorded_as_a_stop_and_a_relative_state_dir_loses_no_event() {
    let Some(lab) = Lab::new(1) else { return };
    let node = lab.node(1);
    lab.configure(Config::default().section("system {\n  state_dir: state\n}"));
    node.shell("mkdir -p /run/evensong/ipc.sock/obstacle");
    let in_state = |program: PathBuf| node.program("env").args(["-C", STATE]).arg(program);
    assert_ne!(in_state(stage::daemon()).arg("-f").run().code(), Some(0));
    node.shell("rm -r /run/evensong/ipc.sock");
    in_state(stage::daemon()).run().expect_success();
    node.program(stage::usr().join("sbin/corosync-cfgtool")).arg("-H").run().expect_success();
    let events = || {
        let history = in_state(stage::usr().join("bin/evensong")).args(["history", "--json"]).run();
        let events: Vec<Value> = serde_json::from_str(&history.stdout).expect("JSON");
        let is_of_a_run = |event: &Value| ["start", "stop", "crash"].iter().any(|kind| event["event"] == *kind);
        Vec::from_iter(events.into_iter().filter(is_of_a_run))
    };
    lab.wait_until("the stop is recorded", || events().len() >= 4);
    let events = events();
    assert!(events.iter().map(|event| &event["event"]).eq(["start", "stop", "start", "stop"]), "{events:#?}");
    assert!(events[1]["text"].as_str().is_some_and(|text| text.contains("listen for clients")), "{events:#?}");
}

#[test]
fn the_sentinel_records_a_crash_after_a_kill_but_not_after_an_orderly_stop() {
    let Some(scene) = Scene::form(knet()) else { return };
    let crashes = |node| scene.history(node).iter().filter(|event| event["event"] == "crash").count();
    scene.lab.node(1).stop();
    // Node 2 is alone when it is killed, so its sentinel (the process that reports the daemon's death) has no peer to
    // notify.
    for node in [3, 2] {
        scene.lab.wait_for_ring(&Vec::from_iter(2..=node));
        scene.lab.node(node).signal(Signal::SIGKILL);
        await_event(&scene, node, &json!({ "event": "crash", "text": "The daemon crashed or was killed" }));
        scene.lab.node(node).kill();
    }
    scene.lab.node(3).restart();
    scene.lab.node(3).stop();
    assert_eq!([1, 2, 3].map(crashes), [0, 1, 1]);
}

#[test]
fn the_sentinel_waits_for_a_slow_disk() {
    const F_SETSIG: i32 = 10;
    let Some(scene) = Scene::form(knet()) else { return };
    // The test takes a file lease, which blocks the sentinel's `open` as a slow disk would. The kernel then signals the
    // lease holder, and the default signal, SIGIO, would end the test. So the test chooses SIGURG, which is ignored by
    // default.
    let file = fs::File::open(scene.lab.node(3).path(&format!("{STATE}/history_3"))).expect("a history");
    // SAFETY: both commands take an integer.
    let set = |command: i32, value: i32| unsafe { libc::fcntl(file.as_raw_fd(), command, value) } == 0;
    scene.lab.wait_until("a lease", || set(F_SETSIG, libc::SIGURG) && set(libc::F_SETLEASE, libc::F_RDLCK));
    scene.lab.node(3).signal(Signal::SIGKILL);
    std::thread::sleep(Duration::from_millis(1500));
    drop(file);
    await_event(&scene, 3, &json!({ "event": "crash", "text": "The daemon crashed or was killed" }));
}
