//! Every interleaving of the ring's positions and of its two sleep handshakes, by loom.
//!
//! Run with `RUSTFLAGS="--cfg loom" cargo test -p evensong-shm --test loom --profile plain`.
//! The model uses the real handshake (`signal`) and the real placement (`plan`); record
//! contents are loom cells, so that a read that is not ordered after its write is an error.

#![cfg(loom)]

use evensong_shm::offer::Offer;
use evensong_shm::{place, record_size, signal, Place, Return};
use loom::cell::UnsafeCell;
use loom::sync::atomic::{AtomicU32, Ordering};
use loom::sync::Arc;
use loom::thread;

/// Four records of one header each, and a header's room for the filler.
const SIZE: u32 = 16 * 4;
/// The producer goes back to the start when it has to.
const NEVER: Return = Return { free: SIZE, unread: 0 };

struct Shared {
    tail: AtomicU32,
    head: AtomicU32,
    asleep: AtomicU32,
    room_wanted: AtomicU32,
    /// Doorbells: what would be a byte in the socket, a futex wake.
    bell: AtomicU32,
    room_bell: AtomicU32,
    cells: Vec<UnsafeCell<u32>>,
}

impl Shared {
    fn new() -> Arc<Shared> {
        Arc::new(Shared {
            tail: AtomicU32::new(0),
            head: AtomicU32::new(0),
            asleep: AtomicU32::new(0),
            room_wanted: AtomicU32::new(0),
            bell: AtomicU32::new(0),
            room_bell: AtomicU32::new(0),
            cells: (0..SIZE / 16).map(|_| UnsafeCell::new(0)).collect(),
        })
    }

    fn write(&self, at: u32, value: u32) {
        // SAFETY: the protocol under test says that nobody else has this cell now; loom checks.
        self.cells[(at / 16) as usize].with_mut(|cell| unsafe { *cell = value });
    }

    fn read(&self, at: u32) -> u32 {
        // SAFETY: as above.
        self.cells[(at / 16) as usize].with(|cell| unsafe { *cell })
    }
}

const JUMP: u32 = u32::MAX;

/// Sends 1..=count; when full announces and waits for the room bell.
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
                    shared.bell.fetch_add(1, Ordering::Release);
                }
            }
            None => {
                let now = signal::announce(&shared.room_wanted, &shared.head);
                if now == head {
                    while shared.room_bell.swap(0, Ordering::Acquire) == 0 {
                        thread::yield_now();
                    }
                } else {
                    signal::withdraw(&shared.room_wanted);
                }
            }
        }
    }
}

/// Takes `count` values; when empty announces and sleeps until rung.
fn consume(shared: &Shared, count: u32) {
    let (mut head, mut expected) = (0, 1);
    while expected <= count {
        let tail = shared.tail.load(Ordering::Acquire);
        if tail == head {
            let now = signal::announce(&shared.asleep, &shared.tail);
            if now == head {
                while shared.bell.swap(0, Ordering::Acquire) == 0 {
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
        if signal::publish(&shared.head, head, &shared.room_wanted) {
            shared.room_bell.fetch_add(1, Ordering::Release);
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
fn two_messages_arrive_and_nobody_sleeps_for_ever() {
    explore(2, 3);
}

#[test]
fn a_ring_that_fills_and_jumps_loses_nothing() {
    explore(5, 2);
}

/// The descriptor's readiness: after any interleaving of one event and one dispatch that finds
/// the ring empty, either the byte is there or the client knows that it must ask for it.
#[test]
fn descriptor_is_never_quiet_while_an_event_is_due() {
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
        // The client has drained its byte and arms again.
        let seen = signal::announce(&armed, &tail);
        let asks = seen != 0 && signal::withdraw(&armed);
        daemon.join().expect("the daemon ends");
        let rung = byte.load(Ordering::Acquire) == 1;
        let still_armed = armed.load(Ordering::Acquire) == 1;
        assert!(rung || asks, "an event is due, no byte, and nobody knows");
        assert!(!(rung && asks), "two bytes for one event");
        assert!(!still_armed, "armed while an event is due");
    });
}

/// The client's side of the descriptor, as `ipc/connection` keeps it: what was taken is told, then the
/// byte is read back and the descriptor armed; an event that came in between leaves the byte missing.
struct Descriptor {
    head: u32,
    byte_missing: bool,
}

struct Words {
    tail: AtomicU32,
    head: AtomicU32,
    armed: AtomicU32,
    room_wanted: AtomicU32,
    bytes: AtomicU32,
}

impl Words {
    fn new() -> Arc<Words> {
        Arc::new(Words {
            tail: AtomicU32::new(0),
            head: AtomicU32::new(0),
            armed: AtomicU32::new(1),
            room_wanted: AtomicU32::new(0),
            bytes: AtomicU32::new(0),
        })
    }

    /// The daemon's side: what was published before is rung for, if need be.
    fn ring(&self, shown: u32) {
        if signal::must_notify(&self.armed, &self.head, shown) {
            self.bytes.fetch_add(1, Ordering::Release);
        }
    }
}

impl Descriptor {
    fn dispatch(&mut self, words: &Words) {
        let taken = words.tail.load(Ordering::Acquire);
        if taken != self.head {
            self.head = taken;
            signal::publish(&words.head, taken, &words.room_wanted);
        }
        if words.armed.load(Ordering::Acquire) != 0 || (!self.byte_missing && !self.drain(words)) {
            return;
        }
        self.byte_missing = false;
        signal::announce(&words.armed, &words.tail);
        if words.tail.load(Ordering::Acquire) != self.head && signal::withdraw(&words.armed) {
            self.byte_missing = true;
        }
    }

    /// The byte is there, or the daemon stands between taking the announcement and sending. False: it
    /// gave the announcement back, which must not be repeated: the daemon may have taken it again.
    fn drain(&self, words: &Words) -> bool {
        loop {
            if words.bytes.load(Ordering::Acquire) != 0 {
                words.bytes.fetch_sub(1, Ordering::AcqRel);
                return true;
            }
            if words.armed.load(Ordering::Acquire) != 0 {
                return false;
            }
            thread::yield_now();
        }
    }

    /// Hands out one event, if there is one; its place is given back later. What is due besides has to show
    /// while its callback runs.
    fn hand_out(&mut self, words: &Words) {
        if words.tail.load(Ordering::Acquire) == self.head {
            return;
        }
        self.head += 16;
        if !std::mem::take(&mut self.byte_missing) {
            return;
        }
        if words.tail.load(Ordering::Acquire) == self.head {
            signal::announce(&words.armed, &words.tail);
            if words.tail.load(Ordering::Acquire) == self.head || !signal::withdraw(&words.armed) {
                return;
            }
        }
        // The daemon is asked for the byte.
        words.bytes.fetch_add(1, Ordering::Release);
    }

    /// After both sides are done: a due event has a byte or the client knows that it must ask for one,
    /// never both; and a program that polls is not woken for nothing.
    fn check(&self, words: &Words) {
        let due = words.tail.load(Ordering::Acquire) != self.head;
        let readable = words.bytes.load(Ordering::Acquire);
        assert!(readable <= 1, "two bytes at a time");
        assert!(!due || readable == 1 || self.byte_missing, "due, no byte, and nobody knows");
        assert!(due || readable == 0, "readable, and nothing is due");
        assert!(!(readable == 1 && self.byte_missing), "a second byte would be asked for");
        assert!(readable == 0 || words.armed.load(Ordering::Acquire) == 0, "armed while the byte is there");
    }
}

fn explore_descriptor(daemon: impl Fn(&Words) + Send + Sync + Copy + 'static, dispatches: u32) {
    let mut model = loom::model::Builder::new();
    model.preemption_bound = Some(3);
    model.check(move || {
        let words = Words::new();
        let thread = {
            let words = Arc::clone(&words);
            thread::spawn(move || daemon(&words))
        };
        let mut descriptor = Descriptor { head: 0, byte_missing: false };
        (0..dispatches).for_each(|_| descriptor.dispatch(&words));
        thread.join().expect("the daemon ends");
        descriptor.check(&words);
    });
}

#[test]
fn descriptor_stays_exact_over_several_dispatches() {
    let daemon = |words: &Words| {
        for end in [16, 32] {
            words.tail.store(end, Ordering::Release);
            words.ring(end);
        }
    };
    explore_descriptor(daemon, 2);
}

/// A program that looks by itself is left alone at first: the bell for two events comes later, if at all.
#[test]
fn descriptor_stays_exact_for_who_is_left_alone() {
    let daemon = |words: &Words| {
        words.tail.store(16, Ordering::Release);
        words.tail.store(32, Ordering::Release);
        words.ring(32);
    };
    explore_descriptor(daemon, 2);
}

/// A callback polls, and so does another thread meanwhile.
#[test]
fn descriptor_is_exact_while_an_event_is_handed_out() {
    let mut model = loom::model::Builder::new();
    model.preemption_bound = Some(3);
    model.check(|| {
        let words = Words::new();
        let daemon = {
            let words = Arc::clone(&words);
            thread::spawn(move || {
                for end in [16, 32, 48] {
                    words.tail.store(end, Ordering::Release);
                    words.ring(end);
                }
            })
        };
        let mut descriptor = Descriptor { head: 0, byte_missing: false };
        descriptor.dispatch(&words);
        descriptor.hand_out(&words);
        daemon.join().expect("the daemon ends");
        assert!(!descriptor.byte_missing);
        let due = words.tail.load(Ordering::Acquire) != descriptor.head;
        let readable = words.bytes.load(Ordering::Acquire);
        assert!(readable <= 1 && (!due || readable == 1), "due {due}, {readable} bytes");
    });
}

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
