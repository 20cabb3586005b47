//! A working ring withstands a removed node, broken state files, invalid frames and stalled disks, and its clients see
//! each change in order. Each test covers a fault that corosync's users have reported.

use std::net::UdpSocket;
use std::os::unix::fs::PermissionsExt;
use std::time::{Duration, Instant};

use c_tests::lab::{address, Config, Engine, Group, Lab};
use c_tests::{stage, Running};
use nix::sys::signal::Signal;

use super::loaded_ring;

/// A node that was removed from the nodelist restarts with its old configuration file.
#[test]
fn a_removed_node_does_not_disturb_the_ring() {
    let Some(lab) = Lab::new(4) else { return };
    lab.configure(Config::default());
    let old = std::fs::read(lab.node(4).path("/etc/corosync/corosync.conf")).expect("the test wrote the file");
    lab.configure(Config::default().members(&[1, 2, 3]));
    lab.node(4).write("/etc/corosync/corosync.conf", old);
    lab.start(&[1, 2, 3], Engine::Evensong);
    let ring = lab.wait_for_ring(&[1, 2, 3]);
    let mut group = Group::join(&lab, "talk", &[1, 2, 3]);
    group.talk(&[0, 1, 2], 300, 0);
    lab.node(4).start(Engine::Evensong);
    lab.wait_for_ring(&[4]);
    group.wait_for_messages(&[0, 1, 2], 3000);
    group.settle(&[0, 1, 2]);
    group.check();
    assert_eq!(lab.wait_for_ring(&[1, 2, 3]), ring);
    // SIGUSR1 makes the daemon log its statistics.
    lab.node(1).signal(Signal::SIGUSR1);
    let line = lab.node(1).wait_for_log("dropped ");
    assert!(!line.contains("dropped 0 from unlisted"), "{line}");
}

/// Damages the file that stores the last ring sequence number, or its file system, in various ways.
#[test]
fn a_broken_state_file_neither_prevents_a_start_nor_repeats_a_ring_id() {
    let Some(lab) = Lab::new(2) else { return };
    lab.configure(Config::default().short_timeouts());
    lab.start(&[1, 2], Engine::Evensong);
    let mut last = lab.wait_for_ring(&[1, 2]);
    let (node, file) = (lab.node(1), "/var/lib/corosync/ringid_1");
    let broken = [
        ": > FILE",
        "printf x > FILE",
        "head -c 1048576 /dev/urandom > FILE",
        "mkdir FILE",
        r"printf '\377\377\377\377\377\377\377\377' > FILE",
        "touch FILE; chmod 777 FILE",
        "mount -t tmpfs -o size=4k tmpfs /var/lib/corosync; head -c 4096 /dev/zero > /var/lib/corosync/full",
        "mount -t tmpfs -o ro tmpfs /var/lib/corosync",
        "true",
    ];
    for command in broken {
        node.kill();
        node.shell("! mountpoint -q /var/lib/corosync || umount /var/lib/corosync");
        node.shell(&format!("rm -rf {file}; {}", command.replace("FILE", file)));
        node.start(Engine::Evensong);
        let ring = lab.wait_for_ring(&[1, 2]);
        assert!(ring > last, "{ring:?} after {last:?}: {command}");
        last = ring;
    }
    let mode = std::fs::metadata(node.path(file)).expect("the daemon has rewritten the file").permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
}

/// Sends truncated frames, and frames whose member counts are too large or overflow when added, to a working ring.
#[test]
fn truncated_and_invalid_frames_do_not_disturb_a_ring() {
    let Some(lab) = Lab::new(3) else { return };
    lab.configure(Config::default());
    lab.start(&[1, 2], Engine::Evensong);
    let ring = lab.wait_for_ring(&[1, 2]);
    let mut group = Group::join(&lab, "talk", &[1, 2]);
    group.talk(&[0, 1], 300, 0);
    let before = lab.node(1).processor_time();
    // Node 3 is in the nodelist, so the daemons parse packets from its address.
    let socket = lab.node(3).within(|| UdpSocket::bind(format!("{}:5405", address(3)))).expect("a free port");
    for frame in frames() {
        let mut invalid = Vec::new();
        // A join (type 3) has two adjacent member counts at offset 17. A commit token (type 4) has its member index and
        // its member count at offset 33. A ring has at most 384 members.
        if let Some(at) = [(3, 17), (4, 33)].into_iter().find_map(|(kind, at)| (frame[3] == kind).then_some(at)) {
            for counts in [[0x8000_0000_u32; 2], [u32::MAX, 1], [385, 0], [0, 385]] {
                let mut frame = frame.clone();
                frame[at..at + 8].copy_from_slice(&counts.map(u32::to_le_bytes).concat());
                invalid.push(frame);
            }
        }
        let truncated = (0..frame.len()).map(|len| frame[..len].to_vec());
        for bytes in truncated.chain(invalid) {
            for number in [1, 2] {
                // A full queue may drop some of the thousands of packets, which does not matter.
                let _sent = socket.send_to(&bytes, format!("{}:5405", address(number)));
            }
        }
    }
    let count = group.stream(0).count();
    group.wait_for_messages(&[0, 1], count + 500);
    group.settle(&[0, 1]);
    group.check();
    assert_eq!(lab.wait_for_ring(&[1, 2]), ring);
    let used = lab.node(1).processor_time() - before;
    assert!(used < Duration::from_secs(10), "the daemon used too much CPU time: {used:?}");
}

/// At least one frame of each type, captured from corosync for the tests of the core crate.
fn frames() -> Vec<Vec<u8>> {
    let directory = stage::root().join("core/tests/frames");
    let mut frames = Vec::new();
    for entry in std::fs::read_dir(directory).expect("the captures").flatten() {
        let name = entry.file_name().to_string_lossy().into_owned();
        if !name.ends_with("-1.hex") && !name.ends_with("-1_of_4.hex") {
            continue;
        }
        let text = std::fs::read_to_string(entry.path()).expect("a text");
        let words = text.lines().filter(|line| !line.starts_with('#')).flat_map(str::split_whitespace);
        frames.push(words.map(|word| u8::from_str_radix(word, 16).expect("a byte")).collect());
    }
    assert!(frames.len() > 10);
    frames
}

/// The log file is a FIFO that is never read, like a stalled disk, and other processes keep every CPU busy.
#[test]
fn a_stalled_log_and_busy_cpus_do_not_stop_the_token() {
    let Some(lab) = Lab::new(2) else { return };
    let logging = "logging {\n  to_logfile: yes\n  logfile: /run/stalled\n  debug: on\n}";
    lab.configure(Config::default().section(logging));
    let mut readers = Vec::new();
    for node in lab.nodes() {
        node.shell("mkfifo /run/stalled");
        // This process opens the FIFO, so that the daemon can write to it, but never reads.
        readers.push(node.program("sh").args(["-c", "exec 3<>/run/stalled; sleep 1000"]).spawn());
    }
    lab.start(&[1, 2], Engine::Evensong);
    let ring = lab.wait_for_ring(&[1, 2]);
    let hogs: Vec<Running> =
        (0..4).map(|_| lab.node(1).program("sh").args(["-c", "while :; do :; done"]).spawn()).collect();
    let mut group = Group::join(&lab, "talk", &[1, 2]);
    group.talk(&[0, 1], 200, 0);
    let until = Instant::now() + Duration::from_secs(4);
    while Instant::now() < until {
        // This connects to the daemons, and every connection makes them log debug lines.
        lab.wait_for_ring(&[1, 2]);
    }
    drop(hogs);
    group.settle(&[0, 1]);
    group.check();
    assert_eq!(lab.wait_for_ring(&[1, 2]), ring);
}

/// On one node, the thread that stores the ring sequence number blocks from the start, as on a stalled disk.
#[test]
fn a_stalled_state_directory_does_not_break_the_ring() {
    let Some(lab) = Lab::new(3) else { return };
    lab.configure(Config::default());
    // The daemon writes the number to `ringid_1.new` first. That is now a FIFO without a reader, so opening it blocks.
    let node = lab.node(1);
    node.shell("mkfifo /var/lib/corosync/ringid_1.new");
    lab.start(&[1, 2, 3], Engine::Evensong);
    let ring = lab.wait_for_ring(&[1, 2, 3]);
    node.wait_for_log("is not responding; the ring continues, but after a restart ring ids may repeat");
    let mut group = Group::join(&lab, "talk", &[1, 2, 3]);
    group.talk(&[0, 1, 2], 200, 0);
    group.wait_for_messages(&[0, 1, 2], 1500);
    assert_eq!(lab.wait_for_ring(&[1, 2, 3]), ring);
    lab.node(3).kill();
    let ring = lab.ring_within(&[1, 2], Duration::from_secs(15)).expect("a new ring in time");
    group.wait_for_members(&[0, 1]);
    let count = group.stream(0).count();
    group.wait_for_messages(&[0, 1], count + 1500);
    assert_eq!(lab.wait_for_ring(&[1, 2]), ring);
    lab.node(3).restart();
    let third = group.add(lab.node(3));
    group.wait_for_members(&[0, 1, third]);
    let ring = lab.wait_for_ring(&[1, 2, 3]);
    // Move the FIFO out of the way and open it, which unblocks the thread.
    node.shell("cd /var/lib/corosync; mv ringid_1.new pipe; exec 3<>pipe");
    node.wait_for_log("is responding again");
    let stored = std::fs::read(node.path("/var/lib/corosync/ringid_1")).expect("it is written");
    let stored = u64::from_ne_bytes(stored.try_into().expect("a number"));
    assert!(stored >= ring.seq, "{stored} after {ring:?}");
    group.settle(&[0, 1, third]);
    group.check();
    assert_eq!(lab.wait_for_ring(&[1, 2, 3]), ring);
    let warnings = node.log().matches("is not responding").count();
    assert_eq!(warnings, 1, "{}", node.log());
}

/// In the report, evs delivered no initial configuration, or wrong rings.
#[test]
fn evs_reports_every_configuration_in_order_with_the_messages() {
    let Some(lab) = Lab::new(3) else { return };
    lab.configure(Config::default().short_timeouts());
    lab.form(&[Engine::Evensong; 3]);
    let mut group = Group::join_evs(&lab, &[1, 2, 3]);
    for member in 0..3 {
        assert_eq!(group.stream(member).first_members(), [1, 2, 3], "the first event must be the configuration");
    }
    group.talk(&[0, 1, 2], 200, 0);
    group.wait_for_messages(&[0, 1, 2], 300);
    lab.split(&[&[1], &[2, 3]]);
    group.wait_for_members(&[0]);
    group.wait_for_members(&[1, 2]);
    lab.heal();
    group.wait_for_members(&[0, 1, 2]);
    lab.node(3).kill();
    group.wait_for_members(&[0, 1]);
    lab.node(3).restart();
    let last = group.add(lab.node(3));
    group.wait_for_members(&[0, 1, last]);
    group.talk(&[last], 200, 0);
    group.wait_for_messages(&[last], 300);
    group.settle(&[0, 1, last]);
    group.check();
}

/// A client joins as early as it can on a node that starts while large messages are in flight.
#[test]
fn a_member_that_joins_amid_large_messages_sees_its_join_first_and_no_partial_message() {
    let Some((lab, mut group)) = loaded_ring(3) else { return };
    group.talk(&[0, 1], 100, 200_000);
    let node = lab.node(3);
    for _ in 0..10 {
        node.kill();
        node.launch(Engine::Evensong);
        let newcomer = group.add(node);
        group.wait_for_members(&[0, 1, newcomer]);
        group.wait_for_messages(&[newcomer], 10);
        let stream = group.stream(newcomer);
        assert!(stream.first_members().contains(&3), "{:?}", stream.events.first());
        group.kill(newcomer);
    }
    group.settle(&[0, 1]);
    group.check();
}
