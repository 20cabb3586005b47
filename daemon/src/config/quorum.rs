//! Reads the `quorum` section and the votes in the nodelist. The votequorum service decides which options are
//! compatible; this module attaches the file positions to its findings.

use evensong_core::config::quorum::{DeviceOptions, NodeVotes, QuorumOptions};
use evensong_core::service::votequorum::settings::{Conflict, Remark, Settings};
use evensong_proto::ids::NodeId;

use super::nodes::Node;
use super::parse::Section;
use super::problem::{Place, Problems, Severity};

/// The only supported quorum provider.
const PROVIDER: &str = "corosync_votequorum";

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
pub(super) fn device(root: &Section) -> Option<DeviceOptions> {
    let last = |key: &str| root.last("quorum.device", key).filter(|entry| !entry.value.is_empty());
    let number = |key: &str| last(key).and_then(|entry| entry.value.parse::<u32>().ok());
    last("model").map(|_| DeviceOptions {
        votes: number("votes"),
        timeout_ms: number("timeout"),
        sync_timeout_ms: number("sync_timeout"),
    })
}

/// Checks that the options are compatible with each other, as seen from the local `node`.
pub fn check(root: &Section, node: NodeId, options: &QuorumOptions, problems: &mut Problems) {
    let Some(section) = root.all("quorum").pop() else { return };
    if !options.votequorum {
        // The `check` module has already reported an invalid provider, so only a missing one is reported here.
        if root.last("quorum", "provider").is_none() && (!section.entries.is_empty() || options.device.is_some()) {
            problems
                .warning(&section.at, "quorum", "has no effect without a provider: every partition is quorate")
                .hint(format!("add provider: {PROVIDER}"));
        }
        return;
    }
    // The service names only the first conflict. To list all problems in one run, continue without its cause.
    let mut options = options.clone();
    let remarks = loop {
        let conflict = match Settings::at_start(node, &options) {
            Ok((_, remarks)) => break remarks,
            Err(conflict) => conflict,
        };
        let [first, second] = conflict.keys();
        let at = place(root, first).or_else(|| place(root, second)).unwrap_or(&section.at);
        problems.error(at, &format!("quorum.{first}"), conflict.text());
        match conflict {
            Conflict::DeviceAndTwoNode => options.two_node = false,
            Conflict::LastManAndTieBreaker | Conflict::DeviceAndLastMan => options.last_man_standing = false,
            Conflict::DeviceAndTieBreaker => options.auto_tie_breaker = false,
            Conflict::DeviceAndDownscale => options.allow_downscale = false,
            // All further checks depend on the votes.
            Conflict::NoVotes
            | Conflict::DeviceVotesWithExpected
            | Conflict::DeviceVotesWithUneven
            | Conflict::DeviceVotesTooMany => return,
        }
    };
    super::votes::check(root, &options, problems);
    // If `compared` is true, `votes::check` has already compared `two_node` with the nodelist, so the remark
    // `TwoNodeOutgrown` would only repeat its finding.
    let compared = !options.nodes.is_empty() && !options.auto_tie_breaker;
    for remark in remarks.into_iter().filter(|remark| !compared || *remark != Remark::TwoNodeOutgrown) {
        let at = place(root, remark.key()).unwrap_or(&section.at);
        problems.add(Severity::Warning, Some(at), &format!("quorum.{}", remark.key()), remark.text());
    }
}

/// The file position of the key `quorum.KEY`, if it is set.
fn place<'a>(root: &'a Section, key: &str) -> Option<&'a Place> {
    root.find(&format!("quorum.{key}")).map(|entry| &entry.at)
}
