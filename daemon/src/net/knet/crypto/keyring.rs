//! The keys in use, and their rotation.

use std::ops::Range;

use bytes::BytesMut;

use super::cbc::LANES;
use super::{CryptoConfig, OpenError, Overhead, Sealer};

/// The key that seals, and the others that are accepted during a rotation.
///
/// A rotation is [`load`](Self::load), [`activate`](Self::activate), [`retire`](Self::retire). Clear text takes part
/// like any key, so it is accepted only while encryption is off or being switched.
#[derive(Debug)]
pub struct Keyring {
    active: Sealer,
    next: Option<Sealer>,
    previous: Option<Sealer>,
    slot: u8,
}

impl Keyring {
    /// Starts with `config` in slot 1; `None` means clear text.
    pub fn new(config: Option<&CryptoConfig>) -> Keyring {
        Keyring { active: Sealer::new(config), next: None, previous: None, slot: 1 }
    }

    /// Also accepts `config` from now on.
    pub fn load(&mut self, config: Option<&CryptoConfig>) {
        self.next = Some(Sealer::new(config));
    }

    /// Seals with the loaded key, if there is one, and still accepts the old key.
    pub fn activate(&mut self) {
        if let Some(next) = self.next.take() {
            self.previous = Some(std::mem::replace(&mut self.active, next));
            self.slot = if self.slot == 1 { 2 } else { 1 };
        }
    }

    /// Forgets the old key.
    pub fn retire(&mut self) {
        self.previous = None;
    }

    /// The active key.
    pub fn sealer(&self) -> &Sealer {
        &self.active
    }

    /// The overhead of the active key.
    pub fn overhead(&self) -> Overhead {
        self.active.overhead()
    }

    /// corosync's index of the active key: 1 or 2.
    pub fn slot(&self) -> u8 {
        self.slot
    }

    /// Whether there is no key at all, so that datagrams need no opening.
    pub fn is_clear(&self) -> bool {
        self.accepted().all(Sealer::is_clear)
    }

    /// Whether a valid datagram shows that its sender has switched to the loaded key.
    pub fn is_sealed_with_next(&self, datagram: &[u8]) -> bool {
        let opens = |key: &Sealer| key.envelope().is_some_and(|key| key.open(datagram, &mut BytesMut::new()).is_ok());
        self.next.as_ref().is_some_and(|next| if next.is_clear() { !self.accepted().any(opens) } else { opens(next) })
    }

    fn accepted(&self) -> impl Iterator<Item = &Sealer> {
        std::iter::once(&self.active).chain(&self.next).chain(&self.previous)
    }

    /// Appends the packet in `datagram` to `out` and returns its length. An error leaves `out` unchanged.
    pub fn open_into(&self, datagram: &[u8], out: &mut BytesMut) -> Result<usize, OpenError> {
        let mut failure = None;
        for envelope in self.accepted().filter_map(Sealer::envelope) {
            match envelope.open(datagram, out) {
                Ok(len) => return Ok(len),
                Err(error) => failure = failure.or(Some(error)),
            }
        }
        match failure {
            Some(error) if !self.accepted().any(Sealer::is_clear) => Err(error),
            _ => {
                out.extend_from_slice(datagram);
                Ok(datagram.len())
            }
        }
    }

    /// Opens datagrams of `stride` bytes each, faster than one by one. The packets replace the contents of `opened`.
    pub fn open_all(&self, bytes: &[u8], stride: usize, opened: &mut Opened) {
        let Opened { buffer, packets } = opened;
        buffer.clear();
        packets.clear();
        for group in bytes.chunks(stride * LANES) {
            let mut each = group.chunks(stride);
            let lanes: [&[u8]; LANES] = std::array::from_fn(|_| each.next().unwrap_or_default());
            let datagrams = &lanes[..group.len().div_ceil(stride)];
            let mut verified = self.active.envelope().map(|envelope| envelope.verify(datagrams));
            for datagram in datagrams {
                let (start, authentic) = (buffer.len(), verified.as_mut().and_then(Iterator::next).flatten());
                let len = match authentic.map(|authentic| authentic.decrypt(buffer)) {
                    Some(Ok(len)) => Ok(len),
                    _ => self.open_into(datagram, buffer),
                };
                packets.push(len.map(|len| start..start + len));
            }
        }
    }
}

/// The results of [`Keyring::open_all`].
#[derive(Debug, Default)]
pub struct Opened {
    buffer: BytesMut,
    packets: Vec<Result<Range<usize>, OpenError>>,
}

impl Opened {
    /// The packet or error of each datagram, in order.
    pub fn packets(&self) -> impl Iterator<Item = Result<&[u8], OpenError>> {
        self.packets.iter().map(|packet| packet.clone().map(|range| &self.buffer[range]))
    }
}
