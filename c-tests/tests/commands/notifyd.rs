//! Tests `corosync-notifyd`, and compares its events on standard error and on D-Bus with those of Debian's build.

use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::net::UnixDatagram;
use std::time::{Duration, Instant};

use c_tests::lab::{Config, Engine, Lab};
use c_tests::{stage, text, Program, Running};

use crate::same::Twins;

/// The longest wait for an event.
const TIMEOUT: Duration = Duration::from_secs(60);
const PROVIDER: &str = "quorum {\n  provider: corosync_votequorum\n}";

/// Evensong's `corosync-notifyd` on node 1.
fn notifyd(lab: &Lab, options: &str) -> Program {
    lab.node(1).program(stage::usr().join("sbin/corosync-notifyd")).args(options.split(' '))
}

/// Waits until `holds` accepts the text that `shown` returns. Panics with that text after the timeout.
fn wait_for(what: &str, shown: impl Fn() -> String, holds: impl Fn(&str) -> bool) {
    let deadline = Instant::now() + TIMEOUT;
    while !holds(&shown()) {
        assert!(Instant::now() < deadline, "{what}:\n{}", shown());
        std::thread::sleep(Duration::from_millis(5));
    }
}

/// Makes notifyd's output comparable. Sorts the lines, because simultaneous events are reported in any order. Removes
/// connection and process ids, and libqb's debug lines. Drops repeated membership and quorum events, because a busy
/// machine may cause an extra ring with the same members.
fn normalize(output: &str) -> String {
    let line = |line: &str| {
        let words: Vec<&str> = line.split(' ').collect();
        let words = words.iter().map(|word| match word.strip_prefix("0x") {
            Some(connection) => connection.splitn(3, '.').last().unwrap_or_default(),
            None => word,
        });
        words.collect::<Vec<_>>().join(" ")
    };
    let mut lines: Vec<String> = output.lines().filter(|line| !line.starts_with("[debug]")).map(line).collect();
    lines.sort_unstable();
    lines.dedup_by(|one, other| one == other && !one.contains("connected"));
    lines.join("\n")
}

/// Both clusters go through the same events, each with two listeners. On corosync both are Debian's notifyd. On
/// evensong one is Debian's and the other is evensong's.
#[test]
fn events_are_reported_as_on_corosync() {
    let Some(twins) = Twins::new(3, &Config::default().section(PROVIDER)) else { return };
    let debians = || twins.both(|lab| lab.node(1).client("/usr/sbin/corosync-notifyd").args(["-f", "-o"]).spawn());
    let is_up = |output: &Running| {
        wait_for(
            "notifyd did not start",
            || output.stderr_text(),
            |output| output.contains("quorate") && output.contains("disconn"),
        );
    };
    let first = debians();
    first.iter().for_each(is_up);
    let second = twins.both(|lab| match lab.node(1).engine() {
        Some(Engine::Evensong) => notifyd(lab, "-f -o").spawn(),
        _ => lab.node(1).client("/usr/sbin/corosync-notifyd").args(["-f", "-o"]).spawn(),
    });
    second.iter().for_each(is_up);
    let mut listeners = [first, second];
    let outputs =
        |[reference, actual]: &[Running; 2]| [reference, actual].map(|listener| normalize(&listener.stderr_text()));
    // Waits until each listener on evensong has the same output as its twin on corosync, and that output has `words`.
    let agree = |listeners: &[[Running; 2]; 2], words: &str| {
        for (pair, label) in listeners.iter().zip(["Debian's program", "evensong's program"]) {
            let compared = || {
                let [reference, actual] = outputs(pair);
                let same = text::difference(&reference, &actual);
                same.unwrap_or_else(|| if reference.contains(words) { String::new() } else { reference })
            };
            wait_for(&format!("{label}, {words:?}"), compared, str::is_empty);
        }
    };
    twins.both(|lab| lab.node(1).client("/usr/sbin/corosync-quorumtool").run());
    agree(&listeners, "corosync-quorum is now disconnected from corosync");
    twins.both(|lab| lab.node(3).kill());
    agree(&listeners, "node3[3] ip:10.88.0.3 left");
    twins.both(|lab| lab.node(2).kill());
    agree(&listeners, "node1[1] has lost quorum");
    twins.both(|lab| lab.node(2).restart());
    agree(&listeners, "node2[2] ip:10.88.0.2 joined");
    twins.both(|lab| lab.node(1).kill());
    agree(&listeners, "Could not dispatch");
    for pair in &mut listeners {
        assert_eq!(pair.each_mut().map(|one| one.wait_within(TIMEOUT).and_then(|status| status.code())), [Some(1); 2]);
    }
}

/// Parses the output of `dbus-monitor` into one line per signal, grouped by sender.
fn signals(shown: &str) -> BTreeMap<String, BTreeSet<String>> {
    let mut by_sender: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for block in shown.split("signal time=").skip(1).filter(|block| block.contains("path=/org/corosync")) {
        let word = |name: &str| block.split([' ', ';', '\n']).find_map(|word| word.strip_prefix(name));
        let values: Vec<&str> = block.lines().skip(1).map(str::trim).collect();
        let signal = format!("{:?} {:?} {}", word("interface="), word("member="), values.join(", "));
        by_sender.entry(word("sender=").unwrap_or_default().to_owned()).or_default().insert(signal);
    }
    by_sender
}

#[test]
fn d_bus_signals_match_those_of_corosync_notifyd() {
    if !Engine::Corosync.is_available() {
        return;
    }
    let Some(lab) = Lab::new(2) else { return };
    lab.configure(Config::default().section(PROVIDER));
    lab.start(&[1, 2], Engine::Evensong);
    lab.wait_for_ring(&[1, 2]);
    let bus = "unix:path=/run/bus";
    let _bus = lab.node(1).program("dbus-daemon").args(["--session", "--nofork", "--address", bus]).spawn();
    wait_for("no bus", || lab.node(1).path("/run/bus").exists().to_string(), |there| there == "true");
    let mut monitor = lab.node(1).program("dbus-monitor").args(["--address", bus, "type='signal'"]).spawn();
    monitor.expect_line("signal");
    let shown = std::cell::RefCell::new((monitor, String::new()));
    let seen = || {
        let (monitor, shown) = &mut *shown.borrow_mut();
        while let Some(line) = monitor.line_within(Duration::from_millis(50)) {
            shown.push_str(&line);
            shown.push('\n');
        }
        shown.clone()
    };
    let await_signal = |words: &str, count: usize| {
        let senders =
            |shown: &str| signals(shown).values().filter(|sent| sent.iter().any(|one| one.contains(words))).count();
        wait_for(&format!("{words:?} did not come from {count} senders"), seen, |shown| senders(shown) == count);
    };
    let system = ("DBUS_SYSTEM_BUS_ADDRESS", bus);
    let _debians = lab.node(1).client("/usr/sbin/corosync-notifyd").args(["-f", "-d"]).env(system.0, system.1).spawn();
    await_signal("quorate", 1);
    let _evensongs = notifyd(&lab, "-f -d").env(system.0, system.1).spawn();
    await_signal("quorate", 2);
    lab.node(1).client("/usr/sbin/corosync-quorumtool").run();
    lab.node(2).kill();
    await_signal("NodeStateChange", 2);
    await_signal("not quorate", 2);
    await_signal("corosync-quorum", 2);
    // The first notifyd has reported the connection of the second, so signals about notifyd itself are not compared.
    let about_others = |sent: &BTreeSet<String>| -> BTreeSet<String> {
        sent.iter().filter(|signal| !signal.contains("corosync-notify")).cloned().collect()
    };
    let sent: Vec<BTreeSet<String>> = signals(&seen()).values().map(about_others).collect();
    assert_eq!(sent[0], sent[1]);
    assert!(sent[0].iter().any(|signal| signal.contains(r#"string "10.88.0.2", string "left""#)), "{sent:?}");
}

#[test]
fn runs_in_the_background_and_writes_to_the_system_log() {
    let Some(lab) = Lab::new(1) else { return };
    lab.start(&[1], Engine::Evensong);
    // Keep this test's messages out of the host's system log.
    lab.node(1).shell("[ ! -e /dev/log ] || mount --bind /dev/null /dev/log");
    let log = lab.node(1).within(|| UnixDatagram::bind("/run/syslog")).expect("a system log");
    log.set_read_timeout(Some(TIMEOUT)).expect("a timeout");
    // Start notifyd in its own session. The harness kills the process group when notifyd's parent process exits, which
    // may happen before the background process has left that group.
    let started = notifyd(&lab, "-l").under(&["setsid", "--wait"]).run();
    assert_eq!((started.code(), started.stderr.as_str()), (Some(0), ""));
    let mut line = [0; 1024];
    let mut next = || {
        let len = log.recv(&mut line).expect("a line for the log");
        String::from_utf8_lossy(&line[..len]).into_owned()
    };
    let first = next();
    // 29 is the syslog priority daemon.notice.
    assert!(first.starts_with("<29>") && first.contains(" notifyd["), "{first}");
    assert!(first.ends_with("node1[1] is now quorate"), "{first}");
    lab.node(1).kill();
    while !next().contains("Could not dispatch") {}
}

#[test]
fn unsupported_options_and_failures_are_reported() {
    let Some(lab) = Lab::new(1) else { return };
    for (options, words) in [
        ("-f -s", "Not compiled with SNMP support"),
        ("-m 192.0.2.1", "Not compiled with SNMP support"),
        ("-f", "no event type enabled"),
        ("-o", "run in the background"),
        ("-f -l", "Cannot connect to"),
        ("-h", "-f"),
        ("-x", "-x"),
    ] {
        let done = notifyd(&lab, options).run();
        assert!(done.code() == Some(1) && done.stderr.contains(words), "{options}: {done:?}");
    }
}
