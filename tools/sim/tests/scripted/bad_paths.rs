//! Healthy nodes must get a common quorum and deliver again beside a node whose path is lossy or narrow.

use evensong_contract::{judge_alone, parse, scenario_files, Engine, History, Nodes, Scenario, View};
use evensong_sim::contract::Player;

fn play(scenario: &Scenario, engine: Engine, seed: u64) -> History {
    Player { seed, ..Player::default() }.play(scenario, engine, 0)
}

/// The first view of `node` from second `start` on for which `holds` is true, as seconds after `start`.
fn wait(history: &History, node: usize, start: f64, holds: impl Fn(&View) -> bool) -> Option<f64> {
    let mut views = history.records[node - 1].views.iter();
    views.find(|view| view.at.as_secs_f64() >= start && holds(view)).map(|view| view.at.as_secs_f64() - start)
}

fn unites(view: &View) -> bool {
    view.quorate && view.members.includes(Nodes::from_iter([2, 3]))
}

/// The median time from `start` until node 2 shares a quorate ring with node 3.
fn median_return(steps: &str, start: f64, engine: Engine) -> f64 {
    let scenario = parse(&format!("nodes 3\n{steps}")).expect("it is valid");
    let time = |seed| wait(&play(&scenario, engine, seed), 2, start, unites).unwrap_or(f64::INFINITY);
    let mut times = Vec::from_iter((0..49).map(time));
    times.sort_by(f64::total_cmp);
    times[24]
}

fn named(name: &str) -> Scenario {
    let file = scenario_files().into_iter().find(|file| file.ends_with(format!("{name}.txt"))).expect("it exists");
    parse(&std::fs::read_to_string(file).expect("it is readable")).expect("it is valid")
}

/// Plays a scenario file with a seed that needs its exception, and applies the checks of a single run.
fn rare_run(name: &str, seed: u64) -> History {
    let scenario = named(name);
    let history = play(&scenario, Engine::Evensong, seed);
    let violations = judge_alone(&scenario, Engine::Evensong, &history);
    assert!(violations.is_empty(), "{violations:?}");
    history
}

/// The longest time in seconds in which a node gets none of its own messages, in a run that lasts until second `end`.
fn longest_gap(history: &History, node: usize, end: f64) -> f64 {
    let own = history.records[node - 1].deliveries.iter().filter(|(_, sender)| *sender == node);
    let times = Vec::from_iter(own.map(|(at, _)| at.as_secs_f64()).chain([end]));
    times.windows(2).map(|pair| pair[1] - pair[0]).fold(0.0, f64::max)
}

/// Asserts that node 3 loses quorum after second `start`, and has it together with node 2 within 35 s.
#[track_caller]
fn assert_quorum_returns(history: &History, start: f64) {
    let loss = start + wait(history, 3, start, |view| !view.quorate).expect("this seed needs the exception");
    assert!(wait(history, 3, loss, unites).is_some_and(|time| time <= 35.0), "{history}");
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_restarted_node_is_back_at_most_3_s_later_than_on_corosync_although_joins_displace_the_statuses() {
    let steps = "at 4: limit 1 to 25 packets/s\nat 12: stop 2\nat 16: start 2\nend at 40";
    let [evensong, corosync] = [Engine::Evensong, Engine::Corosync].map(|engine| median_return(steps, 16.0, engine));
    assert!(evensong <= corosync + 3.0, "{evensong} s against {corosync} s");
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn healthy_nodes_usually_get_quorum_within_3_s_although_a_lossy_node_outranks_them() {
    let time = median_return("at 4: lose 60% 1 - *\nat 12: hang 2 for 10\nend at 48", 22.0, Engine::Evensong);
    assert!(time <= 3.0, "{time} s");
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn nodes_that_a_merge_with_a_lossy_node_keeps_apart_meet_within_35_s() {
    let time = wait(&rare_run("merge-with-a-lossy-node-delays-another", 32), 2, 22.0, unites);
    assert!(time.is_some_and(|time| (3.0..=35.0).contains(&time)), "this seed must need the exception: {time:?}");
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_ring_whose_lossy_member_delays_an_admission_has_quorum_again_within_35_s() {
    assert_quorum_returns(&rare_run("merge-with-a-lossy-node-delays-another", 309), 25.0);
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_node_without_quorum_that_merges_with_a_lossy_one_delivers_again_within_35_s() {
    let gap = longest_gap(&rare_run("merge-with-a-lossy-node-delays-another", 115), 2, 70.0);
    assert!((20.0..=35.0).contains(&gap), "this seed must need the exception: {gap} s");
}

/// The port of node 5 passes most status requests, but not the bursts of a recovery. The others must give that node up
/// instead of forming the same ring forever. corosync's long gaps are the reason why no fixed time is the bound here.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn an_overloaded_port_stalls_a_healthy_node_for_35_s_no_more_often_than_on_corosync() {
    let scenario = named("limited-port-blocks-a-recovery");
    let is_long = |engine, seed| longest_gap(&play(&scenario, engine, seed), 1, 90.0) > 35.0;
    let count = |engine| (0..49).filter(|seed| is_long(engine, *seed)).count();
    let [evensong, corosync] = [Engine::Evensong, Engine::Corosync].map(count);
    assert!(corosync > 0 && evensong <= corosync, "{evensong} runs against {corosync}");
}

/// The longest time in seconds in which a node gets none of its own messages in a quorate ring, until second `end`.
fn longest_outage(history: &History, node: usize, end: f64) -> f64 {
    let mut history = history.clone();
    let record = &mut history.records[node - 1];
    record.deliveries.retain(|(at, _)| record.views.iter().rfind(|view| view.at <= *at).is_some_and(|it| it.quorate));
    longest_gap(&history, node, end)
}

/// In how many runs of the `schedules` the result `is_bad`, on evensong and on corosync's stand-in.
fn count_bad_runs(schedules: &[String], seeds: u64, is_bad: impl Fn(&History) -> bool) -> [usize; 2] {
    let scenarios = Vec::from_iter(schedules.iter().map(|it| parse(it).expect("it is valid")));
    [Engine::Evensong, Engine::Corosync].map(|engine| {
        let runs = scenarios.iter().flat_map(|scenario| (0..seeds).map(move |seed| play(scenario, engine, seed)));
        runs.filter(&is_bad).count()
    })
}

/// Both counts are random, so they may differ by two standard deviations.
#[track_caller]
fn assert_not_significantly_more([evensong, corosync]: [usize; 2]) {
    let deviation = ((evensong + corosync) as f64).sqrt();
    assert!(evensong as f64 <= corosync as f64 + 2.0 * deviation, "{evensong} runs against {corosync}");
}

/// While node 2 is away, the ring needs the vote of node 1, whose port is overloaded. Node 3 must get the vote of
/// node 2 instead when that is back, although node 1 competes for it.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_healthy_node_beside_an_overloaded_one_lacks_service_for_35_s_no_more_often_than_on_corosync() {
    let faults = ["at 12: hang 2 for 10", "at 10: stop 2\nat 14: start 2"];
    let schedule = |rate, fault| format!("nodes 3\nat 4: limit 1 to {rate} packets/s\n{fault}\nend at 120");
    let schedules = [8, 10, 12, 15].map(|rate| faults.map(|fault| schedule(rate, fault))).concat();
    assert_not_significantly_more(count_bad_runs(&schedules, 40, |run| longest_outage(run, 3, 120.0) > 35.0));
}

/// Node 2 was rejected for its hang, and cannot be a candidate while node 1 keeps that change from completing. Node 3
/// must count its vote all the same. Proxmox HA resets a node after 50 s without service.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_resumed_node_ends_the_stall_beside_an_overloaded_port_although_the_paths_have_jitter() {
    let steps = "at 0: delay 0.005 to 0.1 * - *\nat 4: limit 1 to 10 packets/s\nat 12: hang 2 for 10\nend at 120";
    let is_reset = |run: &History| longest_outage(run, 3, 120.0) > 50.0;
    assert_not_significantly_more(count_bad_runs(&[format!("nodes 3\n{steps}")], 30, is_reset));
}

/// A long timeout must not make the answers of node 2 so rare that its vote no longer counts.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_resumed_node_ends_the_stall_beside_an_overloaded_port_with_a_long_token_timeout() {
    let steps = "at 4: limit 1 to 5 packets/s\nat 12: hang 2 for 80\nend at 500";
    let never_serves_again = |run: &History| longest_outage(run, 3, 500.0) >= 500.0 - 12.0;
    assert_eq!(count_bad_runs(&[format!("nodes 3\ntoken 30\n{steps}")], 10, never_serves_again), [0, 0]);
}

/// Node 2 is cut off, and reaches only the candidate. Nodes 1 and 3 need that vote, although their path to it is lossy.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_ring_leaves_no_lossy_candidate_to_a_node_that_it_does_not_help() {
    let steps = "at 0: stop 4\nat 2: lose 30% 1 - 4\nat 3: cut 2 - 1,3 for 9.8\nat 5: start 4\nend at 40";
    let loses_quorum = |run: &History| wait(run, 3, 0.0, |view| !view.quorate).is_some();
    let [evensong, corosync] = count_bad_runs(&[format!("nodes 4\n{steps}")], 21, loses_quorum);
    assert!(evensong <= corosync, "{evensong} runs against {corosync}");
}

/// With the device, the cut-off node 4 and the candidate could be quorate too. That would remove two nodes for one.
/// corosync's stand-in keeps the quorum of node 3 here, but delivers nothing. Evensong must give that node service as
/// often as the stand-in gives it quorum.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_cut_off_node_usually_does_not_take_the_candidate_from_a_majority() {
    let steps = "at 0: stop 1\nat 2: lose 20% 1 - 2 for 12\nat 3: cut 4 - 2,3\nat 5: start 1\nend at 60";
    let schedules = [format!("nodes 4\ndevice sync_timeout 30\n{steps}")];
    let lacks_service = |run: &History| longest_outage(run, 3, 60.0) > 35.0;
    let ends_without_quorum = |run: &History| run.records[2].views.last().is_some_and(|view| !view.quorate);
    let [evensong, _] = count_bad_runs(&schedules, 21, lacks_service);
    let [_, corosync] = count_bad_runs(&schedules, 21, ends_without_quorum);
    assert_not_significantly_more([evensong, corosync]);
}

/// The comparison of the scenario files needs every run to be worse. A median also shows what happens in most runs.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn beside_an_overloaded_port_a_return_usually_takes_at_most_one_gap_longer_than_on_corosync() {
    let steps = "at 4: limit 1 to 15 packets/s\nat 12: hang 2 for 10\nend at 60";
    let [evensong, corosync] = [Engine::Evensong, Engine::Corosync].map(|engine| median_return(steps, 22.0, engine));
    assert!(evensong.is_finite() && evensong <= corosync + 10.0, "{evensong} s against {corosync} s");
}
