//! Finds the clients' messages in the send queue, so that a daemon that stops can say what it leaves behind.

use std::collections::BTreeMap;

use evensong_proto::cursor::Order;
use evensong_proto::Part;

use crate::ring::Ring;
use crate::service::cpg::wire::Exec;
use crate::service::{cpg, evs, Message};

/// Counts the messages that are wholly or partly unsent, by the sender's process id. evs messages name no process.
pub fn count(ring: &mut Ring<Message>) -> BTreeMap<Option<u32>, u64> {
    let mut counts = BTreeMap::new();
    ring.visit_queued(|message| {
        if let Some(sender) = sender_of(message) {
            *counts.entry(sender).or_default() += 1;
        }
    });
    counts
}

/// Returns `None` for anything but a client's message. A large message counts at its last fragment.
fn sender_of(message: &[u8]) -> Option<Option<u32>> {
    if let Some((_, pid, _)) = cpg::compact::decode(message) {
        return Some(Some(pid));
    }
    let incoming = crate::wire::service::decode(message, Order::NATIVE).ok()??;
    match (incoming.service, incoming.function) {
        (evs::wire::SERVICE, evs::wire::MCAST) => Some(None),
        (cpg::wire::SERVICE, function) => match cpg::wire::decode(function, incoming.bytes, Order::NATIVE).ok()?? {
            Exec::Mcast { pid, .. } | Exec::Partial { pid, part: Part::Last, .. } => Some(Some(pid)),
            _ => None,
        },
        _ => None,
    }
}
