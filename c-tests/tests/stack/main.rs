//! The programs that stand on a cluster engine, as Debian ships them, on our daemon and libraries:
//! pacemaker, corosync-qdevice with corosync-qnetd, dlm_controld, sbd, corosync-notifyd, and booth beside pacemaker.

mod booth;
mod device;
mod fencing;
mod others;
mod pacemaker;
mod rust;

use std::path::Path;
use std::time::{Duration, Instant};

use c_tests::lab::{self, Config, Engine, Lab};
use c_tests::process::find_in_path;
use c_tests::{stage, Program, Running};

/// Where each node has the libraries under test. Most of pacemaker runs as a user of its own: the
/// dynamic linker passes over a folder that he may not enter, and takes the system's instead.
const LIBRARIES: &str = "/run/libraries";
/// How long anything may take: these programs wait and try again in seconds.
const PATIENCE: Duration = Duration::from_secs(60);

/// Whether these programs are installed; says so if not, or fails where labs are required.
fn installed(programs: &[&str]) -> bool {
    let is_in_sbin = |name: &str| ["/usr/sbin", "/sbin"].iter().any(|sbin| Path::new(sbin).join(name).exists());
    let absent = programs.iter().find(|name| find_in_path(name).is_none() && !is_in_sbin(name));
    let Some(name) = absent else { return true };
    missing(&format!("{name} is not installed (`make deps COROSYNC=1` installs it)"));
    false
}

/// Says why a test does not run, or fails where labs are required.
fn missing(why: &str) {
    assert!(std::env::var_os(lab::REQUIRE).is_none_or(|value| value != "1"), "{}=1, but {why}", lab::REQUIRE);
    c_tests::skipped(why);
}

fn quorum(more: &str) -> Config {
    Config::default().section(&format!("quorum {{\n  provider: corosync_votequorum\n{more}\n}}"))
}

/// Encrypted knet with corosync's default timers and scheduling class, and perhaps a failure timeout.
fn default_timers(config: Config, failure_timeout_ms: Option<u32>) -> Config {
    let config = config.transport("knet").crypto("aes256", "sha256").token(3000).realtime();
    match failure_timeout_ms {
        Some(ms) => config.section(&format!("evensong {{\n  failure_timeout_ms: {ms}\n}}")),
        None => config,
    }
}

/// A lab whose members, the first ones, are a ring.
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

/// A line of shell on a node, with the libraries of its daemon.
fn program(lab: &Lab, number: usize, line: &str) -> Program {
    let program = lab.node(number).client("sh").args(["-c", line]);
    match lab.node(number).engine() {
        Some(Engine::Corosync) => program,
        _ => program.env("LD_LIBRARY_PATH", LIBRARIES),
    }
}

/// Starts a program that stays, as long as what is returned.
#[must_use]
fn serve(lab: &Lab, number: usize, line: &str) -> Running {
    program(lab, number, &format!("exec {line}")).timeout(Duration::from_secs(3600)).spawn()
}

/// What a command prints, each run of blanks and line ends as one blank.
fn shown(lab: &Lab, number: usize, line: &str) -> String {
    let done = program(lab, number, line).run();
    format!("{}{}", done.stdout, done.stderr).split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Repeats a command until it prints all of these words, and returns what it printed.
fn see(lab: &Lab, number: usize, line: &str, words: &[&str]) -> String {
    let deadline = Instant::now() + PATIENCE;
    loop {
        let text = shown(lab, number, line);
        if words.iter().all(|words| text.contains(words)) {
            return text;
        }
        assert!(
            Instant::now() < deadline,
            "node {number}, {line}: not {words:?} but\n{text}\n{}",
            lab.node(number).log()
        );
        std::thread::sleep(Duration::from_millis(200));
    }
}

/// No process of a node but the daemon has a library of the original.
fn on_our_libraries(lab: &Lab, number: usize) {
    let system = |line: &&str| {
        let Some(at) = line.find('/') else { return false };
        let path = Path::new(&line[at..]);
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let ours = ["libcpg.", "libcmap.", "libcfg.", "libquorum.", "libvotequorum.", "libsam.", "libcorosync_common."];
        ours.iter().any(|start| name.starts_with(start)) && !path.starts_with(LIBRARIES)
    };
    let maps = program(lab, number, "cat /proc/[0-9]*/maps 2>/dev/null; true").run().stdout;
    assert_eq!(maps.lines().find(system), None);
    assert!(maps.contains(LIBRARIES), "nobody uses a library");
}
