//! Checks the `totem` section and the nodes. The layout of the file decides which checks apply.

use super::{addresses, legacy, nodes, ring, totem};
use crate::config::host::Host;
use crate::config::keys::tree::Section;
use crate::config::problem::{Problems, Topic};
use crate::config::settings::binding::Binding;
use crate::config::settings::membership::Layout;
use crate::config::settings::nodes::Node;
use crate::config::settings::Settings;

/// Runs the checks for a file with this `layout`.
pub fn check(settings: &Settings, layout: &Layout, host: &Host, problems: &mut Problems) {
    let root = &settings.root;
    match layout {
        Layout::Nodelist { local } => check_nodelist(settings, *local, host, problems),
        Layout::Legacy(binding) => check_legacy_file(root, binding.as_ref(), host, problems),
        Layout::Standalone => check_standalone(root, problems.about(Topic::Totem)),
        Layout::Missing => report_missing_nodes(root, problems.about(Topic::Totem)),
    }
}

fn check_nodelist(settings: &Settings, local: Option<usize>, host: &Host, problems: &mut Problems) {
    let Settings { root, nodes, .. } = settings;
    check_totem(root, nodes, problems.about(Topic::Totem));
    check_single_node(settings, problems.about(Topic::Totem));
    nodes::check(nodes, problems.about(Topic::Nodes));
    if let Some(local) = local {
        addresses::check(root, nodes, local, host, problems.about(Topic::Addresses));
    }
}

fn check_legacy_file(root: &Section, binding: Option<&Binding>, host: &Host, problems: &mut Problems) {
    legacy::check(root, host, problems.about(Topic::Totem));
    let Some(binding) = binding else { return };
    if let Some(members) = &binding.members {
        addresses::check(root, &members.nodes, members.local, host, problems.about(Topic::Addresses));
    }
}

/// Checks only the timers. A standalone node starts even if they are invalid.
fn check_standalone(root: &Section, problems: &mut Problems) {
    let mut timers = Problems::default();
    ring::check(root, 1, &mut timers);
    problems.append_tolerated(timers);
}

fn report_missing_nodes(root: &Section, problems: &mut Problems) {
    let is_empty = root.entries.is_empty() && root.sections.is_empty();
    if !is_empty {
        check_totem(root, &[], problems);
        problems.error(&root.at, "nodelist", "the file lists no nodes").hint(
            "list every node in nodelist { node { } }, or set evensong { single_node: \
             yes } for a standalone node",
        );
        return;
    }
    // A file in which no line can be parsed only looks empty.
    if !problems.rejected() {
        problems
            .error(&root.at, "", "the file is empty or has only comments")
            .hint("see corosync.conf(5); without a file the daemon runs a single node");
    }
}

/// Checks the settings of the ring in a file that needs a nodelist.
fn check_totem(root: &Section, nodes: &[Node], problems: &mut Problems) {
    if let Some(entry) = root.last("evensong", "nodeid") {
        problems.warning(&entry.at, "evensong.nodeid", "ignored: it applies only to single_node without a nodelist");
    }
    totem::check(root, nodes, problems);
    legacy::check_redundancy(root, problems);
}

/// Checks that the nodelist does not contradict `single_node`.
fn check_single_node(settings: &Settings, problems: &mut Problems) {
    let Some(entry) = settings.root.last("evensong", "single_node") else { return };
    let count = settings.nodes.len();
    if settings.own.single_node && count > 1 {
        problems.error(&entry.at, "evensong.single_node", format!("the nodelist has {count} nodes"));
    }
}
