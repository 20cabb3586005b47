//! The parent: splits the process, watches the child, and starts another one or ends with it.
//!
//! While signs are due, a child that gives none in time, or loses quorum where the policy wants it, gets
//! the warning signal, and the next time the one that kills.

use std::os::fd::{AsFd, BorrowedFd, FromRawFd, OwnedFd};
use std::time::{Duration, Instant};

use evensong_proto::Status;
use nix::errno::Errno;
use nix::poll::{poll, PollFd, PollFlags, PollTimeout};
use nix::sys::wait::{waitpid, WaitStatus};
use nix::unistd::{fork, ForkResult, Pid};

use crate::cluster::child;
use crate::line::{self, Heard, Word};
use crate::state::{self, policy, Phase};

/// `sam_register`: returns in each child, with its number.
pub fn register() -> Result<u32, Status> {
    let mut state = state::lock();
    if state::phase() != Phase::Initialized {
        return Err(Status::BadHandle);
    }
    if state.policy & policy::CMAP != 0 {
        let (restarts, interval) = (state.policy & policy::RESTART != 0, state.interval);
        state.cluster.keep_state(restarts, interval)?;
    }
    loop {
        let (parent_end, child_end) = line::pair()?;
        state.cluster.state(child::STOPPED)?;
        // SAFETY: the child goes on as the program, as its author wants. Of this library it uses only
        // what is good in it, see `state`.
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
                // Other threads of the parent may store data meanwhile.
                drop(state);
                let end = Watch::new(child, parent_end).run();
                let status = wait_for(child);
                if end != End::Failed || state::lock().policy & policy::RESTART == 0 {
                    leave(end, status);
                }
                state = state::lock();
            }
        }
    }
}

/// How a child ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum End {
    /// While no signs were due: as it wanted.
    Quiet,
    /// While signs were due, or for want of them.
    Failed,
    /// It said itself that it has failed.
    Marked,
}

/// The parent ends as its last child did.
fn leave(end: End, status: i32) -> ! {
    let mut state = state::lock();
    state.cluster.forget_quorum();
    if state.policy & policy::CMAP != 0 {
        if end == End::Quiet {
            state.cluster.clear_state();
        } else {
            // Without a daemon nobody can read it either.
            let _nobody = state.cluster.state(child::FAILED);
        }
    }
    drop(state);
    // SAFETY: an ordinary end, with what the program wants done at it.
    unsafe { libc::exit(status) }
}

fn wait_for(child: Pid) -> i32 {
    loop {
        match waitpid(child, None) {
            Err(Errno::EINTR) => {}
            Ok(WaitStatus::Exited(_, status)) => return status,
            _ => return 0,
        }
    }
}

/// A child that is watched.
struct Watch {
    child: Pid,
    /// Tells when the child has ended, where the kernel can. The line alone would not: other
    /// processes that the child started may have it too.
    process: Option<OwnedFd>,
    /// None once the child has closed it, by running another program.
    line: Option<OwnedFd>,
    /// Whether signs are due.
    started: bool,
    /// When the last sign came.
    heard: Instant,
    /// The warning was given.
    warned: bool,
}

impl Watch {
    fn new(child: Pid, line: OwnedFd) -> Watch {
        // SAFETY: takes no pointer; the answer is a new descriptor or -1.
        let fd = unsafe { libc::syscall(libc::SYS_pidfd_open, child.as_raw(), 0) };
        // SAFETY: just made, and nobody else's.
        let process = (fd >= 0).then(|| unsafe { OwnedFd::from_raw_fd(fd as i32) });
        Watch { child, process, line: Some(line), started: false, heard: Instant::now(), warned: false }
    }

    /// Returns when the child has ended or was killed.
    fn run(mut self) -> End {
        let (interval, follows) = {
            let state = state::lock();
            (Duration::from_millis(state.interval.into()), state.policy & policy::QUORUM != 0)
        };
        loop {
            let left = interval.saturating_sub(self.heard.elapsed());
            let wait = (self.started && !interval.is_zero()).then_some(left);
            // Once the daemon is gone its connection is readable for ever. That ends a child that needs quorum, but is
            // nothing to wake for while none does.
            let hears = follows && (self.started || state::lock().cluster.hears_of_quorum());
            let quorum_moved = self.wait(wait, hears);
            if let Some(end) = self.listen() {
                return end;
            }
            let lost = quorum_moved && !quorate() && self.started;
            let late = self.started && !interval.is_zero() && self.heard.elapsed() >= interval;
            if lost || late {
                self.heard = Instant::now();
                if self.punish() {
                    return End::Failed;
                }
            }
        }
    }

    /// Waits until something happens; whether quorum may have changed.
    fn wait(&self, at_most: Option<Duration>, follows: bool) -> bool {
        let quorum = if follows { state::lock().cluster.quorum_fd() } else { None };
        // SAFETY: the connection is closed by this thread alone, in `leave`.
        let quorum = quorum.map(|fd| unsafe { BorrowedFd::borrow_raw(fd) });
        let own = [&self.line, &self.process].into_iter().flatten().map(AsFd::as_fd);
        let mut fds: Vec<PollFd<'_>> =
            quorum.into_iter().chain(own).map(|fd| PollFd::new(fd, PollFlags::POLLIN)).collect();
        // Rounded up: else it would wake too early, again and again.
        let ms = at_most.map(|wait| wait.as_millis() + 1);
        let timeout = ms.map_or(PollTimeout::NONE, |ms| PollTimeout::try_from(ms).unwrap_or(PollTimeout::MAX));
        // An interrupted wait is one that ended early.
        let _count = poll(&mut fds, timeout);
        quorum.is_some() && fds[0].any() == Some(true)
    }

    /// Takes all that the child says; how it ended, if it has.
    fn listen(&mut self) -> Option<End> {
        // First this: what it said before its end is still there.
        let gone = self.has_ended();
        while let Some(line) = &self.line {
            match line::hear(line) {
                Heard::Word(word, body) => {
                    if let Some(end) = self.obey(word, &body) {
                        return Some(end);
                    }
                }
                Heard::Nothing => break,
                Heard::End if self.process.is_none() => return Some(self.end()),
                Heard::End => self.line = None,
            }
        }
        gone.then(|| self.end())
    }

    /// Whether the child has ended; where the kernel cannot tell, its end of the line is closed.
    fn has_ended(&self) -> bool {
        match (&self.process, &self.line) {
            (Some(process), _) => polls(process.as_fd(), PollFlags::POLLIN),
            (None, Some(line)) => polls(line.as_fd(), PollFlags::empty()),
            (None, None) => false,
        }
    }

    fn end(&self) -> End {
        if self.started {
            End::Failed
        } else {
            End::Quiet
        }
    }

    fn obey(&mut self, word: Word, body: &[u8]) -> Option<End> {
        self.heard = Instant::now();
        state::lock().cluster.heard();
        match word {
            Word::Start => {
                let started = self.start();
                self.heard = Instant::now();
                self.reply(started);
            }
            Word::Stop => {
                let stopped = state::lock().cluster.state(child::STOPPED);
                self.started &= stopped.is_err();
                self.reply(stopped);
            }
            Word::Store => {
                let stored = self.store(body);
                self.reply(stored);
            }
            Word::Warn => {
                let signal = <[u8; 4]>::try_from(body).map(i32::from_ne_bytes).map_err(|_| Status::Library);
                self.reply(signal.map(|signal| state::lock().warn_signal = signal));
            }
            Word::Failed => {
                self.kill(libc::SIGKILL);
                return Some(End::Marked);
            }
            Word::Sign | Word::Data => {}
        }
        None
    }

    fn reply(&self, result: Result<(), Status>) {
        if let Some(line) = &self.line {
            line::answer(line, result);
        }
    }

    /// Signs are due from now on, but first there must be quorum if the policy says so. A child that
    /// ends while it waits has failed.
    fn start(&mut self) -> Result<(), Status> {
        if state::lock().policy & policy::QUORUM != 0 {
            state::lock().cluster.state(child::WAITS)?;
            let waited = self.wait_for_quorum();
            if waited.is_err() {
                // What counts is why it did not start.
                let _secondary = state::lock().cluster.state(child::STOPPED);
                return waited;
            }
        }
        state::lock().cluster.state(child::RUNNING)?;
        self.started = true;
        Ok(())
    }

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

    /// Data of the child, which come behind their length.
    fn store(&self, length: &[u8]) -> Result<(), Status> {
        let length = <[u8; 8]>::try_from(length).map_err(|_| Status::Library)?;
        let length = usize::try_from(u64::from_ne_bytes(length)).map_err(|_| Status::NoMemory)?;
        let mut data = Vec::new();
        let room = data.try_reserve_exact(length);
        let mut left = length;
        while left > 0 {
            let Some(line) = &self.line else { return Err(Status::Library) };
            let gone = self.has_ended();
            match line::hear(line) {
                Heard::Word(Word::Data, chunk) => {
                    left = left.saturating_sub(chunk.len());
                    if room.is_ok() {
                        data.extend_from_slice(&chunk);
                    }
                }
                // Signs of other threads come in between.
                Heard::Word(..) => {}
                // It ended halfway; who has the line too, as a process that it started, does not go on.
                Heard::Nothing if gone => return Err(Status::Library),
                Heard::Nothing => {
                    self.wait(None, false);
                }
                Heard::End => return Err(Status::Library),
            }
        }
        room.map_err(|_| Status::NoMemory)?;
        state::lock().data = data;
        Ok(())
    }

    /// The warning, or, if it was given before, the end: then true.
    fn punish(&mut self) -> bool {
        let last = std::mem::replace(&mut self.warned, true);
        self.kill(if last { libc::SIGKILL } else { state::lock().warn_signal });
        last
    }

    fn kill(&self, signal: i32) {
        // SAFETY: takes no pointer. It fails for a number that is no signal, which the program may have
        // chosen, and for a child that is gone, which is seen soon.
        unsafe { libc::kill(self.child.as_raw(), signal) };
    }
}

/// Whether there is quorum now.
fn quorate() -> bool {
    let mut state = state::lock();
    state.cluster.update_quorum().is_ok() && state.cluster.is_quorate()
}

/// Whether there is one of these on a descriptor, or its other end is closed.
fn polls(fd: BorrowedFd<'_>, flags: PollFlags) -> bool {
    poll(&mut [PollFd::new(fd, flags)], PollTimeout::ZERO).is_ok_and(|count| count > 0)
}

#[cfg(test)]
mod tests {
    use std::os::fd::AsRawFd;
    use std::process::Command;
    use std::sync::mpsc;

    use super::*;

    #[test]
    fn a_child_that_ends_while_it_stores_data_is_seen_to_end() {
        let (parent, child) = line::pair().expect("a pair");
        // The other end stays open, as in a process that the child has started.
        line::say(child.as_raw_fd(), Word::Store, &100u64.to_ne_bytes()).expect("room");
        let mut ended = Command::new("true").spawn().expect("there is one");
        let watch = Watch::new(Pid::from_raw(ended.id() as i32), parent);
        let (tell, told) = mpsc::channel();
        std::thread::spawn(move || tell.send(watch.run()));
        assert_eq!(told.recv_timeout(Duration::from_secs(10)), Ok(End::Quiet));
        assert!(ended.wait().is_ok_and(|status| status.success()));
    }

    #[test]
    fn a_kernel_that_cannot_tell_of_processes_tells_of_the_line() {
        let (parent, child) = line::pair().expect("a pair");
        let mut watch = Watch::new(Pid::this(), parent);
        watch.process = None;
        line::say_only(child.as_raw_fd(), Word::Sign).expect("room");
        assert!(!watch.has_ended());
        // Not only closed: a process that the other test starts at this moment has the descriptor for a while.
        nix::sys::socket::shutdown(child.as_raw_fd(), nix::sys::socket::Shutdown::Both).expect("it is connected");
        assert!(watch.has_ended());
    }
}
