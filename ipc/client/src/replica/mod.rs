//! Replicated state. This module uses only the crate's public interface.

pub(crate) mod log;
mod pending;
pub(crate) mod protocol;
pub(crate) mod queue;
pub(crate) mod transfer;
pub(crate) mod view;
mod wire;
mod worker;

use std::io;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

pub use self::pending::Pending;
use self::worker::{Shared, Worker};
use crate::{Daemon, Error, Result, MAX_MESSAGE_SIZE};

/// Longer than the removal of a silent node takes with default settings.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(60);

/// A value that a [`Replica`] keeps identical on several nodes. Its methods run on the replica's thread.
pub trait State: Sized + Send + 'static {
    /// The result of an update, for the caller that made it.
    type Output: Send + 'static;

    /// Applies an update. Every replica gets the same updates in the same order, so the effect must depend on nothing
    /// else: no clock, randomness or local file. Reject a bad update through the output, not by panicking.
    fn apply(&mut self, update: &[u8]) -> Self::Output;

    /// Encodes the whole state for a replica that lacks it.
    fn snapshot(&self) -> io::Result<Vec<u8>>;

    /// Decodes a snapshot. The result replaces the state; after an error the state is kept and the transfer repeated.
    fn restore(snapshot: Vec<u8>) -> io::Result<Self>;
}

/// One copy of a [`State`], with a thread that keeps it current. Run one on every node. Dropping it leaves the group.
///
/// ```
/// # let _daemon = evensong_lab::Daemon::for_example();
/// use std::{io, time::Duration};
///
/// use evensong_client::{Daemon, Replica, State};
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
/// let journal = Replica::join(&Daemon::from_env(), "journal", Journal(Vec::new()))?;
/// journal.wait_until_ready(Duration::from_secs(10))?;
/// let first = journal.submit(b"pipe")?;
/// assert_eq!((journal.update(b"lined")?, first.wait()?), (9, 4));
/// assert_eq!(journal.read(|journal| journal.0.clone())?, b"pipelined");
/// # Ok::<(), evensong_client::Error>(())
/// ```
///
/// # Guarantee
///
/// *Nodes* are all nodes of the nodelist, or `expected_votes` without one. Votes and quorum devices do not count, so
/// a cluster of two needs both. Add or remove one node at a time, and let an update succeed in between.
///
/// - An update **succeeds** once replicas on more than half of the nodes hold it in memory. Successful updates and
///   [`Replica::read`] are linearizable, and one replica's updates keep their order.
/// - It **survives while fewer than half of the nodes have lost their state** or are unreachable. A node has lost it
///   from the end of its replicas until a new one has received the state.
/// - After [`Error::UnknownOutcome`], the update takes effect once or never. After any other error, it never does.
/// - A partition without quorum, or with replicas on at most half of the nodes, returns [`Error::NoQuorum`] and keeps
///   its state. After a merge it adopts the state of the side that went on. So if **no replica is on the quorate
///   side**, no side makes progress, and all continue after the merge.
/// - A majority also returns [`Error::NoQuorum`] while an absent node may have updates that it lacks: when the replicas
///   that have just started are on fewer than half of the nodes, and so are the others. One more replica can end that.
/// - With new replicas on at least half of the nodes, the guarantee has ended. A majority then continues from the
///   latest state among its members, and absent replicas adopt that when they return.
/// - Nothing is stored, so **after all replicas have stopped** the state is gone. The first majority starts from the
///   `initial` value of its lowest member.
///
/// # Limits
///
/// - A change of membership waits for every replica, so one that is stopped or hangs in [`State`] makes the others'
///   calls time out. Its own calls wait until [`State`] returns.
/// - A snapshot is held in memory on both sides. Updates continue during its transfer; if the donor leaves or the
///   membership changes, it starts again.
/// - A replica ends with [`Error::Stopped`] if 256 MiB of updates wait for its snapshot, if it is not among the 128
///   lowest members, or if its [`State`] panics.
pub struct Replica<S: State> {
    shared: Arc<Shared<S>>,
    timeout: Duration,
    thread: Option<JoinHandle<()>>,
}

impl<S: State> Replica<S> {
    /// The largest update, in bytes.
    pub const MAX_UPDATE_SIZE: usize = MAX_MESSAGE_SIZE - wire::UPDATE_HEADER;

    /// Joins the replicas with this name of up to 120 bytes, in the group `replica:NAME`. It does not wait for them.
    pub fn join(daemon: &Daemon, name: &str, initial: S) -> Result<Replica<S>> {
        let worker = Worker::new(daemon, name, initial)?;
        let shared = worker.shared();
        let thread = std::thread::Builder::new().name("replica".to_owned()).spawn(move || worker.run());
        let thread = thread.map_err(|error| Error::Refused(format!("cannot start a thread: {error}")))?;
        Ok(Replica { shared, timeout: DEFAULT_TIMEOUT, thread: Some(thread) })
    }

    /// Sets how long an update or read waits for its result. The default is 60 s.
    pub fn set_timeout(&mut self, timeout: Duration) {
        self.timeout = timeout;
    }

    /// Waits until this replica is current and accepts updates. After `timeout`, returns what prevents that.
    pub fn wait_until_ready(&self, timeout: Duration) -> Result<()> {
        self.shared.wait_until_ready(timeout)
    }

    /// Applies an update on all replicas, and returns its output here. Waits during a change of membership.
    pub fn update(&self, update: &[u8]) -> Result<S::Output> {
        self.submit(update)?.wait()
    }

    /// Starts an update. Blocks only while 4096 updates or 16 MiB of this replica are pending.
    pub fn submit(&self, update: &[u8]) -> Result<Pending<S::Output>> {
        if update.len() > Self::MAX_UPDATE_SIZE {
            return Err(Error::TooBig { len: update.len(), max: Self::MAX_UPDATE_SIZE });
        }
        self.shared.submit_update(update, self.timeout)
    }

    /// Reads a state that includes every update that has succeeded on any replica. It costs as much as an update.
    ///
    /// Updates wait while `read` runs, so it must not call this replica.
    pub fn read<R>(&self, read: impl FnOnce(&S) -> R) -> Result<R> {
        loop {
            let restores = self.shared.submit_barrier(self.timeout)?.wait()?;
            // A restored state can be older than the barrier, until the updates after it are applied again.
            let current = self.shared.current.lock();
            if current.restores == restores {
                return Ok(read(&current.state));
            }
        }
    }

    /// Reads this replica's state at once, also without quorum. It may be out of date, or still `initial`.
    ///
    /// Updates wait while `read` runs, so it must not call this replica.
    pub fn read_local<R>(&self, read: impl FnOnce(&S) -> R) -> R {
        read(&self.shared.current.lock().state)
    }
}

impl<S: State> Drop for Replica<S> {
    fn drop(&mut self) {
        self.shared.close(Error::Stopped("it was dropped"));
        // A panic of the thread has been reported to the callers.
        let other = self.thread.take().filter(|thread| thread.thread().id() != std::thread::current().id());
        let _ = other.map(JoinHandle::join);
    }
}

impl<S: State> std::fmt::Debug for Replica<S> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Replica").field("timeout", &self.timeout).finish_non_exhaustive()
    }
}
