//! Tests how the quorum options combine into the effective settings, as described in votequorum(5).

use super::*;
use crate::config::quorum::{DeviceOptions, NodeVotes};

const ME: NodeId = NodeId(1);

fn listed(votes: &[u32]) -> QuorumOptions {
    let nodes = votes.iter().zip(1..).map(|(votes, node)| NodeVotes { node: NodeId(node), votes: *votes }).collect();
    QuorumOptions { votequorum: true, nodes, ..QuorumOptions::default() }
}

fn with_device(votes: &[u32], device: Option<u32>) -> QuorumOptions {
    QuorumOptions { device: Some(DeviceOptions { votes: device, ..DeviceOptions::default() }), ..listed(votes) }
}

/// This node's votes, the expected votes, and the device's votes.
fn votes(options: &QuorumOptions) -> Result<(u32, u32, Option<u32>), Conflict> {
    Settings::at_start(ME, options).map(|(settings, _)| (settings.votes, settings.expected, settings.device.votes))
}

#[test]
fn votes_come_from_the_list_or_are_set() {
    assert_eq!(votes(&listed(&[1, 1, 1])), Ok((1, 3, Some(0))));
    assert_eq!(votes(&listed(&[4, 1, 0])), Ok((4, 5, Some(0))));
    assert_eq!(votes(&QuorumOptions { expected_votes: Some(7), ..listed(&[4, 1]) }), Ok((4, 7, Some(0))));
    let alone = QuorumOptions { expected_votes: Some(7), ..listed(&[]) };
    assert_eq!(votes(&alone), Ok((1, 7, Some(0))));
    assert_eq!(votes(&QuorumOptions { votes: Some(3), ..alone }), Ok((3, 7, Some(0))));
    assert_eq!(votes(&listed(&[])), Err(Conflict::NoVotes));
    assert_eq!(votes(&QuorumOptions { expected_votes: Some(0), ..listed(&[]) }), Err(Conflict::NoVotes));
}

#[test]
fn votes_of_the_device() {
    assert_eq!(votes(&with_device(&[1, 1, 1], None)), Ok((1, 5, Some(2))), "the default is the nodes' votes minus one");
    // Configured device votes are part of the initial expected votes only if they raise the quorum threshold. Here the
    // threshold is 2 with or without the device's vote. So the expected votes start at 2, and rise to 3 when both nodes
    // have joined.
    assert_eq!(votes(&with_device(&[1, 1], Some(1))), Ok((1, 2, Some(1))), "the device's votes are added later");
    assert_eq!(votes(&with_device(&[2, 1], None)), Err(Conflict::DeviceVotesWithUneven));
    let expected = |device, expected| QuorumOptions { expected_votes: Some(expected), ..with_device(&[1, 1], device) };
    assert_eq!(votes(&expected(None, 3)), Err(Conflict::DeviceVotesWithExpected));
    assert_eq!(votes(&expected(Some(1), 3)), Ok((1, 3, Some(1))));
    assert_eq!(votes(&expected(Some(2), 3)), Err(Conflict::DeviceVotesTooMany));
    assert_eq!(votes(&expected(Some(9), 3)), Err(Conflict::DeviceVotesTooMany));
}

#[test]
fn options_that_exclude_each_other() {
    let device = with_device(&[1, 1], None);
    for (options, conflict) in [
        (QuorumOptions { two_node: true, ..device.clone() }, Conflict::DeviceAndTwoNode),
        (QuorumOptions { last_man_standing: true, ..device.clone() }, Conflict::DeviceAndLastMan),
        (QuorumOptions { auto_tie_breaker: true, ..device.clone() }, Conflict::DeviceAndTieBreaker),
        (QuorumOptions { allow_downscale: true, ..device }, Conflict::DeviceAndDownscale),
        (
            QuorumOptions { last_man_standing: true, auto_tie_breaker: true, ..listed(&[1, 1, 1]) },
            Conflict::LastManAndTieBreaker,
        ),
    ] {
        assert_eq!(votes(&options), Err(conflict));
    }
}

/// The effective tie-breaker (1 lowest, 2 highest, 3 a list of nodes), `two_node` and `wait_for_all`, and the warnings.
fn features(options: &QuorumOptions) -> (Option<u32>, bool, bool, Vec<Remark>) {
    let (settings, remarks) = Settings::at_start(ME, options).expect("the options do not conflict");
    let tie_breaker = settings.tie_breaker.as_ref().map(TieBreaker::number);
    (tie_breaker, settings.two_node, settings.wait_for_all, remarks)
}

#[test]
fn wait_for_all_follows_two_node_unless_it_is_set() {
    let two = QuorumOptions { two_node: true, ..listed(&[1, 1]) };
    assert_eq!(features(&two), (None, true, true, vec![]));
    assert_eq!(features(&QuorumOptions { wait_for_all: Some(false), ..two.clone() }), (None, true, false, vec![]));
    let both = QuorumOptions { auto_tie_breaker: true, ..two };
    assert_eq!(features(&both), (Some(1), false, true, vec![Remark::TwoNodeOff]));
}

/// Users of corosync reported that a tie-breaker could make two partitions of an odd-sized cluster quorate. With node 5
/// of five down, nodes 1 and 2 win the tie against nodes 3 and 4. Node 5 then starts and joins nodes 3 and 4, and these
/// three are a majority.
#[test]
fn no_tie_breaker_for_odd_clusters_without_wait_for_all() {
    for nodes in 2..=7 {
        let options = QuorumOptions { auto_tie_breaker: true, ..listed(&vec![1; nodes]) };
        let waits = QuorumOptions { wait_for_all: Some(true), ..options.clone() };
        assert_eq!(features(&waits), (Some(1), false, true, vec![]));
        let off = (None, false, false, vec![Remark::TieBreakerOff]);
        assert_eq!(features(&options), if nodes % 2 == 0 { (Some(1), false, false, vec![]) } else { off });
    }
}

#[test]
fn auto_tie_breaker_node_is_parsed() {
    let chosen = |text: &str, on| QuorumOptions {
        auto_tie_breaker: on,
        auto_tie_breaker_node: Some(text.to_owned()),
        ..listed(&[1, 1, 1, 1])
    };
    for (text, number) in [("lowest", Some(1)), ("highest", Some(2)), ("3", Some(3)), (" 4  1", Some(3))] {
        assert_eq!(features(&chosen(text, true)), (number, false, false, vec![]), "{text}");
        assert_eq!(features(&chosen(text, false)).3, [Remark::TieBreakerNodeAlone]);
    }
    for text in ["", "lower", "0", "-1", "node1"] {
        assert_eq!(features(&chosen(text, true)), (None, false, false, vec![Remark::TieBreakerNode]), "{text}");
    }
    for (text, nodes) in [("2 1 x 3", &[2, 1][..]), ("1,3", &[1]), ("2 1,3", &[2, 1]), ("4 0 3", &[4])] {
        let nodes = nodes.iter().copied().map(NodeId).collect();
        assert_eq!(TieBreaker::parse(text), Some(TieBreaker::Nodes(nodes)), "{text}");
    }
}

#[test]
fn a_conflict_at_run_time_disables_the_device() {
    let (mut settings, _) = Settings::at_start(ME, &QuorumOptions { last_man_standing: true, ..listed(&[1, 1]) })
        .expect("the options do not conflict");
    let remarks = settings.renew(ME, &with_device(&[1, 1], None), 0, false);
    assert_eq!(remarks, [Remark::Conflict(Conflict::DeviceAndLastMan)]);
    assert!(!settings.device.may_vote && settings.last_man_standing);
    let before = settings.clone();
    assert_eq!(settings.renew(ME, &listed(&[]), 0, false), [Remark::Conflict(Conflict::NoVotes)]);
    assert_eq!(settings, before, "a fatal conflict must keep the old settings");

    let (mut settings, _) = Settings::at_start(ME, &with_device(&[1, 1], None)).expect("the options do not conflict");
    let two = QuorumOptions { two_node: true, ..with_device(&[1, 1], None) };
    assert_eq!(settings.renew(ME, &two, 0, true), [Remark::Conflict(Conflict::DeviceAndTwoNode)]);
    assert_eq!((settings.two_node, settings.device.may_vote), (false, true), "a registered device keeps voting");
    settings.renew(ME, &two, 0, false);
    assert_eq!((settings.two_node, settings.device.may_vote), (true, false));
}

#[test]
fn tracked_votes_are_a_lower_bound_of_the_expected_votes() {
    let tracked = |tracked_votes| QuorumOptions { expected_votes_tracking: true, tracked_votes, ..listed(&[1, 1, 1]) };
    for (remembered, expected) in [(0, 3), (2, 3), (8, 8)] {
        assert_eq!(votes(&tracked(remembered)), Ok((1, expected, Some(0))));
        let few = QuorumOptions { expected_votes: Some(2), ..tracked(remembered) };
        assert_eq!(votes(&few), Ok((1, expected, Some(0))), "at least the nodelist's votes are expected");
    }
    let (mut settings, _) = Settings::at_start(ME, &tracked(0)).expect("the options do not conflict");
    settings.renew(ME, &tracked(0), 5, false);
    assert_eq!(settings.expected, 5);
}
