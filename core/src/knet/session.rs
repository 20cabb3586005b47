//! Authenticated encryption of one ring's frames, with a key for each sender (docs/KNET.md).
//!
//! ```text
//! magic (4) | sender u16 | packet counter u48 | encrypted packet | tag (16)
//! ```
//!
//! Integers are big-endian. The first 12 bytes are both the nonce and the associated data. A key is derived from the
//! cluster key, the sender's salt and id, and the counter's high bits. A salt serves one ring, and the counter only grows,
//! also across key rotations, so no nonce repeats under a key.

use std::fmt::Debug;
use std::ops::Range;

use bytes::{BufMut, BytesMut};
use evensong_proto::ids::{NodeId, RingId};

use super::keyring::{Keyring, Role};
use super::{Batch, Engine, Overhead, PacketKey, Path};
use crate::output::{Salt, SessionStep};
use crate::run::Run;
use crate::time::Instant;

/// Starts every datagram of a session. Its first byte is no knet version.
const MAGIC: [u8; 4] = [0xe5, 0x6e, 0xc3, 0x01];
/// Bytes of the header.
pub const NONCE: usize = 12;
/// Bytes of the tag.
pub const TAG: usize = 16;
const COUNTER_BITS: u32 = 48;
/// Keys kept for one sender: two phases, during a key rotation.
const KEYS_MAX: usize = 4;

/// The AEAD key of one sender and phase.
pub trait SessionKey: Clone + Debug {
    /// A key seals at most 2 to the power of this many packets.
    const PHASE_BITS: u32;

    /// Encrypts `packet` in place and returns its tag.
    fn seal(&self, nonce: [u8; NONCE], packet: &mut [u8]) -> [u8; TAG];

    /// Decrypts a packet that is followed by its tag, in place. Returns whether it is authentic.
    fn open(&self, nonce: [u8; NONCE], sealed: &mut [u8]) -> bool;
}

/// Identifies an authentic packet among all that this node has opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Serial {
    /// Counts this node's sessions.
    pub(super) session: u32,
    pub(super) sender: NodeId,
    pub(super) counter: u64,
}

/// Seals the packets of one batch. Their counters are fixed, so sealing a packet twice gives the same datagram.
#[derive(Clone, Debug)]
pub struct Sealer<S> {
    key: S,
    node: NodeId,
    counters: Range<u64>,
}

impl<S: SessionKey> Sealer<S> {
    /// What sealing adds. It is less than any envelope with a cipher, so both fit the same MTU.
    pub const OVERHEAD: Overhead = Overhead { header: NONCE, block: 0, tag: TAG };

    /// The key, and the counters that are reserved for the batch.
    pub fn reservation(&self) -> (&S, Range<u64>) {
        (&self.key, self.counters.clone())
    }

    /// Appends the datagram for packet `index` of the batch.
    #[inline]
    pub fn seal(&self, index: usize, header: &[u8], payload: &[u8], out: &mut BytesMut) {
        let counter = self.counters.start + index as u64;
        assert!(counter < self.counters.end, "a counter outside the reservation would repeat a nonce");
        let mut nonce = [0; NONCE];
        nonce[..MAGIC.len()].copy_from_slice(&MAGIC);
        nonce[MAGIC.len()..].copy_from_slice(&(u64::from(self.node.0) << COUNTER_BITS | counter).to_be_bytes());
        let start = out.len() + NONCE;
        [&nonce, header, payload].into_iter().for_each(|part| out.extend_from_slice(part));
        let tag = self.key.seal(nonce, &mut out[start..]);
        out.put_slice(&tag);
    }
}

/// A member's salt, and the keys derived from it that have been used.
#[derive(Debug)]
struct Member<S> {
    node: NodeId,
    salt: Salt,
    keys: Vec<((Role, u64), S)>,
}

impl<S: SessionKey> Member<S> {
    /// Calls `apply` with a key. A new key is kept only if that succeeds, so forged packets displace none.
    #[inline]
    fn with_key<K: PacketKey<Session = S>, T>(
        &mut self,
        (cluster_key, role): (&K, Role),
        counter: u64,
        apply: impl FnOnce(&S) -> Option<T>,
    ) -> Option<T> {
        let phase = counter >> S::PHASE_BITS;
        if let Some((_, key)) = self.keys.iter().find(|(id, _)| *id == (role, phase)) {
            return apply(key);
        }
        let key = cluster_key.derive(&self.salt, self.node, phase)?;
        let result = apply(&key)?;
        self.keys.truncate(KEYS_MAX - 1);
        self.keys.insert(0, ((role, phase), key));
        Some(result)
    }
}

/// The keys of the current ring. Without any, all frames keep knet's envelope.
#[derive(Debug)]
pub struct Session<K: PacketKey> {
    node: NodeId,
    number: u32,
    ring: RingId,
    /// Sorted by node id.
    members: Vec<Member<K::Session>>,
    /// All members can open this node's packets.
    started: bool,
    counter: u64,
    /// The state of the keyring that the members' keys were derived from.
    generation: u64,
}

impl<K: PacketKey + PartialEq> Session<K> {
    /// The state of `node` before its first ring.
    pub fn new(node: NodeId) -> Session<K> {
        let ring = RingId::default();
        Session { node, number: 0, ring, members: Vec::new(), started: false, counter: 0, generation: 0 }
    }

    /// Takes a step of the node, before the frames that follow it are sent.
    pub fn apply(&mut self, step: SessionStep) {
        match step {
            SessionStep::End => (self.members, self.started) = (Vec::new(), false),
            SessionStep::Accept { ring, salts } => {
                let members = salts.into_iter().map(|(node, salt)| Member { node, salt, keys: Vec::new() }).collect();
                *self = Session { number: self.number.wrapping_add(1), ring, members, ..Session::new(self.node) };
            }
            SessionStep::Start => self.started = !self.members.is_empty(),
        }
    }

    /// Whether frames for all peers are sealed with session keys. A reachable node outside the ring must be able to read
    /// them, or two busy rings would not find each other.
    pub fn is_in_use(&mut self, engine: &Engine, keys: &Keyring<K>) -> bool {
        self.started && engine.recipients().all(|node| self.position(node).is_some()) && self.own_key(keys).is_some()
    }

    /// [`Engine::send`] for frames of `ring`, as [`ring_of`](crate::wire::frame::ring_of) finds it before compression.
    /// Without a sealer, the batch takes the envelope.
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
        Some(Sealer { key, node: self.node, counters })
    }

    fn own_key(&mut self, keys: &Keyring<K>) -> Option<K::Session> {
        self.follow(keys);
        let own = self.position(self.node)?;
        self.members[own].with_key((keys.active(), Role::Active), self.counter, |key| Some(key.clone()))
    }

    /// Appends the packet of a datagram to `out`. Returns its range there, and the key that opened it.
    #[inline]
    pub(super) fn open(
        &mut self,
        keys: &Keyring<K>,
        datagram: &[u8],
        out: &mut BytesMut,
    ) -> Option<(Range<usize>, Role, Serial)> {
        self.follow(keys);
        let (&nonce, sealed) = datagram.split_first_chunk::<NONCE>().filter(|(_, sealed)| sealed.len() > TAG)?;
        let fields = u64::from_be_bytes(*nonce.last_chunk()?);
        let (sender, counter) = (NodeId((fields >> COUNTER_BITS) as u32), fields % (1 << COUNTER_BITS));
        let (at, start) = (self.position(sender)?, out.len());
        let role = Role::ALL.into_iter().find(|role| {
            let open = |key: &K::Session| {
                out.extend_from_slice(sealed);
                let is_authentic = key.open(nonce, &mut out[start..]);
                out.truncate(if is_authentic { out.len() - TAG } else { start });
                is_authentic.then_some(())
            };
            keys.get(*role).and_then(|key| self.members[at].with_key((key, *role), counter, open)).is_some()
        })?;
        Some((start..out.len(), role, Serial { session: self.number, sender, counter }))
    }

    /// Drops the derived keys when the cluster's keys have changed.
    #[inline]
    fn follow(&mut self, keys: &Keyring<K>) {
        if std::mem::replace(&mut self.generation, keys.generation()) != keys.generation() {
            self.members.iter_mut().for_each(|member| member.keys.clear());
        }
    }

    fn position(&self, node: NodeId) -> Option<usize> {
        self.members.binary_search_by_key(&node, |member| member.node).ok()
    }
}

/// Whether a datagram looks like one of a session. One random IV in four billion does too.
#[inline]
pub(super) fn is_marked(datagram: &[u8]) -> bool {
    datagram.starts_with(&MAGIC)
}
