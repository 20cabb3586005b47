//! Common mistakes in corosync.conf. Each case edits one valid file, and checks what the daemon reports.

use std::io::Write;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::time::Duration;

use c_tests::{stage, Setup};

use crate::life::logged;

const GOOD: &str = "\
totem {
    version: 2
    cluster_name: lab
    transport: udpu
}
nodelist {
    node {
        name: a
        nodeid: 1
        ring0_addr: 127.0.0.1
    }
    node {
        name: b
        nodeid: 2
        ring0_addr: 127.0.0.2
    }
}
quorum {
    provider: corosync_votequorum
    two_node: 1
}
logging {
    to_stderr: yes
    to_syslog: no
}
";

/// A mistake: its name, the replacements in `GOOD`, the exit status of `-t`, and the expected messages. The parts of a
/// message are separated by `|`, and must all appear on one line. Entries without messages are valid files, which must
/// also pass `--strict`; all other entries must fail it.
type Mistake = (&'static str, &'static [(&'static str, &'static str)], i32, &'static [&'static str]);

const MISTAKES: &[Mistake] = &[
    ("none", &[], 0, &[]),
    ("CRLF line ends", &[("\n", "\r\n")], 0, &[]),
    ("a bracket is missing", &[("    }\n}\nquorum", "}\nquorum")], 8, &[":24: error: nodelist|line 6|line 12"]),
    ("names are misspelt", &[("version: 2", "version: 2\n    tokenn: 5000"), ("two_node", "two_nodes"), ("quorum {", "quorm {")], 0, &[
        ":3: warning: totem.tokenn|\"token\"",
        ":19: warning: quorm|\"quorum\"",
    ]),
    ("a duplicate node id", &[("nodeid: 2", "nodeid: 1")], 8, &[":14: error|\"a\"|\"b\""]),
    ("a node has no address", &[("        ring0_addr: 127.0.0.2\n", "")], 8, &[":12: error|\"b\" has no address|ring0_addr"]),
    ("a comment after a name", &[("name: b", "name: b # the second")], 0, &[":13: warning|# the second|line of its own"]),
    ("the uuid that pcs writes", &[("version: 2", "version: 2\n    cluster_uuid: 00112233445566778899aabbccddeeff")], 0, &[]),
    ("a key that is not obsolete, because dlm_controld reads it", &[("version: 2", "version: 2\n    rrp_mode: passive")], 0, &[]),
    ("a duplicate name", &[("name: b", "name: a")], 8, &[":12: error: nodelist.node.name|line 7"]),
    ("a file of 2010", &[
        ("totem {", "compatibility: whitetank\naisexec {\n user: root\n}\namf {\n mode: disabled\n}\ntotem {\n threads: 0\n rrp_mode: none"),
        ("nodelist {\n    node {", "service {\n ver: 0\n name: pacemaker"),
        ("        name: a\n        nodeid: 1\n        ring0_addr: 127.0.0.1\n    }\n    node {\n        name: b\n        nodeid: 2\n        ring0_addr: 127.0.0.2\n    }\n", ""),
    ], 8, &[":1: warning: compatibility", ":2: warning: aisexec", ":5: warning: amf", "totem.threads", "warning: service", "error: nodelist|nodelist { node { } }"]),
    ("IPv4 and IPv6 on one link", &[("127.0.0.2", "fd00:77::2")], 8, &[":15: error|link 0 mixes|fd00:77::2|127.0.0.1"]),
    ("a token timeout of 0", &[("version: 2", "version: 2\n    token: 0")], 0, &[":3: warning: totem.token|default"]),
    ("a token timeout that is too long", &[("version: 2", "version: 2\n    token: 99999999999")], 8, &[":3: error: totem.token|4294967295"]),
    ("a token timeout that is too short", &[("version: 2", "version: 2\n    token: 10")], 8, &[":3: error: totem.token|10 ms|30 ms"]),
    ("contradictory timeouts", &[("version: 2", "version: 2\n    token: 1000\n    join: 5000")], 8, &[":4: error|5000 ms|1200 ms"]),
    ("a missing key file", &[("udpu", "knet"), ("version: 2", "version: 2\n    crypto_hash: sha256\n    crypto_cipher: aes256\n    keyfile: /nowhere/key")], 8, &[
        "error: totem.keyfile|/nowhere/key",
    ]),
    ("secauth without knet", &[("udpu", "udpu\n    secauth: on")], 8, &[":5: error: totem.secauth|knet|unprotected"]),
    ("an sctp link", &[("transport: udpu", "interface {\n knet_transport: sctp\n}")], 8, &[":5: error|sctp links are not supported"]),
    ("two_node with auto_tie_breaker", &[("two_node: 1", "two_node: 1\n    auto_tie_breaker: 1")], 0, &[":20: warning: quorum.two_node|auto_tie_breaker"]),
    ("a bracket on a line of its own", &[("totem {", "totem\n{")], 8, &[":1: error: totem|same line"]),
    ("a node id too large for knet", &[("udpu", "knet"), ("nodeid: 2", "nodeid: 65536")], 8, &[":14: error|65536"]),
    ("no node has a local address", &[("127.0.0.1", "192.0.2.77"), ("127.0.0.2", "192.0.2.78")], 8, &["error: nodelist|this host|127.0.0.1"]),
    ("words for numbers and numbers for words", &[("two_node: 1", "two_node: yes"), ("to_syslog: no", "to_syslog: maybe")], 8, &[
        ":20: error: quorum.two_node|255|yes",
        ":24: error: logging.to_syslog|maybe",
    ]),
    ("quotes", &[("udpu", "\"udpu\""), ("lab", "\"lab\"")], 8, &[":4: error: totem.transport|quotes", ":3: warning: totem.cluster_name|quotes"]),
    ("a port out of range", &[("}\nnodelist", "    interface {\n        mcastport: 70000\n    }\n}\nnodelist")], 8, &[":6: error|70000|65535"]),
    ("a log file in a missing directory", &[("to_syslog: no", "to_syslog: no\n    to_logfile: yes\n    logfile: /nowhere/c.log")], 7, &[
        ":26: error: logging.logfile|/nowhere/c.log",
    ]),
    ("a zero-width space", &[("nodeid: 2", "nodeid:\u{200b}2")], 8, &[":14: error: nodelist.node.nodeid|U+200B"]),
    ("a name that is empty", &[("cluster_name: lab", "cluster_name:")], 0, &[":3: warning: totem.cluster_name|unset"]),
];

#[test]
fn the_configuration_check_reports_each_mistake() {
    let mut wrong = String::new();
    for (name, changes, status, messages) in MISTAKES {
        let text = changes.iter().fold(GOOD.to_owned(), |text, (from, to)| {
            assert!(text.contains(from), "{name}: nothing to change");
            text.replace(from, to)
        });
        let daemon = Setup::default().config(&text).prepare();
        let done = daemon.program_line().arg("-t").run();
        let strict = daemon.program_line().args(["-t", "--strict"]).run();
        let found = |words: &&str| done.stderr.lines().any(|line| words.split('|').all(|word| line.contains(word)));
        let missed: Vec<&&str> = messages.iter().filter(|words| !found(words)).collect();
        let errors = done.stderr.lines().filter(|line| line.contains(": error: ")).count();
        let expected = messages.iter().filter(|words| words.contains("error")).count();
        let fits = done.code() == Some(*status) && missed.is_empty() && errors == expected;
        let fits = fits
            && (strict.code() == Some(0)) == messages.is_empty()
            && (!messages.is_empty() || done.stderr.is_empty());
        if !fits {
            wrong += &format!(
                "{name}: status {:?}, strict {:?}, not reported: {missed:?}\n{}\n",
                done.code(),
                strict.code(),
                done.stderr
            );
        }
    }
    assert!(wrong.is_empty(), "{wrong}");
}

#[test]
fn an_empty_file_is_reported_as_empty() {
    let done = Setup::default().config("").prepare().program_line().arg("-t").run();
    assert_eq!(done.code(), Some(8));
    assert!(done.stderr.contains("the file is empty"), "{}", done.stderr);
}

#[test]
fn huge_and_unusual_files_get_short_and_accurate_messages() {
    let keys: String = (0..70_000).map(|index| format!("k{index}: 1\n")).collect();
    for (text, status, message) in [
        (GOOD.replace("name: b", &keys), 0, "69950 more problems are not shown"),
        ("a {\n".repeat(170_000), 8, "more problems are not shown"),
        (GOOD.replace("nodelist {", &format!("nodelist {{\n{}", "node {\n}\n".repeat(200))), 8, "more problems"),
        ("# comment\n".repeat(300_000) + GOOD, 8, "more than the limit of 1048576 bytes"),
        (format!("{GOOD}a {{\n}}\n"), 0, "a: unknown section, ignored\n"),
        (format!("# comment\n{GOOD}").replace('\n', "\r"), 0, "CR line ends"),
        (format!("\u{feff}{GOOD}").replace("127.0.0.2", "127.0.0.2 # b"), 0, "byte order mark"),
    ] {
        let done = Setup::default().config(&text).prepare().program_line().arg("-t").run();
        // The daemon lists at most 50 problems of each of the four severities, and one line that counts the rest.
        assert!(done.stderr.lines().count() <= 4 * 50 + 1, "{message}: {} bytes", done.stderr.len());
        assert!(done.stderr.contains(message) && !done.stderr.contains("empty"), "{message}: {}", done.stderr);
        assert_eq!(done.code(), Some(status), "{}", done.stderr);
    }
}

/// The value of a cmap key.
fn value(daemon: &c_tests::Daemon, key: &str) -> String {
    let tool = stage::usr().join("sbin/corosync-cmapctl");
    daemon.client(&tool).args(["-qg", key]).run().expect_success().stdout.trim_end().to_owned()
}

#[test]
fn a_long_value_is_not_truncated() {
    let name = "n".repeat(300);
    let daemon = Setup::default().config(&c_tests::daemon::CONFIG.replace("tests", &name)).start();
    assert_eq!(value(&daemon, "totem.cluster_name"), name);
}

#[test]
fn a_log_file_that_cannot_be_written_does_not_keep_a_node_from_starting() {
    let text = c_tests::daemon::CONFIG.replace("to_logfile: no", "to_logfile: yes\n  logfile: /nowhere/c.log");
    let daemon = Setup::default().config(&text).start();
    logged(&daemon, "/nowhere/c.log");
    assert_eq!(value(&daemon, "totem.version"), "2");
}

/// The error must go to standard error, because no configured log target works.
#[test]
fn an_unwritable_log_file_is_reported_at_the_start_when_it_is_the_only_target() {
    let text = c_tests::daemon::CONFIG
        .replace("to_logfile: no", "to_logfile: yes\n  logfile: /nowhere/c.log")
        .replace("to_stderr: yes", "to_stderr: no");
    let daemon = Setup::default().config(&text).start();
    logged(&daemon, "/nowhere/c.log");
}

#[test]
fn backup_files_in_uidgid_d_are_ignored() {
    let mut daemon = Setup::default().prepare();
    let directory = daemon.dir().join("uidgid.d");
    std::fs::create_dir(&directory).expect("a writable directory");
    std::fs::write(directory.join("app"), "uidgid {\n  uid: 4711\n}\n").expect("write access to the test's own files");
    for (name, text) in [("app.bak", "uidgid {\n  uid: 4712\n}\n"), ("app~", "half a li"), ("app.rpmsave", "}")] {
        std::fs::write(directory.join(name), text).expect("write access to the test's own files");
    }
    daemon.restart();
    assert_eq!(value(&daemon, "uidgid.config.uid.4711"), "1");
    let tool = stage::usr().join("sbin/corosync-cmapctl");
    let shown = daemon.client(&tool).arg("uidgid.").run();
    assert!(!shown.stdout.contains("4712"), "{}", shown.stdout);
}

#[test]
fn a_daemon_that_cannot_start_exits_even_if_its_standard_error_blocks() {
    let (mut full, _unread) = UnixStream::pair().expect("a pair of sockets");
    full.set_nonblocking(true).expect("a socket option");
    while full.write(&[b'x'; 4096]).is_ok() {}
    full.set_nonblocking(false).expect("a socket option");
    let daemon = Setup::default().config(&GOOD.replace("nodeid: 2", "nodeid: 1")).prepare();
    let mut process = c_tests::Program::new(stage::daemon())
        .command()
        .args(["-f", "-c"])
        .arg(daemon.config_path())
        .env("EVENSONG_RUN_DIR", daemon.run_dir())
        .stderr(OwnedFd::from(full))
        .spawn()
        .expect("the daemon can be started");
    let mut ended = None;
    for _ in 0..200 {
        ended = process.try_wait().expect("a child process");
        if ended.is_some() {
            break;
        }
        std::thread::sleep(Duration::from_millis(50));
    }
    if ended.is_none() {
        process.kill().expect("a child process");
        process.wait().expect("a child process");
    }
    assert_eq!(ended.and_then(|status| status.code()), Some(8));
}
