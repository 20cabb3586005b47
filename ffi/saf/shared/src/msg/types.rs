//! Types and constants of `saMsg.h`.

use std::ffi::c_void;

use evensong_types::saais::*;

/// A connection to the message service.
pub type SaMsgHandleT = SaUint64T;
/// An open queue.
pub type SaMsgQueueHandleT = SaUint64T;
/// Identifies a sender that waits for a reply; 0 if none does.
pub type SaMsgSenderIdT = SaUint64T;
/// Flags of an asynchronous send.
pub type SaMsgAckFlagsT = SaUint32T;
/// Flags of a new queue.
pub type SaMsgQueueCreationFlagsT = SaUint32T;
/// Flags for opening a queue.
pub type SaMsgQueueOpenFlagsT = SaUint32T;
/// Send flag: report the result to `saMsgMessageDeliveredCallback`.
pub const SA_MSG_MESSAGE_DELIVERED_ACK: u32 = 1;
/// Creation flag: keep the queue until it is unlinked.
pub const SA_MSG_QUEUE_PERSISTENT: u32 = 1;
/// The highest priority.
pub const SA_MSG_MESSAGE_HIGHEST_PRIORITY: u8 = 0;
/// The lowest priority.
pub const SA_MSG_MESSAGE_LOWEST_PRIORITY: u8 = 3;
/// Open flag: create the queue if it does not exist.
pub const SA_MSG_QUEUE_CREATE: u32 = 1;
/// Open flag: announce messages to `saMsgMessageReceivedCallback`.
pub const SA_MSG_QUEUE_RECEIVE_CALLBACK: u32 = 2;
/// Open flag: discard the queued messages.
pub const SA_MSG_QUEUE_EMPTY: u32 = 4;

/// The attributes of a queue.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct SaMsgQueueCreationAttributesT {
    /// 0 or `SA_MSG_QUEUE_PERSISTENT`.
    pub creationFlags: SaMsgQueueCreationFlagsT,
    /// Capacity in bytes of each priority area, the part of the queue for messages of one priority.
    pub size: [SaSizeT; 4],
    /// How long a queue that is not persistent outlives its close.
    pub retentionTime: SaTimeT,
}

/// The usage of one priority area.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct SaMsgQueueUsageT {
    /// Capacity in bytes.
    pub queueSize: SaSizeT,
    /// Bytes in use.
    pub queueUsed: SaSizeT,
    /// Number of queued messages.
    pub numberOfMessages: SaUint32T,
}

/// The status of a queue.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct SaMsgQueueStatusT {
    /// Its creation flags.
    pub creationFlags: SaMsgQueueCreationFlagsT,
    /// Its retention time.
    pub retentionTime: SaTimeT,
    /// Wall-clock time of the last close; 0 while it is open.
    pub closeTime: SaTimeT,
    /// Usage by priority.
    pub saMsgQueueUsage: [SaMsgQueueUsageT; 4],
}

/// Which members of a group receive a message.
#[repr(C)]
#[derive(Clone, Copy)]
pub enum SaMsgQueueGroupPolicyT {
    /// Each in turn.
    SA_MSG_QUEUE_GROUP_ROUND_ROBIN = 1,
    /// Each in turn, preferring those open on the sender's node.
    SA_MSG_QUEUE_GROUP_LOCAL_ROUND_ROBIN = 2,
    /// The one with the most free space, preferring those open on the sender's node.
    SA_MSG_QUEUE_GROUP_LOCAL_BEST_QUEUE = 3,
    /// All members.
    SA_MSG_QUEUE_GROUP_BROADCAST = 4,
}

/// What happened to a member of a group.
#[repr(C)]
#[derive(Clone, Copy)]
pub enum SaMsgQueueGroupChangesT {
    /// It is still a member.
    SA_MSG_QUEUE_GROUP_NO_CHANGE = 1,
    /// It was inserted.
    SA_MSG_QUEUE_GROUP_ADDED = 2,
    /// It was removed.
    SA_MSG_QUEUE_GROUP_REMOVED = 3,
    /// Its state changed; never reported.
    SA_MSG_QUEUE_GROUP_STATE_CHANGED = 4,
}

/// A member of a group.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct SaMsgQueueGroupMemberT {
    /// The queue's name.
    pub queueName: SaNameT,
}

/// One entry of a group notification.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct SaMsgQueueGroupNotificationT {
    /// The member.
    pub member: SaMsgQueueGroupMemberT,
    /// What happened to it.
    pub change: SaMsgQueueGroupChangesT,
}

/// A group notification.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct SaMsgQueueGroupNotificationBufferT {
    /// Number of entries.
    pub numberOfItems: SaUint32T,
    /// The entries.
    pub notification: *mut SaMsgQueueGroupNotificationT,
    /// The group's policy.
    pub queueGroupPolicy: SaMsgQueueGroupPolicyT,
}

/// A message, or the buffer for one.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct SaMsgMessageT {
    /// Defined by the application.
    pub r#type: SaUint32T,
    /// Defined by the application.
    pub version: SaUint32T,
    /// Size of `data`, in bytes.
    pub size: SaSizeT,
    /// The sender's name; may be NULL.
    pub senderName: *mut SaNameT,
    /// The payload.
    pub data: *mut c_void,
    /// From 0 (highest) to 3.
    pub priority: SaUint8T,
}

/// Capacity states, from version B.03 of the specification. They belong to the notification service, which is
/// not provided.
#[repr(C)]
#[derive(Clone, Copy)]
pub enum SaMsgMessageCapacityStatusT {
    /// A queue is full.
    SA_MSG_QUEUE_CAPACITY_REACHED = 1,
    /// A queue has free space again.
    SA_MSG_QUEUE_CAPACITY_AVAILABLE = 2,
    /// All queues of a group are full.
    SA_MSG_QUEUE_GROUP_CAPACITY_REACHED = 3,
    /// A group has free space again.
    SA_MSG_QUEUE_GROUP_CAPACITY_AVAILABLE = 4,
}

/// The capacity thresholds of a queue, by priority (B.03).
#[repr(C)]
#[derive(Clone, Copy)]
pub struct SaMsgQueueThresholdsT {
    /// Usage at which an area counts as full.
    pub capacityReached: [SaSizeT; 4],
    /// Usage at which an area counts as available again.
    pub capacityAvailable: [SaSizeT; 4],
}

/// State ids for the notification service (B.03).
#[repr(C)]
#[derive(Clone, Copy)]
pub enum SaMsgStateT {
    /// The capacity state of a destination.
    SA_MSG_DEST_CAPACITY_STATUS = 1,
}

/// A limit of the service (B.03).
#[repr(C)]
#[derive(Clone, Copy)]
pub enum SaMsgLimitIdT {
    /// Bytes in a priority area.
    SA_MSG_MAX_PRIORITY_AREA_SIZE_ID = 1,
    /// Bytes in a queue.
    SA_MSG_MAX_QUEUE_SIZE_ID = 2,
    /// Queues in the cluster.
    SA_MSG_MAX_NUM_QUEUES_ID = 3,
    /// Groups in the cluster.
    SA_MSG_MAX_NUM_QUEUE_GROUPS_ID = 4,
    /// Members of a group.
    SA_MSG_MAX_NUM_QUEUES_PER_GROUP_ID = 5,
    /// Bytes in a message.
    SA_MSG_MAX_MESSAGE_SIZE_ID = 6,
    /// Bytes in a reply.
    SA_MSG_MAX_REPLY_SIZE_ID = 7,
}

/// Reports the result of `saMsgQueueOpenAsync`.
pub type SaMsgQueueOpenCallbackT =
    Option<unsafe extern "C-unwind" fn(invocation: SaInvocationT, queueHandle: SaMsgQueueHandleT, error: SaAisErrorT)>;

/// Reports the members of a group. The pointers are valid until the callback returns.
pub type SaMsgQueueGroupTrackCallbackT = Option<
    unsafe extern "C-unwind" fn(
        queueGroupName: *const SaNameT,
        notificationBuffer: *const SaMsgQueueGroupNotificationBufferT,
        numberOfMembers: SaUint32T,
        error: SaAisErrorT,
    ),
>;

/// Reports the result of `saMsgMessageSendAsync` or `saMsgMessageReplyAsync`.
pub type SaMsgMessageDeliveredCallbackT =
    Option<unsafe extern "C-unwind" fn(invocation: SaInvocationT, error: SaAisErrorT)>;

/// Announces a message. Fetch it with `saMsgMessageGet`.
pub type SaMsgMessageReceivedCallbackT = Option<unsafe extern "C-unwind" fn(queueHandle: SaMsgQueueHandleT)>;

/// The callbacks of a handle. Each may be NULL.
#[repr(C)]
#[derive(Clone, Copy, Default)]
pub struct SaMsgCallbacksT {
    /// An asynchronous open has completed.
    pub saMsgQueueOpenCallback: SaMsgQueueOpenCallbackT,
    /// A group's members were requested or have changed.
    pub saMsgQueueGroupTrackCallback: SaMsgQueueGroupTrackCallbackT,
    /// An asynchronous send has completed.
    pub saMsgMessageDeliveredCallback: SaMsgMessageDeliveredCallbackT,
    /// A message has arrived.
    pub saMsgMessageReceivedCallback: SaMsgMessageReceivedCallbackT,
}

// SAFETY: a `repr(C)` enum with small values.
unsafe impl evensong_types::CEnum for SaMsgQueueGroupPolicyT {}
// SAFETY: a `repr(C)` enum with small values.
unsafe impl evensong_types::CEnum for SaMsgLimitIdT {}
