//! What the watching parent asks the daemon: whether there is quorum, and to keep the state of its
//! child in the configuration map, in keys `resources.process.PID.`.

use std::cell::Cell;
use std::os::fd::RawFd;
use std::thread::LocalKey;

use evensong_connection::Service;
use evensong_proto::cmap::{Answer, Request};
use evensong_proto::control::{ControlAnswer, ControlEvent};
use evensong_proto::{quorum, Status, Value};
use evensong_runtime::arguments::done;
use evensong_runtime::control::{dispatch, Instance, Library, Turn, FINALIZED};
use evensong_runtime::{Handles, Turns};

/// `CS_TRACK_CHANGES`: the present state comes first, then each change.
const TRACK_CHANGES: u32 = 2;
/// Values of `cs_dispatch_flags_t`.
const DISPATCH_ONE: u32 = 1;
const DISPATCH_ALL: u32 = 2;

/// States of a child, as the map has them.
pub mod child {
    /// It waits for quorum.
    pub const WAITS: &str = "waiting for quorum";
    /// No signs are due.
    pub const STOPPED: &str = "stopped";
    /// Signs are due.
    pub const RUNNING: &str = "running";
    /// It has failed and is not started again.
    pub const FAILED: &str = "failed";
}

/// Connections to the daemon, as far as the policy needs them.
#[derive(Debug)]
pub struct Cluster {
    quorum: Option<u64>,
    quorate: bool,
    map: Option<u64>,
    /// What the keys of the child begin with.
    prefix: String,
}

impl Cluster {
    /// Without connections.
    pub const fn new() -> Cluster {
        Cluster { quorum: None, quorate: false, map: None, prefix: String::new() }
    }

    /// Begins to follow the quorum; it is known when this returns.
    pub fn follow_quorum(&mut self) -> Result<(), Status> {
        let handle = Instance::<Quorum>::initialize(())?;
        self.quorum = Some(handle);
        let tracked = Instance::<Quorum>::with(handle, |instance| {
            instance.tell(quorum::Request::TrackStart { flags: TRACK_CHANGES })
        });
        let known = if tracked == Status::Ok { self.hear_quorum(DISPATCH_ONE) } else { Err(tracked) };
        if known.is_err() {
            self.forget_quorum();
        }
        known
    }

    /// Takes what the daemon has to say about quorum; an error: it is gone, and so is quorum.
    pub fn update_quorum(&mut self) -> Result<(), Status> {
        let heard = self.hear_quorum(DISPATCH_ALL);
        if heard.is_err() {
            self.quorate = false;
        }
        heard
    }

    fn hear_quorum(&mut self, flags: u32) -> Result<(), Status> {
        let quorate = Cell::from_mut(&mut self.quorate);
        done(dispatch::<Quorum>(self.quorum.unwrap_or_default(), flags, FINALIZED, |now| quorate.set(now)))
    }

    /// Whether there was quorum when that was last looked at.
    pub fn is_quorate(&self) -> bool {
        self.quorate
    }

    /// Whether the daemon that told of quorum is still there, as far as that was looked at.
    pub fn hears_of_quorum(&self) -> bool {
        let instance = self.quorum.and_then(|handle| Instance::<Quorum>::get(handle).ok());
        instance.is_some_and(|instance| !instance.connection.is_disconnected())
    }

    /// Readable when there is something new about quorum; none where it does not matter.
    pub fn quorum_fd(&self) -> Option<RawFd> {
        Instance::<Quorum>::get(self.quorum?).ok().map(|instance| instance.connection.fd())
    }

    /// Ends that connection.
    pub fn forget_quorum(&mut self) {
        if let Some(handle) = self.quorum.take() {
            Instance::<Quorum>::finalize(handle);
        }
    }

    /// Begins to keep the child's state.
    pub fn keep_state(&mut self, restarts: bool, interval: u32) -> Result<(), Status> {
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

    /// The child is in this state; nothing where that is not kept.
    pub fn state(&self, state: &str) -> Result<(), Status> {
        self.map.map_or(Ok(()), |_| self.set("state", Value::text(state)))
    }

    /// The child was heard.
    pub fn heard(&self) {
        if self.map.is_some() {
            // The next sign says it again.
            let _missed = self.set("last_updated", Value::U64(timestamp()));
        }
    }

    /// Takes the child's keys out of the map.
    pub fn clear_state(&self) {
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

/// Nanoseconds on the clock of `cs_timestamp_get`.
fn timestamp() -> u64 {
    let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: the place is writable; this clock is always there.
    unsafe { libc::clock_gettime(libc::CLOCK_MONOTONIC, &raw mut time) };
    time.tv_sec as u64 * 1_000_000_000 + time.tv_nsec as u64
}

/// Connections about quorum.
struct Quorum;
/// Connections to the map.
struct Map;

static QUORUM_HANDLES: Handles<Instance<Quorum>> = Handles::new();
static MAP_HANDLES: Handles<Instance<Map>> = Handles::new();

thread_local! {
    static QUORUM_TURNS: Turns<Turn<Quorum>> = const { Turns::new() };
    static MAP_TURNS: Turns<Turn<Map>> = const { Turns::new() };
}

impl Library for Quorum {
    const SERVICE: Service = Service::Quorum;
    type State = ();
    type Call = bool;
    type Held = ();

    fn handles() -> &'static Handles<Instance<Quorum>> {
        &QUORUM_HANDLES
    }

    fn turns() -> &'static LocalKey<Turns<Turn<Quorum>>> {
        &QUORUM_TURNS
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

    fn turns() -> &'static LocalKey<Turns<Turn<Map>>> {
        &MAP_TURNS
    }

    fn call(_: &Instance<Map>, _: ControlEvent) -> Option<((), Box<()>)> {
        None
    }
}
