//! A stream of changes of one kind: of the ring, the quorum state or cmap keys.

use std::os::fd::{AsFd, AsRawFd, BorrowedFd, RawFd};
use std::time::{Duration, Instant};

use evensong_connection::{Connection, Receiver};
use evensong_proto::control::ControlEvent;

use crate::error::from_status;
use crate::Result;

/// The longest single wait for the descriptor.
pub(crate) const LONGEST_WAIT: Duration = Duration::from_secs(3600);

/// The changes of the ring, the quorum or a [`Map`](crate::Map), in order.
///
/// Its descriptor becomes readable when there may be a change. Call [`Watch::try_recv`] until it returns `None` before
/// polling again.
///
/// ```
/// # let _daemon = evensong_lab::Daemon::for_example();
/// let mut watch = evensong_client::Daemon::from_env().watch_quorum()?;
/// while !watch.recv()?.quorate {
///     println!("waiting for quorum");
/// }
/// # Ok::<(), evensong_client::Error>(())
/// ```
pub struct Watch<T> {
    receiver: Receiver,
    select: fn(ControlEvent) -> Option<T>,
}

impl<T> Watch<T> {
    pub(crate) fn new(connection: Connection, select: fn(ControlEvent) -> Option<T>) -> Watch<T> {
        Watch { receiver: Receiver::new(connection), select }
    }

    /// Waits for the next change.
    pub fn recv(&mut self) -> Result<T> {
        loop {
            if let Some(change) = self.recv_timeout(Duration::MAX)? {
                return Ok(change);
            }
        }
    }

    /// The next change, or `None` if there is none within `timeout`.
    pub fn recv_timeout(&mut self, timeout: Duration) -> Result<Option<T>> {
        let start = Instant::now();
        loop {
            if !self.receiver.find().map_err(from_status)? {
                if !wait(&self.receiver, start, timeout) {
                    return Ok(None);
                }
            } else if let Some(change) = (self.select)(self.receiver.take().map_err(from_status)?) {
                return Ok(Some(change));
            }
        }
    }

    /// The next change, if there is one.
    pub fn try_recv(&mut self) -> Result<Option<T>> {
        self.recv_timeout(Duration::ZERO)
    }
}

/// Waits for the descriptor to become readable, and returns true even if that wait times out. Returns false without
/// waiting if `timeout` has already passed since `start`.
pub(crate) fn wait(receiver: &Receiver, start: Instant, timeout: Duration) -> bool {
    let left = timeout.saturating_sub(start.elapsed());
    if !left.is_zero() {
        receiver.connection().wait(left.min(LONGEST_WAIT));
    }
    !left.is_zero()
}

impl<T> AsFd for Watch<T> {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.receiver.connection().as_fd()
    }
}

impl<T> AsRawFd for Watch<T> {
    fn as_raw_fd(&self) -> RawFd {
        self.as_fd().as_raw_fd()
    }
}

impl<T> std::fmt::Debug for Watch<T> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Watch").finish_non_exhaustive()
    }
}
