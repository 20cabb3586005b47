//! The advice for a ring without quorum, under each option that changes which command helps.

use c_tests::lab::Config;
use c_tests::lab::Engine::Evensong;

use crate::case::{Case, Tier, CASE};
use crate::scene::{quoted, udpu, Scene};

const CANCEL_WAIT: &str = "corosync-cmapctl -s quorum.cancel_wait_for_all u8 1";

fn options(lines: &str) -> Config {
    udpu().section(&format!("quorum {{\n{lines}\n}}"))
}

fn with_device(lines: &str) -> Config {
    options(&format!("{lines}\ndevice {{\nmodel: net\nvotes: 1\ntimeout: 3000\nsync_timeout: 3000\n}}"))
}

/// Replaces the quorum devices, if one is configured, by new ones on `nodes`.
fn set_devices(scene: &mut Scene, nodes: &[usize], vote: &str) {
    scene.running.clear();
    if scene.config.text(1).contains("device {") {
        nodes.iter().for_each(|node| scene.device(*node, vote));
    }
}

/// Forms the whole cluster, and then takes away the arbiter and all nodes but the `remaining` ones.
fn lose_all_but(scene: &mut Scene, remaining: &[usize]) {
    let all = scene.numbers();
    scene.start_all();
    set_devices(scene, &all, "1");
    scene.await_health("before the outage");
    set_devices(scene, remaining, "0");
    for node in all.iter().filter(|node| !remaining.contains(node)) {
        scene.lab.node(*node).stop();
    }
    scene.lab.wait_for_ring(remaining);
}

fn start_only(scene: &mut Scene, nodes: &[usize]) {
    scene.lab.start(nodes, Evensong);
    set_devices(scene, nodes, "0");
    scene.lab.wait_for_ring(nodes);
}

/// Waits for the advice to run `command`, and follows it. Then brings back the missing voters, and undoes the command
/// at the advised time. In the end the cluster must have, and expect, its configured `votes`.
fn regain_quorum(scene: &mut Scene, command: &str, votes: u32) {
    let (present, absent): (Vec<usize>, Vec<usize>) =
        scene.numbers().into_iter().partition(|node| scene.lab.node(*node).is_running());
    let node = *present.last().expect("a running node");
    let advice = scene.await_advice(node, "no_quorum", &format!("`{command}`"));
    assert_eq!(advice.contains("both sides can have quorum"), !absent.is_empty(), "{advice}");
    let commands = quoted(&advice);
    scene.lab.node(node).shell(commands[0]);
    for node in &present {
        scene.await_votes(*node, "quorum", |quorum| quorum["quorate"] == true);
    }

    let undo = |scene: &Scene| commands[1..].iter().for_each(|command| _ = scene.lab.node(node).shell(command));
    let undoes_first = advice.contains("before they return");
    if undoes_first {
        undo(scene);
    }
    scene.lab.start(&absent, Evensong);
    let all = scene.numbers();
    set_devices(scene, &all, "1");
    scene.await_health("with all voters");
    if !undoes_first {
        undo(scene);
    }
    for node in all {
        let is_restored =
            |quorum: &serde_json::Value| quorum["total_votes"] == votes && quorum["expected_votes"] == votes;
        scene.await_votes(node, "the configured votes", is_restored);
    }
}

fn remove_tracked_nodes(scene: &mut Scene) {
    lose_all_but(scene, &[1]);
    scene.change_all(scene.config.clone().members(&[1]));
    scene.reload().expect_success();
    scene.await_advice(1, "no_quorum", "delete the file expected_votes");
    scene.lab.node(1).stop();
    scene.lab.node(1).shell("rm /var/lib/corosync/expected_votes");
    scene.lab.node(1).restart();
}

fn expect_too_many(scene: &mut Scene) {
    scene.start_all();
    let advice = scene.await_advice(1, "no_quorum", "quorum.expected_votes to 3 ");
    scene.change_all(options("expected_votes: 3"));
    scene.lab.node(1).shell(quoted(&advice)[0]);
}

fn start_without_address(scene: &mut Scene) {
    scene.lab.start(&[1, 2], Evensong);
    scene.shell("ip address delete 10.88.0.3/24 dev eth0");
    scene.lab.start(&[3], Evensong);
    scene.await_advice(3, "no_quorum", "the local fault below");
    scene.await_advice(3, "local_link", "has the node's address");
    scene.shell("ip address add 10.88.0.3/24 dev eth0");
}

#[rustfmt::skip]
pub static CASES: &[Case] = &[
    Case {
        name: "peer and arbiter down", tier: Tier::Always, nodes: 2, config: || with_device(""),
        steps: |scene| { lose_all_but(scene, &[2]); regain_quorum(scene, "corosync-quorumtool -v 2 -n 2", 3) },
    },
    Case {
        name: "wait_for_all and two of three", tier: Tier::Always, config: || options("wait_for_all: 1"),
        steps: |scene| { start_only(scene, &[1, 2]); regain_quorum(scene, CANCEL_WAIT, 3) }, ..CASE
    },
    Case {
        name: "one of three", tier: Tier::Always,
        steps: |scene| { lose_all_but(scene, &[1]); regain_quorum(scene, "corosync-quorumtool -e 1", 3) }, ..CASE
    },
    Case {
        name: "two of three and an arbiter that is down", config: || with_device(""),
        steps: |scene| { lose_all_but(scene, &[1, 2]); regain_quorum(scene, "corosync-quorumtool -e 2", 4) }, ..CASE
    },
    Case {
        name: "tracked votes", config: || options("expected_votes_tracking: 1"),
        steps: |scene| { lose_all_but(scene, &[1]); regain_quorum(scene, "corosync-quorumtool -v 2 -n 1", 3) }, ..CASE
    },
    Case {
        name: "allow_downscale", config: || options("allow_downscale: 1"),
        steps: |scene| { start_only(scene, &[1]); regain_quorum(scene, "corosync-quorumtool -v 2 -n 1", 3) }, ..CASE
    },
    Case {
        name: "unequal votes", config: || udpu().votes(3, 3),
        steps: |scene| { lose_all_but(scene, &[1, 2]); regain_quorum(scene, "corosync-quorumtool -e 2", 5) }, ..CASE
    },
    Case {
        name: "loser of a tie", nodes: 2, config: || options("auto_tie_breaker: 1"),
        steps: |scene| { lose_all_but(scene, &[2]); regain_quorum(scene, "corosync-quorumtool -e 1", 2) }, ..CASE
    },
    Case {
        name: "two_node after a start", nodes: 2, config: || options("two_node: 1"),
        steps: |scene| { start_only(scene, &[1]); regain_quorum(scene, CANCEL_WAIT, 2) }, ..CASE
    },
    Case {
        name: "wait_for_all and last_man_standing", config: || options("wait_for_all: 1\nlast_man_standing: 1"),
        steps: |scene| { start_only(scene, &[1]); regain_quorum(scene, "corosync-quorumtool -e 1", 3) }, ..CASE
    },
    Case {
        name: "wait_for_all and an arbiter that is down", nodes: 2, config: || with_device("wait_for_all: 1"),
        steps: |scene| { start_only(scene, &[1, 2]); regain_quorum(scene, CANCEL_WAIT, 3) }, ..CASE
    },
    Case {
        name: "wait_for_all without peer and arbiter", nodes: 2, config: || with_device("wait_for_all: 1"),
        steps: |scene| {
            start_only(scene, &[1]);
            regain_quorum(scene, &format!("corosync-quorumtool -v 2 -n 1 && {CANCEL_WAIT}"), 3);
        },
        ..CASE
    },
    Case {
        name: "tracked votes of removed nodes", config: || options("expected_votes_tracking: 1"),
        steps: remove_tracked_nodes, ..CASE
    },
    Case { name: "expected_votes too high", config: || options("expected_votes: 7"), steps: expect_too_many, ..CASE },
    Case { name: "start without an address", steps: start_without_address, ..CASE },
];
