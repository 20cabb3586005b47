//! The sending side of a group.

use std::io::IoSlice;
use std::sync::Arc;
use std::time::{Duration, Instant};

use evensong_connection::{cpg, Connection};
use evensong_proto::{Guarantee, Status, MAX_ATOMIC};

use crate::error::from_status;
use crate::{Error, Result};

/// The largest message that can be sent, in bytes. Larger ones from C programs are received whole.
pub const MAX_MESSAGE_SIZE: usize = MAX_ATOMIC as usize;

/// A blocked sender retries after a pause that doubles from `FIRST_PAUSE` up to `LONGEST_PAUSE`. A synchronous send
/// also retries as soon as the daemon takes messages from the queue.
const FIRST_PAUSE: Duration = Duration::from_micros(400);
const LONGEST_PAUSE: Duration = Duration::from_millis(10);

/// Sends to a [`Group`](crate::Group) from any thread, while another thread receives the group's events.
///
/// Once the group is dropped, sends return [`Error::Disconnected`].
///
/// ```
/// # let _daemon = evensong_lab::Daemon::for_example();
/// use evensong_client::{Daemon, Event, Group};
///
/// let mut group = Group::join(&Daemon::from_env(), "numbers")?;
/// let sender = group.sender();
/// std::thread::spawn(move || (0..1000u32).try_for_each(|number| sender.send(&number.to_le_bytes())));
/// let mut received = 0;
/// while received < 1000 {
///     received += u32::from(matches!(group.recv()?, Event::Message(_)));
/// }
/// # Ok::<(), evensong_client::Error>(())
/// ```
#[derive(Clone)]
pub struct Sender {
    connection: Arc<Connection>,
    /// How long a send waits during backpressure.
    pub(crate) timeout: Duration,
}

impl Sender {
    pub(crate) fn new(connection: Arc<Connection>, timeout: Duration) -> Sender {
        Sender { connection, timeout }
    }

    /// Closes the connection, so that the process leaves the group after its queued messages.
    pub(crate) fn shut_down(&self) {
        self.connection.shut_down();
    }

    /// Queues a message for all members, and waits during backpressure, up to the [timeout](crate::Daemon).
    ///
    /// Success means that the message is queued on this node. It has been ordered once the group delivers it back.
    #[inline]
    pub fn send(&self, message: &[u8]) -> Result<()> {
        if self.offer(message)? {
            return Ok(());
        }
        self.wait_and_send(message, true)
    }

    /// Queues a message if that needs no waiting. After [`Error::Full`], receive the group's pending events and try
    /// again in about a millisecond; the group's descriptor does not signal free space.
    #[inline]
    pub fn send_now(&self, message: &[u8]) -> Result<()> {
        match self.offer(message)? {
            true => Ok(()),
            false => Err(Error::Full),
        }
    }

    /// As [`Sender::send_now`], but returns `false` if the queue is full.
    #[inline]
    #[must_use = "`false` means that the message was not sent"]
    #[deprecated(note = "`try_send(message)?;` drops the message if the queue is full: use `send_now`")]
    pub fn try_send(&self, message: &[u8]) -> Result<bool> {
        self.offer(message)
    }

    /// Tries to queue a message without waiting, and returns whether it was queued.
    #[inline]
    pub(crate) fn offer(&self, message: &[u8]) -> Result<bool> {
        match cpg::try_send(&self.connection, Guarantee::Agreed, &[IoSlice::new(message)]) {
            Ok(()) => Ok(true),
            Err(Status::TryAgain) => Ok(false),
            Err(Status::TooBig) => {
                Err(Error::TooBig { len: message.len(), max: self.connection.max_atomic() as usize })
            }
            Err(status) => Err(from_status(status)),
        }
    }

    /// As [`Sender::send`], without blocking the thread. Cancel-safe: if the future is dropped before it completes,
    /// nothing has been sent.
    #[cfg(feature = "tokio")]
    pub async fn send_async(&self, message: &[u8]) -> Result<()> {
        self.sleep_and_send(message, true).await
    }

    /// Repeats `offer` until it succeeds or times out. `has_reader` is true if another thread can receive the group's
    /// events meanwhile. If it is false and unread events block the send, the call fails with `Error::Unread`.
    #[cold]
    pub(crate) fn wait_and_send(&self, message: &[u8], has_reader: bool) -> Result<()> {
        let (start, mut pause) = (Instant::now(), FIRST_PAUSE);
        loop {
            self.check_progress(has_reader, start)?;
            self.connection.wait_for_space(pause);
            if self.offer(message)? {
                return Ok(());
            }
            pause = LONGEST_PAUSE.min(2 * pause);
        }
    }

    #[cfg(feature = "tokio")]
    pub(crate) async fn sleep_and_send(&self, message: &[u8], has_reader: bool) -> Result<()> {
        tokio::task::coop::consume_budget().await;
        let (mut start, mut pause) = (None, FIRST_PAUSE);
        while !self.offer(message)? {
            self.check_progress(has_reader, *start.get_or_insert_with(Instant::now))?;
            tokio::time::sleep(pause).await;
            pause = LONGEST_PAUSE.min(2 * pause);
        }
        Ok(())
    }

    fn check_progress(&self, has_reader: bool, start: Instant) -> Result<()> {
        (has_reader || !self.connection.must_read()).then_some(()).ok_or(Error::Unread)?;
        (start.elapsed() < self.timeout).then_some(()).ok_or(Error::Timeout)
    }
}

impl std::fmt::Debug for Sender {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Sender").finish_non_exhaustive()
    }
}
