//! `evensong sandbox` and `make demo`.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::{Duration, Instant};

use c_tests::{stage, Program};
use nix::sys::signal::Signal;
use tempfile::TempDir;

use crate::TIMEOUT;

/// A temporary directory with its own `tmp`, and copies of evensong's programs. An ordinary user can run those copies.
struct Host(TempDir);

impl Host {
    fn new() -> Host {
        let host = Host(tempfile::tempdir().expect("a directory"));
        for (directory, mode) in [("", 0o755), ("bin", 0o755), ("sbin", 0o755), ("tmp", 0o1777)] {
            let path = host.0.path().join(directory);
            fs::create_dir_all(&path)
                .and_then(|()| fs::set_permissions(path, fs::Permissions::from_mode(mode)))
                .expect("a writable directory");
        }
        for file in ["bin/evensong", "sbin/evensongd", "sbin/evensong-sentinel"] {
            // Let `cp` write the copy. If this process wrote the file, a concurrent fork could keep it open, and
            // running it would fail with `ETXTBSY`.
            Program::new("cp").arg(stage::usr().join(file)).arg(host.0.path().join(file)).run().expect_success();
        }
        host
    }

    fn sandbox(&self, line: &str) -> Program {
        let program = Program::new(self.0.path().join("bin/evensong")).arg("sandbox").args(line.split_whitespace());
        let user = ["setpriv", "--reuid=4001", "--regid=4001", "--clear-groups", "--pdeathsig=KILL"];
        let program = program.under(if nix::unistd::geteuid().is_root() { &user } else { &[] });
        program.env("TMPDIR", self.0.path().join("tmp")).env_remove("EVENSONG_SANDBOX").timeout(2 * TIMEOUT)
    }

    fn output(&self, line: &str) -> (Option<i32>, String) {
        let done = self.sandbox(line).run();
        (done.code(), format!("{}{}", done.stdout, done.stderr))
    }

    fn expect(&self, line: &str, code: i32, words: &str) {
        let (status, text) = self.output(line);
        assert!(status == Some(code) && text.contains(words), "{line}: {status:?}\n{text}");
    }

    fn expect_nothing_left(&self) {
        let runs_here =
            |process: &Path| fs::read_link(process.join("exe")).is_ok_and(|exe| exe.starts_with(self.0.path()));
        let list = |path: &Path| fs::read_dir(path).expect("a directory").flatten().map(|entry| entry.path());
        let start = Instant::now();
        while let Some(left) =
            list(&self.0.path().join("tmp")).chain(list(Path::new("/proc")).filter(|it| runs_here(it))).next()
        {
            assert!(start.elapsed() < TIMEOUT, "{} is left", left.display());
            std::thread::sleep(Duration::from_millis(20));
        }
    }
}

#[test]
fn an_ordinary_user_runs_kills_restarts_and_pauses_nodes() {
    let host = Host::new();
    host.expect("kill 1", 1, "No sandbox runs in");
    let mut sandbox = host.sandbox("").spawn();
    assert!(sandbox.expect_line("  node 3").contains("EVENSONG_RUN_DIR="));
    host.expect("", 1, "A sandbox already runs");
    host.expect("run 2 evensong status", 0, "3 of 3 nodes online");
    host.expect("run 2 evensong status", 0, "aes");
    host.expect("kill 3", 0, "was out of the ring after");
    host.expect("kill 3", 1, "Node 3 is not running");
    host.expect("run 1 evensong status", 3, "node3 is offline");
    host.expect("restart 3", 0, "[1, 2, 3]");
    host.expect("pause 1", 0, "was out of the ring after");
    host.expect("resume 1", 0, "[1, 2, 3]");
    host.expect("run 4 true", 1, "nodes 1 to 3");
    host.expect("run 1 no-such-program", 1, "Cannot run no-such-program");
    host.expect("stop", 0, "");
    assert_eq!(fs::read_dir(host.0.path().join("tmp")).expect("a directory").count(), 0);
    sandbox.finish().expect_success();
    host.expect_nothing_left();
}

#[test]
fn running_nodes_are_split_and_healed_again_and_again() {
    let host = Host::new();
    let mut sandbox = host.sandbox("").spawn();
    sandbox.expect_line("Ctrl-C");
    host.expect("split 4", 1, "nodes 1 to 3");
    host.expect("split 3 2 1", 1, "no node for the other side");
    for _ in 0..3 {
        host.expect("split 3", 0, "Nodes [1, 2] share a ring.\nNodes [3] share a ring.");
        host.expect("heal", 0, "Nodes [1, 2, 3] share a ring.");
        host.expect("pause 3", 0, "was out of the ring after");
        host.expect("resume 3", 0, "[1, 2, 3]");
    }
    host.expect("split 1 3", 0, "Nodes [2] share a ring.");
    host.expect("run 2 evensong status", 2, "1 of 3 nodes online");
    host.expect("restart 3", 0, "the ring of [1, 3]");
    host.expect("heal", 0, "[1, 2, 3]");
}

#[test]
fn timed_a_pause_takes_the_failure_timeout() {
    c_tests::stall::timed(Duration::from_secs(1), || {
        let (_, text) = Host::new().output("-- evensong sandbox pause 3");
        let milliseconds = text.split(' ').nth_back(1).and_then(|word| word.parse::<u32>().ok());
        assert!(milliseconds.is_some_and(|ms| ms < 5000), "{text}");
    });
}

#[test]
fn every_command_finds_its_node() {
    let lines = [
        // The daemon writes its history on another thread, so the ring's record can be later than the ring.
        "until evensong history | grep -F '3 members'; do sleep 0.1; done",
        "evensong report | grep -F 'matches the active configuration'",
        "evensong metrics | grep -x 'evensong_up 1'",
        "evensongd -t",
        "corosync-cfgtool -s",
        "corosync-cfgtool -R",
        "corosync-cmapctl -g totem.cluster_name | grep -F sandbox",
        "corosync-cpgtool",
        "corosync-quorumtool -s",
        "corosync-blackbox | grep -F TOTEM",
    ];
    let sandbox = Program::new(stage::usr().join("bin/evensong")).args(["sandbox", "--", "sh", "-exc"]);
    sandbox.arg(lines.join("\n")).timeout(2 * TIMEOUT).run().expect_success();
}

#[test]
fn one_replica_is_enough_in_the_sandbox_that_the_crate_suggests() {
    let command = "evensong sandbox --nodes 1 --";
    let front_page = fs::read_to_string(stage::root().join("ipc/client/src/lib.rs")).expect("a file");
    assert!(front_page.contains(&format!("{command} cargo run")));
    let sandbox = Program::new(stage::usr().join("bin/evensong")).args(command.split(' ').skip(1));
    let mut sandbox = sandbox.arg(env!("CARGO_BIN_EXE_example-election")).timeout(2 * TIMEOUT).spawn();
    sandbox.expect_line("I lead");
}

#[test]
fn nothing_is_left_after_a_command_or_any_signal() {
    let host = Host::new();
    host.expect("--nodes 1 -- evensong sandbox kill 2", 1, "nodes 1 to 1");
    host.expect("--nodes 0", 1, "1..=16");
    host.expect_nothing_left();
    // The sandbox's command, `evensong metrics`, is also a copy in the directory of `Host`, so `expect_nothing_left`
    // would find it if it survived the sandbox.
    let mut sandbox =
        host.sandbox("--nodes 1 -- sh -c").arg("echo started; exec evensong metrics --listen 127.0.0.1:0").spawn();
    sandbox.expect_line("started");
    assert!(sandbox.signal(Signal::SIGKILL));
    host.expect_nothing_left();
    for signal in [Signal::SIGINT, Signal::SIGKILL] {
        let mut sandbox = host.sandbox("--nodes 2").spawn();
        sandbox.expect_line("Ctrl-C");
        assert!(sandbox.signal(signal) && sandbox.wait_within(TIMEOUT).is_some());
        host.expect_nothing_left();
    }
}

#[test]
fn the_demo_shows_the_table_the_removal_and_the_status() {
    let demo = Program::new(stage::usr().join("bin/evensong"))
        .args(["sandbox", "--", "sh"])
        .arg(stage::root().join("tools/demo.sh"));
    let done = demo.env("DEMO_SECONDS", "0.1").timeout(2 * TIMEOUT).run();
    for words in ["40001 bytes per write", "was out of the ring after", "2 of 3 nodes online"] {
        assert!(done.expect_success().stdout.contains(words), "{words}:\n{}", done.stdout);
    }
}
