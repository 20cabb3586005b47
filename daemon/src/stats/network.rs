//! Keys for the transport's events.

use evensong_core::input::MapEdit;
use evensong_proto::ids::NodeId;
use evensong_proto::Value;

/// Records the incompatible protocol that `node` uses.
pub fn foreign_protocol(node: NodeId, protocol: &str) -> MapEdit {
    MapEdit::SetFigure { key: format!("stats.peers.{}.speaks", node.0), value: Value::text(protocol) }
}

/// Records why no peer can be reached. The key is absent while there is no fault.
pub fn network_fault(reason: Option<String>) -> MapEdit {
    let key = "stats.network.trouble".to_owned();
    match reason {
        Some(reason) => MapEdit::SetFigure { key, value: Value::text(reason) },
        None => MapEdit::DeleteFigure { key },
    }
}
