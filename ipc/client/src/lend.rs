//! Sending a large message out of memory that is lent, not copied by the daemon (see
//! [`evensong_shm::loans`]). Only while the daemon enables it.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use evensong_proto::{request, RecordHeader, Status, LOAN_LEAST};
use evensong_shm::loans::{self, Loan};
use evensong_shm::{futex_wait, futex_wake, signal};

use crate::connection::{bytes, Connection};

/// Longest wait for free units before the message goes through the request ring.
const LOAN_WAIT: Duration = Duration::from_micros(400);

impl Connection {
    /// Sends a message of `len` bytes in memory that is lent. `None`: it has to go through the ring.
    ///
    /// # Safety
    /// Every entry of `iov` describes readable memory, or has length 0; together they have `len` bytes.
    #[inline]
    pub(crate) unsafe fn lend(
        &self,
        kind: u16,
        flags: u16,
        iov: &[libc::iovec],
        len: u32,
    ) -> Option<Result<(), Status>> {
        if len < LOAN_LEAST || self.control().loans_open().load(Ordering::Relaxed) == 0 {
            return None;
        }
        let loan = self.borrow(len)?;
        let mut at = loan.at;
        for part in iov {
            // SAFETY: the caller's promise.
            let part = unsafe { bytes(part) };
            self.memory.write(self.memory.loans(), at, part);
            at += part.len() as u32;
        }
        let header = RecordHeader { len: 0, kind, flags: flags | request::LENT, a: loan.at, b: len };
        // SAFETY: there is no memory to describe.
        let sent = unsafe { self.send_record(header, &[], &[]) };
        if sent.is_err() {
            self.give_loan_back(loan);
        }
        Some(sent)
    }

    /// Takes free units, after a short wait where another thread is about to give some back.
    fn borrow(&self, len: u32) -> Option<Loan> {
        if let Some(loan) = loans::take(&self.memory, len) {
            return Some(loan);
        }
        if !self.is_dispatched_by_another() || self.loans_stall.load(Ordering::Relaxed) {
            return None;
        }
        let control = self.control();
        let deadline = Instant::now() + LOAN_WAIT;
        loop {
            let before = control.loans_freed().load(Ordering::Acquire);
            signal::announce(control.loans_wanted(), control.loans_freed());
            if let Some(loan) = loans::take(&self.memory, len) {
                signal::withdraw(control.loans_wanted());
                return Some(loan);
            }
            let left = deadline.saturating_duration_since(Instant::now());
            if left.is_zero() {
                self.loans_stall.store(true, Ordering::Relaxed);
                return None;
            }
            futex_wait(control.loans_freed(), before, left);
        }
    }

    /// The message is done with.
    pub(crate) fn give_loan_back(&self, loan: Loan) {
        let control = self.control();
        if self.loans_stall.load(Ordering::Relaxed) {
            self.loans_stall.store(false, Ordering::Relaxed);
        }
        // Room for one message only would have both threads wake each other for each.
        if loans::give_back(&self.memory, loan, self.reserved_units.load(Ordering::Relaxed))
            && signal::must_wake(control.loans_wanted())
        {
            control.loans_freed().fetch_add(1, Ordering::Release);
            futex_wake(control.loans_freed());
        }
    }
}
