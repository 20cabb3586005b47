//! One connection to the daemon, shared by all threads of a program.
//!
//! Three independent parts, each under its own lock, none held across a wait that depends on
//! the daemon: sending (one producer for all threads), synchronous calls (one outstanding),
//! taking events (`take.rs`).
//!
//! After a fork two processes have the connection. They may use it in turn, as with the
//! original: where a call goes on from (tail, head, request number) stands in the shared
//! memory, and what a process knows itself is only good as long as that agrees. Locks that a
//! thread of the parent held at the fork stay locked in the child; see `lock.rs`.

use std::os::fd::RawFd;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use evensong_proto::{RecordHeader, Service, Status, MAX_BODY};
use evensong_shm::{futex_wait, signal, Area, Body, Control, Memory, Producer, Reach, Return};
use parking_lot::{Mutex, MutexGuard};

use crate::known::{Holding, Known};
use crate::lock::Owner;
use crate::take::Taker;
use crate::{connect, sys};

/// Longest wait for room in a full request ring before `CS_ERR_TRY_AGAIN`.
const ROOM_WAIT: Duration = Duration::from_micros(400);
/// How often, at most, a caller that is busy looks whether the daemon still lives.
const LIVENESS_EVERY: Duration = Duration::from_millis(100);
/// Sleep slices of a synchronous call, between which it looks whether the daemon still lives.
const CALL_SLICE: Duration = Duration::from_millis(100);
/// Turns that a synchronous call spins before it sleeps.
const CALL_SPIN: u32 = 400;
/// Part of the request ring that is preferred while the daemon keeps pace.
const WARM: Return = Return::within(256 * 1024);

struct Sender {
    producer: Producer,
    looked: Duration,
}

/// A connection; closed and unmapped on drop.
pub struct Connection {
    socket: sys::Socket,
    pub(crate) memory: Memory,
    owner: Owner,
    sender: Known<Sender>,
    calls: Known<()>,
    taker: Known<Taker>,
    gone: AtomicBool,
    pub(crate) sent: AtomicBool,
    /// The thread that dispatched last ([`sys::thread_mark`]); 0: none.
    dispatcher: AtomicUsize,
    /// Messages sent since a dispatch last took everything.
    pub(crate) sent_since_quiet: AtomicU32,
    /// The program waits for each message's answer before the next (see `take.rs`).
    pub(crate) answer_expected: AtomicBool,
    /// Waiting for lent memory was vain, and none has come back since.
    pub(crate) loans_stall: AtomicBool,
    /// Large zero-copy units that [`crate::cpg::SharedBuffers`] holds.
    pub(crate) reserved_units: AtomicU32,
    /// A call waits for room in the request ring.
    call_wants_room: AtomicBool,
}

impl Connection {
    /// Connects to the daemon of this instance for a service. The error is a `cs_error_t`.
    pub fn connect(service: Service) -> Result<Connection, Status> {
        Connection::connect_within(service, None)
    }

    /// The same; a daemon that is there and does not answer for as long as `patience` is [`Status::Timeout`].
    pub(crate) fn connect_within(service: Service, patience: Option<Duration>) -> Result<Connection, Status> {
        let (socket, memory) = connect::establish(service, patience)?;
        let requests = memory.requests();
        let taker = Taker::new(memory.events());
        Ok(Connection {
            sender: Known::new(Sender { producer: Producer::new(requests, WARM), looked: sys::coarse_now() }),
            socket: sys::Socket::new(socket),
            memory,
            owner: Owner::new(),
            calls: Known::new(()),
            taker: Known::new(taker),
            gone: AtomicBool::new(false),
            sent: AtomicBool::new(false),
            dispatcher: AtomicUsize::new(0),
            sent_since_quiet: AtomicU32::new(0),
            answer_expected: AtomicBool::new(false),
            loans_stall: AtomicBool::new(false),
            reserved_units: AtomicU32::new(0),
            call_wants_room: AtomicBool::new(false),
        })
    }

    /// The descriptor to poll: readable while a callback is due or the daemon is gone.
    pub fn fd(&self) -> RawFd {
        self.socket.fd()
    }

    /// Largest message that travels in one piece.
    pub fn max_atomic(&self) -> u32 {
        self.memory.layout().max_atomic
    }

    /// Whether senders of this connection's group are held back for a member that lags.
    #[inline]
    pub fn flow_control(&self) -> bool {
        self.control().flow_state().load(Ordering::Relaxed) != 0
    }

    #[inline]
    pub(crate) fn control(&self) -> Control<'_> {
        Control(&self.memory)
    }

    /// Locks something that threads using this connection share. `None`: this is a forked child,
    /// and the lock was taken at the time of the fork, or is taken for long; to be answered with
    /// `CS_ERR_TRY_AGAIN`.
    #[inline]
    pub fn lock<'a, T>(&self, mutex: &'a Mutex<T>) -> Option<MutexGuard<'a, T>> {
        mutex.try_lock().or_else(|| self.owner.lock_contended(mutex))
    }

    /// The same, and `None` also in a signal handler that interrupted whoever has it.
    #[inline]
    pub fn hold<'a, T>(&self, known: &'a Known<T>) -> Option<Holding<'a, T>> {
        known.lock(&self.owner)
    }

    /// Holds what takes events.
    #[inline]
    pub(crate) fn taker(&self) -> Option<Holding<'_, Taker>> {
        self.hold(&self.taker)
    }

    /// Whether the daemon was found gone; stays so.
    #[inline]
    pub fn is_gone(&self) -> bool {
        self.gone.load(Ordering::Relaxed)
    }

    pub(crate) fn mark_gone(&self) {
        self.gone.store(true, Ordering::Relaxed);
    }

    /// Ends the connection: the daemon sees it closed, whoever polls the descriptor wakes up.
    /// Descriptor and memory stay until the last reference is dropped, so that calls under way
    /// in other threads have what they use.
    pub fn shut_down(&self) {
        self.mark_gone();
        // Fails only when the daemon closed it first, which is as good.
        let _ = nix::sys::socket::shutdown(self.fd(), nix::sys::socket::Shutdown::Both);
    }

    /// Looks at the socket whether the daemon is there.
    pub fn look_alive(&self) -> bool {
        if !self.is_gone() && sys::hung_up(self.fd()) {
            self.mark_gone();
        }
        !self.is_gone()
    }

    /// Rings the daemon. A full socket buffer is as good as a ring: it has bytes to read.
    pub(crate) fn ring_daemon(&self, byte: u8) {
        // A daemon that is woken on this thread's processor keeps the thread from running.
        Control(&self.memory).client_cpu().store(sys::processor() + 1, Ordering::Relaxed);
        if let Err(error) = sys::send_byte(self.fd(), byte) {
            if !matches!(error.kind(), std::io::ErrorKind::WouldBlock | std::io::ErrorKind::Interrupted) {
                self.mark_gone();
            }
        }
    }

    /// Sends one request that has no reply. Waits shortly for room; then `CS_ERR_TRY_AGAIN`.
    ///
    /// # Safety
    /// Every entry of `iov` describes readable memory, or has length 0.
    #[inline]
    pub unsafe fn send(&self, kind: u16, flags: u16, a: u32, head: &[u8], iov: &[libc::iovec]) -> Result<(), Status> {
        // SAFETY: the caller's promise is passed on.
        let header = RecordHeader { len: unsafe { body_length(head, iov) }?, kind, flags, a, b: 0 };
        // SAFETY: as above.
        unsafe { self.send_record(header, head, iov) }
    }

    /// # Safety
    /// As [`Connection::send`].
    #[inline]
    pub(crate) unsafe fn send_record(
        &self,
        header: RecordHeader,
        head: &[u8],
        iov: &[libc::iovec],
    ) -> Result<(), Status> {
        self.may_send()?;
        // Other threads that send all the time would leave a call none of the room that comes up.
        // SAFETY: the caller's promise is passed on.
        if !self.call_wants_room.load(Ordering::Relaxed) && unsafe { self.try_send(header, head, iov) }? {
            self.sent_one();
            return Ok(());
        }
        // SAFETY: as above.
        unsafe { self.retry_send(header, head, iov) }
    }

    /// The slow path of [`Connection::send_record`]: waits briefly for space.
    ///
    /// # Safety
    /// As [`Connection::send`].
    #[cold]
    unsafe fn retry_send(&self, header: RecordHeader, head: &[u8], iov: &[libc::iovec]) -> Result<(), Status> {
        if self.holds_itself_up() {
            // Whether the daemon lives, `try_send` looks now and then; a look each time would
            // cost programs that dispatch one message and try again more than the message.
            return if self.is_gone() { Err(Status::Library) } else { Err(Status::TryAgain) };
        }
        let deadline = Instant::now() + ROOM_WAIT;
        loop {
            let left = deadline.saturating_duration_since(Instant::now());
            if left.is_zero() {
                return if self.look_alive() { Err(Status::TryAgain) } else { Err(Status::Library) };
            }
            self.wait_for_room(left);
            // SAFETY: this function's contract.
            if !self.call_wants_room.load(Ordering::Relaxed) && unsafe { self.try_send(header, head, iov) }? {
                self.sent_one();
                return Ok(());
            }
        }
    }

    /// Whether the program may send at all; not while it has left so much unread that it has to read first.
    #[inline]
    pub fn may_send(&self) -> Result<(), Status> {
        if !self.has_to_read_first() {
            return Ok(());
        }
        // A daemon that is gone never takes that back.
        let mut sender = self.hold(&self.sender).ok_or(Status::TryAgain)?;
        self.look_now_and_then(&mut sender);
        Err(if self.is_gone() { Status::Library } else { Status::TryAgain })
    }

    #[inline]
    fn look_now_and_then(&self, sender: &mut Sender) {
        let now = sys::coarse_now();
        if now != sender.looked && now - sender.looked >= LIVENESS_EVERY {
            sender.looked = now;
            self.look_alive();
        }
    }

    /// Remembers who dispatches.
    #[inline]
    pub(crate) fn note_dispatcher(&self) {
        let mark = sys::thread_mark();
        if self.dispatcher.load(Ordering::Relaxed) != mark {
            self.dispatcher.store(mark, Ordering::Relaxed);
        }
    }

    /// Whether some other thread than this one dispatches.
    pub(crate) fn is_dispatched_by_another(&self) -> bool {
        let mark = self.dispatcher.load(Ordering::Relaxed);
        mark != 0 && mark != sys::thread_mark()
    }

    /// Whether waiting for room is vain: a quarter of the event ring waits for this very thread to
    /// dispatch it, and until then the daemon takes no more. Programs send in a loop and dispatch
    /// when told to try again; each would lose the whole wait every time. Where another thread
    /// dispatches, it is the other way round: trying again at once would only keep that from it.
    pub(crate) fn holds_itself_up(&self) -> bool {
        if self.dispatcher.load(Ordering::Relaxed) != sys::thread_mark() {
            return false;
        }
        let control = self.control();
        let (tail, head) = (control.event_tail(), control.event_head());
        let due = tail.load(Ordering::Relaxed).wrapping_sub(head.load(Ordering::Relaxed));
        due >= self.memory.events().size / 4
    }

    #[inline]
    fn sent_one(&self) {
        // Not atomic on purpose: a lost count only spoils a guess.
        let before = self.sent_since_quiet.load(Ordering::Relaxed);
        // Only 0, 1 and more matter, and the dispatching thread reads this cache line.
        if before < 2 {
            self.sent_since_quiet.store(before + 1, Ordering::Relaxed);
        }
        if before == 0 && self.answer_expected.load(Ordering::Relaxed) {
            self.await_answer();
        }
    }

    fn wait_for_room(&self, at_most: Duration) {
        let control = self.control();
        let before = control.request_head().load(Ordering::Acquire);
        let now = signal::announce(control.request_room_wanted(), control.request_head());
        if now == before {
            futex_wait(control.request_head(), now, at_most);
        }
    }

    #[inline]
    unsafe fn try_send(&self, header: RecordHeader, head: &[u8], iov: &[libc::iovec]) -> Result<bool, Status> {
        let control = self.control();
        let mut sender = self.hold(&self.sender).ok_or(Status::TryAgain)?;
        self.look_now_and_then(&mut sender);
        if self.is_gone() {
            return Err(Status::Library);
        }
        let tail = control.request_tail().load(Ordering::Relaxed);
        sender.producer.follow(tail, control.request_head()).map_err(|_| Status::Library)?;
        sender.producer.set_share(control.request_share().load(Ordering::Relaxed));
        let head_word = control.request_head();
        let pushed = match iov {
            // The common shapes cost no list.
            [] => sender.producer.push(&self.memory, head_word, header, &[Body::of_slice(head)], Reach::Share),
            [one] if head.is_empty() => {
                // SAFETY: the caller's promise.
                let parts = [Body::of_slice(unsafe { bytes(one) })];
                sender.producer.push(&self.memory, head_word, header, &parts, Reach::Share)
            }
            [one] => {
                // SAFETY: the caller's promise.
                let parts = [Body::of_slice(head), Body::of_slice(unsafe { bytes(one) })];
                sender.producer.push(&self.memory, head_word, header, &parts, Reach::Share)
            }
            many => {
                let mut parts = Vec::with_capacity(many.len() + 1);
                parts.push(Body::of_slice(head));
                // SAFETY: the caller's promise.
                parts.extend(many.iter().map(|part| Body::of_slice(unsafe { bytes(part) })));
                sender.producer.push(&self.memory, head_word, header, &parts, Reach::Share)
            }
        };
        if !pushed.map_err(|_| Status::Library)? {
            return Ok(false);
        }
        if !self.sent.load(Ordering::Relaxed) {
            self.sent.store(true, Ordering::Relaxed);
        }
        if signal::publish(control.request_tail(), sender.producer.tail(), control.request_asleep()) {
            self.ring_daemon(b'.');
            if self.is_gone() {
                return Err(Status::Library);
            }
        }
        Ok(true)
    }

    /// Sends one request and waits for its reply: the daemon's error code and the body.
    /// One call at a time; others wait their turn.
    ///
    /// # Safety
    /// As [`Connection::send`].
    pub unsafe fn call(
        &self,
        kind: u16,
        flags: u16,
        a: u32,
        head: &[u8],
        iov: &[libc::iovec],
    ) -> Result<(Status, Vec<u8>), Status> {
        let turn = self.hold(&self.calls);
        // A signal handler that interrupted a call asks on top of it. Its answer may cover that of the
        // interrupted one, which then fails; most such handlers end the program.
        let interrupts = turn.is_none();
        if interrupts && !self.calls.is_mine() {
            return Err(Status::TryAgain);
        }
        let last = self.control().call_seq();
        // In one step: a handler may come in between and ask as well. 0 is no number.
        let next = || last.fetch_add(1, Ordering::Relaxed).wrapping_add(1);
        let number = Some(next()).filter(|number| *number != 0).unwrap_or_else(next);
        // SAFETY: the caller's promise is passed on.
        let header = RecordHeader { len: unsafe { body_length(head, iov) }?, kind, flags, a, b: number };
        // A thread that waits here cannot dispatch, and may be the only one that does. The daemon, which takes
        // requests in their order and those before this one only where there is room for what they bring
        // about, keeps events for the program meanwhile.
        let waits = self.control().call_waits();
        waits.store(1, Ordering::Relaxed);
        // SAFETY: as above.
        let answer = unsafe { self.ask_and_wait(header, head, iov) };
        waits.store(u32::from(interrupts), Ordering::Relaxed);
        self.call_has_room();
        answer
    }

    unsafe fn ask_and_wait(
        &self,
        header: RecordHeader,
        head: &[u8],
        iov: &[libc::iovec],
    ) -> Result<(Status, Vec<u8>), Status> {
        // SAFETY: the caller's promise is passed on.
        while !unsafe { self.try_send(header, head, iov) }? {
            self.call_wants_room.store(true, Ordering::Relaxed);
            self.wait_for_room(CALL_SLICE);
            if !self.look_alive() {
                return Err(Status::Library);
            }
        }
        self.call_has_room();
        self.wait_for_reply(header.b)?;
        self.read_reply(header.b)
    }

    fn call_has_room(&self) {
        if self.call_wants_room.load(Ordering::Relaxed) {
            self.call_wants_room.store(false, Ordering::Relaxed);
        }
    }

    fn wait_for_reply(&self, number: u32) -> Result<(), Status> {
        let control = self.control();
        let seq = control.reply_seq();
        for _ in 0..CALL_SPIN {
            if is_answered(seq.load(Ordering::Acquire), number) {
                return Ok(());
            }
            std::hint::spin_loop();
        }
        loop {
            let now = signal::announce(control.reply_waiting(), seq);
            if is_answered(now, number) {
                signal::withdraw(control.reply_waiting());
                return Ok(());
            }
            futex_wait(seq, now, CALL_SLICE);
            if !is_answered(seq.load(Ordering::Acquire), number) && !self.look_alive() {
                return Err(Status::Library);
            }
        }
    }

    fn read_reply(&self, number: u32) -> Result<(Status, Vec<u8>), Status> {
        let area = self.memory.replies();
        let mut header = [0; 16];
        self.memory.read(area, 0, &mut header);
        let word = |at: usize| u32::from_ne_bytes([header[at], header[at + 1], header[at + 2], header[at + 3]]);
        let len = word(8);
        if word(0) != number && is_answered(word(0), number) {
            // Parent and child, or a call and a signal handler, asked at the same time: the other's answer came on top.
            return Err(Status::Library);
        }
        if word(0) != number || len > area.size - 16 {
            self.mark_gone();
            return Err(Status::Library);
        }
        let mut body = vec![0; len as usize];
        self.memory.read(Area { offset: area.offset + 16, size: area.size - 16 }, 0, &mut body);
        Ok((Status::from_code(word(4)).unwrap_or(Status::Library), body))
    }
}

/// Whether the request answered last is this one or a later one.
fn is_answered(last: u32, number: u32) -> bool {
    last.wrapping_sub(number) < u32::MAX / 2
}

/// Total length, or `CS_ERR_TOO_BIG` beyond what a record can hold.
///
/// # Safety
/// `iov` is an array that can be read; the memory it describes is not touched.
#[inline]
unsafe fn body_length(head: &[u8], iov: &[libc::iovec]) -> Result<u32, Status> {
    let total = iov.iter().try_fold(head.len(), |sum, part| sum.checked_add(part.iov_len));
    total.and_then(|total| u32::try_from(total).ok()).filter(|total| *total <= MAX_BODY).ok_or(Status::TooBig)
}

/// The memory of one iovec; a null pointer with length 0 is an empty slice.
///
/// # Safety
/// The entry describes readable memory, or has length 0.
#[inline]
pub(crate) unsafe fn bytes(part: &libc::iovec) -> &[u8] {
    if part.iov_len == 0 {
        return &[];
    }
    // SAFETY: the caller's promise.
    unsafe { std::slice::from_raw_parts(part.iov_base.cast::<u8>(), part.iov_len) }
}
