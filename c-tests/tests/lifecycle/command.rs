//! The daemon's command line, and its response to an invalid configuration.

use c_tests::{Finished, Setup};

/// Runs the daemon with this configuration and these options.
fn run_daemon(text: &str, options: &[&str]) -> Finished {
    Setup::default().config(text).prepare().program_line().args(options).run()
}

#[test]
fn the_version_has_the_format_that_tools_parse() {
    let done = Setup::default().prepare().program_line().arg("-v").run();
    assert_eq!(done.code(), Some(0));
    assert!(done.stdout.starts_with("Corosync Cluster Engine, version '3.1.10'\n"), "{}", done.stdout);
    assert!(done.stdout.contains("evensong"), "{}", done.stdout);
    assert_eq!(done.stderr, "");
}

#[test]
fn unknown_options_exit_with_status_1() {
    let done = Setup::default().prepare().program_line().arg("-X").run();
    assert_eq!((done.code(), done.stdout.as_str()), (Some(1), ""));
    assert!(done.stderr.contains("-X"), "{}", done.stderr);
}

#[test]
fn a_missing_file_is_named_in_the_error() {
    let daemon = Setup::default().without_config().prepare();
    let done = daemon.program_line().args(["-c", "/nowhere/evensong.conf"]).run();
    assert_eq!(done.code(), Some(8));
    assert!(done.stderr.contains("/nowhere/evensong.conf"), "{}", done.stderr);
    assert!(!daemon.run_dir().exists(), "the daemon started without its file");
}

#[test]
fn a_good_file_passes() {
    let done = run_daemon(c_tests::daemon::CONFIG, &["-t"]);
    assert_eq!(done.code(), Some(0), "{}", done.stderr);
}

#[test]
fn the_check_lists_every_problem_with_file_line_key_and_a_hint() {
    let text = "totem {\n  version: 2\n  tokn: 1000\n  netmtu: 5\n}\n\
                system {\n  sched_rr: perhaps\n}\n\
                logging {\n  to_syslog: maybe\n}\n\
                evensong {\n  single_node: yes\n  ipc_clients_max: 0\n  reader_timeout_ms: soon\n}\n";
    let done = run_daemon(text, &["-t"]);
    assert!(done.code().is_some_and(|code| code != 0), "{}", done.stderr);
    let expected = [
        (3, "totem.tokn", "token"),
        (4, "totem.netmtu", "576"),
        (7, "system.sched_rr", "yes"),
        (10, "logging.to_syslog", "yes"),
        (14, "evensong.ipc_clients_max", "1"),
        (15, "evensong.reader_timeout_ms", "1"),
    ];
    for (line, key, hint) in expected {
        let place = format!("evensong.conf:{line}:");
        let at = done.stderr.lines().position(|one| one.contains(&place) && one.contains(key));
        let at = at.unwrap_or_else(|| panic!("nothing about {key} in line {line}:\n{}", done.stderr));
        // A hint may be on the following line.
        let message: String = done.stderr.lines().skip(at).take(2).collect();
        assert!(message.contains(hint), "{message:?} lacks {hint:?}");
    }
    // Without `-t`, the daemon refuses to start and reports the same problems.
    let start = run_daemon(text, &[]);
    assert!(
        start.code().is_some_and(|code| code != 0) && start.stderr.contains("evensong.conf:14:"),
        "{}",
        start.stderr
    );
}

#[test]
fn the_check_and_the_start_both_refuse_nozzle() {
    let node =
        |id: u8| format!("  node {{\n    name: node{id}\n    nodeid: {id}\n    ring0_addr: 127.0.0.{id}\n  }}\n");
    let text = format!("totem {{\n  version: 2\n  cluster_name: two\n}}\nnodelist {{\n{}{}}}\n", node(1), node(2));
    assert_eq!(run_daemon(&text, &["-t", "--strict"]).code(), Some(0));
    for options in [&["-t"][..], &[]] {
        let done = run_daemon(&format!("nozzle {{\n  name: tap0\n}}\n{text}"), options);
        assert_eq!(done.code(), Some(8), "{}{}", done.stdout, done.stderr);
        assert!(done.stderr.contains("conf:1: error: nozzle: nozzle devices are not supported"), "{}", done.stderr);
    }
}

#[test]
fn garbage_in_the_file_is_an_error_and_not_a_crash() {
    for text in ["", "}", "totem {", "totem {\n version: 2\n", "\u{0}\u{1}\u{2}", "a: b\n:\n: :\n{ {\n"] {
        let done = run_daemon(text, &["-t"]);
        assert!(done.code().is_some_and(|code| code != 0), "{text:?}: {}", done.stderr);
        assert!(done.stderr.contains("evensong.conf"), "{text:?}: {}", done.stderr);
    }
}
