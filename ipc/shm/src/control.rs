//! Named access to the control page: the first page of a connection's shared memory.
//!
//! Its 32-bit atomic words hold the positions of the two ring buffers and the flags of the wake-up handshakes (see
//! [`crate::signal`]). [`evensong_proto::offset`] has their offsets.

use std::sync::atomic::AtomicU32;

use evensong_proto::{offset, LOAN_LARGE_WORDS, LOAN_SMALL_WORDS};

use crate::memory::Memory;
#[cfg(not(loom))]
use crate::wakeup_bytes::WakeupBytes;

/// The value of `sends_paused` once a stopping daemon has counted the messages that it leaves unsent.
pub const SENDS_ENDED: u32 = 2;

/// The control page of a [`Memory`].
#[derive(Clone, Copy, Debug)]
pub struct Control<'a>(pub &'a Memory);

impl<'a> Control<'a> {
    /// The account of the bytes in the client's socket.
    #[cfg(not(loom))]
    #[inline]
    pub fn wakeup_bytes(self) -> WakeupBytes<'a> {
        WakeupBytes { counted: self.0.word(offset::WAKEUPS_COUNTED), unsent: self.0.word(offset::WAKEUPS_UNSENT) }
    }

    /// One word of the bitmap of allocated zero-copy units.
    pub(crate) fn zero_copy_bitmap(self, word: u32) -> &'a AtomicU32 {
        assert!(word < LOAN_SMALL_WORDS + LOAN_LARGE_WORDS, "the word must be within the bitmap");
        self.0.word(offset::LOANS_USED + word as usize * size_of::<u32>())
    }
}

macro_rules! words {
    ($($(#[$doc:meta])* $name:ident = $offset:ident;)*) => {
        impl<'a> Control<'a> {
            $($(#[$doc])* #[inline] pub fn $name(self) -> &'a AtomicU32 { self.0.word(offset::$offset) })*
        }
    };
}

words! {
    /// Requests: where the client writes next.
    request_tail = REQUEST_TAIL;
    /// Requests: where the daemon reads next.
    request_head = REQUEST_HEAD;
    /// Requests: 1 while the daemon does not poll this ring buffer, so the client must wake it after a request.
    request_asleep = REQUEST_ASLEEP;
    /// Requests: 1 while a client thread waits for free space.
    request_space_wanted = REQUEST_ROOM_WANTED;
    /// Requests: how many bytes of the ring buffer the client should use; 0 allows the whole ring buffer.
    request_quota = REQUEST_SHARE;
    /// Requests: 1 while the client must not send messages, or [`SENDS_ENDED`].
    sends_paused = SENDS_PAUSED;
    /// Events: where the daemon writes next.
    event_tail = EVENT_TAIL;
    /// Events: where the client reads next.
    event_head = EVENT_HEAD;
    /// Events: the start of the [`crate::Held`] record.
    event_held_start = EVENT_HELD_START;
    /// Events: the end of the held record.
    event_held_end = EVENT_HELD_END;
    /// Events: the size of the largest record that the client may hold.
    event_held_max = EVENT_HELD_MAX;
    /// Events: 1 while the socket is armed: it is empty, so the daemon must send a wake-up byte for the next event.
    event_armed = EVENT_ARMED;
    /// Events: 1 while the client dispatches without waiting for the socket; a hint.
    event_polling = EVENT_LOOKS;
    /// Events: 1 while the daemon has queued events that did not fit, 2 while it has so many that the client must read
    /// before it sends.
    event_backlog = EVENT_FOLLOWS;
    /// Events: 1 while the daemon waits for free space.
    event_space_wanted = EVENT_ROOM_WANTED;
    /// Sequence number of the last synchronous request that the daemon answered.
    reply_seq = REPLY_SEQ;
    /// 1 while a client thread sleeps on the reply.
    reply_waiting = REPLY_WAITING;
    /// Sequence number of the last synchronous request that the client started; only the client uses it.
    call_seq = CALL_SEQ;
    /// 1 while a client thread waits in a synchronous call, so the client may be unable to dispatch.
    call_waits = CALL_WAITS;
    /// 1 while flow control blocks this client's messages.
    flow_state = FLOW_STATE;
    /// One plus the number of the CPU on which the client last woke the daemon; 0: unknown. It is only a hint.
    client_cpu = CLIENT_CPU;
    /// 1 while the daemon can deliver the client's own messages back to it from the zero-copy area.
    zero_copy_enabled = LOANS_OPEN;
    /// A counter that is incremented to wake a client thread that waits for zero-copy units, once at least half of the
    /// units of one size are free.
    zero_copy_freed = LOANS_FREED;
    /// 1 while a client thread waits for `zero_copy_freed` to change.
    zero_copy_wanted = LOANS_WANTED;
    /// Smallest message that the client should send through [`crate::offer`]. While it is 0, the client makes no
    /// offers.
    offer_min = OFFER_MIN;
    /// State of the handshake in [`crate::offer`].
    offer_state = OFFER_STATE;
    /// 1 while a client thread sleeps on `offer_state`.
    offer_waiting = OFFER_WAITING;
    /// 1 when the daemon closed the connection.
    closed = CLOSED;
}
