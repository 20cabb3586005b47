//! Groups and watches for tokio.

use std::future::poll_fn;
use std::io::{self, ErrorKind};
use std::os::fd::AsFd;
use std::pin::Pin;
use std::task::{ready, Context, Poll};

use futures_core::Stream;
use tokio::io::Interest;
use tokio::net::UnixStream;

use super::{enter, refused, unblock, Closer};
use crate::{Daemon, Error, Event, Group, Member, Result, Sender, Watch};

/// A [`Group`] for a tokio runtime with I/O and time enabled. All its futures are cancel-safe.
///
/// As a [`Stream`] it yields copies of the events, and ends after [`Error::Disconnected`].
///
/// ```
/// # let _daemon = evensong_lab::Daemon::for_example();
/// use evensong_client::{AsyncGroup, Daemon, Event};
///
/// # tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
/// let mut group = AsyncGroup::join(&Daemon::from_env(), "tasks").await?;
/// group.send(b"hello").await?;
/// while !matches!(group.recv().await?, Event::Message(_)) {}
/// # Ok::<(), evensong_client::Error>(())
/// # }).unwrap();
/// ```
#[derive(Debug)]
pub struct AsyncGroup(Source<Group>);

/// A [`Watch`] for a tokio runtime with I/O enabled. As a [`Stream`] it ends after [`Error::Disconnected`].
///
/// ```
/// # let _daemon = evensong_lab::Daemon::for_example();
/// use evensong_client::{AsyncDaemon, Daemon};
///
/// # tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
/// let mut rings = AsyncDaemon::from(Daemon::from_env()).watch_ring().await?;
/// println!("nodes: {:?}", rings.recv().await?.nodes);
/// # Ok::<(), evensong_client::Error>(())
/// # }).unwrap();
/// ```
#[derive(Debug)]
pub struct AsyncWatch<T>(Source<Watch<T>>);

impl AsyncGroup {
    /// As [`Group::join`]. If the future is cancelled, the other members may see this process join and leave. The
    /// process can join again at once.
    pub async fn join(daemon: &Daemon, name: impl AsRef<[u8]>) -> Result<AsyncGroup> {
        let (daemon, name) = (daemon.clone(), name.as_ref().to_vec());
        let group = unblock(move || Group::connect(&daemon, &name)).await?;
        Source::new(enter(group, 0).await?).map(AsyncGroup)
    }

    /// As [`Group::leave`]. If the future is cancelled, the process still leaves, and can join again at once.
    pub async fn leave(self) -> Result<()> {
        let group = self.0.handle;
        let _closer = Closer(Some(group.sender()));
        unblock(move || group.leave()).await
    }

    /// As [`Group::member`].
    pub fn member(&self) -> Member {
        self.0.handle.member()
    }

    /// A handle for sending from other tasks, with [`Sender::send_async`].
    pub fn sender(&self) -> Sender {
        self.0.handle.sender()
    }

    /// As [`Group::send`]. If the future is dropped before it completes, nothing has been sent.
    pub async fn send(&self, message: &[u8]) -> Result<()> {
        // `has_reader` is false, because nothing reads the group's events while this call borrows the group.
        self.0.handle.sender.sleep_and_send(message, false).await
    }

    /// As [`Group::send_now`].
    pub fn send_now(&self, message: &[u8]) -> Result<()> {
        self.0.handle.send_now(message)
    }

    /// Waits for the next event, which borrows the group's buffer.
    pub async fn recv(&mut self) -> Result<Event<'_>> {
        poll_fn(|context| self.0.poll(context, |group| Ok(group.find()?.then_some(())))).await?;
        self.0.handle.take()
    }
}

impl Stream for AsyncGroup {
    type Item = Result<Event<'static>>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.0.poll_next(context, |group| Ok(group.try_recv()?.map(Event::into_owned)))
    }
}

impl<T> AsyncWatch<T> {
    /// Registers a watch with the current runtime. Panics outside of one.
    pub fn new(watch: Watch<T>) -> Result<AsyncWatch<T>> {
        Source::new(watch).map(AsyncWatch)
    }

    /// Waits for the next change. Cancel-safe.
    pub async fn recv(&mut self) -> Result<T> {
        poll_fn(|context| self.0.poll(context, Watch::try_recv)).await
    }
}

impl<T> Stream for AsyncWatch<T> {
    type Item = Result<T>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Result<T>>> {
        self.0.poll_next(context, Watch::try_recv)
    }
}

/// A `Group` or `Watch` whose descriptor the tokio runtime polls.
#[derive(Debug)]
struct Source<H> {
    handle: H,
    /// A duplicate of the handle's socket. It serves only to wait for readiness, and is never read.
    socket: UnixStream,
    has_ended: bool,
}

impl<H: AsFd> Source<H> {
    fn new(handle: H) -> Result<Source<H>> {
        let socket = std::os::unix::net::UnixStream::from(handle.as_fd().try_clone_to_owned().map_err(refused)?);
        let socket = socket.set_nonblocking(true).and_then(|()| UnixStream::from_std(socket)).map_err(refused)?;
        Ok(Source { handle, socket, has_ended: false })
    }

    fn poll<T>(&mut self, context: &mut Context<'_>, try_recv: fn(&mut H) -> Result<Option<T>>) -> Poll<Result<T>> {
        // Count against tokio's cooperative budget, so that a steady flow of events cannot starve other tasks.
        let budget = ready!(tokio::task::coop::poll_proceed(context));
        loop {
            if let Some(item) = try_recv(&mut self.handle).transpose() {
                budget.made_progress();
                return Poll::Ready(item);
            }
            ready!(self.socket.poll_read_ready(context)).map_err(refused)?;
            // Clear tokio's cached readiness before the next attempt. The call does no I/O, and returns only this
            // error.
            let _: io::Result<()> = self.socket.try_io(Interest::READABLE, || Err(ErrorKind::WouldBlock.into()));
        }
    }

    fn poll_next<T>(
        &mut self,
        context: &mut Context<'_>,
        try_recv: fn(&mut H) -> Result<Option<T>>,
    ) -> Poll<Option<Result<T>>> {
        if self.has_ended {
            return Poll::Ready(None);
        }
        let item = ready!(self.poll(context, try_recv));
        self.has_ended = matches!(item, Err(Error::Disconnected));
        Poll::Ready(Some(item))
    }
}
