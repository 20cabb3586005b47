//! Builders of typical SA Forum operations for the tests and the fuzzer. They use one object of each kind.

use evensong_proto::saf::{ckpt, evt, lck, msg, Blob, Op, DATA_MAX};

/// The handle number of each object.
pub const CHECKPOINT: u64 = 1;
pub const CHANNEL: u64 = 2;
pub const RESOURCE: u64 = 3;
pub const QUEUE: u64 = 4;
/// One second in nanoseconds.
pub const SECOND: u64 = 1_000_000_000;

pub fn blob(text: &str) -> Blob {
    text.as_bytes().into()
}

/// Opens a checkpoint. If `retention` is given, the checkpoint is created if necessary.
pub fn open_checkpoint(name: &str, retention: Option<u64>) -> Op {
    let (max_sections, max_section_size, max_id_size) = (10_000, DATA_MAX as u64, 8);
    // Flag 1 is `SA_CKPT_WR_ALL_REPLICAS`.
    let new =
        |retention| ckpt::Attributes { flags: 1, size: 0, retention, max_sections, max_section_size, max_id_size };
    ckpt::Op::Open { handle: CHECKPOINT, name: blob(name), read: true, write: true, create: retention.map(new) }.into()
}

/// Creates a checkpoint section that expires `after` this many nanoseconds.
pub fn create(id: &str, data: Blob, after: u64) -> Op {
    ckpt::Op::Create { handle: CHECKPOINT, id: Some(blob(id)), expiry: ckpt::Expiry { time: 0, after }, time: 0, data }
        .into()
}

/// Writes to the checkpoint. Each element is (section id, offset, data).
pub fn write(elements: &[(&str, u64, &str)]) -> Op {
    let elements = elements.iter().map(|&(id, offset, data)| ckpt::Write { id: blob(id), offset, data: blob(data) });
    ckpt::Op::Write { handle: CHECKPOINT, time: 0, elements: elements.collect() }.into()
}

pub fn read(id: &str) -> Op {
    ckpt::Op::Read { handle: CHECKPOINT, elements: vec![ckpt::Read { id: blob(id), offset: 0, size: u64::MAX }] }.into()
}

pub fn open_channel() -> Op {
    evt::Op::Open { handle: CHANNEL, name: blob("e"), publish: true, subscribe: true, create: true }.into()
}

pub fn subscribe() -> Op {
    let filters = vec![evt::Filter { kind: evt::PREFIX, pattern: blob("p") }];
    evt::Op::Subscribe { handle: CHANNEL, subscription: 1, filters }.into()
}

/// An encoded event with the pattern `pq`, which matches the filter of `subscribe`.
pub fn event(id: u64, priority: u8, retention: u64, data: &[u8]) -> Blob {
    let mut event = Blob::default();
    evt::EventRef { id, priority, retention, data, patterns: b"\x02\0\0\0pq", ..Default::default() }
        .encode(&mut event.0);
    event
}

pub fn open_resource() -> Op {
    lck::Op::Open { handle: RESOURCE, name: blob("r"), create: true }.into()
}

/// Requests an exclusive lock. Without a timeout, the request fails instead of waiting.
pub fn lock(orphan: bool, timeout: Option<u64>) -> Op {
    let (no_queue, timeout) = (timeout.is_none(), timeout.unwrap_or(0));
    lck::Op::Lock { handle: RESOURCE, lock: 1, exclusive: true, no_queue, orphan, signal: 7, timeout }.into()
}

pub fn unlock() -> Op {
    lck::Op::Unlock { handle: RESOURCE, lock: 1 }.into()
}

/// Opens the queue `q`, which holds 10 bytes for each priority.
pub fn open_queue() -> Op {
    let create = Some(msg::Attributes { persistent: true, sizes: vec![10; 4], retention: 0 });
    msg::Op::Open { handle: QUEUE, name: blob("q"), create, notify: true, empty: false }.into()
}

pub fn message(data: &str) -> msg::Message {
    msg::Message { data: blob(data), ..Default::default() }
}

pub fn send(to: &str, data: &str) -> Op {
    msg::Op::Send { to: blob(to), message: message(data) }.into()
}

pub fn get(timeout: u64) -> Op {
    msg::Op::Get { handle: QUEUE, capacity: u64::MAX, timeout }.into()
}
