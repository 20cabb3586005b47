//! Checks for the features of openais and corosync 1 and 2 that need the knet transport today: redundant rings and
//! encryption.

use crate::config::host::Host;
use crate::config::keys::tree::{Entry, Section};
use crate::config::problem::{Problems, Severity};
use crate::config::settings::legacy::{applies, implies_secauth, redundant_rings, UPGRADE_HINT};
use crate::config::settings::totem;

/// Checks the `totem` section of a legacy file.
pub fn check(root: &Section, host: &Host, problems: &mut Problems) {
    check_default_secauth(root, host, problems);
    check_redundancy(root, problems);
    // The further checks would take the `interface` sections of redundant rings for duplicates.
    if redundant_rings(root).is_none() {
        super::totem::check(root, &[], problems);
    }
}

/// Reports redundant rings over udp and udpu. They prevent the start with a legacy file. With any other file, the
/// configuration test (`-t`) fails, but the daemon starts.
pub fn check_redundancy(root: &Section, problems: &mut Problems) {
    let Some((at, key)) = redundant_rings(root) else { return };
    // With a nodelist, evensong 0.1.0 started and used only the first ring, so such a file must still start.
    let severity = if applies(root) { Severity::Error } else { Severity::Flaw };
    problems.add(severity, Some(at), key, "redundant rings require the knet transport").hint(UPGRADE_HINT);
}

/// Reports a file that may rely on encryption, which was the default before corosync 3 but needs knet today. Those
/// releases did not start if encryption was enabled and the key was missing, so a host without a key cannot have relied
/// on it. An unset `secauth` is therefore an error if a key exists, and only a warning otherwise.
fn check_default_secauth(root: &Section, host: &Host, problems: &mut Problems) {
    let hint = format!("{UPGRADE_HINT}; secauth: off accepts unprotected traffic");
    let is_unclear = |entry: &&Entry| entry.value != "on" && !entry.value.starts_with("off");
    if let Some(entry) = root.last("totem", "secauth").filter(is_unclear) {
        let text = "any value but off enabled encryption before corosync 3, and only knet can encrypt";
        problems.error(&entry.at, "totem.secauth", text).hint(hint);
    } else if implies_secauth(root) {
        let has_key = host.has_default_key() || ["keyfile", "key"].iter().any(|key| root.last("totem", key).is_some());
        let severity = if has_key { Severity::Error } else { Severity::Warning };
        let text = "not set, which enabled encryption before corosync 3; udp and udpu do not encrypt";
        problems.add(severity, Some(&totem::place(root)), "totem.secauth", text).hint(hint);
    }
}
