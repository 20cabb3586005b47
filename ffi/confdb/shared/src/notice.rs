//! What stands behind a handle, and what a dispatch does for a change of the map: calls of the program's
//! functions.

use std::collections::BTreeMap;
use std::mem::MaybeUninit;
use std::thread::LocalKey;

use evensong_connection::{Service, Session};
use evensong_proto::cmap::Event;
use evensong_proto::control::ControlEvent;
use evensong_proto::Status;
use evensong_runtime::arguments::aligned;
use evensong_runtime::control::{Instance, Library, Turn};
use evensong_runtime::{guard, Handles, Turns};
use once_cell::sync::OnceCell;
use parking_lot::Mutex;

use crate::calls::Seen;
use crate::changes::{Tracker, What};
use crate::connections::Connection;
use crate::types::{confdb_callbacks_t, confdb_handle_t};
use crate::walks::Walks;
use crate::{objects, view};

static HANDLES: Handles<Instance<Confdb>> = Handles::new();

thread_local! {
    static TURNS: Turns<Turn<Confdb>> = const { Turns::new() };
}

/// This library.
pub struct Confdb;

/// What a handle has besides its connection.
#[derive(Default)]
pub struct State {
    callbacks: confdb_callbacks_t,
    pub(crate) walks: Mutex<Walks>,
    pub(crate) trackers: Mutex<BTreeMap<u64, Tracker>>,
    /// The connection for the map of statistics, once it was needed.
    pub(crate) statistics: OnceCell<Session>,
}

impl From<confdb_callbacks_t> for State {
    fn from(callbacks: confdb_callbacks_t) -> State {
        State { callbacks, ..State::default() }
    }
}

/// One call of a function of the program.
pub struct Notice {
    what: Kind,
    /// The two objects, as the function gets them.
    objects: [u64; 2],
    name: String,
    key: String,
    value: Vec<u64>,
    value_len: usize,
}

#[derive(Clone, Copy)]
enum Kind {
    Created,
    Destroyed,
    Key(u32),
    Reload(u32),
}

/// The calls that come of one change.
#[derive(Clone, Copy)]
pub struct Notices {
    first: *const Notice,
    count: usize,
    callbacks: confdb_callbacks_t,
}

impl Library for Confdb {
    const SERVICE: Service = Service::Cmap;
    type State = State;
    type Call = Notices;
    type Held = Vec<Notice>;

    fn handles() -> &'static Handles<Instance<Confdb>> {
        &HANDLES
    }

    fn turns() -> &'static LocalKey<Turns<Turn<Confdb>>> {
        &TURNS
    }

    fn call(instance: &Instance<Confdb>, event: ControlEvent) -> Option<(Notices, Box<Self::Held>)> {
        let ControlEvent::Cmap(Event::Changed { mark, event, key, new, .. }) = event else { return None };
        let (seen, tracked) = {
            let mut trackers = instance.connection.lock(&instance.state.trackers)?;
            // Events that were due when tracking was ended are passed over.
            let tracker = trackers.get_mut(&mark)?;
            let place = if let Tracker::Object(tracked) = &*tracker { tracked.place.clone() } else { String::new() };
            (tracker.see(event, &key, new.as_ref()), place)
        };
        let held = Box::new(seen.into_iter().filter_map(|what| notice(instance, what, &tracked)).collect::<Vec<_>>());
        if held.is_empty() {
            return None;
        }
        Some((Notices { first: held.as_ptr(), count: held.len(), callbacks: instance.state.callbacks }, held))
    }
}

/// The call for what happened to objects, if the program has a function for it.
fn notice(instance: &Instance<Confdb>, what: What, tracked: &str) -> Option<Notice> {
    let callbacks = &instance.state.callbacks;
    let number = |place: &str| objects::number(&instance.connection, place).map(handle_of).ok();
    let around = |place: &str| number(view::parent(place).unwrap_or_default());
    let notice = |what, objects, name: &str, key: String, value: &[u8]| {
        let (value, value_len) = (aligned(value), value.len());
        // The lengths are told, but a NUL behind it helps who prints it.
        Notice { what, objects, name: format!("{name}\0"), key: key + "\0", value, value_len }
    };
    Some(match what {
        What::Created(place) => {
            callbacks.confdb_object_create_change_notify_fn?;
            notice(Kind::Created, [number(&place)?, around(&place)?], &view::name(&place), String::new(), &[])
        }
        What::Destroyed(place) => {
            callbacks.confdb_object_delete_change_notify_fn?;
            if Connection::at(&place).is_some() {
                // They come and go without end.
                objects::forget(&instance.connection, &place);
            }
            notice(Kind::Destroyed, [around(&place)?, 0], &view::name(&place), String::new(), &[])
        }
        What::Key { object, key, change, value } => {
            callbacks.confdb_key_change_notify_fn?;
            let value = value.map(|value| Seen::of(&object, &value).bytes).unwrap_or_default();
            notice(Kind::Key(change), [number(&object)?, around(tracked)?], &view::name(&object), key, &value)
        }
        What::Reload(kind) => {
            callbacks.confdb_reload_notify_fn?;
            notice(Kind::Reload(kind), [0; 2], "", String::new(), &[])
        }
    })
}

/// A number of an object as corosync 1 has it: the root's was all ones in the upper half.
pub fn handle_of(number: u32) -> u64 {
    u64::from(!number) << 32 | u64::from(number)
}

/// The number of an object; `CS_ERR_ACCESS` for what was never a handle.
pub fn number_of(handle: u64) -> Result<u32, Status> {
    let number = handle as u32;
    if handle_of(number) == handle {
        Ok(number)
    } else {
        Err(Status::Access)
    }
}

impl Notices {
    /// Calls the program.
    ///
    /// # Safety
    /// The event that this came of has not been let go.
    pub unsafe fn run(self, handle: confdb_handle_t) {
        for at in 0..self.count {
            // A function may have ended the handle; the rest is for nobody then.
            if at > 0 && guard(|| Instance::<Confdb>::with(handle, |_| Status::Ok)) != Status::Ok {
                return;
            }
            // SAFETY: within the list, which holds, as the caller says.
            let notice = unsafe { &*self.first.add(at) };
            // SAFETY: the pointers in it hold as long as itself.
            unsafe { notice.run(handle, &self.callbacks) }
        }
    }
}

impl Notice {
    unsafe fn run(&self, handle: confdb_handle_t, callbacks: &confdb_callbacks_t) {
        let [first, second] = self.objects;
        let (name, name_len) = (self.name.as_ptr().cast(), self.name.len() - 1);
        let (key, key_len) = (self.key.as_ptr().cast(), self.key.len() - 1);
        // SAFETY: the program's functions; the pointers lead into this.
        unsafe {
            match self.what {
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

/// A number as an enum of C.
fn number<T>(number: u32) -> MaybeUninit<T> {
    const { assert!(size_of::<T>() == 4) };
    let mut value = MaybeUninit::<T>::uninit();
    // SAFETY: the enum has the size and alignment of this number.
    unsafe { value.as_mut_ptr().cast::<u32>().write(number) };
    value
}
