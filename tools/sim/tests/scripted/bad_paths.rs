//! Paths that are worse than the fault model allows. Healthy nodes must still get quorum and deliver beside a lossy node.
//! Beside a narrow path or several faults, only safety and convergence hold.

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
    view.members.includes(Nodes::from_iter([2, 3]))
}

/// The median time from `start` until node 2 shares a ring with node 3.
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

/// The longest time in seconds in which a node gets none of its own messages, in a run that lasts until second `end`.
fn longest_gap(history: &History, node: usize, end: f64) -> f64 {
    let own = history.records[node - 1].deliveries.iter().filter(|(_, sender)| *sender == node);
    let times = Vec::from_iter(own.map(|(at, _)| at.as_secs_f64()).chain([end]));
    times.windows(2).map(|pair| pair[1] - pair[0]).fold(0.0, f64::max)
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn healthy_nodes_usually_form_a_ring_within_3_s_although_a_lossy_node_outranks_them() {
    let time = median_return("at 4: lose 60% 1 - *\nat 12: hang 2 for 10\nend at 48", 22.0, Engine::Evensong);
    assert!(time <= 3.0, "{time} s");
}

/// Node 2 resumes at 22 s. With some seeds, a healthy node has begun to merge with the lossy one by then. If
/// node 3 has even become quorate with it, node 2 waits until it reaches the lossy member or that member is removed.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn healthy_nodes_get_quorum_and_deliver_within_35_s_beside_a_lossy_node() {
    let scenario = named("merge-with-a-lossy-node-delays-another");
    for seed in (0..40).chain([115, 309]) {
        let history = play(&scenario, Engine::Evensong, seed);
        assert_eq!(judge_alone(&scenario, Engine::Evensong, &history), [], "seed {seed}");
        let due = history.records[2].views.iter().rfind(|view| view.at.as_secs_f64() <= 22.0 + 35.0);
        let keeps_lossy_node = due.is_some_and(|view| view.quorate && view.members == Nodes::from_iter([1, 3]));
        let quorum = wait(&history, 2, 22.0, |view| view.quorate && unites(view));
        assert!(keeps_lossy_node || quorum.is_some_and(|time| time <= 35.0), "seed {seed}:\n{history}");
        assert!([2, 3].iter().all(|node| longest_gap(&history, *node, 70.0) <= 35.0), "seed {seed}:\n{history}");
    }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn narrow_paths_and_contested_candidates_break_neither_safety_nor_convergence() {
    let narrow = |rate, fault| format!("nodes 3; at 4: limit 1 to {rate} packets/s; {fault}; end at 120");
    let faults =
        ["at 12: hang 2 for 10", "at 10: stop 2 for 4", "at 0: delay 0.005 to 0.1 * - *; at 12: hang 2 for 10"];
    let mut schedules = [8, 10, 15, 25].map(|rate| faults.map(|fault| narrow(rate, fault))).concat();
    let others = [
        "nodes 3; token 30; at 4: limit 1 to 5 packets/s; at 12: hang 2 for 80; end at 500",
        "nodes 4; at 0: stop 4; at 2: lose 30% 1 - 4; at 3: cut 2 - 1,3 for 9.8; at 5: start 4; end at 40",
        "nodes 4; device sync_timeout 30; at 0: stop 1; at 2: lose 20% 1 - 2 for 12; at 3: cut 4 - 2,3; at 5: start 1; \
         end at 60",
    ];
    schedules.extend(others.map(String::from));
    for (schedule, seed) in schedules.iter().flat_map(|it| (0..10).map(move |seed| (it, seed))) {
        let scenario = parse(&schedule.replace(';', "\n")).expect("it is valid");
        let violations = judge_alone(&scenario, Engine::Evensong, &play(&scenario, Engine::Evensong, seed));
        assert_eq!(violations, [], "{schedule}, seed {seed}");
    }
}
