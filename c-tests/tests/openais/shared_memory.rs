//! Clients of openais 0.80.6 and corosync 1, whose IPC uses shared memory: their calls, their faults, and the resources
//! that they leave behind.

use std::fs;
use std::time::Duration;

use c_tests::compile::source;
use c_tests::lab::{Engine, Node};
use c_tests::{compile, Against, Program, Running};

use crate::raw::Pair;
use crate::{client, cluster, eventually};

/// Release and word size.
type Build = (u32, u32);
const OPENAIS: Build = (806, 64);
const COROSYNC: Build = (1410, 64);
/// One build for each combination of shared memory and semaphore type that these releases used.
const ALL: [Build; 4] = [OPENAIS, (1000, 32), (1230, 32), COROSYNC];

/// A client that runs one scenario of `c/openais/scenes.c`.
fn scene(node: &Node, (release, bits): Build, line: &str) -> Program {
    node.program(client("scenes", release, bits)).args(line.split(' '))
}

fn joined(node: &Node, build: Build, line: &str) -> Running {
    let mut running = scene(node, build, line).spawn();
    running.expect_line("joined");
    running
}

/// A summary of the resources that could leak: files, System V objects, and the daemon's waiter threads, descriptors
/// and mappings of client memory.
fn resources(node: &Node) -> String {
    let objects = node.shell("ls /dev/shm /run/evensong; cat /proc/sysvipc/shm /proc/sysvipc/sem");
    let waiters = threads(node).iter().filter(|status| status.contains("ipc-wait")).count();
    let descriptors = fs::read_dir(format!("/proc/{}/fd", node.pid())).expect("the daemon runs").count();
    let maps = fs::read_to_string(format!("/proc/{}/maps", node.pid())).expect("the daemon runs");
    format!("{objects}{waiters} {descriptors} {}", maps.matches("/dev/shm/").count())
}

fn threads(node: &Node) -> Vec<String> {
    let tasks = fs::read_dir(format!("/proc/{}/task", node.pid())).expect("the daemon runs");
    tasks.flatten().filter_map(|task| fs::read_to_string(task.path().join("status")).ok()).collect()
}

/// Waits until no thread of the daemon has run for a while.
fn wait_until_idle(node: &Node) {
    let switches = || threads(node).concat().lines().filter(|line| line.contains("ctxt_switches")).collect::<String>();
    eventually("the daemon sleeps", || {
        let before = (switches(), node.processor_time());
        std::thread::sleep(Duration::from_millis(600));
        (switches(), node.processor_time()) == before
    });
}

fn baseline(node: &Node) -> String {
    wait_until_idle(node);
    resources(node)
}

#[test]
fn queries_zero_copy_size_limits_and_a_change_of_user() {
    let Some(lab) = cluster(1, "") else { return };
    for build in ALL {
        scene(lab.node(1), build, "calls").run().expect_success();
    }
}

#[test]
fn a_faulty_client_loses_only_its_connection_and_leaves_nothing() {
    let Some(lab) = cluster(1, "") else { return };
    let node = lab.node(1);
    let mut bystander = Pair::member(node, 7000);
    let before = baseline(node);
    scene(node, COROSYNC, "truncate-buffer").run().expect_success();
    node.wait_for_log("truncated");
    for build in ALL {
        // The last three kinds of damage truncate the memory. They are skipped for openais, whose System V segment
        // cannot be truncated.
        let damages = (0..if build == OPENAIS { 9 } else { 12 }).map(|how| format!("damage {how}"));
        for line in damages.chain((0..3).map(|how| format!("misname {how}"))) {
            let done = scene(node, build, &line).run();
            assert_eq!(done.code(), Some(0), "{build:?} {line}: {}", done.stderr);
        }
        // Service 3 is refused: openais gets `CS_ERR_NOT_SUPPORTED` (19), and corosync 1 gets `CS_ERR_NOT_EXIST` (12).
        assert_eq!(scene(node, build, "connect 3").run().stdout, if build == OPENAIS { "19\n" } else { "12\n" });
    }
    eventually("nothing is left", || resources(node) == before);
    // Some of the faulty clients sent an empty message, so skip those deliveries.
    assert_eq!(bystander.mcast(10), crate::raw::OK);
    assert_eq!(std::iter::from_fn(|| bystander.events.delivery()).find(|len| *len > 0), Some(10));
}

#[test]
fn a_fault_found_while_busy_polling_closes_the_connection_without_further_input() {
    let Some(lab) = cluster(1, "") else { return };
    for _ in 0..20 {
        scene(lab.node(1), COROSYNC, "stray-byte").run().expect_success();
    }
}

#[test]
fn unauthorized_users_and_clients_on_a_full_file_system_are_refused() {
    let Some(lab) = cluster(1, "") else { return };
    let node = lab.node(1);
    node.shell("mount -t tmpfs -o size=4m,mode=1777 small /dev/shm");
    let mut first = joined(node, COROSYNC, "receive 1");
    // `/dev/shm` has no space for a second client of cpg (service 8).
    // 18 is `CS_ERR_NO_RESOURCES`; 11 below is `CS_ERR_ACCESS`.
    assert_eq!(scene(node, COROSYNC, "connect 8").run().stdout, "18\n");
    assert_eq!(node.shell("ls /dev/shm"), "");
    Pair::member(node, 7000).echo(500_000);
    first.expect_line("received 500000");
    for (release, bits) in [OPENAIS, COROSYNC] {
        node.shell(&format!("install -m 755 '{}' /var/client", client("scenes", release, bits).display()));
        assert_eq!(node.shell("setpriv --reuid 4001 --regid 4001 --clear-groups /var/client connect 8"), "11\n");
    }
}

#[test]
fn idle_clients_cause_no_wakeups_and_kills_leave_nothing() {
    let Some(lab) = cluster(1, "") else { return };
    let node = lab.node(1);
    // An unrelated semaphore set, which the daemon's cleanup must not remove.
    node.shell("ipcmk -S 3");
    let before = baseline(node);
    let mut clients = ALL.map(|build| joined(node, build, "poll"));
    assert_ne!(baseline(node), before);
    clients.iter_mut().for_each(Running::kill);
    eventually("nothing is left of killed clients", || resources(node) == before);
    let clients = ALL.map(|build| joined(node, build, "poll"));
    node.kill();
    node.start(Engine::Evensong);
    for client in clients {
        client.finish().expect_success();
    }
    eventually("nothing is left of a killed daemon", || resources(node) == before);
}

#[test]
fn a_sender_that_lags_gets_try_again_and_loses_nothing() {
    // The client sends without reading its own deliveries until it gets `CS_ERR_TRY_AGAIN`, and then reads them all.
    for nodes in [1, 2] {
        let Some(lab) = cluster(nodes, "") else { return };
        for (build, len) in ALL.into_iter().zip([100_001, 2003, 30_005, 700_007]) {
            scene(lab.node(1), build, &format!("lag {len}")).run().expect_success();
        }
    }
}

#[test]
fn clients_that_never_read_are_disconnected() {
    let Some(lab) = cluster(1, "reader_timeout_ms: 500\nreader_backlog_max: 4M") else { return };
    let stalled = ALL.map(|build| joined(lab.node(1), build, "receive 0"));
    let mut sender = Pair::member(lab.node(1), 7001);
    (0..400).for_each(|_| sender.echo(100_000));
    for client in stalled {
        client.finish().expect_success();
    }
}

#[test]
fn a_message_beyond_the_event_buffer_disconnects_instead_of_leaving_a_gap() {
    let Some(lab) = cluster(1, "") else { return };
    let sender = compile(&source("openais/sender.c"), Against::Staged);
    let send = |size: usize| _ = lab.node(1).client(&sender).args(["g", &size.to_string()]).run().expect_success();
    // Messages at corosync 1's limit are so large that the sender's native library fragments them.
    for (build, largest) in [(OPENAIS, 511_816), (COROSYNC, 1_048_384)] {
        let mut receiver = joined(lab.node(1), build, "receive 1");
        send(largest);
        receiver.expect_line(&format!("received {largest}"));
        send(largest + 1);
        receiver.finish().expect_success();
        lab.node(1).wait_for_log(&format!("exceeds the {largest} bytes"));
    }
}
