//! Adapts the shared libevs implementation to `libevs.so.1`. Upstream used three callback ABIs under this soname, which
//! differ in how they identify a node; this file converts node ids accordingly.

use std::thread::LocalKey;

use evensong_evs::openais;
use evensong_evs::{Configuration, DispatchState, Generation, Instance, Message};
use evensong_proto::Status;
use evensong_runtime::{DispatchSlots, Handles};

use crate::nodes::{self, address_of, in_addr_of, AddressCache};
use crate::{address, ipv4};

/// The client's callbacks.
#[derive(Clone, Copy)]
pub enum Callbacks {
    /// A node is a `struct in_addr`.
    InAddr(ipv4::evs_callbacks_t),
    /// A node is a `struct evs_address`.
    Address(address::evs_callbacks_t),
    /// A node is a node id.
    NodeId(openais::evs_callbacks_t),
}

static HANDLES: Handles<Instance<Callbacks>> = Handles::new();

thread_local! {
    static SLOTS: DispatchSlots<DispatchState<Callbacks>> = const { DispatchSlots::new() };
}

impl Generation for Callbacks {
    const FINALIZED: Status = openais::FINALIZED;
    type Extras = AddressCache;

    fn handles() -> &'static Handles<Instance<Self>> {
        &HANDLES
    }

    fn slots() -> &'static LocalKey<DispatchSlots<DispatchState<Self>>> {
        &SLOTS
    }

    unsafe fn deliver(self, instance: &Instance<Self>, _: u64, message: Message) {
        match self {
            // SAFETY: the caller guarantees the pointers in the message.
            Callbacks::InAddr(calls) => unsafe { calls.on_message(in_addr_of(instance, message.node), message) },
            // SAFETY: as above.
            Callbacks::Address(calls) => unsafe { calls.on_message(address_of(instance, message.node), message) },
            // SAFETY: as above.
            Callbacks::NodeId(calls) => unsafe { calls.on_message(message) },
        }
    }

    unsafe fn configuration(self, instance: &Instance<Self>, _: u64, change: Configuration) {
        if !matches!(self, Callbacks::NodeId(_)) {
            // SAFETY: the caller guarantees that the pointers are valid.
            unsafe { nodes::refresh_if_unknown(instance, &change) };
        }
        match self {
            // SAFETY: the caller guarantees the pointers in the configuration.
            Callbacks::InAddr(calls) => unsafe { calls.on_configuration(|node| in_addr_of(instance, node), change) },
            // SAFETY: as above.
            Callbacks::Address(calls) => unsafe { calls.on_configuration(|node| address_of(instance, node), change) },
            // SAFETY: as above.
            Callbacks::NodeId(calls) => unsafe { calls.on_configuration(change) },
        }
    }

    fn initialized(instance: &Instance<Self>) {
        nodes::refresh(instance);
    }
}
