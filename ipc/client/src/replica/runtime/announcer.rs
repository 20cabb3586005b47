//! Tells the daemon why a replica does not work, so that `evensong status` and the metrics show it.
//!
//! The replica's thread must not wait for the daemon, so it only hands each notice to a thread of the announcer. That
//! thread starts at the first long wait, and has a connection only while there is something to report. The daemon drops
//! a notice with its connection, so none outlasts its wait or its process.
//!
//! No failure here concerns the replica.

use std::sync::mpsc::{sync_channel, Receiver, RecvTimeoutError, SyncSender};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use evensong_proto::replica::{Notice, DAMAGE, NOTICE_KEY, RETRYING, WAITING};

use crate::replica::public::{Spawn, Status, Wait};
use crate::{Daemon, Error, Map, Result, Value};

/// Shorter waits are a normal part of each start and membership change.
const REPORTED_AFTER: Duration = Duration::from_secs(1);
/// If the replica's thread does not repeat its notice for this long, a method of the state holds it up.
const HELD_UP_AFTER: Duration = Duration::from_secs(1);
/// How long a request waits for the daemon. It is short, because the end of a replica waits for a request in progress.
const TIMEOUT: Duration = Duration::from_millis(250);
/// The pause after a failure to start the thread, or to deliver a notice.
const RETRY: Duration = Duration::from_secs(2);

/// The part that the replica's thread calls.
pub struct Announcer {
    daemon: Daemon,
    group: String,
    pid: u32,
    spawn: Spawn,
    /// When the conditions of the status will have lasted long enough. `None` while it has none.
    due: Option<Instant>,
    thread: Option<Thread>,
    /// Whether the last message that the thread has accepted was a notice.
    has_announced: bool,
}

struct Thread {
    /// Takes the current notice, or `None` to withdraw it.
    notices: SyncSender<Option<Notice>>,
    handle: JoinHandle<()>,
}

impl Announcer {
    /// Does not connect yet. `group` is the name of the cpg group, and `spawn` starts the thread.
    pub fn new(daemon: &Daemon, group: &str, spawn: Spawn) -> Announcer {
        let daemon = daemon.clone().with_timeout(TIMEOUT);
        let pid = std::process::id();
        Announcer { daemon, group: group.to_owned(), pid, spawn, due: None, thread: None, has_announced: false }
    }

    /// Takes the current status. Call it several times a second. It never blocks.
    pub fn announce(&mut self, status: &Status, now: Instant) {
        self.update(self.notice_of(status), now);
    }

    fn update(&mut self, notice: Option<Notice>, now: Instant) {
        let Some(notice) = notice else {
            self.due = None;
            if self.has_announced {
                self.hand_over(None);
            }
            return;
        };
        let due = *self.due.get_or_insert(now + REPORTED_AFTER);
        if now < due {
            return;
        }
        if self.thread.is_none() {
            self.start_thread(now);
        }
        self.hand_over(Some(notice));
    }

    fn notice_of(&self, status: &Status) -> Option<Notice> {
        // The damage explains a wait. Once the replica has recovered, it is no longer a problem of the group.
        let damage = if status.waiting.is_some() { status.damage.clone() } else { None };
        let conditions = [
            (DAMAGE, damage),
            (WAITING, status.waiting.as_ref().map(Wait::to_string)),
            (RETRYING, status.retrying.as_ref().map(Error::to_string)),
        ];
        let mut notice = None;
        for (name, text) in conditions {
            let Some(text) = text else { continue };
            notice.get_or_insert_with(|| Notice::new(&self.group, self.pid)).set(name, &text);
        }
        notice
    }

    fn start_thread(&mut self, now: Instant) {
        let (notices, received) = sync_channel(1);
        let courier = Courier { daemon: self.daemon.clone(), shown: None, retry_at: now };
        match (self.spawn)("replica-status", Box::new(move || courier.run(&received))) {
            Ok(handle) => self.thread = Some(Thread { notices, handle }),
            Err(_) => self.due = Some(now + RETRY),
        }
    }

    /// If the thread is busy, the next call of `announce` tries again.
    fn hand_over(&mut self, notice: Option<Notice>) {
        let Some(thread) = &self.thread else { return };
        let is_notice = notice.is_some();
        let sent = thread.notices.try_send(notice);
        if sent.is_ok() {
            self.has_announced = is_notice;
        }
    }
}

impl Drop for Announcer {
    /// Waits for the thread, because a C program may unload the library next.
    fn drop(&mut self) {
        let Some(Thread { notices, handle }) = self.thread.take() else { return };
        drop(notices);
        // The join fails only after a panic, which the panic hook has printed.
        let _ = handle.join();
    }
}

/// The part that runs on the announcer's thread, and talks to the daemon.
struct Courier {
    daemon: Daemon,
    /// The notice that the daemon has, and the connection that keeps it there.
    shown: Option<(Notice, Map)>,
    retry_at: Instant,
}

impl Courier {
    fn run(mut self, notices: &Receiver<Option<Notice>>) {
        let mut current = None;
        loop {
            let Ok(next) = receive(notices, current) else { return };
            current = next;
            match &current {
                Some(notice) => self.show(notice),
                None => self.shown = None,
            }
        }
    }

    fn show(&mut self, notice: &Notice) {
        let is_shown = self.shown.as_ref().is_some_and(|(shown, _)| shown == notice);
        if is_shown || Instant::now() < self.retry_at {
            return;
        }
        let sent = self.send(notice);
        if sent.is_err() {
            self.retry_at = Instant::now() + RETRY;
        }
    }

    /// A failure closes the connection, which withdraws the outdated notice.
    fn send(&mut self, notice: &Notice) -> Result<()> {
        let map = match self.shown.take() {
            Some((_, map)) => map,
            None => Map::statistics(&self.daemon)?,
        };
        map.set(NOTICE_KEY, Value::Binary(notice.encode()))?;
        self.shown = Some((notice.clone(), map));
        Ok(())
    }
}

/// Waits for what replaces the `current` notice. Fails once the announcer is gone.
fn receive(
    notices: &Receiver<Option<Notice>>,
    current: Option<Notice>,
) -> std::result::Result<Option<Notice>, RecvTimeoutError> {
    let Some(mut notice) = current else { return Ok(notices.recv()?) };
    match notices.recv_timeout(HELD_UP_AFTER) {
        // The earlier wait may be over, as when the replica restores the snapshot that it has waited for.
        Err(RecvTimeoutError::Timeout) => {
            notice.set(WAITING, &Wait::State.to_string());
            Ok(Some(notice))
        }
        received => received,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TICK: Duration = Duration::from_millis(100);

    fn waiting(text: &str) -> Notice {
        let mut notice = Notice::new("replica:a", 7);
        notice.set(WAITING, text);
        notice
    }

    /// An announcer whose thread is stuck, and the end of its queue.
    fn stuck() -> (Announcer, Receiver<Option<Notice>>) {
        let mut announcer = Announcer::new(&Daemon::at("/nowhere"), "replica:a", |_, _| panic!("a second thread"));
        let (notices, received) = sync_channel(1);
        announcer.thread = Some(Thread { notices, handle: std::thread::spawn(|| {}) });
        (announcer, received)
    }

    #[test]
    fn waits_of_under_a_second_are_not_announced_however_many_there_are() {
        let (mut announcer, received) = stuck();
        let start = Instant::now();
        for tick in 0..100 {
            let notice = if tick % 10 == 9 { None } else { Some(waiting("quorum")) };
            announcer.update(notice, start + tick * TICK);
        }
        assert!(received.try_recv().is_err());
    }

    #[test]
    fn a_busy_thread_blocks_nothing_and_still_learns_that_the_wait_has_ended() {
        let (mut announcer, received) = stuck();
        let start = Instant::now();
        for tick in 0..30 {
            announcer.update(Some(waiting("quorum")), start + tick * TICK);
        }
        announcer.update(None, start + 30 * TICK);
        assert_eq!(Vec::from_iter(received.try_iter()), [Some(waiting("quorum"))]);
        announcer.update(None, start + 31 * TICK);
        assert_eq!(Vec::from_iter(received.try_iter()), [None]);
        announcer.update(None, start + 32 * TICK);
        assert!(received.try_recv().is_err());
    }

    #[test]
    fn a_thread_that_cannot_start_is_tried_again_later() {
        let fail: Spawn = |_, _| Err(std::io::ErrorKind::WouldBlock.into());
        let mut announcer = Announcer::new(&Daemon::at("/nowhere"), "replica:a", fail);
        let start = Instant::now();
        announcer.update(Some(waiting("quorum")), start);
        announcer.update(Some(waiting("quorum")), start + REPORTED_AFTER);
        announcer.spawn = |_, run| Ok(std::thread::spawn(run));
        announcer.update(Some(waiting("quorum")), start + REPORTED_AFTER + TICK);
        assert!(announcer.thread.is_none());
        announcer.update(Some(waiting("quorum")), start + REPORTED_AFTER + RETRY);
        assert!(announcer.thread.is_some());
    }

    #[test]
    fn a_replica_that_stops_repeating_its_notice_is_said_to_wait_for_its_state() {
        let (_notices, received) = sync_channel(1);
        let next = receive(&received, Some(waiting("a snapshot")));
        assert_eq!(next, Ok(Some(waiting(&Wait::State.to_string()))));
    }
}
