//! What this process knows about being watched, and the calls that change it.
//!
//! Fork: `sam_register` holds the lock while it forks. So no other thread can have it then, and the
//! child, whose only thread is the one that holds it, goes on with a good lock. What a signal handler
//! needs is in atomics.

use std::os::fd::{IntoRawFd, OwnedFd, RawFd};
use std::sync::atomic::{AtomicI32, AtomicU8, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use evensong_proto::Status;

use crate::cluster::Cluster;
use crate::health;
use crate::line::{self, Word};

/// Bits of a policy.
pub mod policy {
    /// A failed process ends.
    pub(crate) const QUIT: u32 = 1;
    /// It is started again.
    pub(crate) const RESTART: u32 = 2;
    /// It runs only while there is quorum.
    pub(crate) const QUORUM: u32 = 8;
    /// Its state stands in the configuration map.
    pub(crate) const CMAP: u32 = 16;
}

/// How far the process has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum Phase {
    /// Nothing was said yet.
    New = 0,
    /// Ready to be split.
    Initialized = 1,
    /// This is the child.
    Registered = 2,
    /// Signs are due.
    Started = 3,
    /// Over for good.
    Finalized = 4,
}

static PHASE: AtomicU8 = AtomicU8::new(Phase::New as u8);
/// The child's end of the line; -1: this is no child.
static LINE: AtomicI32 = AtomicI32::new(-1);
static STATE: Mutex<State> = Mutex::new(State::new());

/// What is not for signal handlers.
#[derive(Debug)]
pub struct State {
    /// How often signs are due, in milliseconds; 0: never.
    pub interval: u32,
    /// See [`policy`].
    pub policy: u32,
    /// The signal before the end.
    pub warn_signal: i32,
    /// Children so far.
    pub instance: u32,
    /// What the daemon is asked.
    pub cluster: Cluster,
    /// What was stored last.
    pub data: Vec<u8>,
}

impl State {
    const fn new() -> State {
        let cluster = Cluster::new();
        State { interval: 0, policy: 0, warn_signal: libc::SIGTERM, instance: 0, cluster, data: Vec::new() }
    }
}

/// How far this process is.
pub fn phase() -> Phase {
    match PHASE.load(Ordering::Acquire) {
        0 => Phase::New,
        1 => Phase::Initialized,
        2 => Phase::Registered,
        3 => Phase::Started,
        _ => Phase::Finalized,
    }
}

/// Changes the phase; the lock is to be held.
fn enter(phase: Phase) {
    PHASE.store(phase as u8, Ordering::Release);
}

/// The lock. Nothing that holds it can panic halfway through a change.
pub fn lock() -> MutexGuard<'static, State> {
    STATE.lock().unwrap_or_else(PoisonError::into_inner)
}

/// This process has become the child, with this end of the line. It stays open until the process ends.
pub fn become_child(line: OwnedFd) {
    LINE.store(line.into_raw_fd(), Ordering::Release);
    enter(Phase::Registered);
}

/// The line to the parent, if there is one.
fn to_parent() -> Option<RawFd> {
    Some(LINE.load(Ordering::Acquire)).filter(|fd| *fd >= 0)
}

fn line_to_parent() -> Result<RawFd, Status> {
    to_parent().ok_or(Status::BadHandle)
}

fn within(phases: &[Phase]) -> Result<(), Status> {
    phases.contains(&phase()).then_some(()).ok_or(Status::BadHandle)
}

/// Between the first call and the last.
const ALIVE: &[Phase] = &[Phase::Initialized, Phase::Registered, Phase::Started];

/// `sam_initialize`.
pub fn initialize(interval: i32, policy: u32) -> Result<(), Status> {
    let mut state = lock();
    within(&[Phase::New])?;
    if !matches!(policy & !(policy::QUORUM | policy::CMAP), policy::QUIT | policy::RESTART) {
        return Err(Status::InvalidParam);
    }
    if policy & policy::QUORUM != 0 {
        state.cluster.follow_quorum()?;
    }
    state.interval = interval.max(0) as u32;
    state.policy = policy;
    enter(Phase::Initialized);
    Ok(())
}

/// `sam_start`. Waits for quorum if the policy wants that.
pub fn start() -> Result<(), Status> {
    let _state = lock();
    within(&[Phase::Registered])?;
    let line = line_to_parent()?;
    line::say_only(line, Word::Start)?;
    line::hear_answer(line)?;
    enter(Phase::Started);
    health::wake();
    Ok(())
}

/// `sam_stop`.
pub fn stop() -> Result<(), Status> {
    let _state = lock();
    within(&[Phase::Started])?;
    let line = line_to_parent()?;
    line::say_only(line, Word::Stop)?;
    line::hear_answer(line)?;
    enter(Phase::Registered);
    Ok(())
}

/// `sam_hc_send`: safe in a signal handler.
pub fn sign() -> Result<(), Status> {
    within(&[Phase::Started])?;
    line::say_only(line_to_parent()?, Word::Sign)
}

/// `sam_finalize`. A parent that cannot be told does not matter.
pub fn finalize() -> Result<(), Status> {
    within(ALIVE)?;
    if phase() == Phase::Started && stop().is_err() {
        return Ok(());
    }
    let mut state = lock();
    enter(Phase::Finalized);
    state.data = Vec::new();
    Ok(())
}

/// `sam_mark_failed`.
pub fn mark_failed() -> Result<(), Status> {
    let state = lock();
    within(&[Phase::Registered, Phase::Started])?;
    if state.policy & policy::CMAP == 0 {
        return Err(Status::InvalidParam);
    }
    line::say_only(line_to_parent()?, Word::Failed)
}

/// `sam_warn_signal_set`.
pub fn set_warn_signal(signal: i32) -> Result<(), Status> {
    let mut state = lock();
    within(ALIVE)?;
    if let Some(line) = to_parent() {
        line::say(line, Word::Warn, &signal.to_ne_bytes())?;
        line::hear_answer(line)?;
    }
    state.warn_signal = signal;
    Ok(())
}

/// Reads what was stored.
pub fn with_data<T>(read: impl FnOnce(&[u8]) -> T) -> Result<T, Status> {
    let state = lock();
    within(ALIVE)?;
    Ok(read(&state.data))
}

/// `sam_data_store`: this process has it once the parent has.
pub fn store(data: &[u8]) -> Result<(), Status> {
    let mut state = lock();
    within(ALIVE)?;
    // A length that cannot be is seen here, before anything is read.
    let copy = copy(data)?;
    if let Some(line) = to_parent() {
        line::say(line, Word::Store, &(data.len() as u64).to_ne_bytes())?;
        line::say_data(line, data)?;
        line::hear_answer(line)?;
    }
    state.data = copy;
    Ok(())
}

fn copy(data: &[u8]) -> Result<Vec<u8>, Status> {
    let mut copy = Vec::new();
    copy.try_reserve_exact(data.len()).map_err(|_| Status::NoMemory)?;
    copy.extend_from_slice(data);
    Ok(copy)
}
