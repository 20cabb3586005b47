//! A host's network stack: the core's transport rules, as the daemon drives them, above a model of the kernel.
//!
//! A host has a stack only if a script has called [`World::model_stacks`](crate::world::World::model_stacks). The
//! kernel's parts are the queue of the [uplink](crate::shaper), [segmentation offload](super::offload) and
//! [address resolution](super::neighbours).

use evensong_core::output::LogEvent;
use evensong_core::run::Run;
use evensong_core::time::Instant;
use evensong_core::transport::unsent::BulkLinks;
use evensong_core::transport::{OffloadGuard, Outbox, TokenGate};
use evensong_proto::ids::{LinkId, NodeId};

use super::neighbours::Neighbours;
use super::offload::Offload;
use crate::rng::Rng;
use crate::shaper::Queued;

/// How a datagram is addressed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Addressing {
    Unicast,
    Multicast,
}

/// A datagram that a daemon hands to its kernel.
#[derive(Debug)]
pub(crate) struct Outgoing {
    /// Its knet link, or link 0 without knet.
    pub link: LinkId,
    pub addressing: Addressing,
    pub packet: Queued,
}

impl Outgoing {
    /// Whether both datagrams go through one socket to one address.
    pub fn shares_path_with(&self, other: &Outgoing) -> bool {
        self.link == other.link && self.addressing == other.addressing && self.packet.to == other.packet.to
    }
}

/// The state that ends with a daemon.
#[derive(Debug, Default)]
pub(crate) struct Rules {
    pub gate: TokenGate,
    pub guard: OffloadGuard,
    pub bulk_links: BulkLinks,
    /// The frames of the node's current call.
    outbox: Outbox,
}

/// The stack of one host.
#[derive(Debug)]
pub struct Stack {
    /// The kernel's segmentation offload, and its faults.
    pub offload: Offload,
    /// The packets for hosts that are off.
    pub neighbours: Neighbours,
    /// The messages that the offload guard has logged.
    pub log: Vec<LogEvent>,
    pub(crate) rules: Rules,
    /// The incarnation of the daemon to which `rules` belong.
    life: u32,
}

impl Stack {
    pub(crate) fn new(rng: Rng) -> Stack {
        let offload = Offload::new(rng);
        Stack { offload, neighbours: Neighbours::default(), log: Vec::new(), rules: Rules::default(), life: 0 }
    }

    /// Forgets the state of an earlier daemon, if `life` is a new incarnation.
    pub(super) fn follow(&mut self, life: u32) {
        if life != self.life {
            self.life = life;
            self.rules = Rules::default();
            self.neighbours.clear();
        }
    }

    /// Queues a frame until [`Stack::send`].
    pub(crate) fn push(&mut self, to: NodeId, frame: Run) {
        self.rules.outbox.push(to, frame);
    }

    pub(crate) fn has_frames(&self) -> bool {
        !self.rules.outbox.is_empty()
    }

    /// Passes the queued frames through the rules and the kernel's offload, and returns the datagrams that remain.
    /// `pack` is the transport, which turns frames into datagrams.
    pub(crate) fn send(&mut self, now: Instant, mut pack: impl FnMut(&Outbox) -> Vec<Outgoing>) -> Vec<Outgoing> {
        let Rules { gate, guard, bulk_links, outbox } = &mut self.rules;
        for (_, run) in outbox.runs() {
            gate.on_send(run);
        }
        let mut sent = Vec::new();
        guard.send(outbox, now, |part| {
            let mut datagrams = pack(part);
            part.clear();
            report_paths(&datagrams, bulk_links);
            let batches = if part.batching() { self.offload.batch(&mut datagrams) } else { 0 };
            sent.append(&mut datagrams);
            batches > 0
        });
        sent
    }
}

/// Tells `bulk_links` how many datagrams of one send take each path.
fn report_paths(datagrams: &[Outgoing], bulk_links: &mut BulkLinks) {
    for path in by_path(datagrams) {
        bulk_links.on_send(datagrams[path[0]].link, path.len());
    }
    bulk_links.end_send();
}

/// The indices of `datagrams`, in order, as one list for each path.
pub(super) fn by_path(datagrams: &[Outgoing]) -> Vec<Vec<usize>> {
    let mut paths: Vec<Vec<usize>> = Vec::new();
    for (index, datagram) in datagrams.iter().enumerate() {
        match paths.iter_mut().find(|path| datagrams[path[0]].shares_path_with(datagram)) {
            Some(path) => path.push(index),
            None => paths.push(vec![index]),
        }
    }
    paths
}
