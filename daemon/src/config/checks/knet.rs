//! Checks for features of knet that evensong does not support.

use crate::config::keys::tree::Section;
use crate::config::problem::{Problems, Severity};
use crate::config::settings::interface::Interface;
use crate::config::settings::nodes::{Node, LINKS_MAX};
use crate::config::settings::totem;
use crate::net::TransportKind;

/// Refuses sctp links and nozzle devices. If knet carries no traffic (with another transport or a single node), they
/// only cause a warning.
pub fn check_unsupported(root: &Section, nodes: &[Node], problems: &mut Problems) {
    let in_use = nodes.len() > 1 && totem::transport(root) == TransportKind::Knet;
    let (severity, effect) = if in_use { (Severity::Error, "") } else { (Severity::Warning, " and are ignored") };
    for link in 0..LINKS_MAX as u8 {
        if let Some(entry) = Interface::new(root, link).get("knet_transport").filter(|entry| entry.value == "sctp") {
            let text = format!("sctp links are not supported{effect}");
            problems
                .add(severity, Some(&entry.at), "totem.interface.knet_transport", text)
                .hint(format!("replace link {link} with a udp link on all nodes"));
        }
    }
    for section in root.all("nozzle") {
        problems
            .add(severity, Some(&section.at), "nozzle", format!("nozzle devices are not supported{effect}"))
            .hint("remove the section on this node; it can still join nodes that have one");
    }
}
