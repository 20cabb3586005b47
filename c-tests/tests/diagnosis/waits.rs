//! The advice while a ring waits or is interrupted again and again, and while a service refuses work.

use c_tests::lab::Config;
use c_tests::lab::Engine::Evensong;
use nix::sys::signal::Signal;

use crate::case::{Case, CASE};
use crate::faults::classic;
use crate::scene::{knet, udpu, Scene};

/// Timeouts that leave time to read the status during a wait.
fn patient() -> Config {
    udpu().token(10_000)
}

fn with_failure_timeout(more: &str) -> Config {
    udpu().section(&format!("evensong {{\nfailure_timeout_ms: 6000\n{more}\n}}"))
}

/// Pauses node 3 until node 1 has given each of these remedies for its ring.
fn pause_until(scene: &Scene, remedies: &[&str]) {
    scene.start_all();
    scene.lab.node(3).pause();
    for words in remedies {
        scene.await_advice(1, "delivery", words);
    }
    scene.lab.node(3).resume();
}

fn crash_one_of_two(scene: &mut Scene) {
    scene.start_all();
    scene.await_health("before the crash");
    scene.lab.node(2).signal(Signal::SIGKILL);
    scene.await_advice(1, "delivery", "If a daemon has crashed there");
    scene.lab.node(2).restart();
}

/// The test does nothing until the ring has quorum, as advised.
fn restart_majority(scene: &mut Scene) {
    scene.start_all();
    scene.await_health("before the restart");
    scene.lab.split(&[&[1, 2], &[3]]);
    [1, 2].into_iter().for_each(|node| scene.lab.node(node).kill());
    scene.lab.start(&[1, 2], Evensong);
    scene.await_advice(1, "no_quorum", "No action is needed");
    scene.await_votes(1, "quorum", |quorum| quorum["quorate"] == true);
    scene.lab.heal();
}

/// The device of node 1 is registered but does not answer, so the first ring with enough votes cannot synchronize.
fn start_with_silent_device(scene: &mut Scene) {
    scene.lab.start(&[1], Evensong);
    scene.device(1, "0");
    scene.await_advice(1, "device_not_voting", "");
    scene.running[0].signal(Signal::SIGSTOP);
    scene.lab.start(&[2, 3], Evensong);
    scene.await_advice(1, "delivery", "Check corosync-qdevice");
    scene.await_advice(2, "delivery", "the quorum device there");
    scene.await_advice(2, "no_quorum", "holds up the ring");
    scene.running.clear();
    (1..=3).for_each(|node| scene.device(node, "1"));
}

/// Pauses node 3 until the ring has stalled, again and again, until node 1 lists the problem `kind`.
fn stall_until(scene: &Scene, kind: &str) {
    scene.start_all();
    scene.await_ok(kind, |scene| {
        scene.lab.node(3).pause();
        std::thread::sleep(std::time::Duration::from_millis(2500));
        let problems = scene.problems(&[1], true).remove(0);
        scene.lab.node(3).resume();
        if problems.iter().any(|problem| problem["kind"] == kind) {
            return Ok(());
        }
        Err(format!("{problems:#?}"))
    });
}

/// A node that has used up its budget has the longest probation.
fn use_up_budget(scene: &mut Scene) {
    stall_until(scene, "stalls");
    scene.await_advice(1, "probation", "restarting the daemon there");
    scene.restart_with(|_| {});
}

/// Sets the cmap keys in `lines` on node 1, until all are set or the map is full.
fn set_keys(scene: &Scene, lines: impl Iterator<Item = String>) {
    scene.start_all();
    scene.lab.node(1).write("/var/lib/corosync/keys", lines.collect::<String>());
    scene.lab.node(1).client("corosync-cmapctl").args(["-p", "/var/lib/corosync/keys"]).run();
}

fn fill_map(scene: &mut Scene) {
    let value = "x".repeat(16_000);
    set_keys(scene, (0..4300).map(|number| format!("left.{number} str {value}\n")));
    scene.await_advice(1, "service", "delete those that clients have left behind");
    scene.lab.node(1).tool("corosync-cmapctl -D left.");
}

fn leave_resources(scene: &mut Scene) {
    let keys = |pid| format!("resources.process.{pid}.recovery str none\nresources.process.{pid}.state str running\n");
    set_keys(scene, (0..1025).map(keys));
    scene.await_advice(1, "service", "Delete the cmap keys below resources.process");
    scene.lab.node(1).tool("corosync-cmapctl -D resources.process.");
}

/// Outages of the whole network must not be blamed on single links, on offload or on the MTU.
fn switch_away(scene: &mut Scene) {
    scene.start_all();
    scene.talk();
    for _ in 0..5 {
        scene.lab.wait_for_links();
        scene.lab.split(&[&[1], &[2], &[3]]);
        // This is the length of the fault, and no wait for a state.
        std::thread::sleep(std::time::Duration::from_secs(10));
        scene.lab.heal();
    }
    scene.await_health("after the outages");
    for node in scene.lab.nodes() {
        let log = node.log();
        assert!(log.contains("has no active links"), "{log}");
        for blame in ["lossy", "offload is off", "misconfiguration"] {
            assert!(!log.contains(blame), "{blame}: {log}");
        }
    }
}

#[rustfmt::skip]
pub static CASES: &[Case] = &[
    Case { name: "switch away", config: knet, steps: switch_away, ..CASE },
    Case {
        name: "member that keeps stalling", config: || with_failure_timeout(""),
        steps: |scene| { stall_until(scene, "stalling"); scene.restart_with(|_| {}) }, ..CASE
    },
    Case {
        name: "stall budget", config: || with_failure_timeout("stall_budget_ms: 3000"),
        steps: use_up_budget, ..CASE
    },
    Case { name: "full map", nodes: 1, steps: fill_map, ..CASE },
    Case { name: "too many resources", nodes: 1, steps: leave_resources, ..CASE },
    Case { name: "restart of a majority", config: patient, steps: restart_majority, ..CASE },
    Case { name: "crash of one of two", nodes: 2, config: patient, steps: crash_one_of_two, ..CASE },
    Case { name: "member paused", config: patient, steps: |scene| pause_until(scene, &["Check the daemon, the host"]), ..CASE },
    Case {
        name: "member paused, classic", config: || classic(patient()),
        steps: |scene| pause_until(scene, &["A member has failed", "check the daemons there"]), ..CASE
    },
    Case {
        name: "start with a silent device",
        config: || udpu().section("quorum {\ndevice {\nmodel: net\nvotes: 1\ntimeout: 60000\nsync_timeout: 60000\n}\n}"),
        steps: start_with_silent_device, ..CASE
    },
];
