//! The main program of the sentinel, the daemon's child process. It sends the other members a prepared "ended" datagram
//! when the daemon exits, and "stalled" datagrams while the daemon's heartbeat is overdue. The daemon supplies both in
//! a [`Briefing`].
//!
//! It sends from sockets of its own, on ports that the kernel chooses. Holding the daemon's sockets would keep the
//! next daemon from binding them.

use std::fs::File;
use std::io::{self, stdin, stdout, Stdin};
use std::net::SocketAddr;
use std::os::fd::{AsFd, AsRawFd};
use std::path::Path;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::poll::{ppoll, PollFd, PollFlags};
use nix::sys::mman::{mlockall, MlockAllFlags};
use nix::sys::signal::SigSet;
use nix::sys::socket::{getsockopt, recv, sockopt::PeerCredentials, MsgFlags};
use nix::unistd::Pid;
use socket2::Socket;

use super::briefing::Briefing;
use super::heartbeat::Heartbeat;
use super::parent::Parent;
use super::{LOCK_MEMORY, NODE, PROGRAM, STATE_DIR};
use crate::history::{event, History, Record};
use crate::net::Route;
use crate::sys::process::close_inherited;
use crate::sys::resident::lock_program;

/// The event loop counts as stalled after this many ticks (`Briefing::tick`) without an iteration. That is well before
/// the other members' failure timeout, which is 25 ticks or more.
const STALL_TICKS: u32 = 8;
/// The pauses before the further copies of the "ended" datagram. systemd starts the next daemon only after the last
/// copy is sent.
const ENDED_PAUSES_MS: [u64; 3] = [2, 6, 12];
/// How long writing the crash record may take. The limit is generous, because the host is busy after a crash, and the
/// fencing that follows loses anything that is not on disk. A hung disk delays the next daemon by this much.
const RECORD_TIMEOUT: Duration = Duration::from_secs(5);
/// The *hang-up* is when the daemon closes its end of the socket to the sentinel. From then on, a sentinel without a
/// pidfd checks at this interval whether the daemon has exited.
const EXIT_POLL: Duration = Duration::from_millis(2);
/// Without a pidfd, the sentinel gives up and ends if the daemon has not exited this long after the hang-up.
const EXIT_TIMEOUT: Duration = Duration::from_secs(10);

/// Runs the sentinel and returns its exit status.
pub fn main() -> ExitCode {
    let Ok(daemon) = getsockopt(&stdin(), PeerCredentials) else {
        eprintln!("{PROGRAM}: only the daemon starts this program; see evensongd(8)");
        return ExitCode::FAILURE;
    };
    Watch::new(Pid::from_raw(daemon.pid())).and_then(Watch::run).map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS)
}

struct Watch {
    parent: Parent,
    socket: Stdin,
    /// When the sentinel saw that the daemon had closed its end of `socket`.
    hung_up: Option<Instant>,
    heartbeat: Heartbeat,
    briefing: Briefing,
    /// One socket per route, open only while there are datagrams to send.
    senders: Vec<Option<Socket>>,
}

impl Watch {
    fn new(daemon: Pid) -> io::Result<Watch> {
        // Signals for the daemon's process group or unit must not end the sentinel before the daemon.
        SigSet::all().thread_block()?;
        close_inherited();
        let heartbeat = Heartbeat::open(&File::from(stdout().as_fd().try_clone_to_owned()?))?;
        if std::env::args_os().any(|arg| arg == LOCK_MEMORY) {
            // Failures are ignored, because the daemon already logs it if memory cannot be locked.
            let how = MlockAllFlags::MCL_CURRENT | MlockAllFlags::from_bits_retain(libc::MCL_ONFAULT);
            let _locked = (lock_program(), mlockall(how));
        }
        let (parent, briefing) = (Parent::new(daemon), Briefing::default());
        Ok(Watch { parent, socket: stdin(), hung_up: None, heartbeat, briefing, senders: Vec::new() })
    }

    fn run(mut self) -> io::Result<()> {
        let mut check_at = Instant::now();
        loop {
            // The exit is checked before the socket is read. If the daemon has exited, the read below then includes its
            // last briefing, with which the exit is announced.
            let exited = self.parent.has_exited();
            let now = Instant::now();
            if self.read_briefings()? {
                check_at = now;
            }
            let watching = !self.briefing.routes.is_empty();
            if self.hung_up.is_some() && !watching && self.heartbeat.is_clean_exit() {
                return Ok(());
            }
            if exited {
                send(&self.briefing.ended, &self.briefing.routes, &mut self.senders);
                // The history's thread writes the record while the further copies are sent.
                let history = (!self.heartbeat.is_clean_exit()).then(record_crash).flatten();
                for pause in ENDED_PAUSES_MS {
                    std::thread::sleep(Duration::from_millis(pause));
                    send(&self.briefing.ended, &self.briefing.routes, &mut self.senders);
                }
                history.into_iter().for_each(|history| history.close(RECORD_TIMEOUT));
                return Ok(());
            }
            if watching && check_at <= now {
                check_at = now + self.check_heartbeat();
            }
            match self.hung_up.filter(|_| self.parent.fd().is_none()) {
                Some(since) if now > since + EXIT_TIMEOUT => return Ok(()),
                Some(_) => self.wait(Some(EXIT_POLL))?,
                None => self.wait(watching.then(|| check_at - now))?,
            }
        }
    }

    /// Reads all pending briefings. Returns whether there was any.
    fn read_briefings(&mut self) -> io::Result<bool> {
        let (fd, mut any) = (self.socket.as_raw_fd(), false);
        while self.hung_up.is_none() {
            match recv(fd, &mut [], MsgFlags::MSG_DONTWAIT | MsgFlags::MSG_PEEK | MsgFlags::MSG_TRUNC) {
                Ok(0) => self.hung_up = Some(Instant::now()),
                Ok(len) => {
                    let mut bytes = vec![0; len];
                    recv(fd, &mut bytes, MsgFlags::MSG_DONTWAIT)?;
                    self.briefing = Briefing::decode(&bytes).ok_or(io::ErrorKind::InvalidData)?;
                    self.senders.clear();
                    any = true;
                }
                Err(Errno::EAGAIN) => break,
                Err(errno) => return Err(errno.into()),
            }
        }
        Ok(any)
    }

    /// Sends the "stalled" datagram if the heartbeat is overdue, and returns the time until the next check.
    fn check_heartbeat(&mut self) -> Duration {
        let left = (STALL_TICKS * self.briefing.tick).saturating_sub(self.heartbeat.age());
        if left.is_zero() {
            send(&self.briefing.stalled, &self.briefing.routes, &mut self.senders);
            return self.briefing.tick;
        }
        self.senders.clear();
        left
    }

    fn wait(&self, timeout: Option<Duration>) -> io::Result<()> {
        let fds = self.parent.fd().into_iter().chain(self.hung_up.is_none().then(|| self.socket.as_fd()));
        let mut fds: Vec<PollFd<'_>> = fds.map(|fd| PollFd::new(fd, PollFlags::POLLIN)).collect();
        match ppoll(&mut fds, timeout.map(Into::into), None) {
            Ok(_) | Err(Errno::EINTR) => Ok(()),
            Err(errno) => Err(errno.into()),
        }
    }
}

/// Records the daemon's crash with its time. If the node is fenced next, nothing else would show that the crash came
/// before the fencing.
fn record_crash() -> Option<History> {
    let node = std::env::var(NODE).ok()?.parse().ok()?;
    // `History` creates its directory if that is missing. But if the state directory is being removed together with the
    // daemon, it must not reappear. So the sentinel changes into that directory, which fails if it is gone, and opens
    // the history in `.`, which cannot be created again.
    std::env::set_current_dir(std::env::var_os(STATE_DIR)?).ok()?;
    let mut history = History::open(Path::new("."), node);
    // `charged` lists the nodes to which the history attributes the event.
    history.add(Record { charged: vec![node], ..Record::new(event::CRASH, "The daemon crashed or was killed") });
    Some(history)
}

/// Sends `datagram` on all routes. Errors are treated like packet loss: the datagram is repeated, and the peers'
/// failure timeout is the fallback.
fn send(datagram: &[u8], routes: &[Route], senders: &mut Vec<Option<Socket>>) {
    senders.resize_with(routes.len(), || None);
    for (route, sender) in routes.iter().zip(senders) {
        *sender = sender.take().or_else(|| open(route, routes).ok());
        let Some(socket) = sender else { continue };
        for to in &route.to {
            let _lost = socket.send_to(datagram, &(*to).into());
        }
    }
}

/// Opens a socket on a port that the next daemon does not need: neither a link's port nor the one below it, which the
/// udp transport binds too.
fn open(route: &Route, all: &[Route]) -> io::Result<Socket> {
    let is_needed = |own: SocketAddr| all.iter().any(|route| route.from.port().wrapping_sub(own.port()) <= 1);
    // Unsuitable sockets stay open during the search, so that the kernel picks another port.
    let mut refused = Vec::new();
    loop {
        let socket = route.open()?;
        if !socket.local_addr()?.as_socket().is_some_and(is_needed) {
            return Ok(socket);
        }
        refused.push(socket);
    }
}
