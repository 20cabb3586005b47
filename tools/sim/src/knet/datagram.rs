//! A knet packet in transit. The network carries only bytes, so a prefix stands in for the IP and UDP headers.

use bytes::{Bytes, BytesMut};
use evensong_core::knet::PacketKey;

use super::SimKey;

/// The sending host and the link, two bytes each.
const PREFIX: usize = 4;

/// The prefix and the sealed packet.
#[derive(Clone, Debug)]
pub(crate) struct Datagram(pub Bytes);

impl Datagram {
    pub fn new(from: usize, link: u8, header: &[u8], payload: &[u8], key: &SimKey) -> Datagram {
        let size = key.overhead().sealed_len(header.len() + payload.len());
        Datagram::with(from, link, size, |bytes| key.seal([(header, payload)], bytes))
    }

    /// `seal` appends up to `size` bytes.
    pub fn with(from: usize, link: u8, size: usize, seal: impl FnOnce(&mut BytesMut)) -> Datagram {
        let mut bytes = BytesMut::with_capacity(PREFIX + size);
        bytes.extend_from_slice(&[(from >> 8) as u8, from as u8, 0, link]);
        seal(&mut bytes);
        Datagram(bytes.freeze())
    }

    pub fn sender(&self) -> usize {
        u16::from_be_bytes([self.0[0], self.0[1]]).into()
    }

    pub fn link(&self) -> usize {
        self.0[3].into()
    }

    /// The UDP payload.
    pub fn sealed(&self) -> &[u8] {
        &self.0[PREFIX..]
    }

    /// The size of the IP packet. The IP and UDP headers take 48 bytes with IPv6, and 28 with IPv4.
    pub fn size(&self, ipv6: bool) -> u32 {
        self.sealed().len() as u32 + if ipv6 { 48 } else { 28 }
    }
}
