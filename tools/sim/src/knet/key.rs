//! Simulated knet keys, without cryptography. Sealing a packet adds as many bytes as real encryption does, and a key
//! opens only the packets that it sealed.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::Range;

use bytes::{BufMut, BytesMut};
use evensong_core::knet::session::{SessionKey, HEADER, RANDOM, TAG};
use evensong_core::knet::{Overhead, PacketKey, Rejected};
use evensong_core::output::Salt;
use evensong_proto::ids::NodeId;

/// A cluster key. The bytes that sealing adds all precede the packet: a marker, the number of added bytes, the key's
/// id, and zeros. The marker is not a valid knet version, so a node that accepts clear text rejects a sealed packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SimKey {
    id: u32,
    overhead: Overhead,
}

impl SimKey {
    /// Creates a key. All keys without overhead stand for clear text and are equal, whatever their `id`.
    pub fn new(id: u32, overhead: Overhead) -> SimKey {
        SimKey { id: if overhead == Overhead::NONE { 0 } else { id }, overhead }
    }

    fn label(&self, added: u8) -> [u8; 6] {
        let [a, b, c, d] = self.id.to_be_bytes();
        [0xff, added, a, b, c, d]
    }

    /// Returns the packet inside a datagram, whichever key sealed it.
    pub(super) fn peek(datagram: &[u8]) -> &[u8] {
        match datagram {
            [0xff, added, ..] => &datagram[usize::from(*added)..],
            _ => datagram,
        }
    }
}

/// A session key, represented by the inputs of its derivation. Packets stay readable, and the tag is a hash of these
/// inputs and the header.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SimSessionKey {
    /// The id of the cluster key.
    pub cluster_key: u32,
    /// The session's salt.
    pub salt: Salt,
    /// The sender.
    pub node: NodeId,
    /// The bits of the sender's nonce counter above `PHASE_BITS`. Each value has its own key.
    pub phase: u64,
}

impl SessionKey for SimSessionKey {
    /// Small enough that a run derives many successive keys.
    const PHASE_BITS: u32 = 8;

    /// No simulated host is reverted, so the counters alone must keep the nonces apart.
    fn random() -> [u8; RANDOM] {
        [0; RANDOM]
    }

    fn seal(&self, header: [u8; HEADER], _: &mut [u8]) -> [u8; TAG] {
        let mut hasher = DefaultHasher::new();
        (self, header).hash(&mut hasher);
        u128::from(hasher.finish()).to_be_bytes()
    }

    fn open(&self, header: [u8; HEADER], sealed: &mut [u8]) -> bool {
        sealed.ends_with(&self.seal(header, &mut []))
    }
}

impl PacketKey for SimKey {
    type Error = Rejected;
    type Session = SimSessionKey;

    fn digest(bytes: &[u8]) -> Salt {
        let (mut hasher, mut salt) = (DefaultHasher::new(), Salt::default());
        bytes.hash(&mut hasher);
        salt[..8].copy_from_slice(&hasher.finish().to_be_bytes());
        salt
    }

    fn derive(&self, salt: &Salt, node: NodeId, phase: u64) -> Option<SimSessionKey> {
        (self.overhead.header > 0).then_some(SimSessionKey { cluster_key: self.id, salt: *salt, node, phase })
    }

    fn overhead(&self) -> Overhead {
        self.overhead
    }

    fn seal(&self, packets: impl IntoIterator<Item = (impl AsRef<[u8]>, impl AsRef<[u8]>)>, out: &mut BytesMut) {
        for (header, payload) in packets {
            let plain = header.as_ref().len() + payload.as_ref().len();
            let added = self.overhead.sealed_len(plain) - plain;
            if added > 0 {
                let label = self.label(added as u8);
                out.extend_from_slice(&label);
                out.put_bytes(0, added - label.len());
            }
            out.extend_from_slice(header.as_ref());
            out.extend_from_slice(payload.as_ref());
        }
    }

    fn open(
        &self,
        datagrams: &[u8],
        stride: usize,
        out: &mut BytesMut,
        mut report: impl FnMut(Result<Range<usize>, Rejected>),
    ) {
        for datagram in datagrams.chunks(stride) {
            let packet = if self.is_clear() { datagram } else { SimKey::peek(datagram) };
            if self.is_clear() || datagram.starts_with(&self.label((datagram.len() - packet.len()) as u8)) {
                out.extend_from_slice(packet);
                report(Ok(out.len() - packet.len()..out.len()));
            } else {
                report(Err(Rejected::Format));
            }
        }
    }
}
