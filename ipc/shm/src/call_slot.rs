//! The slot in the control page through which a client *posts* a call, past the messages in its request ring buffer.
//!
//! The slot holds one call. A client that has stopped waiting may post the next one while the daemon reads, so the
//! call's number is 0 while the slot is written, and the daemon reads the number before and after the call.

use std::sync::atomic::{fence, AtomicU32, Ordering};

use evensong_proto::{offset, RecordHeader, POSTED_ARGUMENTS_MAX};

use crate::control::Control;
use crate::signal;

/// The call slot of a connection.
#[derive(Clone, Copy, Debug)]
pub struct CallSlot<'a>(pub Control<'a>);

impl<'a> CallSlot<'a> {
    fn word(self, at: usize) -> &'a AtomicU32 {
        self.0 .0.word(at)
    }

    fn arguments(self) -> impl Iterator<Item = &'a AtomicU32> {
        (0..POSTED_ARGUMENTS_MAX).step_by(4).map(move |at| self.word(offset::POSTED_ARGUMENTS + at))
    }

    /// Client: posts the call `number`, and returns whether the daemon must be woken.
    ///
    /// # Panics
    /// If the arguments exceed [`POSTED_ARGUMENTS_MAX`].
    pub fn post(self, number: u32, kind: u16, arguments: &[u8]) -> bool {
        assert!(arguments.len() <= POSTED_ARGUMENTS_MAX, "the arguments must fit into the slot");
        self.word(offset::POSTED_NUMBER).store(0, Ordering::Relaxed);
        fence(Ordering::Release);
        self.word(offset::POSTED_KIND).store(kind.into(), Ordering::Relaxed);
        self.word(offset::POSTED_LEN).store(arguments.len() as u32, Ordering::Relaxed);
        for (word, part) in self.arguments().zip(arguments.chunks(4)) {
            let mut bytes = [0; 4];
            bytes[..part.len()].copy_from_slice(part);
            word.store(u32::from_ne_bytes(bytes), Ordering::Relaxed);
        }
        signal::publish(self.word(offset::POSTED_NUMBER), number, self.0.request_asleep())
    }

    /// Daemon: the number of the posted call, or 0 if there is none.
    #[inline]
    pub fn number(self) -> u32 {
        self.word(offset::POSTED_NUMBER).load(Ordering::Acquire)
    }

    /// Daemon: copies the call `number`, and returns its header, which is not validated. Returns `None` if the client
    /// has begun to replace the call.
    pub fn read(self, number: u32, arguments: &mut [u8; POSTED_ARGUMENTS_MAX]) -> Option<RecordHeader> {
        let [kind, len] = [offset::POSTED_KIND, offset::POSTED_LEN].map(|at| self.word(at).load(Ordering::Relaxed));
        for (word, part) in self.arguments().zip(arguments.chunks_mut(4)) {
            part.copy_from_slice(&word.load(Ordering::Relaxed).to_ne_bytes());
        }
        fence(Ordering::Acquire);
        (self.number() == number).then_some(RecordHeader { len, kind: kind as u16, flags: 0, a: 0, b: number })
    }
}
