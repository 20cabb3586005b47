//! The client side of the SA Forum event service: channels and subscriptions.

pub mod event;
mod inbox;
mod publisher;
pub mod types;

use std::any::TypeId;

use evensong_connection::Mode;
use evensong_proto::saf::evt::{Filter, Op, PATTERNS_MAX};
use evensong_proto::saf::{self, Answer, Event, Kind, Request};
use evensong_proto::{fallible, Status};
use evensong_runtime::catch_panics;
use evensong_runtime::dispatch::Source;
use evensong_types::saais::*;
use parking_lot::Mutex;

use crate::arguments::{array, ensure, negotiate};
use crate::object::Object;
use crate::session::{Api, ApiId, Callback, DispatchCall, Session};
use crate::{time, Result};
use inbox::Inbox;
use publisher::Publisher;
use types::*;

pub const API: ApiId = TypeId::of::<Events>;

/// Event ids up to this one are reserved by the specification.
const RESERVED_IDS: u64 = 1000;

#[derive(Default)]
struct Events {
    callbacks: SaEvtCallbacksT,
    publisher: Publisher,
    inbox: Mutex<Inbox>,
}

impl Api for Events {
    fn notify(&self, event: Event) -> Option<Callback> {
        matches!(event, Event::EventsPending).then(|| Box::new(deliver) as Callback)
    }

    fn release(&self, is_closed: &dyn Fn(&Object) -> bool) {
        // A signal handler that finalizes the session may have interrupted the thread that holds the lock. Waiting
        // without a timeout would then deadlock.
        if let Some(mut inbox) = evensong_connection::lock_with_timeout(&self.inbox) {
            inbox.release(is_closed);
        }
        event::release(is_closed);
    }
}

/// Runs the callback for the events of the current batch, or else of a new one. A callback may dispatch too, and that
/// call continues with the same batch.
fn deliver(session: &Session, call: &DispatchCall) {
    let Ok(state) = session.state::<Events>() else { return };
    let is_single = call.mode == Mode::One;
    loop {
        let (mut next, mut is_last) = (None, true);
        // A batch ends only under the inbox's lock, so each announcement of the daemon causes exactly one fetch.
        catch_panics(|| {
            let mut inbox = state.inbox.lock();
            if inbox.is_empty() {
                if !session.connection().is_batch_pending() {
                    call.was_overtaken.set(is_single);
                    return Status::Ok;
                }
                match fetch(session, state, if is_single { 1 } else { u32::MAX }) {
                    Ok(records) => inbox.refill(records),
                    Err(error) => session.note_delivery(error),
                }
            }
            (next, is_last) = (inbox.pop(), inbox.is_empty());
            if is_last {
                session.connection().set_batch_pending(false);
            }
            Status::Ok
        });
        match (next, state.callbacks.saEvtEventDeliverCallback) {
            // SAFETY: the client supplied the callback.
            (Some(Ok((subscription, event, size))), Some(callback)) => unsafe { callback(subscription, event, size) },
            (Some(Err(error)), _) => session.note_delivery(error),
            _ => {}
        }
        if is_last || is_single {
            return;
        }
    }
}

/// Fetches up to `count` encoded events.
fn fetch(session: &Session, state: &Events, count: u32) -> Result<Vec<u8>> {
    let request = Request::TakeEvents { count };
    // A publishing session fetches on a side connection (see `session.rs`). On the main one, the request would queue
    // behind the events that the session is publishing.
    let answer =
        if state.publisher.is_active() { session.ask_on_side_connection(&request) } else { session.ask(&request) };
    let Some(Answer::Events { records }) = answer? else {
        return Err(Status::Library);
    };
    Ok(records.0)
}

pub fn initialize(callbacks: Option<&SaEvtCallbacksT>, version: Option<&mut SaVersionT>) -> Result<u64> {
    negotiate(version, (b'B', 1, 1))?;
    Session::open(Box::new(Events { callbacks: callbacks.copied().unwrap_or_default(), ..Events::default() }))
}

pub fn open(session: u64, name: &[u8], flags: u8, timeout: SaTimeT, invocation: Option<SaInvocationT>) -> Result<u64> {
    let known = SA_EVT_CHANNEL_PUBLISHER | SA_EVT_CHANNEL_SUBSCRIBER | SA_EVT_CHANNEL_CREATE;
    let channel = Object::new(API, session, flags.into(), known.into())?;
    time::nonzero_timeout(timeout)?;
    let op = Op::Open {
        handle: channel.handle,
        name: name.into(),
        publish: channel.has(SA_EVT_CHANNEL_PUBLISHER),
        subscribe: channel.has(SA_EVT_CHANNEL_SUBSCRIBER),
        create: channel.has(SA_EVT_CHANNEL_CREATE),
    };
    channel.open(op.into(), invocation, channel.session.state::<Events>()?.callbacks.saEvtChannelOpenCallback)
}

pub fn unlink(session: u64, name: &[u8]) -> Result {
    Session::get(API, session)?.run(saf::Op::Unlink { kind: Kind::Channel, name: name.into() })
}

/// Returns the bytes of a pattern, and subtracts its encoded size from `remaining`. Fails with `SA_AIS_ERR_TOO_BIG` if
/// `remaining` is too small.
unsafe fn pattern<'a>(pattern: &SaEvtEventPatternT, remaining: &mut usize) -> Result<&'a [u8]> {
    // SAFETY: the client passes NULL or a valid pointer.
    let bytes = unsafe { array(pattern.pattern, pattern.patternSize) }?;
    *remaining = remaining.checked_sub(size_of::<u32>() + bytes.len()).ok_or(Status::TooBig)?;
    Ok(bytes)
}

pub unsafe fn subscribe(handle: u64, given: &SaEvtEventFilterArrayT, subscription: u32) -> Result {
    let channel = Object::get(API, handle)?;
    let state = channel.session.state::<Events>()?;
    ensure(state.callbacks.saEvtEventDeliverCallback.is_some(), Status::Init)?;
    let (mut filters, mut remaining) = (Vec::new(), PATTERNS_MAX);
    // SAFETY: the client passes a valid array, and has initialized the type of each filter.
    unsafe {
        for filter in array(given.filters, given.filtersNumber)? {
            let kind = evensong_types::number(filter.filterType);
            let pattern = saf::Blob::try_copy(pattern(&filter.filter, &mut remaining)?)?;
            fallible::push(&mut filters, Filter { kind, pattern })?;
        }
    }
    // Record the subscription first, because another thread may dispatch a retained event before the request returns.
    state.inbox.lock().subscribe(&channel, subscription, &filters)?;
    let result = channel.session.run(Op::Subscribe { handle, subscription, filters });
    result.inspect_err(|_| state.inbox.lock().unsubscribe(handle, subscription))
}

pub fn unsubscribe(handle: u64, subscription: u32) -> Result {
    let session = Object::get(API, handle)?.session;
    session.run(Op::Unsubscribe { handle, subscription })?;
    session.state::<Events>()?.inbox.lock().unsubscribe(handle, subscription);
    Ok(())
}

pub fn clear_retention(handle: u64, event: SaEvtEventIdT) -> Result {
    ensure(event > RESERVED_IDS, Status::InvalidParam)?;
    Object::get(API, handle)?.session.run(Op::ClearRetention { handle, event })
}
