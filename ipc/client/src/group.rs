//! Membership of one process group.

use std::os::fd::{AsFd, AsRawFd, BorrowedFd, RawFd};
use std::sync::Arc;
use std::time::{Duration, Instant};

use evensong_connection::{cpg, Receiver, Service};
use evensong_proto::event::kind;
use evensong_proto::ids::{GroupName, NodeId};
use evensong_proto::Status;

use crate::daemon::{group_name, retry};
use crate::error::from_status;
use crate::watch::{wait, LONGEST_WAIT};
use crate::{event, Daemon, Error, Event, Member, Result, Sender};

/// `CPG_MODEL_V1_DELIVER_INITIAL_TOTEM_CONF`.
const DELIVER_INITIAL_RING: u32 = 1;

/// This process's membership of a group. C clients can join the same group with `cpg_join`. Dropping this handle leaves
/// the group.
///
/// - Members receive messages and membership changes in the same order, their own messages included.
/// - A new member receives nothing from before its join.
/// - After a partition, **each side goes on delivering**, with or without quorum, and a merge replays nothing. A
///   message that was in flight may reach only one side. [`Replica`](crate::Replica) handles all of this.
///
/// Keep receiving: a member that falls far behind blocks the senders, and is finally disconnected.
///
/// The descriptor becomes readable when there may be an event. Call [`Group::try_recv`] until it returns `None` before
/// polling again.
///
/// ```
/// # let _daemon = evensong_lab::Daemon::for_example();
/// use evensong_client::{Daemon, Event, Group};
///
/// let mut group = Group::join(&Daemon::from_env(), "chat")?;
/// let me = group.member();
/// group.send(b"hello")?;
/// loop {
///     match group.recv()? {
///         Event::Message(message) if message.sender == me => break,
///         Event::Membership(change) => println!("{} members", change.members.len()),
///         _ => {}
///     }
/// }
/// # Ok::<(), evensong_client::Error>(())
/// ```
pub struct Group {
    receiver: Receiver,
    pub(crate) sender: Sender,
    name: GroupName,
    member: Member,
    /// Whether the join has been delivered. Ring events that precede it are skipped.
    has_joined: bool,
}

impl Group {
    /// Joins the group with this name, which may have up to 128 bytes. A group exists as long as it has members.
    ///
    /// Waits while the ring changes. If this process has dropped an earlier handle of the group, the call also waits
    /// until that handle's messages have been sent.
    pub fn join(daemon: &Daemon, name: impl AsRef<[u8]>) -> Result<Group> {
        Group::connect(daemon, name.as_ref())?.enter(0)
    }

    /// Connects to the daemon. This is the first half of a join, and the other members notice nothing yet.
    pub(crate) fn connect(daemon: &Daemon, name: &[u8]) -> Result<Group> {
        let name = group_name(name)?;
        let connection = daemon.connect(Service::Cpg)?;
        let member = Member { node: daemon.ask_node_id(&connection)?, pid: std::process::id() };
        let receiver = Receiver::new(connection);
        let sender = Sender::new(Arc::clone(receiver.connection()), daemon.retry_timeout);
        Ok(Group { sender, receiver, name, member, has_joined: false })
    }

    /// The second half of a join: sends the request, with further `flags` for the daemon.
    pub(crate) fn enter(self, flags: u32) -> Result<Group> {
        self.request_join(flags)?;
        Ok(self)
    }

    /// As `enter`.
    pub(crate) fn request_join(&self, flags: u32) -> Result<()> {
        let join = || cpg::join(self.receiver.connection(), &self.name, DELIVER_INITIAL_RING | flags);
        match retry(self.sender.timeout, join) {
            Ok(()) => Ok(()),
            Err(Status::Exist) => Err(Error::AlreadyJoined),
            Err(status) => Err(from_status(status)),
        }
    }

    /// This process, as the other members see it.
    pub fn member(&self) -> Member {
        self.member
    }

    /// A handle for sending from other threads.
    pub fn sender(&self) -> Sender {
        self.sender.clone()
    }

    /// As [`Sender::send`]. This handle cannot receive during the call, so the call returns [`Error::Unread`] instead
    /// of waiting if the handle's own unread events block the send. By default, that happens at 256 MiB of unread
    /// events.
    #[inline]
    pub fn send(&self, message: &[u8]) -> Result<()> {
        if self.sender.offer(message)? {
            return Ok(());
        }
        self.sender.wait_and_send(message, false)
    }

    /// As [`Sender::send_now`].
    #[inline]
    pub fn send_now(&self, message: &[u8]) -> Result<()> {
        self.sender.send_now(message)
    }

    /// As [`Group::send_now`], but returns `false` if the queue is full.
    #[inline]
    #[must_use = "`false` means that the message was not sent"]
    #[deprecated(note = "`try_send(message)?;` drops the message if the queue is full: use `send_now`")]
    pub fn try_send(&self, message: &[u8]) -> Result<bool> {
        self.sender.offer(message)
    }

    /// Waits for the next event.
    #[inline]
    pub fn recv(&mut self) -> Result<Event<'_>> {
        while !self.find()? {
            self.receiver.connection().wait(LONGEST_WAIT);
        }
        self.take()
    }

    /// The next event, or `None` if there is none within `timeout`.
    #[inline]
    pub fn recv_timeout(&mut self, timeout: Duration) -> Result<Option<Event<'_>>> {
        let mut start = None;
        while !self.find()? {
            if !wait(&self.receiver, *start.get_or_insert_with(Instant::now), timeout) {
                return Ok(None);
            }
        }
        self.take().map(Some)
    }

    /// The next event, if there is one.
    #[inline]
    pub fn try_recv(&mut self) -> Result<Option<Event<'_>>> {
        self.find()?.then(|| self.take()).transpose()
    }

    /// As [`Group::try_recv`], with notes, and with the details that an [`Event`] omits.
    #[inline]
    pub(crate) fn try_recv_raw(&mut self) -> Result<Option<cpg::NoteOrEvent<'_>>> {
        if !self.find()? {
            return Ok(None);
        }
        self.receiver.take().map(Some).map_err(from_status)
    }

    /// Sends a note, if the daemon has confirmed that it carries notes. A full queue drops it, as the network could.
    pub(crate) fn send_note(&self, addressee: Member, note: &[u8]) -> Result<()> {
        match cpg::send_note(self.receiver.connection(), NodeId(addressee.node), addressee.pid, note) {
            Ok(()) | Err(Status::TryAgain) => Ok(()),
            Err(status) => Err(from_status(status)),
        }
    }

    /// Leaves the group, and returns once the daemon has taken all queued messages. Unread events are dropped.
    pub fn leave(self) -> Result<()> {
        retry(self.sender.timeout, || cpg::leave(self.receiver.connection(), &self.name)).map_err(from_status)
    }

    /// Returns whether an event is ready for `take`.
    #[inline(always)]
    pub(crate) fn find(&mut self) -> Result<bool> {
        if self.has_joined { self.receiver.find() } else { self.find_join() }.map_err(from_status)
    }

    #[cold]
    fn find_join(&mut self) -> std::result::Result<bool, Status> {
        while self.receiver.find()? && self.receiver.kind() == Some(kind::CPG_TOTEM_CONFCHG) {
            self.receiver.take::<cpg::Event<'_>>()?;
        }
        self.has_joined = self.receiver.kind().is_some();
        Ok(self.has_joined)
    }

    #[inline(always)]
    pub(crate) fn take(&mut self) -> Result<Event<'_>> {
        self.receiver.take().map(event::convert).map_err(from_status)
    }
}

impl Drop for Group {
    fn drop(&mut self) {
        // A remaining `Sender` would otherwise keep this process in the group, although it can no longer receive.
        self.sender.shut_down();
    }
}

impl AsFd for Group {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.receiver.connection().as_fd()
    }
}

impl AsRawFd for Group {
    fn as_raw_fd(&self) -> RawFd {
        self.as_fd().as_raw_fd()
    }
}

impl std::fmt::Debug for Group {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Group").field("name", &self.name).field("member", &self.member).finish()
    }
}
