//! What the entry points do once their arguments are safe values.

use evensong_proto::cmap::{Answer, Request};
use evensong_proto::control::ControlAnswer;
use evensong_proto::{Status, Value, VALUE_MAX};
use evensong_runtime::control::Instance;

use crate::notice::{Cmap, Trackers};

/// Longer names are refused here, others by the daemon.
const NAME_END: usize = 256;
/// From this length on a value is too big for a request of the original.
const REQUEST_MAX: usize = 1024 * 1024 - 512;

/// Connects for a map.
pub fn initialize(map: u32) -> Result<u64, Status> {
    let handle = Instance::<Cmap>::initialize(Trackers::default())?;
    if map != 0 {
        let error = Instance::<Cmap>::with(handle, |instance| instance.tell(Request::UseMap { map }));
        if error != Status::Ok {
            Instance::<Cmap>::finalize(handle);
            return Err(error);
        }
    }
    Ok(handle)
}

/// A name as the daemon gets it. One that is no text is no key either way.
pub fn name(bytes: &[u8]) -> Result<String, Status> {
    match bytes.len() {
        NAME_END.. => Err(Status::NameTooLong),
        _ => Ok(String::from_utf8_lossy(bytes).into_owned()),
    }
}

/// A value out of a program's bytes. A text may, but need not, come with its final NUL.
pub fn value(kind: u32, bytes: &[u8]) -> Result<Value, Status> {
    match bytes.len() {
        REQUEST_MAX.. => return Err(Status::TooBig),
        len if len > VALUE_MAX => return Err(Status::InvalidParam),
        _ => {}
    }
    let value = u8::try_from(kind).ok().and_then(|kind| Value::from_bytes(kind, bytes)).ok_or(Status::InvalidParam)?;
    match &value {
        Value::Text(text) if text.len() + 1 < bytes.len() => Err(Status::InvalidParam),
        _ => Ok(value),
    }
}

/// Asks for something that is answered.
fn ask(handle: u64, request: Request) -> Result<Answer, Status> {
    match Instance::<Cmap>::get(handle)?.ask(request)? {
        Some(ControlAnswer::Cmap(answer)) => Ok(answer),
        _ => Err(Status::Library),
    }
}

/// Asks for something that is done or refused.
pub fn tell(handle: u64, request: Request) -> Status {
    Instance::<Cmap>::with(handle, |instance| instance.tell(request))
}

/// The value of a key.
pub fn get(handle: u64, key: String) -> Result<Value, Status> {
    match ask(handle, Request::Get { key })? {
        Answer::Value { value } => Ok(value),
        _ => Err(Status::Library),
    }
}

/// The value of a key, as the bytes of one type; the wrong type is an error.
pub fn get_as(handle: u64, key: String, kind: u8) -> Result<Vec<u8>, Status> {
    let value = get(handle, key)?;
    match value.kind() == kind {
        true => Ok(value.c_bytes().into_owned()),
        false => Err(Status::InvalidParam),
    }
}

/// Begins an iteration.
pub fn iterate(handle: u64, prefix: &[u8]) -> Result<u64, Status> {
    // The handle is looked at first, as in the original.
    Instance::<Cmap>::get(handle)?;
    match ask(handle, Request::IterationStart { prefix: name(prefix)? })? {
        Answer::Iteration { iteration } => Ok(iteration),
        _ => Err(Status::Library),
    }
}

/// The next step of an iteration.
pub fn next(handle: u64, iteration: u64) -> Result<(String, Value), Status> {
    match ask(handle, Request::IterationNext { iteration })? {
        Answer::Item { key, value } => Ok((key, value)),
        _ => Err(Status::Library),
    }
}
