//! The fifth stage: checks what a reload may change, by corosync's rules.
//!
//! Two changes reject the whole file: a new id for the local node, and a new address for an existing node id.
//! `legacy::check` also rejects adding or removing the nodelist, and `ignored::check` a new value that would be ignored.
//! The keys that only a restart can change reject
//! nothing, because `settings::fixed` has kept their active values.
//!
//! Throughout this module, `before` holds the cmap keys of the active configuration.

mod ignored;
mod legacy;
mod nodes;

use evensong_core::map::Map;

use crate::config::host::Host;
use crate::config::keys::tree::Section;
use crate::config::problem::{Concern, Problems, Topic};
use crate::config::settings::map::{value, Keys};
use crate::config::settings::Settings;

/// The keys of `quorum` that the votequorum service reads only at the start. As in corosync, cmap shows their new
/// values.
const READ_AT_START: [&str; 7] = [
    "wait_for_all",
    "last_man_standing",
    "last_man_standing_window",
    "auto_tie_breaker",
    "auto_tie_breaker_node",
    "allow_downscale",
    "expected_votes_tracking",
];

/// The cmap keys of the active configuration and of the members, which a reload is checked against.
pub fn active_keys(map: &Map) -> Keys {
    let sections =
        ["totem.", "nodelist.", "quorum.", "system.", "evensong.", "logging.", "resources.", "runtime.members."];
    let keys = sections.iter().flat_map(|prefix| map.iter(prefix));
    keys.map(|(key, value)| (key.to_owned(), value.clone())).collect()
}

/// Compares the new settings with the active configuration.
pub fn check(settings: &Settings, before: &Keys, host: &Host, problems: &mut Problems) {
    let root = &settings.root;
    check_quorum(root, before, problems.about(Topic::File));

    let Some(cluster) = &settings.cluster else { return };
    if let Some(local) = &cluster.local {
        nodes::check(local.node, &settings.nodes, &cluster.ids, before, host, problems.about(Topic::NodeChanges));
    }
    legacy::check(root, before, &cluster.keys, problems.about(Topic::LegacyChanges));
    ignored::check(before, &cluster.keys, problems);
}

/// Warns about each changed key that the votequorum service will not read before a restart.
fn check_quorum(root: &Section, before: &Keys, problems: &mut Problems) {
    for key in READ_AT_START {
        let (entry, path) = (root.last("quorum", key), format!("quorum.{key}"));
        if entry.and_then(|entry| value("quorum", entry)).as_ref() != before.get(&path) {
            let at = entry.map_or(&root.at, |entry| &entry.at);
            problems.warning(at, &path, "a change takes effect only after a restart").concern(Concern::NotApplied);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::IpAddr;
    use std::path::Path;
    use std::sync::Arc;

    use evensong_proto::ids::NodeId;
    use evensong_proto::Value;

    use super::*;
    use crate::config::load::{load_text, Outcome};
    use crate::net::TransportKind;

    const FILE: &str = "totem {\nversion: 2\ncluster_name: lab\ntransport: udpu\ninterface {\nmcastport: 5405\n}\n}\n\
                        nodelist {\nnode {\nname: a\nnodeid: 1\nring0_addr: 127.0.0.1\n}\n\
                        node {\nname: b\nnodeid: 2\nring0_addr: 127.0.0.2\n}\n}\n";

    fn load(text: &str, before: Option<&Keys>) -> Outcome {
        let host = Host::fake("a", &[IpAddr::from([127, 0, 0, 1])]);
        load_text(text.as_bytes(), &Arc::from(Path::new("t")), "test", &host, before)
    }

    /// Loads `FILE`, then reloads it with `old` replaced by `new`. Returns the outcome and its messages.
    fn change(old: &str, new: &str) -> (Outcome, Vec<String>) {
        assert!(FILE.contains(old), "{old}");
        let before = load(FILE, None).config.expect("a valid file").keys;
        let outcome = load(&FILE.replacen(old, new, 1), Some(&before));
        let messages = outcome.problems.iter().map(ToString::to_string).collect();
        (outcome, messages)
    }

    #[test]
    fn fixed_keys_keep_their_values_and_the_rest_is_applied() {
        let (outcome, messages) = change("udpu", "udp\ntoken: 5000");
        assert_eq!(
            messages,
            ["t:4: warning: totem.transport: cannot be changed without a restart; it remains \"udpu\""]
        );
        let config = outcome.config.expect("the rest of the file is valid");
        assert_eq!((config.transport, config.keys["totem.token"].as_u64()), (TransportKind::Udpu, Some(5000)));
        let (outcome, messages) = change("mcastport: 5405", "mcastport: 6000");
        assert!(messages[0].contains("totem.interface.0.mcastport: cannot be changed"), "{messages:?}");
        assert_eq!(outcome.config.and_then(|config| config.net).map(|net| net.port), Some(5405));
        let (outcome, messages) = change("cluster_name: lab\n", "");
        assert!(messages[0].contains("remains \"lab\""), "{messages:?}");
        assert_eq!(outcome.config.expect("a valid file").node.cluster_name, "lab");
    }

    #[test]
    fn a_quorum_option_that_needs_a_restart_is_reported_as_not_applied() {
        let file = |lines: &str| format!("{FILE}quorum {{\nprovider: corosync_votequorum\n{lines}\n}}\n");
        let before = load(&file("auto_tie_breaker: 1\nallow_downscale: 1"), None).config.expect("a valid file").keys;
        let outcome = load(&file("wait_for_all: 1\nallow_downscale: 1\nexpected_votes: 2"), Some(&before));
        let notes = outcome.config.expect("a valid file").notes;
        let not_applied = notes.iter().filter(|note| note.concern == Some(Concern::NotApplied)).map(|note| &note.key);
        assert_eq!(Vec::from_iter(not_applied), ["quorum.wait_for_all", "quorum.auto_tie_breaker"]);
    }

    /// A reload keeps the sockets open on their old port. If removing the line made a node switch to the default port,
    /// that node would therefore reach no peer.
    #[test]
    fn a_fixed_key_keeps_its_value_when_its_line_is_removed() {
        let without = |first: &str, line: &str| {
            let before = load(first, None).config.expect("a valid file").keys;
            let outcome = load(&first.replacen(line, "", 1), Some(&before));
            let messages: Vec<String> = outcome.problems.iter().map(ToString::to_string).collect();
            (outcome.config.and_then(|config| config.net).expect("the rest of the file is valid"), messages)
        };
        let (net, messages) = without(&FILE.replace("5405", "6000"), "interface {\nmcastport: 6000\n}\n");
        assert_eq!(net.port, 6000, "{messages:?}");
        assert!(messages[0].contains("totem.interface.0.mcastport: cannot be changed"), "{messages:?}");
        let udp = FILE.replace("udpu", "udp").replace("mcastport: 5405", "mcastaddr: 226.94.1.1\nttl: 3");
        let (net, messages) = without(&udp, "interface {\nmcastaddr: 226.94.1.1\nttl: 3\n}\n");
        assert_eq!((net.group, net.ttl, messages.len()), (Some(IpAddr::from([226, 94, 1, 1])), 3, 2), "{messages:?}");
        let (net, messages) = without(&udp.replace("mcastaddr: 226.94.1.1", "broadcast: yes"), "broadcast: yes\n");
        assert!(net.broadcast && messages.len() == 1, "{messages:?}");
        // Removing a line that sets the default is no change.
        assert_eq!(without(FILE, "mcastport: 5405\n").1, [""; 0]);
        // 239.192.2.214 is the group that is derived from the cluster name `lab`.
        let (net, messages) = without(&udp.replace("226.94.1.1", "239.192.2.214"), "mcastaddr: 239.192.2.214\n");
        assert_eq!((net.group, messages), (None, vec![]));
    }

    /// Some values select a default or a derived value, so cmap may differ from the file. A reload must not take that
    /// difference for a change.
    #[test]
    fn an_unchanged_file_changes_nothing() {
        let odd = [
            ("nodeid: 1", "nodeid: 0"),
            ("nodeid: 2\n", ""),
            ("mcastport: 5405", "mcastport: 0"),
            ("mcastport: 5405", "mcastport: 1"),
            ("udpu", "udp\nnetmtu: 70000"),
            ("cluster_name: lab\ntransport: udpu", "cluster_name:\ntransport: udp"),
            ("udpu\ninterface {", "udp\ninterface {\nbroadcast: yes\nmcastaddr: 226.94.1.1"),
        ];
        for (old, new) in odd {
            assert!(FILE.contains(old), "{old}");
            let text = FILE.replacen(old, new, 1);
            let first = load(&text, None);
            let messages: Vec<String> = first.problems.iter().map(ToString::to_string).collect();
            let first = first.config.unwrap_or_else(|| panic!("{messages:?}"));
            let again = load(&text, Some(&first.keys));
            assert_eq!(again.problems.iter().map(ToString::to_string).collect::<Vec<_>>(), messages, "{new}");
            assert_eq!(again.config.expect("a valid file").keys, first.keys, "{new}");
        }
    }

    #[test]
    fn a_new_value_that_would_be_ignored_rejects_a_reload_but_an_active_one_does_not() {
        for flawed in [
            FILE.replace("udpu", "udpu\nsecauth: yes"),
            FILE.replace("udpu", "udpu\nknet_mtu: 100"),
            format!("{FILE}resources {{\nwatchdog_timeout: 500\n}}\n"),
            format!("{FILE}resources {{\nsystem {{\nmemory_used {{\nmax: abc\n}}\n}}\n}}\n"),
            format!(
                "{FILE}logging {{\nlogger_subsys {{\nsubsys: CPG\nto_logfile: yes\nlogfile: /no/such/log\n}}\n}}\n"
            ),
        ] {
            let keys =
                |text: &str| load(&text.replace("udpu", "knet"), None).config.expect("a start tolerates it").keys;
            let reload = |before: &Keys| load(&flawed.replace("udpu", "knet"), Some(before)).for_start();
            let error = reload(&keys(FILE)).expect_err(&flawed).first();
            assert!(error.contains("a reload cannot apply this value"), "{error}");
            assert!(reload(&keys(&flawed)).is_ok(), "{flawed}");
        }
    }

    #[test]
    fn a_new_watchdog_device_is_reported_as_not_applied() {
        let (outcome, messages) = change("totem {", "resources {\nwatchdog_device: /dev/null\n}\ntotem {");
        assert!(messages[0].contains("resources.watchdog_device: cannot be changed without a restart"), "{messages:?}");
        assert_eq!(outcome.config.expect("a valid file").keys.get("resources.watchdog_device"), None);
    }

    #[test]
    fn a_reload_may_add_a_totem_section_to_a_single_node() {
        let alone = "evensong {\nsingle_node: yes\n}\n";
        let before = load(alone, None).config.expect("a valid file").keys;
        let outcome = load(&format!("totem {{\nversion: 2\n}}\n{alone}"), Some(&before));
        let messages: Vec<String> = outcome.problems.iter().map(ToString::to_string).collect();
        assert!(outcome.config.is_some(), "{messages:?}");
    }

    #[test]
    fn a_member_keeps_the_id_that_was_derived_from_its_name() {
        let text = FILE.replace("nodeid: 2\nring0_addr: 127.0.0.2", "ring0_addr: b");
        let load = |host: Host, before: Option<&Keys>| {
            let outcome = load_text(text.as_bytes(), &Arc::from(Path::new("t")), "test", &host, before);
            outcome.config.expect("a valid file")
        };
        let host = || Host::fake("a", &[IpAddr::from([127, 0, 0, 1])]);
        let mut before = load(host().with_names(|_| Ok(vec![[127, 0, 0, 2].into()])), None).keys;
        for (status, id) in [("joined", 0x7f00_0002), ("left", 0x7f00_0009)] {
            before.insert(format!("runtime.members.{}.status", 0x7f00_0002), Value::text(status));
            let moved = host().with_names(|_| Ok(vec![[127, 0, 0, 9].into()]));
            assert_eq!(load(moved, Some(&before)).node.nodes, [NodeId(1), NodeId(id)]);
        }
    }

    #[test]
    fn the_hint_for_a_new_address_follows_the_names_and_the_running_nodes() {
        let file = format!(
            "{}node {{\nname: c\nnodeid: 3\nring0_addr: 127.0.0.3\n}}\n}}\n",
            FILE.trim_end_matches("}\n").to_owned() + "}\n"
        );
        let file = file.replace("udpu", "knet");
        let hint = |members: &[u32], edits: &[(&str, &str)]| {
            let mut before = load(&file, None).config.expect("a valid file").keys;
            before.extend(members.iter().map(|id| (format!("runtime.members.{id}.status"), Value::text("joined"))));
            let text = edits.iter().fold(file.clone(), |text, (from, to)| text.replace(from, to));
            load(&text, Some(&before)).for_start().expect_err("a refusal").0.remove(0).hint
        };
        let (moved, renamed) = (("127.0.0.3", "127.0.0.9"), ("name: c", "name: d"));
        assert!(hint(&[1, 2], &[moved]).starts_with("remove the stopped node"));
        assert!(hint(&[1, 2], &[moved, renamed]).starts_with("remove the stopped node"));
        assert!(hint(&[1, 2, 3], &[moved]).starts_with("stop that node"));
        assert!(hint(&[1, 2, 3], &[moved, ("127.0.0.2", "127.0.0.8")]).starts_with("add the new addresses"));
        assert_eq!(hint(&[1, 2, 3], &[moved, renamed]), "");
        assert_eq!(hint(&[1, 2, 3], &[("id: 2", "id: x"), ("id: 3", "id: 2"), ("id: x", "id: 3")]), "");
    }

    #[test]
    fn nodes_can_be_added_and_removed_but_not_readdressed() {
        let second = "node {\nname: b\nnodeid: 2\nring0_addr: 127.0.0.2\n}\n";
        for (old, new) in [(second, ""), (second, &second.replace('2', "3")), ("nodeid: 2", "nodeid: 3")] {
            let (outcome, messages) = change(old, new);
            assert!(outcome.config.is_some(), "{messages:?}");
        }
        let (outcome, messages) = change("127.0.0.2", "127.0.0.3");
        assert!(outcome.config.is_none() && messages[0].contains("from 127.0.0.2 to 127.0.0.3"));
        let (outcome, messages) = change("nodeid: 1", "nodeid: 7");
        assert!(outcome.config.is_none() && messages[0].contains("nodeid from 1 to 7"), "{messages:?}");
    }
}
