//! Runs dlm_controld, sbd and corosync-notifyd on evensong.

use std::fs::File;
use std::thread::sleep;
use std::time::{Duration, Instant};

use c_tests::lab::Engine;
use c_tests::observer::Observer;
use c_tests::{Program, Running};
use nix::sys::signal::Signal;

use crate::{
    assert_evensong_libraries, await_output, cluster, default_timers, installed, program, quorum, serve, shown, TIMEOUT,
};

/// A script that imitates the DLM kernel module with plain files: a directory for its settings, and devices that can be
/// opened but never produce an event. With it, dlm_controld can do everything except create a lockspace.
const MODULE: &str = r#"set -e
mount -t tmpfs module /sys/kernel
settings=/sys/kernel/config/dlm/cluster
for node in 1 2 3; do
    mkdir -p $settings/comms/$node $settings/spaces
    touch $settings/comms/$node/nodeid $settings/comms/$node/addr $settings/comms/$node/mark $settings/comms/$node/local
done
touch $settings/cluster_name $settings/recover_callbacks $settings/protocol $settings/mark
printf '  2 %s\n' dlm-control dlm-monitor dlm_plock >/run/misc
mount --bind /run/misc /proc/misc
mkdir -p /run/dev/misc
for name in null zero random urandom; do touch /run/dev/$name; mount --bind /dev/$name /run/dev/$name; done
for name in pts shm; do mkdir /run/dev/$name; mount --bind /dev/$name /run/dev/$name; done
for name in dlm-control dlm-monitor dlm_plock; do
    touch /run/dev/misc/$name; mount --bind /dev/pts/ptmx /run/dev/misc/$name
done
mount --rbind /run/dev /dev"#;

#[test]
fn dlm_controld_reports_which_node_left_and_why() {
    if !installed(&["dlm_controld", "dlm_tool"]) {
        return;
    }
    let Some(lab) = cluster(Engine::Evensong, 3, 3, quorum("")) else { return };
    let start = |number| {
        lab.node(number).shell(MODULE);
        serve(&lab, number, "dlm_controld -D --enable_fencing 0")
    };
    let mut running = [1, 2, 3].map(start);
    // `dlm_tool status` prints two ring sequence numbers: one from the quorum service, and one from cpg.
    let ring = |text: &str| {
        let mut numbers = text.split("ring seq ").nth(1).expect("a ring sequence number").split(' ').map(str::to_owned);
        (numbers.next(), numbers.next())
    };
    let agree = |nodes: &[&str]| {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let text = await_output(&lab, 1, "dlm_tool status", nodes);
            let (quorum, group) = ring(&text);
            if quorum == group {
                return;
            }
            assert!(Instant::now() < deadline, "quorum and cpg name different rings: {text}");
        }
    };
    agree(&["quorate 1", "node 1 M", "node 2 M", "node 3 M"]);
    assert_evensong_libraries(&lab, 1);
    let log = "dlm_tool dump";
    await_output(&lab, 1, log, &["set_configfs_node 3 10.88.0.3 local 0"]);
    running[2].signal(Signal::SIGTERM);
    await_output(&lab, 1, log, &["left reason nodedown 0 procdown 0 leave 1"]);
    lab.node(2).kill();
    await_output(&lab, 1, log, &["left reason nodedown 1 procdown 0 leave 0"]);
    agree(&["node 1 M"]);
    assert!(running[1].wait_within(TIMEOUT).is_some(), "dlm_controld did not exit with its daemon");
}

/// Nodes 2 and 3 share a datastore that stalls for longer than the failure timeout. dlm_controld kills a node that
/// leaves and returns. It may do so to node 1, which has formed a ring of its own meanwhile, but not to the other two.
#[test]
#[ignore = "takes a minute: make test-stack"]
fn dlm_controld_keeps_two_machines_that_pause_together() {
    if !installed(&["dlm_controld", "dlm_tool"]) {
        return;
    }
    // Ten runs, five at a time.
    for _ in 0..2 {
        std::thread::scope(|scope| {
            for _ in 0..5 {
                scope.spawn(pause_two_machines_under_dlm);
            }
        });
    }
}

fn pause_two_machines_under_dlm() {
    let Some(lab) = cluster(Engine::Evensong, 3, 3, default_timers(quorum(""), None)) else { return };
    let _running = [1, 2, 3].map(|number| {
        lab.node(number).shell(MODULE);
        serve(&lab, number, "dlm_controld -D --enable_fencing 0")
    });
    for number in [1, 2, 3] {
        await_output(&lab, number, "dlm_tool status", &["quorate 1", "node 1 M", "node 2 M", "node 3 M"]);
    }
    let mut observers = [2, 3].map(|number| Observer::start(lab.node(number)));
    lab.wait_until("the clients run", || observers.iter_mut().all(|one| one.history().has_members(&[1, 2, 3])));

    lab.node(2).signal_all(Signal::SIGSTOP);
    lab.node(3).signal_all(Signal::SIGSTOP);
    sleep(Duration::from_secs(12));
    lab.node(2).signal_all(Signal::SIGCONT);
    sleep(Duration::from_millis(700));
    lab.node(3).signal_all(Signal::SIGCONT);
    // This is longer than the failure timeout, so every removal has happened by then.
    sleep(Duration::from_secs(12));

    for observer in &mut observers {
        let history = observer.history();
        let are_together = history.views.iter().all(|view| view.members.contains(&2) && view.members.contains(&3));
        assert!(are_together, "{}", lab.log_tails());
    }
    for number in [2, 3] {
        await_output(&lab, number, "dlm_tool status", &["quorate 1", "node 2 M", "node 3 M"]);
    }
}

/// A loop device that all nodes share. The kernel detaches it when its last user has closed it.
struct Disk {
    device: String,
    _open: File,
}

impl Disk {
    fn new(image: &File) -> Option<Disk> {
        use std::os::fd::AsRawFd;
        let image = format!("/proc/{}/fd/{}", std::process::id(), image.as_raw_fd());
        let made = Program::new("losetup").args(["-f", "--show", &image]).run();
        let device = made.stdout.trim().to_owned();
        if made.code() != Some(0) {
            crate::missing(&format!("no loop device: {}", made.stderr));
            return None;
        }
        let open = File::open(&device).unwrap_or_else(|e| panic!("{device}: {e}"));
        Program::new("losetup").args(["-d", &device]).run().expect_success();
        Some(Disk { device, _open: open })
    }
}

#[test]
fn sbd_watches_the_cluster_and_obeys_a_poison_pill() {
    if !installed(&["sbd", "losetup"]) {
        return;
    }
    let image = tempfile::tempfile().expect("a temporary file");
    image.set_len(8 << 20).expect("space for the image");
    let Some(disk) = Disk::new(&image) else { return };
    let Some(lab) = cluster(Engine::Evensong, 3, 3, quorum("")) else { return };
    let disk = &disk.device;
    program(&lab, 1, &format!("sbd -d {disk} create")).run().expect_success();
    // Giving `-W` twice disables the watchdog.
    let start = |number| serve(&lab, number, &format!("sbd -d {disk} -W -W -P -D -p /run/sbd.pid watch"));
    let _running: Vec<Running> = (1..=3).map(start).collect();
    await_output(&lab, 1, &format!("sbd -d {disk} list"), &["node1 clear", "node2 clear", "node3 clear"]);
    await_output(
        &lab,
        1,
        "/usr/sbin/corosync-cpgtool -e",
        &["sbd:cluster", "1 (10.88.0.1)", "2 (10.88.0.2)", "3 (10.88.0.3)"],
    );
    assert_evensong_libraries(&lab, 1);
    // sbd clears its slot once more when it begins to watch, which can erase the reset message. So the message is
    // repeated until it takes effect. Node 2 then reboots, which in the lab ends all its processes.
    let _sender = serve(&lab, 1, &format!("sh -c 'while :; do timeout 2 sbd -d {disk} message node2 reset; done'"));
    await_output(&lab, 1, "/usr/sbin/corosync-quorumtool -s", &["Nodes: 2", "Quorate: Yes"]);
}

#[test]
fn notifyd_reports_quorum_nodes_and_clients() {
    if !installed(&["corosync-notifyd"]) {
        return;
    }
    let Some(lab) = cluster(Engine::Evensong, 3, 3, quorum("")) else { return };
    let notifyd = serve(&lab, 1, "/usr/sbin/corosync-notifyd -f -o -l");
    let await_event = |what: &str| {
        let deadline = Instant::now() + TIMEOUT;
        while !notifyd.stderr_text().contains(what) {
            assert!(Instant::now() < deadline, "no {what:?}:\n{}", notifyd.stderr_text());
            std::thread::sleep(Duration::from_millis(20));
        }
    };
    await_event("node1[1] is now quorate");
    assert_evensong_libraries(&lab, 1);
    assert!(shown(&lab, 1, "/usr/sbin/corosync-quorumtool -s").contains("Quorate: Yes"));
    await_event(".corosync-quorum is now connected to corosync");
    await_event(".corosync-quorum is now disconnected from corosync");
    lab.node(3).kill();
    await_event("node3[3] ip:10.88.0.3 left");
    lab.node(3).restart();
    await_event("node3[3] ip:10.88.0.3 joined");
    lab.node(2).kill();
    lab.node(3).kill();
    await_event("node1[1] has lost quorum");
}
