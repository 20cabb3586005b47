//! Taking events out of the event ring.
//!
//! Several threads may dispatch; memory is given back in order, when the oldest callback is done.

use std::collections::VecDeque;
use std::sync::atomic::Ordering;
use std::time::Duration;

use evensong_proto::event::{self, kind};
use evensong_proto::{event_share, RecordHeader};
use evensong_shm::loans::Loan;
use evensong_shm::{signal, Area, Consumer, Record};

use crate::connection::Connection;
use crate::sys;

/// Bytes taken before the daemon is told, at least, while events keep coming.
const GIVE_BACK_EVERY: u32 = 32 * 1024;
/// Most turns a blocking dispatch spins before it sleeps; adapts downwards when that is vain.
pub(crate) const SPIN_MAX: u32 = 60;

/// Names an event that was taken and not yet released.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ticket(u64);

/// An event: the record's header fields and its body in the ring, valid until released.
#[derive(Clone, Copy, Debug)]
pub struct Event {
    /// What it is ([`evensong_proto::event::kind`]).
    pub kind: u16,
    /// Kind-specific.
    pub flags: u16,
    /// Kind-specific.
    pub a: u32,
    /// Kind-specific.
    pub b: u32,
    /// The body; the program may write into it.
    pub body: *mut u8,
    /// Its length.
    pub len: u32,
    /// To release it.
    pub ticket: Ticket,
}

/// What [`Connection::take`] found.
#[derive(Clone, Copy, Debug)]
pub enum Take {
    /// An event; release it after its callback.
    Event(Event),
    /// Nothing is due.
    Empty,
    /// The daemon is gone and all events are taken.
    Gone,
}

/// The end of a dispatch of all that is due.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct End {
    /// How often something came as it was near.
    again: u32,
    /// The connection is as the program should find it.
    pub(crate) tidy: bool,
}

/// How often a dispatch of all goes on because something came just as it was about to return.
const AGAIN_MAX: u32 = 64;

/// Taken and not yet given back.
struct Claim {
    end: u32,
    done: bool,
    /// The program's own message, in memory that it has lent.
    loan: Option<Loan>,
}

pub(crate) struct Taker {
    pub(crate) consumer: Consumer,
    area: Area,
    claims: VecDeque<Claim>,
    /// Ticket number of the oldest claim.
    first: u64,
    /// Position up to which memory can be given back.
    free: u32,
    /// Position that the daemon knows.
    told: u32,
    /// The descriptor is not armed, yet no byte lies in the socket.
    pub(crate) byte_missing: bool,
    looked: Duration,
    pub(crate) spin: u32,
    /// Rounds of one message sent, one answer taken, that came in a row.
    pub(crate) rounds: u32,
    /// The program dispatches without being told that something is due; the daemon knows.
    pub(crate) looks_itself: bool,
}

impl Taker {
    pub(crate) fn new(area: Area) -> Taker {
        Taker {
            consumer: Consumer::new(area, 0),
            area,
            claims: VecDeque::new(),
            first: 0,
            free: 0,
            told: 0,
            byte_missing: false,
            looked: Duration::ZERO,
            spin: SPIN_MAX,
            rounds: 0,
            looks_itself: false,
        }
    }

    #[inline]
    pub(crate) fn claim(&mut self, end: u32, loan: Option<Loan>) -> Ticket {
        self.claims.push_back(Claim { end, done: false, loan });
        Ticket(self.first + self.claims.len() as u64 - 1)
    }

    /// The callback of an event has returned. What was lent for it is free again.
    #[inline]
    fn settle(&mut self, ticket: Ticket) -> Option<Loan> {
        // The usual case: one dispatching thread, so this is the only claim.
        if ticket.0 == self.first && self.claims.len() == 1 {
            let claim = self.claims.pop_front()?;
            self.free = claim.end;
            self.first += 1;
            return claim.loan;
        }
        let claim = ticket.0.checked_sub(self.first).and_then(|at| self.claims.get_mut(at as usize));
        let loan = claim.and_then(|claim| {
            claim.done = true;
            claim.loan.take()
        });
        while self.claims.front().is_some_and(|claim| claim.done) {
            if let Some(claim) = self.claims.pop_front() {
                self.free = claim.end;
                self.first += 1;
            }
        }
        loan
    }
}

impl Connection {
    /// Takes the next event.
    pub fn take(&self) -> Take {
        self.take_next(None, None, &mut |_| ())
    }

    /// The fast path of [`Connection::take_next`]: one thread dispatches, and moves its claim to an event that is
    /// already in the ring buffer. `None`: `done` has not been released.
    #[inline(always)]
    pub(crate) fn take_adjacent(&self, done: Ticket, note: &mut impl FnMut(&Event)) -> Option<Event> {
        let taker = &mut *self.taker()?;
        if taker.claims.len() != 1 || done.0 != taker.first || taker.byte_missing {
            return None;
        }
        let claim = taker.claims.front_mut().filter(|claim| claim.loan.is_none())?;
        let record = taker.consumer.peek_adjacent(&self.memory)?;
        let RecordHeader { len, kind, flags, a, b } = record.header;
        if kind == kind::LOAN_BACK || event::is_lent(&record.header) {
            return None;
        }
        taker.consumer.advance(&record);
        taker.free = std::mem::replace(&mut claim.end, record.end);
        taker.first += 1;
        self.report_progress(taker);
        let body = self.memory.pointer(taker.area, record.at, len).as_ptr();
        let event = Event { kind, flags, a, b, body, len, ticket: Ticket(taker.first) };
        note(&event);
        Some(event)
    }

    /// Releases the event that was taken before, if any, and takes the next one, in one step.
    /// `note` sees each event in the ring's order, whichever threads take them.
    ///
    /// `end`: this is a dispatch of all that is due, which returns when nothing is left; what is to be
    /// done for that is done in the same step.
    pub(crate) fn take_next(
        &self,
        done: Option<Ticket>,
        mut end: Option<&mut End>,
        note: &mut impl FnMut(&Event),
    ) -> Take {
        let Some(mut taker) = self.taker() else { return Take::Gone };
        let taker = &mut *taker;
        match done {
            Some(ticket) => self.settle(taker, ticket),
            None => {
                self.follow(taker);
                // Who polls comes when the descriptor is readable, and it is not while it is armed.
                self.say_who_looks(taker, self.control().event_armed().load(Ordering::Relaxed) != 0);
            }
        }
        loop {
            match (self.look(taker, note), &mut end) {
                (Take::Empty, Some(end)) if end.again < AGAIN_MAX => {
                    end.tidy = self.settle_down(taker);
                    if end.tidy {
                        return Take::Empty;
                    }
                    end.again += 1;
                }
                (taken, _) => return taken,
            }
        }
    }

    fn look(&self, taker: &mut Taker, note: &mut impl FnMut(&Event)) -> Take {
        loop {
            match taker.consumer.peek(&self.memory, self.control().event_tail()) {
                Ok(Some(record)) => {
                    taker.consumer.advance(&record);
                    if record.header.kind == kind::LOAN_BACK {
                        let ticket = taker.claim(record.end, Some(Loan { at: record.header.a, len: record.header.b }));
                        self.settle(taker, ticket);
                        continue;
                    }
                    let event = self.event(taker, &record);
                    note(&event);
                    if taker.byte_missing {
                        self.show_the_rest(taker);
                    }
                    return Take::Event(event);
                }
                Ok(None) => return self.nothing_due(taker),
                Err(_) => {
                    self.mark_gone();
                    return Take::Gone;
                }
            }
        }
    }

    /// The event that a record is.
    #[inline]
    fn event(&self, taker: &mut Taker, record: &Record) -> Event {
        let RecordHeader { len, kind, flags, a, b } = record.header;
        if event::is_lent(&record.header) {
            let mut place = [0; event::PLACE];
            taker.consumer.read(&self.memory, record, 0, &mut place);
            return self.event_lent(taker, record.header, place, record.end);
        }
        let body = self.memory.pointer(taker.area, record.at, len).as_ptr();
        Event { kind, flags, a, b, body, len, ticket: taker.claim(record.end, None) }
    }

    /// A message of the program's own, where this wrote it.
    fn event_lent(&self, taker: &mut Taker, header: RecordHeader, place: [u8; event::PLACE], end: u32) -> Event {
        let RecordHeader { kind, flags, a, b, .. } = header;
        let (at, len) = event::place(place);
        let body = self.memory.pointer(self.memory.loans(), at, len).as_ptr();
        Event { kind, flags, a, b, body, len, ticket: taker.claim(end, Some(Loan { at, len })) }
    }

    /// Lets the daemon know whether it has to ring at once.
    pub(crate) fn say_who_looks(&self, taker: &mut Taker, itself: bool) {
        if taker.looks_itself != itself {
            taker.looks_itself = itself;
            self.control().event_looks().store(u32::from(itself), Ordering::Relaxed);
        }
    }

    /// Nothing is in the ring: is the daemon still there? Programs that send between two
    /// looks (a flood) pay for the look only when the coarse clock has moved.
    #[inline]
    fn nothing_due(&self, taker: &mut Taker) -> Take {
        if self.is_gone() {
            return Take::Gone;
        }
        let busy = self.sent.swap(false, Ordering::Relaxed);
        let now = sys::coarse_now();
        if busy && now == taker.looked {
            return Take::Empty;
        }
        taker.looked = now;
        if self.look_alive() {
            Take::Empty
        } else {
            Take::Gone
        }
    }

    /// Gives an event's memory back, after its callback has returned.
    pub fn release(&self, ticket: Ticket) {
        if let Some(mut taker) = self.taker() {
            self.settle(&mut taker, ticket);
        }
    }

    /// Goes on where another process that has this connection left off. Between two dispatches
    /// everything taken is given back, so the head tells. A head that cannot be shows at the
    /// next look into the ring.
    fn follow(&self, taker: &mut Taker) {
        let head = self.control().event_head().load(Ordering::Relaxed);
        if head != taker.told && taker.claims.is_empty() && taker.consumer.follow(head).is_ok() {
            (taker.free, taker.told) = (head, head);
        }
    }

    #[inline(always)]
    pub(crate) fn settle(&self, taker: &mut Taker, ticket: Ticket) {
        if let Some(loan) = taker.settle(ticket) {
            self.give_loan_back(loan);
        }
        self.report_progress(taker);
    }

    #[inline(always)]
    fn report_progress(&self, taker: &mut Taker) {
        // With a backlog every event is reported, or the daemon would take a slow reader for a stalled one.
        if taker.free.abs_diff(taker.told) >= GIVE_BACK_EVERY || self.more_follows() {
            self.give_back(taker);
        }
    }

    #[inline]
    pub(crate) fn give_back(&self, taker: &mut Taker) {
        if taker.told == taker.free {
            return;
        }
        taker.told = taker.free;
        let control = self.control();
        control.event_head().store(taker.free, Ordering::Release);
        // A daemon that waits for room has much to bring: it comes for half of what it fills, not for each event.
        let share = event_share(control.request_share().load(Ordering::Relaxed), taker.area.size);
        let tail = control.event_tail().load(Ordering::Relaxed);
        let end = if taker.free <= share { share } else { taker.area.size };
        let unread = if tail >= taker.free { tail - taker.free } else { end - (taker.free - tail) };
        if unread <= share / 2 && signal::must_wake(control.event_room_wanted()) {
            self.ring_daemon(b'.');
        }
    }
}
