//! Maintains the cmap keys `runtime.members.NODE.*`, which describe the current and former members of this node's ring.

use evensong_proto::ids::NodeId;
use evensong_proto::Value;

use crate::links;
use crate::service::context::Context;

fn key(node: NodeId, field: &str) -> String {
    format!("runtime.members.{}.{field}", node.0)
}

fn set(context: &mut Context<'_>, node: NodeId, field: &str, value: Value) {
    context.maps.config.put(&key(node, field), value);
}

/// The addresses of a node on all links, in corosync's format.
fn addresses(context: &Context<'_>, node: NodeId) -> Value {
    let known = links::of(context.links, node).filter_map(|link| Some((link.number.0, link.address?)));
    Value::text(known.map(|(number, address)| format!("r({number}) ip({address}) ")).collect::<String>())
}

/// A node has joined, for the first time or again.
pub fn joined(node: NodeId, context: &mut Context<'_>) {
    let before = context.maps.config.get(&key(node, "join_count")).and_then(Value::as_u64).unwrap_or(0);
    let addresses = addresses(context, node);
    set(context, node, "ip", addresses);
    set(context, node, "join_count", Value::U32((before as u32).wrapping_add(1)));
    set(context, node, "status", Value::text("joined"));
}

/// A node has left.
pub fn left(node: NodeId, context: &mut Context<'_>) {
    set(context, node, "status", Value::text("left"));
}

/// Updates the members' addresses after the links have changed. A member that was removed from the nodelist keeps its
/// addresses, because clients look them up when they are notified that it has left.
pub fn on_links(context: &mut Context<'_>) {
    for node in context.members {
        let addresses = addresses(context, *node);
        if context.maps.config.get(&key(*node, "ip")).is_some() && addresses.as_text() != Some("") {
            set(context, *node, "ip", addresses);
        }
    }
}

/// Records the config version that a node has announced, or 0 if it has none.
pub fn version(node: NodeId, version: Option<u64>, context: &mut Context<'_>) {
    set(context, node, "config_version", Value::U64(version.unwrap_or(0)));
}
