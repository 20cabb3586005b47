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
/// The *nodes* are those of the nodelist, or else of the `member` list. With neither list, `quorum.expected_votes` is
/// taken as their number. Each node counts once, whatever its votes, and a quorum device does not count. So a cluster
/// of two needs both nodes.
///
/// - An update **succeeds** once replicas on more than half of the nodes hold it: synced to their directories, or else
///   in memory. Successful updates and [`Replica::read`] are linearizable, and one replica's updates keep their order.
/// - A successful update **survives while fewer than half of the nodes have lost their state** or are unreachable. With
///   a directory, a node loses its state only if that directory is deleted or damaged. Without one, it does so when its
///   last replica ends. It has its state back when a new replica is ready.
/// - After [`Error::UnknownOutcome`], the update takes effect once or never. After any other error, it never does.
/// - A partition without quorum, or with replicas on at most half of the nodes, returns [`Error::Unavailable`] and
///   keeps its state. After a merge it adopts the state of the side that went on.
/// - A majority also waits while an absent node may have updates that the majority lacks. That is the case if fewer
///   than half of the nodes have a replica that kept its state, and fewer than half have a freshly started one.
///   (With more freshly started replicas, the guarantee has ended; see below.) [`Wait::AbsentNodes`] names the absent
///   nodes, and [`Replica::stop_waiting`] ends the wait.
/// - Replicas that are stopped or hang on a minority of the nodes hold up the others for about a second at each change
///   of the group. The daemon disconnects a replica that falls 160 MiB behind and then reads nothing for
///   `evensong.replica_timeout_ms`, a second by default.
/// - If the sender of a snapshot makes no progress, another member that has the state is asked too: after 2 s if
///   updates cannot go on without that sender, and otherwise after 15 s.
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
/// - Allow for 2.75 times the size of the state on the disk, plus 32 MiB and the updates that arrive while a snapshot
///   is written. A replica needs up to 3.5 times the state while a received snapshot replaces its own.
/// - An update waits for the disks of a majority only. A replica whose disk falls far behind slows the senders down,
///   and is disconnected if its disk then takes longer than `evensong.replica_timeout_ms` for 16 MiB.
/// - The first start needs a replica on every node, because empty directories look the same as lost ones.
///
/// | the directory | what happens |
/// |---|---|
/// | has a log whose last write was torn by a crash | That write, which was never acknowledged, is cut off. |
/// | is missing or empty | [`Status::directory`] says so, and the replica gets the state from the others. |
/// | is damaged | As in the previous row. [`Status::damage`] names the subdirectory `damaged-N`, which has the files. |
/// | is damaged in a part of the log that its snapshot covers | The damage is ignored. |
/// | is damaged on all nodes | The group does not start empty. [`Wait::SetAside`] says how to go on. |
/// | is in use or unreadable, or has a newer format | The join fails with [`Error::Directory`]. |
/// | belongs to another group or node | Likewise. If the node's id has changed, the error has the `nodeid` to set. |
/// | fails a write or a sync of the log, as on a full disk | The replica stops with [`Error::Storage`]. |
/// | is deleted or moved while it is in use | Likewise, after about a second. |
/// | fails a snapshot, a transfer or a removal | The replica goes on, and shows that in [`Status::retrying`]. |
///
/// The replica never deletes the subdirectories `damaged-N` and `overruled-STAMP`, because they may have the last copy
/// of an update. A directory keeps at most three, which need further space. A replica that needs a fourth fails, and
/// asks you to move one out. If the state panics at an update, [`Remark::PanickedAt`] has its stamp. Keep the
/// directories, and correct the program, which then applies that update and all others.
///
/// To start a whole group from a backup, rename all its directories, and give one replica the data as an
/// [initial state that counts](ReplicaOptions::initial_state_counts).
///
/// **To move a group to directories,** upgrade the daemons, and then make a [rolling restart](#rolling-restart) with
/// the option. The move is complete when a ready replica reports [`Status::is_durable`] without
/// [`Remark::Unprotected`]. Until then, the group has only the guarantee of memory.
///
/// # Mistakes with directories
///
/// A group is *protected* once every node has had one replica, with a directory and of a release after 0.7.0, at the
/// same time. A new group is protected from its start if all its replicas are such. Until then, [`Status::remarks`] has
/// [`Remark::Unprotected`], and each of these mistakes can lose updates without notice.
///
/// - **A directory of another cluster** never replaces the history on a majority of the nodes. Its replica stops with
///   [`Error::Foreign`], and keeps its files. Rename the directory to let it follow the group. The same happens to a
///   node that has made updates alone, with a shortened nodelist. If no history has a majority, the group waits with
///   [`Wait::Lineages`]. Beside empty directories only, a foreign one cannot be recognized, and is adopted. The name of
///   the cluster plays no part.
/// - **An earlier copy** is a backup, a reverted virtual machine, or a volume that was not mounted at the previous
///   start. Its replica counts like one with an empty directory until it has caught up, and has [`Remark::Outdated`].
///   This works only while a replica is present that has seen the node get further.
/// - **Otherwise a majority can go on from that copy,** without a report and with stamps that were used before. When a
///   replica with the lost updates returns, it reports [`Loss::Discards`], and keeps its files in the subdirectory
///   `overruled-STAMP`. A copy of that opens as the same node's directory in a separate cluster. If no such replica
///   returns, nobody can know of the loss. So while other nodes have the state, repair a node by renaming its
///   directory, and not from a backup.
/// - **A member without a directory** follows the state and submits updates, but does not count for a majority. Neither
///   does a second replica on a node. A protected group therefore cannot move back to memory.
///
/// # Adding and removing nodes
///
/// The guarantee is judged by the nodes under which the latest updates were made, not by those that are configured
/// now. The replicas adopt a new nodelist once they run on more than half of the previous nodes and on more than half
/// of the new ones. While the daemons' lists differ, the nodes of all lists count.
///
/// So no update is lost and no [`Loss`] is reported if you take one node at a time:
///
/// 1. Check that [`Status::members`] has a replica on every node that stays.
/// 2. Change the nodelist, and reload all daemons.
/// 3. Start the replica of an added node, and let an update succeed.
///
/// Removing half of the nodes or more reports a loss, even from two nodes to one: the replicas cannot know whether the
/// removed ones have newer updates or go on by themselves. Removing a node that [`Wait::AbsentNodes`] names ends that
/// wait, with a loss as well. Keep removed nodes stopped. Otherwise two groups can go on side by side, each without the
/// other's updates and stamps, and only the one that has begun a new history is told.
///
/// # When the guarantee ends
///
/// Once half of the nodes have lost their state or are removed, updates can be lost,
/// and the application is told of each such [`Loss`] before it happens. The application can accept the loss, or stop
/// the replica. [Stamps](Stamp) never fall unless a loss was reported.
///
/// - The replicas continue from the newest copy that any of them has: in memory, in a directory, or
///   [saved](ReplicaOptions::resume) by the application. If there is none, they start from the `initial` value that
///   [counts](ReplicaOptions::initial_state_counts), or else from that of the member with the lowest node id and pid.
/// - A replica that returns with a newer copy passes it on, unless the others have made an update meanwhile. In that
///   case it has to discard its own, and sets any files aside. [`ReplicaOptions::wait_for_all`] prevents that.
///
/// # Rolling restart
///
/// To restart or upgrade the replicas or their daemons without an outage, and in memory without a loss, take one node
/// at a time:
///
/// 1. Check that [`Status::members`] has a replica on every node, and that none of them is [waiting](Status::waiting)
///    or has [failed](Status::failure).
/// 2. Restart the node's replica, with or without its daemon.
/// 3. Wait until [`Replica::wait_until_ready`] has succeeded in the new process. Only then does it hold the state.
///
/// If the new replica waits for another node, repair that node. Without directories, restarting more replicas
/// would lose the state.
///
/// Replicas of release 0.7.0 and later share a group. The first start migrates a directory, and 0.7.0 refuses it
/// afterwards. Once the group is [protected](#mistakes-with-directories), it leaves out any replica of 0.7.0, and
/// [`Remark::LeftOut`] names that one. While the group has one of release 0.6.0 or earlier, this replica takes no part,
/// keeps its state, and waits with [`Wait::OlderReplicas`]. Upgrade such a group to 0.7.0 first.
///
/// # Limits
///
/// - Without a directory, a snapshot is held in memory on both sides, and a replica that has missed a change of the
///   group needs one. Its sender acknowledges nothing while [`State::snapshot`] runs, so on three nodes all updates
///   wait for that method. They continue during the transfer itself, which starts again if the group changes.
/// - With a directory, a replica applies no update while it writes a snapshot, so its own calls wait during a
///   compaction. It still logs and acknowledges the updates of the other replicas.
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
