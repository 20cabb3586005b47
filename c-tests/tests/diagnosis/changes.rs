//! The advice for changes of the configuration that a reload refuses, that need a restart, or that have reached only
//! some nodes.

use c_tests::lab::Config;
use c_tests::lab::Engine::Evensong;
use nix::sys::signal::Signal;

use crate::case::{Case, Tier, CASE};
use crate::scene::{knet, one_link, udpu, Scene, FILE};

/// A file for one node on the loopback address, like the example with which Debian starts the daemon.
const EXAMPLE: &str = "totem {\nversion: 2\ncluster_name: debian\n}\nsystem {\nsched_rr: no\n}\n\
                       logging {\nto_stderr: yes\nto_syslog: no\n}\nquorum {\nprovider: corosync_votequorum\n}\n\
                       nodelist {\nnode {\nname: node1\nnodeid: 1\nring0_addr: 127.0.0.1\n}\n}\n";

fn restart(scene: &Scene, node: usize) {
    scene.lab.node(node).stop();
    scene.lab.node(node).restart();
}

fn write_all(scene: &Scene, text: &str) {
    scene.lab.nodes().iter().for_each(|node| node.write(FILE, text));
}

/// Writes the correct file to all nodes, with `from` replaced by `to`.
fn edit_all(scene: &Scene, from: &str, to: &str) {
    let text = scene.config.text(scene.numbers().len());
    assert!(text.contains(from), "{from}");
    write_all(scene, &text.replace(from, to));
}

/// Requests a reload on `node`. The refusal, and then status as its only problem, must name this `remedy`.
fn expect_refusal(scene: &Scene, node: usize, remedy: &str) {
    let done = scene.reload_on(node);
    assert!(done.code() == Some(7) && done.stderr.contains(&format!("({remedy}")), "{done:?}");
    let problem = scene.await_only(node, "file_changed", "The last reload failed");
    assert!(problem["advice"].as_str().is_some_and(|advice| advice.contains(remedy)), "{problem}");
}

/// The example has the id of node 1 but another address. Node 2 also gets another id.
fn replace_example(scene: &mut Scene) {
    write_all(scene, EXAMPLE);
    scene.lab.start(&[1, 2], Evensong);
    scene.await_health("with the example");
    scene.restore_files();
    // A single node checks its file only on request, and that first request must already show the change.
    std::thread::sleep(std::time::Duration::from_millis(200));
    let metrics = scene.evensong(1, "metrics").stdout;
    assert!(metrics.contains("kind=\"file_changed\""), "{metrics}");
    let status = scene.evensong(2, "status").stdout;
    assert!(status.contains("restart the daemon"), "{status}");
    for node in [1, 2] {
        scene.await_only(node, "file_changed", "restart the daemon");
        expect_refusal(scene, node, "restart the daemon");
        restart(scene, node);
    }
}

fn add_file(scene: &mut Scene) {
    scene.lab.node(1).shell(&format!("rm {FILE}"));
    scene.lab.start(&[1, 2], Evensong);
    scene.restore_files();
    scene.await_only(1, "file_changed", "restart the daemon");
    expect_refusal(scene, 1, "restart the daemon");
    restart(scene, 1);
}

fn add_second_node(scene: &mut Scene) {
    scene.lab.configure_node(1, &scene.config.clone().members(&[1]));
    scene.lab.start(&[1, 2], Evensong);
    scene.restore_files();
    scene.await_only(1, "file_changed", "run corosync-cfgtool -R");
    scene.reload().expect_success();
}

fn readdress_knet(scene: &mut Scene) {
    scene.start_all();
    edit_all(scene, "10.88.0.", "10.88.1.");
    expect_refusal(scene, 1, "add the new addresses as another link");
    for links in [&[0, 1][..], &[1]] {
        scene.change_all(one_link().links(links));
        scene.reload().expect_success();
        scene.lab.wait_for_links();
    }
}

fn readdress_udpu(scene: &mut Scene) {
    scene.start_all();
    scene.shell("ip address add 10.88.0.33/24 dev eth0");
    edit_all(scene, "10.88.0.3", "10.88.0.33");
    expect_refusal(scene, 1, "stop that node, remove it and reload");
    scene.lab.node(3).stop();
    scene.lab.reload(udpu().members(&[1, 2]));
    edit_all(scene, "10.88.0.3", "10.88.0.33");
    scene.reload().expect_success();
    scene.lab.node(3).restart();
}

fn use_unknown_name(scene: &mut Scene) {
    scene.start_all();
    scene.edit("ring1_addr: 10.88.1.1", "ring1_addr: second");
    expect_refusal(scene, 3, "add the new name to /etc/hosts");
    scene.shell("echo '10.88.1.1 second' >> /etc/hosts");
    scene.reload().expect_success();
}

fn change_id(scene: &mut Scene) {
    scene.start_all();
    scene.change_all(udpu().id(3, 7));
    scene.await_advice(1, "file_changed", "stop the daemon on node3 before the reload");
    scene.lab.node(3).signal(Signal::SIGHUP);
    scene.lab.node(3).wait_for_log("from 3 to 7 (restart the daemon)");
    scene.lab.node(3).stop();
    scene.reload().expect_success();
    scene.lab.node(3).restart();
}

fn readdress_stopped_node(scene: &mut Scene) {
    scene.start_all();
    scene.lab.node(3).stop();
    scene.shell("ip address add 10.88.0.33/24 dev eth0");
    edit_all(scene, "10.88.0.3", "10.88.0.33");
    let done = scene.reload_on(1);
    assert!(done.code() == Some(7) && done.stderr.contains("(remove the stopped node"), "{done:?}");
    scene.await_advice(1, "file_changed", "remove the stopped node");
    scene.lab.reload(one_link().members(&[1, 2]));
    edit_all(scene, "10.88.0.3", "10.88.0.33");
    scene.reload().expect_success();
    scene.lab.node(3).restart();
}

fn move_link_by_restarts(scene: &mut Scene) {
    scene.start_all();
    for node in scene.lab.nodes() {
        node.shell(&format!("ip address add 10.77.1.{}/24 dev eth1", node.number()));
    }
    edit_all(scene, "10.88.1.", "10.77.1.");
    for (node, pending) in [(3, "node1, node2 have yet to restart"), (1, "node2 has yet to restart")] {
        restart(scene, node);
        for viewer in [2, 3] {
            let problem = scene.await_only(viewer, "file_changed", pending);
            assert!(problem["what"].as_str().is_some_and(|what| what.contains("different addresses for link 1")));
        }
    }
    restart(scene, 2);
}

fn swap_ids(scene: &mut Scene) {
    scene.start_all();
    scene.change_all(udpu().id(2, 3).id(3, 2));
    scene.await_ok("the difference without a remedy", |scene| {
        let problems = scene.problems(&[1], false).remove(0);
        let is_unclear = |it: &serde_json::Value| {
            it["advice"] == ""
                && it["what"].as_str().is_some_and(|what| what.contains("the purpose of that is unclear"))
        };
        if problems.is_empty() || !problems.iter().all(is_unclear) {
            return Err(format!("{problems:#?}"));
        }
        Ok(())
    });
    scene.change_all(udpu());
}

fn misspell_user(scene: &mut Scene) {
    const GRANTS: &str = "/etc/corosync/uidgid.d/users";
    let node = scene.lab.node(3);
    node.shell("mkdir -p /etc/corosync/uidgid.d");
    node.write(GRANTS, "uidgid {\nuid: 4001\n}\n");
    scene.start_all();
    node.write(GRANTS, "uidgid {\nuid: 4001\nuid: no-such-user\n}\n");
    let done = scene.reload_on(3);
    assert!(done.code() == Some(7) && done.stderr.contains("uidgid.d/users:3"), "{done:?}");
    assert!(node.tool("corosync-cmapctl uidgid.").contains("uidgid.config.uid.4001"));
    scene.await_only(1, "file_changed", "correct the errors that corosync -t lists");
    let test = node.program(c_tests::stage::usr().join("sbin/corosync")).arg("-t").run();
    assert!(test.stderr.contains("uidgid.d/users:3"), "{test:?}");
    node.write(GRANTS, "uidgid {\nuid: 4001\nuid: 4002\n}\n");
    scene.reload().expect_success();
}

fn change_port(scene: &mut Scene) {
    scene.start_all();
    let moved = knet().interface(1, "mcastport: 5410");
    scene.change_all(moved.clone());
    scene.reload().expect_success();
    scene.note_shown(&scene.lab.node(1).wait_for_log("cannot be changed on an existing link"));
    scene.lab.reload(one_link());
    scene.lab.reload(moved);
    scene.lab.wait_for_links();
    assert!(scene.lab.node(1).shell("ss -uln").contains(":5410"));
}

/// The text of a file without a nodelist, with this line in its `totem` section.
fn without_nodelist(line: &str) -> String {
    let config = udpu().transport("udp").totem(line).interface(0, "bindnetaddr: 10.88.0.0");
    let text = config.section("quorum {\nexpected_votes: 3\n}").text(3);
    text.split("nodelist {").next().unwrap_or_default().to_owned()
}

fn start_without_nodelist(scene: &Scene) {
    for node in scene.lab.nodes() {
        node.write(FILE, without_nodelist(&format!("nodeid: {}", node.number())));
    }
    scene.start_all();
}

fn add_nodelist(scene: &mut Scene) {
    start_without_nodelist(scene);
    scene.change_all(udpu().transport("udp"));
    expect_refusal(scene, 1, "restart the daemon");
    (1..=3).for_each(|node| restart(scene, node));
}

fn forget_node(scene: &mut Scene) {
    start_without_nodelist(scene);
    scene.lab.node(3).stop();
    scene.advice = scene.await_advice(1, "stopped", "gone for good");
    scene.run_advised(1, "corosync-cfgtool");
}

/// Puts `config` on all nodes, and applies it to one after the other. Meanwhile the nodes that have yet to apply it
/// must list just that as their problem `kind`, and must not be advised to undo the change on the other nodes.
fn roll_out(scene: &mut Scene, config: Config, (kind, remedy): (&str, &str), apply: fn(&Scene, usize)) {
    scene.change_all(config);
    scene.await_only(3, kind, remedy);
    apply(scene, 1);
    let problem = scene.await_only(3, kind, "As a result");
    assert_eq!(problem["nodes"], serde_json::json!([2, 3]), "{problem}");
    assert!(problem["advice"].as_str().is_some_and(|advice| advice.contains(remedy)), "{problem}");
    apply(scene, 2);
    apply(scene, 3);
}

/// cmap shows the new value after a reload, but votequorum does not use it.
fn roll_out_wait_for_all(scene: &mut Scene) {
    scene.start_all();
    let config = udpu().section("quorum {\nwait_for_all: 1\n}");
    scene.lab.reload(config.clone());
    roll_out(scene, config, ("file_changed", "restart each daemon"), restart);
    scene.await_health("after the rollout");
    assert!(scene.lab.node(3).tool("corosync-quorumtool -s").contains("WaitForAll"));
}

fn roll_out_token(scene: &mut Scene) {
    scene.start_all();
    let reload = |scene: &Scene, node| scene.lab.node(node).signal(Signal::SIGHUP);
    roll_out(scene, udpu().token(2500), ("file_changed", "run corosync-cfgtool -R"), reload);
}

fn roll_out_transport(scene: &mut Scene) {
    scene.start_all();
    roll_out(scene, udpu().knet(), ("file_changed", "restart each daemon"), restart);
}

/// Copying the key from a member would change nothing, because all files are the same.
fn restart_with_new_key(scene: &mut Scene) {
    scene.start_all();
    scene.change_all(knet().key(9));
    restart(scene, 3);
    let problem = scene.await_only(1, "key_changed", "packets fail authentication");
    scene.advice = problem["advice"].as_str().unwrap_or_default().to_owned();
    scene.run_advised(1, "corosync-cfgtool");
}

/// The broken file also explains the node's older version, and that its next start would fail.
fn break_one_file(scene: &mut Scene) {
    scene.start_all();
    scene.change_all(udpu().totem("config_version: 2"));
    scene.edit("token: 2000", "token: soon");
    assert_eq!(scene.reload().code(), Some(7));
    scene.await_only(1, "reload_failed", "The next start would fail too");
    scene.advice = scene.await_advice(1, "reload_failed", "Repair the file");
    scene.restore_files();
    scene.run_advised(3, "corosync-cfgtool");
}

/// Neither of two nodes can tell which has the wrong key.
fn differ_in_a_pair(scene: &mut Scene) {
    scene.lab.configure_node(1, &one_link().key(9));
    scene.lab.start(&[1, 2], Evensong);
    scene.await_advice(1, "wrong_key", "If node1 is the one that has changed");
    scene.restore_files();
    restart(scene, 1);
}

fn start_with_another_address(scene: &mut Scene) {
    scene.shell("ip address add 10.88.0.33/24 dev eth0");
    scene.edit("10.88.0.3", "10.88.0.33");
    scene.lab.start(&[1, 2, 3], Evensong);
    scene.await_advice(1, "never_seen", "10.88.0.33");
    scene.restart_with(Scene::restore_files);
}

#[rustfmt::skip]
pub static CASES: &[Case] = &[
    Case { name: "example file replaced", tier: Tier::Always, nodes: 2, config: one_link, steps: replace_example },
    Case { name: "rollout of wait_for_all", tier: Tier::Always, steps: roll_out_wait_for_all, ..CASE },
    Case { name: "rollout of a token", steps: roll_out_token, ..CASE },
    Case { name: "rollout of a transport", steps: roll_out_transport, ..CASE },
    Case { name: "restart with a new key", config: knet, steps: restart_with_new_key, ..CASE },
    Case { name: "broken file on one node", config: || udpu().totem("config_version: 1"), steps: break_one_file, ..CASE },
    Case { name: "file added after the start", nodes: 2, steps: add_file, ..CASE },
    Case { name: "second node added", nodes: 2, steps: add_second_node, ..CASE },
    Case { name: "new addresses, knet", config: one_link, steps: readdress_knet, ..CASE },
    Case { name: "new address, udpu", steps: readdress_udpu, ..CASE },
    Case { name: "address replaced by an unknown name", config: knet, steps: use_unknown_name, ..CASE },
    Case { name: "new nodeid", steps: change_id, ..CASE },
    Case { name: "new address of a stopped node", config: one_link, steps: readdress_stopped_node, ..CASE },
    Case { name: "rolling restart to a new subnet", config: knet, steps: move_link_by_restarts, ..CASE },
    Case { name: "swapped ids", steps: swap_ids, ..CASE },
    Case { name: "misspelt user in uidgid.d", tier: Tier::Always, steps: misspell_user, ..CASE },
    Case { name: "new port of a link", config: knet, steps: change_port, ..CASE },
    Case { name: "nodelist added", steps: add_nodelist, ..CASE },
    Case { name: "node gone without a nodelist", steps: forget_node, ..CASE },
    Case { name: "wrong key in a pair", nodes: 2, config: one_link, steps: differ_in_a_pair, ..CASE },
    Case { name: "start with another address", steps: start_with_another_address, ..CASE },
];
