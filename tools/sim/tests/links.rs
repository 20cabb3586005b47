//! Link faults under knet.

use evensong_core::knet::Policy;
use evensong_sim::knet::{over_knet, KnetOptions, LinkFault};
use evensong_sim::options::{Options, Profile};
use evensong_sim::run::{run, Outcome};
use evensong_sim::scenario::{rounds, Scenario};

const SECOND: u64 = 1_000_000_000;

/// Three nodes with two links survive one kind of fault, twice a second.
fn survives(fault: LinkFault, policy: Policy, redundant: bool, seconds: u64) {
    let knet = KnetOptions { policy, faults: vec![fault], fault_every: SECOND / 2, redundant, ..KnetOptions::new(2) };
    let mut options = over_knet(Scenario::options(3), knet);
    (options.fault_every, options.outage, options.fault_time) = (SECOND, 3 * SECOND, seconds * SECOND);
    (options.link.delay, options.load.think) = (SECOND / 1000, SECOND / 5);
    let report = run(options, 0);
    assert_eq!(report.outcome, Outcome::Ok, "{fault:?}, {policy:?}");
    assert!(report.link_faults > seconds && report.delivered > 50 * seconds, "{report:?}");
}

#[test]
fn b67_one_failed_link_changes_no_membership() {
    for policy in [Policy::Passive, Policy::Active, Policy::RoundRobin] {
        for fault in [LinkFault::Cut, LinkFault::Flap, LinkFault::Loss, LinkFault::BlackHole, LinkFault::Relink] {
            survives(fault, policy, true, 10);
        }
    }
}

#[test]
fn b71_links_recover_after_hundreds_of_overlapping_cuts() {
    survives(LinkFault::Cut, Policy::Passive, false, rounds(150).into());
}

#[test]
fn replayed_traffic_is_not_delivered_again() {
    survives(LinkFault::Replay, Policy::Active, false, 10);
}

#[test]
fn a_seed_determines_the_run() {
    for seed in 1..=3 {
        let [first, second] = [(); 2].map(|()| run(Options::draw(seed, Profile::Links, None), 0));
        assert_eq!((first.hash, first.events), (second.hash, second.events));
    }
}
