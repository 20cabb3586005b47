//! Tests the lab itself (`tools/lab`), the harness that runs a cluster in namespaces on one host. Each node is isolated
//! like a machine of its own, partitions take effect, and nothing is left behind.

use std::path::Path;
use std::time::{Duration, Instant};

use c_tests::lab::{Config, Engine, Group, Lab};
use c_tests::Program;

#[test]
fn nodes_form_a_ring_split_and_merge() {
    let Some(lab) = Lab::new(3) else { return };
    lab.start(&[1, 2, 3], Engine::Evensong);
    let ring = lab.wait_for_ring(&[1, 2, 3]);
    lab.split(&[&[1], &[2, 3]]);
    lab.wait_for_ring(&[1]);
    lab.wait_for_ring(&[2, 3]);
    lab.heal();
    assert!(lab.wait_for_ring(&[1, 2, 3]) > ring);
}

#[test]
fn settle_also_waits_for_a_member_that_was_paused() {
    let Some(lab) = Lab::new(3) else { return };
    lab.configure(Config::default().short_timeouts());
    lab.form(&[Engine::Evensong; 3]);
    let mut group = Group::join(&lab, "talk", &[1, 2, 3]);
    lab.node(3).pause();
    group.wait_for_members(&[0, 1]);
    let paused = nix::unistd::Pid::from_raw(lab.node(3).pid() as i32);
    let resumes = std::thread::spawn(move || {
        std::thread::sleep(Duration::from_millis(300));
        nix::sys::signal::kill(paused, nix::sys::signal::Signal::SIGCONT)
    });
    group.settle(&[0, 1, 2]);
    assert_eq!(resumes.join().expect("the thread does not panic"), Ok(()));
    group.check();
}

#[test]
fn a_node_is_isolated_and_ends_with_the_lab() {
    let Some(lab) = Lab::new(2) else { return };
    let node = lab.node(2);
    assert_eq!(
        node.shell("hostname; ls /etc/corosync/*.conf; ls /run/lock | wc -l"),
        "node2\n/etc/corosync/corosync.conf\n0\n"
    );
    node.write("/var/lib/evensong/here", "only");
    assert!(!Path::new("/var/lib/evensong/here").exists());
    lab.node(1).shell("ping -c 1 -W 5 node2 || [ ! -x /bin/ping ]");
    let mut child = node.program("sleep").arg("1000").spawn();
    // The pid that the node's process 1 has on the host.
    let first = node.init_pid();
    assert!(child.ended().is_none());
    drop(lab);
    assert!(child.wait_within(Duration::from_secs(60)).is_some(), "a program outlived its node");
    wait_until_gone(first);
}

#[test]
fn a_killed_test_leaves_nothing() {
    let Some(lab) = Lab::new(1) else { return };
    drop(lab);
    let this = std::env::current_exe().expect("the path of this test binary");
    let mut other = Program::new(this).args(["--ignored", "--exact", "held", "--nocapture"]).spawn();
    let line = std::iter::from_fn(|| other.line()).find_map(|line| Some(line.split_once("first ")?.1.to_owned()));
    let first = line.and_then(|line| line.parse().ok()).expect("a process id");
    assert!(Path::new(&format!("/proc/{first}")).exists());
    other.signal(nix::sys::signal::Signal::SIGKILL);
    wait_until_gone(first);
}

/// The child process of `a_killed_test_leaves_nothing`. It creates a lab of one node, prints the pid that the node's
/// process 1 has on the host, and keeps the lab until it is killed.
#[test]
#[ignore = "runs as a child process of a_killed_test_leaves_nothing"]
fn held() {
    let Some(lab) = Lab::new(1) else { return };
    println!("first {}", lab.node(1).init_pid());
    std::thread::sleep(Duration::from_secs(60));
}

fn wait_until_gone(pid: u32) {
    let deadline = Instant::now() + Duration::from_secs(60);
    // A zombie keeps its `/proc` entry, but has no root directory.
    while Path::new(&format!("/proc/{pid}/root")).join("etc").exists() {
        assert!(Instant::now() < deadline, "process {pid} is still there");
        std::thread::sleep(Duration::from_millis(5));
    }
}

#[test]
fn corosync_runs_in_a_lab() {
    let Some(lab) = Lab::new(2).filter(|_| Engine::Corosync.is_available()) else { return };
    lab.start(&[1, 2], Engine::Corosync);
    lab.wait_for_ring(&[1, 2]);
    lab.node(1).kill();
    lab.wait_for_ring(&[2]);
    let (status, _took) = lab.node(2).stop();
    assert!(status.success(), "{status}");
}
