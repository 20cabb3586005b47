//! Checks the `quorum` section. The votequorum service decides which options are compatible; this module attaches the
//! file positions to its findings.

use evensong_core::config::quorum::QuorumOptions;
use evensong_core::service::votequorum::settings::{Conflict, Remark, Settings};
use evensong_proto::ids::NodeId;

use crate::config::keys::tree::Section;
use crate::config::problem::{Place, Problems, Severity};
use crate::config::settings::quorum::PROVIDER;

/// Checks that the options are compatible with each other, as seen from the local `node`.
pub fn check(root: &Section, node: NodeId, options: &QuorumOptions, problems: &mut Problems) {
    let Some(section) = root.all("quorum").pop() else { return };
    if !options.votequorum {
        // `keys::validate` has already reported an invalid provider, so only a missing one is reported here.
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
