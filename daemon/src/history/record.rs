//! Version 1 of the history format: one line per record, `evh1 CRC JSON`.
//!
//! CRC is the CRC-32 of the JSON object in eight hexadecimal digits. A reader finds each record by its marker, so damage
//! costs only the records that it touches. Later releases may add fields and events; any other change needs a new marker.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use evensong_proto::ids::RingId;
use serde::{Deserialize, Serialize};

const MARKER: &[u8] = b"evh1 ";
/// The bytes before the JSON object: the marker, eight digits of CRC and a space.
const HEADER: usize = MARKER.len() + 9;

/// The start of a `membership` event's text, which the ring id and a comma follow.
const RING: &str = "Ring ";

/// The values of [`Record::event`].
#[allow(missing_docs, reason = "evensong(8) describes them")]
pub mod event {
    pub const START: &str = "start";
    pub const STOP: &str = "stop";
    pub const CRASH: &str = "crash";
    pub const MEMBERSHIP: &str = "membership";
    pub const DEPARTURE: &str = "departure";
    pub const QUORUM: &str = "quorum";
    pub const STALL: &str = "stall";
    pub const PAUSE: &str = "pause";
    pub const LINK_DOWN: &str = "link_down";
    pub const LINK_UP: &str = "link_up";
    pub const RELOAD: &str = "reload";
    pub const CLIENT: &str = "client";
    pub const PROBLEM: &str = "problem";
    pub const RESOLVED: &str = "resolved";
    pub const GAP: &str = "gap";
}

/// One event.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    /// When it was recorded, in milliseconds since the Unix epoch.
    pub time_ms: u64,
    /// The node that recorded it.
    pub node: u32,
    /// See [`event`].
    pub event: String,
    /// Its description.
    pub text: String,
    /// The duration of the stall, pause, outage or problem that ended with this event. When the `timeline` module reads
    /// a file, it inserts a `crash` event before a start if the end of the previous run was not recorded or the host
    /// was reset. In such an event, this is the time from the node's previous record to that start.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub duration_ms: Option<u64>,
    /// The kind of problem that caused it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
    /// The nodes that the event is attributed to.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub charged: Vec<u32>,
    /// The link concerned.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub link: Option<u8>,
    /// In a `start` event: the kernel's boot id.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub boot: Option<String>,
}

impl Record {
    /// An event that happens now.
    pub fn new(event: &str, text: impl Into<String>) -> Record {
        let time_ms = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_millis() as u64;
        Record { time_ms, event: event.to_owned(), text: text.into(), ..Record::default() }
    }

    /// The event of a new ring, with a `description` of its members.
    ///
    /// Every release stores the representative in decimal, because the id matches the records of different nodes.
    pub fn membership(ring: RingId, description: &str) -> Record {
        Record::new(event::MEMBERSHIP, format!("{RING}{}.{:x}, {description}", ring.rep.0, ring.seq))
    }

    /// The ring id as it is stored, if the record is that of a new ring.
    pub fn ring(&self) -> Option<&str> {
        let text = self.text.strip_prefix(RING).filter(|_| self.event == event::MEMBERSHIP)?;
        text.split(',').next()
    }

    /// Sets its duration.
    pub fn lasting(self, duration: Duration) -> Record {
        Record { duration_ms: Some(duration.as_millis() as u64), ..self }
    }

    /// Encodes the record as one line of the file.
    pub(super) fn encode(&self) -> Vec<u8> {
        let json = serde_json::to_vec(self).expect("a record has only numbers and strings");
        [MARKER, format!("{:08x} ", crc32fast::hash(&json)).as_bytes(), &json, b"\n"].concat()
    }

    /// The record at the start of `bytes`, and its length.
    fn decode(bytes: &[u8]) -> Option<(Record, usize)> {
        let (header, rest) = bytes.split_at_checked(HEADER)?;
        let crc = u32::from_str_radix(std::str::from_utf8(header.strip_prefix(MARKER)?).ok()?.trim_end(), 16).ok()?;
        let mut values = serde_json::Deserializer::from_slice(rest).into_iter::<Record>();
        let record = values.next()?.ok()?;
        (crc32fast::hash(&rest[..values.byte_offset()]) == crc).then(|| (record, HEADER + values.byte_offset()))
    }

    /// The intact records of a file, and the number of damaged places.
    pub(super) fn decode_all(mut bytes: &[u8]) -> (Vec<Record>, usize) {
        let (mut records, mut damaged, mut in_damage) = (Vec::new(), 0, false);
        while let Some(first) = bytes.first() {
            let length = match Record::decode(bytes) {
                Some((record, length)) => {
                    records.push(record);
                    in_damage = false;
                    length
                }
                None if *first == b'\n' => 1,
                None => {
                    damaged += usize::from(!std::mem::replace(&mut in_damage, true));
                    1
                }
            };
            bytes = &bytes[length..];
        }
        (records, damaged)
    }
}
