//! The state of a confdb handle, and the conversion of cmap change events to notices for the dispatch loop. A notice
//! holds the arguments for one call of a client's callback. One cmap event can produce several.

use std::collections::{BTreeMap, VecDeque};
use std::mem::MaybeUninit;
use std::thread::LocalKey;

use evensong_connection::{Service, Session};
use evensong_proto::cmap::Event;
use evensong_proto::control::ControlEvent;
use evensong_proto::Status;
use evensong_runtime::arguments::aligned;
use evensong_runtime::control::{DispatchState, Instance, Library};
use evensong_runtime::{DispatchSlots, Handles};
use once_cell::sync::OnceCell;
use parking_lot::Mutex;

use crate::calls::ClientValue;
use crate::changes::{ObjectEvent, Tracker};
use crate::connections::Connection;
use crate::types::{confdb_callbacks_t, confdb_handle_t};
use crate::walks::Walks;
use crate::{objects, view};

static HANDLES: Handles<Instance<Confdb>> = Handles::new();

thread_local! {
    static SLOTS: DispatchSlots<DispatchState<Confdb>> = const { DispatchSlots::new() };
}

/// The marker type that specializes `Instance` for libconfdb.
pub struct Confdb;

/// The confdb-specific state of a handle.
#[derive(Default)]
pub struct State {
    callbacks: confdb_callbacks_t,
    pub(crate) walks: Mutex<Walks>,
    pub(crate) trackers: Mutex<BTreeMap<u64, Tracker>>,
    /// The notices that no dispatch call has taken yet.
    notices: Mutex<VecDeque<Notice>>,
    /// A second connection, for the statistics map. It is opened on first use.
    pub(crate) statistics: OnceCell<Session>,
}

impl From<confdb_callbacks_t> for State {
    fn from(callbacks: confdb_callbacks_t) -> State {
        State { callbacks, ..State::default() }
    }
}

/// The arguments for one call of a client's callback.
pub struct Notice {
    kind: Kind,
    /// The object handles, in the order of the callback's parameters. An entry that the callback does not take is 0.
    objects: [u64; 2],
    /// The object's name, with a terminating NUL.
    name: String,
    /// The key's name, with a terminating NUL.
    key: String,
    /// The key's value, stored in words so that it is aligned for any numeric type.
    value: Vec<u64>,
    /// The length of the value, in bytes.
    value_len: usize,
}

#[derive(Clone, Copy)]
enum Kind {
    Created,
    Destroyed,
    Key(u32),
    Reload(u32),
}

/// A notice, and the callbacks that may take it.
#[derive(Clone, Copy)]
pub struct NoticeCall {
    notice: *const Notice,
    callbacks: confdb_callbacks_t,
}

impl Library for Confdb {
    const SERVICE: Service = Service::Cmap;
    type State = State;
    type Call = NoticeCall;
    type Held = Notice;

    fn handles() -> &'static Handles<Instance<Confdb>> {
        &HANDLES
    }

    fn slots() -> &'static LocalKey<DispatchSlots<DispatchState<Confdb>>> {
        &SLOTS
    }

    /// The notices of one cmap event form a batch, so that a nested dispatch call continues with the next of them.
    fn call(instance: &Instance<Confdb>, event: ControlEvent) -> Option<(NoticeCall, Box<Notice>)> {
        let Some(mut queue) = instance.connection.lock(&instance.state.notices) else {
            instance.connection.set_batch_pending(false);
            return None;
        };
        queue.extend(notices(instance, event).unwrap_or_default());
        let next = queue.pop_front();
        instance.connection.set_batch_pending(!queue.is_empty());
        let held = Box::new(next?);
        Some((NoticeCall { notice: &raw const *held, callbacks: instance.state.callbacks }, held))
    }
}

/// Builds the notices for a cmap event.
fn notices(instance: &Instance<Confdb>, event: ControlEvent) -> Option<Vec<Notice>> {
    let ControlEvent::Cmap(Event::Changed { mark, event, key, new, .. }) = event else { return None };
    let (events, tracked) = {
        let mut trackers = instance.connection.lock(&instance.state.trackers)?;
        // Skip an event that was still pending when tracking stopped.
        let tracker = trackers.get_mut(&mark)?;
        let path = if let Tracker::Object(tracked) = &*tracker { tracked.path.clone() } else { String::new() };
        (tracker.on_change(event, &key, new.as_ref()), path)
    };
    Some(events.into_iter().filter_map(|object_event| notice(instance, object_event, &tracked)).collect())
}

/// Builds the notice for an event. `tracked` is the path of the tracked object. Returns `None` if the client has no
/// callback for the event, or an object could not be given a number.
fn notice(instance: &Instance<Confdb>, object_event: ObjectEvent, tracked: &str) -> Option<Notice> {
    let callbacks = &instance.state.callbacks;
    let number = |path: &str| objects::number(&instance.connection, path).map(handle_of).ok();
    let parent_handle = |path: &str| number(view::parent(path).unwrap_or_default());
    let notice = |kind, objects, name: &str, key: String, value: &[u8]| {
        let (value, value_len) = (aligned(value), value.len());
        // The callback receives the lengths, but a terminating NUL protects clients that print the names as strings.
        Notice { kind, objects, name: format!("{name}\0"), key: key + "\0", value, value_len }
    };
    Some(match object_event {
        ObjectEvent::Created(path) => {
            callbacks.confdb_object_create_change_notify_fn?;
            notice(Kind::Created, [number(&path)?, parent_handle(&path)?], &view::name(&path), String::new(), &[])
        }
        ObjectEvent::Destroyed(path) => {
            callbacks.confdb_object_delete_change_notify_fn?;
            if Connection::at(&path).is_some() {
                // The object describes one of the daemon's IPC connections. Release its number, or the table of object
                // numbers would grow with every connection that the daemon ever had.
                objects::forget(&instance.connection, &path);
            }
            notice(Kind::Destroyed, [parent_handle(&path)?, 0], &view::name(&path), String::new(), &[])
        }
        ObjectEvent::Key { object, key, change, value } => {
            callbacks.confdb_key_change_notify_fn?;
            let value = value.map(|value| ClientValue::of(&object, &value).bytes).unwrap_or_default();
            notice(Kind::Key(change), [number(&object)?, parent_handle(tracked)?], &view::name(&object), key, &value)
        }
        ObjectEvent::Reload(kind) => {
            callbacks.confdb_reload_notify_fn?;
            notice(Kind::Reload(kind), [0; 2], "", String::new(), &[])
        }
    })
}

/// Converts an object number to a handle. The high half is the complement of the number, so that the root (0) gets
/// corosync 1's `OBJECT_PARENT_HANDLE`, 0xFFFFFFFF00000000.
pub fn handle_of(number: u32) -> u64 {
    u64::from(!number) << 32 | u64::from(number)
}

/// Converts an object handle to its number. Fails with `CS_ERR_ACCESS` if the handle is malformed.
pub fn number_of(handle: u64) -> Result<u32, Status> {
    let number = handle as u32;
    if handle_of(number) == handle {
        Ok(number)
    } else {
        Err(Status::Access)
    }
}

impl NoticeCall {
    /// Runs the client's callback.
    ///
    /// # Safety
    /// The storage that `Library::call` returned with this value has not been dropped.
    pub unsafe fn run(self, handle: confdb_handle_t) {
        // SAFETY: the callbacks are the client's, and the caller guarantees that the notice outlives the call.
        unsafe { (*self.notice).run(handle, &self.callbacks) }
    }
}

impl Notice {
    unsafe fn run(&self, handle: confdb_handle_t, callbacks: &confdb_callbacks_t) {
        let [first, second] = self.objects;
        let (name, name_len) = (self.name.as_ptr().cast(), self.name.len() - 1);
        let (key, key_len) = (self.key.as_ptr().cast(), self.key.len() - 1);
        // SAFETY: the client supplied the callbacks, and the pointers point into `self`.
        unsafe {
            match self.kind {
                Kind::Created => {
                    if let Some(call) = callbacks.confdb_object_create_change_notify_fn {
                        call(handle, first, second, name, name_len);
                    }
                }
                Kind::Destroyed => {
                    if let Some(call) = callbacks.confdb_object_delete_change_notify_fn {
                        call(handle, first, name, name_len);
                    }
                }
                Kind::Key(change) => {
                    if let Some(call) = callbacks.confdb_key_change_notify_fn {
                        let (value, value_len) = (self.value.as_ptr().cast(), self.value_len);
                        call(handle, number(change), first, second, name, name_len, key, key_len, value, value_len);
                    }
                }
                Kind::Reload(kind) => {
                    if let Some(call) = callbacks.confdb_reload_notify_fn {
                        call(handle, number(kind));
                    }
                }
            }
        }
    }
}

/// Converts an integer to a C enum without assuming that it is a valid enumerator.
fn number<T>(number: u32) -> MaybeUninit<T> {
    const { assert!(size_of::<T>() == 4) };
    let mut value = MaybeUninit::<T>::uninit();
    // SAFETY: the enum has the size and alignment of a `u32`.
    unsafe { value.as_mut_ptr().cast::<u32>().write(number) };
    value
}
