//! The advice while a ring waits or is interrupted again and again, and while a service refuses work.

use std::time::Duration;

use c_tests::compile::{compile_as, source};
use c_tests::lab::Engine::Evensong;
use c_tests::lab::{Config, Group};
use c_tests::{stage, Against, Program};
use nix::sys::signal::Signal;

use crate::case::{Case, CASE};
use crate::faults::classic;
use crate::scene::{knet, one_link, udpu, Scene, FILE};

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
        std::thread::sleep(Duration::from_millis(2500));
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

/// Fills the part of the map that clients can use.
fn leave_large_keys(scene: &Scene) {
    let value = "x".repeat(16_000);
    set_keys(scene, (0..4300).map(|number| format!("left.{number} str {value}\n")));
}

fn fill_map(scene: &mut Scene) {
    leave_large_keys(scene);
    scene.await_advice(1, "service", "delete those that clients have left behind");
    scene.lab.node(1).tool("corosync-cmapctl -D left.");
}

fn leave_resources(scene: &mut Scene) {
    let keys = |pid| format!("resources.process.{pid}.recovery str none\nresources.process.{pid}.state str running\n");
    set_keys(scene, (0..1025).map(keys));
    scene.await_advice(1, "service", "Delete the cmap keys below resources.process");
    scene.lab.node(1).tool("corosync-cmapctl -D resources.process.");
}

/// The file has more keys than fit beside those of the clients. Its correction is to leave them out.
fn reload_too_many_keys(scene: &mut Scene) {
    leave_large_keys(scene);
    let keys: String = (0..60_000).map(|number| format!("k{number}: 1\n")).collect();
    scene.lab.node(1).write(FILE, format!("{}{} {{\n{keys}}}\n", scene.config.text(1), "s".repeat(240)));
    assert_ne!(scene.reload().code(), Some(0));
    scene.await_advice(1, "service", "correct it there and reload");
    scene.restore_files();
    scene.reload().expect_success();
    scene.await_only(1, "service", "The configuration map is full");
    scene.lab.node(1).tool("corosync-cmapctl -D left.");
}

/// A client of the SA Forum libraries on node 1.
fn saf_client(scene: &Scene, name: &str) -> Program {
    let path = compile_as(&source(&format!("lab/{name}.c")), &format!("{name}-saf"), |cc| {
        Against::Staged.arguments(&stage::usr(), cc);
        cc.args(["-lSaCkpt", "-lSaEvt", "-lSaLck", "-lSaMsg"]);
    });
    scene.lab.node(1).client(path).timeout(Duration::from_secs(300))
}

fn fill_checkpoints(scene: &mut Scene) {
    scene.start_all();
    saf_client(scene, "heavy").arg("vector").run().expect_success();
    scene.await_advice(1, "service", "Close or delete");
    saf_client(scene, "heavy").arg("delete").run().expect_success();
}

fn lose_events(scene: &mut Scene) {
    scene.start_all();
    let mut client = saf_client(scene, "subscriber").spawn();
    client.expect_line("done");
    scene.await_advice(1, "service", "Check whether those processes hang");
    client.say("dispatch");
    scene.await_health("once it dispatches");
    assert_eq!(client.ended(), None, "the problem must end while the subscriber runs");
}

/// The wait follows `totem.merge`. The test does nothing until the half has a ring, as advised.
fn start_half(scene: &mut Scene) {
    scene.lab.start(&[1, 2], Evensong);
    scene.await_advice(1, "no_quorum", "whether the other half has quorum");
    scene.lab.wait_for_ring(&[1, 2]);
    // A half that has never had quorum does not win the tie, so the usual advice takes over.
    scene.await_advice(1, "no_quorum", "Bring nodes back online");
    scene.lab.start(&[3, 4], Evensong);
}

/// Joins are multicast, so the nodes agree on a ring around which no token can travel.
fn block_unicast(scene: &mut Scene) {
    scene.start_all();
    scene.firewall("input", "ip daddr 10.88.0.3 udp dport 5405 drop");
    scene.await_advice(1, "delivery", "check unicast traffic between them");
    scene.shell("nft delete table inet f");
}

/// The path loses packets of a size that knet's pings and MTU probes do not have.
fn lose_medium_packets(scene: &mut Scene) {
    scene.start_all();
    scene.await_health("before the loss");
    scene.group.insert(Group::join(&scene.lab, "talk", &[1, 2])).talk(&[0], 10, 800);
    scene.lab.rules(3, "add rule netdev lab loss meta length 800-1200 drop\n");
    scene.await_advice(1, "data_path", "Check the links for packet loss");
    scene.lab.heal();
    scene.lab.loss(3, 0);
}

/// Damages every other packet to node 3 that has a request to change the expected votes, wherever it is in the packet.
fn damage_vote_requests(scene: &Scene) {
    // The group header, and function 1 of service 5. The size field follows 13 bytes after their start.
    let header = [&1_u16.to_ne_bytes()[..], &1_u16.to_ne_bytes(), b"a", &0x5_0001_u32.to_ne_bytes()].concat();
    let header: String = header.iter().map(|byte| format!("{byte:02x}")).collect();
    let rule = |offset: usize| {
        let damage = format!("@th,{},32 set 0xffffffff udp checksum set 0", 8 * (offset + 13));
        format!("udp dport 5405 @th,{},72 0x{header} numgen inc mod 2 == 0 {damage}", 8 * offset)
    };
    let rules = Vec::from_iter((8..200).map(rule));
    scene.firewall("input", &rules.join("\nadd rule inet f input "));
}

/// The damage goes on after the remedy, but the packets are then dropped and retransmitted.
fn damage_in_transit(scene: &mut Scene) {
    let request = |scene: &Scene| _ = scene.lab.node(1).tool("corosync-quorumtool -e 3");
    scene.start_all();
    scene.await_health("before the damage");
    damage_vote_requests(scene);
    request(scene);
    scene.await_advice(3, "service", "enable crypto_hash");

    scene.change_all(udpu().knet().crypto("none", "sha256"));
    scene.reload().expect_success();
    scene.await_health("with a hash");
    let detected = || scene.lab.node(3).stat("stats.network.dropped.crypto");
    let before = detected();
    scene.await_ok("the detection of damage", |scene| {
        request(scene);
        if detected() > before {
            return Ok(());
        }
        Err("no packet was dropped".to_owned())
    });
    let problems = scene.problems(&[3], false).remove(0);
    assert!(problems.iter().all(|problem| problem["kind"] != "service"), "{problems:#?}");
}

/// Outages of the whole network must not be blamed on single links, on offload or on the MTU.
fn switch_away(scene: &mut Scene) {
    scene.start_all();
    scene.talk();
    for _ in 0..5 {
        scene.lab.wait_for_links();
        scene.lab.split(&[&[1], &[2], &[3]]);
        // This is the length of the fault, and no wait for a state.
        std::thread::sleep(Duration::from_secs(10));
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
    Case { name: "too many keys in the file", nodes: 1, steps: reload_too_many_keys, ..CASE },
    Case { name: "full checkpoints", nodes: 1, steps: fill_checkpoints, ..CASE },
    Case { name: "subscriber hangs", nodes: 1, steps: lose_events, ..CASE },
    Case { name: "damage in transit", config: || udpu().knet(), steps: damage_in_transit, ..CASE },
    Case { name: "unicast blocked", config: || classic(udpu().transport("udp")), steps: block_unicast, ..CASE },
    Case { name: "medium packets lost, knet", config: one_link, steps: lose_medium_packets, ..CASE },
    Case {
        name: "start of one half", nodes: 4,
        config: || patient().totem("merge: 4000").section("quorum {\nauto_tie_breaker: 1\n}"),
        steps: start_half, ..CASE
    },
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
