//! The interface to the cryptography that the daemon supplies, and the size overhead of encryption.
//!
//! To *seal* a packet is to encrypt and authenticate it, and to *open* a datagram is the reverse.

use std::ops::Range;

use bytes::BytesMut;
use evensong_proto::ids::NodeId;

use super::session::SessionKey;
use super::wire::HEADER_MAX;
use crate::output::Salt;

/// A key with its algorithms. Clear text is modelled as a key that adds no overhead and opens every datagram.
///
/// Both directions work on batches, so that an implementation can interleave packets and select its algorithm once.
pub trait PacketKey {
    /// Why a datagram did not open.
    type Error: Copy;
    /// The type of the per-ring [session](super::session) keys that are derived from this key.
    type Session: SessionKey;

    /// What sealing adds to a packet.
    fn overhead(&self) -> Overhead;

    /// Appends one datagram of [`Overhead::sealed_len`] bytes for each `(header, payload)`. The daemon's sender threads
    /// call this concurrently, and may seal a packet twice.
    fn seal(&self, packets: impl IntoIterator<Item = (impl AsRef<[u8]>, impl AsRef<[u8]>)>, out: &mut BytesMut);

    /// Opens datagrams of `stride` bytes each, of which the last may be shorter. For each, in order, it appends the
    /// packet to `out` and reports its range there, or reports an error and appends nothing.
    fn open(
        &self,
        datagrams: &[u8],
        stride: usize,
        out: &mut BytesMut,
        report: impl FnMut(Result<Range<usize>, Self::Error>),
    );

    /// A collision-resistant hash. It computes a session's salt from the ring id and the members' random values.
    fn digest(bytes: &[u8]) -> Salt;

    /// The session key of one sender for one range of packet counters (`phase`); `None` if this key has no cipher.
    fn derive(&self, salt: &Salt, node: NodeId, phase: u64) -> Option<Self::Session>;

    /// Whether packets are left unchanged.
    fn is_clear(&self) -> bool {
        self.overhead() == Overhead::NONE
    }
}

/// The bytes that sealing adds to a packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Overhead {
    /// Bytes in front of the packet, such as an IV.
    pub header: usize,
    /// The cipher's block size, or 0 if there is no padding. Padding adds 1 to `block` bytes, so that the packet's
    /// length becomes a multiple of `block`.
    pub block: usize,
    /// Bytes of the authentication tag.
    pub tag: usize,
}

impl Overhead {
    /// Clear text.
    pub const NONE: Overhead = Overhead::hmac(0);

    /// An HMAC of `tag` bytes.
    pub const fn hmac(tag: usize) -> Overhead {
        Overhead { header: 0, block: 0, tag }
    }

    /// AES-CBC and an HMAC of `tag` bytes.
    pub const fn cbc_hmac(tag: usize) -> Overhead {
        Overhead { header: 16, block: 16, tag }
    }

    /// Bytes of the datagram for a packet of `plain` bytes.
    #[inline]
    pub fn sealed_len(self, plain: usize) -> usize {
        self.header + plain + self.padding(plain) + self.tag
    }

    /// Bytes of padding for a packet of `plain` bytes.
    #[inline]
    pub fn padding(self, plain: usize) -> usize {
        plain.checked_rem(self.block).map_or(0, |partial| self.block - partial)
    }

    /// The largest payload of a packet at this IP MTU. As in libknet, space for the largest knet header is reserved.
    pub fn data_mtu(self, ip_mtu: u32, ipv6: bool) -> u32 {
        // The IP and UDP headers take 48 bytes with IPv6, and 28 with IPv4.
        let body = (ip_mtu as usize).saturating_sub(if ipv6 { 48 } else { 28 } + self.header + self.tag);
        let plain = body.checked_rem(self.block).map_or(body, |partial| (body - partial).saturating_sub(1));
        plain.saturating_sub(HEADER_MAX) as u32
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_data_mtu_is_the_largest_payload_that_fits() {
        let unpadded = Overhead { header: 13, block: 0, tag: 16 };
        for overhead in [Overhead::NONE, Overhead::hmac(20), Overhead::cbc_hmac(20), Overhead::cbc_hmac(64), unpadded] {
            for mtu in 1280..=1500 {
                let (largest, udp) = (overhead.data_mtu(mtu, true) as usize + HEADER_MAX, mtu as usize - 48);
                assert!(overhead.sealed_len(largest) <= udp && overhead.sealed_len(largest + 1) > udp);
            }
            assert_eq!(overhead.data_mtu(0, false), 0);
        }
    }
}
