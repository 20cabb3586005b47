//! A cache of node addresses for clients of early openais, which identify nodes by address instead of by id.
//!
//! The library fetches the addresses from the daemon when a handle is created, and again when a configuration change
//! contains an unknown node. If an address is still unknown, the node id is used as an IPv4 address, because an
//! automatically generated node id is the node's IPv4 address.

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

/// The address cache of one handle.
#[derive(Default)]
pub struct AddressCache {
    known: Mutex<BTreeMap<u32, IpAddr>>,
    /// The last IPv4 lookup: the node id in the high 32 bits and the address in the low 32 bits, or 0. Consecutive
    /// messages often have the same sender, and a map lookup for each would make a small message about 10% more
    /// expensive.
    last: AtomicU64,
}

/// Fetches the addresses from the daemon. If the request fails, the cache stays unchanged, and the next configuration
/// change with an unknown node repeats it. The client's next call reports a lost connection.
pub fn refresh(instance: &Instance<Callbacks>) {
    let Ok((Status::Ok, body)) = instance.call(request::kind::EVS_ADDRESSES, &[]) else { return };
    let Ok(addresses) = reply::decode_evs_addresses(&body) else { return };
    if let Some(mut nodes) = instance.connection.lock(&instance.extras.known) {
        *nodes = addresses.into_iter().map(|(node, address)| (node.0, address)).collect();
        instance.extras.last.store(0, Ordering::Relaxed);
    }
}

/// Refreshes the cache if a configuration change contains a node that is not in it.
///
/// # Safety
/// The lists of `change` are readable.
pub unsafe fn refresh_if_unknown(instance: &Instance<Callbacks>, change: &Configuration) {
    guard(|| {
        let has_unknown = [change.members, change.left, change.joined].into_iter().any(|list| {
            // SAFETY: the caller guarantees that the pointers are valid.
            (0..list.len).any(|at| known(instance, unsafe { list.start.add(at).read() }).is_none())
        });
        if has_unknown {
            refresh(instance);
        }
        Status::Ok
    });
}

fn known(instance: &Instance<Callbacks>, node: u32) -> Option<IpAddr> {
    instance.connection.lock(&instance.extras.known)?.get(&node).copied()
}

/// Returns the IPv4 address of a node. These clients do not support IPv6, so a node with an IPv6 address is treated as
/// unknown.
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

/// Returns the id and address of a node.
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
