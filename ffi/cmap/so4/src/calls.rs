//! The implementation of the libcmap calls, after the entry points have converted the C arguments to Rust values.

use evensong_proto::cmap::{Answer, Request};
use evensong_proto::control::ControlAnswer;
use evensong_proto::{Status, Value, VALUE_MAX};
use evensong_runtime::control::Instance;

use crate::notice::{Cmap, Trackers};

/// The library rejects names of this length or more. The daemon checks the other rules for names.
const NAME_END: usize = 256;
/// A value of this size or more does not fit in a request of corosync's libcmap, which returns `CS_ERR_TOO_BIG`.
const REQUEST_MAX: usize = 1024 * 1024 - 512;

/// Connects to the daemon and selects a map (a `cmap_map_t` value).
pub fn initialize(map: u32) -> Result<u64, Status> {
    let handle = Instance::<Cmap>::initialize(Trackers::default())?;
    // A new connection already uses map 0, the configuration map.
    if map != 0 {
        let error = Instance::<Cmap>::with(handle, |instance| instance.execute(Request::UseMap { map }));
        if error != Status::Ok {
            Instance::<Cmap>::finalize(handle);
            return Err(error);
        }
    }
    Ok(handle)
}

/// Converts a key name for a request. Invalid UTF-8 becomes U+FFFD, which is harmless because valid names are ASCII.
pub fn name(bytes: &[u8]) -> Result<String, Status> {
    match bytes.len() {
        NAME_END.. => Err(Status::NameTooLong),
        _ => Ok(String::from_utf8_lossy(bytes).into_owned()),
    }
}

/// Builds a value of type `kind`, if the client's bytes are valid. A string may contain a NUL only as its last byte.
fn value(kind: u32, bytes: &[u8]) -> Option<Value> {
    if bytes.len() > VALUE_MAX {
        return None;
    }
    Value::from_bytes(u8::try_from(kind).ok()?, bytes)
        .filter(|value| !matches!(value, Value::Text(text) if text.len() + 1 < bytes.len()))
}

/// Sets a key to a value of type `kind`.
pub fn set(handle: u64, key: String, kind: u32, bytes: &[u8]) -> Status {
    if bytes.len() >= REQUEST_MAX {
        return Status::TooBig;
    }
    match value(kind, bytes) {
        Some(value) => execute(handle, Request::Set { key, value }),
        None => set_invalid(handle, key),
    }
}

/// Returns the result of setting an invalid value. Corosync first checks whether the key is writable, which only the
/// daemon knows. A request cannot carry an invalid value, but adding 0 passes the same check and changes nothing.
fn set_invalid(handle: u64, key: String) -> Status {
    match execute(handle, Request::Adjust { key: key.clone(), step: 0 }) {
        Status::Ok | Status::NotExist => Status::InvalidParam,
        // The key is below `stats.clear.` in the statistics map, where the value is ignored.
        Status::NotSupported => execute(handle, Request::Set { key, value: Value::U8(1) }),
        error => error,
    }
}

/// Sends a request and returns the cmap answer in the reply.
fn ask(handle: u64, request: Request) -> Result<Answer, Status> {
    match Instance::<Cmap>::get(handle)?.ask(request)? {
        Some(ControlAnswer::Cmap(answer)) => Ok(answer),
        _ => Err(Status::Library),
    }
}

/// Sends a request whose reply carries only a status.
pub fn execute(handle: u64, request: Request) -> Status {
    Instance::<Cmap>::with(handle, |instance| instance.execute(request))
}

/// The value of a key.
pub fn get(handle: u64, key: String) -> Result<Value, Status> {
    match ask(handle, Request::Get { key })? {
        Answer::Value { value } => Ok(value),
        _ => Err(Status::Library),
    }
}

/// Returns the bytes of a key's value, or `CS_ERR_INVALID_PARAM` if its type is not `kind`.
pub fn get_as(handle: u64, key: String, kind: u8) -> Result<Vec<u8>, Status> {
    let value = get(handle, key)?;
    match value.kind() == kind {
        true => Ok(value.c_bytes().into_owned()),
        false => Err(Status::InvalidParam),
    }
}

/// Starts an iteration and returns its handle.
pub fn iterate(handle: u64, prefix: &[u8]) -> Result<u64, Status> {
    // Report an invalid handle before an invalid prefix, as corosync does.
    Instance::<Cmap>::get(handle)?;
    match ask(handle, Request::IterationStart { prefix: name(prefix)? })? {
        Answer::Iteration { iteration } => Ok(iteration),
        _ => Err(Status::Library),
    }
}

/// Returns the next key of an iteration, with its value.
pub fn next(handle: u64, iteration: u64) -> Result<(String, Value), Status> {
    match ask(handle, Request::IterationNext { iteration })? {
        Answer::Item { key, value } => Ok((key, value)),
        _ => Err(Status::Library),
    }
}
