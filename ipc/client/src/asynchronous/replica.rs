//! Replicated state for tokio.

use std::sync::Arc;
use std::time::Duration;

use super::{unblock, Closer};
use crate::replica::{Current, Inbox, LeaseRequest, Request, Shared, Start};
use crate::{Daemon, Error, Pending, ReplicaOptions, Result, Sender, StateMachine, Status, Version, Wait};

/// A [`Replica`](crate::Replica) for a tokio runtime with time enabled. Share it between tasks with an `Arc`.
///
/// As with a `Replica`, the state changes on the replica's own thread. Neither a call nor the drop blocks a runtime
/// thread to wait for the replica's thread. All futures are cancel-safe, but an update that has been submitted is not
/// cancelled.
///
/// ```
/// # let _daemon = evensong_lab::Daemon::for_example();
/// # use std::io;
/// # struct Counter(u8);
/// # impl evensong_client::State for Counter {
/// #     type Output = ();
/// #     fn apply(&mut self, _: &[u8]) { self.0 += 1 }
/// #     fn snapshot(&self) -> io::Result<Vec<u8>> { Ok(vec![self.0]) }
/// #     fn restore(snapshot: Vec<u8>) -> io::Result<Counter> { Ok(Counter(snapshot[0])) }
/// # }
/// use evensong_client::{AsyncReplica, Daemon, OnLoss, ReplicaOptions};
///
/// # tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
/// let options = ReplicaOptions::new(|_| OnLoss::Continue);
/// let counter = AsyncReplica::join(&Daemon::from_env(), "counter", Counter(0), options).await?;
/// counter.update(b"count").await?;
/// let mut status = counter.status();
/// while counter.read_local(|counter| counter.0).await? < 1 {
///     status = counter.changed(&status).await?;
/// }
/// # Ok::<(), evensong_client::Error>(())
/// # }).unwrap();
/// ```
pub struct AsyncReplica<S: StateMachine> {
    shared: Arc<Shared<S>>,
    connection: Sender,
    timeout: Duration,
}

impl<S: StateMachine> AsyncReplica<S> {
    /// As [`Replica::join_with`](crate::Replica::join_with).
    pub async fn join(daemon: &Daemon, name: &str, initial: S, options: ReplicaOptions) -> Result<AsyncReplica<S>> {
        let daemon = daemon.clone();
        let name = name.to_owned();
        let timeout = options.timeout;
        let start = unblock(move || Start::prepare(&daemon, &name, options)).await?;
        let connection = start.sender();
        let mut closer = Closer(Some(connection.clone()));
        let start = unblock(move || start.join_unless_loading().map(|()| start)).await?;
        closer.0 = None;
        // The thread is detached. It reports its end through `shared`.
        let (shared, _thread) = start.spawn(initial)?;
        Ok(AsyncReplica { shared, connection, timeout })
    }

    /// As [`Replica::status`](crate::Replica::status).
    pub fn status(&self) -> Status {
        self.shared.status()
    }

    /// As [`Replica::wait_for_change`](crate::Replica::wait_for_change), without a timeout.
    pub async fn changed(&self, seen: &Status) -> Result<Status> {
        self.wait(|inbox| inbox.status_after(seen)).await
    }

    /// As [`Replica::wait_until_ready`](crate::Replica::wait_until_ready).
    pub async fn wait_until_ready(&self, timeout: Duration) -> Result<()> {
        self.wait_for(timeout, |inbox| inbox.readiness()).await
    }

    /// As [`Replica::stop_waiting`](crate::Replica::stop_waiting).
    pub fn stop_waiting(&self) -> Result<()> {
        self.shared.stop_waiting()
    }

    /// As [`Replica::update`](crate::Replica::update).
    pub async fn update(&self, update: &[u8]) -> Result<S::Output> {
        self.submit(update).await?.finish().await
    }

    /// As [`Replica::submit`](crate::Replica::submit). If the future is dropped before it completes, nothing is
    /// submitted.
    pub async fn submit(&self, update: &[u8]) -> Result<Pending<S::Output>> {
        let (request, pending) = self.shared.prepare_update(update, self.timeout)?;
        self.push(request).await.map(|()| pending)
    }

    /// As [`Replica::read`](crate::Replica::read).
    pub async fn read<R>(&self, read: impl FnOnce(&S) -> R) -> Result<R> {
        let mut read = Some(read);
        loop {
            // A barrier is an entry without an update. Once it is applied, the state has all earlier updates.
            // `restores` counts the snapshots loaded by then. If another is loaded before the read, the state can be
            // older than the barrier, so the loop starts again.
            let (request, pending) = self.shared.prepare_barrier(self.timeout);
            self.push(request).await?;
            let restores = pending.finish().await?;
            let attempt = |current: &Current<S>| {
                Ok(current.state_after(restores)?.and_then(|state| read.take().map(|read| read(state))))
            };
            if let Some(result) = self.inspect(attempt).await? {
                return Ok(result);
            }
        }
    }

    /// As [`Replica::read_local`](crate::Replica::read_local). It fails if the state is locked for the whole timeout,
    /// or if a method of the state has panicked.
    pub async fn read_local<R>(&self, read: impl FnOnce(&S) -> R) -> Result<R> {
        self.read_with_version(|state, _| read(state)).await
    }

    /// As [`Replica::read_with_version`](crate::Replica::read_with_version).
    pub async fn read_with_version<R>(&self, read: impl FnOnce(&S, &Version) -> R) -> Result<R> {
        self.inspect(|current| current.intact().map(|(state, version)| read(state, version))).await
    }

    pub(crate) fn request_lease(&self, request: LeaseRequest) {
        self.shared.request_lease(request);
    }

    async fn push(&self, request: Request<S::Output>) -> Result<()> {
        let mut request = Some(request);
        self.wait_for(self.timeout, |inbox| inbox.push(&mut request)).await
    }

    async fn inspect<R>(&self, read: impl FnOnce(&Current<S>) -> Result<R>) -> Result<R> {
        let inspected = tokio::time::timeout(self.timeout, self.shared.current.inspect(read)).await;
        inspected.unwrap_or(Err(Error::Unavailable(Wait::State)))
    }

    async fn wait_for<T>(
        &self,
        timeout: Duration,
        attempt: impl FnMut(&mut Inbox<S::Output>) -> Option<Result<T>>,
    ) -> Result<T> {
        tokio::time::timeout(timeout, self.wait(attempt)).await.unwrap_or_else(|_| Err(self.shared.obstacle()))
    }

    /// Repeats `attempt` after each notification from the replica, until it returns a result.
    async fn wait<T>(&self, mut attempt: impl FnMut(&mut Inbox<S::Output>) -> Option<Result<T>>) -> Result<T> {
        tokio::task::coop::consume_budget().await;
        loop {
            // This future gets every notification from its creation on, so none is lost during the attempt.
            let changed = self.shared.tasks.notified();
            if let Some(result) = self.shared.attempt(&mut attempt) {
                return result;
            }
            changed.await;
        }
    }
}

impl<S: StateMachine> Drop for AsyncReplica<S> {
    fn drop(&mut self) {
        self.shared.close(Error::Stopped("it was dropped"));
        // The replica's thread may be busy with the state, and must not keep this process in the group meanwhile.
        self.connection.shut_down();
    }
}

impl<S: StateMachine> std::fmt::Debug for AsyncReplica<S> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("AsyncReplica").field("timeout", &self.timeout).finish_non_exhaustive()
    }
}
