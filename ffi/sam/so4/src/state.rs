//! The process-wide state of libsam, and the calls that change it. After `sam_register`, the supervisor (the parent)
//! and the supervised child each have a copy, and the child sends its changes to the supervisor.
//!
//! `sam_register` holds the state's lock while it forks. So no other thread holds it at that moment, and the child,
//! whose only thread is the holder, can release it. The state that `sam_hc_send` needs is in atomics, because that
//! function may run in a signal handler.

use std::os::fd::{IntoRawFd, OwnedFd, RawFd};
use std::sync::atomic::{AtomicI32, AtomicU8, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use evensong_proto::{fallible, Status};

use crate::channel::{self, Message};
use crate::cluster::Cluster;
use crate::health;

/// The bits of `sam_recovery_policy_t`.
pub mod policy {
    /// Terminate a failed process.
    pub(crate) const QUIT: u32 = 1;
    /// Restart a failed process.
    pub(crate) const RESTART: u32 = 2;
    /// Wait for quorum in `sam_start`, and treat a loss of quorum during health checking as a failure.
    pub(crate) const QUORUM: u32 = 8;
    /// Publish the process's state in cmap.
    pub(crate) const CMAP: u32 = 16;
}

/// The position of this process in the sequence of libsam calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum Phase {
    /// `sam_initialize` has not been called.
    New = 0,
    /// Initialized, and `sam_register` may fork.
    Initialized = 1,
    /// This is the supervised child, and health checking is stopped.
    Registered = 2,
    /// Health checking is running.
    Started = 3,
    /// `sam_finalize` has been called. This phase is final.
    Finalized = 4,
}

static PHASE: AtomicU8 = AtomicU8::new(Phase::New as u8);
/// The child's end of the socket to the supervisor, or -1 if this process is not a supervised child.
static CHANNEL: AtomicI32 = AtomicI32::new(-1);
static STATE: Mutex<State> = Mutex::new(State::new());

/// The state behind the lock, which signal handlers must not use.
#[derive(Debug)]
pub struct State {
    /// The heartbeat interval in milliseconds; 0 disables the check.
    pub interval: u32,
    /// See [`policy`].
    pub policy: u32,
    /// The signal that is sent before SIGKILL.
    pub warn_signal: i32,
    /// The number of children started so far.
    pub instance: u32,
    /// The connections to the daemon.
    pub cluster: Cluster,
    /// The data of the last `sam_data_store`.
    pub data: Vec<u8>,
}

impl State {
    const fn new() -> State {
        let cluster = Cluster::new();
        State { interval: 0, policy: 0, warn_signal: libc::SIGTERM, instance: 0, cluster, data: Vec::new() }
    }
}

/// Returns the phase of this process.
pub fn phase() -> Phase {
    match PHASE.load(Ordering::Acquire) {
        0 => Phase::New,
        1 => Phase::Initialized,
        2 => Phase::Registered,
        3 => Phase::Started,
        _ => Phase::Finalized,
    }
}

/// Changes the phase. The caller must hold the lock.
fn enter(phase: Phase) {
    PHASE.store(phase as u8, Ordering::Release);
}

/// Locks the state. Poisoning is ignored, because no holder can panic halfway through a change.
pub fn lock() -> MutexGuard<'static, State> {
    STATE.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Records that this process is the supervised child. Its end of the socket stays open until the process exits.
pub fn become_child(channel: OwnedFd) {
    CHANNEL.store(channel.into_raw_fd(), Ordering::Release);
    enter(Phase::Registered);
}

/// The socket to the supervisor, or `None` if this process is not a supervised child.
fn supervisor_socket() -> Option<RawFd> {
    Some(CHANNEL.load(Ordering::Acquire)).filter(|fd| *fd >= 0)
}

fn require_supervisor_socket() -> Result<RawFd, Status> {
    supervisor_socket().ok_or(Status::BadHandle)
}

/// Fails with `CS_ERR_BAD_HANDLE` unless the process is in one of these phases.
fn within(phases: &[Phase]) -> Result<(), Status> {
    phases.contains(&phase()).then_some(()).ok_or(Status::BadHandle)
}

/// The phases between `sam_initialize` and `sam_finalize`.
const ALIVE: &[Phase] = &[Phase::Initialized, Phase::Registered, Phase::Started];

/// Implements `sam_initialize`.
pub fn initialize(interval: i32, policy: u32) -> Result<(), Status> {
    let mut state = lock();
    within(&[Phase::New])?;
    if !matches!(policy & !(policy::QUORUM | policy::CMAP), policy::QUIT | policy::RESTART) {
        return Err(Status::InvalidParam);
    }
    if policy & policy::QUORUM != 0 {
        state.cluster.track_quorum()?;
    }
    state.interval = interval.max(0) as u32;
    state.policy = policy;
    enter(Phase::Initialized);
    Ok(())
}

/// Implements `sam_start`. With a quorum policy, the supervisor replies only once the partition is quorate.
pub fn start() -> Result<(), Status> {
    let _state = lock();
    within(&[Phase::Registered])?;
    let channel = require_supervisor_socket()?;
    channel::send_bare(channel, Message::Start)?;
    channel::receive_reply(channel)?;
    enter(Phase::Started);
    health::wake();
    Ok(())
}

/// Implements `sam_stop`.
pub fn stop() -> Result<(), Status> {
    let _state = lock();
    within(&[Phase::Started])?;
    let channel = require_supervisor_socket()?;
    channel::send_bare(channel, Message::Stop)?;
    channel::receive_reply(channel)?;
    enter(Phase::Registered);
    Ok(())
}

/// Implements `sam_hc_send`. This function is async-signal-safe.
pub fn heartbeat() -> Result<(), Status> {
    within(&[Phase::Started])?;
    channel::send_bare(require_supervisor_socket()?, Message::Heartbeat)
}

/// Implements `sam_finalize`. If health checking runs and the supervisor is unreachable, it fails and changes nothing.
pub fn finalize() -> Result<(), Status> {
    within(ALIVE)?;
    if phase() == Phase::Started {
        stop()?;
    }
    let mut state = lock();
    enter(Phase::Finalized);
    state.data = Vec::new();
    Ok(())
}

/// Implements `sam_mark_failed`.
pub fn mark_failed() -> Result<(), Status> {
    let state = lock();
    within(&[Phase::Registered, Phase::Started])?;
    if state.policy & policy::CMAP == 0 {
        return Err(Status::InvalidParam);
    }
    channel::send_bare(require_supervisor_socket()?, Message::Failed)
}

/// Implements `sam_warn_signal_set`.
pub fn set_warn_signal(signal: i32) -> Result<(), Status> {
    let mut state = lock();
    within(ALIVE)?;
    if let Some(channel) = supervisor_socket() {
        channel::send_message(channel, Message::Warn, &signal.to_ne_bytes())?;
        channel::receive_reply(channel)?;
    }
    state.warn_signal = signal;
    Ok(())
}

/// Runs `read` on the stored data.
pub fn with_data<T>(read: impl FnOnce(&[u8]) -> T) -> Result<T, Status> {
    let state = lock();
    within(ALIVE)?;
    Ok(read(&state.data))
}

/// Implements `sam_data_store`. The local copy is replaced only after the supervisor has accepted the data.
pub fn store(data: &[u8]) -> Result<(), Status> {
    let mut state = lock();
    within(ALIVE)?;
    // Copy first: an impossibly large size then fails to allocate before the client's memory is read.
    let copy = fallible::concat(&[data])?;
    if let Some(channel) = supervisor_socket() {
        channel::send_message(channel, Message::Store, &(data.len() as u64).to_ne_bytes())?;
        channel::send_data(channel, data)?;
        channel::receive_reply(channel)?;
    }
    state.data = copy;
    Ok(())
}
