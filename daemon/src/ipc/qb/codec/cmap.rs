//! The messages of libcmap. A key name is a structure with a 16-bit length at its start and 256 bytes at its offset 8.
//!
//! The daemon identifies a tracker by the library's own handle (`mark`), so the responses to adding and deleting a
//! tracker echo that handle.

use evensong_proto::cmap::{Answer, Event, Request};
use evensong_proto::{Status, Value, VALUE_MAX};

use super::{Action, Decoded, Fields, Malformed, Message, STATUS};

/// The longest valid request of any service but cpg.
pub const ARGUMENTS_MAX: usize = 296 + VALUE_MAX;
const KEY_SIZE: usize = 256;

/// The ids of the requests.
mod request_id {
    pub const SET: u32 = 0;
    pub const DELETE: u32 = 1;
    pub const GET: u32 = 2;
    pub const ADJUST: u32 = 3;
    pub const ITERATION_START: u32 = 4;
    pub const ITERATION_NEXT: u32 = 5;
    pub const ITERATION_END: u32 = 6;
    pub const TRACK_ADD: u32 = 7;
    pub const TRACK_DELETE: u32 = 8;
    pub const USE_MAP: u32 = 9;
}

/// The ids of the responses and events.
pub(super) mod response_id {
    pub const SET: u32 = 0;
    pub const DELETE: u32 = 1;
    pub const GET: u32 = 2;
    pub const ADJUST: u32 = 3;
    pub const ITERATION_START: u32 = 4;
    pub const ITERATION_NEXT: u32 = 5;
    pub const ITERATION_END: u32 = 6;
    pub const TRACK_ADD: u32 = 7;
    pub const TRACK_DELETE: u32 = 8;
    pub const CHANGE_EVENT: u32 = 9;
    pub const USE_MAP: u32 = 10;
}

/// The sizes of the responses and events in bytes, without a variable part.
mod size {
    pub const GET: usize = 40;
    pub const ITERATION_START: usize = 32;
    pub const ITERATION_NEXT: usize = 304;
    pub const TRACK_ADD: usize = 32;
    pub const TRACK_DELETE: usize = 32;
    pub const CHANGE_EVENT: usize = 336;
}

pub(super) fn decode(id: u32, fields: Fields<'_>) -> Result<Decoded<'_>, Malformed> {
    let key = || -> Result<String, Malformed> {
        let bytes = fields.text(24, usize::from(fields.u16(16)?).min(KEY_SIZE))?;
        Ok(String::from_utf8_lossy(bytes).into_owned())
    };
    let ask = |request: Request| Action::control(request);
    Ok(match id {
        request_id::SET => ask(Request::Set { key: key()?, value: value(fields)?.unwrap_or_else(invalid_value) })
            .answered(response_id::SET, STATUS),
        request_id::DELETE => ask(Request::Delete { key: key()? }).answered(response_id::DELETE, STATUS),
        request_id::GET => {
            ask(Request::Get { key: key()? }).answered_with(response_id::GET, size::GET, fields.u64(280)?)
        }
        request_id::ADJUST => {
            ask(Request::Adjust { key: key()?, step: fields.u32(280)? as i32 }).answered(response_id::ADJUST, STATUS)
        }
        request_id::ITERATION_START => ask(Request::IterationStart { prefix: key()? })
            .answered(response_id::ITERATION_START, size::ITERATION_START),
        request_id::ITERATION_NEXT => ask(Request::IterationNext { iteration: fields.u64(16)? })
            .answered(response_id::ITERATION_NEXT, size::ITERATION_NEXT),
        request_id::ITERATION_END => {
            ask(Request::IterationEnd { iteration: fields.u64(16)? }).answered(response_id::ITERATION_END, STATUS)
        }
        request_id::TRACK_ADD => {
            let (events, mark) = (fields.u32(280)?, fields.u64(288)?);
            ask(Request::TrackAdd { key: key()?, events, mark }).answered_with(
                response_id::TRACK_ADD,
                size::TRACK_ADD,
                mark,
            )
        }
        request_id::TRACK_DELETE => {
            let mark = fields.u64(16)?;
            ask(Request::TrackDelete { mark }).answered_with(response_id::TRACK_DELETE, size::TRACK_DELETE, mark)
        }
        request_id::USE_MAP => ask(Request::UseMap { map: fields.u32(16)? }).answered(response_id::USE_MAP, STATUS),
        _ => Action::unknown(),
    })
}

/// The value to set, if it is valid. A string may contain a NUL only as its last byte.
fn value(fields: Fields<'_>) -> Result<Option<Value>, Malformed> {
    let Ok(len @ 0..=VALUE_MAX) = usize::try_from(fields.u64(280)?) else { return Ok(None) };
    let value = Value::from_bytes(fields.bytes(288, 1)?[0], fields.bytes(296, len)?);
    Ok(value.filter(|value| !matches!(value, Value::Text(text) if text.len() + 1 < len)))
}

/// Stands for any invalid value. The service rejects it, but first checks that the key is writable, as corosync does.
fn invalid_value() -> Value {
    Value::Binary(vec![0; VALUE_MAX + 1])
}

/// Encodes the fields of a response. `capacity` is the size of the client's buffer for a value; 0 asks only for length
/// and type.
pub(super) fn answer(out: &mut Message, answer: &Answer, capacity: u64) {
    match answer {
        Answer::Value { value } => {
            let bytes = value.c_bytes();
            out.u64(24, bytes.len() as u64).bytes(32, &[value.kind()]);
            match capacity {
                0 => out,
                _ if capacity < bytes.len() as u64 => out.status(Status::InvalidParam.code()),
                _ => out.bytes(size::GET, &bytes),
            }
        }
        Answer::Iteration { iteration } => out.u64(24, *iteration),
        Answer::Item { key, value } => {
            name(out, 24, key).u64(288, value.c_bytes().len() as u64).bytes(296, &[value.kind()])
        }
        // No request of corosync's libcmap produces this answer.
        Answer::Items { .. } => out.status(Status::NotSupported.code()),
    };
}

fn name<'a>(out: &'a mut Message, at: usize, key: &str) -> &'a mut Message {
    out.bytes(at, &(key.len().min(KEY_SIZE - 1) as u16).to_ne_bytes()).text(at + 8, KEY_SIZE, key.as_bytes())
}

/// Encodes an event.
pub fn event(out: &mut Message, Event::Changed { mark, event, key, old, new }: &Event) {
    name(out.start(response_id::CHANGE_EVENT, size::CHANGE_EVENT), 32, key).u64(24, *mark).u32(296, *event);
    for (at, value) in [(304, new), (312, old)] {
        if let Some(value) = value {
            let (bytes, end) = (value.c_bytes(), out.len());
            out.bytes(at, &[value.kind()]).u64(at + 16, bytes.len() as u64).bytes(end, &bytes);
        }
    }
}
