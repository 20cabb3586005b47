//! Runs Debian's builds of the cluster stack on evensong's daemon and libraries: pacemaker, corosync-qdevice with
//! corosync-qnetd, dlm_controld, sbd, corosync-notifyd, and booth with pacemaker.

mod booth;
mod device;
mod fencing;
mod others;
mod pacemaker;
mod returns;
mod rust;

use std::path::Path;
use std::time::{Duration, Instant};

use c_tests::lab::{self, Config, Engine, Lab};
use c_tests::process::find_in_path;
use c_tests::{stage, Program, Running};

/// Where each node mounts the libraries under test. Most of pacemaker runs as an unprivileged user. The dynamic linker
/// would skip a directory that this user may not enter, and silently load the system's libraries.
const LIBRARIES: &str = "/run/libraries";
/// The longest wait for any condition. These programs retry at intervals of seconds.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Whether these programs are installed. If one is not, calls `missing`.
fn installed(programs: &[&str]) -> bool {
    let is_in_sbin = |name: &str| ["/usr/sbin", "/sbin"].iter().any(|sbin| Path::new(sbin).join(name).exists());
    let absent = programs.iter().find(|name| find_in_path(name).is_none() && !is_in_sbin(name));
    let Some(name) = absent else { return true };
    missing(&format!("{name} is not installed (`make deps COROSYNC=1` installs it)"));
    false
}

/// Reports the test as skipped, or fails it if `EVENSONG_REQUIRE_LAB` is 1.
fn missing(why: &str) {
    assert!(std::env::var_os(lab::REQUIRE).is_none_or(|value| value != "1"), "{}=1, but {why}", lab::REQUIRE);
    c_tests::skipped(why);
}

fn quorum(more: &str) -> Config {
    Config::default().section(&format!("quorum {{\n  provider: corosync_votequorum\n{more}\n}}"))
}

/// Encrypted knet with corosync's default timers and scheduling class, and optionally a failure timeout.
fn default_timers(config: Config, failure_timeout_ms: Option<u32>) -> Config {
    let config = config.transport("knet").crypto("aes256", "sha256").token(3000).realtime();
    match failure_timeout_ms {
        Some(ms) => config.section(&format!("evensong {{\n  failure_timeout_ms: {ms}\n}}")),
        None => config,
    }
}

/// A lab of `nodes` nodes, of which the first `members` run a daemon and form a ring.
fn cluster(engine: Engine, nodes: usize, members: usize, config: Config) -> Option<Lab> {
    let lab = Lab::new(nodes)?;
    let members: Vec<usize> = (1..=members).collect();
    lab.configure(config.members(&members));
    for node in lab.nodes() {
        let from = stage::lib();
        node.shell(&format!("mkdir {LIBRARIES} && mount --bind '{}' {LIBRARIES}", from.display()));
    }
    lab.start(&members, engine);
    lab.wait_for_ring(&members);
    Some(lab)
}

/// A shell command on a node, with the libraries that belong to the node's daemon.
fn program(lab: &Lab, number: usize, line: &str) -> Program {
    let program = lab.node(number).client("sh").args(["-c", line]);
    match lab.node(number).engine() {
        Some(Engine::Corosync) => program,
        _ => program.env("LD_LIBRARY_PATH", LIBRARIES),
    }
}

/// Starts a service, which runs until the returned handle is dropped.
#[must_use]
fn serve(lab: &Lab, number: usize, line: &str) -> Running {
    program(lab, number, &format!("exec {line}")).timeout(Duration::from_secs(3600)).spawn()
}

/// The output of a command, with all whitespace collapsed to single spaces.
fn shown(lab: &Lab, number: usize, line: &str) -> String {
    let done = program(lab, number, line).run();
    format!("{}{}", done.stdout, done.stderr).split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Repeats a command until it prints all of these words, and returns what it printed.
fn await_output(lab: &Lab, number: usize, line: &str, words: &[&str]) -> String {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        let text = shown(lab, number, line);
        if words.iter().all(|words| text.contains(words)) {
            return text;
        }
        assert!(
            Instant::now() < deadline,
            "node {number}, {line}: expected {words:?}, got\n{text}\n{}",
            lab.node(number).log()
        );
        std::thread::sleep(Duration::from_millis(200));
    }
}

/// Asserts that the processes of a node use evensong's libraries, and none of corosync's.
fn assert_evensong_libraries(lab: &Lab, number: usize) {
    let system = |line: &&str| {
        let Some(at) = line.find('/') else { return false };
        let path = Path::new(&line[at..]);
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let names =
            ["libcpg.", "libcmap.", "libcfg.", "libquorum.", "libvotequorum.", "libsam.", "libcorosync_common."];
        names.iter().any(|start| name.starts_with(start)) && !path.starts_with(LIBRARIES)
    };
    let maps = program(lab, number, "cat /proc/[0-9]*/maps 2>/dev/null; true").run().stdout;
    assert_eq!(maps.lines().find(system), None);
    assert!(maps.contains(LIBRARIES), "no process uses evensong's libraries");
}
