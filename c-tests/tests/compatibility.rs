//! This build can read the files that release 0.1.0 wrote, and still has all JSON fields and cmap keys of that release.
//! `fixtures/0.1.0/README.md` says how the fixtures were recorded, and why they cover the later releases. A library or
//! daemon up to release 0.5.0 is refused.

use std::collections::BTreeSet;
use std::fs;
use std::io::{Read, Write};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::time::Duration;

use c_tests::json::Fields;
use c_tests::lab::{Config, Engine, Group, Lab, Node};
use c_tests::{stage, Program, Setup};
use evensong_proto::{
    Hello, Service, Status, Welcome, DEFAULT_RING, HELLO_SIZE, RUN_DIR_ENV, SOCKET_NAME, WELCOME_SIZE,
};
use serde_json::Value;

/// If this environment variable names a directory, the test records this build's output and files there, as fixtures
/// for later releases.
const RECORD: &str = "EVENSONG_RECORD_FIXTURES";
const TRACKING: &str = "provider: corosync_votequorum\n  expected_votes_tracking: 1";

/// Pairs of a fixture's name and the command that produced it, in the order in which they run.
const COMMANDS: [(&str, &str); 17] = [
    ("status", "evensong status"),
    ("report", "evensong report -c /run/edited.conf"),
    ("cmapctl", "corosync-cmapctl"),
    ("cmapctl-stats", "corosync-cmapctl -m stats"),
    ("cfgtool-links", "corosync-cfgtool -s"),
    ("cfgtool-nodes", "corosync-cfgtool -n"),
    ("cfgtool-addresses", "corosync-cfgtool -a 2"),
    ("cpgtool", "corosync-cpgtool"),
    ("cpgtool-names", "corosync-cpgtool -n"),
    ("quorumtool-status", "corosync-quorumtool -s"),
    ("quorumtool-nodes", "corosync-quorumtool -l"),
    ("keygen", "corosync-keygen -k /run/key"),
    ("cfgtool-reload", "corosync-cfgtool -R"),
    ("cfgtool-reopen", "corosync-cfgtool -L"),
    ("cfgtool-kill-unknown", "corosync-cfgtool -k 9"),
    ("cfgtool-kill", "corosync-cfgtool -k 2"),
    ("cfgtool-halt", "corosync-cfgtool -H"),
];

fn fixture(name: &str) -> PathBuf {
    stage::root().join("c-tests/fixtures/0.1.0").join(name)
}

fn read(name: &str) -> String {
    fs::read_to_string(fixture(name)).unwrap_or_else(|error| panic!("{name}: {error}"))
}

fn parse(text: &str) -> Value {
    serde_json::from_str(text).unwrap_or_else(|error| panic!("{error}: {text}"))
}

#[test]
fn state_files_are_read_and_keep_their_format() {
    if cfg!(target_endian = "big") {
        c_tests::skip!("state files use host byte order, and the fixtures are little-endian");
    }
    let config = c_tests::daemon::CONFIG.replace("provider: corosync_votequorum", TRACKING);
    let mut daemon = Setup::default().config(&config).prepare();
    for name in ["ringid_1", "ev_tracking"] {
        fs::copy(fixture(name), daemon.dir().join(name)).expect("a writable directory");
    }
    let stored = |path: PathBuf| u64::from_le_bytes(fs::read(path).expect("a file").try_into().expect("8 bytes"));
    daemon.restart();
    let status =
        parse(&daemon.client(&stage::usr().join("sbin/corosync-quorumtool")).args(["-s", "--json"]).run().stdout);
    // With one node in the nodelist, only ev_tracking can make the daemon expect three votes.
    assert!(status["highest_expected"] == 3 && status["quorate"] == false, "{status}");
    assert!(daemon.stop().0.success());

    let (before, after) = (stored(fixture("ringid_1")), stored(daemon.dir().join("ringid_1")));
    let seq = status["ring"].as_str().and_then(|id| u64::from_str_radix(id.strip_prefix("1.")?, 16).ok());
    let seq = seq.expect("a ring id");
    assert!((before + 1..=before + 8).contains(&seq), "ring sequence number {seq} does not follow {before}");
    // The daemon reserves sequence numbers ahead of their use.
    assert!((seq..=seq + 256).contains(&after), "{after} is stored for ring sequence number {seq}");
    assert_eq!(fs::read(daemon.dir().join("expected_votes")).expect("a file"), 3u32.to_le_bytes());
    assert!(!daemon.dir().join("ev_tracking").exists(), "ev_tracking remains, and corosync would use its stale value");
    daemon.restart();
    let status =
        parse(&daemon.client(&stage::usr().join("sbin/corosync-quorumtool")).args(["-s", "--json"]).run().stdout);
    assert_eq!(status["highest_expected"], 3, "the votes that were migrated from ev_tracking are lost");
}

#[test]
fn every_record_of_a_blackbox_file_is_read() {
    let command = Program::new(stage::usr().join("bin/corosync-blackbox")).arg(fixture("fdata")).env("TZ", "UTC");
    assert_eq!(command.run().expect_success().stdout, read("fdata.txt"));
    let records = |text: &str| {
        let fields = |record: &Value| ["time", "priority", "place", "text"].map(|name| record[name].clone());
        parse(text).as_array().expect("a list").iter().map(fields).collect::<Vec<_>>()
    };
    assert_eq!(records(&command.arg("--json").run().expect_success().stdout), records(&read("json/blackbox.json")));
}

/// The libraries up to release 0.4.0 set no flag in their handshake, and those of 0.5.0 the flag 1.
#[test]
fn a_library_up_to_release_0_5_0_is_refused_and_the_log_has_the_remedy() {
    for flags in [0, 1] {
        let mut daemon = Setup::default().start();
        let mut socket = UnixStream::connect(daemon.run_dir().join(SOCKET_NAME)).expect("a daemon");
        let hello = Hello { version_min: 1, version_max: 1, service: Service::Cpg as u32, pid: 1, flags };
        socket.write_all(&hello.to_bytes()).expect("a handshake");
        let mut answer = [0; WELCOME_SIZE];
        socket.read_exact(&mut answer).expect("an answer");
        assert_eq!(Welcome::from_bytes(&answer), Some(Welcome::refusal(Status::Version.code())));
        assert!(daemon.stop().0.success());
        assert!(daemon.log().contains("link it again if it is linked statically"), "{}", daemon.log());
    }
}

/// The mock answers as a daemon up to release 0.5.0 does, without features.
#[test]
fn a_command_tells_the_operator_to_restart_a_daemon_up_to_release_0_5_0() {
    let directory = tempfile::tempdir().expect("a directory");
    let listener = UnixListener::bind(directory.path().join(SOCKET_NAME)).expect("a socket");
    std::thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            client.read_exact(&mut [0; HELLO_SIZE]).expect("a handshake");
            client.write_all(&Welcome { features: 0, ..Welcome::accept(DEFAULT_RING) }.to_bytes()).expect("a client");
        }
    });
    for (command, argument) in [("bin/evensong", "status"), ("sbin/corosync-cfgtool", "-R")] {
        let done = Program::new(stage::usr().join(command)).arg(argument).env(RUN_DIR_ENV, directory.path()).run();
        assert_ne!(done.code(), Some(0), "{command}");
        assert!(done.stderr.contains("incompatible release: restart it"), "{command}: {}", done.stderr);
    }
}

/// Unlike the recorded output of the commands, the schema includes fields that the recorded cluster did not produce,
/// such as those of a quorum device.
#[test]
fn the_schema_keeps_every_field() {
    let old = parse(&read("json/schema.json"));
    let new = parse(&Program::new(stage::usr().join("bin/evensong")).arg("schema").run().expect_success().stdout);
    let mut broken = Vec::new();
    for name in old["$defs"].as_object().expect("definitions").keys() {
        let lines = Fields::of_schema(&old, name).broken_by(&Fields::of_schema(&new, name));
        broken.extend(lines.iter().map(|line| format!("{name}: {line}")));
    }
    assert!(broken.is_empty(), "{}", broken.join("\n"));
}

fn command(node: &Node, line: &str) -> Program {
    let path = format!("{0}/bin:{0}/sbin:/usr/bin:/bin", stage::usr().display());
    node.program("sh").args(["-c", line]).env("PATH", path).env("TZ", "UTC")
}

/// One line of output from `corosync-cmapctl --json -t`. That command does not report when it is ready, so the key is
/// changed until it prints a line.
fn tracked_change(node: &Node) -> String {
    let mut tracker = command(node, "corosync-cmapctl --json -t tests.key").spawn();
    let change = (0..200).find_map(|value| {
        command(node, &format!("corosync-cmapctl -s tests.key u8 {value}")).run().expect_success();
        tracker.line_within(Duration::from_millis(50))
    });
    change.expect("a tracked change") + "\n"
}

/// The names and types of the cmap keys in `list`. The ids in the key of an IPC connection are replaced by `*`. The
/// keys under `stats.schedmiss`, which record scheduling pauses, are left out.
fn keys(list: &Value) -> BTreeSet<String> {
    let describe = |entry: &Value| match entry["key"].as_str()?.split('.').collect::<Vec<_>>()[..] {
        ["stats", "schedmiss", ..] => None,
        ["stats", "ipcs", _service, _pid, _connection, name] => Some(format!("stats.ipcs.*.{name} {}", entry["type"])),
        ref parts => Some(format!("{} {}", parts.join("."), entry["type"])),
    };
    list.as_array().into_iter().flatten().filter_map(describe).collect()
}

fn record(directory: &Path, node: &Node, outputs: &[(&str, String)]) {
    fs::create_dir_all(directory.join("json")).expect("a writable directory");
    for (name, text) in outputs {
        fs::write(directory.join(format!("json/{name}.json")), text).expect("a writable directory");
    }
    let script = "set -e; for name in ringid_1 expected_votes fdata; do cat /var/lib/corosync/$name >\"$0/$name\"; done
        corosync-blackbox \"$0/fdata\" >\"$0/fdata.txt\"; evensong schema >\"$0/json/schema.json\"";
    command(node, script).arg(directory).run().expect_success();
}

#[test]
fn commands_keep_every_json_field_and_cmap_key() {
    let Some(lab) = Lab::new(3) else { return };
    // Node 3 stays absent and `/run/edited.conf` differs from the running configuration, so that the lists of problems
    // and differences in the JSON output have entries whose fields can be compared.
    let config = Config::default().token(5000).section(&format!("quorum {{\n  {TRACKING}\n}}"));
    let node = lab.node(1);
    node.write("/run/edited.conf", config.clone().token(6000).totem("unknown_key: 1").text(3));
    lab.configure(config);
    lab.form(&[Engine::Evensong; 2]);
    let _group = Group::join(&lab, "group", &[1, 2]);
    let run = |(name, line): (&'static str, &str)| (name, command(node, &format!("{line} --json")).run().stdout);
    let mut outputs = vec![run(("blackbox", "corosync-blackbox")), ("cmapctl-track", tracked_change(node))];
    outputs.extend(COMMANDS.map(run));
    if let Some(directory) = std::env::var_os(RECORD) {
        record(Path::new(&directory), node, &outputs);
    }
    let mut broken = Vec::new();
    for (name, text) in outputs {
        assert!(!text.is_empty(), "{name} printed nothing");
        let (mut old, mut new) = (parse(&read(&format!("json/{name}.json"))), parse(&text));
        broken.extend(keys(&old).difference(&keys(&new)).map(|key| format!("{name}: key {key} is missing")));
        drop_floats(&mut old);
        drop_floats(&mut new);
        let lines = Fields::of_document(&old).broken_by(&Fields::of_document(&new));
        broken.extend(lines.iter().map(|line| format!("{name}: {line}")));
    }
    assert!(broken.is_empty(), "{}", broken.join("\n"));
}

/// Removes floating-point cmap entries: scheduling pauses add them, so they exist only on a busy host.
fn drop_floats(value: &mut Value) {
    match value {
        Value::Array(entries) => entries.retain(|entry| entry["type"] != "flt" && entry["type"] != "dbl"),
        Value::Object(fields) => fields.values_mut().for_each(drop_floats),
        _ => {}
    }
}
