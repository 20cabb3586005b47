//! What the entry points do once their arguments are safe values.

use evensong_client::code;
use evensong_client::control::Instance;
use evensong_proto::cmap::{Answer, Request};
use evensong_proto::control::ControlAnswer;
use evensong_proto::{Value, VALUE_MAX};

use crate::notice::{Cmap, Trackers};

/// `CS_ERR_NAME_TOO_LONG`.
const NAME_TOO_LONG: u32 = 13;
/// Longer names are refused here, others by the daemon.
const NAME_END: usize = 256;
/// From this length on a value is too big for a request of the original.
const REQUEST_MAX: usize = 1024 * 1024 - 512;

/// Connects for a map.
pub fn initialize(map: u32) -> Result<u64, u32> {
    let handle = Instance::<Cmap>::initialize(Trackers::default())?;
    if map != 0 {
        let error = Instance::<Cmap>::with(handle, |instance| instance.tell(Request::UseMap { map }));
        if error != code::OK {
            Instance::<Cmap>::finalize(handle);
            return Err(error);
        }
    }
    Ok(handle)
}

/// A name as the daemon gets it. One that is no text is no key either way.
pub fn name(bytes: &[u8]) -> Result<String, u32> {
    match bytes.len() {
        NAME_END.. => Err(NAME_TOO_LONG),
        _ => Ok(String::from_utf8_lossy(bytes).into_owned()),
    }
}

/// A value out of a program's bytes. A text may, but need not, come with its final NUL.
pub fn value(kind: u32, bytes: &[u8]) -> Result<Value, u32> {
    match bytes.len() {
        REQUEST_MAX.. => return Err(code::TOO_BIG),
        len if len > VALUE_MAX => return Err(code::INVALID_PARAM),
        _ => {}
    }
    let value = u8::try_from(kind).ok().and_then(|kind| Value::from_bytes(kind, bytes)).ok_or(code::INVALID_PARAM)?;
    match &value {
        Value::Text(text) if text.len() + 1 < bytes.len() => Err(code::INVALID_PARAM),
        _ => Ok(value),
    }
}

/// Asks for something that is answered.
fn ask(handle: u64, request: Request) -> Result<Answer, u32> {
    match Instance::<Cmap>::get(handle)?.ask(request)? {
        Some(ControlAnswer::Cmap(answer)) => Ok(answer),
        _ => Err(code::LIBRARY),
    }
}

/// Asks for something that is done or refused.
pub fn tell(handle: u64, request: Request) -> u32 {
    Instance::<Cmap>::with(handle, |instance| instance.tell(request))
}

/// The value of a key.
pub fn get(handle: u64, key: String) -> Result<Value, u32> {
    match ask(handle, Request::Get { key })? {
        Answer::Value { value } => Ok(value),
        _ => Err(code::LIBRARY),
    }
}

/// The value of a key, as the bytes of one type; the wrong type is an error.
pub fn get_as(handle: u64, key: String, kind: u8) -> Result<Vec<u8>, u32> {
    let value = get(handle, key)?;
    match value.kind() == kind {
        true => Ok(value.c_bytes().into_owned()),
        false => Err(code::INVALID_PARAM),
    }
}

/// Begins an iteration.
pub fn iterate(handle: u64, prefix: &[u8]) -> Result<u64, u32> {
    // The handle is looked at first, as in the original.
    Instance::<Cmap>::get(handle)?;
    match ask(handle, Request::IterationStart { prefix: name(prefix)? })? {
        Answer::Iteration { iteration } => Ok(iteration),
        _ => Err(code::LIBRARY),
    }
}

/// The next step of an iteration.
pub fn next(handle: u64, iteration: u64) -> Result<(String, Value), u32> {
    match ask(handle, Request::IterationNext { iteration })? {
        Answer::Item { key, value } => Ok((key, value)),
        _ => Err(code::LIBRARY),
    }
}
