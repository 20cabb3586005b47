//! The calls that a client has posted in its call slot, so that they need not wait behind its queued messages.
//!
//! A posted call has a place among those messages: behind all that were queued when the daemon first saw it. It is
//! normally executed there. If that takes too long, the call is *overdue*, and the server answers it ahead of the
//! messages (see `overtaking.rs`). A leave that is answered in this way keeps its place, and is executed later.

use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use evensong_proto::request::{self, kind, BadRequest};
use evensong_proto::{Payload, RecordHeader, Request, Service, POSTED_ARGUMENTS_MAX};
use evensong_shm::{CallSlot, Control};

use crate::ipc::fault::Fault;

/// How long a client's calls wait for a queue of messages before they are answered ahead of it. A program that is not
/// congested can therefore still rely on a call to follow its messages.
const ANSWER_AFTER: Duration = Duration::from_millis(100);
/// How long each call waits that can only be refused. It should rather succeed, but must return within a second.
const REFUSE_AFTER: Duration = Duration::from_millis(500);

/// How far a call's number may lie behind that of the previous posted call for it to count as interrupted. A greater
/// distance means that calls in the ring buffer have used up half of all numbers since.
const HANDLER_CALLS_MAX: u32 = 1024;

/// A posted call.
#[derive(Debug)]
pub struct Call {
    pub header: RecordHeader,
    /// `None` for a barrier, which only waits for its place.
    pub request: Option<Request>,
    /// Its place: the tail of the request ring buffer. It is atomic because it stands in for the shared tail.
    pub place: AtomicU32,
    /// When it was first found waiting.
    since: Option<Instant>,
}

impl Call {
    /// Whether the call fails if it cannot be executed in its place.
    pub fn needs_its_place(&self) -> bool {
        matches!(self.request, None | Some(Request::CpgJoin { .. }))
    }

    fn is_leave(&self) -> bool {
        self.header.kind == kind::CPG_LEAVE
    }
}

/// The posted calls of one client.
#[derive(Debug, Default)]
pub struct PostedCalls {
    /// A leave that has been answered but not executed. It precedes `waiting`.
    leave: Option<Call>,
    /// The call that the client is waiting for.
    waiting: Option<Call>,
    /// The number of the call that was last taken from the slot.
    taken: u32,
    /// Since when calls have been waiting, without any having reached its place.
    behind_since: Option<Instant>,
}

impl PostedCalls {
    /// The call whose place comes first.
    #[inline]
    pub fn first(&self) -> Option<&Call> {
        self.leave.as_ref().or(self.waiting.as_ref())
    }

    /// Whether a leave has yet to be executed.
    pub fn has_leave(&self) -> bool {
        self.leave.iter().chain(&self.waiting).any(Call::is_leave)
    }

    /// Whether the slot has a call that [`PostedCalls::take`] would take.
    #[inline]
    pub fn has_new(&self, control: Control<'_>) -> bool {
        self.waiting.is_none() && ![0, self.taken].contains(&CallSlot(control).number())
    }

    /// Takes a new call from the slot.
    #[inline]
    pub fn take(&mut self, control: Control<'_>, service: Service) -> Result<(), Fault> {
        if self.has_new(control) {
            self.take_new(control, service)?;
        }
        Ok(())
    }

    fn take_new(&mut self, control: Control<'_>, service: Service) -> Result<(), Fault> {
        let (number, mut arguments) = (CallSlot(control).number(), [0; POSTED_ARGUMENTS_MAX]);
        let Some(header) = CallSlot(control).read(number, &mut arguments).filter(|_| number != 0) else {
            return Ok(());
        };
        let previous = std::mem::replace(&mut self.taken, number);
        if previous != 0 && previous.wrapping_sub(number) <= HANDLER_CALLS_MAX {
            // A signal handler has interrupted this call with one of its own, and may have garbled it. It has failed.
            return Ok(());
        }
        let request = match arguments.get(..header.len as usize) {
            _ if header.kind == kind::BARRIER => None,
            Some(arguments) if request::is_postable(header.kind) && request::service(header.kind) == Some(service) => {
                Some(request::decode(&header, arguments, Payload::Caller { key: 0, len: 0 })?)
            }
            _ => return Err(BadRequest::Kind(header.kind).into()),
        };
        let place = AtomicU32::new(control.request_tail().load(Ordering::Acquire));
        self.waiting = Some(Call { header, request, place, since: None });
        Ok(())
    }

    /// Removes the first call, if there is one, because no message is left before it.
    #[inline]
    pub fn pop(&mut self) {
        if self.leave.take().is_none() {
            (self.waiting, self.behind_since) = (None, None);
        }
    }

    /// The call that the client is waiting for, if it is overdue.
    pub fn overdue(&mut self, now: Instant) -> Option<&Call> {
        let call = self.waiting.as_mut()?;
        let (since, patience) = match call.needs_its_place() {
            true => (&mut call.since, REFUSE_AFTER),
            false => (&mut self.behind_since, ANSWER_AFTER),
        };
        (now.saturating_duration_since(*since.get_or_insert(now)) >= patience).then_some(call)
    }

    /// Ends the wait of the overdue call, and returns its number. With `defer`, it is a leave that keeps its place.
    pub fn overtake(&mut self, defer: bool) -> Option<u32> {
        let call = self.waiting.take()?;
        let number = call.header.b;
        if defer {
            assert!(call.is_leave() && self.leave.is_none(), "only one leave can be deferred");
            self.leave = Some(call);
        }
        Some(number)
    }

    /// Whether a leave has been answered but not executed.
    pub fn has_deferred_leave(&self) -> bool {
        self.leave.is_some()
    }
}
