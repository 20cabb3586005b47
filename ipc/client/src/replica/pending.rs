//! The result of an update that has not completed yet.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use parking_lot::{Condvar, Mutex};

use crate::{Error, Result};

/// An update from [`Replica::submit`](super::Replica::submit). Wait for it, or await it on any executor.
///
/// Dropping it does not cancel the update.
#[must_use = "the update may fail"]
pub struct Pending<T>(Arc<Slot<T>>);

/// The replica's end. Dropping it without a result reports an unknown outcome.
pub(super) struct Promise<T>(Option<Arc<Slot<T>>>);

struct Slot<T> {
    content: Mutex<(Option<Result<T>>, Option<Waker>)>,
    filled: Condvar,
}

pub(super) fn pair<T>() -> (Promise<T>, Pending<T>) {
    let slot = Arc::new(Slot { content: Mutex::new((None, None)), filled: Condvar::new() });
    (Promise(Some(Arc::clone(&slot))), Pending(slot))
}

impl<T> Promise<T> {
    pub fn complete(&mut self, result: Result<T>) {
        let Some(slot) = self.0.take() else { return };
        let (_, waker) = std::mem::replace(&mut *slot.content.lock(), (Some(result), None));
        slot.filled.notify_one();
        waker.into_iter().for_each(Waker::wake);
    }
}

impl<T> Drop for Promise<T> {
    fn drop(&mut self) {
        self.complete(Err(Error::UnknownOutcome));
    }
}

impl<T> Pending<T> {
    /// Blocks until the update has succeeded, failed or timed out.
    pub fn wait(self) -> Result<T> {
        let mut content = self.0.content.lock();
        loop {
            match content.0.take() {
                Some(result) => return result,
                None => self.0.filled.wait(&mut content),
            }
        }
    }
}

impl<T> Future for Pending<T> {
    type Output = Result<T>;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Result<T>> {
        let mut content = self.0.content.lock();
        let (result, _) = std::mem::replace(&mut *content, (None, Some(context.waker().clone())));
        result.map_or(Poll::Pending, Poll::Ready)
    }
}

impl<T> std::fmt::Debug for Pending<T> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Pending").finish_non_exhaustive()
    }
}
