//! `evensong metrics` and its alert rules, with real daemons and promtool.

use std::io::{ErrorKind, Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::time::Duration;

use c_tests::compile::source;
use c_tests::lab::Engine::Evensong;
use c_tests::lab::{Config, Group, Lab};
use c_tests::{compile, stage, Against, Daemon, Program, Running};
use nix::sys::signal::Signal;

const PROMTOOL: &str = "/usr/bin/promtool";
const RULES: &str = "dist/share/evensong/alerts.yml";
const RULE_TESTS: &str = "c-tests/fixtures/alerts-test.yml";
const TIMEOUT: Duration = Duration::from_secs(60);
/// A `--timeout` that no test outlasts.
const NEVER: &str = "3600";
const SCRAPE: &str = "GET /metrics HTTP/1.1\r\nHost: test\r\n\r\n";

fn promtool(arguments: &[&str], input: Option<&str>) {
    if !Path::new(PROMTOOL).exists() {
        return c_tests::skipped("promtool is not installed (make deps COROSYNC=1)");
    }
    let mut tool = Program::new(PROMTOOL).args(arguments).timeout(TIMEOUT).spawn();
    input.into_iter().for_each(|text| tool.say(text));
    tool.close_stdin();
    tool.finish().expect_success();
}

fn file(name: &str) -> String {
    std::fs::read_to_string(stage::root().join(name)).expect(name)
}

/// The value of the first sample whose line begins with `evensong_` followed by `start`.
fn value(text: &str, start: &str) -> Option<f64> {
    text.lines().find(|line| line.starts_with(&format!("evensong_{start}")))?.rsplit(' ').next()?.parse().ok()
}

#[track_caller]
fn assert_down(text: &str) {
    assert_eq!(text.lines().filter(|line| !line.starts_with('#')).collect::<Vec<_>>(), ["evensong_up 0"]);
}

fn metrics(daemon: &Daemon, timeout: &str) -> Program {
    daemon.client(&stage::usr().join("bin/evensong")).args(["metrics", "--timeout", timeout]).timeout(TIMEOUT)
}

struct Exporter {
    process: Running,
    address: String,
}

impl Exporter {
    fn start(daemon: &Daemon, timeout: &str) -> Exporter {
        let mut process = metrics(daemon, timeout).args(["--listen", "0"]).spawn();
        let line = process.line().expect("the URL");
        let address = line.split('/').nth(2).expect("an address").to_owned();
        assert!(address.starts_with("127.0.0.1:"), "{line}");
        Exporter { process, address }
    }

    fn send(&self, request: &str) -> TcpStream {
        let mut stream = TcpStream::connect(&self.address).expect("a connection");
        stream.set_read_timeout(Some(TIMEOUT)).expect("a timeout");
        stream.write_all(request.as_bytes()).expect("a request");
        stream
    }

    fn scrape(&self) -> String {
        body(self.send(SCRAPE))
    }

    /// The number of the exporter's open descriptors (`fd`) or threads (`task`).
    fn count(&self, what: &str) -> usize {
        std::fs::read_dir(format!("/proc/{}/{what}", self.process.pid())).expect("a process").count()
    }
}

/// Reads until the server closes the connection.
fn response(mut stream: TcpStream) -> String {
    let mut text = String::new();
    if let Err(error) = stream.read_to_string(&mut text) {
        assert_eq!(error.kind(), ErrorKind::ConnectionReset);
    }
    text
}

fn body(stream: TcpStream) -> String {
    let response = response(stream);
    let (head, body) = response.split_once("\r\n\r\n").expect("a response");
    assert!(head.starts_with("HTTP/1.1 200") && head.contains("content-type: text/plain; version=0.0.4"), "{head}");
    body.to_owned()
}

#[test]
fn every_alert_fires_for_its_fault_only() {
    let tests = file(RULE_TESTS);
    for (_, alert) in file(RULES).lines().filter_map(|line| line.split_once("- alert: ")) {
        assert!(tests.contains(&format!("alertname: {alert}\n")), "{alert} has no test");
    }
    for (verb, name) in [("check", RULES), ("test", RULE_TESTS)] {
        promtool(&[verb, "rules", &stage::root().join(name).to_string_lossy()], None);
    }
}

#[test]
fn a_daemon_that_has_exited_is_reported_at_once() {
    let mut daemon = Daemon::start();
    let exporter = Exporter::start(&daemon, NEVER);
    // A restart between two scrapes is no outage.
    for _ in 0..2 {
        assert_eq!(value(&exporter.scrape(), "members "), Some(1.0));
        daemon.stop();
        daemon.restart();
    }
    daemon.kill();
    assert_down(&exporter.scrape());
    let once = metrics(&daemon, NEVER).run();
    assert_down(&once.stdout);
    assert!(once.code() == Some(1) && once.stderr.contains("Cannot connect"), "{once:?}");
    promtool(&["check", "metrics"], Some(&once.stdout));
    daemon.restart();
    assert_eq!(value(&exporter.scrape(), "up "), Some(1.0));
}

#[test]
fn a_frozen_daemon_is_reported_and_blocks_one_thread() {
    let mut daemon = Daemon::start();
    let exporter = Exporter::start(&daemon, "0.5");
    let await_up = || assert!((0..100).any(|_| value(&exporter.scrape(), "up ") == Some(1.0)));
    await_up();
    daemon.signal(Signal::SIGSTOP);
    let once = metrics(&daemon, "0.1").run();
    assert_down(&once.stdout);
    assert!(once.code() == Some(1) && once.stderr.contains("is not responding"), "{once:?}");
    [SCRAPE; 20].map(|request| exporter.send(request)).into_iter().for_each(|stream| assert_down(&body(stream)));
    // The exporter has its main thread, and one thread that waits for the daemon on behalf of all scrapes.
    assert_eq!(exporter.count("task"), 2);
    daemon.signal(Signal::SIGCONT);
    await_up();
}

#[test]
fn idle_and_invalid_requests_do_not_block_scrapes() {
    let mut daemon = Daemon::start();
    let exporter = Exporter::start(&daemon, NEVER);
    exporter.scrape();
    let descriptors = exporter.count("fd");
    daemon.signal(Signal::SIGSTOP);
    let pending = exporter.send(SCRAPE);
    let oversized = format!("GET /metrics HTTP/1.1\r\nA: {}", "a".repeat(40_000));
    for (request, status) in
        [("GET / HTTP/1.1\r\n\r\n", 404), ("PUT /metrics HTTP/1.1\r\n\r\n", 405), ("\0\r\n", 400), (&oversized, 431)]
    {
        let response = response(exporter.send(request));
        assert!(response.starts_with(&format!("HTTP/1.1 {status}")), "{status}: {response}");
    }
    // The exporter keeps at most 64 connections. It closes the oldest idle ones to make room, but not `pending`.
    let mut idle: Vec<TcpStream> = (0..120).map(|index| exporter.send(&SCRAPE[..index % 20])).collect();
    assert_eq!(response(idle.remove(0)), "");
    daemon.signal(Signal::SIGCONT);
    assert_eq!(value(&exporter.scrape(), "up "), Some(1.0));
    assert_eq!(value(&body(pending), "up "), Some(1.0));
    assert!(exporter.count("fd") <= descriptors + 64);

    let second = metrics(&daemon, NEVER).args(["--listen", &exporter.address]).run();
    assert!(second.code() == Some(1) && second.stderr.contains("Cannot listen on 127.0.0.1:"), "{second:?}");
}

#[test]
fn client_names_are_escaped_and_their_series_end_with_the_client() {
    let daemon = Daemon::start();
    let exporter = Exporter::start(&daemon, NEVER);
    // A process is named after the path by which it was started.
    let link = daemon.dir().join("\"} 1\na\x1b[2J\\");
    std::os::unix::fs::symlink(stage::usr().join("sbin/corosync-cmapctl"), &link).expect("a new link");
    let mut client = daemon.client(&link).args(["-t", "tests.text"]).spawn();
    client.expect_line("Type");
    let series = format!(r#"client_backlog_events{{name="\"}} 1\\x0Aa\\x1B[2J\\",pid="{}"}}"#, client.pid());
    let text = exporter.scrape();
    assert_eq!(value(&text, &series), Some(0.0), "{text}");
    promtool(&["check", "metrics"], Some(&text));
    drop(client);
    assert!((0..300).any(|_| value(&exporter.scrape(), &series).is_none()));
}

/// Waits until a sample of node 1 satisfies `holds`, and returns that scrape.
fn await_sample(lab: &Lab, start: &str, holds: impl Fn(f64) -> bool) -> String {
    let mut text = String::new();
    lab.wait_until(start, || {
        text = lab.node(1).program(stage::usr().join("bin/evensong")).arg("metrics").run().stdout;
        value(&text, start).is_some_and(&holds)
    });
    text
}

fn assert_rules_and_manual_match(text: &str) {
    let names: Vec<&str> =
        text.lines().filter_map(|line| line.strip_prefix("# TYPE evensong_")?.split(' ').next()).collect();
    let manual = file("docs/reference/METRICS.md");
    names.iter().for_each(|name| assert!(manual.contains(&format!("`{name}`")), "{name} is not documented"));
    for word in file(RULES).split(|c: char| !c.is_alphanumeric() && c != '_') {
        assert!(word.strip_prefix("evensong_").is_none_or(|name| names.contains(&name)), "{word} is not exported");
    }
}

#[test]
fn metrics_follow_the_faults_of_a_knet_cluster() {
    let Some(lab) = Lab::new(2) else { return };
    let config = Config::default().knet().links(&[0, 1]).token(10_000).totem("token_retransmit: 50").totem("hold: 30");
    let config = config.interface(0, "knet_ping_interval: 100").interface(1, "knet_ping_timeout: 1000");
    let config = config.section("quorum {\n  provider: corosync_votequorum\n}");
    lab.configure(config.section("evensong {\n  ipc_ring_size: 2560k\n  reader_timeout_ms: 600000\n}"));
    lab.form(&[Evensong; 2]);
    let link = |name: &str, link: u8| format!(r#"link_{name}{{link="{link}",name="node2",node_id="2"}}"#);
    await_sample(&lab, &link("latency_seconds", 1), |seconds| seconds > 0.0 && seconds < 1.0);
    await_sample(&lab, "token_rotation_seconds ", |seconds| seconds > 0.0 && seconds < 1.0);
    assert!(lab.node(1).stat("stats.token.rotation_ns") > 1000);
    let text = await_sample(&lab, "quorate ", |quorate| quorate == 1.0);
    for (name, expected) in [("members ", 2.0), ("quorum_votes ", 2.0), ("token_timeout_seconds ", 10.0)] {
        assert_eq!(value(&text, name), Some(expected), "{name}\n{text}");
    }
    assert!(value(&text, "window_bytes ") > Some(1000.0), "{text}");

    lab.cut_link(2, 1);
    let mut sender = Group::join(&lab, "held", &[1]);
    let mut reader = lab.node(1).client(compile(&source("lab/flow.c"), Against::Staged)).args(["held", "0"]).spawn();
    for command in ["stall", "join"] {
        reader.say(command);
        reader.line().expect("an answer");
    }
    sender.talk(&[0], 100, 50_000);
    await_sample(&lab, "client_backlog_events{name=\"flow", |events| events > 0.0);
    let text = await_sample(&lab, &link("up", 1), |up| up == 0.0);
    assert_eq!((value(&text, &link("up", 0)), value(&text, &link("latency_seconds", 1))), (Some(1.0), None));
    lab.loss(2, 10);
    await_sample(&lab, "retransmits_total ", |frames| frames > 0.0);
    lab.loss(2, 0);
    drop(sender);

    lab.node(2).stop();
    let alone = await_sample(&lab, "quorate ", |quorate| quorate == 0.0);
    for (name, expected) in [("members ", 1.0), ("nodes ", 2.0), ("node_member{name=\"node2\"", 0.0)] {
        assert_eq!(value(&alone, name), Some(expected), "{name}\n{alone}");
    }
    lab.node(1).client(compile(&source("lab/silent_device.c"), Against::Staged)).run().expect_success();
    let with_device = await_sample(&lab, "quorum_device_voting ", |voting| voting == 1.0);
    [&text, &with_device].into_iter().for_each(|text| promtool(&["check", "metrics"], Some(text)));
    assert_rules_and_manual_match(&(text + &with_device));
}
