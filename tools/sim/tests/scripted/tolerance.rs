//! A nearly idle cluster on the worst paths on which real corosync keeps a node and takes it back (`make lab-frontier`).

use std::time::Duration;

use evensong_contract::{parse, Engine};
use evensong_sim::contract::Player;

const TWO: &str = "nodes 2\ntwo_node";
const THREE: &str = "nodes 3";
const RUNS: u32 = 5;

/// Disturbs node 2, cuts it off until it is removed, and lets it return. Each node sends a message every 6 s. Returns in
/// how many runs the node stays until the cut, and in how many it returns.
fn outcomes(cluster: &str, token: u64, disturbance: &str) -> [u32; 2] {
    outcomes_of(RUNS, cluster, token, disturbance)
}

fn outcomes_of(runs: u32, cluster: &str, token: u64, disturbance: &str) -> [u32; 2] {
    let (cut, repair) = if token > 3 { (200, 335) } else { (60, 76) };
    let steps = format!("at 0: {disturbance}\nat {cut}: cut 2 - * for {}\nend at {}", repair - cut, repair + cut);
    let scenario = parse(&format!("{cluster}\ntoken {token}\n{steps}")).expect("it is valid");
    let mut counts = [0; 2];
    for run in 0..runs {
        let history = Player { is_idle: true, trickle: 24, ..Player::default() }.play(&scenario, Engine::Evensong, run);
        assert_eq!(history.broken, None);
        let (record, all) = (&history.records[0], scenario.cluster.all());
        counts[0] += u32::from(record.departures.first().is_some_and(|(at, ..)| at.as_secs() >= cut));
        counts[1] += u32::from(record.views.iter().any(|view| view.at.as_secs() >= repair && view.members == all));
    }
    counts
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_node_behind_a_slow_or_narrow_path_stays_and_returns() {
    for disturbance in ["delay 0.73 2 - *", "delay 0 to 1.46 2 - *", "limit 2 to 32 kbit/s", "limit 2 to 25 packets/s"]
    {
        assert_eq!(outcomes(THREE, 3, disturbance), [RUNS; 2], "{disturbance}");
    }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_long_token_timeout_keeps_a_node_behind_a_narrower_path() {
    assert_eq!(outcomes(TWO, 30, "limit 2 to 8 kbit/s"), [RUNS; 2]);
    assert_eq!(outcomes(THREE, 30, "limit 2 to 16 kbit/s"), [RUNS; 2]);
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_node_stays_behind_a_limit_on_the_packet_rate_although_messages_are_sent() {
    assert_eq!(outcomes(THREE, 3, "limit 2 to 12 packets/s")[0], RUNS);
    assert_eq!(outcomes(THREE, 30, "limit 2 to 6 packets/s")[0], RUNS);
}

/// The number of `runs` in which an idle cluster loses a member. `steps` gets the run's number.
fn removals(cluster: &str, runs: u32, steps: impl Fn(u32) -> String) -> usize {
    let has_removal = |run: &u32| {
        let scenario = parse(&format!("{cluster}\n{}", steps(*run))).expect("it is valid");
        let history = Player { is_idle: true, ..Player::default() }.play(&scenario, Engine::Evensong, *run);
        assert_eq!(history.broken, None);
        history.records.iter().any(|record| !record.departures.is_empty())
    };
    (0..runs).filter(has_removal).count()
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn an_idle_node_stays_behind_a_packet_rate_that_just_carries_corosync() {
    assert_eq!(removals(THREE, RUNS, |_| "at 0: limit 3 to 8 packets/s\nend at 120".to_owned()), 0);
}

/// corosync survives these outages wherever in a hold they begin.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn an_idle_ring_survives_a_long_outage_in_every_phase_of_its_hold() {
    for (delay, outage) in [(0.001, 7.2), (0.1, 6.75)] {
        let steps = |run: u32| {
            let start = 5.0 + 0.02 * f64::from(run);
            format!("at 0: delay {delay} * - *\nat {start:.2}: cut 3 - * for {outage}\nend at 20")
        };
        assert_eq!(removals("nodes 3\ntransport udpu", 40, steps), 0, "{delay} s of delay");
    }
}

/// None of these outages is a stall, and the hold that precedes it must not make it one.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_hold_is_not_charged_to_the_stall_budget() {
    for outages in ["every 2.1: cut 3 - * for 0.55", "every 1.3: cut 3 - * for 0.45"] {
        assert_eq!(removals("nodes 3\nstall_budget", RUNS, |_| format!("at 1 to 140 {outages}\nend at 150")), 0);
    }
}

/// Extra pings help to choose among links, but these links share one bottleneck.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_node_stays_behind_a_narrow_path_with_several_links() {
    assert_eq!(outcomes("nodes 3\nlinks 2", 3, "limit 2 to 64 kbit/s"), [RUNS; 2]);
    assert_eq!(outcomes("nodes 3\nlinks 3", 3, "limit 2 to 96 kbit/s"), [RUNS; 2]);
}

/// Pings alone take half of this rate.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn two_nodes_stay_together_with_six_packets_per_second() {
    assert_eq!(outcomes(TWO, 3, "limit 2 to 6 packets/s")[0], RUNS);
}

/// One round of MTU probes occupies this path for 1.5 s, so chance decides some runs. Real corosync keeps the node in two
/// of three.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn three_nodes_mostly_stay_together_with_sixteen_kilobits_per_second() {
    const MANY: u32 = 150;
    let [stays, _] = outcomes_of(MANY, THREE, 3, "limit 2 to 16 kbit/s");
    println!("{stays} of {MANY}");
    assert!(3 * stays >= 2 * MANY, "{stays} of {MANY}");
}

/// A ring can end here before all its members have synchronized. The next ring then recovers the missing messages, and a
/// member whose lease has expired meanwhile reports no quorum for the old ring, although another has reported quorum.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn long_delay_with_heavy_loss_on_all_links_breaks_no_invariant() {
    let scenario = parse("nodes 3\ntransport udpu\nat 0: delay 0.57 * - *\nat 0: lose 30% * - *\nend at 70");
    let scenario = scenario.expect("it is valid");
    for run in 0..60 {
        assert_eq!(Player::default().play(&scenario, Engine::Evensong, run).broken, None, "run {run}");
    }
}

/// Heavy loss can pass for a limit on the packet rate. The pauses that follow must not slow down a later repair.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn delivery_resumes_soon_after_an_outage_that_follows_heavy_loss() {
    let scenario = parse("nodes 3\ntoken 30\nat 0: lose 60% 3 - * for 5\nat 5: cut 1 - * for 24\nend at 50");
    let scenario = scenario.expect("it is valid");
    for run in 0..RUNS {
        let history = Player::default().play(&scenario, Engine::Evensong, run);
        let resumed = history.records[1].deliveries.iter().find(|(at, _)| at.as_secs() >= 29);
        assert!(resumed.is_some_and(|(at, _)| at.as_secs() < 31), "run {run}: {resumed:?}");
    }
}

/// The failure timeout is 27.8 s, about as with 16 nodes. Each step of a slow synchronization renews the promises, so
/// its time adds to that timeout. Proxmox HA resets the healthy nodes after a gap of 50 s.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_lossy_node_that_joins_costs_the_others_no_gap_of_35_seconds() {
    let steps = "at 0: lose 80% 2 > 1,3\nat 4.4: kill 2 for 0.1\nend at 80";
    let scenario = parse(&format!("{THREE}\ntoken 12\n{steps}")).expect("it is valid");
    for seed in 0..40 {
        let history = Player { seed, ..Player::default() }.play(&scenario, Engine::Evensong, 0);
        let own = history.records[0].deliveries.iter().filter(|(_, sender)| *sender == 1).map(|(at, _)| *at);
        let times = Vec::from_iter(own.chain([scenario.end()]));
        let gap = times.windows(2).map(|pair| pair[1].saturating_sub(pair[0])).max();
        assert!(gap.is_some_and(|gap| gap < Duration::from_secs(35)), "seed {seed}: {gap:?}");
    }
}

/// Corosync's model keeps the node in every run. Each member polls it during a stall, and more often with a short token
/// timeout.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn the_requests_of_all_members_leave_room_on_a_limited_port() {
    for (cluster, rate) in [(THREE, 15), ("nodes 7", 35), ("nodes 5\ntoken 1\ntoken_coefficient 0", 80)] {
        let scenario = parse(&format!("{cluster}\nat 0: limit 2 to {rate} packets/s\nend at 60")).expect("it is valid");
        for seed in 0..RUNS.into() {
            let history = Player { seed, ..Player::default() }.play(&scenario, Engine::Evensong, 0);
            assert_eq!(history.records[0].departures, [], "{cluster:?}, seed {seed}");
        }
    }
}
