//! Seals packets once and sends them over each of their paths, in full GSO batches.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::os::fd::{AsFd, BorrowedFd};
use std::time::Instant;

use evensong_core::knet::{Batch, Control, Kind, Path};
use evensong_core::pack::Blocks;
use evensong_core::run::Run;
use evensong_core::stats::knet::HandleCounters;
use evensong_proto::ids::LinkId;
use nix::errno::Errno;
use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent, EpollFlags};

use super::crypto::Sealer;
use crate::net::outbox::count;
use crate::net::port::{Destination, Port, RUN_BYTES};
use crate::net::sender::Sender;
use crate::net::Stats;

/// Packets that the kernel did not take at once.
#[derive(Clone, Copy, Debug)]
pub struct Failure {
    pub path: Path,
    pub kind: Kind,
    pub errors: u64,
    pub retries: u64,
}

/// The counters that sending and receiving update.
#[derive(Debug, Default)]
pub struct Counters {
    pub stats: Stats,
    pub handle: HandleCounters,
    /// Not yet added to the links' counters.
    pub failures: Vec<Failure>,
}

/// The sending side of all links. Its descriptor is readable when [`Transmitter::resume`] has work.
#[derive(Debug)]
pub struct Transmitter {
    sealer: Sealer,
    senders: BTreeMap<LinkId, Sender>,
    destinations: BTreeMap<Path, Destination>,
    epoll: Epoll,
    blocks: Blocks,
    /// Sealed datagrams, each run with its range of `paths`.
    sealed: Vec<(Run, Range<usize>)>,
    sealed_bytes: usize,
    paths: Vec<Path>,
}

impl Transmitter {
    pub fn new(sealer: Sealer) -> io::Result<Transmitter> {
        Ok(Transmitter {
            sealer,
            senders: BTreeMap::new(),
            destinations: BTreeMap::new(),
            epoll: Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC)?,
            blocks: Blocks::default(),
            sealed: Vec::new(),
            sealed_bytes: 0,
            paths: Vec::new(),
        })
    }

    pub fn set_sealer(&mut self, sealer: Sealer) {
        self.sealer = sealer;
    }

    /// Replaces or closes the socket of a link.
    pub fn set_port(&mut self, link: LinkId, port: Option<Port>) {
        self.senders.remove(&link);
        self.senders.extend(port.map(|port| (link, Sender::new(port))));
    }

    pub fn set_destinations(&mut self, destinations: BTreeMap<Path, Destination>) {
        self.destinations = destinations;
    }

    /// The MTU changed, so the kernel may accept segment sizes that it refused.
    pub fn retry_offload(&mut self) {
        self.senders.values_mut().for_each(Sender::retry_offload);
    }

    /// Sends data. The last datagrams wait for more, or for [`Transmitter::flush`].
    pub fn push(&mut self, batch: Batch, paths: &[Path], counters: &mut Counters) {
        let overhead = self.sealer.overhead();
        let mut packets = batch.packets();
        let sizes = batch.packets().map(|(header, payload)| overhead.sealed_len(header.len() + payload.len()));
        let mut sizes = sizes.peekable();
        while let Some(size) = sizes.next() {
            if self.sealed_bytes + size > RUN_BYTES {
                self.flush(counters);
            }
            let mut count = 1;
            while self.sealed_bytes + (count + 1) * size <= RUN_BYTES && sizes.next_if_eq(&size).is_some() {
                count += 1;
            }
            self.seal(packets.by_ref().take(count), (count, size), paths, &mut counters.handle);
        }
    }

    /// Sends a control packet, after all data.
    pub fn send_control(&mut self, control: Control, counters: &mut Counters) {
        self.flush(counters);
        let size = self.sealer.overhead().sealed_len(control.packet.len());
        self.seal([([], &control.packet[..])].into_iter(), (1, size), &[control.path], &mut counters.handle);
        self.send_sealed(control.kind, counters);
    }

    /// Sends the remaining data.
    pub fn flush(&mut self, counters: &mut Counters) {
        self.send_sealed(Kind::Data, counters);
    }

    /// Seals `count` packets into datagrams of `size` bytes each.
    fn seal<'a, const HEADER: usize>(
        &mut self,
        packets: impl Iterator<Item = ([u8; HEADER], &'a [u8])>,
        (count, size): (usize, usize),
        paths: &[Path],
        handle: &mut HandleCounters,
    ) {
        let (start, mut plain) = ((!self.sealer.is_clear()).then(Instant::now), 0);
        let packets = packets.inspect(|(_, payload)| plain += HEADER + payload.len());
        self.sealer.seal(packets, self.blocks.with_room(count * size));
        if let Some(start) = start {
            handle.tx_crypt_time.record(start.elapsed().as_nanos() as u64, count as u64);
            handle.tx_crypt_packets += count as u64;
            handle.tx_crypt_byte_overhead += (count * size - plain) as u64;
        }
        if !self.paths.ends_with(paths) {
            self.paths.extend_from_slice(paths);
        }
        let range = self.paths.len() - paths.len()..self.paths.len();
        self.sealed.push((Run::new(self.blocks.take().freeze(), size), range));
        self.sealed_bytes += count * size;
    }

    /// Serves each path at its last use, so the token leaves after the data for all other peers.
    fn send_sealed(&mut self, kind: Kind, counters: &mut Counters) {
        let Counters { stats, failures, .. } = counters;
        let mut runs = Vec::new();
        for (_, &path) in self.paths.iter().enumerate().filter(|(at, path)| !self.paths[at + 1..].contains(path)) {
            let for_path = self.sealed.iter().filter(|(_, range)| self.paths[range.clone()].contains(&path));
            runs.clear();
            runs.extend(for_path.map(|(run, _)| run));
            let (lost, mut retries) = (stats.all_lost(), 0);
            if let Some((sender, to)) = self.senders.get_mut(&path.link).zip(self.destinations.get(&path)) {
                sender.send(to, &runs, stats);
                if sender.waits() {
                    retries = 1;
                    // Fails if it is watched already; any other failure is retried with the next ping.
                    let _watched = self.epoll.add(&*sender, EpollEvent::new(EpollFlags::EPOLLOUT, 0));
                }
            } else {
                stats.lost(Errno::ENETDOWN, count(runs.iter().copied()));
            }
            let errors = stats.all_lost() - lost;
            failures.extend((errors + retries > 0).then_some(Failure { path, kind, errors, retries }));
        }
        self.sealed.clear();
        self.paths.clear();
        self.sealed_bytes = 0;
    }

    /// Sends datagrams that waited for space in a socket buffer.
    pub fn resume(&mut self, counters: &mut Counters) {
        for sender in self.senders.values_mut().filter(|sender| sender.waits()) {
            sender.go_on(&mut counters.stats);
            if !sender.waits() {
                // Fails only if it was never watched.
                let _unwatched = self.epoll.delete(&*sender);
            }
        }
    }
}

impl AsFd for Transmitter {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.epoll.0.as_fd()
    }
}
