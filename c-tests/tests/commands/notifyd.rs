//! `corosync-notifyd`.

use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::net::UnixDatagram;
use std::time::{Duration, Instant};

use c_tests::lab::{Config, Engine, Lab};
use c_tests::{stage, text, Program, Running};

use crate::same::Twins;

/// How long events may take to be told.
const SETTLES: Duration = Duration::from_secs(60);
const PROVIDER: &str = "quorum {\n  provider: corosync_votequorum\n}";

/// Our program on a node.
fn notifyd(lab: &Lab, switches: &str) -> Program {
    lab.node(1).program(stage::usr().join("sbin/corosync-notifyd")).args(switches.split(' '))
}

/// Waits until something is so; panics with `shown` when it does not become so.
fn wait_for(what: &str, shown: impl Fn() -> String, is_so: impl Fn(&str) -> bool) {
    let deadline = Instant::now() + SETTLES;
    while !is_so(&shown()) {
        assert!(Instant::now() < deadline, "{what}:\n{}", shown());
        std::thread::sleep(Duration::from_millis(5));
    }
}

/// What was told, in order of the words: which of several things that happen at once is told first is
/// chance. Without numbers of connections and processes, and what libqb says of itself. A ring that
/// broke once more on a busy machine does not count.
fn tidy(told: &str) -> String {
    let line = |line: &str| {
        let words: Vec<&str> = line.split(' ').collect();
        let words = words.iter().map(|word| match word.strip_prefix("0x") {
            Some(connection) => connection.splitn(3, '.').last().unwrap_or_default(),
            None => word,
        });
        words.collect::<Vec<_>>().join(" ")
    };
    let mut lines: Vec<String> = told.lines().filter(|line| !line.starts_with("[debug]")).map(line).collect();
    lines.sort_unstable();
    lines.dedup_by(|one, other| one == other && !one.contains("connected"));
    lines.join("\n")
}

/// Both clusters see the same, and on each two that listen: on ours Debian's program and ours.
#[test]
fn events_are_told_the_same() {
    let Some(twins) = Twins::new(3, &Config::default().section(PROVIDER)) else { return };
    let debians = || twins.both(|lab| lab.node(1).client("/usr/sbin/corosync-notifyd").args(["-f", "-o"]).spawn());
    let is_up = |told: &Running| {
        wait_for(
            "it does not begin",
            || told.complaints(),
            |told| told.contains("quorate") && told.contains("disconn"),
        );
    };
    let first = debians();
    first.iter().for_each(is_up);
    let original = twins.both(|lab| match lab.node(1).engine() {
        Some(Engine::Evensong) => notifyd(lab, "-f -o").spawn(),
        _ => lab.node(1).client("/usr/sbin/corosync-notifyd").args(["-f", "-o"]).spawn(),
    });
    original.iter().for_each(is_up);
    let mut listeners = [first, original];
    let told = |[original, ours]: &[Running; 2]| [original, ours].map(|told| tidy(&told.complaints()));
    let agree = |listeners: &[[Running; 2]; 2], words: &str| {
        for (pair, whose) in listeners.iter().zip(["Debian's program", "our program"]) {
            let compared = || {
                let [original, ours] = told(pair);
                let same = text::difference(&original, &ours);
                same.unwrap_or_else(|| if original.contains(words) { String::new() } else { original })
            };
            wait_for(&format!("{whose}, {words:?}"), compared, str::is_empty);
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
        assert_eq!(pair.each_mut().map(|one| one.wait_within(SETTLES).and_then(|status| status.code())), [Some(1); 2]);
    }
}

/// Signals by their senders, as `dbus-monitor` shows them; each as one line.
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
fn signals_of_d_bus_are_the_same() {
    if !Engine::Corosync.is_here() {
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
    let told = |words: &str, by: usize| {
        let tell =
            |shown: &str| signals(shown).values().filter(|told| told.iter().any(|one| one.contains(words))).count();
        wait_for(&format!("no {words:?} by {by}"), seen, |shown| tell(shown) == by);
    };
    let system = ("DBUS_SYSTEM_BUS_ADDRESS", bus);
    let _debians = lab.node(1).client("/usr/sbin/corosync-notifyd").args(["-f", "-d"]).env(system.0, system.1).spawn();
    told("quorate", 1);
    let _ours = notifyd(&lab, "-f -d").env(system.0, system.1).spawn();
    told("quorate", 2);
    lab.node(1).client("/usr/sbin/corosync-quorumtool").run();
    lab.node(2).kill();
    told("NodeStateChange", 2);
    told("not quorate", 2);
    told("corosync-quorum", 2);
    // One of them has seen the other come.
    let about_others = |told: &BTreeSet<String>| -> BTreeSet<String> {
        told.iter().filter(|signal| !signal.contains("corosync-notify")).cloned().collect()
    };
    let told: Vec<BTreeSet<String>> = signals(&seen()).values().map(about_others).collect();
    assert_eq!(told[0], told[1]);
    assert!(told[0].iter().any(|signal| signal.contains(r#"string "10.88.0.2", string "left""#)), "{told:?}");
}

#[test]
fn runs_in_the_background_and_writes_to_the_system_log() {
    let Some(lab) = Lab::new(1) else { return };
    lab.start(&[1], Engine::Evensong);
    // The machine's own system log is none of this test's business.
    lab.node(1).shell("[ ! -e /dev/log ] || mount --bind /dev/null /dev/log");
    let log = lab.node(1).within(|| UnixDatagram::bind("/run/syslog")).expect("a system log");
    log.set_read_timeout(Some(SETTLES)).expect("a timeout");
    // In a session of its own: what is left of this process group ends with the program that was started, which
    // may be before the background process has left it.
    let begun = notifyd(&lab, "-l").under(&["setsid", "--wait"]).run();
    assert_eq!((begun.code(), begun.stderr.as_str()), (Some(0), ""));
    let mut line = [0; 1024];
    let mut next = || {
        let len = log.recv(&mut line).expect("a line for the log");
        String::from_utf8_lossy(&line[..len]).into_owned()
    };
    let first = next();
    assert!(first.starts_with("<29>") && first.contains(" notifyd["), "{first}");
    assert!(first.ends_with("node1[1] is now quorate"), "{first}");
    lab.node(1).kill();
    while !next().contains("Could not dispatch") {}
}

#[test]
fn says_what_it_cannot_do() {
    let Some(lab) = Lab::new(1) else { return };
    for (switches, words) in [
        ("-f -s", "Not compiled with SNMP support"),
        ("-m 192.0.2.1", "Not compiled with SNMP support"),
        ("-f", "no event type enabled"),
        ("-o", "run in the background"),
        ("-f -l", "Cannot connect to"),
        ("-h", "-f"),
        ("-x", "-x"),
    ] {
        let done = notifyd(&lab, switches).run();
        assert!(done.code() == Some(1) && done.stderr.contains(words), "{switches}: {done:?}");
    }
}
