//! Recognizes legacy configuration files, those of openais and corosync 1 and 2 that have no nodelist, and supplies
//! their defaults.

use evensong_proto::ids::NodeId;
use evensong_proto::Value;

use super::{system, totem};
use crate::config::keys::tree::{Entry, Section};
use crate::config::keys::value::is_address;
use crate::config::problem::Place;
use crate::net::{NetConfig, TransportKind};

/// The remedy for settings that only knet can honour.
pub const UPGRADE_HINT: &str = "\"evensong config upgrade\" prints the equivalent knet file, which takes a restart";
/// The cmap keys of the local id and address.
pub const ID_KEY: &str = "totem.nodeid";
pub const ADDRESS_KEY: &str = "totem.interface.0.bindnetaddr";

/// Whether the file describes its cluster without a nodelist.
pub fn applies(root: &Section) -> bool {
    root.all("nodelist").is_empty()
        && !system::own(root).single_node
        && root.last("totem", "transport").is_none_or(|entry| entry.value != "knet")
        && (root.last("totem.interface", "bindnetaddr").is_some() || !members(root).is_empty())
}

/// The `memberaddr` entries within a section.
pub fn members(section: &Section) -> Vec<&Entry> {
    let entries = section.all("totem.interface.member").into_iter().flat_map(|member| &member.entries);
    entries.filter(|entry| entry.key == "memberaddr" && is_address(&entry.value)).collect()
}

/// The number of the redundant ring (with knet, the link) that an `interface` section configures.
pub fn ring_number(section: &Section) -> u8 {
    let entry = section.get("linknumber").or_else(|| section.get("ringnumber"));
    entry.and_then(|entry| entry.value.parse().ok()).unwrap_or(0)
}

/// The line and the key that configure redundant rings over udp or udpu, if the file has such rings. An `interface`
/// section for a ring other than 0 is enough in a legacy file. Any other file must also set `rrp_mode` to a value other
/// than `none`.
pub fn redundant_rings(root: &Section) -> Option<(&Place, &'static str)> {
    if totem::transport(root) == TransportKind::Knet {
        return None;
    }
    let second = root.all("totem.interface").into_iter().find(|section| ring_number(section) != 0)?;
    match root.last("totem", "rrp_mode") {
        Some(mode) if mode.value != "none" => Some((&mode.at, "totem.rrp_mode")),
        _ if applies(root) => Some((&second.at, "totem.interface")),
        _ => None,
    }
}

/// Whether the file sets neither `secauth` nor `crypto_hash`. Before corosync 3, such a file had encryption enabled.
pub fn implies_secauth(root: &Section) -> bool {
    ["secauth", "crypto_hash"].iter().all(|key| root.last("totem", key).is_none())
}

/// Adds the defaults of a legacy file to the tree, so that they also appear in cmap.
pub fn add_defaults(root: &mut Section) {
    let at = totem::place(root);
    let entry = |key: &str, value: String| Some(Entry { key: key.to_owned(), value, at: at.clone() });
    if root.last("totem", "transport").is_none() {
        root.put("totem", "transport", entry("transport", "udp".to_owned()));
    }
    // The length of the member list equals the expected votes only if every member has one vote.
    let counts_members = root.last("quorum", "provider").is_some()
        && root.last("quorum", "expected_votes").is_none()
        && root.last("quorum", "votes").is_none_or(|entry| entry.value == "1");
    if counts_members && totem::transport(root) == TransportKind::Udpu {
        root.put("quorum", "expected_votes", entry("expected_votes", members(root).len().to_string()));
    }
}

/// The local id and address as cmap keys.
pub fn keys(id: NodeId, net: &NetConfig) -> [(String, Value); 2] {
    [(ID_KEY.to_owned(), Value::U32(id.0)), (ADDRESS_KEY.to_owned(), Value::text(net.own.clone()))]
}
