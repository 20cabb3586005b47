//! `Replica`, the handle of an application. Its calls go to `shared`, where the replica's thread takes them.

use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use super::lock::Guard;
use super::pending::Pending;
use super::shared::{self, Shared};
use super::start::Start;
use crate::replica::model::current::Current;
use crate::replica::protocol::LeaseRequest;
use crate::replica::public::{OnLoss, ReplicaOptions, StateMachine, Status, Version, Wait};
use crate::{Daemon, Error, Result};
#[cfg(doc)]
use crate::{Loss, Remark, Stamp, State};

/// One copy of a [`State`] or [`StateMachine`], with a thread that keeps it current. Run one on every node. Dropping it
/// leaves the group.
///
/// This example needs a cluster of one node, such as that of `evensong sandbox --nodes 1 -- cargo run`:
///
/// ```
/// # let _daemon = evensong_lab::Daemon::for_example();
/// use std::{io, time::Duration};
///
/// use evensong_client::{Daemon, OnLoss, Replica, ReplicaOptions, State};
///
/// struct Journal(Vec<u8>);
///
/// impl State for Journal {
///     type Output = usize;
///
///     fn apply(&mut self, update: &[u8]) -> usize {
///         self.0.extend_from_slice(update);
///         self.0.len()
///     }
///
///     fn snapshot(&self) -> io::Result<Vec<u8>> {
///         Ok(self.0.clone())
///     }
///
///     fn restore(snapshot: Vec<u8>) -> io::Result<Journal> {
///         Ok(Journal(snapshot))
///     }
/// }
///
/// let directory = std::env::temp_dir().join(format!("journal-{}", std::process::id()));
/// let options = || {
///     let options = ReplicaOptions::new(|loss| {
///         eprintln!("journal: {loss}");
///         OnLoss::Continue
///     });
///     options.directory(&directory)
/// };
/// let journal = Replica::join_with(&Daemon::from_env(), "journal", Journal(Vec::new()), options())?;
/// journal.wait_until_ready(Duration::from_secs(10))?;
/// let first = journal.submit(b"pipe")?;
/// assert_eq!((journal.update(b"lined")?, first.wait()?), (9, 4));
///
/// // After a restart, the replica loads its directory.
/// drop(journal);
/// let journal = Replica::join_with(&Daemon::from_env(), "journal", Journal(Vec::new()), options())?;
/// assert_eq!(journal.read(|journal| journal.0.clone())?, b"pipelined");
/// # drop(journal);
/// # std::fs::remove_dir_all(&directory).unwrap();
/// # Ok::<(), evensong_client::Error>(())
/// ```
///
/// # Guarantee
///
/// An update **succeeds** once replicas on more than half of the nodes hold it: synced to their directories, or else in
/// memory. It **survives while fewer than half of the nodes have lost their state.** Successful updates and
/// [`Replica::read`] are linearizable. After [`Error::UnknownOutcome`], an update takes effect once or never. After any
/// other error, it never does. Each node counts once, whatever its votes, so a cluster of two needs both nodes.
///
/// `docs/programming/REPLICATED-STATE.md` in evensong's documentation has the exact guarantee and its exceptions. It
/// also has the rules for each [`Loss`], for directories, for restarts and for changes of the nodes.
///
/// # With a directory
///
/// With [`ReplicaOptions::directory`], a replica logs each update to disk, and replaces the log by a snapshot from time
/// to time. Its daemon must be later than release 0.6.0.
///
/// - After any restarts and power failures, a majority with intact directories goes on at once. No successful update is
///   lost, no [`Loss`] is reported, and [stamps](Stamp) keep growing. Until the replica is ready,
///   [`Replica::read_local`] may lack the last updates before its restart.
/// - A replica that returns gets only the updates that it has missed, if another member's log still has them. A log
///   keeps half as many bytes as the snapshot has, but at least 8 MiB and at most 32 MiB. Otherwise the member sends
///   its snapshot file and its log, for which neither side needs a copy in memory.
/// - A replica writes a snapshot when its log has outgrown half of the previous one and 8 MiB. Its own calls wait until
///   the state has written the snapshot, but not for its sync. The other replicas' updates go on if they have a
///   majority without this one, or if the state [writes its snapshot in parts](State::write_snapshot).
/// - An update waits for the disks of a majority only. A replica whose disk falls far behind slows the senders down,
///   and is disconnected if its disk then takes longer than `evensong.replica_timeout_ms` for 16 MiB.
///
/// The library prints nothing, so a program should log these reports:
///
/// | the directory | is reported as |
/// |---|---|
/// | is missing, empty or damaged | [`Status::directory`], [`Status::damage`] |
/// | is damaged on all nodes | [`Wait::SetAside`] |
/// | is in use or unreadable, has a newer format, or belongs to another group or node | [`Error::Directory`] |
/// | fails a write or a sync of the log, or is deleted or moved while it is in use | [`Error::Storage`] |
/// | fails a snapshot, a transfer or a removal | [`Status::retrying`] |
/// | has the history of another cluster | [`Error::Foreign`], [`Wait::Lineages`] |
/// | is an earlier copy, and a replica that is present recognizes that | [`Remark::Outdated`] |
/// | has an update at which the state panics | [`Remark::PanickedAt`] |
///
/// # Limits
///
/// - Replicas that are stopped or hang on a minority of the nodes hold up the others for about a second at each change
///   of the group. The daemon disconnects a replica that falls 160 MiB behind and then reads nothing for
///   `evensong.replica_timeout_ms`, a second by default.
/// - If the sender of a snapshot makes no progress, another member that has the state is asked too: after 2 s if
///   updates cannot go on without that sender, and otherwise after 15 s.
/// - Without a directory, a snapshot is held in memory on both sides, and a replica that has missed a change of the
///   group needs one. Its sender acknowledges nothing while [`State::snapshot`] runs, so on three nodes all updates
///   wait for that method. They continue during the transfer itself, which starts again if the group changes.
/// - A replica ends with [`Error::Stopped`] if 256 MiB of updates wait for its snapshot, if it is not among the first
///   128 members by node id and pid, or if a method of its state or its loss handler panics. [`Status::failure`] then
///   has the error. A panic in the closure of a read reaches only its caller.
pub struct Replica<S: StateMachine> {
    pub(super) shared: Arc<Shared<S>>,
    pub(super) timeout: Duration,
    thread: Option<JoinHandle<()>>,
}

impl<S: StateMachine> Replica<S> {
    /// The largest update, in bytes.
    pub const MAX_UPDATE_SIZE: usize = shared::MAX_UPDATE_SIZE;

    /// Joins the replicas with this name of up to 120 bytes, in the group `replica:NAME`. It does not wait for them.
    ///
    /// With a [directory](ReplicaOptions::directory), the call verifies the files there, and may fail with
    /// [`Error::Directory`]. The replica's thread then loads them, and joins the group.
    pub fn join_with(daemon: &Daemon, name: &str, initial: S, options: ReplicaOptions) -> Result<Replica<S>> {
        let timeout = options.timeout;
        let start = Start::prepare(daemon, name, options)?;
        start.join_unless_loading()?;
        let (shared, thread) = start.spawn(initial)?;
        Ok(Replica { shared, timeout, thread: Some(thread) })
    }

    /// As [`Replica::join_with`], but accepts every [`Loss`], which only [`Status::loss`] then shows. In place of
    /// [`Error::Unavailable`], its calls return [`Error::NoQuorum`] or [`Error::Timeout`].
    #[deprecated(note = "it accepts the loss of updates without telling the application: use `join_with`")]
    pub fn join(daemon: &Daemon, name: &str, initial: S) -> Result<Replica<S>> {
        let options = ReplicaOptions { has_details: false, ..ReplicaOptions::new(|_| OnLoss::Continue) };
        Replica::join_with(daemon, name, initial, options)
    }

    /// Sets how long an update or read waits for its result. The default is 60 s.
    pub fn set_timeout(&mut self, timeout: Duration) {
        self.timeout = timeout;
    }

    /// The members, the version of the state, and what the replica waits for or why it has stopped.
    pub fn status(&self) -> Status {
        self.shared.status()
    }

    /// Waits until the state or the status has changed since `seen`, and returns the new status. Returns `None` if
    /// neither has changed within `timeout`, and [`Status::failure`] as an error once the replica has stopped.
    ///
    /// Several changes may be reported as one. To see every update, let the [`StateMachine`] send each one to a channel
    /// of the application.
    pub fn wait_for_change(&self, seen: &Status, timeout: Duration) -> Result<Option<Status>> {
        self.shared.wait(timeout, |inbox| inbox.status_after(seen)).transpose()
    }

    /// Waits until this replica is current and accepts updates. After `timeout`, returns what prevents that.
    pub fn wait_until_ready(&self, timeout: Duration) -> Result<()> {
        self.shared.wait_until_ready(timeout)
    }

    /// Ends the wait for [absent nodes](Wait::AbsentNodes), for the whole group. Call it only if those nodes are gone
    /// for good, or if their updates may be lost: every replica's loss handler is called next, and the group continues
    /// from the newest state that is present.
    ///
    /// It returns [`Error::Invalid`] if the replica does not wait for absent nodes.
    pub fn stop_waiting(&self) -> Result<()> {
        self.shared.stop_waiting()
    }

    /// Applies an update on all replicas, and returns its output on this replica. Waits during a change of membership.
    pub fn update(&self, update: &[u8]) -> Result<S::Output> {
        self.submit(update)?.wait()
    }

    /// Starts an update. Blocks only while 4096 updates or 16 MiB of this replica are pending.
    pub fn submit(&self, update: &[u8]) -> Result<Pending<S::Output>> {
        self.shared.submit(update, self.timeout)
    }

    /// Reads a state that includes every update that has succeeded on any replica. It costs as much as an update.
    ///
    /// Updates wait while the closure `read` runs, so the closure must not call this replica.
    pub fn read<R>(&self, read: impl FnOnce(&S) -> R) -> Result<R> {
        loop {
            let (request, pending) = self.shared.prepare_barrier(self.timeout);
            self.shared.push(request, self.timeout)?;
            let restores = pending.wait()?;
            if let Some(state) = self.lock(self.timeout)?.state_after(restores)? {
                return Ok(read(state));
            }
        }
    }

    /// Reads this replica's state without asking the others, also without quorum. It may be out of date, or still
    /// `initial`. After a panic in a method of the state, it is as that method has left it, and must not be saved.
    ///
    /// The call waits for as long as a method of the state runs; [`Replica::read_with_version`] is the form with a
    /// timeout. Updates wait while the closure `read` runs, so the closure must not call this replica.
    pub fn read_local<R>(&self, read: impl FnOnce(&S) -> R) -> R {
        read(&self.shared.current.lock().state)
    }

    /// As [`Replica::read_local`], with the version of the state, so that the application can save both.
    ///
    /// It also works after the replica has stopped, unless a method of the state has panicked: that state matches no
    /// version, so the call returns [`Error::Stopped`]. If the state is locked for the whole timeout, the error names
    /// [`Wait::State`].
    pub fn read_with_version<R>(&self, read: impl FnOnce(&S, &Version) -> R) -> Result<R> {
        self.read_within(self.timeout, read)
    }

    pub(crate) fn request_lease(&self, request: LeaseRequest) {
        self.shared.request_lease(request);
    }

    pub(super) fn lock(&self, timeout: Duration) -> Result<Guard<'_, Current<S>>> {
        let current = self.shared.current.lock_within(timeout);
        current.ok_or_else(|| self.shared.public(Error::Unavailable(Wait::State)))
    }
}

impl<S: StateMachine> Drop for Replica<S> {
    fn drop(&mut self) {
        self.shared.close(Error::Stopped("it was dropped"));
        // Wait for the replica's thread, unless this is that thread. The join fails only after a panic. The panic hook
        // has printed that, and every pending call has got an error when its completer was dropped.
        // The C library never drops on that thread. It avoids `current`, whose record valgrind reports as a leak.
        let Some(thread) = self.thread.take() else { return };
        if self.shared.is_embedded() || thread.thread().id() != std::thread::current().id() {
            let _ = thread.join();
        }
    }
}

impl<S: StateMachine> std::fmt::Debug for Replica<S> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Replica").field("timeout", &self.timeout).finish_non_exhaustive()
    }
}
