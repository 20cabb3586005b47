//! The sentinel: a child process that tells the other members when the daemon has exited or stalls.
//!
//! The sentinel is a program of its own, so it inherits neither the daemon's memory and keys nor the daemon's network
//! and client sockets. Tools that find the daemon by name or executable do not mistake the sentinel for it. The
//! sentinel's standard input is a socket that carries each [`Briefing`], and its standard output is the file of the
//! [`Heartbeat`]. This module is the daemon's side; `watch` is the program.

mod briefing;
mod heartbeat;
mod parent;
mod watch;

use std::io;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use evensong_core::output::SentinelOrders;
use nix::sys::socket::{send, socketpair, AddressFamily, MsgFlags, SockFlag, SockType};

use self::briefing::Briefing;
use self::heartbeat::Heartbeat;
pub use self::watch::main;
use crate::net::Transport;
use crate::sys::scheduling::share_class_with_process;

/// The file name of the sentinel's executable, which is in the same directory as the daemon's.
const PROGRAM: &str = "evensong-sentinel";
/// The sentinel's command-line option for locking its memory.
const LOCK_MEMORY: &str = "--lock-memory";
/// The environment variable with the state directory. The sentinel records a crash in the history (the node's event
/// journal) there.
const STATE_DIR: &str = "STATE_DIR";
/// The environment variable with the node id, for the crash record.
const NODE: &str = "NODE";
/// How often a sentinel that has closed its socket is checked until it can be reaped.
const REAP_POLL: Duration = Duration::from_millis(10);

/// The daemon's handle of the sentinel process. Its socket hangs up when that process ends. Dropping the handle does
/// not kill the process.
#[derive(Debug)]
pub struct Sentinel {
    child: Child,
    socket: OwnedFd,
    heartbeat: Heartbeat,
    orders: SentinelOrders,
    /// True if a briefing is due, because the orders (frames and recipients), the key or the addresses have changed
    /// since the last briefing that was sent successfully.
    outdated: bool,
    /// Whether the sentinel has closed its socket, and so is about to end or has ended.
    hung_up: bool,
}

impl Sentinel {
    /// Starts the process, in the scheduling class of the calling thread.
    pub fn start(lock_memory: bool, state_dir: &Path, node: u32) -> io::Result<Sentinel> {
        let path = std::env::current_exe()?.with_file_name(PROGRAM);
        let (socket, theirs) = socketpair(AddressFamily::Unix, SockType::SeqPacket, None, SockFlag::SOCK_CLOEXEC)?;
        let (heartbeat, file) = Heartbeat::create()?;
        let mut command = Command::new(&path);
        command.args(lock_memory.then_some(LOCK_MEMORY)).env_clear().current_dir("/");
        command.env(STATE_DIR, state_dir).env(NODE, node.to_string());
        let child = command.stdin(theirs).stdout(file).stderr(Stdio::null()).spawn();
        let child = child.map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", path.display())))?;
        // A failure is ignored: it is unlikely, as the daemon was granted this class, and the sentinel is still useful
        // without the class.
        let _shared = share_class_with_process(child.id());
        Ok(Sentinel { child, socket, heartbeat, orders: SentinelOrders::default(), outdated: false, hung_up: false })
    }

    /// Records that the event loop is running. `now` is the time since boot. Makes no system call.
    #[inline]
    pub fn beat(&self, now: Duration) {
        self.heartbeat.beat(now);
    }

    /// How long the event loop may sleep before it must call `beat`, so that the sentinel does not report a stall.
    /// Returns `None`, which means no limit, if there are no peers. After a hang-up, it returns the interval for
    /// calling `reap` instead, with or without peers.
    pub fn longest_sleep(&self) -> Option<Duration> {
        // Half of the eight ticks after which the sentinel reports a stall.
        let watched = (!self.orders.peers.is_empty()).then(|| 4 * Duration::from_nanos(self.orders.tick.0));
        self.hung_up.then_some(REAP_POLL).or(watched)
    }

    /// Replaces the orders, from the next [`Sentinel::brief`] on.
    pub fn set_orders(&mut self, orders: SentinelOrders) {
        self.outdated |= !(self.orders.peers.is_empty() && orders.peers.is_empty());
        self.orders = orders;
    }

    /// Called when the transport's key or addresses may have changed.
    pub fn transport_changed(&mut self) {
        self.outdated |= !self.orders.peers.is_empty();
    }

    /// Sends a new briefing if the last one is outdated. Never blocks: if the socket is full, the next call retries.
    pub fn brief(&mut self, net: Option<&dyn Transport>) {
        if !self.outdated {
            return;
        }
        let SentinelOrders { peers, ended, stalled, tick } = &self.orders;
        let briefing = net.filter(|_| !peers.is_empty()).map_or_else(Briefing::default, |net| Briefing {
            tick: Duration::from_nanos(tick.0),
            ended: net.seal_detached(ended),
            stalled: net.seal_detached(stalled),
            routes: net.routes(peers),
        });
        let flags = MsgFlags::MSG_DONTWAIT | MsgFlags::MSG_NOSIGNAL;
        self.outdated = send(self.socket.as_raw_fd(), &briefing.encode(), flags).is_err();
    }

    /// Called when the socket has hung up.
    pub fn on_hangup(&mut self) {
        self.hung_up = true;
    }

    /// Reaps the process if it has ended, and says how it ended.
    pub fn reap(&mut self) -> Option<String> {
        match self.hung_up.then(|| self.child.try_wait())? {
            Ok(status) => status.map(|status| status.to_string()),
            // The kernel has reaped it, because the daemon was started with SIGCHLD ignored.
            Err(_) => Some("status unknown".to_owned()),
        }
    }
}

impl Drop for Sentinel {
    /// A panic aborts the daemon, so this runs only at an orderly end.
    fn drop(&mut self) {
        self.heartbeat.mark_clean_exit();
    }
}

impl AsFd for Sentinel {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}
