//! Where the next record goes: the arithmetic of a ring buffer whose records never wrap.
//!
//! Records are contiguous, so that a consumer can hand out a pointer to a whole message. When
//! the end is reached, or when the start is free and still warm in the cache, a filler record
//! sends the consumer back to offset 0.
//!
//! The producer writes at the offset `tail`, and the consumer reads at the offset `head`. Equal offsets mean that the
//! buffer is empty, so the producer never lets the tail catch up with the head from behind.

use evensong_proto::RECORD_HEADER;

use crate::held::Held;

/// Bytes that a record with a body of `len` takes in a ring buffer. Saturates at a size that no buffer can hold.
#[inline]
pub const fn record_size(len: u32) -> u32 {
    len.saturating_add(2 * RECORD_HEADER - 1) / RECORD_HEADER * RECORD_HEADER
}

/// Where a record goes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    /// At the tail.
    Here,
    /// At offset 0, after a filler record at the tail.
    Start,
}

/// The conditions under which a producer wraps to offset 0 before it reaches the end of the buffer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Return {
    /// At least this many bytes must be free at the start of the buffer.
    pub free: u32,
    /// At most this many bytes may be unread.
    pub unread: u32,
}

impl Return {
    /// Conditions that keep a producer within the first `size` bytes while its consumer keeps up.
    pub const fn within(size: u32) -> Return {
        Return { free: size / 4 * 3, unread: size / 4 }
    }
}

/// Decides the place of a record of `need` bytes. Returns `None` if the record does not fit into the free space.
///
/// `back` lets the producer wrap early if the consumer is close behind. Both then work in memory that stays in the
/// cache, and the rest of the buffer is never touched. The producer does not wrap early unless four such records fit at
/// the start, because it must be able to write several (the fragments of a message) before it publishes any.
pub fn place(tail: u32, head: u32, need: u32, size: u32, back: Return) -> Option<Place> {
    if tail < head {
        // The head is beyond `size` if the size has shrunk since those records were written.
        return (u64::from(tail) + u64::from(need) + u64::from(RECORD_HEADER) <= u64::from(head.min(size)))
            .then_some(Place::Here);
    }
    // Space for one header stays free at the end, for the filler record.
    let forward = u64::from(tail) + u64::from(need) + u64::from(RECORD_HEADER) <= u64::from(size);
    let fits = u64::from(need) + u64::from(RECORD_HEADER) <= u64::from(head);
    let several_fit = u64::from(need) * 4 <= u64::from(head);
    if fits && (!forward || (several_fit && head >= back.free && tail - head <= back.unread)) {
        return Some(Place::Start);
    }
    forward.then_some(Place::Here)
}

/// As [`place`], but avoids a held record, and returns the offset. Any offset but `tail` needs a filler record.
#[inline]
pub fn place_around(held: Held, tail: u32, head: u32, need: u32, size: u32, back: Return) -> Option<u32> {
    let preferred = match place(tail, head, need, size, back)? {
        Place::Here => tail,
        Place::Start => 0,
    };
    if !held.obstructs(preferred, need) {
        return Some(preferred);
    }
    let ends_before = |at: u32, limit: u32| u64::from(at) + u64::from(need) + u64::from(RECORD_HEADER) <= limit.into();
    let is_free = |at: u32| match (tail < head, at < tail) {
        (true, true) => false,
        (true, false) | (false, true) => ends_before(at, head),
        (false, false) => ends_before(at, size),
    };
    [tail, held.end, 0].into_iter().find(|at| is_free(*at) && !held.obstructs(*at, need))
}

#[cfg(test)]
mod tests {
    use super::*;

    const SIZE: u32 = 4096;
    const NEVER: Return = Return { free: SIZE, unread: 0 };
    const EARLY: Return = Return::within(1024);

    #[test]
    fn empty_buffer_takes_a_record_of_nearly_half_its_size_at_any_position() {
        for at in (0..SIZE).step_by(16) {
            assert!(place(at, at, SIZE / 2 - 32, SIZE, NEVER).is_some(), "at {at}");
        }
    }

    #[test]
    fn a_drained_buffer_takes_a_third_of_what_a_held_record_leaves() {
        const HELD: u32 = 1024;
        let need = (SIZE - HELD) / 3 - RECORD_HEADER;
        for start in (0..SIZE - HELD).step_by(16) {
            let held = Held { start, end: start + HELD };
            for head in (0..SIZE).step_by(16).filter(|head| *head <= held.start || *head >= held.end) {
                let at = place_around(held, head, head, need, SIZE, EARLY).expect("a place");
                assert!(at + need <= held.start || at >= held.end, "{held:?}, head {head}: {at}");
                assert!(at + need < if at < head { head } else { SIZE }, "{held:?}, head {head}: {at}");
            }
        }
    }

    #[test]
    fn tail_never_reaches_head_from_behind() {
        assert_eq!(place(0, 64, 64, SIZE, NEVER), None);
        assert_eq!(place(0, 80, 64, SIZE, NEVER), Some(Place::Here));
        assert_eq!(place(SIZE - 64, 64, 64, SIZE, NEVER), None);
        assert_eq!(place(SIZE - 64, 80, 64, SIZE, NEVER), Some(Place::Start));
    }

    #[test]
    fn a_producer_that_has_wrapped_stays_within_a_size_that_has_shrunk() {
        assert_eq!(place(512, 3000, 64, 1024, NEVER), Some(Place::Here));
        assert_eq!(place(1008, 3000, 64, 1024, NEVER), None);
    }

    #[test]
    fn wraps_early_only_when_the_consumer_is_close() {
        assert_eq!(place(2048, 2000, 64, SIZE, EARLY), Some(Place::Start));
        assert_eq!(place(2048, 512, 64, SIZE, EARLY), Some(Place::Here));
        assert_eq!(place(512, 512, 64, SIZE, EARLY), Some(Place::Here));
    }
}
