//! How the callbacks of this generation are called, and what its handles have besides.

use std::thread::LocalKey;

use evensong_cpg::{Buffers, Change, Generation, Instance, Message, TotemChange, Turn, ZeroCopy};
use evensong_runtime::{Handles, Turns};
use parking_lot::Mutex;

use crate::iteration;
use crate::types::{cpg_confchg_fn_t, cpg_deliver_fn_t, cpg_ring_id, cpg_totem_confchg_fn_t};

/// The program's functions.
#[derive(Clone, Copy, Default)]
pub struct Callbacks {
    /// For messages.
    pub deliver: cpg_deliver_fn_t,
    /// For changes of the group.
    pub confchg: cpg_confchg_fn_t,
    /// For changes of the ring.
    pub totem_confchg: cpg_totem_confchg_fn_t,
}

/// What a handle has besides.
#[derive(Default)]
pub struct Extras {
    /// Buffers of cpg_zcb_alloc.
    pub buffers: Buffers,
    /// Iterations begun on this handle.
    pub iterations: Mutex<Vec<u64>>,
}

static HANDLES: Handles<Instance<Callbacks>> = Handles::new();

thread_local! {
    static TURNS: Turns<Turn<Callbacks>> = const { Turns::new() };
}

impl Generation for Callbacks {
    type Extras = Extras;

    fn handles() -> &'static Handles<Instance<Self>> {
        &HANDLES
    }

    fn turns() -> &'static LocalKey<Turns<Turn<Self>>> {
        &TURNS
    }

    unsafe fn deliver(self, handle: u64, message: Message) {
        if let Some(call) = self.deliver {
            let Message { group, node, pid, start, len } = message;
            // SAFETY: the program's function and, by the caller's promise, its arguments.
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
