//! The result of an update that has not completed yet.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};

use crate::{Error, Result};

/// How long the caller keeps waiting after a call's deadline. Normally the replica's thread fails the call at the
/// deadline, with an error that gives the reason. If it has not done so within this time, it is blocked in a method or
/// a read of the application's state.
const GRACE: Duration = Duration::from_millis(500);

/// An update from [`Replica::submit`](crate::Replica::submit). Wait for it, or await it on any executor. The future has
/// no timer of its own. So if a method of the local state blocks the replica's thread, the future stays pending beyond
/// its timeout.
///
/// Dropping it does not cancel the update.
#[must_use = "the update may fail"]
pub struct Pending<T> {
    slot: Arc<Slot<T>>,
    /// When the caller stops waiting for the replica's thread.
    limit: Option<Instant>,
    /// The error that the caller gets at `limit`.
    overdue: Error,
}

/// The sending half of a [`Pending`], which the replica's thread holds. Dropping it without a result reports an unknown
/// outcome.
pub struct Completer<T>(Option<Recipient<T>>);

enum Recipient<T> {
    Slot(Arc<Slot<T>>),
    Callback(Callback<T>),
}

/// Takes a result on the replica's thread, in place of a [`Pending`].
pub type Callback<T> = Box<dyn FnOnce(Result<T>) + Send>;

struct Slot<T> {
    content: Mutex<Content<T>>,
    filled: Condvar,
}

struct Content<T> {
    result: Option<Result<T>>,
    /// The task that awaits the result.
    waker: Option<Waker>,
}

pub fn pair<T>(deadline: Option<Instant>, overdue: Error) -> (Completer<T>, Pending<T>) {
    let slot = Arc::new(Slot { content: Mutex::new(Content { result: None, waker: None }), filled: Condvar::new() });
    let limit = deadline.and_then(|deadline| deadline.checked_add(GRACE));
    (Completer(Some(Recipient::Slot(Arc::clone(&slot)))), Pending { slot, limit, overdue })
}

impl<T> Completer<T> {
    pub fn calling(callback: Callback<T>) -> Completer<T> {
        Completer(Some(Recipient::Callback(callback)))
    }

    pub fn complete(&mut self, result: Result<T>) {
        let slot = match self.0.take() {
            Some(Recipient::Slot(slot)) => slot,
            Some(Recipient::Callback(callback)) => return callback(result),
            None => return,
        };
        let mut content = slot.content.lock();
        content.result = Some(result);
        let waker = content.waker.take();
        drop(content);
        slot.filled.notify_one();
        if let Some(waker) = waker {
            waker.wake();
        }
    }
}

impl<T> Drop for Completer<T> {
    fn drop(&mut self) {
        self.complete(Err(Error::UnknownOutcome));
    }
}

impl<T> Pending<T> {
    /// Blocks until the update has succeeded, failed or timed out.
    pub fn wait(self) -> Result<T> {
        let mut content = self.slot.content.lock();
        let is_open = |content: &mut Content<T>| content.result.is_none();
        match self.limit {
            // A timeout leaves the slot empty.
            Some(limit) => _ = self.slot.filled.wait_while_until(&mut content, is_open, limit),
            None => self.slot.filled.wait_while(&mut content, is_open),
        }
        content.result.take().unwrap_or(Err(self.overdue))
    }

    /// As [`Pending::wait`], with tokio's timer.
    #[cfg(feature = "tokio")]
    pub(crate) async fn finish(self) -> Result<T> {
        let Some(limit) = self.limit else { return self.await };
        let overdue = self.overdue.clone();
        tokio::time::timeout_at(limit.into(), self).await.unwrap_or(Err(overdue))
    }
}

impl<T> Future for Pending<T> {
    type Output = Result<T>;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Result<T>> {
        let mut content = self.slot.content.lock();
        content.waker = Some(context.waker().clone());
        match content.result.take() {
            Some(result) => Poll::Ready(result),
            None => Poll::Pending,
        }
    }
}

impl<T> std::fmt::Debug for Pending<T> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Pending").finish_non_exhaustive()
    }
}
