//! Regression tests for sequences of events that could make the members of a ring disagree about quorum, or make two
//! partitions quorate. A "verdict" is a node's decision whether it is quorate.

use std::time::{Duration, Instant};

use c_tests::compile::{compile, source, Against};
use c_tests::lab::Engine::{self, Corosync, Evensong};
use c_tests::lab::Lab;

use crate::{config, TIMEOUT};

/// Quorum options with a tie-breaker list, that is, several ids in `auto_tie_breaker_node`.
const LIST: &str = "auto_tie_breaker: 1\nauto_tie_breaker_node: 1 3";

pub fn cluster(engines: &[Engine], options: &str) -> Option<Lab> {
    if !engines.iter().all(|engine| engine.is_available()) {
        return None;
    }
    let lab = Lab::new(engines.len())?;
    lab.configure(config(options).token(1000).totem("token_coefficient: 0"));
    lab.form(engines);
    Some(lab)
}

/// Waits until these nodes form a ring and the quorum state of each, as `c/lab/view.c` prints it, starts with `wanted`.
pub fn expect(lab: &Lab, ring: &[usize], wanted: &str) {
    expect_on(lab, ring, ring, wanted);
}

/// Like `expect`, but checks only these members of the ring.
fn expect_on(lab: &Lab, ring: &[usize], members: &[usize], wanted: &str) {
    lab.wait_for_ring(ring);
    let program = compile(&source("lab/view.c"), Against::Staged);
    let deadline = Instant::now() + TIMEOUT;
    for number in members {
        loop {
            let view = lab.node(*number).client(&program).arg(lab.nodes().len().to_string()).run().stdout;
            if view.starts_with(wanted) && view.matches(':').count() == ring.len() {
                break;
            }
            assert!(Instant::now() < deadline, "node {number} of {ring:?}: wanted {wanted}, got {view}");
            std::thread::sleep(Duration::from_millis(100));
        }
    }
}

pub fn stop(lab: &Lab, numbers: &[usize]) {
    numbers.iter().for_each(|number| assert!(lab.node(*number).stop().0.success()));
}

fn rejoin_a_shrunken_cluster(others: Engine) {
    let engines = [others, Evensong, others, others, others, Evensong];
    let Some(lab) = cluster(&engines, "last_man_standing: 1\nlast_man_standing_window: 1000") else { return };
    stop(&lab, &[2, 6]);
    expect(&lab, &[1, 3, 4, 5], "quorate 1, expected 4");
    lab.split(&[&[1, 3, 4, 5], &[2, 6]]);
    lab.start(&[2, 6], Evensong);
    expect(&lab, &[2, 6], "quorate 0");
    stop(&lab, &[1]);
    expect(&lab, &[3, 4, 5], "quorate 1, expected 3");
    lab.heal();
    expect(&lab, &[2, 3, 4, 5, 6], "quorate 1, expected 5, total 5, quorum 3");
    stop(&lab, &[3, 4]);
    expect(&lab, &[2, 5, 6], "quorate 1");
}

/// Guards against nodes that rejoin keeping a higher threshold than their ring.
#[test]
fn last_man_standing_has_one_verdict() {
    rejoin_a_shrunken_cluster(Evensong);
}

#[test]
fn last_man_standing_has_one_verdict_with_corosync() {
    rejoin_a_shrunken_cluster(Corosync);
}

/// A stale `ev_tracking` file would make a minority quorate after a switch back to corosync.
#[test]
fn corosync_inherits_no_stale_expected_votes() {
    if !Corosync.is_available() {
        return;
    }
    let Some(lab) = Lab::new(5) else { return };
    lab.configure(config("expected_votes_tracking: 1").members(&[1, 2, 3]));
    // Imitate a node that ran release 0.1.0, which stored its 3 expected votes in corosync's file.
    lab.node(1).write("/var/lib/corosync/ev_tracking", 3_u32.to_ne_bytes());
    lab.start(&[1, 2], Evensong);
    expect(&lab, &[1, 2], "quorate 1, expected 3");
    stop(&lab, &[1, 2]);
    lab.configure(config("expected_votes_tracking: 1"));
    lab.start(&[1, 2], Corosync);
    expect(&lab, &[1, 2], "quorate 0, expected 5");
}

/// Guards against the members of one ring disagreeing under a tie-breaker list.
#[test]
fn a_restarted_node_shares_the_verdict_of_its_half() {
    for others in [Evensong, Corosync] {
        let Some(lab) = cluster(&[others, others, others, Evensong], LIST) else { return };
        for (number, rest, verdict) in
            [(1, &[2, 3, 4][..], "quorate 1"), (2, &[3, 4], "quorate 1"), (4, &[3], "quorate 0")]
        {
            stop(&lab, &[number]);
            expect(&lab, rest, verdict);
        }
        lab.node(4).restart();
        expect(&lab, &[3, 4], "quorate 1");
        assert_eq!(lab.node(4).log().contains("auto_tie_breaker_node lists"), others == Corosync);
    }
}

#[test]
fn a_tie_breaker_list_in_a_mixed_ring_is_warned_about() {
    let Some(lab) = cluster(&[Evensong, Evensong, Evensong, Corosync], LIST) else { return };
    (1..=3).for_each(|number| _ = lab.node(number).wait_for_log("auto_tie_breaker_node lists several nodes"));
}

/// Six nodes with the tie-breaker list "5 2" split into halves, and the half with node 5 keeps quorum. In the losing
/// half, node 3 then stalls beyond the token timeout and rejoins. Corosync now skips node 5, because that node was not
/// in the previous ring, and lets node 2 break the tie.
fn reform_the_losing_half(engines: [Engine; 2]) {
    let Some(lab) = cluster(&engines.repeat(3), "auto_tie_breaker: 1\nauto_tie_breaker_node: 5 2") else { return };
    expect(&lab, &[1, 2, 3, 4, 5, 6], "quorate 1");
    lab.split(&[&[1, 2, 3], &[4, 5, 6]]);
    lab.wait_for_ring(&[1, 2, 3]);
    lab.node(3).pause();
    expect(&lab, &[1, 2], "quorate 0");
    lab.node(3).resume();
    for number in 1..=3 {
        let wanted = if lab.node(number).engine() == Some(Corosync) { "quorate 1" } else { "quorate 0" };
        expect_on(&lab, &[1, 2, 3], &[number], wanted);
    }
    expect(&lab, &[4, 5, 6], "quorate 1");
}

#[test]
fn only_corosync_nodes_become_quorate_when_the_losing_half_re_forms() {
    std::thread::scope(|scope| {
        for engines in [[Corosync; 2], [Evensong; 2], [Corosync, Evensong]] {
            scope.spawn(move || reform_the_losing_half(engines));
        }
    });
}

/// Otherwise `two_node` would make both partitions quorate.
#[test]
fn two_node_is_ignored_with_three_nodes() {
    let Some(lab) = cluster(&[Evensong; 3], "two_node: 1") else { return };
    lab.split(&[&[1, 2], &[3]]);
    expect(&lab, &[1, 2], "quorate 1");
    expect(&lab, &[3], "quorate 0");
    let checked = lab.node(3).shell(&format!("{} -t 2>&1 || true", Evensong.path().display()));
    for text in [checked, lab.node(3).log()] {
        assert!(text.lines().any(|line| line.contains("two_node") && line.contains("more than two nodes")), "{text}");
    }
}

/// Node 3 is missing from the nodelist of node 1. Node 1 admits it nevertheless, and must pass the token to node 3 once
/// node 2 is gone.
#[test]
fn a_node_that_only_some_members_list_cannot_freeze_a_quorate_ring() {
    let Some(lab) = Lab::new(3) else { return };
    let open = || config("").transport("udp").token(1000).totem("token_coefficient: 0").totem("block_unlisted_ips: no");
    lab.configure(open());
    lab.configure_node(1, &open().members(&[1, 2]));
    lab.form(&[Evensong; 2]);
    lab.start(&[3], Evensong);
    expect(&lab, &[1, 2, 3], "quorate 1");
    lab.node(2).kill();
    expect(&lab, &[1, 3], "quorate 1");
    assert!(lab.node(1).tool("corosync-cfgtool -a 3").contains("10.88.0.3"));
    // A reload completes only if the token circulates. The first reload leaves node 3 unlisted on node 1, and the
    // second lists it.
    let ring = lab.wait_for_ring(&[1, 3]);
    lab.node(1).tool("corosync-cfgtool -R");
    lab.configure(open());
    lab.node(1).tool("corosync-cfgtool -R");
    expect(&lab, &[1, 3], "quorate 1");
    assert_eq!(lab.wait_for_ring(&[1, 3]), ring);
}
