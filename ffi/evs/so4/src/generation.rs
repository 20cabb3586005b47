//! How the callbacks of this generation are called.

use std::thread::LocalKey;

use evensong_evs::{Configuration, Generation, Instance, Message, Turn};
use evensong_proto::Status;
use evensong_runtime::{Handles, Turns};

use crate::types::{evs_callbacks_t, evs_ring_id};

static HANDLES: Handles<Instance<evs_callbacks_t>> = Handles::new();

thread_local! {
    static TURNS: Turns<Turn<evs_callbacks_t>> = const { Turns::new() };
}

impl Generation for evs_callbacks_t {
    const FINALIZED: Status = Status::Ok;
    const FINALIZED_WAITING: Status = Status::Library;
    type Extras = ();

    fn handles() -> &'static Handles<Instance<Self>> {
        &HANDLES
    }

    fn turns() -> &'static LocalKey<Turns<Turn<Self>>> {
        &TURNS
    }

    unsafe fn deliver(self, _: &Instance<Self>, handle: u64, message: Message) {
        if let Some(call) = self.evs_deliver_fn {
            // SAFETY: the program's function and, by the caller's promise, its arguments.
            unsafe { call(handle, message.node, message.start, message.len) }
        }
    }

    unsafe fn configuration(self, _: &Instance<Self>, handle: u64, change: Configuration) {
        let Some(call) = self.evs_confchg_fn else { return };
        let ring = evs_ring_id { nodeid: change.ring.rep.0, seq: change.ring.seq };
        let Configuration { members, left, joined, .. } = change;
        // SAFETY: the program's function and, by the caller's promise, its arguments.
        unsafe {
            call(handle, members.start, members.len, left.start, left.len, joined.start, joined.len, &raw const ring);
        }
    }
}
