//! Reassembly of one peer's fragmented frames, in bounded memory.

use super::session::Serial;
use super::wire::{Data, Rejected};
use super::FRAME_MAX;
use crate::time::{Instant, Span};

/// The maximum number of incomplete frames per peer. A peer sends the fragments of a frame consecutively, so few frames
/// are incomplete at a time.
const PARTIALS_MAX: usize = 16;
/// The maximum number of bytes in the incomplete frames of one peer.
pub const REASSEMBLY_MAX: usize = PARTIALS_MAX * FRAME_MAX;
/// An incomplete frame is dropped this long after its latest fragment.
const TIMEOUT: Span = Span::from_millis(2000);

/// Identifies the frame to which a fragment belongs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FrameId {
    /// In libknet's format: the frame's sequence number. A replayed fragment of an old frame can have the same number.
    Envelope(u16),
    /// With session keys: the number of the session, and the packet counter of the first fragment.
    Session(u32, u64),
}

impl FrameId {
    pub fn of(data: Data, serial: Option<Serial>) -> FrameId {
        let first = |serial: Serial| (serial.counter + 1).wrapping_sub(data.number.into());
        serial.map_or(FrameId::Envelope(data.seq), |serial| FrameId::Session(serial.session, first(serial)))
    }
}

#[derive(Debug)]
struct Partial {
    id: FrameId,
    /// The header that all fragments share, with the fragment number set to 0.
    header: Data,
    /// One bit for each fragment number, set once that fragment has arrived.
    received: [u64; 4],
    missing: u8,
    /// All fragments but the last. It stays empty until one of them arrives and shows the fragment size.
    body: Vec<u8>,
    last: Vec<u8>,
    updated: Instant,
}

impl Partial {
    fn add(&mut self, data: Data, payload: &[u8]) -> Result<(), Rejected> {
        if (Data { number: 0, ..data }) != self.header {
            return Err(Rejected::Fragment);
        }
        let (at, mask) = (usize::from(data.number / 64), 1 << (data.number % 64));
        if self.received[at] & mask != 0 {
            return Ok(());
        }
        let (full, is_last) = (usize::from(data.count) - 1, data.number == data.count);
        let known = (!self.body.is_empty()).then(|| self.body.len() / full);
        let size = known.unwrap_or(payload.len());
        let last = if is_last { payload.len() } else { self.last.len().max(1) };
        if last > size || full * size + last > FRAME_MAX || (!is_last && payload.len() != size) {
            return Err(Rejected::Fragment);
        }
        if is_last {
            self.last = payload.to_vec();
        } else {
            if known.is_none() {
                self.body.reserve_exact(FRAME_MAX.min((full + 1) * size));
                self.body.resize(full * size, 0);
            }
            self.body[(usize::from(data.number) - 1) * size..][..size].copy_from_slice(payload);
        }
        self.received[at] |= mask;
        self.missing -= 1;
        Ok(())
    }
}

/// Incomplete frames, oldest first.
#[derive(Debug, Default)]
pub(super) struct PartialFrames(Vec<Partial>);

impl PartialFrames {
    /// Adds one of several fragments, and returns the frame if that completes it. A fragment that contradicts
    /// the earlier ones discards them, since either may be the damaged one.
    pub fn add(&mut self, id: FrameId, data: Data, payload: &[u8], now: Instant) -> Result<Option<Vec<u8>>, Rejected> {
        let at = self.0.iter().rposition(|partial| partial.id == id).unwrap_or_else(|| {
            if self.0.len() == PARTIALS_MAX {
                self.0.remove(0);
            }
            let (header, body, last) = (Data { number: 0, ..data }, Vec::new(), Vec::new());
            self.0.push(Partial { id, header, received: [0; 4], missing: data.count, body, last, updated: now });
            self.0.len() - 1
        });
        self.0[at].updated = now;
        let added = self.0[at].add(data, payload);
        if added.is_ok() && self.0[at].missing > 0 {
            return Ok(None);
        }
        let Partial { mut body, last, .. } = self.0.remove(at);
        added?;
        body.extend_from_slice(&last);
        Ok(Some(body))
    }

    /// Drops the incomplete frames that have timed out. It also drops those whose sequence number is no longer recent,
    /// because a later frame will reuse that number.
    pub fn expire(&mut self, now: Instant, is_recent: impl Fn(u16) -> bool) {
        self.0.retain(|partial| is_recent(partial.header.seq) && now.since(partial.updated) < TIMEOUT);
    }

    pub fn buffered(&self) -> usize {
        self.0.iter().map(|partial| partial.body.len() + partial.last.len()).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The result for the last of the fragments, each given as count, number and size.
    fn feed(fragments: &[(u8, u8, usize)]) -> Result<Option<Vec<u8>>, Rejected> {
        let mut reassembly = PartialFrames::default();
        let mut result = Ok(None);
        for &(count, number, size) in fragments {
            result = reassembly.add(
                FrameId::Envelope(0),
                Data { count, number, ..Data::default() },
                &vec![number; size],
                Instant(0),
            );
        }
        result
    }

    #[test]
    fn fragments_may_be_reordered_and_repeated() {
        assert_eq!(feed(&[(3, 3, 1), (3, 2, 2), (3, 2, 2), (3, 1, 2)]), Ok(Some(vec![1, 1, 2, 2, 3])));
    }

    #[test]
    fn contradictions_are_rejected() {
        for fragments in [
            &[(3, 1, 9), (2, 2, 9)][..],
            &[(3, 1, 9), (3, 2, 8)],
            &[(2, 1, 8), (2, 2, 9)],
            &[(2, 2, 9), (2, 1, 8)],
            &[(254, 1, 1400)],
            &[(2, 1, 40_000), (2, 2, 25_537)],
        ] {
            assert_eq!(feed(fragments), Err(Rejected::Fragment), "{fragments:?}");
        }
    }

    #[test]
    fn unfinished_frames_are_bounded_and_expire() {
        let mut reassembly = PartialFrames::default();
        for seq in 0..100 {
            let data = Data { seq, count: 47, number: 1, ..Data::default() };
            assert_eq!(reassembly.add(FrameId::Envelope(seq), data, &[0; 1400], Instant(0)), Ok(None));
        }
        assert!((1..=REASSEMBLY_MAX).contains(&reassembly.buffered()));
        reassembly.expire(Instant(TIMEOUT.0), |_| true);
        assert_eq!(reassembly.buffered(), 0);
    }
}
