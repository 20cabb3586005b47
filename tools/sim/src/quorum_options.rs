//! Derives the votequorum options of a run from its seed, or from a scenario.

use evensong_contract::Quorum;
use evensong_core::config::quorum::{DeviceOptions, NodeVotes, QuorumOptions};
use evensong_core::service::votequorum::settings::Settings;
use evensong_proto::ids::NodeId;

use crate::rng::Rng;

/// `quorum.device.sync_timeout`, short enough to expire within a run.
pub const DEVICE_SYNC_TIMEOUT_MS: u32 = 1500;

/// The quorum options that all nodes share.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Rule {
    /// No quorum provider.
    #[default]
    None,
    /// Votequorum, with one vote per node and no options.
    Majority,
    /// Votequorum, with the options that this seed yields.
    Drawn(u64),
    /// Votequorum, with the options of a scenario.
    Given(Quorum),
}

impl Rule {
    /// Draws a rule. It uses a separate random stream, so that the draw does not shift the run's other random numbers.
    pub fn draw(seed: u64) -> Rule {
        let mut rng = Rng::new(seed, 7);
        if rng.one_in(8) {
            Rule::None
        } else {
            Rule::Drawn(rng.draw())
        }
    }

    /// Whether the quorum device, if any, sets `master_wins`.
    pub fn master_wins(self) -> bool {
        matches!(self, Rule::Drawn(seed) if Rng::new(seed, 8).one_in(3))
    }

    /// The options for `nodes`, which must be sorted by id. `tracked_votes` is the value of expected votes that the
    /// host has stored for `expected_votes_tracking`.
    pub fn options(self, nodes: &[NodeId], tracked_votes: u32) -> QuorumOptions {
        let seed = match self {
            Rule::None => return QuorumOptions::default(),
            Rule::Majority => {
                let nodes = nodes.iter().map(|node| NodeVotes { node: *node, votes: 1 }).collect();
                return QuorumOptions { votequorum: true, nodes, ..QuorumOptions::default() };
            }
            Rule::Given(quorum) => return given_options(quorum, nodes),
            Rule::Drawn(seed) => seed,
        };
        let rng = &mut Rng::new(seed, 7);
        loop {
            // Draw again until votequorum accepts the combination.
            let options = draw_options(rng, nodes);
            if Settings::at_start(nodes[0], &options).is_ok() {
                return QuorumOptions { tracked_votes, ..options };
            }
        }
    }
}

fn given_options(quorum: Quorum, ids: &[NodeId]) -> QuorumOptions {
    QuorumOptions {
        votequorum: true,
        nodes: ids.iter().map(|node| NodeVotes { node: *node, votes: quorum.votes(node.0 as usize) }).collect(),
        two_node: quorum.two_node,
        wait_for_all: quorum.wait_for_all.then_some(true),
        last_man_standing: quorum.last_man_standing,
        auto_tie_breaker: quorum.auto_tie_breaker,
        device: quorum.device.map(|sync_timeout| DeviceOptions {
            votes: Some(1),
            timeout_ms: None,
            sync_timeout_ms: Some(sync_timeout.as_millis() as u32),
        }),
        ..QuorumOptions::default()
    }
}

fn draw_options(rng: &mut Rng, ids: &[NodeId]) -> QuorumOptions {
    let most = rng.pick(&[1, 1, 1, 3]);
    let nodes: Vec<_> = ids.iter().map(|node| NodeVotes { node: *node, votes: rng.between(1, most) as u32 }).collect();
    let listed: u32 = nodes.iter().map(|node| node.votes).sum();
    let tie_breaker = rng.one_in(3).then(|| match rng.below(3) {
        0 => "lowest".to_owned(),
        1 => "highest".to_owned(),
        _ => format!("{} {}", rng.pick(ids).0, rng.pick(ids).0),
    });
    QuorumOptions {
        votequorum: true,
        nodes,
        expected_votes: rng.one_in(8).then_some(listed + 1),
        two_node: rng.one_in(5),
        wait_for_all: rng.pick(&[None, Some(false), Some(true)]),
        last_man_standing: rng.one_in(3),
        last_man_standing_window_ms: rng.pick(&[None, Some(100), Some(1000)]),
        auto_tie_breaker: tie_breaker.is_some(),
        auto_tie_breaker_node: tie_breaker,
        allow_downscale: rng.one_in(5),
        expected_votes_tracking: rng.one_in(4),
        device: rng.one_in(4).then(|| DeviceOptions {
            votes: rng.pick(&[None, Some(1)]),
            timeout_ms: Some(DEVICE_SYNC_TIMEOUT_MS / 3),
            sync_timeout_ms: Some(DEVICE_SYNC_TIMEOUT_MS),
        }),
        ..QuorumOptions::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_option_is_drawn() {
        let ids = [1, 2, 3, 4].map(NodeId);
        let drawn: String = (0..200)
            .map(|seed| Rule::draw(seed).options(&ids, 0))
            .fold(String::new(), |text, options| text + &format!("{options:?}"));
        for option in
            ["two_node", "last_man_standing", "auto_tie_breaker", "allow_downscale", "expected_votes_tracking"]
        {
            assert!(drawn.contains(&format!("{option}: true")), "no seed enabled {option}");
        }
        for text in ["wait_for_all: Some(true)", "expected_votes: Some", "device: Some", "votes: 3", "highest"] {
            assert!(drawn.contains(text), "no seed gave options with {text}");
        }
    }

    #[test]
    fn every_option_takes_effect_with_odd_and_even_votes() {
        let mut seen = std::collections::BTreeSet::new();
        for seed in 0..2000 {
            let ids = Vec::from_iter((1..=2 + seed as u32 % 4).map(NodeId));
            let options = Rule::Drawn(seed).options(&ids, 0);
            let (settings, _) = Settings::at_start(ids[0], &options).expect("drawn options must be valid");
            let votes: u32 = options.nodes.iter().map(|node| node.votes).sum();
            let effects = [
                settings.two_node,
                settings.wait_for_all,
                settings.last_man_standing,
                settings.tie_breaker.is_some(),
                settings.allow_downscale,
                options.device.is_some(),
            ];
            seen.extend((0..effects.len()).filter(|option| effects[*option]).map(|option| (option, votes % 2)));
        }
        assert_eq!(seen.len(), 12, "only these options and parities were drawn: {seen:?}");
    }
}
