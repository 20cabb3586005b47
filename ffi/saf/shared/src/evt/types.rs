//! Types and constants of `saEvt.h`.

use std::mem::MaybeUninit;

use evensong_types::saais::*;

/// A connection to the event service.
pub type SaEvtHandleT = SaUint64T;
/// An allocated or delivered event.
pub type SaEvtEventHandleT = SaUint64T;
/// An open channel.
pub type SaEvtChannelHandleT = SaUint64T;
/// Identifies a subscription of an open channel; chosen by the subscriber.
pub type SaEvtSubscriptionIdT = SaUint32T;
/// Flags for opening a channel.
pub type SaEvtChannelOpenFlagsT = SaUint8T;
/// A priority from 0 (highest) to 3.
pub type SaEvtEventPriorityT = SaUint8T;
/// The cluster-wide id of a published event.
pub type SaEvtEventIdT = SaUint64T;
/// Open flag: allow publishing.
pub const SA_EVT_CHANNEL_PUBLISHER: u8 = 1;
/// Open flag: allow subscribing.
pub const SA_EVT_CHANNEL_SUBSCRIBER: u8 = 2;
/// Open flag: create the channel if it does not exist.
pub const SA_EVT_CHANNEL_CREATE: u8 = 4;
/// The highest priority.
pub const SA_EVT_HIGHEST_PRIORITY: u8 = 0;
/// The lowest priority, and the default.
pub const SA_EVT_LOWEST_PRIORITY: u8 = 3;
/// The id of an event that has not been published.
pub const SA_EVT_EVENTID_NONE: u64 = 0;
/// The id of the event that tells a subscriber that events were dropped.
pub const SA_EVT_EVENTID_LOST: u64 = 1;
/// Maximum size of an event's data, in bytes.
pub const SA_EVT_DATA_MAX_LEN: u64 = 65536;

/// A pattern, or the operand of a filter.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct SaEvtEventPatternT {
    /// Size of the buffer, when it receives a pattern.
    pub allocatedSize: SaSizeT,
    /// Length in bytes.
    pub patternSize: SaSizeT,
    /// The bytes.
    pub pattern: *mut SaUint8T,
}

/// The patterns of an event.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct SaEvtEventPatternArrayT {
    /// Capacity of the array, when it receives patterns.
    pub allocatedNumber: SaSizeT,
    /// Number of patterns.
    pub patternsNumber: SaSizeT,
    /// The array.
    pub patterns: *mut SaEvtEventPatternT,
}

/// How a filter is compared with a pattern.
#[repr(C)]
#[derive(Clone, Copy)]
pub enum SaEvtEventFilterTypeT {
    /// The pattern starts with the filter.
    SA_EVT_PREFIX_FILTER = 1,
    /// The pattern ends with the filter.
    SA_EVT_SUFFIX_FILTER = 2,
    /// The pattern equals the filter.
    SA_EVT_EXACT_FILTER = 3,
    /// Any pattern matches.
    SA_EVT_PASS_ALL_FILTER = 4,
}

/// A condition on one pattern.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct SaEvtEventFilterT {
    /// The comparison.
    pub filterType: MaybeUninit<SaEvtEventFilterTypeT>,
    /// Its operand.
    pub filter: SaEvtEventPatternT,
}

/// The filters of a subscription. The first applies to an event's first pattern, and so on.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct SaEvtEventFilterArrayT {
    /// Number of filters.
    pub filtersNumber: SaSizeT,
    /// The array.
    pub filters: *mut SaEvtEventFilterT,
}

/// Delivers an event. Release it with `saEvtEventFree`.
pub type SaEvtEventDeliverCallbackT = Option<
    unsafe extern "C-unwind" fn(
        subscriptionId: SaEvtSubscriptionIdT,
        eventHandle: SaEvtEventHandleT,
        eventDataSize: SaSizeT,
    ),
>;

/// Reports the result of `saEvtChannelOpenAsync`.
pub type SaEvtChannelOpenCallbackT = Option<
    unsafe extern "C-unwind" fn(invocation: SaInvocationT, channelHandle: SaEvtChannelHandleT, error: SaAisErrorT),
>;

/// The callbacks of a handle. Each may be NULL.
#[repr(C)]
#[derive(Clone, Copy, Default)]
pub struct SaEvtCallbacksT {
    /// An asynchronous open has completed.
    pub saEvtChannelOpenCallback: SaEvtChannelOpenCallbackT,
    /// An event has arrived.
    pub saEvtEventDeliverCallback: SaEvtEventDeliverCallbackT,
}

// SAFETY: a `repr(C)` enum with small values.
unsafe impl evensong_types::CEnum for SaEvtEventFilterTypeT {}
