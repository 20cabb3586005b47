//! Keys for the transport's events.

use evensong_core::input::MapEdit;
use evensong_proto::ids::NodeId;
use evensong_proto::Value;

/// Records the incompatible protocol that `node` uses.
pub fn foreign_protocol(node: NodeId, protocol: &str) -> MapEdit {
    MapEdit::SetStat { key: format!("stats.peers.{}.speaks", node.0), value: Value::text(protocol) }
}

/// Records why no peer can be reached. The key is absent while there is no fault.
pub fn network_fault(reason: Option<String>) -> MapEdit {
    text_if_any("stats.network.trouble", reason)
}

/// Records the cipher that is used with session keys. The statistics key is absent while no session keys are in use.
pub fn session_cipher(name: Option<&str>) -> MapEdit {
    text_if_any("stats.network.session_cipher", name.map(str::to_owned))
}

fn text_if_any(key: &str, text: Option<String>) -> MapEdit {
    let key = key.to_owned();
    match text {
        Some(text) => MapEdit::SetStat { key, value: Value::text(text) },
        None => MapEdit::DeleteStat { key },
    }
}
