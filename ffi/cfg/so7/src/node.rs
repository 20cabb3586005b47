//! Builds the C structure that `corosync_cfg_node_status_get` returns.

use std::ffi::{c_char, c_uint};

use evensong_proto::cfg::{Answer, LinkStatus, Request};
use evensong_proto::ids::NodeId;
use evensong_proto::Status;

use crate::types::*;

/// Copies a string into a zeroed array, truncating it so that a terminating NUL remains.
fn put(text: &str, into: &mut [c_char; CFG_MAX_HOST_LEN]) {
    for (target, byte) in into.iter_mut().zip(text.bytes().take(CFG_MAX_HOST_LEN - 1)) {
        *target = byte as c_char;
    }
}

fn link(status: &LinkStatus) -> corosync_knet_link_status_v1 {
    let mut link = corosync_knet_link_status_v1 {
        enabled: status.enabled.into(),
        connected: status.connected.into(),
        dynconnected: status.dynamic.into(),
        mtu: status.mtu,
        src_ipaddr: [0; CFG_MAX_HOST_LEN],
        dst_ipaddr: [0; CFG_MAX_HOST_LEN],
    };
    put(&status.source, &mut link.src_ipaddr);
    put(&status.destination, &mut link.dst_ipaddr);
    link
}

/// Fetches the status of a node. The entries of links that the daemon does not report are all zero.
pub fn status(handle: u64, node: c_uint) -> Result<corosync_cfg_node_status_v1, Status> {
    let Answer::NodeStatus { reachable, versions, links } =
        evensong_cfg::ask(handle, Request::NodeStatus { node: NodeId(node) })?
    else {
        return Err(Status::Library);
    };
    let version = |at: usize| versions.get(at).copied().unwrap_or_default();
    let mut out = corosync_cfg_node_status_v1 {
        version: corosync_cfg_node_status_version_t::CFG_NODE_STATUS_V1,
        nodeid: node,
        reachable: reachable.into(),
        remote: 0,
        external: 0,
        onwire_min: version(0),
        onwire_max: version(1),
        onwire_ver: version(2),
        link_status: [link(&LinkStatus::default()); CFG_MAX_LINKS],
    };
    for status in &links {
        if let Some(target) = out.link_status.get_mut(usize::from(status.number.0)) {
            *target = link(status);
        }
    }
    Ok(out)
}
