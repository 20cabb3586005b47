//! The three kinds of callbacks of this soname, and how nodes are named to them.

use std::thread::LocalKey;

use evensong_evs::openais;
use evensong_evs::{Configuration, Generation, Instance, Message, Turn};
use evensong_proto::Status;
use evensong_runtime::{Handles, Turns};

use crate::nodes::{self, address_of, in_addr_of, Nodes};
use crate::{address, ipv4};

/// The program's functions.
#[derive(Clone, Copy)]
pub enum Callbacks {
    /// Nodes are addresses.
    InAddr(ipv4::evs_callbacks_t),
    /// Nodes are structures.
    Address(address::evs_callbacks_t),
    /// Nodes are ids.
    NodeId(openais::evs_callbacks_t),
}

static HANDLES: Handles<Instance<Callbacks>> = Handles::new();

thread_local! {
    static TURNS: Turns<Turn<Callbacks>> = const { Turns::new() };
}

impl Generation for Callbacks {
    const FINALIZED: Status = openais::FINALIZED;
    type Extras = Nodes;

    fn handles() -> &'static Handles<Instance<Self>> {
        &HANDLES
    }

    fn turns() -> &'static LocalKey<Turns<Turn<Self>>> {
        &TURNS
    }

    unsafe fn deliver(self, instance: &Instance<Self>, _: u64, message: Message) {
        match self {
            // SAFETY: the caller's promise, for all three.
            Callbacks::InAddr(calls) => unsafe { calls.on_message(in_addr_of(instance, message.node), message) },
            // SAFETY: as above.
            Callbacks::Address(calls) => unsafe { calls.on_message(address_of(instance, message.node), message) },
            // SAFETY: as above.
            Callbacks::NodeId(calls) => unsafe { calls.on_message(message) },
        }
    }

    unsafe fn configuration(self, instance: &Instance<Self>, _: u64, change: Configuration) {
        if !matches!(self, Callbacks::NodeId(_)) {
            // SAFETY: the caller's promise.
            unsafe { nodes::meet(instance, &change) };
        }
        match self {
            // SAFETY: the caller's promise, for all three.
            Callbacks::InAddr(calls) => unsafe { calls.on_configuration(|node| in_addr_of(instance, node), change) },
            // SAFETY: as above.
            Callbacks::Address(calls) => unsafe { calls.on_configuration(|node| address_of(instance, node), change) },
            // SAFETY: as above.
            Callbacks::NodeId(calls) => unsafe { calls.on_configuration(change) },
        }
    }

    fn initialized(instance: &Instance<Self>) {
        nodes::ask(instance);
    }
}
