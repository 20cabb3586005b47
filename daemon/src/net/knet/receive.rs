//! The receive path of knet: decrypts, reassembles and decompresses datagrams into Totem frames. The frames are
//! returned in runs: a `Run` is a buffer of consecutive frames of one size.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use evensong_core::knet::session::Session;
use evensong_core::knet::{Engine, Keyring, OpenedPacket, Opener, PacketKey, Protection, Rejected};
use evensong_core::pack::Blocks;
use evensong_core::run::Run;
use evensong_core::stats::knet::DropCounters;
use evensong_core::time::Instant as CoreInstant;
use evensong_core::wire::frame::is_addressed_to;
use evensong_proto::ids::{LinkId, NodeId};

use super::transmit::Counters;
use crate::net::compress::{DecompressError, Decompressor};
use crate::net::crypto::{EnvelopeKey, OpenError};
use crate::net::foreign;

/// The maximum number of unreadable datagrams that are kept during a reload, and their maximum total size. Both limits
/// exceed what corosync sends in one token rotation.
const DEFERRED_MAX: (usize, usize) = (4096, 4 << 20);
/// The time limit for decompression in one *read*, which takes a batch of datagrams from each link. A datagram of 100
/// bytes can cost a millisecond, and a read can return thousands of datagrams.
const DECOMPRESSION_BUDGET: Duration = Duration::from_millis(5);

/// Where a datagram came from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Origin {
    pub link: LinkId,
    pub from: SocketAddr,
}

/// Why a datagram was dropped.
#[derive(Debug)]
pub enum Cause {
    Crypto(OpenError),
    Protocol(Rejected),
    Compression(DecompressError),
}

/// A dropped datagram, for the log.
#[derive(Debug)]
pub struct Rejection {
    pub origin: Origin,
    pub size: usize,
    pub cause: Cause,
    /// The protocol other than knet that the datagram belongs to, if recognized.
    pub protocol: Option<&'static str>,
}

/// The state that a datagram is processed with.
pub struct Reception<'a> {
    pub engine: &'a mut Engine,
    pub keys: &'a Keyring<EnvelopeKey>,
    pub session: &'a mut Session<EnvelopeKey>,
    pub counters: &'a mut Counters,
    pub frames: &'a mut Vec<Run>,
    pub now: CoreInstant,
}

/// Lays frames of equal size end to end, because the ring handles such a run as cheaply as a single frame. The last
/// frame of a run may be shorter.
#[derive(Debug, Default)]
struct Collector {
    blocks: Blocks,
    /// The frame size of the open run, or 0.
    stride: usize,
}

impl Collector {
    fn push(&mut self, frame: &[u8], runs: &mut Vec<Run>) {
        if frame.len() > self.stride || !self.blocks.has_room(frame.len()) {
            self.finish(runs);
            self.stride = frame.len();
        }
        self.blocks.with_room(frame.len()).extend_from_slice(frame);
        if frame.len() < self.stride {
            self.finish(runs);
        }
    }

    fn finish(&mut self, runs: &mut Vec<Run>) {
        if self.stride > 0 {
            runs.push(Run::new(self.blocks.take().freeze(), std::mem::take(&mut self.stride)));
        }
    }
}

/// The receiving side of all links.
#[derive(Debug, Default)]
pub struct Receiver {
    node: NodeId,
    opener: Opener<EnvelopeKey>,
    decompressor: Decompressor,
    collector: Collector,
    /// Whether this node is reloading its configuration. A corosync peer reloads synchronously, and may use a new key
    /// before this node has read it. Unreadable datagrams are therefore kept until the reload ends.
    pub reloading: bool,
    deferred: Vec<(Origin, Vec<u8>)>,
    deferred_bytes: usize,
    /// Time spent on decompression in this read.
    decompressing: Duration,
    /// Datagrams left for the next read, because the decompression budget was spent. No socket is read while there are
    /// any, which bounds their number.
    backlog: VecDeque<(Origin, Vec<u8>)>,
    /// Drops that the engine does not count: datagrams that could not be opened or decompressed.
    pub dropped: DropCounters,
    /// The dropped datagrams. Of consecutive ones from one origin, only the first is listed. The caller drains them.
    pub rejections: Vec<Rejection>,
    /// Whether a peer has used the key that is loaded but not yet active; the caller resets this.
    pub saw_next_key: bool,
}

impl Receiver {
    pub fn new(node: NodeId) -> Receiver {
        Receiver { node, ..Receiver::default() }
    }

    /// Starts a read: resets the decompression budget, and processes the datagrams left from the last read or kept
    /// during a reload that has now ended. Returns whether there were any.
    pub fn process_deferred(&mut self, reception: &mut Reception<'_>) -> bool {
        self.decompressing = Duration::ZERO;
        if !self.reloading && std::mem::take(&mut self.deferred_bytes) > 0 {
            self.backlog = self.deferred.drain(..).chain(self.backlog.drain(..)).collect();
        }
        let any = self.has_backlog();
        while self.decompressing < DECOMPRESSION_BUDGET {
            let Some((origin, datagram)) = self.backlog.pop_front() else { break };
            self.process(origin, &datagram, datagram.len(), reception);
        }
        any
    }

    /// Whether datagrams wait for the next read.
    pub fn has_backlog(&self) -> bool {
        !self.backlog.is_empty()
    }

    /// Processes one receive buffer, which holds datagrams of `stride` bytes each; the last one may be shorter.
    pub fn process(&mut self, origin: Origin, bytes: &[u8], stride: usize, reception: &mut Reception<'_>) {
        let stride = stride.max(1);
        if reception.keys.accepted().all(PacketKey::is_clear) {
            for bytes in bytes.chunks(stride) {
                self.dispatch(origin, bytes, Ok(OpenedPacket::new(bytes)), reception);
            }
        } else {
            let (start, mut opener) = (Instant::now(), std::mem::take(&mut self.opener));
            reception.session.on_reception(reception.now);
            opener.open(reception.keys, reception.session, bytes, stride);
            let valid = opener.packets().flatten().filter(|packet| packet.protection != Protection::Stale).count();
            let (handle, valid) = (&mut reception.counters.handle, valid as u64);
            handle.rx_crypt_time.record(start.elapsed().as_nanos() as u64, valid);
            handle.rx_crypt_packets += valid;
            for (datagram, packet) in bytes.chunks(stride).zip(opener.packets()) {
                self.dispatch(origin, datagram, packet, reception);
            }
            self.opener = opener;
        }
        self.collector.finish(reception.frames);
    }

    fn dispatch(
        &mut self,
        origin: Origin,
        datagram: &[u8],
        packet: Result<OpenedPacket<'_>, OpenError>,
        reception: &mut Reception<'_>,
    ) {
        if self.decompressing >= DECOMPRESSION_BUDGET {
            return self.backlog.push_back((origin, datagram.to_vec()));
        }
        match packet.map_err(Cause::Crypto).and_then(|packet| self.accept(origin, packet, reception)) {
            Ok(()) => self.saw_next_key |= packet.is_ok_and(|packet| packet.has_next_key),
            Err(cause) => self.reject(origin, datagram, cause),
        }
    }

    fn accept(&mut self, origin: Origin, packet: OpenedPacket<'_>, reception: &mut Reception<'_>) -> Result<(), Cause> {
        let Counters { handle, stats, .. } = reception.counters;
        let received = reception.engine.receive_opened(origin.link, origin.from.ip(), packet, reception.now);
        let Some(frame) = received.map_err(Cause::Protocol)? else { return Ok(()) };
        let mut bytes = frame.bytes;
        if frame.compression != 0 {
            let start = Instant::now();
            let result = self.decompressor.decompress(frame.compression, bytes);
            let elapsed = start.elapsed();
            self.decompressing += elapsed;
            bytes = result.map_err(Cause::Compression)?;
            handle.rx_compressed.record(bytes.len(), frame.bytes.len(), elapsed.as_nanos() as u64);
        }
        // Frames for another node are dropped. A captured token passes authentication on every node, so replaying it to
        // this node would otherwise put a second token into the ring.
        if is_addressed_to(bytes, self.node) {
            stats.received += 1;
            self.collector.push(bytes, reception.frames);
        }
        Ok(())
    }

    #[cold]
    fn reject(&mut self, origin: Origin, datagram: &[u8], cause: Cause) {
        let size = datagram.len();
        let fits = self.deferred.len() < DEFERRED_MAX.0 && self.deferred_bytes + size <= DEFERRED_MAX.1;
        match cause {
            Cause::Crypto(_) | Cause::Protocol(_) if self.reloading && fits => {
                self.deferred_bytes += size;
                return self.deferred.push((origin, datagram.to_vec()));
            }
            Cause::Crypto(_) => self.dropped.crypto += 1,
            Cause::Compression(_) => self.dropped.malformed += 1,
            Cause::Protocol(_) => {}
        }
        if self.rejections.last().is_none_or(|last| last.origin != origin) {
            self.rejections.push(Rejection { origin, size, cause, protocol: foreign::foreign_to_knet(datagram) });
        }
    }
}

#[cfg(test)]
mod tests {
    use evensong_core::knet::Settings;

    use super::*;

    #[test]
    fn datagrams_beyond_the_decompression_budget_wait_for_the_next_read() {
        let mut engine = Engine::new(NodeId(1), Settings::default(), 0, CoreInstant(0));
        let (keys, mut counters, mut frames) = (Keyring::new(EnvelopeKey::new(None)), Counters::default(), Vec::new());
        let session = &mut Session::new(NodeId(1));
        let (engine, counters, frames) = (&mut engine, &mut counters, &mut frames);
        let mut reception = Reception { engine, keys: &keys, session, counters, frames, now: CoreInstant(0) };
        let mut receiver = Receiver { decompressing: DECOMPRESSION_BUDGET, ..Receiver::new(NodeId(1)) };
        // Invalid datagrams from three ports: the rejections show when they are processed, and in which order.
        for port in 1..=3 {
            receiver.process(Origin { link: LinkId(0), from: ([127, 0, 0, 1], port).into() }, &[9], 1, &mut reception);
        }
        assert!(receiver.has_backlog() && receiver.rejections.is_empty());
        assert!(receiver.process_deferred(&mut reception) && !receiver.has_backlog());
        assert!(receiver.rejections.iter().map(|rejection| rejection.origin.from.port()).eq(1..=3));
    }
}
