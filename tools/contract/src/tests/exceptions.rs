//! Each exception in its named scenario, just inside and just outside its bound. *F* is 8.03 s with three nodes.

use super::Story;
use crate::Property::{self, *};

#[track_caller]
fn assert_bound(property: Property, [inside, outside]: [f64; 2], violated: impl Fn(f64) -> Vec<Property>) {
    assert_eq!([violated(inside), violated(outside)], [vec![], vec![property]]);
}

#[test]
fn either_end_of_a_bad_link_may_go_but_not_the_node_that_reaches_both() {
    let start = Story::named("kept-end-of-a-bad-link-fails");
    let without = |node, rest: &[usize]| start.clone().ring(8.0, &[node], false).ring(8.1, rest, true);
    let wrong_end = without(3, &[1, 2]).stall(0.0, 18.0).ring(18.0, &[1, 3], true);
    assert_eq!(wrong_end.beside(&start.clone().stall(0.0, 11.0).ring(11.0, &[1, 3], true)), []);
    assert!(without(1, &[2, 3]).beside(&without(3, &[1, 2])).contains(&NoNeedlessLoss));
}

/// Node 2 has stopped, and node 3 is cut off at 10 s.
fn split(name: &str) -> Story {
    Story::named(name).ring(0.1, &[1, 3], true)
}

/// The promise ends at 18.53 s, and the return may take another 3 s.
#[test]
fn a_restarted_daemon_may_wait_for_its_promise() {
    let start = split("restart-during-a-split").guarded().ring(10.1, &[1], false).ring(10.1, &[2], false).ring(
        18.0,
        &[3],
        false,
    );
    assert_bound(Return, [21.5, 21.6], |at| start.clone().ring(at, &[1, 2], true).violated());
}

#[test]
fn after_a_second_removal_the_return_may_take_as_long_as_on_corosync() {
    let out = |story: Story, at: f64| story.ring(at, &[3], false).ring(at + 0.1, &[1, 2], true);
    let back = |first, second| {
        out(out(Story::named("second-removal"), 8.0).ring(first, &[1, 2, 3], true), 28.0).ring(second, &[1, 2, 3], true)
    };
    assert_bound(Return, [36.4, 36.6], |at| back(10.0, at).beside(&back(10.0, 36.0)));
    assert_bound(Return, [12.9, 13.1], |at| back(at, 31.0).violated());
}

#[test]
fn a_resumed_node_has_a_short_time_to_report_its_loss_of_quorum() {
    for (start, bound) in [
        (Story::named("resume-during-the-removal"), 8.1 + 1.6 + 8.03 / 3.0),
        (Story::named("resume-with-a-stopped-clock"), 10.0 + 8.03),
        (Story::of("nodes 3; at 0: pause 3 for 10; end at 12"), 10.0 + 1.6),
        (Story::of("nodes 3; at 0: cut 3 - *; at 5: pause 3 for 4; end at 20"), 9.0 + 1.6),
    ] {
        let removed = start.ring(8.3, &[1, 2], true);
        assert_bound(OneQuorateSide, [bound - 0.01, bound + 0.01], |at| {
            removed.clone().ring(at, &[3], false).violated()
        });
    }
}

#[test]
fn a_boot_or_an_override_voids_a_promise_but_a_restart_does_not() {
    for (name, winners) in [("boot-during-a-split", &[1, 2][..]), ("override-during-a-split", &[1])] {
        let early = split(name).ring(11.0, &[1], false).ring(13.1, winners, true);
        assert_bound(OneQuorateSide, [18.5, 18.6], |at| early.clone().ring(at, &[3], false).violated());
    }
    let restarted = split("restart-during-a-split").ring(13.1, &[1, 2], true).ring(18.0, &[3], false);
    assert_eq!(restarted.violated(), [OneQuorateSide]);
}

#[test]
fn a_side_without_the_arbiter_has_its_sync_timeout() {
    let lost = |at| Story::named("side-loses-the-arbiter").ring(7.0, &[1], true).ring(at, &[2], false);
    assert_bound(OneQuorateSide, [17.4, 17.6], |at| lost(at).beside(&lost(7.0)));
}

#[test]
fn only_an_override_that_lowers_the_votes_allows_two_quorate_sides() {
    assert_bound(OneQuorateSide, [1.0, 3.0], |votes| {
        let story = Story::of(&format!("nodes 3; at 0: cut 3 - *; at 20: expected_votes {votes} on 3; end at 30"));
        story.ring(8.0, &[3], false).ring(8.3, &[1, 2], true).ring(20.1, &[3], true).violated()
    });
}

/// *F* is 6.6 s.
#[test]
fn the_ends_of_a_lossy_link_may_change_two_timeouts_apart_with_two_node_and_one_second_with_a_device() {
    for (quorum, stays_quorate, bound) in [("two_node", true, 19.9), ("device sync_timeout 10", false, 7.7)] {
        let changed = |at| {
            let story = Story::of(&format!("nodes 2; {quorum}; at 0: lose 95% 1 - 2; end at 30"));
            story.ring(6.7, &[1], true).ring(at, &[2], stays_quorate)
        };
        assert_bound(OneQuorateSide, [bound - 0.1, bound + 0.1], |at| changed(at).beside(&changed(6.7)));
    }
}

#[test]
fn after_an_override_a_ring_may_lose_quorum_for_a_moment_although_a_candidate_waits() {
    let start = Story::named("candidate-after-an-override").ring(0.1, &[1, 3], true).ring(2.0, &[1], false);
    let start = start.ring(17.0, &[1], true).ring(19.0, &[3], false).ring(19.2, &[1, 3], true).ring(32.1, &[2], false);
    assert_bound(Return, [40.3, 40.5], |at| start.clone().ring(39.9, &[3], false).ring(at, &[2, 3], true).violated());
}

#[test]
fn the_late_departure_of_a_restarted_daemon_parts_no_group() {
    let parts = |steps: &str| {
        let story = Story::of(&format!("nodes 3; {steps}; end at 60")).ring(40.0, &[1, 3], true);
        story.ring(40.1, &[1, 2, 3], true).violated().contains(&GroupsStayTogether)
    };
    assert_eq!(["at 1: stop 2; at 2: start 2", "at 1: pause 2 for 1"].map(parts), [false, true]);
}

#[test]
fn a_late_message_of_a_crashed_daemon_does_not_make_its_departure_a_removal() {
    let start = Story::of("nodes 3; at 0: hang 3 for 3; at 1.6: kill 2 for 0.1; end at 20");
    let story = start.clone().stall(0.0, 3.0).ring(1.7, &[2], false).ring(3.01, &[1, 3], true);
    let corosync = start.ring(1.7, &[2], false).ring(3.1, &[1, 2, 3], true);
    assert_eq!(story.ring(3.1, &[1, 2, 3], true).beside(&corosync), []);
}

/// Node 2 resumes at 22 s. On corosync it reports nothing until it is back.
#[test]
fn a_removed_node_is_out_even_while_it_reports_a_stale_quorum() {
    let start = Story::of("nodes 3; at 0: delay 0.1 2 - *; at 12: pause 2 for 10; end at 50").ring(20.0, &[1, 3], true);
    let corosync = start.clone().ring(30.0, &[1, 2, 3], true);
    let is_late =
        |at: f64| start.clone().ring(22.0, &[2], false).ring(at, &[1, 2, 3], true).beside(&corosync).contains(&Return);
    assert_eq!([32.9, 45.0].map(is_late), [false, true]);
}

/// Nodes 1 and 2 pause together, and node 3 goes on alone. Node 2 then forms a quorate ring with node 3.
#[test]
fn a_resumed_node_waits_longer_only_beside_peers_that_cannot_be_quorate() {
    let start = Story::of("nodes 3; at 0: pause 1 for 12; at 0: pause 2 for 12; at 12: cut 1 - 2; end at 20");
    let removed = start.ring(8.0, &[3], false).ring(12.1, &[2, 3], true);
    let bound = 12.0 + 1.6 + 8.03 / 3.0;
    assert_bound(OneQuorateSide, [bound - 0.01, bound + 0.01], |at| removed.clone().ring(at, &[1], false).violated());
}
