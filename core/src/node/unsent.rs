//! Finds the clients' messages in the send queue, so that a daemon that stops can say what it leaves behind.

use std::collections::BTreeMap;

use evensong_proto::cursor::Order;
use evensong_proto::Part;

use crate::ring::Ring;
use crate::service::cpg::wire::Exec;
use crate::service::{cpg, evs, Message};

/// The client of an unsent message. Only cpg messages name their process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Sender {
    /// The process with this id.
    Process(u32),
    /// Any evs client.
    Evs,
    /// Any publisher of the SA Forum event service.
    Publisher,
}

/// Counts the messages that are wholly or partly unsent, and adds this number of SA Forum `events`.
pub fn count(ring: &mut Ring<Message>, events: usize) -> BTreeMap<Sender, u64> {
    let mut counts = BTreeMap::from_iter((events > 0).then_some((Sender::Publisher, events as u64)));
    ring.for_each_queued(|message| {
        if let Some(sender) = sender_of(message) {
            *counts.entry(sender).or_default() += 1;
        }
    });
    counts
}

/// Returns `None` for anything but a client's message. A large message counts at its last fragment.
fn sender_of(message: &[u8]) -> Option<Sender> {
    if let Some((_, pid, _)) = cpg::compact::decode(message) {
        return Some(Sender::Process(pid));
    }
    let incoming = crate::wire::service::decode(message, Order::NATIVE).ok()??;
    match (incoming.service, incoming.function) {
        (evs::wire::SERVICE, evs::wire::MCAST) => Some(Sender::Evs),
        (cpg::wire::SERVICE, function) => match cpg::wire::decode(function, incoming.bytes, Order::NATIVE).ok()?? {
            Exec::Mcast { pid, .. } | Exec::Partial { pid, part: Part::Last, .. } => Some(Sender::Process(pid)),
            _ => None,
        },
        _ => None,
    }
}
