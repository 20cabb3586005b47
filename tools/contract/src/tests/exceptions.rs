//! Each exception in its named scenario, just inside and just outside its bound. *F* is 8.03 s with three nodes.

use super::{time, Story};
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

/// *F* + 2 s is 12.89 s with five nodes.
#[test]
fn several_faults_get_one_bound_each_or_the_gap_of_corosync() {
    let gap = |seconds| Story::named("two-hosts-fail-in-turn").stall(0.0, seconds);
    assert_bound(BoundedGap, [25.75, 26.0], |seconds| gap(seconds).beside(&gap(12.0)));
    assert_bound(BoundedGap, [30.5, 30.75], |seconds| gap(seconds).beside(&gap(30.0)));
}

/// Node 2 has stopped, and node 3 is cut off at 10 s.
fn split(name: &str) -> Story {
    Story::named(name).ring(0.1, &[1, 3], true)
}

/// The promise ends at 18.53 s, and the return may take another 3 s.
#[test]
fn a_restarted_daemon_may_wait_for_its_promise() {
    let start = split("restart-during-a-split").ring(10.1, &[1], false).ring(10.1, &[2], false).ring(18.0, &[3], false);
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
    for (name, bound) in [("resume-during-the-removal", 8.1 + 1.6), ("resume-with-a-stopped-clock", 10.0 + 8.03)] {
        let removed = Story::named(name).ring(8.3, &[1, 2], true);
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
fn an_interrupted_ring_may_separate_two_members_once() {
    let rejoin = |mut story: Story, at, missed_rings: u64| {
        story.ring += 4 * missed_rings;
        story.history.records[0].departures.push((time(at), 2));
        story.ring(at, &[1, 2, 3], true)
    };
    let start = Story::named("guest-restarts-in-the-commit").ring(0.1, &[1, 2], true);
    let once = rejoin(start.clone(), 2.5, 1);
    assert_eq!(once.violated(), []);
    let mut repeated = start.clone();
    for record in &mut repeated.history.records[..2] {
        record.views.push(crate::View { at: time(2.4), ..*record.views.last().expect("a view") });
    }
    assert_eq!(rejoin(repeated, 2.5, 1).violated(), []);
    assert_eq!([rejoin(once, 3.0, 1).violated(), rejoin(start, 2.5, 0).violated()], [[GroupsStayTogether]; 2]);
}

#[test]
fn healthy_nodes_may_part_only_within_the_bound_of_a_gap_after_an_overload() {
    let parts = |rate: u32, at: f64| {
        let mut story = Story::of(&format!("nodes 3; at 0: limit 3 to {rate} packets/s; at 20: unlimit 3; end at 40"));
        story.history.records[0].departures.push((time(at), 2));
        story.violated().contains(&GroupsStayTogether)
    };
    assert_eq!([20, 21].map(|rate| parts(rate, 10.0)), [false, true]);
    assert_eq!([29.9, 30.2].map(|at| parts(20, at)), [false, true]);
}

#[test]
fn an_overloaded_port_excuses_neither_two_quorate_sides_nor_a_removal_that_corosync_avoids() {
    let start = Story::of("nodes 3; at 0: limit 1 to 15 packets/s; end at 40");
    assert!(start.clone().ring(10.0, &[2, 3], true).ring(12.0, &[1], false).violated().contains(&OneQuorateSide));
    let removal = start.clone().ring(10.0, &[3], false).ring(10.1, &[1, 2], true);
    assert!(removal.beside(&start.stall(0.0, 8.0)).contains(&NoNeedlessLoss));
}

#[test]
fn a_group_may_part_only_if_that_gives_it_quorum() {
    let start = Story::named("only-a-parted-group-has-quorum").ring(0.1, &[1, 2, 3], true).ring(30.1, &[2, 3], false);
    let parted = |quorate| start.clone().ring(33.0, &[3], false).ring(33.0, &[1, 2], quorate).violated();
    assert_eq!([parted(true), parted(false)], [vec![], vec![GroupsStayTogether]]);
}

#[test]
fn only_an_override_that_lowers_the_votes_allows_two_quorate_sides() {
    assert_bound(OneQuorateSide, [1.0, 3.0], |votes| {
        let story = Story::of(&format!("nodes 3; at 0: cut 3 - *; at 20: expected_votes {votes} on 3; end at 30"));
        story.ring(8.0, &[3], false).ring(8.3, &[1, 2], true).ring(20.1, &[3], true).violated()
    });
}

#[test]
fn a_node_may_wait_for_a_companion_with_a_lossy_path() {
    let split = Story::named("companion-loses-packets").ring(10.8, &[4, 5], false).ring(11.2, &[1, 2, 3], true);
    assert_bound(Return, [19.9, 20.1], |at| split.clone().ring(at, &[1, 2, 3, 4, 5], true).violated());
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
fn a_ring_with_an_overloaded_or_lossy_member_may_lose_quorum_although_a_candidate_waits() {
    let is_avoidable = |fault: &str, back: f64| {
        let start = Story::of(&format!("nodes 3; at 0: {fault}; end at 60"));
        let waiting = start.ring(8.0, &[3], false).ring(8.1, &[1, 2], true);
        let story = waiting.ring(20.0, &[1], false).ring(20.0, &[2], false).ring(back, &[2, 3], true);
        story.violated().contains(&Return)
    };
    assert_eq!([54.9, 55.1].map(|back| is_avoidable("lose 30% 1 - *", back)), [false, true]);
    assert!(is_avoidable("lose 29% 1 - *", 22.9));
    assert_eq!([20, 21].map(|rate| is_avoidable(&format!("limit 1 to {rate} packets/s"), 22.9)), [false, true]);
}

/// Node 2 has last reached node 4 at 14 s. Its promise ends at 25.39 s, and the return may take another 3 s.
#[test]
fn a_merge_without_quorum_may_wait_for_the_promise_of_a_third_node() {
    let start = Story::named("merge-waits-for-a-third-nodes-promise").ring(0.1, &[1, 2, 3, 4], true);
    let apart = start.ring(2.0, &[5], false).ring(14.7, &[1], false).ring(14.8, &[2], false).ring(16.3, &[3, 4], false);
    let is_late = |at: f64| apart.clone().ring(at, &[1, 2, 5], true).violated().contains(&Return);
    assert_eq!([28.3, 28.5].map(is_late), [false, true]);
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

/// *F* + 2 s is 10.03 s, and the token timeout 3.65 s. Node 2 delivers for 4 s longer than node 1.
#[test]
fn under_random_loss_a_gap_counts_from_the_last_delivery_of_any_healthy_node() {
    let stalled = |fault: &str, until: f64| {
        let mut story = Story::of(&format!("nodes 3; at 0: {fault} 3 - *; end at 30")).stall(4.0, until);
        story.history.records[0].deliveries.retain(|(at, _)| *at >= time(until));
        story.ring(until - 0.1, &[3], false).ring(until, &[1, 2], true).violated()
    };
    assert_bound(BoundedGap, [17.5, 17.75], |until| stalled("lose 90%", until));
    assert_bound(BoundedGap, [10.0, 10.25], |until| stalled("cut", until));
}

/// *F* + 2 s is 10.03 s with a token timeout of 3.65 s, and 29.83 s with one of 12.65 s.
#[test]
fn the_removal_of_a_lossy_node_may_take_one_more_token_timeout_within_35_seconds() {
    let stalled = |token: u32, until: f64| {
        Story::of(&format!("nodes 3; token {token}; at 0: lose 60% 3 - *; end at 60")).stall(0.0, until)
    };
    let removed = |token, until| stalled(token, until).ring(until - 0.1, &[3], false).ring(until, &[1, 2], true);
    assert_bound(BoundedGap, [13.5, 13.75], |until| removed(3, until).violated());
    assert_bound(BoundedGap, [35.0, 35.25], |until| removed(12, until).violated());
    assert_bound(BoundedGap, [10.0, 10.25], |until| stalled(3, until).violated());
}

/// *F* + 2 s is 29.83 s, and the token timeout 12.65 s. Node 2 delivers for 4 s longer than node 1.
#[test]
fn a_late_delivery_and_the_wait_for_a_lossy_node_together_stay_within_35_seconds() {
    assert_bound(BoundedGap, [35.0, 35.25], |until| {
        let mut story = Story::of("nodes 3; token 12; at 0: lose 60% 3 - *; end at 60").stall(4.0, until);
        story.history.records[0].deliveries.retain(|(at, _)| *at >= time(until));
        story.ring(until - 0.1, &[3], false).ring(until, &[1, 2], true).violated()
    });
}

/// *F* + 2 s is 10.03 s, and the token timeout 3.65 s.
#[test]
fn a_gap_beside_a_lossy_node_may_end_shortly_before_its_removal() {
    assert_bound(BoundedGap, [13.6, 13.8], |removal| {
        let story = Story::of("nodes 3; at 0: lose 60% 3 - *; end at 30").stall(0.0, 11.0);
        story.ring(removal - 0.1, &[3], false).ring(removal, &[1, 2], true).violated()
    });
}

#[test]
fn nodes_without_quorum_may_merge_3_seconds_after_an_overload_and_take_35_seconds_beside_heavy_loss() {
    let merged = |fault: &str, at: f64| {
        let start = Story::of(&format!("nodes 3; at 0: {fault}; at 0: cut 2 - * for 9; end at 60"));
        let apart = start.ring(8.0, &[2], false).ring(8.0, &[1], false).ring(8.0, &[3], false);
        apart.ring(at, &[1, 2, 3], true).violated()
    };
    assert_bound(Return, [52.9, 53.1], |at| merged("limit 1 to 20 packets/s; at 50: unlimit 1", at));
    assert_bound(Return, [11.9, 12.1], |at| merged("limit 1 to 21 packets/s", at));
    // The promises to the lossy node end at 16.53 s, and the bounds count from there.
    let lossy = |percent: u8, at: f64| merged(&format!("lose {percent}% 1 - 3; at 9: lose {percent}% 1 - 2"), at);
    assert_bound(Return, [51.4, 51.6], |at| lossy(30, at));
    assert_bound(Return, [19.4, 19.6], |at| lossy(29, at));
}

#[test]
fn only_a_ring_without_quorum_may_have_a_gap_of_35_seconds_beside_a_lossy_outsider() {
    let is_too_long = |percent: u8, ring: &[usize], seconds: f64| {
        let start = Story::of(&format!("nodes 3; at 0: lose {percent}% 1 - *; end at 70"));
        let mut story = start.ring(8.0, &[1], false).ring(8.1, &[3], false).ring(8.1, ring, ring.len() > 1);
        story.history.records[1].deliveries.retain(|(at, _)| *at <= time(20.0) || time(20.0 + seconds) <= *at);
        story.violated().contains(&BoundedGap)
    };
    assert_eq!([35.0, 35.25].map(|seconds| is_too_long(30, &[2], seconds)), [false, true]);
    assert!(is_too_long(29, &[2], 22.0) && is_too_long(30, &[2, 3], 22.0));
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

/// Node 2 resumes at 22 s. Its return may be 3 s later than on corosync, and the bound of a gap is 10.03 s.
#[test]
fn a_return_may_take_one_more_gap_than_on_corosync_only_beside_an_overloaded_third_node() {
    let is_late = |limit: &str, at: f64| {
        let start = Story::of(&format!("nodes 3; at 0: limit {limit} packets/s; at 12: pause 2 for 10; end at 70"));
        let removed = start.ring(20.0, &[1, 3], true).ring(22.0, &[2], false);
        let back = |at: f64| removed.clone().ring(at, &[1, 2, 3], true);
        back(at).beside(&back(23.0)).contains(&Return)
    };
    assert_eq!([35.9, 36.2].map(|at| is_late("1 to 15", at)), [false, true]);
    assert_eq!(["1 to 21", "2 to 15"].map(|limit| is_late(limit, 30.0)), [true, true]);
}

#[test]
fn a_candidate_may_wait_only_while_it_would_displace_a_running_member() {
    let is_late = |fault: &str| {
        let start = Story::of(&format!("nodes 3; at 0: cut 3 - 1; at 10: {fault}; end at 45"));
        let waiting = start.ring(8.0, &[3], false).ring(8.1, &[1, 2], true);
        let corosync = waiting.clone().ring(18.0, &[1], false).ring(18.1, &[2, 3], true);
        waiting.beside(&corosync).contains(&Return)
    };
    assert_eq!(["lose 40% 1 - 2", "cut 1 - 2"].map(is_late), [false, true]);
}

/// Twenty rotations take 30 s, so the bound of a gap is 40.03 s.
#[test]
fn a_slow_and_lossy_node_may_go_if_corosync_keeps_it_without_service() {
    let start = Story::named("distant-node-loses-packets");
    let removal = start.clone().stall(0.0, 20.0).ring(11.0, &[2], false).ring(20.0, &[1, 3], true);
    let losses = |gap| removal.beside(&start.clone().stall(0.0, gap)).contains(&NoNeedlessLoss);
    assert_eq!([40.0, 40.25].map(losses), [true, false]);
}

/// The link between nodes 2 and 4 breaks at 4.75 s, and *F* + 2 s is 11.46 s.
#[test]
fn beside_a_further_fault_an_end_of_a_cut_link_may_go_if_corosync_stays_stalled() {
    let start =
        Story::named("link-breaks-beside-a-distant-candidate").ring(0.1, &[2, 3, 4], true).ring(3.95, &[1], false);
    let without = |node, rest: &[usize]| start.clone().ring(15.0, &[node], false).ring(15.1, rest, true);
    let loses = |story: Story, end| story.beside(&start.clone().stall(4.75, end)).contains(&NoNeedlessLoss);
    assert_eq!([16.0, 16.25].map(|end| loses(without(4, &[1, 2, 3]), end)), [true, false]);
    assert!(loses(without(3, &[1, 2, 4]), 25.0), "a node without a bad link must stay");
}

#[test]
fn a_single_cut_link_excuses_nothing_however_long_corosync_stalls() {
    let start = Story::of("nodes 3; at 0: cut 2 - 3; end at 40");
    let removal = start.clone().ring(8.0, &[3], false).ring(8.1, &[1, 2], true);
    assert!(removal.beside(&start.stall(0.0, 30.0)).contains(&NoNeedlessLoss));
}

/// Corosync sends each of three nodes at least 20.4 packets per second.
#[test]
fn a_gap_may_last_35_seconds_or_as_long_as_on_corosync_only_if_a_port_is_overloaded() {
    let gap = |seconds| Story::named("packet-rate-is-too-low").stall(0.0, seconds);
    assert_bound(BoundedGap, [35.0, 35.25], |seconds| gap(seconds).beside(&gap(5.0)));
    assert_bound(BoundedGap, [45.5, 45.75], |seconds| gap(seconds).beside(&gap(45.0)));
    let gap = |seconds| Story::of("nodes 3; at 0: limit 3 to 21 packets/s; end at 60").stall(0.0, seconds);
    assert_bound(BoundedGap, [10.0, 10.25], |seconds| gap(seconds).violated());
}

#[test]
fn the_bound_of_a_gap_counts_from_the_end_of_an_overload() {
    let start = Story::of("nodes 3; at 0: limit 3 to 10 packets/s; at 40: unlimit 3; end at 60");
    assert_bound(BoundedGap, [50.0, 50.25], |end| start.clone().stall(0.0, end).violated());
}

#[test]
fn a_node_may_go_if_its_overloaded_port_stalls_corosync_too() {
    let start = Story::named("packet-rate-is-too-low");
    let without = |node, rest: &[usize]| start.clone().ring(20.0, &[node], false).ring(20.1, rest, true);
    let loses = |story: Story, gap| story.beside(&start.clone().stall(0.0, gap)).contains(&NoNeedlessLoss);
    assert_eq!([2.0, 2.25].map(|gap| loses(without(3, &[1, 2]), gap)), [true, false]);
    assert!(loses(without(2, &[1, 3]), 3.75), "a node without a limit must stay");
}

/// The clients of seven nodes send 28 messages per second with 4 tokens, and six nodes add 7.7 pings and pongs.
#[test]
fn a_port_with_room_for_messages_tokens_and_pings_is_not_overloaded() {
    assert_bound(NoNeedlessLoss, [39.0, 40.0], |rate| {
        let start = Story::of(&format!("nodes 7; at 0: limit 7 to {rate} packets/s; end at 21"));
        let removal = start.clone().ring(20.0, &[7], false).ring(20.1, &[1, 2, 3, 4, 5, 6], true);
        removal.beside(&start.stall(0.0, 8.0))
    });
}

#[test]
fn nodes_without_quorum_may_stay_apart_only_while_the_ring_that_they_wait_for_is_stalled() {
    let start = Story::named("candidates-wait-for-a-stalled-ring").ring(0.1, &[1, 2, 3], true);
    let started = start.ring(5.0, &[4], false).ring(5.0, &[5], false);
    let is_late = |stall_end, merged| {
        let story = started.clone().stall(3.0, stall_end).ring(merged, &[4, 5], false);
        story.violated().contains(&Return)
    };
    assert_eq!([7.9, 8.1].map(|merged| is_late(4.0, merged)), [false, true], "the stall is over at their start");
    assert_eq!([14.9, 15.1].map(|merged| is_late(12.0, merged)), [false, true]);
    assert_eq!([18.8, 19.0].map(|merged| is_late(24.0, merged)), [false, true], "a gap may last 12.89 s");
}

/// Node 1 reaches node 5 from second 16 on.
#[test]
fn a_lost_member_may_stay_apart_from_a_node_whose_vote_the_stalled_rest_needs() {
    let start = Story::named("lost-member-reaches-the-guest-of-a-rescue").ring(0.1, &[1, 2, 3, 4], true);
    let lost = start.ring(2.0, &[5], false).ring(14.8, &[1], false).ring(14.8, &[2], false);
    let is_late = |stall_end| {
        let story = lost.clone().stall(8.0, stall_end).ring(21.0, &[3, 4, 5], true).ring(21.0, &[1, 2], false);
        story.violated().contains(&Return)
    };
    assert_eq!([21.0, 16.0].map(is_late), [false, true]);
}

/// *F* + 2 s is 10.03 s, and the gap begins at 10 s.
#[test]
fn a_ring_that_was_abandoned_for_a_lossy_node_may_add_one_failure_timeout() {
    let stalled = |abandoned_rings: u64, until: f64| {
        let start = Story::named("lossy-node-tries-to-return").ring(4.5, &[2], false);
        let mut story = start.ring(4.6, &[1, 3], true).stall(10.0, until);
        story.ring += 4 * abandoned_rings;
        story.ring(until, &[1, 3], true).ring(34.0, &[1, 2, 3], true).violated()
    };
    assert_bound(BoundedGap, [28.0, 28.25], |until| stalled(1, until));
    assert_bound(BoundedGap, [20.0, 20.25], |until| stalled(0, until));
}

/// *F* + 2 s is 12.89 s, and the pause ends at 11.8 s.
#[test]
fn a_node_that_pauses_as_a_split_ends_may_go_only_if_it_is_soon_back() {
    let loses = |schedule: &str, back: f64| {
        let start = Story::of(&format!("nodes 5; at 0: cut 4,5 - 1,2,3 for {schedule}; end at 30"));
        let corosync = start.clone().ring(10.9, &[4, 5], false).ring(11.9, &[1, 2, 3], true);
        let story = start.ring(11.8, &[3], false).ring(11.9, &[1, 2, 4, 5], true).ring(back, &[1, 2, 3, 4, 5], true);
        story.beside(&corosync).contains(&NoNeedlessLoss)
    };
    assert_eq!([24.6, 24.8].map(|back| loses("10; at 7.8: pause 3 for 4", back)), [false, true]);
    assert!(loses("10; at 5.8: pause 3 for 4", 14.0), "the pause has ended before the split");
    assert!(loses("13; at 10: pause 3 for 4", 14.5), "the split has outlasted its membership change");
}

#[test]
fn a_pause_as_a_split_ends_excuses_nothing_on_a_side_that_has_quorum_without_it() {
    let start = Story::of("nodes 5; at 0: cut 5 - * for 10; at 7.8: pause 3 for 4; end at 30");
    let corosync = start.clone().ring(10.9, &[5], false).ring(11.9, &[1, 2, 3, 4], true);
    let loses = |gone, rest: &[usize]| {
        let story = start.clone().ring(10.9, &[5], false).ring(11.8, &[gone], false).ring(11.9, rest, true);
        story.ring(13.0, &[1, 2, 3, 4, 5], true).beside(&corosync).contains(&NoNeedlessLoss)
    };
    assert_eq!([loses(3, &[1, 2, 4]), loses(2, &[1, 3, 4])], [false, true]);
}

#[test]
fn a_pause_as_a_partial_split_ends_removes_no_node_that_has_reached_both_sides() {
    let (start, all) = (Story::named("pause-as-a-partial-split-ends"), [1, 2, 3, 4, 5, 6, 7]);
    let loses = |gone: &[usize], rest: &[usize]| {
        let story = start.clone().ring(4.4, &[1, 5], false).ring(4.9, gone, false).ring(5.0, rest, true);
        let corosync = start.clone().ring(4.4, &[1, 5], false).ring(5.0, &[2, 3, 4, 6, 7], true);
        story.ring(7.0, &all, true).beside(&corosync.ring(7.0, &all, true)).contains(&NoNeedlessLoss)
    };
    assert_eq!([loses(&[3], &[2, 4, 6, 7]), loses(&[2], &[3, 4, 6, 7])], [false, true]);
}

/// The first pause begins at 2 s.
#[test]
fn pauses_by_turns_may_cost_quorum_only_once_they_have_stalled_the_ring_for_the_timeout() {
    let loses = |pauses: &str, at: f64| {
        let start = Story::of(&format!("nodes 3; {pauses}; end at 40"));
        let apart = start.clone().ring(at, &[1], false).ring(at, &[2], false).ring(at, &[3], false);
        apart.ring(at + 3.0, &[1, 2, 3], true).beside(&start).contains(&NoNeedlessLoss)
    };
    assert_eq!([9.5, 9.6].map(|at| loses("at 2: pause 2 for 5; at 6.5: pause 3 for 5", at)), [true, false]);
    assert!(loses("at 2: pause 2 for 5; at 7.1: pause 3 for 5", 10.5), "the ring has had a break");
    assert!(loses("at 2: pause 2 for 5; at 3: pause 3 for 8", 10.5), "one pause is as long as the timeout");
    assert!(loses("at 2: hang 2 for 5; at 6.5: hang 3 for 5", 10.5), "the hosts still answer");
}

#[test]
fn pauses_by_turns_excuse_nothing_among_nodes_that_have_quorum_without_the_pausing_ones() {
    let start = Story::of("nodes 5; at 2: pause 2 for 7; at 8: pause 3 for 7; end at 40");
    let loses = |gone: &[usize], rest: &[usize]| {
        let story = start.clone().ring(13.0, gone, false).ring(13.1, rest, true).ring(15.5, &[1, 2, 3, 4, 5], true);
        story.beside(&start).contains(&NoNeedlessLoss)
    };
    assert_eq!([loses(&[2, 3], &[1, 4, 5]), loses(&[1, 3], &[2, 4, 5])], [false, true]);
}

/// The turns last from 2 s to 11.5 s, so the bound of a gap ends at 21.55 s.
#[test]
fn a_majority_that_has_paused_by_turns_may_remove_the_rest_only_until_the_bound_of_a_gap() {
    let start = Story::of("nodes 3; at 2: pause 2 for 5; at 6.5: pause 3 for 5; end at 40");
    assert_bound(NoNeedlessLoss, [21.3, 21.6], |at| {
        let removal = start.clone().ring(at, &[1], false).ring(at + 0.1, &[2, 3], true);
        removal.ring(at + 0.2, &[1, 2, 3], true).beside(&start)
    });
}

/// The last pause ends at 21.9 s, and node 2 runs from 18.8 s on.
#[test]
fn a_resumed_node_may_wait_only_until_the_other_one_of_the_turns_has_resumed() {
    let apart = Story::named("two-of-five-pause-by-turns").ring(13.0, &[2, 3], false).ring(13.1, &[1, 4, 5], true);
    assert_bound(Return, [24.8, 25.0], |at| apart.clone().ring(at, &[1, 2, 3, 4, 5], true).violated());
}

/// The last pause ends at 31 s. Node 3 is removed twice, which would otherwise excuse a later return.
#[test]
fn all_nodes_must_be_together_within_the_bound_of_a_gap_after_pauses_by_turns() {
    let start = Story::of("nodes 3; at 0: cut 3 - * for 10; at 20: pause 2 for 6; at 25: pause 3 for 6; end at 60");
    let out = |story: Story, at: f64| story.ring(at, &[3], false).ring(at + 0.1, &[1, 2], true);
    let removed = out(out(start, 8.0).ring(10.5, &[1, 2, 3], true), 28.1);
    assert_bound(Return, [41.0, 41.1], |at| removed.clone().ring(at, &[1, 2, 3], true).violated());
}

/// The gap begins at 10 s.
#[test]
fn an_abandoned_ring_excuses_a_gap_of_35_seconds_or_a_tenth_more_than_a_long_timeout() {
    for (failure, bound) in [(20, 35.0), (40, 46.0)] {
        assert_bound(BoundedGap, [10.0 + bound, 10.25 + bound], |until| {
            let steps = "at 0: lose 80% 2 > 1,3; at 4.4: kill 2 for 0.1; end at 60";
            let start = Story::of(&format!("nodes 3; failure_timeout {failure}; {steps}"));
            let mut story = start.ring(4.5, &[2], false).ring(4.6, &[1, 3], true).stall(10.0, until);
            story.ring += 4;
            story.ring(until, &[1, 3], true).violated()
        });
    }
}

/// A third of *F* is 2.68 s.
#[test]
fn a_node_may_go_if_its_round_trip_takes_a_third_of_the_failure_timeout() {
    let loses = |delay: f64, node, rest: &[usize]| {
        let start = Story::of(&format!("nodes 3; transport udpu; at 0: delay {delay} 1 > 2,3; end at 40"));
        let removal = start.clone().ring(20.0, &[node], false).ring(20.1, rest, true);
        removal.beside(&start.stall(0.0, 3.0)).contains(&NoNeedlessLoss)
    };
    assert_eq!([loses(2.65, 1, &[2, 3]), loses(2.7, 1, &[2, 3]), loses(2.7, 2, &[1, 3])], [true, false, true]);
}

/// The token timeout is 30 s, and the first outage ends at 68 s.
#[test]
fn an_outage_may_cost_more_service_than_on_corosync_only_if_it_soon_follows_a_return() {
    assert_bound(BoundedGap, [97.0, 99.0], |second| {
        let steps = format!("at 0: cut 1 - 2 for 68; at {second}: cut 1 - 2 for 68; end at 300");
        let corosync = Story::of(&format!("nodes 2; two_node; token 30; {steps}")).stall(0.0, 66.0);
        corosync.clone().stall(second, second + 66.0).beside(&corosync)
    });
}
