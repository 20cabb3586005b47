//! The supervisor: the parent process after `sam_register`. It forks a child and monitors it. When the child ends, it
//! forks another or exits, depending on the recovery policy.
//!
//! While health checking runs, the child fails if it misses a heartbeat or, with a quorum policy, if quorum is lost. At
//! the first failure it gets the warning signal, and at the second SIGKILL.

use std::os::fd::{AsFd, BorrowedFd, FromRawFd, OwnedFd};
use std::time::{Duration, Instant};

use evensong_connection::{pause, RETRY_PAUSE};
use evensong_proto::Status;
use nix::errno::Errno;
use nix::poll::{poll, PollFd, PollFlags, PollTimeout};
use nix::sys::wait::{waitid, waitpid, Id, WaitPidFlag, WaitStatus};
use nix::unistd::{fork, ForkResult, Pid};

use crate::channel::{self, Message, Received};
use crate::cluster::child;
use crate::state::{self, policy, Phase};

/// Implements `sam_register`. It returns in each child, with the child's instance number. In the parent, it returns
/// only on an error.
pub fn register() -> Result<u32, Status> {
    let mut state = state::lock();
    if state::phase() != Phase::Initialized {
        return Err(Status::BadHandle);
    }
    if state.policy & policy::CMAP != 0 {
        let (restarts, interval) = (state.policy & policy::RESTART != 0, state.interval);
        state.cluster.start_publishing(restarts, interval)?;
    }
    loop {
        let (parent_end, child_end) = channel::pair()?;
        state.cluster.state(child::STOPPED)?;
        // SAFETY: the child continues as the application, which requested the fork. `state.rs` explains why this
        // library's own state is usable in the child.
        match unsafe { fork() }.map_err(|_| Status::Library)? {
            ForkResult::Child => {
                drop(parent_end);
                state.instance += 1;
                state::become_child(child_end);
                return Ok(state.instance);
            }
            ForkResult::Parent { child } => {
                drop(child_end);
                state.instance += 1;
                // Release the lock, because other threads of the parent may store data while it supervises.
                drop(state);
                let end = Supervisor::new(child, parent_end).run();
                let status = wait_for(child);
                if end != End::Failed || state::lock().policy & policy::RESTART == 0 {
                    exit_supervisor(end, status);
                }
                state = state::lock();
            }
        }
    }
}

/// How a child ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum End {
    /// It exited while health checking was stopped, which is a normal exit.
    Clean,
    /// It exited while health checking was running, or the supervisor killed it for a missed heartbeat or lost quorum.
    Failed,
    /// It called `sam_mark_failed`.
    Marked,
}

/// Exits the supervisor with the last child's exit status. With the cmap policy flag, it first deletes the child's keys
/// if the child ended cleanly, and otherwise publishes the state `failed`.
fn exit_supervisor(end: End, status: i32) -> ! {
    let mut state = state::lock();
    state.cluster.disconnect_quorum();
    if state.policy & policy::CMAP != 0 {
        if end == End::Clean {
            state.cluster.delete_cmap_keys();
        } else {
            // After an error, the state stays `running` without heartbeats, which the daemon also treats as a failure.
            // If the daemon is gone, no client could read the state anyway.
            let _ignored = state.cluster.state(child::FAILED);
        }
    }
    drop(state);
    // SAFETY: a normal exit, which runs the application's exit handlers.
    unsafe { libc::exit(status) }
}

/// Waits for the child to end. Returns its exit status, or 0 if a signal killed it or the wait failed.
fn wait_for(child: Pid) -> i32 {
    loop {
        match waitpid(child, None) {
            Err(Errno::EINTR) => {}
            Ok(WaitStatus::Exited(_, status)) => return status,
            _ => return 0,
        }
    }
}

/// The supervisor's state for one child.
struct Supervisor {
    child: Pid,
    /// A pidfd that is readable once the child has exited, or `None` if `pidfd_open` failed. End of file on the socket
    /// is not a reliable sign of the exit, because the child's own children may have inherited the socket.
    process: Option<OwnedFd>,
    /// The socket to the child. This becomes `None` when the child closes its end, as it does when it calls exec, but
    /// only if there is a pidfd. Without one, end of file counts as the child's exit.
    channel: Option<OwnedFd>,
    /// Whether health checking is running.
    started: bool,
    /// The start of the current heartbeat interval. A new one starts when the supervisor has finished handling a
    /// message or a failure, because the child may be waiting for the supervisor until then.
    last_heartbeat: Instant,
    /// Whether the warning signal has been sent.
    warned: bool,
}

impl Supervisor {
    fn new(child: Pid, channel: OwnedFd) -> Supervisor {
        // SAFETY: the call takes no pointers, and returns a new descriptor or -1.
        let fd = unsafe { libc::syscall(libc::SYS_pidfd_open, child.as_raw(), 0) };
        // SAFETY: the descriptor was just created, and has no other owner.
        let process = (fd >= 0).then(|| unsafe { OwnedFd::from_raw_fd(fd as i32) });
        Supervisor {
            child,
            process,
            channel: Some(channel),
            started: false,
            last_heartbeat: Instant::now(),
            warned: false,
        }
    }

    /// Returns when the child has ended or was killed.
    fn run(mut self) -> End {
        let (interval, tracks_quorum) = {
            let state = state::lock();
            (Duration::from_millis(state.interval.into()), state.policy & policy::QUORUM != 0)
        };
        loop {
            let left = interval.saturating_sub(self.last_heartbeat.elapsed());
            let wait = (self.started && !interval.is_zero()).then_some(left);
            // Once the daemon is gone, the quorum connection stays readable. During health checking, that counts as a
            // loss of quorum. At other times, a broken connection must not be polled, or this loop would spin.
            let poll_quorum = tracks_quorum && (self.started || state::lock().cluster.is_quorum_connected());
            let quorum_changed = self.wait(wait, poll_quorum);
            // Read the clock before the socket. Otherwise a delay of this process between the two would count against
            // a child whose heartbeats are waiting.
            let now = Instant::now();
            if let Some(end) = self.receive_all() {
                return end;
            }
            let lost = quorum_changed && !quorate() && self.started;
            let is_overdue = self.started && !interval.is_zero() && now >= self.last_heartbeat + interval;
            if lost || is_overdue {
                if self.escalate() {
                    return End::Failed;
                }
                self.last_heartbeat = Instant::now();
            }
        }
    }

    /// Waits for a message, the child's exit, a quorum notification or the timeout. Returns whether quorum may have
    /// changed.
    fn wait(&self, at_most: Option<Duration>, tracks_quorum: bool) -> bool {
        let quorum = if tracks_quorum { state::lock().cluster.quorum_fd() } else { None };
        // SAFETY: only this thread closes the connection, in `exit_supervisor`.
        let quorum = quorum.map(|fd| unsafe { BorrowedFd::borrow_raw(fd) });
        let own = [&self.channel, &self.process].into_iter().flatten().map(AsFd::as_fd);
        let mut fds: Vec<PollFd<'_>> =
            quorum.into_iter().chain(own).map(|fd| PollFd::new(fd, PollFlags::POLLIN)).collect();
        // Round up, or poll would repeatedly return just before the deadline.
        let ms = at_most.map(|wait| wait.as_millis() + 1);
        let timeout = ms.map_or(PollTimeout::NONE, |ms| PollTimeout::try_from(ms).unwrap_or(PollTimeout::MAX));
        match poll(&mut fds, timeout) {
            // After a signal, the callers check their conditions and wait again.
            Ok(_) | Err(Errno::EINTR) => quorum.is_some() && fds[0].any() == Some(true),
            // Without `poll`, the callers check everything periodically.
            Err(_) => {
                pause(RETRY_PAUSE);
                quorum.is_some()
            }
        }
    }

    /// Handles all pending messages from the child. Returns how the child ended, if it has.
    fn receive_all(&mut self) -> Option<End> {
        // Check for the exit first, so that the loop below reads every message that was sent before it.
        let gone = self.has_ended();
        while let Some(channel) = &self.channel {
            match channel::try_receive(channel) {
                Received::Message(kind, body) => {
                    if let Some(end) = self.handle_message(kind, &body) {
                        return Some(end);
                    }
                }
                Received::Nothing => break,
                Received::End if self.process.is_none() => return Some(self.end()),
                Received::End => self.channel = None,
            }
        }
        gone.then(|| self.end())
    }

    /// Whether the child has exited. Without a pidfd, this checks whether its end of the socket is closed.
    fn has_ended(&self) -> bool {
        let polled = match (&self.process, &self.channel) {
            (Some(process), _) => is_ready_now(process.as_fd(), PollFlags::POLLIN),
            (None, Some(channel)) => is_ready_now(channel.as_fd(), PollFlags::empty()),
            (None, None) => Ok(false),
        };
        // `waitid` fails only if the child is gone, as when the application ignores SIGCHLD.
        let flags = WaitPidFlag::WEXITED | WaitPidFlag::WNOHANG | WaitPidFlag::WNOWAIT;
        polled.unwrap_or_else(|_| waitid(Id::Pid(self.child), flags) != Ok(WaitStatus::StillAlive))
    }

    fn end(&self) -> End {
        if self.started {
            End::Failed
        } else {
            End::Clean
        }
    }

    fn handle_message(&mut self, kind: Message, body: &[u8]) -> Option<End> {
        state::lock().cluster.record_heartbeat();
        match kind {
            Message::Start => {
                let started = self.start();
                self.reply(started);
            }
            Message::Stop => {
                let stopped = state::lock().cluster.state(child::STOPPED);
                // If the new state cannot be published, the child's call fails, so health checking must continue.
                self.started &= stopped.is_err();
                self.reply(stopped);
            }
            Message::Store => {
                let stored = self.store(body);
                self.reply(stored);
            }
            Message::Warn => {
                let signal = <[u8; 4]>::try_from(body).map(i32::from_ne_bytes).map_err(|_| Status::Library);
                self.reply(signal.map(|signal| state::lock().warn_signal = signal));
            }
            Message::Failed => {
                self.kill(libc::SIGKILL);
                return Some(End::Marked);
            }
            Message::Heartbeat | Message::Data => {}
        }
        self.last_heartbeat = Instant::now();
        None
    }

    fn reply(&self, result: Result<(), Status>) {
        if let Some(channel) = &self.channel {
            channel::send_reply(channel, result);
        }
    }

    /// Starts health checking. With a quorum policy, it first waits for quorum. A child that exits during that wait
    /// counts as failed.
    fn start(&mut self) -> Result<(), Status> {
        if state::lock().policy & policy::QUORUM != 0 {
            state::lock().cluster.state(child::WAITS)?;
            let waited = self.wait_for_quorum();
            if waited.is_err() {
                // Report the error of the wait even if this update fails too.
                let _secondary = state::lock().cluster.state(child::STOPPED);
                return waited;
            }
        }
        state::lock().cluster.state(child::RUNNING)?;
        self.started = true;
        Ok(())
    }

    /// Returns `Ok` once the partition is quorate or the child has exited.
    fn wait_for_quorum(&self) -> Result<(), Status> {
        loop {
            let mut state = state::lock();
            state.cluster.update_quorum()?;
            if state.cluster.is_quorate() || self.has_ended() {
                return Ok(());
            }
            drop(state);
            self.wait(None, true);
        }
    }

    /// Receives and stores the data of `sam_data_store`. `length` is the body of the `Store` message.
    fn store(&self, length: &[u8]) -> Result<(), Status> {
        let length = <[u8; 8]>::try_from(length).map_err(|_| Status::Library)?;
        let length = usize::try_from(u64::from_ne_bytes(length)).map_err(|_| Status::NoMemory)?;
        let mut data = Vec::new();
        let reserved = data.try_reserve_exact(length);
        let mut left = length;
        while left > 0 {
            let Some(channel) = &self.channel else { return Err(Status::Library) };
            let gone = self.has_ended();
            match channel::try_receive(channel) {
                Received::Message(Message::Data, chunk) => {
                    left = left.saturating_sub(chunk.len());
                    if reserved.is_ok() {
                        data.extend_from_slice(&chunk);
                    }
                }
                // Skip the heartbeats that other threads of the child send in between.
                Received::Message(..) => {}
                // The child exited before it had sent all data. Another process that inherited the socket may keep it
                // open, but will not send the rest.
                Received::Nothing if gone => return Err(Status::Library),
                Received::Nothing => {
                    self.wait(None, false);
                }
                Received::End => return Err(Status::Library),
            }
        }
        reserved.map_err(|_| Status::NoMemory)?;
        state::lock().data = data;
        Ok(())
    }

    /// Sends the warning signal and returns false. If the warning was sent before, sends SIGKILL and returns true.
    fn escalate(&mut self) -> bool {
        let last = std::mem::replace(&mut self.warned, true);
        self.kill(if last { libc::SIGKILL } else { state::lock().warn_signal });
        last
    }

    fn kill(&self, signal: i32) {
        // SAFETY: the call takes no pointers. Errors are ignored: the application may have chosen an invalid signal,
        // and the main loop notices a child that has exited.
        unsafe { libc::kill(self.child.as_raw(), signal) };
    }
}

/// Processes pending quorum notifications, and returns whether the partition is quorate.
fn quorate() -> bool {
    let mut state = state::lock();
    state.cluster.update_quorum().is_ok() && state.cluster.is_quorate()
}

/// Returns true if any of `flags`, a hangup or an error is pending on a descriptor. Does not wait.
fn is_ready_now(fd: BorrowedFd<'_>, flags: PollFlags) -> nix::Result<bool> {
    poll(&mut [PollFd::new(fd, flags)], PollTimeout::ZERO).map(|count| count > 0)
}

#[cfg(test)]
mod tests {
    use std::os::fd::AsRawFd;
    use std::process::Command;
    use std::sync::mpsc;

    use super::*;

    #[test]
    fn an_exit_in_the_middle_of_a_store_is_detected() {
        let (parent, child) = channel::pair().expect("a pair");
        // The child's end stays open, as it would in a process that the child has started.
        channel::send_message(child.as_raw_fd(), Message::Store, &100u64.to_ne_bytes()).expect("the socket has space");
        let mut ended = Command::new("true").spawn().expect("the true command");
        let supervisor = Supervisor::new(Pid::from_raw(ended.id() as i32), parent);
        let (sender, receiver) = mpsc::channel();
        std::thread::spawn(move || sender.send(supervisor.run()));
        assert_eq!(receiver.recv_timeout(Duration::from_secs(10)), Ok(End::Clean));
        assert!(ended.wait().is_ok_and(|status| status.success()));
    }

    #[test]
    fn without_a_pidfd_the_closed_socket_shows_the_exit() {
        let (parent, child) = channel::pair().expect("a pair");
        let mut supervisor = Supervisor::new(Pid::this(), parent);
        supervisor.process = None;
        channel::send_bare(child.as_raw_fd(), Message::Heartbeat).expect("the socket has space");
        assert!(!supervisor.has_ended());
        // Closing the descriptor might not cause a hangup: if the test above forks at this moment, its child process
        // briefly holds a copy. A shutdown affects all copies.
        nix::sys::socket::shutdown(child.as_raw_fd(), nix::sys::socket::Shutdown::Both).expect("it is connected");
        assert!(supervisor.has_ended());
    }
}
