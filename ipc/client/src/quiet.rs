//! The readiness of the descriptor, and the waits around it.
//!
//! The descriptor is readable when and only when something is due: one byte lies in the socket from the
//! first event after quiet until a dispatch has taken the last one. The byte is read back only then, and
//! re-arming looks once more before anyone sleeps.

use std::sync::atomic::Ordering;

use evensong_shm::signal;

use crate::connection::Connection;
use crate::sys;
use crate::take::{Taker, SPIN_MAX};

/// Longest wait for the rest of what is due, in milliseconds, before looking again.
const REST_WAIT_MS: i32 = 20;

/// Byte that asks the daemon to make the descriptor readable again.
const BYTE_AGAIN: u8 = b'R';

/// Looks for a byte that must be about to come, and turns between two of them, before sleeping.
const BYTE_TRIES: u32 = 40;
const BYTE_TURNS: u32 = 8;
/// Longest sleep for that byte, in milliseconds, before looking again.
const BYTE_WAIT_MS: i32 = 2;
/// Rounds in a row after which the next one is expected, too.
const ROUNDS_EXPECTED: u32 = 4;
/// Turns that a sender in such a round waits for its answer, and looks at the socket.
const ANSWER_TURNS: u32 = 200;
const ANSWER_LOOKS: u32 = 40;

impl Connection {
    /// Before a blocking wait. True: nothing is due, the descriptor is quiet and armed; poll
    /// it. False: take again.
    pub fn prepare_wait(&self) -> bool {
        let Some(mut taker) = self.taker() else { return true };
        self.note_dispatcher();
        let taker = &mut *taker;
        let tail = self.control().event_tail();
        for turn in 0..taker.spin {
            if !taker.consumer.is_empty(tail) {
                taker.spin = (taker.spin + turn / 4 + 1).min(SPIN_MAX);
                return false;
            }
            std::hint::spin_loop();
        }
        taker.spin = (taker.spin - taker.spin / 8).max(4);
        self.say_who_looks(taker, false);
        self.give_back(taker);
        self.make_quiet(taker)
    }

    /// Whether the daemon has events for which the ring had no room.
    #[inline]
    pub(crate) fn more_follows(&self) -> bool {
        self.control().event_follows().load(Ordering::Relaxed) != 0
    }

    /// Whether the program has left so much unread that it has to read before it sends more.
    pub(crate) fn has_to_read_first(&self) -> bool {
        self.control().event_follows().load(Ordering::Relaxed) > 1
    }

    /// Whether more is due than what was in the ring. The daemon has it already, so this waits for no other
    /// program; another thread may take it meanwhile, so it does not wait for long.
    pub(crate) fn await_the_rest(&self) -> bool {
        let control = self.control();
        if control.event_follows().load(Ordering::Acquire) == 0 {
            // The last of it may have come between the look into the ring and this one.
            return self.taker().is_some_and(|mut taker| !taker.consumer.is_empty(control.event_tail()));
        }
        if self.prepare_wait() {
            sys::poll_in(self.fd(), REST_WAIT_MS);
        }
        true
    }

    /// A dispatch of all that is due found nothing more and returns. False: something came while the
    /// descriptor was made quiet; take it, rather than have the daemon make it readable again.
    #[inline]
    pub(crate) fn settle_down(&self, taker: &mut Taker) -> bool {
        self.note_dispatcher();
        self.give_back(taker);
        let quiet = taker.consumer.is_empty(self.control().event_tail()) && self.make_quiet(taker);
        if quiet {
            self.count_rounds(taker);
        }
        quiet
    }

    /// Whether a dispatch of all that is due can return at once: nothing came since the last one, and
    /// the program has sent meanwhile (which tells whether the daemon lives). Programs that send and
    /// dispatch in turn get their messages several at a time, and hardly pay for the rest.
    #[inline]
    pub(crate) fn is_still_quiet(&self) -> bool {
        let control = self.control();
        // All taken and given back, by whichever thread or process, and the descriptor says so.
        let quiet = control.event_tail().load(Ordering::Relaxed) == control.event_head().load(Ordering::Relaxed)
            && control.event_looks().load(Ordering::Relaxed) != 0
            && control.event_armed().load(Ordering::Relaxed) != 0;
        if !quiet || !self.sent.load(Ordering::Relaxed) {
            return false;
        }
        self.sent.store(false, Ordering::Relaxed);
        !self.is_gone()
    }

    /// A dispatch is about to return to the program: memory is given back, and the descriptor
    /// is readable if and only if something is due.
    pub fn returning(&self) {
        let Some(mut taker) = self.taker() else { return };
        self.note_dispatcher();
        let taker = &mut *taker;
        self.give_back(taker);
        if taker.consumer.is_empty(self.control().event_tail()) {
            self.make_quiet(taker);
            self.count_rounds(taker);
        }
        if taker.byte_missing && !taker.consumer.is_empty(self.control().event_tail()) {
            self.ring_daemon(BYTE_AGAIN);
            taker.byte_missing = false;
        }
    }

    /// Notes whether exactly one message was sent since the last time that all was taken.
    #[inline]
    fn count_rounds(&self, taker: &mut Taker) {
        let sent = self.sent_since_quiet.load(Ordering::Relaxed);
        if sent != 0 {
            // Not atomic on purpose, as where it is counted.
            self.sent_since_quiet.store(0, Ordering::Relaxed);
        }
        match sent {
            0 => return,
            1 if !taker.looks_itself => taker.rounds = (taker.rounds + 1).min(ROUNDS_EXPECTED),
            _ => taker.rounds = 0,
        }
        self.answer_expected.store(taker.rounds == ROUNDS_EXPECTED, Ordering::Relaxed);
    }

    /// After a send in a program that goes send, poll, dispatch, send, ...: waits a few
    /// microseconds for the answer, which would otherwise come just after the program has
    /// gone to sleep; waking it again costs many times as much.
    #[inline]
    pub(crate) fn await_answer(&self) {
        let control = self.control();
        for _ in 0..ANSWER_TURNS {
            if control.event_armed().load(Ordering::Relaxed) == 0 {
                for _ in 0..ANSWER_LOOKS {
                    if sys::poll_in(self.fd(), 0) != 0 {
                        break;
                    }
                }
                return;
            }
            std::hint::spin_loop();
        }
        self.answer_expected.store(false, Ordering::Relaxed);
    }

    /// An event that came while the descriptor was made quiet is about to be handed out. Its callback may poll for
    /// the next one, as other threads may meanwhile: what is due besides has to show.
    #[cold]
    pub(crate) fn show_the_rest(&self, taker: &mut Taker) {
        taker.byte_missing = false;
        let (armed, tail) = (self.control().event_armed(), self.control().event_tail());
        if taker.consumer.is_empty(tail) {
            signal::announce(armed, tail);
            if taker.consumer.is_empty(tail) || !signal::withdraw(armed) {
                return;
            }
        }
        self.ring_daemon(BYTE_AGAIN);
    }

    /// Reads the byte back and arms the descriptor; false when an event came in between.
    fn make_quiet(&self, taker: &mut Taker) -> bool {
        let control = self.control();
        if control.event_armed().load(Ordering::Acquire) != 0 {
            // Armed since before the last look: whatever came after that will be rung for.
            return taker.consumer.is_empty(control.event_tail());
        }
        if !taker.byte_missing {
            match self.drain_byte(taker) {
                Drained::Byte => {}
                Drained::NotYet => return false,
                // It is armed, and not to be armed once more: the daemon may have seen it again by now.
                Drained::TakenBack => return taker.consumer.is_empty(control.event_tail()),
                Drained::Gone => return false,
            }
        }
        taker.byte_missing = false;
        signal::announce(control.event_armed(), control.event_tail());
        if taker.consumer.is_empty(control.event_tail()) {
            return true;
        }
        if signal::withdraw(control.event_armed()) {
            taker.byte_missing = true;
        }
        false
    }

    /// Takes the one byte that is in the socket or about to be.
    fn drain_byte(&self, taker: &mut Taker) -> Drained {
        let mut tries = 0;
        loop {
            match sys::receive_byte(self.fd()) {
                Ok(0) => self.mark_gone(),
                Ok(_) => return Drained::Byte,
                Err(error) if error.kind() == std::io::ErrorKind::WouldBlock => {
                    // The daemon stands between taking the announcement and sending: this thread
                    // took the event before the bell for it was through. To sleep would cost many
                    // times what is left of that system call.
                    if self.control().event_armed().load(Ordering::Acquire) != 0 {
                        return Drained::TakenBack;
                    }
                    // Where the daemon was asked for the byte, it may have much to do before.
                    if !taker.consumer.is_empty(self.control().event_tail()) {
                        return Drained::NotYet;
                    }
                    tries += 1;
                    if tries > BYTE_TRIES {
                        // The bell may also be taken back, which no descriptor tells.
                        sys::poll_in(self.fd(), BYTE_WAIT_MS);
                    } else {
                        (0..BYTE_TURNS).for_each(|_| std::hint::spin_loop());
                    }
                }
                Err(error) if error.kind() == std::io::ErrorKind::Interrupted => {}
                Err(_) => self.mark_gone(),
            }
            if self.is_gone() {
                return Drained::Gone;
            }
        }
    }
}

/// What became of the byte that makes the descriptor readable.
enum Drained {
    Byte,
    /// It is on its way, and there is something to take.
    NotYet,
    /// The daemon saw that nothing is left to ring for: there is none, and the descriptor is armed.
    TakenBack,
    /// The daemon is gone.
    Gone,
}
