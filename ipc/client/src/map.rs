//! The daemon's configuration and statistics maps.

use std::collections::BTreeMap;

use evensong_connection::{Connection, Service};
use evensong_proto::cmap::{self, Answer, Request};
use evensong_proto::control::{ControlAnswer, ControlEvent};
use evensong_proto::{Status, Value as Raw, VALUE_MAX};

use crate::daemon::retry;
use crate::error::from_status;
use crate::{Daemon, Error, Result, Watch};

const KEY_MAX: usize = 255;
const BAD_KEY: Error = Error::Invalid("a key has 3 to 255 letters, digits and characters of ._-/:");
/// `CMAP_TRACK_ADD`, `_MODIFY`, `_DELETE` and `_PREFIX`.
const TRACK_ALL_BY_PREFIX: u32 = 15;

/// The local daemon's configuration or statistics, whose keys `cmap_keys(7)` lists. Changes are not replicated.
///
/// ```
/// # let _daemon = evensong_lab::Daemon::for_example();
/// use evensong_client::{Daemon, Map, Value};
///
/// let map = Map::configuration(&Daemon::from_env())?;
/// let mut changes = map.watch("example.")?;
/// map.set("example.size", Value::U32(7))?;
/// assert_eq!(map.get("example.size")?.and_then(|value| value.as_u64()), Some(7));
/// assert_eq!(changes.recv()?.key, "example.size");
/// # assert!(map.remove("example.size")?);
/// # Ok::<(), evensong_client::Error>(())
/// ```
pub struct Map {
    connection: Connection,
    daemon: Daemon,
    /// Which map this is: 0 for the configuration, 1 for the statistics.
    number: u32,
}

/// The value of a key.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum Value {
    /// `CMAP_VALUETYPE_INT8`.
    I8(i8),
    /// `CMAP_VALUETYPE_UINT8`.
    U8(u8),
    /// `CMAP_VALUETYPE_INT16`.
    I16(i16),
    /// `CMAP_VALUETYPE_UINT16`.
    U16(u16),
    /// `CMAP_VALUETYPE_INT32`.
    I32(i32),
    /// `CMAP_VALUETYPE_UINT32`.
    U32(u32),
    /// `CMAP_VALUETYPE_INT64`.
    I64(i64),
    /// `CMAP_VALUETYPE_UINT64`.
    U64(u64),
    /// `CMAP_VALUETYPE_FLOAT`.
    F32(f32),
    /// `CMAP_VALUETYPE_DOUBLE`.
    F64(f64),
    /// Text without NUL. Bytes that are not UTF-8 are read as U+FFFD.
    Text(String),
    /// Any bytes.
    Binary(Vec<u8>),
}

/// A key was added, modified or removed.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Change {
    /// The key.
    pub key: String,
    /// Its value before, unless it is new.
    pub old: Option<Value>,
    /// Its value now, unless it was removed.
    pub new: Option<Value>,
}

impl Map {
    /// The configuration map. It also has the daemon's current state, in the keys that start with `runtime.`.
    pub fn configuration(daemon: &Daemon) -> Result<Map> {
        Map::open(daemon, 0)
    }

    /// The statistics under `stats.`.
    pub fn statistics(daemon: &Daemon) -> Result<Map> {
        Map::open(daemon, 1)
    }

    fn open(daemon: &Daemon, number: u32) -> Result<Map> {
        let map = Map { connection: daemon.connect(Service::Cmap)?, daemon: daemon.clone(), number };
        map.command(Request::UseMap { map: number })?;
        Ok(map)
    }

    /// The value of a key, if it exists.
    pub fn get(&self, key: &str) -> Result<Option<Value>> {
        match self.ask(Request::Get { key: checked(key)? })? {
            Reply::Answer(Answer::Value { value }) => Ok(Some(Value::from_raw(value))),
            Reply::Absent => Ok(None),
            Reply::Done | Reply::Answer(_) => Err(Error::Incompatible),
        }
    }

    /// Sets a key to a value of up to 16 KiB.
    pub fn set(&self, key: &str, value: Value) -> Result<()> {
        self.command(Request::Set { key: checked(key)?, value: value.into_raw()? })
    }

    /// Removes a key, and returns whether it existed.
    pub fn remove(&self, key: &str) -> Result<bool> {
        match self.ask(Request::Delete { key: checked(key)? })? {
            Reply::Done => Ok(true),
            Reply::Absent => Ok(false),
            Reply::Answer(_) => Err(Error::Incompatible),
        }
    }

    /// The keys that start with `prefix`. Keys that change during the call may be missing.
    pub fn entries(&self, prefix: &str) -> Result<BTreeMap<String, Value>> {
        let Reply::Answer(Answer::Iteration { iteration }) =
            self.ask(Request::IterationStart { prefix: checked(prefix)? })?
        else {
            return Err(Error::Incompatible);
        };
        let mut entries = BTreeMap::new();
        loop {
            match self.ask(Request::IterationNext { iteration })? {
                Reply::Answer(Answer::Item { key, value }) => entries.insert(key, Value::from_raw(value)),
                Reply::Absent => break,
                Reply::Done | Reply::Answer(_) => return Err(Error::Incompatible),
            };
        }
        self.command(Request::IterationEnd { iteration })?;
        Ok(entries)
    }

    /// The changes of the keys that start with `prefix`, from now on. A watch on the statistics reports only added and
    /// removed keys.
    pub fn watch(&self, prefix: &str) -> Result<Watch<Change>> {
        let map = Map::open(&self.daemon, self.number)?;
        map.command(Request::TrackAdd { key: checked(prefix)?, events: TRACK_ALL_BY_PREFIX, mark: 0 })?;
        Ok(Watch::new(map.connection, |event| {
            let ControlEvent::Cmap(cmap::Event::Changed { key, old, new, .. }) = event else { return None };
            Some(Change { key, old: old.map(Value::from_raw), new: new.map(Value::from_raw) })
        }))
    }

    /// Sends a request that returns no value, and whose object must exist.
    fn command(&self, request: Request) -> Result<()> {
        match self.ask(request)? {
            Reply::Done => Ok(()),
            Reply::Absent => Err(from_status(Status::NotExist)),
            Reply::Answer(_) => Err(Error::Incompatible),
        }
    }

    fn ask(&self, request: Request) -> Result<Reply> {
        let request = request.into();
        match retry(self.daemon.retry_timeout, || self.connection.ask(Service::Cmap, &request)) {
            Ok(Some(ControlAnswer::Cmap(answer))) => Ok(Reply::Answer(answer)),
            Ok(None) => Ok(Reply::Done),
            Ok(Some(_)) => Err(Error::Incompatible),
            Err(Status::NotExist | Status::NoSections) => Ok(Reply::Absent),
            Err(Status::Access | Status::NotSupported) => Err(Error::ReadOnly),
            Err(Status::NameTooLong) => Err(BAD_KEY),
            Err(status) => Err(from_status(status)),
        }
    }
}

enum Reply {
    Done,
    Answer(Answer),
    /// The key does not exist, or the iteration has no further key.
    Absent,
}

fn checked(key: &str) -> Result<String> {
    (key.len() <= KEY_MAX && !key.contains('\0')).then(|| key.to_owned()).ok_or(BAD_KEY)
}

impl std::fmt::Debug for Map {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Map").field("daemon", &self.daemon).finish_non_exhaustive()
    }
}

impl Value {
    /// The value, if it is a non-negative integer of any width.
    pub fn as_u64(&self) -> Option<u64> {
        // The conversion fails only for a text or bytes, which are no integer.
        self.clone().into_raw().ok()?.as_u64()
    }

    /// The value, if it is a text.
    pub fn as_str(&self) -> Option<&str> {
        let Value::Text(text) = self else { return None };
        Some(text)
    }

    fn from_raw(raw: Raw) -> Value {
        match raw {
            Raw::I8(value) => Value::I8(value),
            Raw::U8(value) => Value::U8(value),
            Raw::I16(value) => Value::I16(value),
            Raw::U16(value) => Value::U16(value),
            Raw::I32(value) => Value::I32(value),
            Raw::U32(value) => Value::U32(value),
            Raw::I64(value) => Value::I64(value),
            Raw::U64(value) => Value::U64(value),
            Raw::Float(bits) => Value::F32(f32::from_bits(bits)),
            Raw::Double(bits) => Value::F64(f64::from_bits(bits)),
            Raw::Text(bytes) => Value::Text(String::from_utf8_lossy(&bytes).into_owned()),
            Raw::Binary(bytes) => Value::Binary(bytes),
        }
    }

    fn into_raw(self) -> Result<Raw> {
        let raw = match self {
            Value::I8(value) => Raw::I8(value),
            Value::U8(value) => Raw::U8(value),
            Value::I16(value) => Raw::I16(value),
            Value::U16(value) => Raw::U16(value),
            Value::I32(value) => Raw::I32(value),
            Value::U32(value) => Raw::U32(value),
            Value::I64(value) => Raw::I64(value),
            Value::U64(value) => Raw::U64(value),
            Value::F32(value) => Raw::Float(value.to_bits()),
            Value::F64(value) => Raw::Double(value.to_bits()),
            Value::Text(text) if text.contains('\0') => return Err(Error::Invalid("a text cannot contain NUL")),
            Value::Text(text) => Raw::text(text),
            Value::Binary(bytes) => Raw::Binary(bytes),
        };
        match raw.c_bytes().len() {
            len if len > VALUE_MAX => Err(Error::TooBig { len, max: VALUE_MAX }),
            _ => Ok(raw),
        }
    }
}
