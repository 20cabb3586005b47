//! Key selection. No datagram names its key, so the accepted keys are tried in turn.

use std::ops::Range;

use bytes::BytesMut;
use evensong_proto::ids::NodeId;

use super::keyring::{Keyring, Role};
use super::PacketKey;

/// The contents of a datagram.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OpenedPacket<'a> {
    /// The packet.
    pub bytes: &'a [u8],
    /// It opened with the key that is loaded but not yet active. Clear text opens anything, so this shows that the
    /// sender has switched only if the engine accepts the packet.
    pub has_next_key: bool,
}

/// The range of a packet in the buffer, and the key that opened it.
type Located = (Range<usize>, Role);

/// Opens batches of datagrams, and holds the packets of the last one.
#[derive(Debug)]
pub struct Opener<K: PacketKey> {
    buffer: BytesMut,
    results: Vec<Result<Located, K::Error>>,
}

impl<K: PacketKey> Default for Opener<K> {
    fn default() -> Self {
        Opener { buffer: BytesMut::new(), results: Vec::new() }
    }
}

impl<K: PacketKey + PartialEq> Opener<K> {
    /// Opens datagrams of `stride` bytes each. The first key gets the whole batch, and the others only what has failed
    /// so far. Clear text is tried last, because it never fails. An error is that of the first key.
    pub fn open(&mut self, keys: &mut Keyring<K>, sender: Option<NodeId>, datagrams: &[u8], stride: usize) {
        let Opener { buffer, results } = self;
        buffer.clear();
        results.clear();
        for clear in [false, true] {
            for role in [Role::Active, Role::Next, Role::Previous] {
                let Some(key) = keys.get_mut(role).filter(|key| key.is_clear() == clear) else { continue };
                if results.is_empty() {
                    key.open(sender, datagrams, stride, buffer, |result| results.push(result.map(|at| (at, role))));
                    continue;
                }
                for (datagram, failed) in datagrams.chunks(stride).zip(&mut *results).filter(|(_, old)| old.is_err()) {
                    key.open(sender, datagram, stride, buffer, |result| {
                        if let Ok(at) = result {
                            *failed = Ok((at, role));
                        }
                    });
                }
            }
        }
        debug_assert_eq!(results.len(), datagrams.chunks(stride).len(), "one result for each datagram");
    }

    /// The packet or error of each datagram, in order.
    pub fn packets(&self) -> impl Iterator<Item = Result<OpenedPacket<'_>, K::Error>> {
        let packet = |(at, role)| OpenedPacket { bytes: &self.buffer[at], has_next_key: role == Role::Next };
        self.results.iter().map(move |result| result.clone().map(packet))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::knet::Overhead;
    use crate::output::CryptoPhase;
    use crate::time::{Instant, Span};

    const SENDER: Option<NodeId> = Some(NodeId(7));
    const CLEAR: u8 = b'-';

    /// Seals by putting its letter in front.
    #[derive(Debug, PartialEq)]
    struct Letter(u8);

    impl PacketKey for Letter {
        type Error = char;

        fn overhead(&self) -> Overhead {
            Overhead { header: usize::from(self.0 != CLEAR), ..Overhead::NONE }
        }

        fn seal(&self, packets: impl IntoIterator<Item = (impl AsRef<[u8]>, impl AsRef<[u8]>)>, out: &mut BytesMut) {
            for (header, payload) in packets {
                out.extend([&[self.0][..self.overhead().header], header.as_ref(), payload.as_ref()].concat());
            }
        }

        fn open(
            &mut self,
            sender: Option<NodeId>,
            datagrams: &[u8],
            stride: usize,
            out: &mut BytesMut,
            mut report: impl FnMut(Result<Range<usize>, char>),
        ) {
            assert_eq!(sender, SENDER);
            for datagram in datagrams.chunks(stride) {
                let (start, packet) = (out.len(), datagram.strip_prefix(&[self.0][..self.overhead().header]));
                out.extend_from_slice(packet.unwrap_or_default());
                report(packet.map(|_| start..out.len()).ok_or(self.0.into()));
            }
        }
    }

    /// Opens one datagram each of the keys `a` to `d`. `+` marks the next key, and `!` precedes an error.
    fn open(keys: &mut Keyring<Letter>) -> String {
        let (mut datagrams, mut opener) = (BytesMut::new(), Opener::default());
        (0..4).for_each(|n| Letter(b'a' + n).seal([([b'1' + n], [])], &mut datagrams));
        opener.open(keys, SENDER, &datagrams, 2);
        let words = opener.packets().map(|result| match result {
            Ok(packet) => format!("{}{}", packet.bytes.escape_ascii(), if packet.has_next_key { "+" } else { "" }),
            Err(key) => format!("!{key}"),
        });
        words.collect::<Vec<_>>().join(" ")
    }

    fn rotating([previous, active, next]: [u8; 3]) -> Keyring<Letter> {
        let mut keys = Keyring::new(Letter(previous));
        assert!(keys.load(Letter(active), Instant(0)));
        keys.confirm(CryptoPhase::Loaded, Instant(0));
        assert!(keys.tick(Span(1), Instant(0)).is_some() && keys.load(Letter(next), Instant(0)));
        keys
    }

    #[test]
    fn a_datagram_opens_only_with_an_accepted_key() {
        assert_eq!(open(&mut Keyring::new(Letter(b'b'))), "!b 2 !b !b");
        assert_eq!(open(&mut rotating(*b"abc")), "1 2 3+ !b");
    }

    #[test]
    fn clear_text_is_tried_last() {
        assert_eq!(open(&mut rotating(*b"a-c")), "1 b2 3+ d4");
        assert_eq!(open(&mut rotating(*b"ab-")), "1 2 c3+ d4+");
    }
}
