//! Tests the sentinel, a child process of the daemon that notifies the other nodes when the daemon dies. They can then
//! remove the node at once, without waiting for the failure timeout.

use std::fs;
use std::time::{Duration, Instant};

use c_tests::compile::{compile, source, Against};
use c_tests::lab::{Config, Engine, Group, Lab, Node};
use nix::sys::signal::{kill, Signal};
use nix::unistd::Pid;

const ALL: [usize; 3] = [1, 2, 3];
/// The longest time in which the other nodes must remove a crashed daemon.
const CRASH_MAX: Duration = Duration::from_millis(500);
/// The margin for `c_tests::timed`: a stall of the host this long could break the time limits of these tests.
const STALL: Duration = Duration::from_millis(200);
const RUNNING: &str = "stats.sentinel.running";

/// A token timeout of 3 s, from which three nodes derive a failure timeout of 8 s.
fn long_timeout() -> Config {
    Config::default().token(3000)
}

/// A failure timeout of 1 s.
fn short_timeout() -> Config {
    long_timeout().section("evensong {\n  failure_timeout_ms: 1000\n}")
}

fn encrypted(config: Config) -> Config {
    config.knet().crypto("aes256", "sha256")
}

fn ring(config: Config) -> Option<Lab> {
    let lab = Lab::new(3)?;
    lab.configure(config);
    lab.form(&[Engine::Evensong; 3]);
    Some(lab)
}

/// The process id of the sentinel, which is the daemon's only child. It may be a zombie.
fn sentinel(node: &Node) -> Option<Pid> {
    let children = fs::read_to_string(format!("/proc/{0}/task/{0}/children", node.pid())).expect("the daemon runs");
    (!children.is_empty()).then(|| Pid::from_raw(children.trim().parse().expect("one child")))
}

fn descriptors(pid: Pid) -> Vec<String> {
    let target = |fd: fs::DirEntry| Some(fs::read_link(fd.path()).ok()?.to_string_lossy().into_owned());
    fs::read_dir(format!("/proc/{pid}/fd")).expect("the process runs").flatten().filter_map(target).collect()
}

fn wait_for_end(lab: &Lab, pid: Pid) {
    lab.wait_until("the sentinel is gone", || !fs::exists(format!("/proc/{pid}")).expect("procfs"));
}

/// The time from `fail` until the clients of nodes 1 and 2 see that node 3 has left.
fn removal(lab: &Lab, fail: impl FnOnce(&Node)) -> Duration {
    let mut group = Group::join(lab, "removal", &ALL);
    group.settle(&[0, 1, 2]);
    let start = Instant::now();
    fail(lab.node(3));
    group.wait_for_members(&[0, 1]);
    start.elapsed()
}

/// Kills only the daemon of node 3, and then sends its sentinel SIGTERM as systemd does. The other nodes must remove
/// node 3 within `CRASH_MAX`.
#[track_caller]
fn assert_crash_is_detected_at_once(lab: &Lab) {
    let pid = sentinel(lab.node(3)).expect("a sentinel");
    let took = removal(lab, |node| {
        node.signal(Signal::SIGKILL);
        let _ended = kill(pid, Signal::SIGTERM);
    });
    assert!(took < CRASH_MAX, "{took:?}\n{}", lab.log_tails());
    wait_for_end(lab, pid);
}

#[test]
#[cfg_attr(not(feature = "timed"), ignore = "needs an idle host: make test-timed")]
fn timed_a_crash_is_detected_at_once_on_every_transport() {
    c_tests::timed(STALL, || {
        for config in
            [encrypted(long_timeout()), long_timeout().knet().ipv6(), long_timeout(), long_timeout().transport("udp")]
        {
            let Some(lab) = ring(config) else { return };
            assert_crash_is_detected_at_once(&lab);
        }
    });
}

#[test]
#[cfg_attr(not(feature = "timed"), ignore = "needs an idle host: make test-timed")]
fn timed_the_sentinel_follows_a_new_key_and_a_new_link() {
    c_tests::timed(STALL, || {
        let Some(lab) = ring(encrypted(long_timeout())) else { return };
        lab.reload(encrypted(long_timeout()).key(7).links(&[0, 1]));
        lab.nodes().iter().for_each(|node| drop(node.wait_for_log("crypto reconfigured")));
        lab.wait_for_links();
        lab.reload(encrypted(long_timeout()).key(7).links(&[1]));
        for node in lab.nodes() {
            lab.wait_until("link 0 is gone", || !node.tool("corosync-cfgtool -s").contains("LINK ID 0"));
        }
        assert_crash_is_detected_at_once(&lab);
    });
}

#[test]
#[cfg_attr(not(feature = "timed"), ignore = "needs an idle host: make test-timed")]
fn timed_a_crash_is_noticed_without_pidfd() {
    c_tests::timed(STALL, || {
        let Some(lab) = ring(long_timeout()) else { return };
        let (node, wrapper) = (lab.node(3), compile(&source("lab/no_pidfd.c"), Against::Staged));
        node.stop();
        node.launch_program(Engine::Evensong, node.program(wrapper).arg(Engine::Evensong.path()));
        node.ready();
        lab.wait_for_ring(&ALL);
        assert!(!descriptors(sentinel(node).expect("a sentinel")).concat().contains("pidfd"));
        assert_crash_is_detected_at_once(&lab);
    });
}

#[test]
#[cfg_attr(not(feature = "timed"), ignore = "needs an idle host: make test-timed")]
fn timed_without_the_sentinel_the_timeout_applies() {
    c_tests::timed(STALL, || {
        let Some(lab) = ring(short_timeout()) else { return };
        let node = lab.node(3);
        assert_eq!((node.stat(RUNNING), node.stat("stats.membership.failure_timeout_ms")), (1, 1000));
        node.tool("corosync-cmapctl -s evensong.failure_timeout_ms u32 0");
        node.wait_for_log("evensong.failure_timeout_ms: is 0 ms, must be between 500 and 3600000 ms");
        kill(sentinel(node).expect("a sentinel"), Signal::SIGKILL).expect("the process runs");
        node.wait_for_log("The sentinel has ended");
        assert_eq!((node.stat(RUNNING), sentinel(node)), (0, None));
        let took = removal(&lab, |node| node.signal(Signal::SIGKILL));
        assert!((800..2000).contains(&took.as_millis()), "{took:?}\n{}", lab.log_tails());
        assert_eq!(node.log().matches("sentinel").count(), 1, "{}", node.log());
    });
}

#[test]
#[cfg_attr(not(feature = "timed"), ignore = "needs an idle host: make test-timed")]
fn timed_a_stopped_daemon_stays_a_member_and_a_dead_host_is_removed() {
    c_tests::timed(STALL, || {
        for config in [encrypted(short_timeout()), short_timeout()] {
            let Some(lab) = ring(config) else { return };
            let mut group = Group::join(&lab, "stopped", &ALL);
            lab.node(3).pause();
            std::thread::sleep(Duration::from_millis(2500));
            lab.node(3).resume();
            group.settle(&[0, 1, 2]);
            for member in 0..3 {
                let rings = group.stream(member).rings();
                assert!(rings.iter().all(|(_, nodes)| nodes.len() == 3), "{rings:?}\n{}", lab.log_tails());
            }
            // `Node::kill` kills the sentinel too, like a dead host, so the failure timeout applies.
            let took = removal(&lab, Node::kill);
            assert!((800..2000).contains(&took.as_millis()), "{took:?}\n{}", lab.log_tails());
        }
    });
}

/// The sentinel can report a crash only after the core dump is written. A dump that included the shared memory of a few
/// clients would take seconds to write.
#[test]
fn a_core_dump_leaves_out_the_memory_of_clients() {
    let Some(lab) = ring(long_timeout()) else { return };
    let mut group = Group::join(&lab, "core", &ALL);
    group.settle(&[0, 1, 2]);
    let maps = fs::read_to_string(format!("/proc/{}/smaps", lab.node(3).pid())).expect("the daemon runs");
    let flags = maps.lines().filter_map(|line| line.strip_prefix("VmFlags:"));
    let mappings = maps.lines().filter(|line| line.split_whitespace().next().is_some_and(|word| !word.ends_with(':')));
    let shared = Vec::from_iter(mappings.zip(flags).filter(|(mapping, _)| mapping.contains("/memfd:evensong ")));
    assert!(!shared.is_empty(), "{maps}");
    // The flag `dd` excludes a mapping from core dumps.
    assert!(shared.iter().all(|(_, flags)| flags.contains(" dd")), "{shared:#?}");
}

/// The old sentinel is paused with SIGSTOP, so that it announces the old daemon's death only after the next daemon has
/// started.
#[test]
fn an_old_sentinel_does_not_disturb_the_next_daemon() {
    let Some(lab) = ring(encrypted(long_timeout())) else { return };
    let node = lab.node(3);
    let old = sentinel(node).expect("a sentinel");
    kill(old, Signal::SIGSTOP).expect("the process runs");
    node.signal(Signal::SIGKILL);
    node.ends();
    let next = node.program(Engine::Evensong.path()).arg("-f").spawn();
    lab.wait_until("the next daemon is ready", || next.stderr_text().contains("Ready for clients"));
    let ring = lab.wait_for_ring(&ALL);
    let mut group = Group::join(&lab, "restart", &ALL);
    kill(old, Signal::SIGCONT).expect("the stopped sentinel exists");
    wait_for_end(&lab, old);
    group.settle(&[0, 1, 2]);
    assert_eq!(lab.wait_for_ring(&ALL), ring);
    assert!(!next.stderr_text().contains("Cannot bind"), "{}", next.stderr_text());
}

#[test]
#[cfg_attr(not(feature = "timed"), ignore = "needs an idle host: make test-timed")]
fn timed_the_sentinel_shares_no_descriptor_with_the_daemon_and_ends_with_it() {
    c_tests::timed(STALL, || {
        let Some(lab) = ring(encrypted(long_timeout()).realtime()) else { return };
        let (node, pid) = (lab.node(3), sentinel(lab.node(3)).expect("a sentinel"));
        let daemon = Pid::from_raw(node.pid() as i32);
        let mut shared = descriptors(pid);
        shared.retain(|fd| descriptors(daemon).contains(fd) && fd != "/dev/null");
        assert_eq!(shared, [""; 0]);
        // The fields rt_priority and policy of `/proc/PID/stat`.
        let class = |pid| {
            let stat = fs::read_to_string(format!("/proc/{pid}/stat")).expect("the process runs");
            stat.split(' ').skip(39).take(2).collect::<Vec<_>>().join(" ")
        };
        assert_eq!(class(pid), class(daemon));
        // Each of the two commands must find only the daemon, and not the sentinel.
        assert_eq!(node.shell("pidof evensongd corosync; pgrep 'evensongd|corosync'").split_whitespace().count(), 2);
        node.signal(Signal::SIGTERM);
        assert!(node.ends().success());
        wait_for_end(&lab, pid);

        // When the daemon runs in the background, the sentinel must close the descriptors that come from the starting
        // shell: the pipe to `cat`, and descriptor 9.
        let daemon = Engine::Evensong.path();
        node.shell(&format!("{} 2>&1 9>/run/inherited | cat", daemon.display()));
        lab.wait_for_ring(&ALL);
        assert!(!node.shell("ls -l /proc/$(pidof evensong-sentinel)/fd").contains("/run/"));
        let took = removal(&lab, |node| drop(node.shell("kill -KILL $(pidof evensongd)")));
        assert!(took < CRASH_MAX, "{took:?}\n{}", lab.log_tails());
        lab.wait_until("the sentinel is gone", || node.shell("pidof evensong-sentinel || true").is_empty());
    });
}

#[test]
fn status_names_each_wait_around_a_restart_and_an_override_ends_it() {
    let config = Config::default().token(30_000).section("quorum {\n  provider: corosync_votequorum\n}");
    let Some(lab) = ring(config) else { return };
    let status_shows = |node: usize, words: &str| {
        lab.wait_until(words, || lab.node(node).client("evensong").args(["status"]).run().stdout.contains(words));
    };
    let has_quorum = || lab.node(1).client("corosync-quorumtool").args(["-s"]).run().stdout.contains("Yes");
    lab.wait_until("the ring has quorum", has_quorum);
    [3, 2].into_iter().for_each(|node| lab.node(node).signal(Signal::SIGKILL));
    status_shows(1, "to return, for at most");
    lab.node(2).restart();
    lab.node(3).restart();
    lab.wait_for_ring(&ALL);
    lab.split(&[&[1, 2], &[3]]);
    [1, 2].into_iter().for_each(|node| lab.node(node).kill());
    [1, 2].into_iter().for_each(|node| lab.node(node).restart());
    status_shows(2, "No quorum: withheld for");
    lab.node(2).tool("corosync-quorumtool -e 2");
    lab.wait_until("the override gives quorum", has_quorum);
}
