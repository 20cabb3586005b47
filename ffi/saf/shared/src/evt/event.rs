//! The events behind `SaEvtEventHandleT` handles, both allocated and delivered. Each is stored in its wire encoding.

use std::ffi::c_void;
use std::ops::Range;
use std::sync::Arc;

use evensong_proto::saf::evt::{items, push_item, EventRef, PATTERNS_MAX};
use evensong_proto::{fallible, Status};
use evensong_runtime::arguments::store;
use evensong_runtime::heap;
use evensong_types::saais::*;

use super::types::*;
use super::{Events, API};
use crate::arguments::{self, array, bytes, c_name, ensure, name};
use crate::object::Object;
use crate::table::{unique, Table};
use crate::{time, Result, Rules};

const SA_TIME_UNKNOWN: SaTimeT = SaTimeT::MIN;

static EVENTS: Table<Event> = Table::new();

/// The encoded event, as a range of a buffer. Events that were fetched together share one buffer, which saves a copy of
/// each.
type Encoded = (Arc<Vec<u8>>, Range<usize>);

#[derive(Clone)]
struct Event {
    channel: Object,
    encoded: Encoded,
    /// Whether the event came from the daemon. Otherwise the client allocated it for publishing.
    is_delivered: bool,
    /// Whether the client has made a call on this event that only openais of June 2005 accepts; see `data`.
    is_2005: bool,
}

impl Event {
    fn parse(&self) -> Result<EventRef<'_>> {
        let (buffer, range) = &self.encoded;
        EventRef::parse(&buffer[range.clone()]).ok_or(Status::Library)
    }
}

fn encode(event: &EventRef<'_>) -> Result<Encoded> {
    heap::may_grow()?;
    let mut encoded = fallible::with_capacity(event.encoded_size())?;
    event.encode(&mut encoded);
    let range = 0..encoded.len();
    Ok((Arc::new(encoded), range))
}

/// Creates the handle for an event that is about to be passed to the client's callback.
pub(super) fn delivered(channel: &Object, encoded: Encoded) -> Result<u64> {
    EVENTS.insert(unique(), Event { channel: channel.clone(), encoded, is_delivered: true, is_2005: false })
}

pub(super) fn release(is_closed: &dyn Fn(&Object) -> bool) {
    EVENTS.discard_if(|event| is_closed(&event.channel));
}

pub fn allocate(channel: u64) -> Result<u64> {
    let encoded = encode(&EventRef { time: SA_TIME_UNKNOWN, priority: SA_EVT_LOWEST_PRIORITY, ..EventRef::default() })?;
    EVENTS.insert(unique(), Event { channel: Object::get(API, channel)?, encoded, is_delivered: false, is_2005: false })
}

pub fn free(handle: u64) -> Result {
    EVENTS.remove(handle).map(drop)
}

pub unsafe fn set_attributes(
    handle: u64,
    patterns: Option<&SaEvtEventPatternArrayT>,
    priority: u8,
    retention: SaTimeT,
    publisher: *const SaNameT,
) -> Result {
    ensure(priority <= SA_EVT_LOWEST_PRIORITY, Status::InvalidParam)?;
    EVENTS.with(handle, |event| {
        ensure(!event.is_delivered, Status::Access)?;
        let (mut encoded, mut remaining) = (Vec::new(), PATTERNS_MAX);
        let mut changed = EventRef { priority, retention: time::duration(retention)?, ..event.parse()? };
        // SAFETY: the client passes NULL or valid pointers.
        unsafe {
            if let Some(patterns) = patterns {
                for pattern in array(patterns.patterns, patterns.patternsNumber)? {
                    let pattern = super::pattern(pattern, &mut remaining)?;
                    fallible::reserve(&mut encoded, size_of::<u32>() + pattern.len())?;
                    push_item(&mut encoded, pattern);
                }
                changed.patterns = &encoded;
            }
            if !publisher.is_null() {
                changed.publisher = name(publisher)?;
            }
        }
        event.encoded = encode(&changed)?;
        Ok(())
    })
}

pub unsafe fn attributes(
    handle: u64,
    patterns: Option<&mut SaEvtEventPatternArrayT>,
    priority: *mut u8,
    retention: *mut SaTimeT,
    publisher: *mut SaNameT,
    time: *mut SaTimeT,
    id: *mut u64,
) -> Result {
    EVENTS.with(handle, |event| {
        let event = event.parse()?;
        // SAFETY: the client passes NULL or valid pointers.
        unsafe {
            store(priority, event.priority);
            store(retention, event.retention as SaTimeT);
            store(publisher, c_name(event.publisher));
            store(time, event.time);
            store(id, event.id);
            match patterns {
                Some(out) if out.patterns.is_null() => allocate_patterns(event.patterns).map(|array| *out = array),
                Some(out) => copy_patterns(out, event.patterns),
                None => Ok(()),
            }
        }
    })
}

fn allocate_patterns(encoded: &[u8]) -> Result<SaEvtEventPatternArrayT> {
    let mut copies = fallible::with_capacity(items(encoded).count())?;
    let copied: Result = items(encoded).try_for_each(|bytes| {
        let size = bytes.len() as u64;
        copies.push(SaEvtEventPatternT {
            allocatedSize: size,
            patternSize: size,
            pattern: arguments::allocate(bytes)?,
        });
        Ok(())
    });
    let patterns = copied.and_then(|()| arguments::allocate(&copies)).inspect_err(|_| {
        // SAFETY: allocated above, and not handed out.
        copies.iter().for_each(|copy| unsafe { libc::free(copy.pattern.cast()) });
    })?;
    Ok(SaEvtEventPatternArrayT { allocatedNumber: copies.len() as u64, patternsNumber: copies.len() as u64, patterns })
}

unsafe fn copy_patterns(out: &mut SaEvtEventPatternArrayT, encoded: &[u8]) -> Result {
    out.patternsNumber = items(encoded).count() as u64;
    let mut result = ensure(out.patternsNumber <= out.allocatedNumber, Status::NoSpace);
    for (index, bytes) in (0..out.allocatedNumber).zip(items(encoded)) {
        // SAFETY: the client's array and buffers have the stated capacities.
        unsafe {
            let pattern = &mut *out.patterns.add(index as usize);
            pattern.patternSize = bytes.len() as u64;
            result = result.and(copy_prefix(pattern.pattern, pattern.allocatedSize, bytes));
        }
    }
    result
}

/// Copies as much as fits, and fails unless that is everything.
unsafe fn copy_prefix(buffer: *mut u8, capacity: u64, bytes: &[u8]) -> Result {
    let count = if buffer.is_null() { 0 } else { capacity.min(bytes.len() as u64) as usize };
    // SAFETY: the client's buffer has the stated capacity. If it is NULL, `count` is 0, which is allowed.
    unsafe { buffer.copy_from_nonoverlapping(bytes.as_ptr(), count) };
    ensure(count == bytes.len(), Status::NoSpace)
}

/// Copies the data of an event.
///
/// On an event that the client has allocated, this call succeeds with no data in openais of June 2005, but fails from
/// openais 0.70 on. The soname does not tell these releases apart, but a NULL `size` does, because only the release of
/// June 2005 accepts it. Once the client has passed a NULL `size` for an allocated event, all calls for that event
/// therefore succeed with no data, even those that pass a size.
pub unsafe fn data(handle: u64, buffer: *mut c_void, size: Option<&mut SaSizeT>, rules: Rules) -> Result {
    ensure(size.is_some() || rules == Rules::Lax, Status::InvalidParam)?;
    EVENTS.with(handle, |event| {
        event.is_2005 |= size.is_none() && !event.is_delivered;
        if event.is_2005 {
            if let Some(size) = size.filter(|_| !buffer.is_null()) {
                *size = 0;
            }
            return Ok(());
        }
        let size = size.ok_or(Status::InvalidParam)?;
        ensure(event.is_delivered, if buffer.is_null() { Status::NoSpace } else { Status::BadHandle })?;
        let data = event.parse()?.data;
        // SAFETY: the client's buffer.
        unsafe { copy_prefix(buffer.cast(), std::mem::replace(size, data.len() as u64), data) }
    })
}

pub unsafe fn publish(handle: u64, data: *const c_void, size: SaSizeT) -> Result<SaEvtEventIdT> {
    ensure(size <= SA_EVT_DATA_MAX_LEN, Status::TooBig)?;
    // SAFETY: the client's buffer. By the specification, NULL means no data whatever the size.
    let data = unsafe { bytes(data, if data.is_null() { 0 } else { size }) }?;
    let event = EVENTS.with(handle, |event| Ok(event.clone()))?;
    ensure(event.channel.has(SA_EVT_CHANNEL_PUBLISHER), Status::Access)?;
    event.channel.session.state::<Events>()?.publisher.publish(&event.channel, event.parse()?, data)
}
