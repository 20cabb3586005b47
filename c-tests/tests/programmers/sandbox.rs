//! `evensong sandbox` and `make demo`.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::{Duration, Instant};

use c_tests::{stage, Program, Running};
use nix::sys::signal::{kill, killpg, Signal};
use nix::unistd::Pid;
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
        // The tests themselves may run under `nohup`, or in the background of a script.
        self.sandbox_with_signals("--default-signal=HUP,INT,TERM", line)
    }

    /// `signals` is an option of env(1).
    fn sandbox_with_signals(&self, signals: &str, line: &str) -> Program {
        let program = Program::new(self.0.path().join("bin/evensong")).arg("sandbox").args(line.split_whitespace());
        let program = program.under(&["env", signals]);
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

    fn await_output(&self, line: &str, words: &str) {
        let start = Instant::now();
        loop {
            let (_, text) = self.output(line);
            if text.contains(words) {
                return;
            }
            assert!(start.elapsed() < TIMEOUT, "{line}:\n{text}");
        }
    }

    /// Starts a sandbox of one node with a script as its command, and waits until that has printed `started`.
    fn script(&self, script: &str) -> Running {
        let mut sandbox = self.sandbox("--nodes 1 -- bash -c").arg(script).spawn();
        sandbox.expect_line("started");
        sandbox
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
    host.expect("run 1 evensong status", 3, "To bring it back, run: evensong sandbox restart 3");
    host.expect("run 3 evensong status", 1, "evensong sandbox restart 3");
    host.expect("restart 3", 0, "nodes 1, 2 and 3");
    host.expect("pause 1", 0, "was out of the ring after");
    host.await_output("run 2 evensong status", "After a pause: evensong sandbox resume 1");
    host.expect("resume 1", 0, "nodes 1, 2 and 3");
    host.expect("run 4 true", 1, "nodes 1 to 3");
    host.expect("run 1 no-such-program", 1, "Cannot run no-such-program");
    host.expect("stop", 0, "");
    assert_eq!(fs::read_dir(host.0.path().join("tmp")).expect("a directory").count(), 0);
    sandbox.finish().expect_success();
    host.expect_nothing_left();
}

/// Unlike `pause`, a signal from elsewhere leaves the node's sentinel in contact with the other nodes.
#[test]
fn a_daemon_that_a_signal_has_stopped_is_resumed_as_advised() {
    let host = Host::new();
    let mut sandbox = host.sandbox("").spawn();
    let line = sandbox.expect_line("  node 3");
    sandbox.expect_line("Ctrl-C");
    let (_, directory) = line.split_once("EVENSONG_RUN_DIR=").expect("the node's directory");
    let ending = format!("\0-c\0{directory}/corosync.conf\0");
    let is_its_daemon = |pid: &i32| {
        let arguments = fs::read_to_string(format!("/proc/{pid}/cmdline")).unwrap_or_default();
        arguments.ends_with(&ending)
    };
    let processes = fs::read_dir("/proc").expect("a directory").flatten();
    let mut pids = processes.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    let daemon = pids.find(is_its_daemon).expect("the daemon of node 3");
    kill(Pid::from_raw(daemon), Signal::SIGSTOP).expect("the daemon exists");
    host.await_output("run 1 evensong status", "To let it continue, run: evensong sandbox resume 3");
    host.expect("resume 3", 0, "nodes 1, 2 and 3");
    host.await_output("run 1 evensong status", "3 of 3 nodes online");
    assert!(!host.output("run 1 evensong status").1.contains("To let it continue"));
}

#[test]
fn running_nodes_are_split_and_healed_again_and_again() {
    let host = Host::new();
    let mut sandbox = host.sandbox("").spawn();
    sandbox.expect_line("Ctrl-C");
    host.expect("split 4", 1, "nodes 1 to 3");
    host.expect("split 3 2 1", 1, "no node for the other side");
    for _ in 0..3 {
        host.expect("split 3", 0, "There is a ring of nodes 1 and 2.\nThere is a ring of node 3.");
        host.expect("heal", 0, "There is a ring of nodes 1, 2 and 3.");
        host.expect("pause 3", 0, "was out of the ring after");
        host.expect("resume 3", 0, "nodes 1, 2 and 3");
    }
    host.expect("split 1 3", 0, "There is a ring of node 2.");
    host.expect("run 2 evensong status", 2, "1 of 3 nodes online");
    host.expect("run 2 evensong status", 2, "After a split, run: evensong sandbox heal");
    host.expect("restart 3", 0, "the ring of nodes 1 and 3");
    host.expect("heal", 0, "nodes 1, 2 and 3");
}

#[test]
#[cfg_attr(not(feature = "timed"), ignore = "needs an idle host: make test-timed")]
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

/// Sends SIGINT to the sandbox's process group, as a terminal does.
fn press_ctrl_c(sandbox: &Running) {
    killpg(Pid::from_raw(sandbox.pid() as i32), Signal::SIGINT).expect("the group exists");
}

/// A script that counts its interrupts, and needs its daemon for a second after the first.
const ORDERLY: &str = "count=0; trap 'count=$((count + 1))' INT; echo started
    until [ $count != 0 ]; do sleep 0.05; done
    sleep 1; evensong sandbox run 1 evensong metrics --timeout 30 | grep -x 'evensong_up 1'
    echo $count interrupts; exit 7";

fn interrupt_sandbox_alone(sandbox: &Running) {
    kill(Pid::from_raw(sandbox.pid() as i32), Signal::SIGINT).expect("the sandbox exists");
}

/// Runs `ORDERLY` through `script`, interrupts it, and expects its whole output and this exit status.
fn assert_orderly_end(script: &str, interrupt: fn(&Running), code: i32) {
    let host = Host::new();
    let mut sandbox = host.sandbox("--nodes 1 -- bash -c").arg(script).env("ORDERLY", ORDERLY).spawn();
    sandbox.expect_line("started");
    interrupt(&sandbox);
    let done = sandbox.finish();
    let expected = (Some(code), "started\nevensong_up 1\n1 interrupts\n");
    assert_eq!((done.code(), &*done.stdout), expected, "{script}\n{}", done.stderr);
    host.expect_nothing_left();
}

#[test]
fn an_interrupted_command_gets_one_sigint_and_shuts_down_with_its_daemon() {
    assert_orderly_end(r#"eval "$ORDERLY""#, press_ctrl_c, 7);
    assert_orderly_end(r#"eval "$ORDERLY""#, interrupt_sandbox_alone, 7);
    // The terminal does not reach a command in a process group of its own.
    assert_orderly_end(r#"exec setsid bash -c "$ORDERLY""#, press_ctrl_c, 7);
}

/// The sandbox gives such a child 5 s, and then ends it.
#[test]
#[cfg_attr(not(feature = "timed"), ignore = "needs an idle host: make test-timed")]
fn timed_the_child_of_a_wrapper_that_dies_on_ctrl_c_shuts_down_with_its_daemon() {
    c_tests::timed(Duration::from_secs(1), || {
        assert_orderly_end(r#"env --default-signal=INT bash -c "$ORDERLY" & exec sleep 60"#, press_ctrl_c, 130);
    });
}

#[test]
fn a_command_that_survives_ctrl_c_keeps_a_working_sandbox() {
    let host = Host::new();
    let mut sandbox = host.script("trap '' INT; echo started; while read -r _; do evensong sandbox restart 1; done");
    for _ in 0..3 {
        press_ctrl_c(&sandbox);
        sandbox.say("go");
        sandbox.expect_line("Node 1 is in the ring");
    }
    sandbox.finish().expect_success();
}

#[test]
fn a_signal_that_the_caller_ignores_stays_ignored_in_the_sandbox_and_its_command() {
    let host = Host::new();
    for signal in [Signal::SIGHUP, Signal::SIGINT, Signal::SIGTERM] {
        let sandbox = host.sandbox_with_signals(&format!("--ignore-signal={signal}"), "--nodes 1 -- sh -c");
        let mut sandbox = sandbox.arg("echo started; read -r _; evensong sandbox run 1 true && exit 7").spawn();
        sandbox.expect_line("started");
        killpg(Pid::from_raw(sandbox.pid() as i32), signal).expect("the group exists");
        sandbox.say("go");
        assert_eq!(sandbox.finish().code(), Some(7), "{signal}");
    }
    let mut sandbox = host.script("echo started; sleep 60");
    assert!(sandbox.signal(Signal::SIGHUP));
    assert_eq!(sandbox.wait_within(TIMEOUT).and_then(|status| status.code()), Some(129));
    host.expect_nothing_left();
}

#[test]
fn a_daemon_that_exits_before_it_is_ready_ends_the_start_even_if_the_caller_blocks_sigchld() {
    let host = Host::new();
    let daemon = host.0.path().join("sbin/evensongd");
    Program::new("cp").arg("/bin/false").arg(daemon).run().expect_success();
    // The sandbox's own timeout is longer than this one, so only the daemon's exit can end the wait.
    let done = host.sandbox_with_signals("--block-signal=CHLD", "--nodes 1").timeout(TIMEOUT).run();
    assert_eq!(done.code(), Some(1));
    assert!(done.stderr.contains("Node 1 has exited"), "{}", done.stderr);
    host.expect_nothing_left();
}

/// Node 1 usually exits while the sandbox still launches the others, and so before the sandbox waits for any node.
#[test]
fn a_daemon_that_exits_at_once_ends_the_start_although_the_others_run() {
    let host = Host::new();
    let wrapper = "#!/bin/sh\ncase $3 in *1/corosync.conf) exit 1;; esac\nexec \"$0.real\" \"$@\"";
    let install = r#"mv "$0" "$0.real" && printf %s "$1" >"$0" && chmod 755 "$0""#;
    let daemon = host.0.path().join("sbin/evensongd");
    Program::new("sh").args(["-c", install]).arg(daemon).arg(wrapper).run().expect_success();
    host.expect("--nodes 8 -- true", 1, "Node 1 has exited");
    host.expect_nothing_left();
}

#[test]
fn sigterm_ends_every_process_of_the_command_before_the_daemons() {
    let host = Host::new();
    // The servers are copies in the directory of `Host`, where `expect_nothing_left` finds them. The first is an orphan
    // in another session, and the second ignores SIGTERM.
    let mut sandbox = host.script(
        "(setsid evensong metrics --listen 127.0.0.1:0 &); (trap '' TERM; exec evensong metrics --listen 127.0.0.1:0) &
        trap 'evensong metrics | grep -x \"evensong_up 1\"' TERM; echo started; while :; do wait; done",
    );
    assert!(sandbox.signal(Signal::SIGTERM));
    sandbox.expect_line("evensong_up 1");
    assert_eq!(sandbox.wait_within(TIMEOUT).and_then(|status| status.code()), Some(143));
    host.expect_nothing_left();
}

#[test]
fn sigterm_spares_the_reader_of_the_sandboxs_output() {
    let script = r#"exec "$0" sandbox -n 1 -- bash -c '
        trap "sleep 0.5; echo bye; exit" TERM; echo started; sleep 60 & wait' > >(cat)"#;
    let mut sandbox = Program::new("bash").args(["-c", script]).arg(stage::usr().join("bin/evensong")).spawn();
    sandbox.expect_line("started");
    assert!(sandbox.signal(Signal::SIGTERM));
    sandbox.expect_line("bye");
}

#[test]
fn the_logs_stay_after_a_failed_command_and_after_sigkill() {
    let host = Host::new();
    let logs = host.0.path().join("tmp/kept/logs");
    let starts = |node: u32| {
        fs::read_to_string(logs.join(format!("node{node}.log"))).expect("a log").matches("Ready for clients").count()
    };
    host.expect(&format!("--nodes 2 --logs {} -- false", logs.display()), 1, "");
    assert_eq!([1, 2].map(starts), [1, 1]);
    let mut sandbox = host.sandbox("--nodes 2 --logs").arg(&logs).spawn();
    sandbox.expect_line("Ctrl-C");
    assert!(sandbox.signal(Signal::SIGKILL));
    let start = Instant::now();
    while fs::read_dir(host.0.path().join("tmp")).expect("a directory").count() > 1 {
        assert!(start.elapsed() < TIMEOUT, "the sandbox's directory is left");
        std::thread::sleep(Duration::from_millis(20));
    }
    assert_eq!([1, 2].map(starts), [2, 2]);
    host.expect("--logs /proc/logs -- echo started", 1, "Give --logs a writable directory");
}

#[test]
fn settings_apply_on_every_node_and_a_token_timeout_decides_the_failure_timeout() {
    let host = Host::new();
    let line =
        "--nodes 2 --set totem.token=5000 --set totem.cluster_name=mine -- evensong sandbox run 2 evensong status";
    let (_, text) = host.output(line);
    // As on corosync, a silent node is removed after token and consensus, which is 1.2 times token.
    for words in ["Cluster mine", "token timeout 5000 ms", "failure timeout 11000 ms"] {
        assert!(text.contains(words), "{words}:\n{text}");
    }
}

#[test]
fn a_wrong_setting_is_named_with_its_remedy_and_nothing_starts() {
    let host = Host::new();
    let logs = host.0.path().join("tmp/logs");
    for (setting, words) in [
        ("totem.tokn=1000", r#"totem.tokn: unknown key (did you mean "token"?)"#),
        ("totm.token=1000", r#"totm: unknown section (did you mean "totem"?)"#),
        ("totem.token=1s", "write the number without a unit"),
        ("totem.token=5", "totem.token"),
        ("totem.crypto_hash=none", "totem.crypto_"),
        ("token=1000", "such as totem.token=1000"),
        ("totem.transport=udpu", "need knet"),
    ] {
        let (code, text) = host.output(&format!("--nodes 2 --logs {} --set {setting} -- echo started", logs.display()));
        assert!(code == Some(1) && text.contains(words) && !text.contains("started"), "{setting}: {code:?}\n{text}");
        assert!(!logs.join("node1.log").exists(), "{setting}: a daemon has started");
    }
}

#[test]
fn the_demo_compiles_nothing_again_and_shows_the_table_the_removal_and_the_status() {
    stage::usr();
    let demo = Program::new("make").arg("-C").arg(stage::root()).args(["demo", "DEMO_SECONDS=0.1"]);
    // A user's shell has neither the decoys nor cargo's description of this test's package. The build of ring watches
    // both.
    let names = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    let of_cargo = names.filter(|name| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_"));
    let done =
        of_cargo.fold(demo.corosync_peer(), Program::env_remove).env_remove("MAKEFLAGS").timeout(10 * TIMEOUT).run();
    let text = &done.expect_success().stdout;
    for words in ["40001 bytes per write", "was out of the ring after", "2 of 3 nodes online", "sandbox restart 3"] {
        assert!(text.contains(words), "{words}:\n{text}");
    }
    assert!(text.lines().any(|line| line.contains("node3") && line.contains(" DOWN")), "{text}");
    // Two programs show the commit, which may be newer than the staged tree.
    let compiled = done.stderr.lines().filter_map(|line| line.trim().strip_prefix("Compiling ")?.split(' ').next());
    assert_eq!(Vec::from_iter(compiled.filter(|name| !["evensong", "evensongd"].contains(name))), [""; 0]);
}
