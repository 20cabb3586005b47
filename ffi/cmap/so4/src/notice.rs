//! The trackers of `cmap_track_add`, and the conversion of change events to notices for the dispatch loop. A notice is
//! a tracker's callback together with its arguments.
//!
//! The library chooses the id of each tracker, called `mark` in the protocol. The daemon repeats it in every event, and
//! the client uses it as the `cmap_track_handle_t`.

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
use evensong_runtime::control::{DispatchState, Instance, Library};
use evensong_runtime::{heap, DispatchSlots, Handles};
use parking_lot::Mutex;

use crate::types::{cmap_handle_t, cmap_notify_fn_t, cmap_notify_value, cmap_value_types_t};

static HANDLES: Handles<Instance<Cmap>> = Handles::new();
/// The last tracker id assigned. All handles share this counter, so an id from one handle is invalid on any other.
static LAST_MARK: AtomicU64 = AtomicU64::new(0);

thread_local! {
    static SLOTS: DispatchSlots<DispatchState<Cmap>> = const { DispatchSlots::new() };
}

/// The marker type that specializes `Instance` for libcmap.
pub struct Cmap;

/// A tracker's callback and its user data.
#[derive(Clone, Copy)]
pub struct Tracker {
    /// The client's callback.
    pub notify: cmap_notify_fn_t,
    /// The pointer that is passed to the callback.
    pub user_data: *mut c_void,
}

// SAFETY: the library never dereferences the pointer; it only passes it back to the client.
unsafe impl Send for Tracker {}

/// The trackers of a handle, by id.
#[derive(Default)]
pub struct Trackers(Mutex<BTreeMap<u64, Tracker>>);

/// A tracker's callback with its arguments.
#[derive(Clone, Copy)]
pub struct Notice {
    tracker: Tracker,
    mark: u64,
    event: i32,
    key: *const c_char,
    new: cmap_notify_value,
    old: cmap_notify_value,
}

/// The storage that a notice points into.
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

    fn slots() -> &'static LocalKey<DispatchSlots<DispatchState<Cmap>>> {
        &SLOTS
    }

    fn call(instance: &Instance<Cmap>, event: ControlEvent) -> Option<(Notice, Box<Held>)> {
        let ControlEvent::Cmap(Event::Changed { mark, event, key, old, new }) = event else { return None };
        // Skip an event that was still pending when its tracker was deleted.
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

/// Copies a value into 64-bit words, so that it is aligned for any numeric type.
fn words(value: Option<&Value>) -> Vec<u64> {
    aligned(&value.map(Value::c_bytes).unwrap_or_default())
}

/// Converts a type number to the C enum. The result is `MaybeUninit` because 0, which means "no value", is not an
/// enumerator.
pub fn kind(kind: u8) -> MaybeUninit<cmap_value_types_t> {
    let mut number = MaybeUninit::<cmap_value_types_t>::uninit();
    // SAFETY: the enum has the size and alignment of a `u32`.
    unsafe { number.as_mut_ptr().cast::<u32>().write(u32::from(kind)) };
    number
}

impl Notice {
    /// Runs the client's callback.
    ///
    /// # Safety
    /// The storage that `Library::call` returned with this value has not been dropped.
    pub unsafe fn run(self, handle: cmap_handle_t) {
        let Notice { tracker, mark, event, key, new, old } = self;
        if let Some(notify) = tracker.notify {
            // SAFETY: the client supplied the callback, and the caller guarantees that the pointers are still valid.
            unsafe { notify(handle, mark, event, key, new, old, tracker.user_data) }
        }
    }
}

/// Starts tracking a key or a prefix, and returns the tracker's id.
pub fn track(handle: u64, key: String, events: u32, tracker: Tracker) -> Result<u64, Status> {
    let instance = Instance::<Cmap>::get(handle)?;
    heap::may_grow()?;
    let trackers = &instance.state.0;
    let mark = LAST_MARK.fetch_add(1, Ordering::Relaxed) + 1;
    // Register the tracker before sending the request, because another thread may dispatch its first event at once.
    instance.connection.lock(trackers).ok_or(Status::TryAgain)?.insert(mark, tracker);
    match instance.execute(Request::TrackAdd { key, events, mark }) {
        Status::Ok => Ok(mark),
        error => {
            if let Some(mut trackers) = instance.connection.lock(trackers) {
                trackers.remove(&mark);
            }
            Err(error)
        }
    }
}

/// Deletes a tracker. Its pending events are dropped.
pub fn untrack(handle: u64, mark: u64) -> Status {
    Instance::<Cmap>::with(handle, |instance| {
        let Some(mut trackers) = instance.connection.lock(&instance.state.0) else { return Status::TryAgain };
        if trackers.remove(&mark).is_none() {
            return Status::BadHandle;
        }
        drop(trackers);
        instance.execute(Request::TrackDelete { mark })
    })
}
