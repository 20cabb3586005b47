//! Compares fencing with pacemaker and diskless sbd on evensong and on corosync.
//!
//! With diskless sbd, a node that loses quorum resets itself, and the majority presumes it dead a fixed time after
//! noticing its absence. So the majority must not notice a cut before the cut-off node does, or a resource could run on
//! two nodes.

use std::fs;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::Path;
use std::time::Duration;

use c_tests::lab::{Engine, Lab, Node};
use c_tests::observer::{now, Observer};

use crate::pacemaker::{resource_node, start_with};
use crate::{await_output, cluster, default_timers, installed, quorum, serve, TIMEOUT};

const RUNS: usize = 5;
/// The tolerance of the comparison, in seconds. sbd counts in whole seconds, and in some runs pacemaker waits a second
/// before fencing, on evensong as on corosync.
const RESOLUTION: f64 = 1.0;
const WATCHDOG: &str = "/run/watchdog";

/// Keeps the resource off pacemaker's designated controller (DC). This is the worst case: the cut-off node must elect
/// itself DC before it can react, while the majority already has one.
const AWAY_FROM_COORDINATOR: &str =
    r##"<rule id="r" score="-INFINITY"><expression id="e" attribute="#is_dc" operation="eq" value="true"/></rule>"##;
/// With two nodes, the resource runs on the node that loses the tie.
const ON_NODE_2: &str =
    r##"<rule id="r" score="1000"><expression id="e" attribute="#uname" operation="eq" value="node2"/></rule>"##;

/// The pacemaker configuration. With a watchdog timeout of 5 s, sbd resets a node 8 to 11 s after it has lost quorum,
/// on evensong as on corosync. `stonith-watchdog-timeout` is 12 s, because with 10 s the resource would sometimes run
/// on two nodes at once, with either daemon.
const CIB: &str = r##"<cib crm_feature_set="3.0.14" validate-with="pacemaker-3.0" admin_epoch="0" epoch="1" num_updates="0">
<configuration><crm_config><cluster_property_set id="options">
<nvpair id="o1" name="stonith-watchdog-timeout" value="12s"/>
<nvpair id="o2" name="no-quorum-policy" value="stop"/>
<nvpair id="o3" name="dc-deadtime" value="10s"/>
<nvpair id="o4" name="startup-fencing" value="false"/>
</cluster_property_set></crm_config><nodes/><resources>
<primitive id="d1" class="ocf" provider="lab" type="Slow">
<meta_attributes id="m"><nvpair id="m1" name="resource-stickiness" value="100"/></meta_attributes>
<operations><op id="d1-stop" name="stop" interval="0" timeout="120s"/></operations></primitive>
</resources><constraints>
<rsc_location id="l" rsc="d1">PLACE</rsc_location>
</constraints></configuration><status/></cib>
"##;

/// A resource agent that records when it starts and when it is asked to stop. After the cut it never finishes stopping.
const AGENT: &str = r#"#!/bin/sh
case $1 in
meta-data) echo '<resource-agent name="Slow"><version>1.0</version><parameters/><actions/></resource-agent>' ;;
monitor) [ -e /run/slow ] || exit 7 ;;
start) touch /run/slow; date +%s.%N >"RECORDS/start-$(uname -n)" ;;
stop)
    if [ -e RECORDS/cut ]; then date +%s.%N >"RECORDS/stop-$(uname -n)"; sleep 100; fi
    rm -f /run/slow ;;
esac
"#;

/// A cluster, and the way in which the node with the resource is cut off.
#[derive(Clone, Copy, Debug)]
struct Case {
    engine: Engine,
    failure_timeout_ms: Option<u32>,
    /// The number of nodes: three, or two with a tie-breaker.
    nodes: usize,
    /// Whether the link fails gradually (see `fade`) instead of at once.
    in_steps: bool,
}

/// The times of the events of one run, in seconds after the cut.
#[derive(Clone, Copy, Debug)]
struct Times {
    /// The cut-off node's clients learn that quorum is lost.
    inquorate: f64,
    /// The first client in the majority learns of the removal.
    removed: f64,
    /// Pacemaker begins to stop the resource, or the node resets before that.
    stop: f64,
    /// The cut-off node resets.
    reset: f64,
    /// The resource starts elsewhere.
    start: f64,
}

/// Makes sure that sbd and pacemaker can reset only this node, and not the host. In a PID namespace, reboot(2) ends
/// just that namespace.
fn confine(node: &Node) {
    for kind in ["pid", "mnt"] {
        let host = fs::read_link(format!("/proc/self/ns/{kind}")).expect("a namespace");
        assert_ne!(Path::new(node.shell(&format!("readlink /proc/self/ns/{kind}")).trim()), host);
    }
    if let Ok(trigger) = fs::metadata(node.path("/proc/sysrq-trigger")) {
        assert_eq!(trigger.rdev(), fs::metadata("/dev/null").expect("/dev/null").rdev(), "sysrq-trigger is not masked");
    }
    // sbd and pacemaker try to enable SysRq in the kernel, so `/proc/sys` must be read-only.
    node.shell(
        "mount --bind /proc/sys /proc/sys && mount -o remount,bind,ro /proc/sys && [ ! -w /proc/sys/kernel/hostname ]",
    );
    node.shell(&format!(": >{WATCHDOG} && [ -f {WATCHDOG} ]"));
}

fn install_agent(node: &Node, records: &Path) {
    node.shell("mount -t tmpfs -o mode=755 agents /usr/lib/ocf/resource.d && mkdir /usr/lib/ocf/resource.d/lab");
    let agent = "/usr/lib/ocf/resource.d/lab/Slow";
    node.write(agent, AGENT.replace("RECORDS", &records.to_string_lossy()));
    fs::set_permissions(node.path(agent), fs::Permissions::from_mode(0o755)).expect("the agent was written");
}

/// A command with sbd's settings, which pacemaker reads too.
fn with_settings(command: &str) -> String {
    format!(
        "env SBD_WATCHDOG_DEV={WATCHDOG} SBD_WATCHDOG_TIMEOUT=5 SBD_TIMEOUT_ACTION=noflush,reboot SBD_PACEMAKER=yes \
         SBD_MOVE_TO_ROOT_CGROUP=no SBD_SYNC_RESOURCE_STARTUP=yes {command}"
    )
}

fn run(case: Case) -> Option<Times> {
    let records = tempfile::tempdir().expect("a temporary directory");
    let (options, place, online, started) = match case.nodes {
        2 => ("auto_tie_breaker: 1", ON_NODE_2, "Online: [ node1 node2 ]", "Started node2"),
        _ => ("", AWAY_FROM_COORDINATOR, "Online: [ node1 node2 node3 ]", "Started node"),
    };
    let lab = cluster(case.engine, case.nodes, case.nodes, default_timers(quorum(options), case.failure_timeout_ms))?;
    let mut running = Vec::new();
    for node in lab.nodes() {
        confine(node);
        install_agent(node, records.path());
        // -T: the watchdog is a plain file, which has no timeout to set, so sbd resets the node itself. -R: no
        // real-time priority.
        running.push(serve(
            &lab,
            node.number(),
            &with_settings(&format!("sbd -w {WATCHDOG} -T -R -p /run/sbd.pid watch")),
        ));
    }
    // Pacemaker looks for sbd once, when it starts.
    lab.wait_until("sbd has written its pid file", || {
        lab.nodes().iter().all(|node| node.path("/run/sbd.pid").exists())
    });
    let cib = CIB.replace("PLACE", place);
    running.extend((1..=case.nodes).map(|number| start_with(&lab, number, &cib, &with_settings("pacemakerd"))));
    await_output(&lab, 1, "crm_mon -1", &[online, started]);
    await_output(&lab, 1, "cibadmin -Q -o crm_config", &["name=\"have-watchdog\" value=\"true\""]);
    // sbd reacts to a broken cluster only if it has seen that cluster healthy, so give it time for that.
    std::thread::sleep(Duration::from_secs(5));
    Some(cut_off(&lab, case, resource_node(&lab, 1).expect("the resource runs"), records.path()))
}

/// Imitates a link that fails gradually. It is cut for 1 s, works for 0.7 s, and then carries nothing from `victim`
/// towards the `others`. Returns shortly before that last phase has lasted for the default failure timeout.
fn fade(lab: &Lab, victim: usize, others: &[usize]) {
    let wait = |ms: u64| std::thread::sleep(Duration::from_millis(ms));
    lab.split(&[&[victim], others]);
    wait(1000);
    lab.heal();
    wait(700);
    others.iter().for_each(|other| lab.cut_one_way(victim, *other));
    wait(if others.len() == 1 { 6000 } else { 7400 });
}

fn cut_off(lab: &Lab, case: Case, victim: usize, records: &Path) -> Times {
    let all = Vec::from_iter(1..=case.nodes);
    let others = Vec::from_iter(all.iter().copied().filter(|number| *number != victim));
    let mut observers = Vec::from_iter([victim].iter().chain(&others).map(|number| Observer::start(lab.node(*number))));
    lab.wait_until("the clients run", || observers.iter_mut().all(|one| one.history().has_members(&all)));
    fs::write(records.join("cut"), "").expect("a file");
    let cut = now();
    if case.in_steps {
        fade(lab, victim, &others);
    }
    lab.split(&[&[victim], &others]);
    let ended = lab.node(victim).ended_within(TIMEOUT);
    let reset = now();
    assert!(ended.is_some() && !lab.node(victim).path("/run").exists(), "no reset\n{}", lab.log_tails());

    let recorded = |action: &str, number: usize| {
        let time: f64 = fs::read_to_string(records.join(format!("{action}-node{number}"))).ok()?.trim().parse().ok()?;
        (time > cut).then_some(time)
    };
    let started = || others.iter().find_map(|number| recorded("start", *number));
    lab.wait_until("the resource starts elsewhere", || started().is_some());
    let histories = Vec::from_iter(observers.iter_mut().map(Observer::history));
    let removals = histories[1..].iter().map(|history| history.removals().next().expect("the node was removed").1.time);
    Times {
        inquorate: histories[0].views.iter().find(|view| !view.quorate).expect("the node lost quorum").time - cut,
        removed: removals.fold(f64::INFINITY, f64::min) - cut,
        stop: recorded("stop", victim).unwrap_or(reset) - cut,
        reset: reset - cut,
        start: started().expect("it has started") - cut,
    }
}

fn median(runs: &[Times], of: fn(&Times) -> f64) -> f64 {
    let mut values = Vec::from_iter(runs.iter().map(of));
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}

/// Runs all cases in parallel, `RUNS` times. Returns `None` if a program is missing or no lab can be made.
fn play(cases: &[Case]) -> Option<Vec<Vec<Times>>> {
    if !installed(&["pacemakerd", "crm_mon", "sbd"]) || !Engine::Corosync.is_available() {
        return None;
    }
    let mut results = vec![Vec::new(); cases.len()];
    for _ in 0..RUNS {
        let round = std::thread::scope(|scope| {
            let threads = Vec::from_iter(cases.iter().map(|case| scope.spawn(|| run(*case))));
            Vec::from_iter(threads.into_iter().map(|thread| thread.join()))
        });
        for ((case, runs), times) in cases.iter().zip(&mut results).zip(round) {
            let times = times.unwrap_or_else(|_| panic!("{case:?} failed"))?;
            println!("{case:?}: {times:.2?}");
            runs.push(times);
        }
    }
    Some(results)
}

/// Compares evensong with corosync, for a clean cut and for a link that fails gradually. `short_timeout_ms` adds a
/// clean cut on evensong with that failure timeout.
fn assert_as_safe_as_corosync(nodes: usize, short_timeout_ms: Option<u32>) {
    let corosync = |in_steps: bool| Case { engine: Engine::Corosync, failure_timeout_ms: None, nodes, in_steps };
    let evensong = |in_steps: bool| Case { engine: Engine::Evensong, ..corosync(in_steps) };
    let mut cases = vec![corosync(false), corosync(true), evensong(false), evensong(true)];
    cases.extend(short_timeout_ms.map(|ms| Case { failure_timeout_ms: Some(ms), ..evensong(false) }));
    let Some(results) = play(&cases) else { return };
    let lateness =
        |runs: &[Times]| [median(runs, |run| run.stop - run.start), median(runs, |run| run.reset - run.start)];
    // The resource never finishes stopping, so it runs until its node resets.
    let runs_twice = |runs: &[Times]| runs.iter().any(|run| run.start < run.reset);
    for (case, runs) in cases.iter().zip(&results).skip(2) {
        let reference = &results[usize::from(case.in_steps)];
        let (actual, expected) = (lateness(runs), lateness(reference));
        println!("{case:?}: median seconds from the start elsewhere to the stop and the reset: {actual:.2?}; corosync: {expected:.2?}");
        assert!(runs.iter().all(|run| run.inquorate <= run.removed), "{case:?}: a node was removed while quorate");
        assert!(!runs_twice(runs) || runs_twice(reference), "{case:?}: the resource ran on two nodes at once");
        // The times of the stop and the reset are compared only for a clean cut.
        assert!(
            case.in_steps || actual.iter().zip(expected).all(|(actual, expected)| *actual <= expected + RESOLUTION),
            "{case:?} stops or resets later than corosync"
        );
    }
}

#[test]
#[ignore = "takes five minutes: make test-stack"]
fn a_cut_off_node_gives_up_its_resource_no_later_than_on_corosync() {
    assert_as_safe_as_corosync(3, Some(1000));
}

/// With two nodes and `auto_tie_breaker`, a link that fails gradually must not leave both quorate, or pacemaker could
/// run a resource twice.
#[test]
#[ignore = "takes five minutes: make test-stack"]
fn the_loser_of_a_tie_gives_up_its_resource_no_later_than_on_corosync() {
    assert_as_safe_as_corosync(2, None);
}
