//! The SA Forum message service's calls for sending a message, receiving one, and replying to one.

use evensong_proto::saf::msg::{Message, Op};
use evensong_proto::saf::{Answer, Blob, Request, DATA_MAX};
use evensong_proto::Status;
use evensong_runtime::arguments::store;
use evensong_types::saais::*;

use super::types::*;
use super::{Messages, API};
use crate::arguments::{bytes, c_name, ensure, fill, input, name};
use crate::object::Object;
use crate::session::Session;
use crate::{time, Result};

/// The additional arguments of an asynchronous call; `None` for a synchronous one.
type Async = Option<(SaInvocationT, SaMsgAckFlagsT)>;

unsafe fn outgoing(message: *const SaMsgMessageT) -> Result<Message> {
    // SAFETY: the client passes NULL or a valid pointer.
    let SaMsgMessageT { r#type: kind, version, size, senderName, data, priority } = *unsafe { input(message) }?;
    ensure(size <= DATA_MAX as u64, Status::TooBig)?;
    // SAFETY: the client passes NULL or valid pointers.
    let (sender, data) = unsafe { (if senderName.is_null() { &[] } else { name(senderName)? }, bytes(data, size)?) };
    Ok(Message { kind, version, priority, time: time::now(), sender_name: sender.into(), data: Blob::try_copy(data)? })
}

/// The size of the client's buffer. It is unlimited if `data` is NULL, because the library then allocates one.
fn capacity(buffer: &SaMsgMessageT) -> u64 {
    if buffer.data.is_null() {
        u64::MAX
    } else {
        buffer.size
    }
}

/// Copies a received message to the client's buffer and its send time to `sent`, and returns the sender id.
/// If the buffer is too small, it sets `buffer.size` to the size needed and fails with `SA_AIS_ERR_NO_SPACE`.
unsafe fn incoming(answer: Option<Answer>, buffer: &mut SaMsgMessageT, sent: *mut SaTimeT) -> Result<SaMsgSenderIdT> {
    match answer {
        Some(Answer::Message { message, sender }) => {
            // SAFETY: the client passes NULL or valid pointers.
            unsafe {
                buffer.data = fill(buffer.data.cast::<u8>(), capacity(buffer), &message.data)?.cast();
                store(buffer.senderName, c_name(&message.sender_name));
                store(sent, message.time);
            }
            (buffer.r#type, buffer.version, buffer.priority) = (message.kind, message.version, message.priority);
            buffer.size = message.data.len() as u64;
            Ok(sender)
        }
        Some(Answer::BufferTooSmall { size }) => {
            buffer.size = size;
            Err(Status::NoSpace)
        }
        _ => Err(Status::Library),
    }
}

fn transmit(session: u64, op: Op, how: Async) -> Result {
    let session = Session::get(API, session)?;
    let callback = session.state::<Messages>()?.callbacks.saMsgMessageDeliveredCallback;
    match how {
        None => session.run(op),
        Some((_, 0)) => session.ask(&Request::Submit { tag: None, op: op.into() }).map(drop),
        Some((invocation, SA_MSG_MESSAGE_DELIVERED_ACK)) => session.submit_for(op.into(), callback, invocation),
        Some(_) => Err(Status::BadFlags),
    }
}

pub unsafe fn send(session: u64, to: &[u8], message: *const SaMsgMessageT, how: Async) -> Result {
    // SAFETY: the client passes NULL or a valid pointer.
    let message = unsafe { outgoing(message) }?;
    ensure(message.priority <= SA_MSG_MESSAGE_LOWEST_PRIORITY, Status::InvalidParam)?;
    transmit(session, Op::Send { to: to.into(), message }, how)
}

pub unsafe fn reply(session: u64, sender: SaMsgSenderIdT, message: *const SaMsgMessageT, how: Async) -> Result {
    // SAFETY: the client passes NULL or a valid pointer.
    transmit(session, Op::Reply { sender, message: unsafe { outgoing(message) }? }, how)
}

pub unsafe fn get(
    handle: u64,
    buffer: &mut SaMsgMessageT,
    sent: *mut SaTimeT,
    timeout: SaTimeT,
) -> Result<SaMsgSenderIdT> {
    let op = Op::Get { handle, capacity: capacity(buffer), timeout: time::duration(timeout)? };
    let answer = Object::get(API, handle)?.session.call_waiting(op.into(), timeout != 0)?;
    // SAFETY: the client passes NULL or valid pointers.
    unsafe { incoming(answer, buffer, sent) }
}

pub fn cancel(handle: u64) -> Result {
    Object::get(API, handle)?.session.run(Op::Cancel { handle })
}

/// Sends a message and waits for the reply. `request` and `reply` may point to the same structure.
pub unsafe fn send_receive(
    session: u64,
    to: &[u8],
    request: *const SaMsgMessageT,
    reply: *mut SaMsgMessageT,
    sent: *mut SaTimeT,
    timeout: SaTimeT,
) -> Result {
    // SAFETY: the client passes NULL or valid pointers.
    let (message, capacity) = unsafe { (outgoing(request)?, capacity(input(reply)?)) };
    let op = Op::SendReceive { to: to.into(), message, capacity, timeout: time::duration(timeout)? };
    let answer = Session::get(API, session)?.call_waiting(op.into(), timeout != 0)?;
    // SAFETY: the client passes NULL or valid pointers, and `input` has checked above that `reply` is not NULL.
    unsafe { incoming(answer, &mut *reply, sent) }.map(drop)
}
