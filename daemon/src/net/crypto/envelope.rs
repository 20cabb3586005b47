//! Seals (encrypts and authenticates) and opens (verifies and decrypts) packets with one key, in knet's standard
//! format. That format is called the envelope here; the parent module describes it.

use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use bytes::{BufMut, BytesMut};
use evensong_core::knet::{Overhead, PacketKey};
use evensong_core::output::Salt;
use evensong_proto::ids::NodeId;
use sha2::{Digest, Sha256};

use super::cbc::LANES;
use super::mac::{self, Authenticator};
use super::mode::{Mode, BLOCK};
use super::random::BatchIvs;
use super::{schedule, CryptoConfig, GcmKey};

/// How much stack is wiped after key setup, which leaves copies of the key schedule there.
const SETUP_STACK: usize = 32 << 10;
/// The ciphers and hashes copy their keys into this much stack while they process a batch.
const BATCH_STACK: usize = 8 << 10;

/// Why a datagram was rejected. Displays as the likely cause and its remedy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OpenError {
    /// The datagram is a clear-text knet packet, but this node requires encryption.
    #[error("the packet is not encrypted; set the same crypto_cipher and crypto_hash (or secauth) on every node")]
    ClearText,
    /// The HMAC does not match.
    #[error("authentication failed; use the same key and crypto_hash on every node")]
    Authentication,
    /// The HMAC matches, but the content is not a knet packet.
    #[error("the packet is authentic but cannot be decrypted; set the same crypto_cipher on every node")]
    Cipher,
}

/// A key for sealing and opening packets in the envelope format, or the absence of a key, which means clear text.
/// Clones share the key schedule.
#[derive(Clone)]
pub struct EnvelopeKey(Option<Arc<Envelope>>);

impl EnvelopeKey {
    /// Sets up the key; `None` means clear text.
    pub fn new(config: Option<&CryptoConfig>) -> EnvelopeKey {
        let key = EnvelopeKey(config.map(Envelope::new));
        zeroize::zeroize_stack::<SETUP_STACK>();
        key
    }

    /// The algorithms and key material; `None` for clear text.
    pub fn config(&self) -> Option<&CryptoConfig> {
        self.envelope().map(|envelope| &envelope.config)
    }

    pub(super) fn envelope(&self) -> Option<&Envelope> {
        self.0.as_deref()
    }
}

impl PacketKey for EnvelopeKey {
    type Error = OpenError;
    type Session = GcmKey;

    fn overhead(&self) -> Overhead {
        self.envelope().map_or(Overhead::NONE, |envelope| envelope.overhead)
    }

    fn seal(&self, packets: impl IntoIterator<Item = (impl AsRef<[u8]>, impl AsRef<[u8]>)>, out: &mut BytesMut) {
        match self.envelope() {
            Some(envelope) => {
                let mut ivs = BatchIvs::new();
                envelope.seal(packets, || ivs.take(), out);
                zeroize::zeroize_stack::<BATCH_STACK>();
            }
            None => {
                for (header, payload) in packets {
                    out.extend_from_slice(header.as_ref());
                    out.extend_from_slice(payload.as_ref());
                }
            }
        }
    }

    fn digest(bytes: &[u8]) -> Salt {
        Sha256::digest(bytes).into()
    }

    fn derive(&self, salt: &Salt, node: NodeId, phase: u64) -> Option<GcmKey> {
        let envelope = self.envelope().filter(|envelope| envelope.cipher.is_some())?;
        let key = GcmKey::derive(envelope.config.key(), salt, node, phase);
        zeroize::zeroize_stack::<SETUP_STACK>();
        Some(key)
    }

    fn open(
        &self,
        datagrams: &[u8],
        stride: usize,
        out: &mut BytesMut,
        mut report: impl FnMut(Result<Range<usize>, OpenError>),
    ) {
        match self.envelope() {
            Some(envelope) => {
                datagrams.chunks(stride * LANES).for_each(|group| envelope.open(group, stride, out, &mut report));
                zeroize::zeroize_stack::<BATCH_STACK>();
            }
            None => {
                for datagram in datagrams.chunks(stride) {
                    out.extend_from_slice(datagram);
                    report(Ok(out.len() - datagram.len()..out.len()));
                }
            }
        }
    }

    fn is_clear(&self) -> bool {
        self.0.is_none()
    }
}

impl PartialEq for EnvelopeKey {
    fn eq(&self, other: &EnvelopeKey) -> bool {
        self.config() == other.config()
    }
}

impl fmt::Debug for EnvelopeKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("EnvelopeKey").field("overhead", &self.overhead()).finish_non_exhaustive()
    }
}

/// The keyed primitives of one configuration.
pub(super) struct Envelope {
    cipher: Option<Box<dyn Mode>>,
    mac: Box<dyn Authenticator>,
    overhead: Overhead,
    config: CryptoConfig,
}

impl Envelope {
    // Needs a stack frame of its own, which the caller wipes.
    #[inline(never)]
    fn new(config: &CryptoConfig) -> Arc<Envelope> {
        Arc::new(Envelope {
            cipher: schedule::new(config.cipher(), config.key()),
            mac: mac::new(config.hash(), config.key()).expect("a CryptoConfig must have a hash"),
            overhead: config.overhead(),
            config: config.clone(),
        })
    }

    pub fn seal(
        &self,
        packets: impl IntoIterator<Item = (impl AsRef<[u8]>, impl AsRef<[u8]>)>,
        mut iv: impl FnMut() -> [u8; BLOCK],
        out: &mut BytesMut,
    ) {
        let mut packets = packets.into_iter().peekable();
        while packets.peek().is_some() {
            let (start, mut sizes, mut count) = (out.len(), [0; LANES], 0);
            for (header, payload) in packets.by_ref().take(LANES) {
                let (header, payload, before) = (header.as_ref(), payload.as_ref(), out.len());
                let padding = self.overhead.padding(header.len() + payload.len());
                if self.cipher.is_some() {
                    out.extend_from_slice(&iv());
                }
                out.extend_from_slice(header);
                out.extend_from_slice(payload);
                // This writes the PKCS#7 padding, and filler that the tag later overwrites.
                out.put_bytes(padding as u8, padding + self.overhead.tag);
                sizes[count] = out.len() - before;
                count += 1;
            }
            self.encrypt_and_sign(&mut out[start..], &sizes[..count]);
        }
    }

    /// Encrypts and signs, in place, up to [`LANES`] consecutive datagrams that already have their IV, padding and room
    /// for the tag.
    fn encrypt_and_sign(&self, mut datagrams: &mut [u8], sizes: &[usize]) {
        let mut messages: [&mut [u8]; LANES] = Default::default();
        let mut tags: [&mut [u8]; LANES] = Default::default();
        for (lane, size) in sizes.iter().enumerate() {
            (messages[lane], datagrams) = datagrams.split_at_mut(size - self.overhead.tag);
            (tags[lane], datagrams) = datagrams.split_at_mut(self.overhead.tag);
        }
        if let Some(cipher) = &self.cipher {
            cipher.encrypt(&mut messages[..sizes.len()]);
        }
        self.mac.sign(&messages.map(|message| &*message)[..sizes.len()], &mut tags);
    }

    /// Opens up to [`LANES`] datagrams of `stride` bytes each; the last one may be shorter.
    fn open(
        &self,
        group: &[u8],
        stride: usize,
        out: &mut BytesMut,
        mut report: impl FnMut(Result<Range<usize>, OpenError>),
    ) {
        let (mut messages, mut tags, mut valid) = ([&[][..]; LANES], [&[][..]; LANES], [false; LANES]);
        for (lane, datagram) in group.chunks(stride).enumerate() {
            (messages[lane], tags[lane]) = datagram.split_at(datagram.len().saturating_sub(self.overhead.tag));
        }
        self.mac.verify(&messages[..group.len().div_ceil(stride)], &tags, &mut valid);
        for (lane, datagram) in group.chunks(stride).enumerate() {
            report(match valid[lane] {
                true => Authentic { envelope: self, message: messages[lane] }.decrypt(out),
                false if self.cipher.is_some() && has_knet_header(datagram) => Err(OpenError::ClearText),
                false => Err(OpenError::Authentication),
            });
        }
    }
}

/// A datagram whose tag was correct. Decryption is a method of this type, so that it cannot precede authentication.
struct Authentic<'a> {
    envelope: &'a Envelope,
    message: &'a [u8],
}

impl Authentic<'_> {
    /// Appends the packet to `out` and returns its range. An error leaves `out` unchanged.
    fn decrypt(self, out: &mut BytesMut) -> Result<Range<usize>, OpenError> {
        let Authentic { envelope, message } = self;
        let (start, is_padded) = (out.len(), envelope.overhead.block > 0);
        let len = match &envelope.cipher {
            Some(cipher) if message.len() > BLOCK && (!is_padded || message.len().is_multiple_of(BLOCK)) => {
                out.resize(start + message.len() - BLOCK, 0);
                cipher.decrypt(message, &mut out[start..]);
                if is_padded {
                    unpadded_len(&out[start..])
                } else {
                    Some(out.len() - start)
                }
            }
            Some(_) => None,
            None => {
                out.extend_from_slice(message);
                Some(message.len())
            }
        };
        // The HMAC does not cover the choice of cipher, and decrypting with the wrong cipher yields valid padding once
        // in 256 packets. During a rotation that changes only the cipher, the knet header shows which of the two
        // configurations fits.
        let len = len.filter(|_| has_knet_header(&out[start..]));
        out.truncate(start + len.unwrap_or(0));
        len.map(|len| start..start + len).ok_or(OpenError::Cipher)
    }
}

/// Checks PKCS#7 padding. The data is already authenticated, so timing gives no padding oracle.
fn unpadded_len(plain: &[u8]) -> Option<usize> {
    let padding = *plain.last().filter(|&&byte| (1..=BLOCK).contains(&usize::from(byte)))?;
    let len = plain.len().checked_sub(padding.into())?;
    plain[len..].iter().all(|&byte| byte == padding).then_some(len)
}

/// Whether `bytes` start with protocol version 1 and a known packet type.
fn has_knet_header(bytes: &[u8]) -> bool {
    matches!(bytes, [1, 0 | 0x81..=0x84, ..])
}
