//! The addresses of the nodes, which programs of the first releases know them by.
//!
//! The daemon tells them when a handle is made, and again when a configuration names a node that
//! is not among them. A node whose address nobody knows gets its id for one: an id that nobody
//! chose is the node's IPv4 address as a number.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::atomic::{AtomicU64, Ordering};

use evensong_evs::openais::evs_address;
use evensong_evs::{Configuration, Instance};
use evensong_proto::{reply, request, Status};
use evensong_runtime::guard;
use libc::in_addr;
use parking_lot::Mutex;

use crate::generation::Callbacks;

/// What a handle knows.
#[derive(Default)]
pub struct Nodes {
    known: Mutex<BTreeMap<u32, IpAddr>>,
    /// The node whose IPv4 address was wanted last, and behind it that address; 0: none. Messages come in runs of
    /// one sender, and looking each up costs a tenth of a small message.
    last: AtomicU64,
}

/// Asks the daemon. Without an answer everything stays as it was.
pub fn ask(instance: &Instance<Callbacks>) {
    let Ok((Status::Ok, body)) = instance.call(request::kind::EVS_ADDRESSES, &[]) else { return };
    let Ok(addresses) = reply::decode_evs_addresses(&body) else { return };
    if let Some(mut nodes) = instance.connection.lock(&instance.extras.known) {
        *nodes = addresses.into_iter().map(|(node, address)| (node.0, address)).collect();
        instance.extras.last.store(0, Ordering::Relaxed);
    }
}

/// Makes sure that the nodes of a configuration are known, if they can be.
///
/// # Safety
/// Its lists are readable.
pub unsafe fn meet(instance: &Instance<Callbacks>, change: &Configuration) {
    guard(|| {
        let strangers = [change.members, change.left, change.joined].into_iter().any(|list| {
            // SAFETY: the caller's promise.
            (0..list.len).any(|at| known(instance, unsafe { list.start.add(at).read() }).is_none())
        });
        if strangers {
            ask(instance);
        }
        Status::Ok
    });
}

fn known(instance: &Instance<Callbacks>, node: u32) -> Option<IpAddr> {
    instance.connection.lock(&instance.extras.known)?.get(&node).copied()
}

/// The IPv4 address of a node. IPv6 did not exist for programs that ask for this.
pub fn in_addr_of(instance: &Instance<Callbacks>, node: u32) -> in_addr {
    let last = instance.extras.last.load(Ordering::Relaxed);
    if last >> 32 == u64::from(node) && last != 0 {
        return in_addr { s_addr: (last as u32).to_be() };
    }
    let address = match known(instance, node) {
        Some(IpAddr::V4(address)) => {
            let address = u32::from(address);
            instance.extras.last.store(u64::from(node) << 32 | u64::from(address), Ordering::Relaxed);
            address
        }
        _ => node,
    };
    in_addr { s_addr: address.to_be() }
}

/// Id and address of a node.
pub fn address_of(instance: &Instance<Callbacks>, node: u32) -> evs_address {
    let mut addr = [0; 16];
    let family = match known(instance, node).unwrap_or_else(|| Ipv4Addr::from(node).into()) {
        IpAddr::V4(address) => {
            addr[..4].copy_from_slice(&address.octets());
            libc::AF_INET
        }
        IpAddr::V6(address) => {
            addr = address.octets();
            libc::AF_INET6
        }
    };
    evs_address { nodeid: node, family: family as u16, addr }
}
