//! Types and constants of `saClm.h`.

use evensong_types::saais::*;

/// A connection to the membership service.
pub type SaClmHandleT = SaUint64T;
/// A node id.
pub type SaClmNodeIdT = SaUint32T;
/// Stands for the id of the local node.
pub const SA_CLM_LOCAL_NODE_ID: u32 = 0xffff_ffff;
/// Maximum length of an address, in bytes.
pub const SA_CLM_MAX_ADDRESS_LENGTH: usize = 64;

/// An address family.
#[repr(C)]
#[derive(Clone, Copy)]
pub enum SaClmNodeAddressFamilyT {
    /// IPv4.
    SA_CLM_AF_INET = 1,
    /// IPv6.
    SA_CLM_AF_INET6 = 2,
}

/// The address of a node.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct SaClmNodeAddressT {
    /// Its family.
    pub family: SaClmNodeAddressFamilyT,
    /// Length of `value`.
    pub length: SaUint16T,
    /// The address as text.
    pub value: [SaUint8T; SA_CLM_MAX_ADDRESS_LENGTH],
}

/// A node.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct SaClmClusterNodeT {
    /// Its id.
    pub nodeId: SaClmNodeIdT,
    /// Its first address.
    pub nodeAddress: SaClmNodeAddressT,
    /// Its name: the address as text.
    pub nodeName: SaNameT,
    /// Whether it is a member.
    pub member: SaBoolT,
    /// Wall-clock time at which the local node saw it join.
    pub bootTimestamp: SaTimeT,
    /// The `viewNumber` of the membership in which it joined.
    pub initialViewNumber: SaUint64T,
}

/// What happened to a node.
#[repr(C)]
#[derive(Clone, Copy)]
pub enum SaClmClusterChangesT {
    /// It is still a member.
    SA_CLM_NODE_NO_CHANGE = 1,
    /// It joined.
    SA_CLM_NODE_JOINED = 2,
    /// It left.
    SA_CLM_NODE_LEFT = 3,
    /// Its attributes changed; never reported.
    SA_CLM_NODE_RECONFIGURED = 4,
}

/// One entry of a membership notification.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct SaClmClusterNotificationT {
    /// The node.
    pub clusterNode: SaClmClusterNodeT,
    /// What happened to it.
    pub clusterChange: SaClmClusterChangesT,
}

/// A membership notification.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct SaClmClusterNotificationBufferT {
    /// Increases with each membership change.
    pub viewNumber: SaUint64T,
    /// Number of entries.
    pub numberOfItems: SaUint32T,
    /// The entries.
    pub notification: *mut SaClmClusterNotificationT,
}

/// Reports the result of `saClmClusterNodeGetAsync`.
pub type SaClmClusterNodeGetCallbackT = Option<
    unsafe extern "C-unwind" fn(invocation: SaInvocationT, clusterNode: *const SaClmClusterNodeT, error: SaAisErrorT),
>;

/// Reports the membership. The buffer is valid until the callback returns.
pub type SaClmClusterTrackCallbackT = Option<
    unsafe extern "C-unwind" fn(
        notificationBuffer: *const SaClmClusterNotificationBufferT,
        numberOfMembers: SaUint32T,
        error: SaAisErrorT,
    ),
>;

/// The callbacks of a handle. Each may be NULL.
#[repr(C)]
#[derive(Clone, Copy, Default)]
pub struct SaClmCallbacksT {
    /// An asynchronous lookup has completed.
    pub saClmClusterNodeGetCallback: SaClmClusterNodeGetCallbackT,
    /// The membership was requested or has changed.
    pub saClmClusterTrackCallback: SaClmClusterTrackCallbackT,
}
