//! Groups outgoing knet packets into bursts. A burst fills one GSO send, and is the unit that a send worker seals
//! (encrypts and authenticates).

use std::ops::Range;
use std::time::Instant;

use bytes::{Bytes, BytesMut};
use evensong_core::knet::session::Sealer;
use evensong_core::knet::wire::DATA_HEADER;
use evensong_core::knet::{Batch, PacketKey, Path};
use evensong_core::run::Run;
use evensong_core::stats::knet::HandleCounters;
use evensong_core::transport::RUN_BYTES;

use super::workers::Job;
use crate::net::crypto::{EnvelopeKey, GcmKey};

/// Consecutive packets of a batch that have the same sealed size.
#[derive(Debug)]
struct Part {
    batch: Batch,
    /// The session key, or `None` to use knet's standard encryption.
    sealer: Option<Sealer<GcmKey>>,
    /// The indexes of its packets in `batch`.
    packets: Range<usize>,
    /// The sealed size of each packet.
    size: usize,
    /// The range of [`Burst::paths`] that holds the paths on which its packets are sent.
    paths: Range<usize>,
}

impl Part {
    fn packets(&self) -> impl Iterator<Item = ([u8; DATA_HEADER], &[u8])> {
        self.batch.packets().take(self.packets.end).skip(self.packets.start)
    }
}

/// Data packets that fill at most one GSO send once sealed.
#[derive(Debug)]
pub struct Burst {
    key: EnvelopeKey,
    parts: Vec<Part>,
    paths: Vec<Path>,
    bytes: usize,
}

impl Burst {
    /// Adds the packets of `batch` to the last of `bursts`, and starts a new burst whenever the last one is full.
    pub fn append(
        bursts: &mut Vec<Burst>,
        batch: &Batch,
        sealer: Option<&Sealer<GcmKey>>,
        paths: &[Path],
        key: &EnvelopeKey,
    ) {
        let (overhead, mut next) = (sealer.map_or_else(|| key.overhead(), |_| Sealer::<GcmKey>::OVERHEAD), 0);
        let sizes = batch.packets().map(|(header, payload)| overhead.sealed_len(header.len() + payload.len()));
        let mut sizes = sizes.peekable();
        while let Some(size) = sizes.next() {
            let open = bursts.pop_if(|last| last.bytes + size <= RUN_BYTES);
            let mut burst =
                open.unwrap_or_else(|| Burst { key: key.clone(), parts: Vec::new(), paths: Vec::new(), bytes: 0 });
            let mut count = 1;
            while burst.bytes + (count + 1) * size <= RUN_BYTES && sizes.next_if_eq(&size).is_some() {
                count += 1;
            }
            if !burst.paths.ends_with(paths) {
                burst.paths.extend_from_slice(paths);
            }
            let paths = burst.paths.len() - paths.len()..burst.paths.len();
            burst.parts.push(Part {
                batch: batch.clone(),
                sealer: sealer.cloned(),
                packets: next..next + count,
                size,
                paths,
            });
            burst.bytes += count * size;
            bursts.push(burst);
            next += count;
        }
    }

    /// Calls `send` once for each path (a link to a peer), with the datagrams for that path. Paths are served in the
    /// order of their last packet in the burst, so a token at the end of the burst leaves after the data for all other
    /// peers.
    pub fn distribute(&self, mut datagrams: Bytes, mut send: impl FnMut(Path, &[&Run])) {
        let run = |part: &Part| Run::new(datagrams.split_to(part.packets.len() * part.size), part.size);
        let all: Vec<Run> = self.parts.iter().map(run).collect();
        let mut runs = Vec::with_capacity(all.len());
        for (_, path) in self.paths.iter().enumerate().filter(|(at, path)| !self.paths[at + 1..].contains(path)) {
            let parts = self.parts.iter().zip(&all).filter(|(part, _)| self.paths[part.paths.clone()].contains(path));
            runs.clear();
            runs.extend(parts.map(|(_, run)| run));
            send(*path, &runs);
        }
    }
}

impl Job for Burst {
    type Output = Sealed;

    fn size(&self) -> usize {
        self.bytes
    }

    fn run(&self, buffer: &mut BytesMut) -> Sealed {
        let sealed = Sealed::new(&self.key, buffer, |buffer| {
            let (mut count, mut plain_bytes) = (0, 0);
            for parts in self.parts.chunk_by(|one, next| one.sealer.is_none() && next.sealer.is_none()) {
                let packets = parts.iter().flat_map(Part::packets).inspect(|(header, payload)| {
                    count += 1;
                    plain_bytes += header.len() + payload.len();
                });
                let Some(sealer) = &parts[0].sealer else {
                    self.key.seal(packets, buffer);
                    continue;
                };
                for ((header, payload), index) in packets.zip(parts[0].packets.start..) {
                    sealer.seal(index, &header, payload, buffer);
                }
            }
            (count, plain_bytes)
        });
        debug_assert_eq!(sealed.datagrams.len(), self.bytes, "the key must add its stated overhead");
        sealed
    }
}

/// Datagrams laid end to end, and what sealing them cost.
#[derive(Debug)]
pub struct Sealed {
    datagrams: Bytes,
    packets: u64,
    plain_bytes: usize,
    /// The time that sealing took; `None` for clear text.
    nanos: Option<u64>,
}

impl Sealed {
    /// Runs `seal` on the spare capacity of `buffer`. `seal` must return the number of packets and their total size
    /// before sealing.
    pub fn new(key: &EnvelopeKey, buffer: &mut BytesMut, seal: impl FnOnce(&mut BytesMut) -> (u64, usize)) -> Sealed {
        let start = if key.is_clear() { None } else { Some(Instant::now()) };
        let (count, plain_bytes) = seal(buffer);
        let nanos = start.map(|start| start.elapsed().as_nanos() as u64);
        Sealed { datagrams: buffer.split().freeze(), packets: count, plain_bytes, nanos }
    }

    /// Adds the time, packet count and overhead of sealing to the knet handle's counters, and returns the datagrams.
    pub fn record(self, handle: &mut HandleCounters) -> Bytes {
        if let Some(nanos) = self.nanos {
            handle.tx_crypt_time.record(nanos, self.packets);
            handle.tx_crypt_packets += self.packets;
            handle.tx_crypt_byte_overhead += (self.datagrams.len() - self.plain_bytes) as u64;
        }
        self.datagrams
    }
}
