//! Adapts the shared libevs implementation to `libevs.so.4`, which has two callback ABIs. The shared code calls each
//! soname's callbacks through the trait `Generation`, and `Callbacks` implements it here for both ABIs.

use std::thread::LocalKey;

use evensong_connection::secure_env;
use evensong_evs::{early, Configuration, DispatchState, Generation, Instance, Message};
use evensong_proto::Status;
use evensong_runtime::{DispatchSlots, Handles};

use crate::hint::FirstCall;
use crate::types::{evs_callbacks_t, evs_ring_id};

/// The client's callbacks. They gained a handle and a ring id in corosync 0.100, without a new soname.
#[derive(Clone, Copy)]
pub enum Callbacks {
    /// The callbacks of corosync 0.100 and later.
    Current(evs_callbacks_t),
    /// The callbacks of corosync 0.96 to 0.99.
    Early(early::evs_callbacks_t),
}

/// The value of `EVENSONG_EVS4_RELEASE`, which names the release that the client was built for; empty if unset.
pub fn release() -> Vec<u8> {
    secure_env(c"EVENSONG_EVS4_RELEASE").unwrap_or_default()
}

/// Whether `EVENSONG_EVS4_RELEASE` selects the early callbacks. Returns `Some(false)` if the variable is unset or
/// empty, and `None` if it has any other value that is not a release with this soname.
pub fn is_early() -> Option<bool> {
    match release().as_slice() {
        b"0.96" | b"0.97" | b"0.98" | b"0.99" => Some(true),
        b"" | b"0.100" | [b'1', b'.', ..] => Some(false),
        _ => None,
    }
}

static HANDLES: Handles<Instance<Callbacks>> = Handles::new();
static FIRST_MESSAGE: FirstCall = FirstCall::new();
static FIRST_CONFIGURATION: FirstCall = FirstCall::new();

thread_local! {
    static SLOTS: DispatchSlots<DispatchState<Callbacks>> = const { DispatchSlots::new() };
}

impl Generation for Callbacks {
    const FINALIZED: Status = Status::Ok;
    const FINALIZED_WAITING: Status = Status::Library;
    type Extras = ();

    fn handles() -> &'static Handles<Instance<Self>> {
        &HANDLES
    }

    fn slots() -> &'static LocalKey<DispatchSlots<DispatchState<Self>>> {
        &SLOTS
    }

    unsafe fn deliver(self, _: &Instance<Self>, handle: u64, message: Message) {
        let callbacks = match self {
            Callbacks::Current(callbacks) => callbacks,
            // SAFETY: the caller guarantees that the pointers are valid.
            Callbacks::Early(callbacks) => return unsafe { callbacks.on_message(message) },
        };
        if let Some(call) = callbacks.evs_deliver_fn {
            // SAFETY: the client supplied the callback, and the caller guarantees that the message is valid.
            FIRST_MESSAGE.run(|| unsafe { call(handle, message.node, message.start, message.len) });
        }
    }

    unsafe fn configuration(self, _: &Instance<Self>, handle: u64, change: Configuration) {
        let callbacks = match self {
            Callbacks::Current(callbacks) => callbacks,
            // SAFETY: the caller guarantees that the pointers are valid.
            Callbacks::Early(callbacks) => return unsafe { callbacks.on_configuration(change) },
        };
        let Some(call) = callbacks.evs_confchg_fn else { return };
        let ring = evs_ring_id { nodeid: change.ring.rep.0, seq: change.ring.seq };
        let Configuration { members, left, joined, .. } = change;
        // SAFETY: the client supplied the callback, and the caller guarantees that the three lists are valid.
        FIRST_CONFIGURATION.run(|| unsafe {
            call(handle, members.start, members.len, left.start, left.len, joined.start, joined.len, &raw const ring);
        });
    }
}
