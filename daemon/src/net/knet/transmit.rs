//! The send path of knet: seals (encrypts and authenticates) each packet once, and sends it over each of its paths in
//! GSO batches. A path is one link to one peer.

use std::collections::BTreeMap;
use std::io;
use std::os::fd::{AsFd, BorrowedFd};

use bytes::BytesMut;
use evensong_core::knet::session::Sealer;
use evensong_core::knet::{Batch, Control, Kind, PacketKey, Path};
use evensong_core::run::Run;
use evensong_core::stats::knet::HandleCounters;
use evensong_core::transport::outbox::count;
use evensong_core::transport::unsent::BulkLinks;
use evensong_proto::ids::{LinkId, NodeId};
use nix::errno::Errno;
use nix::sys::epoll::{Epoll, EpollCreateFlags};

use super::burst::{Burst, Sealed};
use super::workers::Workers;
use crate::net::crypto::{EnvelopeKey, GcmKey};
use crate::net::port::{Destination, Port};
use crate::net::sender::Sender;
use crate::net::Stats;

/// The default of `totem.threads`. It starts no send workers, because they help only while the sending node has a free
/// CPU and encryption limits its rate.
const DEFAULT_THREADS: u32 = 0;

/// A send that the kernel did not take at once. `errors` counts the lost packets, and `retries` is 1 if packets were
/// queued for later.
#[derive(Clone, Copy, Debug)]
pub struct Failure {
    pub path: Path,
    pub kind: Kind,
    pub errors: u64,
    pub retries: u64,
    pub errno: Option<Errno>,
}

/// The counters that sending and receiving update.
#[derive(Debug, Default)]
pub struct Counters {
    pub stats: Stats,
    pub handle: HandleCounters,
    /// The send failures that have not yet been added to the links' counters.
    pub failures: Vec<Failure>,
}

/// The sending side of all links. Its descriptor is readable when [`Transmitter::resume`] has work.
#[derive(Debug)]
pub struct Transmitter {
    key: EnvelopeKey,
    bursts: Vec<Burst>,
    workers: Workers<Burst>,
    egress: Egress,
    bulk_links: BulkLinks,
}

impl Transmitter {
    pub fn new(key: EnvelopeKey, threads: Option<u32>) -> io::Result<Transmitter> {
        let epoll = Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC)?;
        Ok(Transmitter {
            key,
            bursts: Vec::new(),
            workers: Workers::new(threads.unwrap_or(DEFAULT_THREADS) as usize)?,
            egress: Egress { senders: BTreeMap::new(), destinations: BTreeMap::new(), epoll },
            bulk_links: BulkLinks::default(),
        })
    }

    pub fn set_key(&mut self, key: EnvelopeKey) {
        self.key = key;
    }

    /// Replaces or closes the socket of a link.
    pub fn set_port(&mut self, link: LinkId, port: Option<Port>) {
        self.egress.senders.remove(&link);
        self.egress.senders.extend(port.map(|port| (link, Sender::new(port))));
    }

    pub fn set_destinations(&mut self, destinations: BTreeMap<Path, Destination>) {
        self.egress.destinations = destinations;
    }

    /// Tries GSO again for the segment sizes that the kernel refused. It may accept them after a change of the MTU or
    /// of an interface.
    pub fn retry_offload(&mut self) {
        for sender in self.egress.senders.values_mut() {
            sender.retry_offload();
        }
    }

    /// Allows or forbids GSO batches, from the next [`Transmitter::flush`] on.
    pub fn set_batching(&mut self, batching: bool) {
        for sender in self.egress.senders.values_mut() {
            sender.set_batching(batching);
        }
    }

    /// Queues data until [`Transmitter::flush`].
    pub fn push(&mut self, batch: &Batch, sealer: Option<&Sealer<GcmKey>>, paths: &[Path]) {
        Burst::append(&mut self.bursts, batch, sealer, paths, &self.key);
    }

    /// Sends all queued data, and then a control packet.
    pub fn send_control(&mut self, control: Control, counters: &mut Counters) {
        self.flush(counters);
        let mut buffer = BytesMut::with_capacity(self.key.overhead().sealed_len(control.packet.len()));
        let sealed = Sealed::new(&self.key, &mut buffer, |buffer| {
            self.key.seal([([], &control.packet)], buffer);
            (1, control.packet.len())
        });
        let datagram = Run::from(sealed.record(&mut counters.handle));
        self.egress.send(control.path, &[&datagram], control.kind, counters);
    }

    /// Seals and sends the queued data.
    pub fn flush(&mut self, counters: &mut Counters) {
        let send = |burst: &Burst, sealed: Sealed| {
            let datagrams = sealed.record(&mut counters.handle);
            burst.distribute(datagrams, |path, runs| {
                self.bulk_links.on_send(path.link, runs.iter().map(|run| run.len()).sum());
                self.egress.send(path, runs, Kind::Data, counters);
            });
        };
        if self.key.is_clear() {
            // Sealing clear text is only a copy, which is too cheap to hand to another thread.
            self.workers.run_inline(&mut self.bursts, send);
        } else {
            self.workers.run(&mut self.bursts, send);
        }
        self.bulk_links.end_send();
    }

    /// The bytes of the ring's data that have not left this host on any link yet. See [`BulkLinks::unsent_bytes`].
    pub fn unsent_bytes(&mut self, members: &[NodeId], silent_recipients: impl Iterator<Item = NodeId>) -> usize {
        let held_on = |link| self.egress.senders.get_mut(&link).map(Sender::unsent_bytes);
        self.bulk_links.unsent_bytes(members, silent_recipients, held_on)
    }

    /// Sends datagrams that waited for space in a socket buffer.
    pub fn resume(&mut self, counters: &mut Counters) {
        for sender in self.egress.senders.values_mut() {
            sender.resume(&self.egress.epoll, &mut counters.stats);
        }
    }
}

impl AsFd for Transmitter {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.egress.epoll.0.as_fd()
    }
}

/// The socket and address of each path.
#[derive(Debug)]
struct Egress {
    senders: BTreeMap<LinkId, Sender>,
    destinations: BTreeMap<Path, Destination>,
    epoll: Epoll,
}

impl Egress {
    fn send(&mut self, path: Path, runs: &[&Run], kind: Kind, counters: &mut Counters) {
        let Counters { stats, failures, .. } = counters;
        let (lost, mut retries) = (stats.all_lost(), 0);
        if let Some((sender, to)) = self.senders.get_mut(&path.link).zip(self.destinations.get(&path)) {
            sender.send(to, runs, stats);
            sender.await_space(&self.epoll, 0);
            retries = sender.has_queued().into();
        } else {
            stats.lost(Errno::ENETDOWN, count(runs.iter().copied()));
        }
        let errors = stats.all_lost() - lost;
        let errno = if errors > 0 { stats.last_error } else { None };
        if errors + retries > 0 {
            failures.push(Failure { path, kind, errors, retries, errno });
        }
    }
}
