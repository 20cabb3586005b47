//! What the C library (`ffi/replica`) needs beyond the public interface: calls that never wait, a notice of each
//! change, and threads that suit a C program. **None of this is stable.**

use std::sync::Arc;
use std::time::Duration;

use super::handle::Replica;
use super::pending::Completer;
use super::shared::{Caller, Shared};
pub use crate::replica::public::{Notice, Observer, Spawn};
use crate::replica::public::{ReplicaOptions, StateMachine, Status, Version};
use crate::{Error, Result};

/// Access to a replica of any state, which also works while another thread is in a call of its `Election`.
pub struct Control(Arc<dyn Controlled>);

trait Controlled: Send + Sync {
    fn status(&self) -> Status;
    fn wait_until_ready(&self, timeout: Duration) -> Result<()>;
    fn stop_waiting(&self) -> Result<()>;
    fn close(&self, error: Error);
}

impl<S: StateMachine> Controlled for Shared<S> {
    fn status(&self) -> Status {
        Shared::status(self)
    }

    fn wait_until_ready(&self, timeout: Duration) -> Result<()> {
        Shared::wait_until_ready(self, timeout)
    }

    fn stop_waiting(&self) -> Result<()> {
        Shared::stop_waiting(self)
    }

    fn close(&self, error: Error) {
        Shared::close(self, error);
    }
}

impl Control {
    /// As [`Replica::status`].
    pub fn status(&self) -> Status {
        self.0.status()
    }

    /// As [`Replica::wait_until_ready`].
    pub fn wait_until_ready(&self, timeout: Duration) -> Result<()> {
        self.0.wait_until_ready(timeout)
    }

    /// As [`Replica::stop_waiting`].
    pub fn stop_waiting(&self) -> Result<()> {
        self.0.stop_waiting()
    }

    /// Stops the replica, so that its calls fail with `error`. It does not wait for the replica's thread.
    pub fn stop(&self, error: Error) {
        self.0.close(error);
    }
}

#[doc(hidden)]
impl ReplicaOptions {
    /// Makes the replica report to `observer`, and start its thread with `spawn`. Such a replica must not be
    /// dropped on its own thread.
    pub fn embedded(self, observer: Observer, spawn: Spawn) -> ReplicaOptions {
        ReplicaOptions { observer: Some(observer), spawn, ..self }
    }
}

#[doc(hidden)]
impl<S: StateMachine> Replica<S> {
    /// A [`Control`] of this replica.
    pub fn control(&self) -> Control {
        Control(Arc::clone(&self.shared) as Arc<dyn Controlled>)
    }

    /// Starts an update, or returns [`Error::Full`] where [`Replica::submit`] would block. After a success, and only
    /// then, the replica's thread calls `then` once.
    pub fn submit_then(&self, update: &[u8], then: impl FnOnce(Result<S::Output>) + Send + 'static) -> Result<()> {
        let then = Box::new(then);
        self.shared.offer(Some(update), self.timeout, || Caller::Update(Completer::calling(then)))
    }

    /// As [`Replica::submit_then`], for a consistent read. While `then` runs with `Ok`, the state is locked, and
    /// includes every update that had succeeded before this call.
    pub fn barrier_then(&self, then: impl FnOnce(Result<()>) + Send + 'static) -> Result<()> {
        let then = Box::new(|passed: Result<u64>| then(passed.map(drop)));
        self.shared.offer(None, self.timeout, || Caller::Barrier(Completer::calling(then)))
    }

    /// [`Replica::read_with_version`] with a timeout of its own.
    pub fn read_within<R>(&self, timeout: Duration, read: impl FnOnce(&S, &Version) -> R) -> Result<R> {
        self.lock(timeout)?.intact().map(|(state, version)| read(state, version))
    }
}
