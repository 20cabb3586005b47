//! Gives a call in the request ring buffer precedence over the messages of the client's other threads.
//!
//! Such a call waits for free space, and then behind all that is queued. Other threads could fill the ring buffer before
//! it, or between the fragments of a large message. They are not stopped altogether, because a thread that keeps making
//! such calls would then starve them.

use std::sync::atomic::{AtomicU32, Ordering};

use evensong_proto::{request, RecordHeader};
use evensong_shm::record_size;

/// The bytes that other threads may queue for each claim. A link of 1 Mbit/s carries them in a quarter of a second.
const ALLOWANCE: u32 = 32 * 1024;

#[derive(Default)]
pub struct Precedence {
    claims: AtomicU32,
    allowance: AtomicU32,
}

/// Limits the other threads until it is dropped.
pub struct Claim<'a>(&'a Precedence);

impl Precedence {
    /// Claims may overlap, and each renews the allowance.
    pub fn claim(&self) -> Claim<'_> {
        self.allowance.store(ALLOWANCE, Ordering::Relaxed);
        self.claims.fetch_add(1, Ordering::Relaxed);
        Claim(self)
    }

    /// Whether a message may be queued now. The last one may exceed the allowance, so that any size can pass.
    #[inline(always)]
    pub fn admits(&self, header: &RecordHeader) -> bool {
        self.claims.load(Ordering::Relaxed) == 0 || self.charge(*header)
    }

    #[cold]
    fn charge(&self, header: RecordHeader) -> bool {
        let size = record_size(request::lent(&header).ok().flatten().map_or(header.len, |(_, len)| len));
        let charged = |left: u32| (left > 0).then(|| left.saturating_sub(size));
        self.allowance.fetch_update(Ordering::Relaxed, Ordering::Relaxed, charged).is_ok()
    }
}

impl Drop for Claim<'_> {
    fn drop(&mut self) {
        self.0.claims.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_claim_admits_only_a_few_messages_but_at_least_one() {
        let precedence = Precedence::default();
        let admitted =
            |len| (0..100).filter(|_| precedence.admits(&RecordHeader { len, ..Default::default() })).count();
        let message = precedence.claim();
        assert_eq!([admitted(10_000), admitted(1)], [4, 0]);
        drop(precedence.claim());
        assert_eq!(admitted(1 << 20), 1);
        drop(message);
        assert_eq!(admitted(1 << 20), 100);
    }
}
