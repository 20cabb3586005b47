//! A session: the object behind the handle of an `sa*Initialize` call. It holds the connections to the daemon and the
//! pending asynchronous calls, and dispatches events.
//!
//! A session has one main connection, which carries its events. A call that may block for long uses an additional side
//! connection, so that other threads can still use the main one.

use std::any::{Any, TypeId};
use std::cell::Cell;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::Arc;
use std::thread::LocalKey;

use evensong_connection::{lock_with_timeout, Connection, Mode};
use evensong_proto::coded::Coded;
use evensong_proto::saf::{Answer, Event, Op, Request};
use evensong_proto::Status;
use evensong_runtime::arguments::status;
use evensong_runtime::dispatch::{FinalizedStatus, LoopState, Source};
use evensong_runtime::{DispatchSlots, Handles};
use evensong_types::saais::*;
use parking_lot::Mutex;

use crate::arguments::{ensure, mode};
use crate::link::IpcConnection;
use crate::object::{self, Object};
use crate::table::{unique, Table};
use crate::Result;

/// The maximum number of idle side connections that are kept for reuse.
const IDLE_MAX: usize = 4;

static HANDLES: Handles<Session> = Handles::new();

thread_local! {
    static SLOTS: DispatchSlots<LoopState<Session>> = const { DispatchSlots::new() };
}

/// A closure that calls the client's callback and owns its arguments. The thread may exit inside the callback, so the
/// closure's frame must have no destructor (see `evensong_runtime::dispatch`).
pub(crate) type Callback = Box<Invoke>;
type Invoke = dyn Fn(&Session, &DispatchCall);
/// Handles the event that completes an asynchronous call.
pub(crate) type Completion = Box<dyn FnOnce(&Session, Event) -> Option<Callback> + Send>;
/// A callback that takes only the result.
pub(crate) type DoneCallback = unsafe extern "C-unwind" fn(SaInvocationT, SaAisErrorT);
/// Identifies an API, so that one service of `libais` rejects the handles of another.
pub type ApiId = fn() -> TypeId;

/// The dispatch call in which a [`Callback`] runs.
pub(crate) struct DispatchCall {
    pub mode: Mode,
    /// Set if another thread has taken the event, so that this call must wait for the next one.
    pub was_overtaken: Cell<bool>,
}

/// The part of a session that is specific to a service.
pub(crate) trait Api: Any + Send + Sync {
    /// Handles an event that completes no call.
    fn notify(&self, _event: Event) -> Option<Callback> {
        None
    }

    /// Releases the handles that depend on closed objects.
    fn release(&self, _is_closed: &dyn Fn(&Object) -> bool) {}
}

pub(crate) struct Session {
    pub api: Box<dyn Api>,
    main: IpcConnection,
    /// The daemon's id for the session, with which side connections attach to it.
    key: u64,
    /// The side connections that no call is using.
    idle: Mutex<Vec<IpcConnection>>,
    /// The asynchronous calls that have not completed, by the tag of their request.
    pending: Table<Completion>,
    /// Whether the session has sent a cluster-wide operation, so that the replicated state may refer to it.
    replicated: AtomicBool,
    /// Whether events were dropped for lack of memory, and no dispatch call has reported that yet.
    dropped_events: AtomicBool,
    finalized: AtomicBool,
}

impl Session {
    pub fn open(api: Box<dyn Api>) -> Result<u64> {
        let main = IpcConnection::connect()?;
        main.connection.expect_batches(Event::EventsPending.kind());
        let Some(Answer::Session { session: key }) = main.ask(&Request::Session)? else { return Err(Status::Library) };
        let (idle, replicated, dropped_events, finalized) = Default::default();
        HANDLES.insert(Session { api, main, key, idle, pending: Table::new(), replicated, dropped_events, finalized })
    }

    pub fn get(api: ApiId, handle: u64) -> Result<Arc<Session>> {
        HANDLES.get(handle).filter(|session| session.is(api)).ok_or(Status::BadHandle)
    }

    pub fn is(&self, api: ApiId) -> bool {
        <dyn Any>::type_id(&*self.api) == api()
    }

    pub fn state<A: Api>(&self) -> Result<&A> {
        <dyn Any>::downcast_ref(&*self.api).ok_or(Status::BadHandle)
    }

    pub fn ask(&self, request: &Request) -> Result<Option<Answer>> {
        self.ask_on(&self.main, request)
    }

    fn ask_on(&self, link: &IpcConnection, request: &Request) -> Result<Option<Answer>> {
        if matches!(request, Request::Call { .. } | Request::Submit { .. }) {
            self.replicated.store(true, Ordering::Relaxed);
        }
        link.ask(request).map_err(|error| if self.is_finalized() { Status::BadHandle } else { error })
    }

    /// Sends a request on a side connection if possible, which leaves the main one free for other threads.
    pub fn ask_on_side_connection(&self, request: &Request) -> Result<Option<Answer>> {
        let idle = lock_with_timeout(&self.idle).and_then(|mut idle| idle.pop());
        // Fall back to the main connection: the process may be out of descriptors, or have dropped its privileges.
        let Some(link) = idle.or_else(|| self.attach()) else { return self.ask(request) };
        let answer = self.ask_on(&link, request);
        if let Some(mut idle) =
            lock_with_timeout(&self.idle).filter(|idle| idle.len() < IDLE_MAX && !link.connection.is_disconnected())
        {
            idle.push(link);
        }
        answer
    }

    fn attach(&self) -> Option<IpcConnection> {
        // Check that the main connection is still alive, because a restarted daemon could have given the key to another
        // session.
        let link = IpcConnection::connect().ok().filter(|_| self.main.connection.check_alive())?;
        link.ask(&Request::Attach { session: self.key }).is_ok().then_some(link)
    }

    /// Records the result of preparing events inside a [`Callback`], so that the dispatch call reports a lack of memory.
    /// A lost connection needs no record, because the dispatch loop detects it.
    pub fn note_delivery(&self, result: Status) {
        if result == Status::NoMemory {
            self.dropped_events.store(true, Ordering::Relaxed);
        }
    }

    /// Runs an operation and waits for its result.
    pub fn call(&self, op: impl Into<Op>) -> Result<Option<Answer>> {
        self.ask(&Request::Call { op: op.into() })
    }

    /// Calls an operation whose reply carries only a status.
    pub fn run(&self, op: impl Into<Op>) -> Result {
        self.call(op).map(drop)
    }

    /// Like `call`, but uses a side connection if `may_wait` says that the operation may wait for another client.
    pub fn call_waiting(&self, op: Op, may_wait: bool) -> Result<Option<Answer>> {
        if may_wait {
            self.ask_on_side_connection(&Request::Call { op })
        } else {
            self.call(op)
        }
    }

    /// Starts an asynchronous request. It carries a new tag, and `completion` runs when an event with that tag arrives.
    pub fn start(&self, request: impl FnOnce(u64) -> Request, completion: Completion) -> Result {
        let tag = self.pending.insert(unique(), completion)?;
        self.ask(&request(tag)).map(drop).inspect_err(|_| self.pending.discard(tag))
    }

    /// Starts an operation without waiting for its result, which goes to `completion`.
    pub fn submit(&self, op: Op, completion: Completion) -> Result {
        self.start(|tag| Request::Submit { tag: Some(tag), op }, completion)
    }

    /// Submits an operation whose result goes to `callback`.
    pub fn submit_for(&self, op: Op, callback: Option<DoneCallback>, invocation: SaInvocationT) -> Result {
        let callback = callback.ok_or(Status::Init)?;
        let completion: Completion = Box::new(move |_, event| {
            let error = outcome(&event);
            // SAFETY: the client supplied the callback.
            Some(Box::new(move |_, _| unsafe { callback(invocation, error) }))
        });
        self.submit(op, completion)
    }
}

/// The result of a submitted operation.
pub(crate) fn outcome(event: &Event) -> SaAisErrorT {
    SaAisErrorT::from_status(status_of(event))
}

pub(crate) fn status_of(event: &Event) -> Status {
    let status = if let Event::Done { status, .. } = event { Status::from_code(*status) } else { None };
    status.unwrap_or(Status::Library)
}

impl Source for Session {
    type Event<'a> = Event;
    type Call = *const Invoke;
    type Held = Callback;

    fn handles() -> &'static Handles<Session> {
        &HANDLES
    }

    fn slots() -> &'static LocalKey<DispatchSlots<LoopState<Session>>> {
        &SLOTS
    }

    fn connection(&self) -> &Connection {
        &self.main.connection
    }

    fn is_finalized(&self) -> bool {
        self.finalized.load(Ordering::Acquire)
    }

    fn call_for(&self, event: Event, held: &mut Option<Callback>) -> Option<Self::Call> {
        *held = match event {
            Event::Done { tag, .. } | Event::View { tag: Some(tag), .. } => {
                self.pending.remove(tag).ok().and_then(|completion| completion(self, event))
            }
            event => self.api.notify(event),
        };
        held.as_deref().map(std::ptr::from_ref)
    }
}

/// Fails unless the handle is a session of this service.
pub fn check(api: ApiId, handle: u64) -> Result {
    Session::get(api, handle).map(drop)
}

pub fn selection_object(api: ApiId, handle: u64) -> Result<SaSelectionObjectT> {
    Ok(Session::get(api, handle)?.connection().fd() as u64)
}

pub fn dispatch(api: ApiId, handle: u64, flags: u32) -> SaAisErrorT {
    let Some(mode) = mode(flags) else { return SaAisErrorT::SA_AIS_ERR_INVALID_PARAM };
    let call = DispatchCall { mode, was_overtaken: Cell::new(false) };
    // SAFETY: the dispatch loop keeps the closure that `callback` points to alive until that closure has returned.
    let invoke = |session: &Session, callback: *const Invoke| unsafe { (*callback)(session, &call) };
    // A blocking call proceeds one event at a time, because it must return if events were dropped.
    let step = if mode == Mode::Blocking { Mode::One } else { mode };
    let mut result = status(|| check(api, handle));
    while result == Status::Ok {
        result = evensong_runtime::dispatch::dispatch(handle, step, FinalizedStatus::always(Status::Ok), invoke);
        let take_dropped =
            || ensure(!Session::get(api, handle)?.dropped_events.swap(false, Ordering::Relaxed), Status::NoMemory);
        match status(take_dropped) {
            // The handle was finalized during this call, which then succeeds.
            Status::BadHandle => return SaAisErrorT::SA_AIS_OK,
            Status::Ok if mode == Mode::Blocking || call.was_overtaken.take() => {}
            Status::Ok => break,
            error => result = error,
        }
    }
    SaAisErrorT::from_status(result)
}

pub fn finalize(api: ApiId, handle: u64) -> Result {
    check(api, handle)?;
    let session = HANDLES.remove(handle).ok_or(Status::BadHandle)?;
    session.finalized.store(true, Ordering::Release);
    object::release_all(&session);
    if session.replicated.load(Ordering::Relaxed) {
        // Release the session's cluster-wide state before returning. If this fails, the daemon releases it later, when
        // it sees the disconnect.
        let _ = session.run(Op::Finalize);
    }
    evensong_runtime::dispatch::close(session);
    Ok(())
}
