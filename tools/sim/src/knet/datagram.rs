//! A knet packet in transit. The network carries only bytes, so a prefix stands in for the IP and UDP headers.

use bytes::Bytes;
use evensong_core::knet::Overhead;

/// The sending host (two bytes), the link, and the length of the padding that stands for the overhead.
const PREFIX: usize = 4;

/// The prefix, the packet and the padding.
#[derive(Clone, Debug)]
pub(crate) struct Datagram(pub Bytes);

impl Datagram {
    pub fn new(from: usize, link: u8, header: &[u8], payload: &[u8], overhead: Overhead) -> Datagram {
        let plain = header.len() + payload.len();
        let sealed = overhead.sealed_len(plain);
        let mut bytes = Vec::with_capacity(PREFIX + sealed);
        bytes.extend([(from >> 8) as u8, from as u8, link, (sealed - plain) as u8]);
        bytes.extend_from_slice(header);
        bytes.extend_from_slice(payload);
        bytes.resize(PREFIX + sealed, 0);
        Datagram(bytes.into())
    }

    pub fn sender(&self) -> usize {
        u16::from_be_bytes([self.0[0], self.0[1]]).into()
    }

    pub fn link(&self) -> usize {
        self.0[2].into()
    }

    pub fn packet(&self) -> &[u8] {
        &self.0[PREFIX..self.0.len() - usize::from(self.0[3])]
    }

    /// Bytes of the IP packet.
    pub fn size(&self, ipv6: bool) -> u32 {
        (self.0.len() - PREFIX) as u32 + if ipv6 { 48 } else { 28 }
    }
}
