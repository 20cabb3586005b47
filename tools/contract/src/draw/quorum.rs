//! Draws the quorum options of a cluster.

use std::time::Duration;

use crate::cluster::Quorum;
use crate::rng::Rng;

/// Mostly the options that users choose for this many nodes, and one time in four any combination.
pub fn draw_quorum(rng: &mut Rng, nodes: usize) -> Quorum {
    // A generator of its own leaves the rest of the schedule as it is, whichever options are drawn.
    let own = &mut Rng::new(rng.clone().draw(), 52);
    let usual = draw_usual(rng, nodes);
    if own.one_in(4) {
        draw_any(own, nodes)
    } else {
        usual
    }
}

fn draw_usual(rng: &mut Rng, nodes: usize) -> Quorum {
    let majority = Quorum::default();
    let two_node = Quorum { two_node: true, ..majority };
    let tie_breaker = Quorum { auto_tie_breaker: true, ..majority };
    let device = Quorum { device: Some(Duration::from_secs(rng.pick(&[5, 30, 30]))), ..majority };
    let wait_for_all = Quorum { wait_for_all: true, ..majority };
    let last_man = Quorum { last_man_standing: true, ..wait_for_all };
    let weighted = Quorum { heavy: Some(1 + rng.index(nodes)), ..majority };
    match nodes {
        2 => rng.pick(&[two_node, two_node, two_node, tie_breaker, tie_breaker, tie_breaker, device, weighted]),
        4 => rng.pick(&[majority, tie_breaker, tie_breaker, device, weighted, last_man]),
        _ => rng.pick(&[majority, majority, majority, majority, majority, wait_for_all, last_man]),
    }
}

/// Any options that take effect together, with an odd or an even number of votes.
fn draw_any(rng: &mut Rng, nodes: usize) -> Quorum {
    let mut quorum = Quorum { wait_for_all: rng.one_in(4), ..Quorum::default() };
    // A device excludes the other options, and its algorithm `ffsplit` needs one vote for each node.
    if rng.one_in(6) {
        quorum.device = Some(Duration::from_secs(30));
        return quorum;
    }
    if rng.one_in(3) {
        quorum.heavy = Some(1 + rng.index(nodes));
    }
    quorum.auto_tie_breaker = !rng.one_in(3);
    quorum.two_node = nodes == 2 && !quorum.auto_tie_breaker && rng.one_in(2);
    // The format of scenarios does not accept both options for an odd number of nodes.
    let may_lower = !quorum.auto_tie_breaker || nodes.is_multiple_of(2);
    quorum.last_man_standing = may_lower && rng.one_in(4);

    // Without `wait_for_all`, votequorum ignores a tie-breaker if the votes are odd, and `last_man_standing` lets two
    // sides be quorate.
    let votes: u32 = (1..=nodes).map(|node| quorum.votes(node)).sum();
    let has_odd_tie = quorum.auto_tie_breaker && !votes.is_multiple_of(2);
    if has_odd_tie || quorum.last_man_standing {
        quorum.wait_for_all = true;
    }
    quorum
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::nodes::Nodes;

    #[test]
    fn every_option_is_drawn_with_odd_and_even_votes() {
        let mut seen = BTreeSet::new();
        for seed in 0..4000 {
            let nodes = 2 + seed as usize % 4;
            let quorum = draw_quorum(&mut Rng::new(seed, 1), nodes);
            let is_odd = !quorum.votes_of(Nodes::up_to(nodes)).is_multiple_of(2);
            if is_odd && quorum.auto_tie_breaker {
                assert!(quorum.wait_for_all, "the tie-breaker has no effect in {quorum:?}");
            }
            let options = quorum.flags().chain(quorum.device.map(|_| "device")).chain(quorum.heavy.map(|_| "heavy"));
            seen.extend(options.map(|option| (option, is_odd)));
        }
        assert_eq!(seen.len(), 12, "only these were drawn: {seen:?}");
    }
}
