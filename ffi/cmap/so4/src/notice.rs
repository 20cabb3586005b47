//! Trackers, and what a dispatch does for an event: the program's function with key and values.

use std::collections::BTreeMap;
use std::ffi::{c_char, c_void};
use std::mem::MaybeUninit;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread::LocalKey;

use evensong_connection::Service;
use evensong_proto::cmap::{Event, Request};
use evensong_proto::control::ControlEvent;
use evensong_proto::{Status, Value};
use evensong_runtime::arguments::aligned;
use evensong_runtime::control::{Instance, Library, Turn};
use evensong_runtime::{Handles, Turns};
use parking_lot::Mutex;

use crate::types::{cmap_handle_t, cmap_notify_fn_t, cmap_notify_value, cmap_value_types_t};

static HANDLES: Handles<Instance<Cmap>> = Handles::new();
/// Number of the tracker made last, over all handles: that of one is none of another.
static LAST_MARK: AtomicU64 = AtomicU64::new(0);

thread_local! {
    static TURNS: Turns<Turn<Cmap>> = const { Turns::new() };
}

/// This library.
pub struct Cmap;

/// A function of the program and what it wants to have with it.
#[derive(Clone, Copy)]
pub struct Tracker {
    /// The function.
    pub notify: cmap_notify_fn_t,
    /// The program's pointer.
    pub user_data: *mut c_void,
}

// SAFETY: the pointer is the program's and only handed back to it.
unsafe impl Send for Tracker {}

/// Trackers of a handle by number.
#[derive(Default)]
pub struct Trackers(Mutex<BTreeMap<u64, Tracker>>);

/// A call of a tracker's function.
#[derive(Clone, Copy)]
pub struct Notice {
    tracker: Tracker,
    mark: u64,
    event: i32,
    key: *const c_char,
    new: cmap_notify_value,
    old: cmap_notify_value,
}

/// What a notice points to.
pub struct Held {
    key: Vec<u8>,
    new: Vec<u64>,
    old: Vec<u64>,
}

impl Library for Cmap {
    const SERVICE: Service = Service::Cmap;
    type State = Trackers;
    type Call = Notice;
    type Held = Held;

    fn handles() -> &'static Handles<Instance<Cmap>> {
        &HANDLES
    }

    fn turns() -> &'static LocalKey<Turns<Turn<Cmap>>> {
        &TURNS
    }

    fn call(instance: &Instance<Cmap>, event: ControlEvent) -> Option<(Notice, Box<Held>)> {
        let ControlEvent::Cmap(Event::Changed { mark, event, key, old, new }) = event else { return None };
        // Events that were due when their tracker was deleted are passed over.
        let tracker = *instance.connection.lock(&instance.state.0)?.get(&mark)?;
        let mut key = key.into_bytes();
        key.push(0);
        let held = Box::new(Held { key, new: words(new.as_ref()), old: words(old.as_ref()) });
        let value = |value: Option<&Value>, data: &[u64]| cmap_notify_value {
            r#type: kind(value.map_or(0, Value::kind)),
            len: value.map_or(0, |value| value.c_bytes().len()),
            data: data.as_ptr().cast(),
        };
        let (new, old) = (value(new.as_ref(), &held.new), value(old.as_ref(), &held.old));
        Some((Notice { tracker, mark, event: event as i32, key: held.key.as_ptr().cast(), new, old }, held))
    }
}

fn words(value: Option<&Value>) -> Vec<u64> {
    aligned(&value.map(Value::c_bytes).unwrap_or_default())
}

/// The number of a type as an enum of C; 0, which is no type, can be among them.
pub fn kind(kind: u8) -> MaybeUninit<cmap_value_types_t> {
    let mut number = MaybeUninit::<cmap_value_types_t>::uninit();
    // SAFETY: the enum has the size and alignment of this number.
    unsafe { number.as_mut_ptr().cast::<u32>().write(u32::from(kind)) };
    number
}

impl Notice {
    /// Calls the program.
    ///
    /// # Safety
    /// The event that this came of has not been let go.
    pub unsafe fn run(self, handle: cmap_handle_t) {
        let Notice { tracker, mark, event, key, new, old } = self;
        if let Some(notify) = tracker.notify {
            // SAFETY: the program's function; the pointers hold, as the caller says.
            unsafe { notify(handle, mark, event, key, new, old, tracker.user_data) }
        }
    }
}

/// Begins to track a key, or all that begin with it; returns the tracker's number.
pub fn track(handle: u64, key: String, events: u32, tracker: Tracker) -> Result<u64, Status> {
    let instance = Instance::<Cmap>::get(handle)?;
    let trackers = &instance.state.0;
    let mark = LAST_MARK.fetch_add(1, Ordering::Relaxed) + 1;
    // Before the daemon knows of it: events may come at once, to another thread.
    instance.connection.lock(trackers).ok_or(Status::TryAgain)?.insert(mark, tracker);
    match instance.tell(Request::TrackAdd { key, events, mark }) {
        Status::Ok => Ok(mark),
        error => {
            if let Some(mut trackers) = instance.connection.lock(trackers) {
                trackers.remove(&mark);
            }
            Err(error)
        }
    }
}

/// Ends a tracker; what is due for it is dropped.
pub fn untrack(handle: u64, mark: u64) -> Status {
    Instance::<Cmap>::with(handle, |instance| {
        let Some(mut trackers) = instance.connection.lock(&instance.state.0) else { return Status::TryAgain };
        if trackers.remove(&mark).is_none() {
            return Status::BadHandle;
        }
        drop(trackers);
        instance.tell(Request::TrackDelete { mark })
    })
}
