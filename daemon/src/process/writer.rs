//! Writes the numbers of [`State`] beside the event loop: a disk may stall for seconds, and the token must not.
//!
//! No other node may learn of a ring sequence number that could repeat after a restart, so numbers are stored before
//! they are used: [`AHEAD`] in advance, and the next ones when half of these are used up. If a ring's number is not yet
//! stored, the loop keeps running but holds its frames, for at most [`PATIENCE`]. Then the consequence is logged and the
//! ring continues, as after a failed write. No frames are held again until the disk has caught up; meanwhile the latest
//! number of each kind replaces the one before. No frame depends on the votes. At shutdown the last numbers get as much
//! time again.

use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use super::State;
use crate::log::{self, Subsystem};

/// How long frames wait for a disk: less than the token may be away by default.
const PATIENCE: Duration = Duration::from_millis(500);
/// How far stored numbers are ahead of used ones: 64 rings.
const AHEAD: u64 = 256;

/// The thread that writes, seen from the loop.
#[derive(Debug)]
pub struct Writer {
    state: State,
    desk: Arc<Desk>,
    /// The thread was started.
    runs: bool,
    /// The ring sequence number that frames wait for, and until when.
    awaited: Option<(u64, Instant)>,
}

/// What both see.
#[derive(Debug, Default)]
struct Desk {
    papers: Mutex<Papers>,
    changed: Condvar,
}

#[derive(Debug, Default)]
struct Papers {
    ring_seq: Option<u64>,
    votes: Option<u32>,
    /// After a restart ring numbers are greater than this one.
    stored: u64,
    /// The thread writes something that it took.
    writing: bool,
    /// The loop has waited in vain, and nothing has been finished since.
    stalls: bool,
    /// Nothing more will come.
    closed: bool,
}

impl Papers {
    fn wait_for_thread(&self) -> bool {
        self.ring_seq.is_some() || self.votes.is_some()
    }

    fn are_unfinished(&self) -> bool {
        self.writing || self.wait_for_thread()
    }
}

impl Writer {
    /// For these files, in which `last` was the number of the last ring. Stores the next ones already.
    pub fn new(state: State, last: u64) -> Writer {
        let mut writer = Writer { state, desk: Arc::default(), runs: false, awaited: None };
        writer.hand_over(|papers| papers.ring_seq = Some(last + AHEAD));
        writer
    }

    /// Starts to store a ring sequence number unless that is done; see [`Writer::is_pending`].
    pub fn store_ring_seq(&mut self, seq: u64) {
        let stored = self.desk.papers().stored;
        if stored < seq + AHEAD / 2 {
            self.hand_over(|papers| papers.ring_seq = Some(seq + AHEAD));
        }
        if stored < seq && self.runs && !self.desk.papers().stalls {
            let deadline = self.awaited.map_or_else(|| Instant::now() + PATIENCE, |(_, deadline)| deadline);
            self.awaited = Some((seq, deadline));
        }
    }

    /// Whether frames must still wait for the last ring sequence number.
    pub fn is_pending(&mut self) -> bool {
        let Some((seq, deadline)) = self.awaited else { return false };
        let mut papers = self.desk.papers();
        if papers.stored < seq && papers.are_unfinished() {
            if Instant::now() < deadline {
                return true;
            }
            papers.stalls = true;
            self.complain("is not responding; the ring continues, but after a restart ring ids may repeat");
        }
        self.awaited = None;
        false
    }

    /// The ring sequence number that is on the disk.
    pub fn stored_ring_seq(&self) -> u64 {
        self.desk.papers().stored
    }

    /// Stores the most votes that were ever expected, soon.
    pub fn store_expected_votes(&mut self, votes: u32) {
        self.hand_over(|papers| papers.votes = Some(votes));
    }

    fn hand_over(&mut self, put: impl FnOnce(&mut Papers)) {
        put(&mut self.desk.papers());
        self.desk.changed.notify_all();
        if self.runs {
            return;
        }
        let (desk, state) = (Arc::clone(&self.desk), self.state.clone());
        match std::thread::Builder::new().name("state".to_owned()).spawn(move || desk.work(&state)) {
            Ok(_thread) => self.runs = true,
            Err(error) => {
                let dir = self.state.dir().display();
                log::error!(
                    Subsystem::Totem,
                    "Cannot start a thread to write {dir}: {error}; after a restart ring ids may repeat"
                );
            }
        }
    }

    fn complain(&self, complaint: &str) {
        log::error!(Subsystem::Totem, "The state directory {} {complaint}", self.state.dir().display());
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        self.desk.papers().closed = true;
        self.desk.changed.notify_all();
        if self.runs {
            let waited =
                self.desk.changed.wait_timeout_while(self.desk.papers(), PATIENCE, |papers| papers.are_unfinished());
            if waited.unwrap_or_else(PoisonError::into_inner).1.timed_out() {
                self.complain("is not responding at shutdown; after a restart ring ids may repeat");
            }
        }
    }
}

impl Desk {
    /// Nobody leaves them half changed.
    fn papers(&self) -> MutexGuard<'_, Papers> {
        self.papers.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The thread: writes what comes until nothing more will.
    fn work(&self, state: &State) {
        while let Some((ring_seq, votes)) = self.next(state) {
            if let Some(seq) = ring_seq.filter(|seq| state.store_ring_seq(*seq)) {
                self.papers().stored = seq;
            }
            if let Some(votes) = votes {
                state.store_expected_votes(votes);
            }
        }
    }

    fn next(&self, state: &State) -> Option<(Option<u64>, Option<u32>)> {
        let mut papers = self.papers();
        papers.writing = false;
        if !papers.wait_for_thread() {
            if std::mem::take(&mut papers.stalls) {
                log::notice!(Subsystem::Totem, "The state directory {} is responding again", state.dir().display());
            }
            self.changed.notify_all();
        }
        let idle = |papers: &mut Papers| !papers.wait_for_thread() && !papers.closed;
        let mut papers = self.changed.wait_while(papers, idle).unwrap_or_else(PoisonError::into_inner);
        papers.writing = papers.wait_for_thread();
        papers.writing.then(|| (papers.ring_seq.take(), papers.votes.take()))
    }
}

#[cfg(test)]
mod tests {
    use std::fs::OpenOptions;
    use std::path::Path;

    use evensong_proto::ids::NodeId;
    use nix::sys::stat::Mode;
    use nix::unistd::mkfifo;

    use super::*;

    /// As long as nobody reads from it, whoever wants to write there stands still.
    fn block(dir: &Path) {
        mkfifo(&dir.join("ringid_7.new"), Mode::S_IRWXU).expect("a pipe");
    }

    /// Lets go who stands still. What he writes is lost.
    fn release(dir: &Path) {
        let pipe = dir.join("pipe");
        std::fs::rename(dir.join("ringid_7.new"), &pipe).expect("it is there");
        OpenOptions::new().read(true).write(true).open(&pipe).expect("it opens at once");
    }

    fn store(writer: &mut Writer, seq: u64) {
        writer.store_ring_seq(seq);
        while writer.is_pending() {
            std::thread::sleep(Duration::from_millis(1));
        }
    }

    fn wait_for(what: &str, done: impl Fn() -> bool) {
        let until = Instant::now() + Duration::from_secs(30);
        while !done() {
            assert!(Instant::now() < until, "{what}");
            std::thread::sleep(Duration::from_millis(2));
        }
    }

    #[test]
    fn a_ring_goes_on_when_its_number_is_stored() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        for alone in [true, false] {
            let state = State::new(dir.path(), NodeId(7), alone);
            let mut writer = Writer::new(state.clone(), 8);
            for seq in (12..2000).step_by(4).chain([5000, 1 << 40]) {
                store(&mut writer, seq);
                let stored = state.ring_seq();
                assert!((seq..=seq + AHEAD).contains(&stored), "{stored} at {seq}");
            }
            writer.store_expected_votes(5);
            drop(writer);
            assert_eq!(state.expected_votes(), 5, "the end waits for what is left");
        }
    }

    #[test]
    fn a_disk_that_stalls_is_waited_for_once_and_gets_the_latest() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let state = State::new(dir.path(), NodeId(7), false);
        let mut writer = Writer::new(state.clone(), 0);
        store(&mut writer, 4);
        wait_for("the second number is never written", || !writer.desk.papers().are_unfinished());
        let first = writer.desk.papers().stored;
        assert!(first >= AHEAD);
        block(dir.path());
        (8..=first).for_each(|seq| store(&mut writer, seq));
        assert!(!writer.desk.papers().stalls, "these numbers were stored before");
        writer.store_ring_seq(first + 4);
        assert!(!writer.desk.papers().stalls, "the call itself does not wait");
        store(&mut writer, first + 4);
        assert!(writer.desk.papers().stalls);
        let began = Instant::now();
        for seq in first + 5..=1000 {
            store(&mut writer, seq);
            writer.store_expected_votes(seq as u32);
        }
        assert!(began.elapsed() < PATIENCE * 100, "it waits each time");
        assert_eq!((state.ring_seq(), state.expected_votes()), (first, 0));
        release(dir.path());
        wait_for("it never recovers", || !writer.desk.papers().stalls);
        // They are files of their own.
        wait_for("something is missing", || (state.ring_seq(), state.expected_votes()) == (1000 + AHEAD, 1000));
        store(&mut writer, 5000);
        assert_eq!(state.ring_seq(), 5000 + AHEAD, "it is waited for again");
    }

    /// After a start the first numbers may still be on their way, and the next ones wait behind them.
    #[test]
    fn a_ring_does_not_wait_for_more_than_its_number() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let mut writer =
            Writer { state: State::new(dir.path(), NodeId(7), false), desk: Arc::default(), runs: true, awaited: None };
        writer.desk.papers().writing = true;
        let desk = Arc::clone(&writer.desk);
        let disk = std::thread::spawn(move || {
            std::thread::sleep(PATIENCE / 10);
            desk.papers().stored = AHEAD;
            desk.changed.notify_all();
        });
        store(&mut writer, 4);
        assert!(!writer.desk.papers().stalls);
        disk.join().expect("it ends");
        *writer.desk.papers() = Papers::default();
    }

    #[test]
    fn a_disk_that_stalls_does_not_hold_up_the_end() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let state = State::new(dir.path(), NodeId(7), false);
        block(dir.path());
        let mut writer = Writer::new(state.clone(), 4);
        store(&mut writer, 8);
        let desk = Arc::downgrade(&writer.desk);
        drop(writer);
        release(dir.path());
        wait_for("the thread never ends", || desk.strong_count() == 0);
    }
}
