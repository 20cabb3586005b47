//! Model checks with loom of a ring buffer's position updates and of the wake-up handshakes. They explore every
//! interleaving, in the longer tests up to a bound on the number of preemptions.
//!
//! Run with `RUSTFLAGS="--cfg loom" cargo test -p evensong-shm --test loom --profile plain`.
//! The model uses the real handshake (`signal`) and the real placement (`place`); record
//! contents are loom cells, so that a read that is not ordered after its write is an error.

#![cfg(loom)]

use evensong_shm::offer::Offer;
use evensong_shm::wakeup_bytes::{Further, WakeupBytes};
use evensong_shm::{place, record_size, signal, Place, Return};
use loom::cell::UnsafeCell;
use loom::sync::atomic::{AtomicU32, Ordering};
use loom::sync::Arc;
use loom::thread;

/// The size of the ring buffer: four slots, each for a 16-byte record header. One slot always stays free for the filler
/// record, which sends the consumer back to offset 0.
const SIZE: u32 = 16 * 4;
/// Conditions for an early wrap that are never met, so the producer wraps only at the end of the buffer.
const NEVER: Return = Return { free: SIZE, unread: 0 };

struct Shared {
    tail: AtomicU32,
    head: AtomicU32,
    asleep: AtomicU32,
    space_wanted: AtomicU32,
    /// Pending wake-ups of the consumer. Each stands for a byte in the socket.
    wakeups: AtomicU32,
    /// Pending wake-ups of the producer. Each stands for a futex wake.
    space_wakeups: AtomicU32,
    cells: Vec<UnsafeCell<u32>>,
}

impl Shared {
    fn new() -> Arc<Shared> {
        Arc::new(Shared {
            tail: AtomicU32::new(0),
            head: AtomicU32::new(0),
            asleep: AtomicU32::new(0),
            space_wanted: AtomicU32::new(0),
            wakeups: AtomicU32::new(0),
            space_wakeups: AtomicU32::new(0),
            cells: (0..SIZE / 16).map(|_| UnsafeCell::new(0)).collect(),
        })
    }

    fn write(&self, at: u32, value: u32) {
        // SAFETY: the protocol under test gives this thread exclusive use of the cell; loom checks that.
        self.cells[(at / 16) as usize].with_mut(|cell| unsafe { *cell = value });
    }

    fn read(&self, at: u32) -> u32 {
        // SAFETY: as above.
        self.cells[(at / 16) as usize].with(|cell| unsafe { *cell })
    }
}

/// The value of the filler record.
const JUMP: u32 = u32::MAX;

/// Sends the values `1..=count`. Sleeps until woken when the buffer is full.
fn produce(shared: &Shared, count: u32) {
    let (mut tail, mut value) = (0, 1);
    while value <= count {
        let head = shared.head.load(Ordering::Acquire);
        match place(tail, head, record_size(0), SIZE, NEVER) {
            Some(chosen) => {
                if chosen == Place::Start {
                    shared.write(tail, JUMP);
                    tail = 0;
                }
                shared.write(tail, value);
                tail += record_size(0);
                value += 1;
                if signal::publish(&shared.tail, tail, &shared.asleep) {
                    shared.wakeups.fetch_add(1, Ordering::Release);
                }
            }
            None => {
                let now = signal::announce(&shared.space_wanted, &shared.head);
                if now == head {
                    while shared.space_wakeups.swap(0, Ordering::Acquire) == 0 {
                        thread::yield_now();
                    }
                } else {
                    signal::withdraw(&shared.space_wanted);
                }
            }
        }
    }
}

/// Receives `count` values. Sleeps until woken when the buffer is empty.
fn consume(shared: &Shared, count: u32) {
    let (mut head, mut expected) = (0, 1);
    while expected <= count {
        let tail = shared.tail.load(Ordering::Acquire);
        if tail == head {
            let now = signal::announce(&shared.asleep, &shared.tail);
            if now == head {
                while shared.wakeups.swap(0, Ordering::Acquire) == 0 {
                    thread::yield_now();
                }
            } else {
                signal::withdraw(&shared.asleep);
            }
            continue;
        }
        let mut value = shared.read(head);
        if value == JUMP {
            head = 0;
            value = shared.read(head);
        }
        assert_eq!(value, expected, "order or content lost");
        expected += 1;
        head += record_size(0);
        if signal::publish(&shared.head, head, &shared.space_wanted) {
            shared.space_wakeups.fetch_add(1, Ordering::Release);
        }
    }
}

fn explore(count: u32, preemptions: usize) {
    let mut model = loom::model::Builder::new();
    model.preemption_bound = Some(preemptions);
    model.check(move || {
        let shared = Shared::new();
        let producer = {
            let shared = Arc::clone(&shared);
            thread::spawn(move || produce(&shared, count))
        };
        consume(&shared, count);
        producer.join().expect("the producer ends");
    });
}

#[test]
fn two_messages_arrive_without_a_lost_wake_up() {
    explore(2, 3);
}

#[test]
fn a_ring_buffer_that_fills_and_wraps_loses_nothing() {
    explore(5, 2);
}

/// One event races with a dispatch call that finds the ring buffer empty. Afterwards, either the socket holds the
/// wake-up byte, or the client knows that it must request one. The client "arms" the socket by setting the flag that
/// asks the daemon for a byte with the next event.
#[test]
fn descriptor_is_readable_while_an_event_is_pending() {
    loom::model(|| {
        let tail = Arc::new(AtomicU32::new(0));
        let armed = Arc::new(AtomicU32::new(0));
        let byte = Arc::new(AtomicU32::new(0));
        let daemon = {
            let (tail, armed, byte) = (Arc::clone(&tail), Arc::clone(&armed), Arc::clone(&byte));
            thread::spawn(move || {
                if signal::publish(&tail, 16, &armed) {
                    byte.fetch_add(1, Ordering::Release);
                }
            })
        };
        // The client has read the wake-up byte, and arms the socket again.
        let seen = signal::announce(&armed, &tail);
        let client_requests_byte = seen != 0 && signal::withdraw(&armed);
        daemon.join().expect("the daemon ends");
        let notified = byte.load(Ordering::Acquire) == 1;
        let still_armed = armed.load(Ordering::Acquire) == 1;
        assert!(notified || client_requests_byte, "an event is pending, but no byte is sent or requested");
        assert!(!(notified && client_requests_byte), "one event has caused two wake-up bytes");
        assert!(!still_armed, "the flag is still set although an event is pending");
    });
}

/// The words that the client and the daemon share. `bytes` stands for the number of wake-up bytes in the socket.
struct Words {
    tail: AtomicU32,
    head: AtomicU32,
    armed: AtomicU32,
    space_wanted: AtomicU32,
    bytes: AtomicU32,
}

impl Words {
    fn new() -> Arc<Words> {
        Arc::new(Words {
            tail: AtomicU32::new(0),
            head: AtomicU32::new(0),
            armed: AtomicU32::new(1),
            space_wanted: AtomicU32::new(0),
            bytes: AtomicU32::new(0),
        })
    }
}

/// A model of both ends of the socket (`ipc/connection/src/readiness.rs` and `daemon/src/ipc/native/notifier.rs`).
struct CountedSocket {
    words: Arc<Words>,
    counted: AtomicU32,
    unsent: AtomicU32,
}

impl CountedSocket {
    fn account(&self) -> WakeupBytes<'_> {
        WakeupBytes { counted: &self.counted, unsent: &self.unsent }
    }

    /// The daemon publishes an event and sends a byte for it, which fails if `fails` is true.
    fn publish(&self, tail: u32, fails: bool) {
        self.words.tail.store(tail, Ordering::Release);
        if signal::must_notify(&self.words.armed, &self.words.head, tail) {
            self.account().count_first();
        } else if self.account().count_further() != Further::Counted {
            return;
        }
        if fails {
            self.account().add_unsent();
        }
        if !fails || self.account().take_unsent() {
            self.words.bytes.fetch_add(1, Ordering::Release);
        }
    }

    /// The client takes the event at `head`, if there is one, and returns its new head.
    fn take_event(&self, head: u32) -> u32 {
        let Words { tail, armed, .. } = &*self.words;
        if tail.load(Ordering::Acquire) == head {
            return head;
        }
        let head = head + 16;
        signal::publish(&self.words.head, head, &self.words.space_wanted);
        while armed.load(Ordering::Acquire) == 0 && tail.load(Ordering::Acquire) == head {
            let taken = self.account().take_all();
            if taken != 0 {
                self.read(self.account().arm(taken, armed, tail, head));
                return head;
            }
            thread::yield_now();
        }
        self.read(self.account().take_surplus());
        head
    }

    fn read(&self, mut count: u32) {
        while count != 0 {
            if self.words.bytes.load(Ordering::Acquire) != 0 {
                self.words.bytes.fetch_sub(1, Ordering::AcqRel);
            } else if !self.account().take_unsent() {
                thread::yield_now();
                continue;
            }
            count -= 1;
        }
    }
}

#[test]
fn counted_bytes_keep_the_descriptor_exact_in_callbacks_and_after_failed_sends() {
    for (events_taken, failing_tail) in [(1, 0), (2, 0), (2, 16), (2, 32)] {
        let mut model = loom::model::Builder::new();
        model.preemption_bound = Some(3);
        model.check(move || {
            let socket =
                Arc::new(CountedSocket { words: Words::new(), counted: AtomicU32::new(0), unsent: AtomicU32::new(0) });
            let client = {
                let socket = Arc::clone(&socket);
                thread::spawn(move || (0..events_taken).fold(0, |head, _| socket.take_event(head)))
            };
            [16, 32].into_iter().for_each(|tail| socket.publish(tail, tail == failing_tail));
            let pending = client.join().expect("the client ends") != 32;
            let bytes = socket.words.bytes.load(Ordering::Acquire);
            assert_eq!(bytes != 0, pending, "the socket holds {bytes} bytes");
            assert_eq!(socket.counted.load(Ordering::Acquire), bytes);
            assert_eq!(socket.words.armed.load(Ordering::Acquire) == 0, pending);
        });
    }
}

/// The client offers the daemon a zero-copy buffer that holds 7. It overwrites the buffer with 8 as soon as it has
/// withdrawn the offer or the daemon has completed it. The daemon must read either 7 or nothing.
#[test]
fn an_offered_buffer_is_read_or_withdrawn_and_its_sender_is_woken() {
    loom::model(|| {
        let (shared, state) = (Shared::new(), Arc::new(AtomicU32::new(0)));
        shared.write(0, 7);
        assert!(Offer(&state).open());
        let daemon = {
            let (shared, state) = (Arc::clone(&shared), Arc::clone(&state));
            thread::spawn(move || {
                Offer(&state).claim().then(|| (shared.read(0), Offer(&state).complete(&shared.asleep)))
            })
        };
        let withdrawn = Offer(&state).withdraw();
        signal::announce(&shared.asleep, &state);
        let sleeps = !withdrawn && !Offer(&state).is_complete();
        if !sleeps {
            shared.write(0, 8);
        }
        match daemon.join().expect("the daemon ends") {
            Some((value, wakes)) => assert!(value == 7 && !withdrawn && (wakes || !sleeps)),
            None => assert!(withdrawn && Offer(&state).open()),
        }
    });
}
