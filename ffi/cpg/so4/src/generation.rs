//! Adapts the shared libcpg implementation to `libcpg.so.4`: calls its callbacks, and holds its additional state per
//! handle. `Generation` is the trait for one ABI version of the library.

use std::thread::LocalKey;

use evensong_cpg::{Buffers, Change, DispatchState, Generation, Instance, Message, TotemChange, ZeroCopy};
use evensong_runtime::{DispatchSlots, Handles};
use parking_lot::Mutex;

use crate::iteration;
use crate::types::{cpg_confchg_fn_t, cpg_deliver_fn_t, cpg_ring_id, cpg_totem_confchg_fn_t};

/// The client's callbacks.
#[derive(Clone, Copy, Default)]
pub struct Callbacks {
    /// Message delivery callback.
    pub deliver: cpg_deliver_fn_t,
    /// Group membership callback.
    pub confchg: cpg_confchg_fn_t,
    /// Ring membership callback.
    pub totem_confchg: cpg_totem_confchg_fn_t,
}

/// The state of a handle that is specific to this library.
#[derive(Default)]
pub struct Extras {
    /// The private buffers from `cpg_zcb_alloc`.
    pub buffers: Buffers,
    /// The iterator handles that are open on this connection.
    pub iterations: Mutex<Vec<u64>>,
}

static HANDLES: Handles<Instance<Callbacks>> = Handles::new();

thread_local! {
    static SLOTS: DispatchSlots<DispatchState<Callbacks>> = const { DispatchSlots::new() };
}

impl Generation for Callbacks {
    type Extras = Extras;

    fn handles() -> &'static Handles<Instance<Self>> {
        &HANDLES
    }

    fn slots() -> &'static LocalKey<DispatchSlots<DispatchState<Self>>> {
        &SLOTS
    }

    unsafe fn deliver(self, handle: u64, message: Message) {
        if let Some(call) = self.deliver {
            let Message { group, node, pid, start, len } = message;
            // SAFETY: the client supplied the callback, and the caller guarantees its arguments.
            unsafe { call(handle, group, node, pid, start, len) }
        }
    }

    unsafe fn change(self, handle: u64, change: Change) {
        if let Some(call) = self.confchg {
            let Change { group, members, left, joined } = change;
            // SAFETY: as above.
            unsafe {
                call(handle, group, members.start, members.len, left.start, left.len, joined.start, joined.len);
            }
        }
    }

    unsafe fn ring(self, handle: u64, ring: TotemChange) {
        if let Some(call) = self.totem_confchg {
            let id = cpg_ring_id { nodeid: ring.id.rep.0, seq: ring.id.seq };
            // SAFETY: as above.
            unsafe { call(handle, id, ring.count, ring.members) }
        }
    }

    fn finalized(instance: &Instance<Self>) {
        iteration::end_all(instance);
    }
}

impl ZeroCopy for Callbacks {
    fn buffers(instance: &Instance<Self>) -> &Buffers {
        &instance.extras.buffers
    }
}
