//! Writes the persistent [`State`] on a separate thread, because a disk may stall for seconds and the token must not.
//!
//! No other node may learn of a ring sequence number that could repeat after a restart, so numbers are reserved on disk
//! before they are used. Each write stores the current number plus [`AHEAD`], and the next write starts when half of
//! that reserve is used up.
//!
//! If a new ring's number is above the stored value, the event loop keeps running but holds back its outgoing frames,
//! for at most [`WAIT_MAX`]. After that, an error is logged and the ring continues, as after a failed write. No frames
//! are held again until the disk has caught up; meanwhile each new value replaces the unwritten one before it. Frames
//! never wait for the expected votes or the quorum memory to be written. At shutdown, the last writes get another
//! [`WAIT_MAX`].

use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use super::{QuorumRecord, State};
use crate::failures::{self, Operation};
use crate::log::{self, Subsystem};

/// How long frames wait for the disk: less than the default token timeout.
const WAIT_MAX: Duration = Duration::from_millis(500);
/// How many ring sequence numbers a write reserves beyond the current one. Each ring adds 4, so this covers 64 rings.
const AHEAD: u64 = 256;

/// The event loop's handle of the writer thread.
#[derive(Debug)]
pub struct Writer {
    state: State,
    shared: Arc<Shared>,
    /// Whether the thread was started.
    runs: bool,
    /// The ring sequence number that frames wait for, and until when.
    awaited: Option<(u64, Instant)>,
    /// `WAIT_MAX`, except in tests.
    wait_max: Duration,
}

/// The state that the event loop and the thread share.
#[derive(Debug, Default)]
struct Shared {
    queue: Mutex<WriteQueue>,
    changed: Condvar,
}

/// The values that wait to be written.
#[derive(Debug, Default)]
struct Values {
    ring_seq: Option<u64>,
    quorum: Option<QuorumRecord>,
    votes: Option<u32>,
}

/// The thread's work and its progress.
#[derive(Debug, Default)]
struct WriteQueue {
    values: Values,
    /// The ring sequence number that the thread last wrote, or 0 before its first write. A restarted daemon gives its
    /// rings higher numbers than this.
    stored: u64,
    /// Whether the thread has taken values and is writing them.
    writing: bool,
    /// Whether a wait for the disk has timed out and the thread has not caught up since.
    stalled: bool,
    /// Whether the `Writer` has been dropped.
    closed: bool,
}

impl WriteQueue {
    fn has_values(&self) -> bool {
        let Values { ring_seq, quorum, votes } = &self.values;
        ring_seq.is_some() || quorum.is_some() || votes.is_some()
    }

    fn is_busy(&self) -> bool {
        self.writing || self.has_values()
    }
}

impl Writer {
    /// `last` is the last ring sequence number in `state`. Starts at once to reserve the following ones.
    pub fn new(state: State, last: u64) -> Writer {
        let mut writer = Writer { state, shared: Arc::default(), runs: false, awaited: None, wait_max: WAIT_MAX };
        writer.submit(|values| values.ring_seq = Some(last + AHEAD));
        writer
    }

    /// Starts to reserve `seq` on disk if necessary, without blocking. [`Writer::is_pending`] says whether frames must
    /// wait for the write.
    pub fn store_ring_seq(&mut self, seq: u64) {
        let stored = self.shared.queue().stored;
        if stored < seq + AHEAD / 2 {
            self.submit(|values| values.ring_seq = Some(seq + AHEAD));
        }
        if stored < seq && self.runs && !self.shared.queue().stalled {
            let deadline = self.awaited.map_or_else(|| Instant::now() + self.wait_max, |(_, deadline)| deadline);
            self.awaited = Some((seq, deadline));
        }
    }

    /// Whether frames must still wait for the last ring sequence number.
    pub fn is_pending(&mut self) -> bool {
        let Some((seq, deadline)) = self.awaited else { return false };
        let mut queue = self.shared.queue();
        if queue.stored < seq && queue.is_busy() {
            if Instant::now() < deadline {
                return true;
            }
            queue.stalled = true;
            self.log_error("is not responding; the ring continues, but after a restart ring ids may repeat");
        }
        self.awaited = None;
        false
    }

    /// Stores the highest expected votes in the background.
    pub fn store_expected_votes(&mut self, votes: u32) {
        self.submit(|values| values.votes = Some(votes));
    }

    /// Stores the quorum memory in the background.
    pub fn store_quorum_memory(&mut self, record: QuorumRecord) {
        self.submit(|values| values.quorum = Some(record));
    }

    fn submit(&mut self, put: impl FnOnce(&mut Values)) {
        put(&mut self.shared.queue().values);
        self.shared.changed.notify_all();
        if self.runs {
            return;
        }
        let (shared, state) = (Arc::clone(&self.shared), self.state.clone());
        match std::thread::Builder::new().name("state".to_owned()).spawn(move || shared.work(&state)) {
            Ok(_thread) => self.runs = true,
            Err(error) => {
                failures::set(Operation::State, &error);
                let dir = self.state.dir().display();
                log::error!(
                    Subsystem::Totem,
                    "Cannot start a thread to write {dir}: {error}; after a restart ring ids may repeat"
                );
            }
        }
    }

    fn log_error(&self, problem: &str) {
        log::error!(Subsystem::Totem, "The state directory {} {problem}", self.state.dir().display());
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        self.shared.queue().closed = true;
        self.shared.changed.notify_all();
        if self.runs {
            let waited =
                self.shared.changed.wait_timeout_while(self.shared.queue(), self.wait_max, |queue| queue.is_busy());
            if waited.unwrap_or_else(PoisonError::into_inner).1.timed_out() {
                self.log_error("is not responding at shutdown; after a restart ring ids may repeat");
            }
        }
    }
}

impl Shared {
    /// Locks the queue. Poisoning is ignored, because no code leaves the queue half updated.
    fn queue(&self) -> MutexGuard<'_, WriteQueue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The thread's main loop: writes queued values until the `Writer` is dropped.
    fn work(&self, state: &State) {
        while let Some(Values { ring_seq, quorum, votes }) = self.next(state) {
            if let Some(seq) = ring_seq.filter(|seq| state.store_ring_seq(*seq)) {
                self.queue().stored = seq;
            }
            if let Some(record) = quorum {
                state.store_quorum_memory(&record);
            }
            if let Some(votes) = votes {
                state.store_expected_votes(votes);
            }
        }
    }

    /// Waits for queued values and takes them. Returns `None` once the `Writer` is dropped and the queue is empty.
    fn next(&self, state: &State) -> Option<Values> {
        let mut queue = self.queue();
        queue.writing = false;
        if !queue.has_values() {
            if std::mem::take(&mut queue.stalled) {
                log::notice!(Subsystem::Totem, "The state directory {} is responding again", state.dir().display());
            }
            self.changed.notify_all();
        }
        let idle = |queue: &mut WriteQueue| !queue.has_values() && !queue.closed;
        let mut queue = self.changed.wait_while(queue, idle).unwrap_or_else(PoisonError::into_inner);
        queue.writing = queue.has_values();
        queue.writing.then(|| std::mem::take(&mut queue.values))
    }
}

#[cfg(test)]
mod tests {
    use std::fs::OpenOptions;
    use std::path::Path;

    use evensong_core::config::QuorumMemory;
    use evensong_proto::ids::NodeId;
    use nix::sys::stat::Mode;
    use nix::unistd::mkfifo;

    use super::*;

    /// Only a fault makes a test wait this long. A busy host can take longer than `WAIT_MAX` for a write.
    const TIMEOUT: Duration = Duration::from_secs(30);

    /// Simulates a stalled disk: the temporary file becomes a FIFO, and opening it blocks until there is a reader.
    fn block(dir: &Path) {
        mkfifo(&dir.join("ringid_7.new"), Mode::S_IRWXU).expect("a pipe");
    }

    /// Unblocks the stalled write, whose data is lost.
    fn release(dir: &Path) {
        let pipe = dir.join("pipe");
        std::fs::rename(dir.join("ringid_7.new"), &pipe).expect("the FIFO exists");
        OpenOptions::new().read(true).write(true).open(&pipe).expect("it opens at once");
    }

    fn store(writer: &mut Writer, seq: u64) {
        writer.store_ring_seq(seq);
        while writer.is_pending() {
            std::thread::sleep(Duration::from_millis(1));
        }
    }

    fn wait_for(what: &str, done: impl Fn() -> bool) {
        let until = Instant::now() + TIMEOUT;
        while !done() {
            assert!(Instant::now() < until, "{what}");
            std::thread::sleep(Duration::from_millis(2));
        }
    }

    #[test]
    fn frames_are_released_once_the_ring_number_is_stored() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        for alone in [true, false] {
            let state = State::new(dir.path(), NodeId(7), alone);
            let mut writer = Writer::new(state.clone(), 8);
            writer.wait_max = TIMEOUT;
            for seq in (12..2000).step_by(4).chain([5000, 1 << 40]) {
                store(&mut writer, seq);
                let stored = state.ring_seq();
                assert!((seq..=seq + AHEAD).contains(&stored), "{stored} at {seq}");
            }
            writer.store_expected_votes(5);
            drop(writer);
            assert_eq!(state.expected_votes(), 5, "dropping the writer must complete pending writes");
        }
    }

    #[test]
    fn frames_wait_once_for_a_stalled_disk_and_the_latest_values_are_written_when_it_recovers() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let state = State::new(dir.path(), NodeId(7), false);
        let mut writer = Writer::new(state.clone(), 0);
        store(&mut writer, 4);
        wait_for("timed out waiting for the first writes", || !writer.shared.queue().is_busy());
        let first = writer.shared.queue().stored;
        assert!(first >= AHEAD);
        block(dir.path());
        (8..=first).for_each(|seq| store(&mut writer, seq));
        assert!(!writer.shared.queue().stalled, "numbers that are already reserved must not wait for the disk");
        writer.store_ring_seq(first + 4);
        assert!(!writer.shared.queue().stalled, "store_ring_seq itself must not wait for the disk");
        store(&mut writer, first + 4);
        assert!(writer.shared.queue().stalled);
        let began = Instant::now();
        for seq in first + 5..=1000 {
            store(&mut writer, seq);
            writer.store_expected_votes(seq as u32);
        }
        assert!(began.elapsed() < WAIT_MAX * 100, "later stores must not wait for the stalled disk again");
        assert_eq!((state.ring_seq(), state.expected_votes()), (first, 0));
        release(dir.path());
        wait_for("timed out waiting for the writer to recover", || !writer.shared.queue().stalled);
        // The two values are in separate files, so they do not appear at the same moment.
        wait_for("timed out waiting for the latest values to be stored", || {
            (state.ring_seq(), state.expected_votes()) == (1000 + AHEAD, 1000)
        });
        writer.wait_max = TIMEOUT;
        store(&mut writer, 5000);
        assert_eq!(state.ring_seq(), 5000 + AHEAD, "after the recovery, a store must wait for the disk again");
    }

    /// After a start, the first write may still be in progress with another queued behind it. A ring waits only for the
    /// write that covers its number.
    #[test]
    fn a_ring_waits_only_for_the_write_that_covers_its_number() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let mut writer = Writer {
            state: State::new(dir.path(), NodeId(7), false),
            shared: Arc::default(),
            runs: true,
            awaited: None,
            wait_max: TIMEOUT,
        };
        writer.shared.queue().writing = true;
        let shared = Arc::clone(&writer.shared);
        let disk = std::thread::spawn(move || {
            std::thread::sleep(WAIT_MAX / 10);
            shared.queue().stored = AHEAD;
            shared.changed.notify_all();
        });
        store(&mut writer, 4);
        assert!(!writer.shared.queue().stalled);
        disk.join().expect("the thread ends");
        *writer.shared.queue() = WriteQueue::default();
    }

    #[test]
    fn the_latest_quorum_memory_is_written_by_the_shutdown_and_holds_no_frames() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let mut writer = Writer::new(State::new(dir.path(), NodeId(7), false), 0);
        writer.wait_max = TIMEOUT;
        let record = |seq| QuorumRecord::new("demo", &QuorumMemory { dropped: Some(seq), ..QuorumMemory::default() });
        for seq in 1..=100 {
            writer.store_quorum_memory(record(seq));
            assert!(!writer.is_pending());
        }
        drop(writer);
        let bytes = std::fs::read(dir.path().join("quorum_7")).expect("a file");
        assert_eq!(QuorumRecord::decode(&bytes), Some(record(100)));
    }

    #[test]
    fn a_stalled_disk_does_not_block_shutdown() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let state = State::new(dir.path(), NodeId(7), false);
        block(dir.path());
        let mut writer = Writer::new(state.clone(), 4);
        store(&mut writer, 8);
        let shared = Arc::downgrade(&writer.shared);
        drop(writer);
        release(dir.path());
        wait_for("timed out waiting for the thread to end", || shared.strong_count() == 0);
    }
}
