//! Session keys: authenticated encryption of one ring's frames, with a key for each sender (docs/concepts/KNET.md).
//!
//! This evensong extension is faster than libknet's encryption format (the *envelope*) and rejects replays. A session
//! lasts as long as its ring. To *seal* a packet is to encrypt and authenticate it, and to *open* is the reverse. A
//! datagram has this format:
//!
//! ```text
//! magic (2) | sender u16 | packet counter u48 | random (6) | encrypted packet | tag (16)
//! ```
//!
//! Integers are big-endian. The 16 bytes of the header are the associated data, and its last 12 are the nonce. A key is
//! derived from the cluster key, the session's salt, the sender's id, and the counter's high bits, its *phase*. The salt
//! is a hash of the ring id and of a random value from every member.
//!
//! Within a session, the counter only grows, also across key rotations, so a running daemon repeats no nonce under a
//! key. But a virtual machine that is reverted to a snapshot repeats its counters. Each batch therefore has new random
//! bytes from the kernel, which reseeds its generator after a revert.

use std::fmt::Debug;
use std::ops::Range;

use bytes::{BufMut, BytesMut};
use evensong_proto::ids::{NodeId, RingId};

use super::derived::{DerivedKeys, Tries};
use super::keyring::{Keyring, Role};
use super::{Batch, Engine, Overhead, PacketKey, Path};
use crate::output::{Salt, SessionStep};
use crate::run::Run;
use crate::time::Instant;

/// Starts every datagram of a session. Its first byte is not a valid knet version.
const MAGIC: [u8; 2] = [0xe5, 0x6f];
/// Bytes of the header. With the tag, it must not exceed the least that libknet's format adds with a cipher.
pub const HEADER: usize = 16;
/// Bytes of the nonce, which ends the header.
pub const NONCE: usize = 12;
/// Bytes of the random part, which ends the nonce.
pub const RANDOM: usize = 6;
/// The place of the sender and the counter in the header.
const FIELDS: Range<usize> = MAGIC.len()..HEADER - RANDOM;
/// Bytes of the tag.
pub const TAG: usize = 16;
const COUNTER_BITS: u32 = 48;

/// The AEAD key of one sender and phase.
pub trait SessionKey: Clone + Debug {
    /// A key seals at most 2 to the power of this many packets.
    const PHASE_BITS: u32;

    /// The random part for the nonces of one batch. It must not come from state that a snapshot could restore.
    fn random() -> [u8; RANDOM];

    /// Encrypts `packet` in place and returns its tag.
    fn seal(&self, header: [u8; HEADER], packet: &mut [u8]) -> [u8; TAG];

    /// Decrypts a packet that is followed by its tag, in place. Returns whether it is authentic.
    fn open(&self, header: [u8; HEADER], sealed: &mut [u8]) -> bool;
}

/// Identifies an authentic packet among all that this node has opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Serial {
    /// The number of the session. Each node counts its sessions itself.
    pub(super) session: u32,
    pub(super) sender: NodeId,
    pub(super) counter: u64,
}

/// Seals the packets of one batch. Their nonces are fixed, so sealing a packet twice gives the same datagram.
#[derive(Clone, Debug)]
pub struct Sealer<S> {
    key: S,
    node: NodeId,
    counters: Range<u64>,
    random: [u8; RANDOM],
}

impl<S: SessionKey> Sealer<S> {
    /// The bytes that sealing adds. Packets are sized for libknet's format, which adds no less with any cipher, so they
    /// also fit the MTU when they are sealed with a session key.
    pub const OVERHEAD: Overhead = Overhead { header: HEADER, block: 0, tag: TAG };

    /// The key, and the counters that are reserved for the batch.
    pub fn reservation(&self) -> (&S, Range<u64>) {
        (&self.key, self.counters.clone())
    }

    /// Appends the datagram for packet `index` of the batch.
    #[inline]
    pub fn seal(&self, index: usize, header: &[u8], payload: &[u8], out: &mut BytesMut) {
        let counter = self.counters.start + index as u64;
        assert!(counter < self.counters.end, "the counter must be within the reservation, or a nonce would repeat");
        let fields = u64::from(self.node.0) << COUNTER_BITS | counter;
        let mut own_header = [0; HEADER];
        own_header[..FIELDS.start].copy_from_slice(&MAGIC);
        own_header[FIELDS].copy_from_slice(&fields.to_be_bytes());
        own_header[FIELDS.end..].copy_from_slice(&self.random);

        let start = out.len() + HEADER;
        for part in [&own_header, header, payload] {
            out.extend_from_slice(part);
        }
        let tag = self.key.seal(own_header, &mut out[start..]);
        out.put_slice(&tag);
    }
}

/// The session keys of the current ring. Without a session, all frames are sent in libknet's format.
#[derive(Debug)]
pub struct Session<K: PacketKey> {
    node: NodeId,
    number: u32,
    ring: RingId,
    salt: Salt,
    /// Sorted by node id.
    members: Vec<(NodeId, DerivedKeys<K::Session>)>,
    /// Whether all members can open this node's packets.
    started: bool,
    counter: u64,
    /// The [`Keyring::generation`] from which the members' keys were derived.
    generation: u64,
    tries: Tries,
}

impl<K: PacketKey + PartialEq> Session<K> {
    /// The state of `node` before its first ring.
    pub fn new(node: NodeId) -> Session<K> {
        let (ring, salt, tries) = Default::default();
        Session { node, number: 0, ring, salt, members: Vec::new(), started: false, counter: 0, generation: 0, tries }
    }

    /// Applies a change of session that the node has output. Call it before sending the frames of later outputs.
    pub fn apply(&mut self, step: SessionStep) {
        match step {
            SessionStep::End => (self.members, self.started) = (Vec::new(), false),
            SessionStep::Accept { ring, salts } => {
                let (number, salt) = (self.number.wrapping_add(1), K::digest(&salt_input(ring, &salts)));
                let members = salts.into_iter().map(|(node, _)| (node, DerivedKeys::default())).collect();
                *self = Session { number, ring, salt, members, ..Session::new(self.node) };
            }
            SessionStep::Start => self.started = !self.members.is_empty(),
        }
    }

    /// Whether this node seals the ring's frames with session keys. The result is false while broadcasts also go to a
    /// node outside the ring, because that node must be able to read the frames. Otherwise two busy rings would not
    /// find each other and merge.
    pub fn is_in_use(&mut self, engine: &Engine, keys: &Keyring<K>) -> bool {
        self.started && engine.recipients().all(|node| self.position(node).is_some()) && self.own_key(keys).is_some()
    }

    /// Like [`Engine::send`], and also returns the sealer for the batch. `ring` is the result of
    /// [`ring_of`](crate::wire::frame::ring_of) for the uncompressed frames. If there is no sealer, the caller sends
    /// the batch in libknet's format.
    pub fn send(
        &mut self,
        (engine, keys): (&mut Engine, &Keyring<K>),
        (to, ring): (NodeId, Option<RingId>),
        (frames, compression): (Run, u8),
        now: Instant,
        paths: &mut Vec<Path>,
    ) -> Option<(Batch, Option<Sealer<K::Session>>)> {
        if ring != Some(self.ring) || !self.is_in_use(engine, keys) {
            return Some((engine.send(to, frames, compression, now, paths)?, None));
        }
        let overhead = Sealer::<K::Session>::OVERHEAD;
        let batch = engine.send_with(to, (frames, compression), overhead, now, paths)?;
        let sealer = self.reserve(keys, batch.size(overhead).0 as u64);
        Some((batch, sealer))
    }

    /// Takes `count` consecutive counters of one phase.
    fn reserve(&mut self, keys: &Keyring<K>, count: u64) -> Option<Sealer<K::Session>> {
        let phase = 1 << K::Session::PHASE_BITS;
        if self.counter % phase + count > phase {
            self.counter = self.counter.next_multiple_of(phase);
        }
        let counters = self.counter..self.counter + count;
        let key = self.own_key(keys).filter(|_| count <= phase && counters.end >> COUNTER_BITS == 0)?;
        self.counter = counters.end;
        Some(Sealer { key, node: self.node, counters, random: K::Session::random() })
    }

    fn own_key(&mut self, keys: &Keyring<K>) -> Option<K::Session> {
        self.drop_outdated_keys(keys);
        let own = self.position(self.node)?;
        let phase = self.counter >> K::Session::PHASE_BITS;
        let derive = || keys.active().derive(&self.salt, self.node, phase);
        self.members[own].1.with_key(Role::Active, phase, derive, |key| Some(key.clone()))
    }

    /// Must be called before datagrams are opened. It refills the rate limit that bounds the key derivations which
    /// forged packets can cause.
    #[inline]
    pub fn on_reception(&mut self, now: Instant) {
        self.tries.refill(now);
    }

    /// Opens a datagram and appends its packet to `out`. Returns the packet's range there, the role of the key that
    /// opened it, and its serial.
    #[inline]
    pub(super) fn open(
        &mut self,
        keys: &Keyring<K>,
        datagram: &[u8],
        out: &mut BytesMut,
    ) -> Option<(Range<usize>, Role, Serial)> {
        self.drop_outdated_keys(keys);
        let (&header, sealed) = datagram.split_first_chunk::<HEADER>().filter(|(_, sealed)| sealed.len() > TAG)?;
        let fields = u64::from_be_bytes(*header[FIELDS].first_chunk()?);
        let (sender, counter) = (NodeId((fields >> COUNTER_BITS) as u32), fields % (1 << COUNTER_BITS));
        let (at, start, phase) = (self.position(sender)?, out.len(), counter >> K::Session::PHASE_BITS);
        let derived = &mut self.members[at].1;
        if !derived.admits(phase, &mut self.tries) {
            return None;
        }
        let role = Role::ALL.into_iter().find(|role| {
            let open = |key: &K::Session| {
                out.extend_from_slice(sealed);
                let is_authentic = key.open(header, &mut out[start..]);
                out.truncate(if is_authentic { out.len() - TAG } else { start });
                is_authentic.then_some(())
            };
            let derive = |key: &K| key.derive(&self.salt, sender, phase);
            keys.get(*role).and_then(|key| derived.with_key(*role, phase, || derive(key), open)).is_some()
        })?;
        Some((start..out.len(), role, Serial { session: self.number, sender, counter }))
    }

    /// Drops the derived keys when the cluster's keys have changed.
    #[inline]
    fn drop_outdated_keys(&mut self, keys: &Keyring<K>) {
        if std::mem::replace(&mut self.generation, keys.generation()) != keys.generation() {
            self.members.iter_mut().for_each(|(_, keys)| keys.clear());
        }
    }

    fn position(&self, node: NodeId) -> Option<usize> {
        self.members.binary_search_by_key(&node, |(member, _)| *member).ok()
    }
}

/// The input to the hash that gives a session's salt: the ring id, and each member's id and random value, in
/// ascending order of the ids. All numbers are big-endian. The daemon's hash is SHA-256.
fn salt_input(ring: RingId, salts: &[(NodeId, Salt)]) -> Vec<u8> {
    let mut bytes = [&ring.rep.0.to_be_bytes()[..], &ring.seq.to_be_bytes()].concat();
    for (node, salt) in salts {
        bytes.extend(node.0.to_be_bytes().iter().chain(salt));
    }
    bytes
}

/// Whether a datagram starts with [`MAGIC`]. A datagram in libknet's format starts with a random IV, so one in 65,536
/// of those matches too.
#[inline]
pub(super) fn has_session_magic(datagram: &[u8]) -> bool {
    datagram.starts_with(&MAGIC)
}
