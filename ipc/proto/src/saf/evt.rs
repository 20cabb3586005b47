//! Operations of the event service, and the encoding of an event.
//!
//! An event is encoded once by its publisher, in little-endian order, and read in place from then on.

use std::ffi::CStr;

use super::{Blob, NAME_MAX};
use crate::{coded, coded_struct};

/// The maximum size of an event's data, in bytes.
pub const DATA_MAX: usize = 64 * 1024;
/// The maximum size of an event's patterns or a subscription's filters, including a 4-byte length for each.
pub const PATTERNS_MAX: usize = 64 * 1024;
/// The lowest priority; 0 is the highest.
pub const LOWEST_PRIORITY: u8 = 3;
/// `SA_EVT_EVENTID_LOST`: the id of the event that tells a subscriber of lost events.
pub const LOST_ID: u64 = 1;
/// The pattern of the event with `LOST_ID`.
pub const LOST_PATTERN: &[u8] = b"SA_EVT_LOST_EVENT_PATTERN";

/// Values of `SaEvtEventFilterTypeT`.
pub const PREFIX: u32 = 1;
pub const SUFFIX: u32 = 2;
pub const EXACT: u32 = 3;
pub const PASS_ALL: u32 = 4;

coded_struct! {
    /// `SaEvtEventFilterT`.
    pub struct Filter { pub kind: u32, pub pattern: Blob }
}

/// A filter or pattern up to its first NUL. openais also ignores the rest.
#[inline]
pub fn text(bytes: &[u8]) -> &[u8] {
    CStr::from_bytes_until_nul(bytes).map_or(bytes, CStr::to_bytes)
}

/// Matches each filter against the pattern at the same index; both must be trimmed with [`text`]. As in openais,
/// surplus filters or patterns are ignored.
#[inline]
pub fn matches<'a>(filters: &[Filter], patterns: impl Iterator<Item = &'a [u8]>) -> bool {
    filters.iter().zip(patterns).all(|(filter, pattern)| match filter.kind {
        PREFIX => pattern.starts_with(&filter.pattern),
        SUFFIX => pattern.ends_with(&filter.pattern),
        EXACT => *pattern == *filter.pattern,
        _ => true,
    })
}

impl Filter {
    /// This filter with its pattern cut at the first NUL, as [`matches()`] requires.
    pub fn trimmed(&self) -> Filter {
        Filter { kind: self.kind, pattern: text(&self.pattern).into() }
    }
}

coded! {
    /// An operation.
    pub enum Op {
        1 => Open { handle: u64, name: Blob, publish: bool, subscribe: bool, create: bool },
        2 => Subscribe { handle: u64, subscription: u32, filters: Vec<Filter> },
        3 => Unsubscribe { handle: u64, subscription: u32 },
        /// Publishes an [`EventRef`] and retains it for its retention time.
        4 => Publish { handle: u64, event: Blob },
        5 => ClearRetention { handle: u64, event: u64 },
    }
}

/// Appends a byte string with its length.
#[inline]
pub fn push_item(out: &mut Vec<u8>, item: &[u8]) {
    out.extend_from_slice(&(item.len() as u32).to_le_bytes());
    out.extend_from_slice(item);
}

/// The byte strings that [`push_item`] appended. Ends at the first incomplete one.
#[inline]
pub fn items(mut bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || item(&mut bytes))
}

#[inline]
fn item<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let len = u32::from_le_bytes(array(bytes)?);
    let (item, rest) = bytes.split_at_checked(len as usize)?;
    *bytes = rest;
    Some(item)
}

#[inline]
fn array<const N: usize>(bytes: &mut &[u8]) -> Option<[u8; N]> {
    let (array, rest) = bytes.split_first_chunk()?;
    *bytes = rest;
    Some(*array)
}

/// An event.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct EventRef<'a> {
    pub id: u64,
    pub time: i64,
    pub retention: u64,
    pub priority: u8,
    pub publisher: &'a [u8],
    /// See [`push_item`] and [`items`].
    pub patterns: &'a [u8],
    /// Comes last, without a length.
    pub data: &'a [u8],
}

impl<'a> EventRef<'a> {
    /// The number of bytes that [`EventRef::encode`] appends.
    #[inline]
    pub fn encoded_size(&self) -> usize {
        let fixed = 3 * size_of::<u64>() + size_of::<u8>() + 2 * size_of::<u32>();
        fixed + self.publisher.len() + self.patterns.len() + self.data.len()
    }

    /// Appends the event.
    #[inline]
    pub fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.id.to_le_bytes());
        out.extend_from_slice(&self.time.to_le_bytes());
        out.extend_from_slice(&self.retention.to_le_bytes());
        out.push(self.priority);
        push_item(out, self.publisher);
        push_item(out, self.patterns);
        out.extend_from_slice(self.data);
    }

    /// `None` if the event is malformed or exceeds a limit.
    #[inline]
    pub fn parse(mut bytes: &'a [u8]) -> Option<EventRef<'a>> {
        let bytes = &mut bytes;
        Some(EventRef {
            id: u64::from_le_bytes(array(bytes)?),
            time: i64::from_le_bytes(array(bytes)?),
            retention: u64::from_le_bytes(array(bytes)?),
            priority: array(bytes).map(u8::from_le_bytes).filter(|priority| *priority <= LOWEST_PRIORITY)?,
            publisher: item(bytes).filter(|name| name.len() <= NAME_MAX)?,
            patterns: item(bytes).filter(|patterns| patterns.len() <= PATTERNS_MAX)?,
            data: Some(*bytes).filter(|data| data.len() <= DATA_MAX)?,
        })
    }
}

/// An event for one open channel.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Delivery<'a> {
    pub handle: u64,
    pub subscription: u32,
    /// See [`EventRef::parse`].
    pub event: &'a [u8],
}

impl<'a> Delivery<'a> {
    /// The size of its record in bytes.
    #[inline]
    pub fn size(&self) -> usize {
        // The handle (8 bytes), the subscription (4) and the event's length (4) precede the event.
        16 + self.event.len()
    }

    /// Appends its record.
    #[inline]
    pub fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.handle.to_le_bytes());
        out.extend_from_slice(&self.subscription.to_le_bytes());
        push_item(out, self.event);
    }

    /// Reads consecutive records.
    #[inline]
    pub fn parse_all(mut records: &'a [u8]) -> impl Iterator<Item = Delivery<'a>> {
        std::iter::from_fn(move || {
            Some(Delivery {
                handle: u64::from_le_bytes(array(&mut records)?),
                subscription: u32::from_le_bytes(array(&mut records)?),
                event: item(&mut records)?,
            })
        })
    }
}
