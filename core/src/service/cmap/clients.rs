//! The state of one cmap client (its selected map and open iterations), and the handling of its requests.

use std::collections::BTreeMap;

use evensong_proto::cmap::{Answer, Entry, Request};
use evensong_proto::ids::ClientId;
use evensong_proto::replica::{Notice, Report, GROUP_MAX, NOTICE_KEY, REPORT_KEY, RETIRE_KEY};
use evensong_proto::text::printable;
use evensong_proto::{Status, Value, REPLY_SIZE, VALUE_MAX};

use super::guarded::is_read_only;
use super::trackers::{Tracker, Trackers, ADD, DELETE, MODIFY, PREFIX};
use crate::config::InlineKey;
use crate::map::{Map, Refused, SECRET_KEY};
use crate::observation::ReplicaEvent;
use crate::service::context::Maps;
use crate::stats::{cleared_by, CLEAR};

/// The id of the configuration map.
pub const CONFIG: u32 = 0;
/// The id of the statistics map.
pub const STATS: u32 = 1;

/// The maximum number of open iterations of one client.
const ITERATIONS_MAX: usize = 4096;

/// A bulk reply takes no further entry once it has reached this size. Below this size, even the largest possible entry
/// still fits into the reply.
const BULK_BYTES: usize = REPLY_SIZE as usize / 2;
const ENTRY_OVERHEAD: usize = 16;
const _: () = assert!(BULK_BYTES + VALUE_MAX + 1024 < REPLY_SIZE as usize);

/// The position of an iteration.
#[derive(Debug)]
struct Iteration {
    prefix: String,
    last: Option<String>,
}

/// One client.
#[derive(Debug, Default)]
pub struct Client {
    /// The selected map: [`CONFIG`] or [`STATS`].
    pub map: u32,
    iterations: BTreeMap<u64, Iteration>,
    /// Whether it may read [`SECRET_KEY`].
    pub privileged: bool,
    /// Why the replica that has opened this connection does not work.
    pub notice: Option<Box<Notice>>,
    /// Whether a replica has sent a report on this connection.
    pub has_reported: bool,
}

fn status(refused: Refused) -> Status {
    match refused {
        Refused::Name => Status::NameTooLong,
        Refused::Value | Refused::NotANumber => Status::InvalidParam,
        Refused::NotFound => Status::NotExist,
        Refused::Full => Status::NoMemory,
    }
}

/// The value that a client reads for a key. For [`SECRET_KEY`], the cluster's secret replaces the value stored in the
/// map.
fn shown(key: &str, stored: &Value, secret: Option<&InlineKey>) -> Value {
    secret.filter(|_| key == SECRET_KEY).map_or_else(|| stored.clone(), InlineKey::reveal)
}

impl Client {
    /// Whether the key is visible to this client.
    pub fn can_see(&self, key: &str) -> bool {
        self.privileged || key != SECRET_KEY
    }

    /// Executes a request.
    pub fn request(
        &mut self,
        client: ClientId,
        request: Request,
        last_iteration: &mut u64,
        trackers: &mut Trackers,
        (maps, secret): (&mut Maps, Option<&InlineKey>),
    ) -> Result<Option<Answer>, Status> {
        let map = if self.map == STATS { &mut maps.stats } else { &mut maps.config };
        let done = |result: Result<(), Refused>| result.map(|()| None).map_err(status);
        match request {
            Request::Set { key, value } if self.map == STATS && key == NOTICE_KEY => self.set_notice(&value),
            Request::Set { key, .. } if self.map == STATS && cleared_by(&key).is_some() => Ok(None),
            Request::Set { key, .. } | Request::Delete { key } | Request::Adjust { key, .. } if self.map == STATS => {
                Err(if key.starts_with(CLEAR) { Status::NotSupported } else { Status::Access })
            }
            Request::Set { key, .. } | Request::Delete { key } | Request::Adjust { key, .. } if is_read_only(&key) => {
                Err(Status::Access)
            }
            Request::Set { key, value } => done(map.set(&key, value)),
            Request::Delete { key } => done(map.delete(&key)),
            Request::Adjust { key, step } => {
                let value = map.adjust(&key, step).map_err(status)?;
                Ok(Some(Answer::Value { value }))
            }
            Request::Get { key } => {
                let value = map.get(&key).filter(|_| self.can_see(&key)).ok_or(Status::NotExist)?;
                Ok(Some(Answer::Value { value: shown(&key, value, secret) }))
            }
            Request::IterationStart { prefix } => {
                if self.iterations.len() >= ITERATIONS_MAX {
                    return Err(Status::NoResources);
                }
                *last_iteration += 1;
                self.iterations.insert(*last_iteration, Iteration { prefix, last: None });
                Ok(Some(Answer::Iteration { iteration: *last_iteration }))
            }
            Request::IterationNext { iteration } => {
                self.next(iteration, map, secret).map(|Entry { key, value }| Some(Answer::Item { key, value }))
            }
            Request::IterationBulk { iteration } => self.bulk(iteration, map, secret).map(Some),
            Request::IterationEnd { iteration } => {
                self.iterations.remove(&iteration).map(|_| None).ok_or(Status::BadHandle)
            }
            // As in corosync, the statistics map ignores unknown flags.
            Request::TrackAdd { events, .. }
                if self.map == CONFIG && events & !(ADD | MODIFY | DELETE | PREFIX) != 0 =>
            {
                Err(Status::InvalidParam)
            }
            Request::TrackAdd { events, .. }
                if self.map == STATS && events & PREFIX != 0 && events & (ADD | DELETE) != ADD | DELETE =>
            {
                Err(Status::NotSupported)
            }
            Request::TrackAdd { key, events, mark } => {
                let polls = self.map == STATS && events & (MODIFY | PREFIX) == MODIFY;
                trackers.add(key, Tracker { client, mark, map: self.map, events, polls }).map(|()| None)
            }
            Request::TrackStats { prefix: key, values, mark } => {
                let events = ADD | MODIFY | DELETE | PREFIX;
                trackers.add(key, Tracker { client, mark, map: STATS, events, polls: values }).map(|()| None)
            }
            Request::TrackDelete { mark } => trackers.remove(client, mark).map(|()| None),
            Request::UseMap { .. } if trackers.count_of(client) > 0 || !self.iterations.is_empty() => Err(Status::Busy),
            Request::UseMap { map: map @ (CONFIG | STATS) } => {
                self.map = map;
                Ok(None)
            }
            Request::UseMap { .. } => Err(Status::NotExist),
        }
    }

    /// The event for the daemon, if the request is a replica's report or retires a group.
    pub fn replica_event(&mut self, client: ClientId, request: &Request) -> Result<Option<ReplicaEvent>, Status> {
        let Request::Set { key, value } = request else { return Ok(None) };
        if self.map != STATS {
            return Ok(None);
        }
        match (key.as_str(), value) {
            (REPORT_KEY, Value::Binary(bytes)) => {
                let report = std::str::from_utf8(bytes).ok().and_then(Report::decode).ok_or(Status::InvalidParam)?;
                self.has_reported = true;
                Ok(Some(ReplicaEvent::Report(client, Box::new(report))))
            }
            (RETIRE_KEY, Value::Text(name)) if name.len() <= GROUP_MAX => {
                Ok(Some(ReplicaEvent::Retire(printable(name))))
            }
            (REPORT_KEY | RETIRE_KEY, _) => Err(Status::InvalidParam),
            _ => Ok(None),
        }
    }

    fn set_notice(&mut self, value: &Value) -> Result<Option<Answer>, Status> {
        let Value::Binary(bytes) = value else { return Err(Status::InvalidParam) };
        let notice = Notice::decode(bytes).ok_or(Status::InvalidParam)?;
        self.notice = Some(Box::new(notice));
        Ok(None)
    }

    fn bulk(&mut self, iteration: u64, map: &Map, secret: Option<&InlineKey>) -> Result<Answer, Status> {
        let (mut entries, mut bytes) = (Vec::new(), 0);
        while bytes < BULK_BYTES {
            let entry = match self.next(iteration, map, secret) {
                Err(Status::NoSections) => break,
                result => result?,
            };
            bytes += ENTRY_OVERHEAD + entry.key.len() + entry.value.bytes().len();
            entries.push(entry);
        }
        Ok(Answer::Items { entries })
    }

    fn next(&mut self, iteration: u64, map: &Map, secret: Option<&InlineKey>) -> Result<Entry, Status> {
        let at = self.iterations.get_mut(&iteration).ok_or(Status::BadHandle)?;
        let (key, value) = map.next(&at.prefix, at.last.as_deref()).ok_or(Status::NoSections)?;
        at.last = Some(key.to_owned());
        if !self.can_see(key) {
            return self.next(iteration, map, secret);
        }
        Ok(Entry { key: key.to_owned(), value: shown(key, value, secret) })
    }
}
