//! Decrypts and authenticates ("opens") received datagrams. A datagram does not name its key, and several keys are
//! accepted during a key rotation, so they are tried in turn.

use std::ops::Range;

use bytes::BytesMut;

use super::keyring::{Keyring, Role};
use super::session::{has_session_magic, Serial, Session};
use super::PacketKey;

/// How a packet was encrypted, which determines whether a replay can be detected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protection {
    /// It came in libknet's encryption format (the envelope) or as clear text, and may be a replay.
    Envelope,
    /// It was sealed with a [session](super::session) key of the current ring.
    Session(Serial),
    /// The datagram has the session format but did not open, usually because it belongs to another ring or is forged.
    /// The packet is empty.
    Stale,
}

/// The contents of a datagram.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OpenedPacket<'a> {
    /// The packet.
    pub bytes: &'a [u8],
    /// Whether the datagram was opened with the next key, which is loaded but not yet active. That shows that the
    /// sender has switched keys, but only if the engine also accepts the packet. The reason is that the next "key" may
    /// stand for no encryption (clear text), and such a key opens every datagram.
    pub has_next_key: bool,
    /// How it was sealed.
    pub protection: Protection,
}

impl OpenedPacket<'_> {
    /// A packet that arrived in libknet's format with the active key.
    pub fn new(bytes: &[u8]) -> OpenedPacket<'_> {
        OpenedPacket { bytes, has_next_key: false, protection: Protection::Envelope }
    }
}

/// The range of a packet in the buffer, the role of the key that opened it, and how it was encrypted.
type Located = (Range<usize>, Role, Protection);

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
    /// Opens datagrams of `stride` bytes each, of which the last may be shorter.
    pub fn open(&mut self, keys: &Keyring<K>, session: &mut Session<K>, datagrams: &[u8], stride: usize) {
        self.buffer.clear();
        self.results.clear();
        if !datagrams.chunks(stride).any(has_session_magic) {
            return self.open_envelopes(keys, &[false, true], datagrams, stride);
        }
        for datagram in datagrams.chunks(stride) {
            if !has_session_magic(datagram) {
                self.open_envelopes(keys, &[false, true], datagram, stride);
                continue;
            }
            match session.open(keys, datagram, &mut self.buffer) {
                Some((at, role, serial)) => self.results.push(Ok((at, role, Protection::Session(serial)))),
                None => {
                    // The random IV of a datagram in libknet's format may look like the start of a session datagram.
                    let index = self.results.len();
                    self.open_envelopes(keys, &[false], datagram, stride);
                    let result = self.results.drain(index..).find(Result::is_ok);
                    self.results.push(result.unwrap_or(Ok((0..0, Role::Active, Protection::Stale))));
                }
            }
        }
    }

    /// Opens datagrams in libknet's format. The first key is tried on the whole batch, and each further key on the
    /// datagrams that have failed so far. `passes` lists the kinds of key to try: false stands for the real keys, and
    /// true for clear text, which must come last because it never fails. If all keys fail, the first key's error is
    /// kept.
    fn open_envelopes(&mut self, keys: &Keyring<K>, passes: &[bool], datagrams: &[u8], stride: usize) {
        let Opener { buffer, results } = self;
        let first = results.len();
        for (clear, role) in passes.iter().flat_map(|clear| Role::ALL.map(|role| (*clear, role))) {
            let Some(key) = keys.get(role).filter(|key| key.is_clear() == clear) else { continue };
            let locate = |at| (at, role, Protection::Envelope);
            if results.len() == first {
                key.open(datagrams, stride, buffer, |result| results.push(result.map(locate)));
                continue;
            }
            for (datagram, failed) in
                datagrams.chunks(stride).zip(&mut results[first..]).filter(|(_, old)| old.is_err())
            {
                key.open(datagram, stride, buffer, |result| {
                    if let Ok(at) = result {
                        *failed = Ok(locate(at));
                    }
                });
            }
        }
    }

    /// The packet or error of each datagram, in order.
    pub fn packets(&self) -> impl Iterator<Item = Result<OpenedPacket<'_>, K::Error>> {
        let packet = |(at, role, protection)| OpenedPacket {
            bytes: &self.buffer[at],
            has_next_key: role == Role::Next,
            protection,
        };
        self.results.iter().map(move |result| result.clone().map(packet))
    }
}

#[cfg(test)]
mod tests {
    use evensong_proto::ids::NodeId;

    use super::*;
    use crate::knet::session::{SessionKey, HEADER, RANDOM, TAG};
    use crate::knet::Overhead;
    use crate::output::{CryptoPhase, Salt};
    use crate::time::{Instant, Span};

    const CLEAR: u8 = b'-';

    /// A fake key that seals a packet by prepending its letter.
    #[derive(Debug, PartialEq)]
    struct Letter(u8);

    #[derive(Clone, Debug)]
    enum NoCipher {}

    impl SessionKey for NoCipher {
        const PHASE_BITS: u32 = 0;

        fn random() -> [u8; RANDOM] {
            [0; RANDOM]
        }

        fn seal(&self, _: [u8; HEADER], _: &mut [u8]) -> [u8; TAG] {
            match *self {}
        }

        fn open(&self, _: [u8; HEADER], _: &mut [u8]) -> bool {
            match *self {}
        }
    }

    impl PacketKey for Letter {
        type Error = char;
        type Session = NoCipher;

        fn digest(_: &[u8]) -> Salt {
            Salt::default()
        }

        fn derive(&self, _: &Salt, _: NodeId, _: u64) -> Option<NoCipher> {
            None
        }

        fn overhead(&self) -> Overhead {
            Overhead { header: usize::from(self.0 != CLEAR), ..Overhead::NONE }
        }

        fn seal(&self, packets: impl IntoIterator<Item = (impl AsRef<[u8]>, impl AsRef<[u8]>)>, out: &mut BytesMut) {
            for (header, payload) in packets {
                out.extend([&[self.0][..self.overhead().header], header.as_ref(), payload.as_ref()].concat());
            }
        }

        fn open(
            &self,
            datagrams: &[u8],
            stride: usize,
            out: &mut BytesMut,
            mut report: impl FnMut(Result<Range<usize>, char>),
        ) {
            for datagram in datagrams.chunks(stride) {
                let (start, packet) = (out.len(), datagram.strip_prefix(&[self.0][..self.overhead().header]));
                out.extend_from_slice(packet.unwrap_or_default());
                report(packet.map(|_| start..out.len()).ok_or(self.0.into()));
            }
        }
    }

    /// Opens the packets `1` to `4`, sealed with the keys `a` to `d`. In the result, `+` marks a packet that was opened
    /// with the next key. `!` marks an error, and is followed by the key that was tried first.
    fn open(keys: &Keyring<Letter>) -> String {
        let (mut datagrams, mut opener) = (BytesMut::new(), Opener::default());
        (0..4).for_each(|n| Letter(b'a' + n).seal([([b'1' + n], [])], &mut datagrams));
        opener.open(keys, &mut Session::new(NodeId(1)), &datagrams, 2);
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
        assert_eq!(open(&Keyring::new(Letter(b'b'))), "!b 2 !b !b");
        assert_eq!(open(&rotating(*b"abc")), "1 2 3+ !b");
    }

    #[test]
    fn clear_text_is_tried_last() {
        assert_eq!(open(&rotating(*b"a-c")), "1 b2 3+ d4");
        assert_eq!(open(&rotating(*b"ab-")), "1 2 c3+ d4+");
    }
}
