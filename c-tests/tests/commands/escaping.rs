//! Text that users supply, such as names and cmap values, is escaped in the output of the commands and in the log.
//! It therefore cannot control a terminal or forge a line. The end of the test covers the exceptions for scripts.

use c_tests::lab::{Config, Engine, Lab};
use c_tests::stage;
use serde_json::Value;

/// Text with control characters that is short enough for a process name.
const TEXT: &str = "a\x1b[2J\nb\u{9b}";
const ESCAPED: &str = r"a\x1B[2J\x0Ab\xC2\x9B";
/// Such text for places that cannot hold a newline, such as values in corosync.conf.
const WORD: &str = "w\x1b[2J";
const WORD_ESCAPED: &str = r"w\x1B[2J";

#[track_caller]
fn assert_escaped(what: &str, shown: &str, expected: &str) {
    assert!(!shown.contains(['\x1b', '\u{9b}']) && shown.contains(expected), "{what}: {shown:?}");
}

#[test]
fn text_of_users_is_escaped() {
    let Some(lab) = Lab::new(1) else { return };
    let node = lab.node(1);
    let config = Config::default().section("quorum {\n  provider: corosync_votequorum\n}").text(1);
    let config = config.replace("name: lab", &format!("name: \"{WORD}\"")).replace("node1", WORD);
    node.write("/etc/corosync/corosync.conf", config);
    node.start(Engine::Evensong);
    let command = |line: &str| {
        let mut words = line.split(' ');
        node.program(stage::usr().join(words.next().expect("a name"))).args(words)
    };
    command("sbin/corosync-cmapctl -s tests.text str").arg(TEXT).run().expect_success();
    let notifyd = command("sbin/corosync-notifyd -f -o").spawn();
    // A process is named after the path by which it was started.
    let link = format!("/run/{TEXT}");
    std::os::unix::fs::symlink(stage::usr().join("sbin/corosync-cmapctl"), node.path(&link)).expect("a new link");
    let mut client = node.program(&link).args(["-t", "tests.text"]).spawn();
    client.expect_line("Type");
    for (line, expected) in [
        ("bin/evensong status", ESCAPED),
        ("bin/evensong report", &format!("\ntests.text: {ESCAPED}\n")),
        ("bin/evensong report --json", r"a\u001b[2J\nb\u009b"),
        ("sbin/corosync-cmapctl", ESCAPED),
        ("sbin/corosync-cmapctl -m stats", ESCAPED),
        (&format!("sbin/corosync-cmapctl -g {WORD}"), WORD_ESCAPED),
        ("sbin/corosync-quorumtool -l", WORD_ESCAPED),
        ("bin/corosync-blackbox", WORD_ESCAPED),
        ("sbin/evensongd -t", WORD_ESCAPED),
    ] {
        let done = command(line).run();
        assert_escaped(line, &(done.stdout + &done.stderr), expected);
    }
    // notifyd prints a client's name after a dot, and `TEXT` begins with `a`.
    lab.wait_until("notifyd reports the client", || {
        node.program(&link).run().expect_success();
        notifyd.stderr_text().contains(".a")
    });
    assert_escaped("notifyd", &notifyd.stderr_text(), ESCAPED);
    assert_escaped("the log", &node.log(), WORD_ESCAPED);

    // A script that reads a key with `-g`, or decodes the output of `--json`, still gets the exact value.
    assert_eq!(command("sbin/corosync-cmapctl -g tests.text").run().stdout, format!("tests.text (str) = {TEXT}\n"));
    let json = command("sbin/corosync-cmapctl --json tests.text").run().stdout;
    assert_eq!(serde_json::from_str::<Value>(&json).expect("JSON")[0]["value"], TEXT);
}
