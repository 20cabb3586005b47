//! The fourth stage: checks the settings against each other and against the host. A check only reports problems, and
//! changes no setting.

mod addresses;
mod knet;
mod legacy;
mod logging;
mod membership;
mod nodes;
mod quorum;
mod resources;
mod ring;
pub mod system;
mod totem;
mod votes;

use crate::config::host::Host;
use crate::config::problem::{Problems, Topic};
use crate::config::settings::Settings;

/// Runs all checks.
pub fn check(settings: &Settings, host: &Host, problems: &mut Problems) {
    let root = &settings.root;
    logging::check_files(root, &settings.log, problems.about(Topic::Logging));
    system::check(root, &settings.system, problems.about(Topic::System));
    resources::check(root, problems.about(Topic::System));

    let Some(cluster) = &settings.cluster else { return };
    membership::check(settings, &cluster.layout, host, problems);
    knet::check_unsupported(root, &settings.nodes, problems.about(Topic::Network));
    if let Some(local) = &cluster.local {
        quorum::check(root, local.node, &local.quorum, problems.about(Topic::Quorum));
    }
}
