//! Reads the keys of the `totem` section on which other settings depend.

use crate::config::keys::tree::Section;
use crate::config::problem::Place;
use crate::net::TransportKind;

/// The configured transport, or knet if `transport` is unset or invalid.
pub fn transport(root: &Section) -> TransportKind {
    match root.last("totem", "transport").map(|entry| entry.value.as_str()) {
        Some("udp") => TransportKind::Udp,
        Some("udpu") => TransportKind::Udpu,
        _ => TransportKind::Knet,
    }
}

/// Whether node ids that are derived from addresses get their high bit cleared, so that they stay below 2^31.
pub fn clears_high_bit(root: &Section) -> bool {
    root.last("totem", "clear_node_high_bit").is_some_and(|entry| entry.value == "yes")
}

/// The line to name when a value of `totem` is missing.
pub fn place(root: &Section) -> Place {
    root.all("totem").first().map_or_else(|| root.at.clone(), |section| section.at.clone())
}
