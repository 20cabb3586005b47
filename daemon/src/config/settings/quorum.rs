//! Reads the `quorum` section and the votes in the nodelist.

use evensong_core::config::quorum::{DeviceOptions, NodeVotes, QuorumOptions};
use evensong_proto::ids::NodeId;

use super::nodes::Node;
use crate::config::keys::tree::Section;

/// The only supported quorum provider.
pub const PROVIDER: &str = "corosync_votequorum";

/// Reads the options. `ids` are the ids of `nodes`. Invalid values have already been reported.
pub fn read(root: &Section, nodes: &[Node], ids: &[NodeId]) -> QuorumOptions {
    let text = |key: &str| root.last("quorum", key).map(|entry| entry.value.as_str());
    let number = |key: &str| text(key).and_then(|value| value.parse::<u32>().ok());
    let on = |key: &str| number(key).map(|number| number != 0);
    let listed =
        ids.iter().zip(nodes).map(|(node, listed)| NodeVotes { node: *node, votes: listed.votes.unwrap_or(1) });
    QuorumOptions {
        votequorum: text("provider") == Some(PROVIDER),
        nodes: listed.collect(),
        votes: number("votes"),
        expected_votes: number("expected_votes"),
        two_node: on("two_node").unwrap_or(false),
        wait_for_all: on("wait_for_all"),
        last_man_standing: on("last_man_standing").unwrap_or(false),
        last_man_standing_window_ms: number("last_man_standing_window"),
        auto_tie_breaker: on("auto_tie_breaker").unwrap_or(false),
        auto_tie_breaker_node: text("auto_tie_breaker_node").map(str::to_owned),
        allow_downscale: on("allow_downscale").unwrap_or(false),
        expected_votes_tracking: on("expected_votes_tracking").unwrap_or(false),
        tracked_votes: 0,
        device: device(root),
    }
}

/// The section `quorum.device`, if it names a model.
pub fn device(root: &Section) -> Option<DeviceOptions> {
    let last = |key: &str| root.last("quorum.device", key).filter(|entry| !entry.value.is_empty());
    let number = |key: &str| last(key).and_then(|entry| entry.value.parse::<u32>().ok());
    last("model").map(|_| DeviceOptions {
        votes: number("votes"),
        timeout_ms: number("timeout"),
        sync_timeout_ms: number("sync_timeout"),
    })
}
