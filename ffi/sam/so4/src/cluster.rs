//! The supervisor's connections to the daemon. Depending on the recovery policy, it tracks quorum, and publishes the
//! state of the supervised child in cmap under `resources.process.PID.`.
//!
//! The supervisor is the parent process after `sam_register`; see `supervisor.rs`.

use std::cell::Cell;
use std::os::fd::RawFd;
use std::thread::LocalKey;

use evensong_connection::Service;
use evensong_proto::cmap::{Answer, Request};
use evensong_proto::control::{ControlAnswer, ControlEvent};
use evensong_proto::{quorum, Status, Value};
use evensong_runtime::arguments::to_result;
use evensong_runtime::control::{dispatch, DispatchState, Instance, Library, FINALIZED};
use evensong_runtime::{DispatchSlots, Handles};

/// `CS_TRACK_CHANGES`: report the current state, then every change.
const TRACK_CHANGES: u32 = 2;
/// Values of `cs_dispatch_flags_t`.
const DISPATCH_ONE: u32 = 1;
const DISPATCH_ALL: u32 = 2;

/// The values of the cmap key `state`.
pub mod child {
    /// The child waits for quorum in `sam_start`.
    pub const WAITS: &str = "waiting for quorum";
    /// Health checking is stopped.
    pub const STOPPED: &str = "stopped";
    /// Health checking is running.
    pub const RUNNING: &str = "running";
    /// The child has failed and will not be restarted.
    pub const FAILED: &str = "failed";
}

/// The connections to the daemon that the recovery policy needs.
#[derive(Debug)]
pub struct Cluster {
    quorum: Option<u64>,
    quorate: bool,
    map: Option<u64>,
    /// The prefix of the child's cmap keys.
    prefix: String,
}

impl Cluster {
    /// Starts with no connections.
    pub const fn new() -> Cluster {
        Cluster { quorum: None, quorate: false, map: None, prefix: String::new() }
    }

    /// Connects to the quorum service, and waits for the first quorum notification.
    pub fn track_quorum(&mut self) -> Result<(), Status> {
        let handle = Instance::<Quorum>::initialize(())?;
        self.quorum = Some(handle);
        let tracked = Instance::<Quorum>::with(handle, |instance| {
            instance.execute(quorum::Request::TrackStart { flags: TRACK_CHANGES })
        });
        let known = if tracked == Status::Ok { self.dispatch_quorum(DISPATCH_ONE) } else { Err(tracked) };
        if known.is_err() {
            self.disconnect_quorum();
        }
        known
    }

    /// Processes pending quorum notifications. If the daemon is gone, the call fails, and quorum counts as lost.
    pub fn update_quorum(&mut self) -> Result<(), Status> {
        let result = self.dispatch_quorum(DISPATCH_ALL);
        if result.is_err() {
            self.quorate = false;
        }
        result
    }

    fn dispatch_quorum(&mut self, flags: u32) -> Result<(), Status> {
        let quorate = Cell::from_mut(&mut self.quorate);
        to_result(dispatch::<Quorum>(self.quorum.unwrap_or_default(), flags, FINALIZED, |now| quorate.set(now)))
    }

    /// The quorum state of the last notification processed.
    pub fn is_quorate(&self) -> bool {
        self.quorate
    }

    /// Whether the quorum connection exists and has not been found disconnected.
    pub fn is_quorum_connected(&self) -> bool {
        let instance = self.quorum.and_then(|handle| Instance::<Quorum>::get(handle).ok());
        instance.is_some_and(|instance| !instance.connection.is_disconnected())
    }

    /// The descriptor that is readable while quorum notifications are pending, or `None` if quorum is not tracked.
    pub fn quorum_fd(&self) -> Option<RawFd> {
        Instance::<Quorum>::get(self.quorum?).ok().map(|instance| instance.connection.fd())
    }

    /// Closes the quorum connection.
    pub fn disconnect_quorum(&mut self) {
        if let Some(handle) = self.quorum.take() {
            Instance::<Quorum>::finalize(handle);
        }
    }

    /// Connects to cmap, and publishes the recovery policy and the heartbeat interval.
    pub fn start_publishing(&mut self, restarts: bool, interval: u32) -> Result<(), Status> {
        self.map = Some(Instance::<Map>::initialize(())?);
        self.prefix = format!("resources.process.{}.", std::process::id());
        let recovery = if restarts { "restart" } else { "quit" };
        self.set("recovery", Value::text(recovery))?;
        self.set("poll_period", Value::U64(interval.into()))
    }

    fn ask(&self, request: Request) -> Result<Option<ControlAnswer>, Status> {
        Instance::<Map>::get(self.map.ok_or(Status::BadHandle)?)?.ask(request)
    }

    fn set(&self, key: &str, value: Value) -> Result<(), Status> {
        let key = format!("{}{key}", self.prefix);
        self.ask(Request::Set { key, value }).map(|_| ())
    }

    /// Publishes the child's state. Does nothing unless the recovery policy includes `SAM_RECOVERY_POLICY_CMAP`.
    pub fn state(&self, state: &str) -> Result<(), Status> {
        self.map.map_or(Ok(()), |_| self.set("state", Value::text(state)))
    }

    /// Publishes the time of the child's latest message.
    pub fn record_heartbeat(&self) {
        if self.map.is_some() {
            // A failure is harmless, because the next heartbeat sets the key again.
            let _missed = self.set("last_updated", Value::U64(timestamp()));
        }
    }

    /// Deletes the child's keys from cmap. After an error they stay in the state `stopped`, which causes no recovery.
    pub fn delete_cmap_keys(&self) {
        let prefix = self.prefix.clone();
        let Ok(Some(ControlAnswer::Cmap(Answer::Iteration { iteration }))) =
            self.ask(Request::IterationStart { prefix })
        else {
            return;
        };
        while let Ok(Some(ControlAnswer::Cmap(Answer::Item { key, .. }))) =
            self.ask(Request::IterationNext { iteration })
        {
            if self.ask(Request::Delete { key }).is_err() {
                return;
            }
        }
    }
}

/// Nanoseconds on the monotonic clock, which corosync's `cs_timestamp_get` also uses.
fn timestamp() -> u64 {
    let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: `time` is writable, and the monotonic clock always exists.
    unsafe { libc::clock_gettime(libc::CLOCK_MONOTONIC, &raw mut time) };
    time.tv_sec as u64 * 1_000_000_000 + time.tv_nsec as u64
}

/// The marker type for the quorum connection.
struct Quorum;
/// The marker type for the cmap connection.
struct Map;

static QUORUM_HANDLES: Handles<Instance<Quorum>> = Handles::new();
static MAP_HANDLES: Handles<Instance<Map>> = Handles::new();

thread_local! {
    static QUORUM_SLOTS: DispatchSlots<DispatchState<Quorum>> = const { DispatchSlots::new() };
    static MAP_SLOTS: DispatchSlots<DispatchState<Map>> = const { DispatchSlots::new() };
}

impl Library for Quorum {
    const SERVICE: Service = Service::Quorum;
    type State = ();
    type Call = bool;
    type Held = ();

    fn handles() -> &'static Handles<Instance<Quorum>> {
        &QUORUM_HANDLES
    }

    fn slots() -> &'static LocalKey<DispatchSlots<DispatchState<Quorum>>> {
        &QUORUM_SLOTS
    }

    fn call(_: &Instance<Quorum>, event: ControlEvent) -> Option<(bool, Box<()>)> {
        match event {
            ControlEvent::Quorum(quorum::Event::Quorum { quorate, .. }) => Some((quorate, Box::new(()))),
            _ => None,
        }
    }
}

impl Library for Map {
    const SERVICE: Service = Service::Cmap;
    type State = ();
    type Call = ();
    type Held = ();

    fn handles() -> &'static Handles<Instance<Map>> {
        &MAP_HANDLES
    }

    fn slots() -> &'static LocalKey<DispatchSlots<DispatchState<Map>>> {
        &MAP_SLOTS
    }

    fn call(_: &Instance<Map>, _: ControlEvent) -> Option<((), Box<()>)> {
        None
    }
}
