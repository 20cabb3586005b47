//! The memory of the latest quorate ring, which a daemon keeps in its state directory across a restart.

use c_tests::lab::Engine::Evensong;
use c_tests::lab::Lab;
use c_tests::stage;

use crate::agreement::{cluster, expect, stop};

const ALL: &[usize] = &[1, 2, 3, 4];
const FILE: &str = "/var/lib/corosync/quorum_4";
const TIE_BREAKER: &str = "auto_tie_breaker: 1";

/// Cuts off node 1, which moves the tie-breaker to node 2, and then node 4, whose host loses power. When node 4 starts
/// again, it reaches only node 1.
fn move_the_tie_breaker() -> Option<Lab> {
    let lab = cluster(&[Evensong; 4], TIE_BREAKER)?;
    expect(&lab, ALL, "quorate 1");
    lab.split(&[&[1], &[2, 3, 4]]);
    expect(&lab, &[2, 3, 4], "quorate 1");
    lab.split(&[&[1], &[2, 3], &[4]]);
    expect(&lab, &[2, 3], "quorate 1");
    let is_stored = || lab.node(4).shell(&format!("cat {FILE}")).contains(r#""members":[[2,1],[3,1],[4,1]]"#);
    lab.wait_until("node 4 has stored the ring without node 1", is_stored);
    lab.node(4).kill();
    lab.node(4).shell("rm -f /run/evensong/promises");
    lab.split(&[&[1, 4], &[2, 3]]);
    Some(lab)
}

fn status(lab: &Lab, number: usize) -> String {
    lab.node(number).client(stage::usr().join("bin/evensong")).arg("status").run().stdout
}

#[test]
fn a_node_that_has_booted_helps_no_second_half_to_quorum_and_status_names_the_awaited_node() {
    let Some(lab) = move_the_tie_breaker() else { return };
    lab.start(&[4], Evensong);
    for number in [1, 4] {
        let names_it = || status(&lab, number).contains("waiting for node2, which decides the tie");
        lab.wait_until(&format!("the status of node {number} names node 2"), names_it);
    }
    expect(&lab, &[1, 4], "quorate 0");
    expect(&lab, &[2, 3], "quorate 1");
    assert!(!lab.node(4).log().contains(FILE), "{}", lab.node(4).log());

    // The other half is gone for good, and the operator follows the advice.
    stop(&lab, &[2, 3]);
    assert!(status(&lab, 1).contains("corosync-quorumtool -e 2"));
    lab.node(1).tool("corosync-quorumtool -e 2");
    expect(&lab, &[1, 4], "quorate 1");
}

#[test]
fn a_damaged_or_missing_file_is_warned_about_and_replaced() {
    let Some(lab) = move_the_tie_breaker() else { return };
    assert!(!lab.node(1).log().contains("quorum_1"), "a first start must not warn: {}", lab.node(1).log());
    lab.node(4).write(FILE, "evq1 00000000 {}\n");
    lab.start(&[4], Evensong);
    lab.node(4).wait_for_log("quorum_4 is damaged");
    // Without the memory, node 4 follows node 1.
    expect(&lab, &[1, 4], "quorate 1");
    lab.heal();
    expect(&lab, ALL, "quorate 1");
    stop(&lab, &[4]);
    assert!(lab.node(4).shell(&format!("cat {FILE}")).contains(r#""members":[[1,1],[2,1],[3,1],[4,1]]"#));

    lab.node(4).shell(&format!("rm {FILE}"));
    lab.start(&[4], Evensong);
    lab.node(4).wait_for_log("quorum_4 is missing");
    expect(&lab, ALL, "quorate 1");
}

/// The nodes stop one after another, so each remembers another ring.
#[test]
fn after_a_cold_start_half_of_the_nodes_are_not_quorate_and_all_of_them_are() {
    let lowering = "auto_tie_breaker: 1\nlast_man_standing: 1\nlast_man_standing_window: 1000\nwait_for_all: 1";
    for (options, last_two) in [(TIE_BREAKER, "quorate 1, expected 4"), (lowering, "quorate 1, expected 2")] {
        let Some(lab) = cluster(&[Evensong; 4], options) else { return };
        expect(&lab, ALL, "quorate 1");
        stop(&lab, &[1]);
        expect(&lab, &[2, 3, 4], "quorate 1");
        stop(&lab, &[4]);
        expect(&lab, &[2, 3], last_two);
        stop(&lab, &[3, 2]);

        lab.start(&[2, 3], Evensong);
        expect(&lab, &[2, 3], "quorate 0, expected 4");
        lab.start(&[1, 4], Evensong);
        expect(&lab, ALL, "quorate 1, expected 4");
    }
}
