//! Diagnostics for a ring whose members differ in their configuration or version, and the shell completion of cmap
//! keys.

use std::time::{Duration, Instant};

use c_tests::lab::Engine::{Corosync, Evensong};
use c_tests::lab::Lab;
use c_tests::{stage, Program};
use serde_json::{json, Value};

use crate::scene::{knet, udpu, Scene, FILE};

#[test]
fn a_reload_names_the_members_on_which_it_failed() {
    let Some(scene) = Scene::form(knet()) else { return };
    let done = scene.reload();
    assert_eq!((&*done.expect_success().stdout, &*done.stderr), ("Reloading corosync.conf...\nDone\n", ""));
    scene.edit("token: 2000", "token: \u{1b}[2J");
    let done = scene.reload();
    assert!(done.code() == Some(7) && !done.stdout.contains("Done") && !done.stderr.contains('\u{1b}'), "{done:?}");
    assert!(done.stderr.contains("node3 keeps its previous configuration: /etc/corosync/corosync.conf:5"), "{done:?}");
    scene.lab.node(1).shell(&format!("rm {FILE}"));
    let cfgtool = scene.lab.node(1).program(stage::usr().join("sbin/corosync-cfgtool"));
    let outcome: Value = serde_json::from_str(&cfgtool.args(["-R", "--json"]).run().stdout).expect("JSON");
    let failed = outcome["failed"].as_array().into_iter().flatten().map(|failure| &failure["node"]);
    assert!(outcome["done"] == false && failed.eq(&[json!(1), json!(3)]), "{outcome}");
    scene.restore_files();
    scene.reload().expect_success();
}

/// The daemon exits within moments of its first packets, which must not count as a node that runs but is unreachable.
#[test]
fn a_start_with_an_old_config_version_is_never_blamed_on_the_network() {
    for config in [knet(), udpu()] {
        let Some(scene) = Scene::form(config.totem("config_version: 2")) else { return };
        scene.await_health("before the fault");
        let (lab, third) = (&scene.lab, scene.lab.node(3));
        third.stop();
        scene.edit("config_version: 2", "config_version: 1");
        let logged = [1, 2].map(|node| lab.node(node).log().len());
        for _ in 0..2 {
            third.launch(Evensong);
            third.ends();
            third.wait_for_log("Received config version (2) is different than my config version (1)");
            // The first second is left for the members to exchange their findings. Later, all evidence that the
            // daemon ran expires.
            let ended = Instant::now();
            while ended.elapsed() < Duration::from_secs(8) {
                std::thread::sleep(Duration::from_secs(1));
                for problems in scene.problems(&[1, 2], false) {
                    let faults = problems.iter().filter(|problem| problem["kind"] != "paused");
                    assert_eq!(Vec::from_iter(faults.map(|it| &it["kind"])), ["outdated"], "{problems:#?}");
                }
            }
        }
        for (node, before) in [1, 2].into_iter().zip(logged) {
            let log = lab.node(node).log().split_off(before);
            assert!(log.contains("its config_version is 1, not 2") && !log.contains("firewall"), "{log}");
        }
    }
}

/// The version must identify the build, and not only the release.
#[test]
fn status_shows_each_build_and_what_is_unknown() {
    let version = Program::new(stage::usr().join("bin/evensong")).arg("--version").run().stdout;
    let version = version.trim().strip_prefix("evensong ").expect("a version");
    assert!(!version.starts_with("0.1.") && version.contains('+') == stage::root().join(".git").exists(), "{version}");
    assert!(Program::new(stage::daemon()).arg("-v").run().stdout.contains(&format!("evensong {version},")));
    let Some(scene) = Scene::new(3, udpu()).filter(|_| Corosync.is_available()) else { return };
    scene.lab.form(&[Evensong, Evensong, Corosync]);
    assert!(scene.lab.node(1).log().contains(&format!("Evensong {version} ")));
    let expected = format!(
        "\nVersion   corosync on node3\n          evensong {version} on node1, node2\n\
         Unknown   settings, reloads, clients and next start on node3\n"
    );
    scene.await_ok("the versions", |scene| {
        let shown = scene.evensong(2, "status").stdout;
        shown.contains(&expected).then_some(()).ok_or(shown)
    });
    assert!(scene.evensong(1, "metrics").stdout.contains(&format!("evensong_build_info{{version=\"{version}\"}} 1\n")));
    let done = scene.reload();
    assert_eq!(done.expect_success().stderr, "The result on node3 is unknown: it runs corosync; see its log\n");
}

/// Guards against `corosync -t` passing without a configuration file.
#[test]
fn the_configuration_check_fails_where_the_systemd_unit_would() {
    let Some(lab) = Lab::new(1) else { return };
    lab.node(1).shell(&format!("rm {FILE}"));
    let check = |name: &str| lab.node(1).program(stage::usr().join("sbin").join(name)).arg("-t").run();
    let done = check("corosync");
    assert!(done.code() == Some(8) && done.stderr.contains(FILE), "{done:?}");
    assert!(check("evensongd").expect_success().stderr.contains("running a single node"));
}

#[test]
fn bash_completes_keys() {
    let Some(lab) = Lab::new(1) else { return };
    lab.start(&[1], Evensong);
    let script = r#". "$0/share/bash-completion/completions/$1"; PATH=$0/sbin:$PATH; COMP_WORDS=("$@") COMP_CWORD=$(($# - 1))
        $(complete -p "$1" | sed 's/.*-F \([^ ]*\).*/\1/') "$1" "${@: -1}" "${@: -2:1}"; echo "${COMPREPLY[@]}""#;
    for (typed, completed) in
        [("-g totem.tra", "totem.transport"), ("-m stats stats.window.b", "stats.window.bytes"), ("--qui", "--quiet")]
    {
        let bash = lab.node(1).program("bash").args(["-c", script]).arg(stage::usr()).arg("corosync-cmapctl");
        assert_eq!(bash.args(typed.split(' ')).run().stdout.trim_end(), completed);
    }
}

/// Node 1 has the id that a daemon without a file would take. Node 2 has run only corosync or an earlier release.
#[test]
fn a_member_that_has_lost_its_file_does_not_start_as_a_cluster_of_its_own() {
    let Some(scene) = Scene::form(udpu()) else { return };
    for (number, mark) in [(1, "/cluster"), (2, "/ringid_2")] {
        let node = scene.lab.node(number);
        node.stop();
        node.shell(&format!("rm {FILE}"));
        if number == 2 {
            node.shell("rm /var/lib/*/cluster");
        }
        for (name, reason) in [("corosync", "does not exist"), ("evensongd", mark)] {
            for option in ["-f", "-t"] {
                let done = node.program(stage::usr().join("sbin").join(name)).arg(option).run();
                let is_explained = done.stderr.contains(reason) && done.stderr.contains("single_node: yes");
                assert!(done.code() == Some(8) && is_explained, "{name} {option}: {done:?}");
            }
        }
        node.write(FILE, "evensong {\nsingle_node: yes\n}\n");
        node.restart();
    }
}
