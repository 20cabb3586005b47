//! What a cmap client has under way, and its requests.

use std::collections::BTreeMap;

use evensong_proto::cmap::{Answer, Request};
use evensong_proto::Status;

use super::guarded::is_guarded;
use crate::map::{Map, Refused, SECRET_KEY};
use crate::service::context::Maps;
use crate::stats::{cleared_by, CLEAR};

/// Number of the configuration map.
pub const CONFIG: u32 = 0;
/// Number of the statistics map.
pub const STATS: u32 = 1;

/// `CMAP_TRACK_*`.
pub const DELETE: u32 = 1;
/// As above.
pub const MODIFY: u32 = 2;
/// As above.
pub const ADD: u32 = 4;
const PREFIX: u32 = 8;

/// Most iterations, and most trackers, that one client may have under way.
const UNDER_WAY_MAX: usize = 4096;

/// A key, or all keys that begin alike, that a client wants to hear of.
#[derive(Debug)]
pub struct Tracker {
    /// What the library calls it.
    pub mark: u64,
    /// Number of the map that the keys are in.
    pub map: u32,
    key: String,
    events: u32,
    /// Whether figures are read now and then for it.
    is_read: bool,
}

impl Tracker {
    /// Whether a figure's new value has to be told. Who tracks beginnings by cmap hears of keys alone.
    pub fn wants_values(&self) -> bool {
        self.is_read
    }

    /// Whether this has to be told.
    pub fn wants(&self, event: u32, key: &str) -> bool {
        let its = if self.events & PREFIX != 0 { key.starts_with(&self.key) } else { key == self.key };
        its && self.events & event != 0
    }
}

impl Client {
    /// Keys of statistics whose changes it wants to hear of: they are read now and then.
    pub fn watched(&self) -> impl Iterator<Item = &str> {
        self.trackers.iter().filter(|tracker| tracker.is_read).map(|tracker| tracker.key.as_str())
    }
}

/// An iteration: where it is.
#[derive(Debug)]
struct Iteration {
    prefix: String,
    last: Option<String>,
}

/// One client.
#[derive(Debug, Default)]
pub struct Client {
    /// Number of the map that it is for.
    pub map: u32,
    /// What it tracks, in the order in which a change is told: the longest key first, of the same
    /// key those for it alone before those for all that begin with it, as the original has it.
    pub trackers: Vec<Tracker>,
    iterations: BTreeMap<u64, Iteration>,
    /// Whether it may read [`SECRET_KEY`].
    pub privileged: bool,
}

fn status(refused: Refused) -> Status {
    match refused {
        Refused::Name => Status::NameTooLong,
        Refused::Value | Refused::NotANumber => Status::InvalidParam,
        Refused::NotThere => Status::NotExist,
        Refused::Full => Status::NoMemory,
    }
}

impl Client {
    /// Whether a key exists for this client.
    pub fn can_see(&self, key: &str) -> bool {
        self.privileged || key != SECRET_KEY
    }

    /// Carries a request out.
    pub fn request(
        &mut self,
        request: Request,
        last_iteration: &mut u64,
        maps: &mut Maps,
    ) -> Result<Option<Answer>, Status> {
        let map = if self.map == STATS { &mut maps.stats } else { &mut maps.config };
        let done = |result: Result<(), Refused>| result.map(|()| None).map_err(status);
        match request {
            Request::Set { key, .. } if self.map == STATS && cleared_by(&key).is_some() => Ok(None),
            Request::Set { key, .. } | Request::Delete { key } | Request::Adjust { key, .. } if self.map == STATS => {
                Err(if key.starts_with(CLEAR) { Status::NotSupported } else { Status::Access })
            }
            Request::Set { key, .. } | Request::Delete { key } | Request::Adjust { key, .. } if is_guarded(&key) => {
                Err(Status::Access)
            }
            Request::Set { key, value } => done(map.set(&key, value)),
            Request::Delete { key } => done(map.delete(&key)),
            Request::Adjust { key, step } => {
                let value = map.adjust(&key, step).map_err(status)?;
                Ok(Some(Answer::Value { value }))
            }
            Request::Get { key } => {
                let value = map.get(&key).filter(|_| self.can_see(&key)).ok_or(Status::NotExist)?.clone();
                Ok(Some(Answer::Value { value }))
            }
            Request::IterationStart { prefix } => {
                if self.iterations.len() >= UNDER_WAY_MAX {
                    return Err(Status::NoResources);
                }
                *last_iteration += 1;
                self.iterations.insert(*last_iteration, Iteration { prefix, last: None });
                Ok(Some(Answer::Iteration { iteration: *last_iteration }))
            }
            Request::IterationNext { iteration } => self.next(iteration, map).map(Some),
            Request::IterationEnd { iteration } => {
                self.iterations.remove(&iteration).map(|_| None).ok_or(Status::BadHandle)
            }
            Request::TrackAdd { events, .. } if events & !(ADD | MODIFY | DELETE | PREFIX) != 0 => {
                Err(Status::InvalidParam)
            }
            Request::TrackAdd { events, .. }
                if self.map == STATS && events & PREFIX != 0 && events & (ADD | DELETE) != ADD | DELETE =>
            {
                Err(Status::NotSupported)
            }
            Request::TrackAdd { key, events, mark } => {
                let is_read = self.map == STATS && events & (MODIFY | PREFIX) == MODIFY;
                self.track(Tracker { mark, map: self.map, key, events, is_read })
            }
            Request::TrackFigures { prefix: key, values, mark } => {
                let events = ADD | MODIFY | DELETE | PREFIX;
                self.track(Tracker { mark, map: STATS, key, events, is_read: values })
            }
            Request::TrackDelete { mark } => {
                let at = self.trackers.iter().position(|tracker| tracker.mark == mark).ok_or(Status::BadHandle)?;
                self.trackers.remove(at);
                Ok(None)
            }
            Request::UseMap { .. } if !self.trackers.is_empty() || !self.iterations.is_empty() => Err(Status::Busy),
            Request::UseMap { map: map @ (CONFIG | STATS) } => {
                self.map = map;
                Ok(None)
            }
            Request::UseMap { .. } => Err(Status::NotExist),
        }
    }

    fn next(&mut self, iteration: u64, map: &Map) -> Result<Answer, Status> {
        let at = self.iterations.get_mut(&iteration).ok_or(Status::BadHandle)?;
        let (key, value) = map.next(&at.prefix, at.last.as_deref()).ok_or(Status::NoSections)?;
        at.last = Some(key.to_owned());
        if !self.can_see(key) {
            return self.next(iteration, map);
        }
        Ok(Answer::Item { key: key.to_owned(), value: value.clone() })
    }

    fn track(&mut self, tracker: Tracker) -> Result<Option<Answer>, Status> {
        if self.trackers.len() >= UNDER_WAY_MAX {
            return Err(Status::NoResources);
        }
        // Of those for one key the newest comes first, of those for beginnings the oldest.
        let len = tracker.key.len();
        let prefix = tracker.events & PREFIX != 0 && len > 0;
        let before = |other: &Tracker| other.key.len() > len || other.key.len() == len && prefix;
        self.trackers.insert(self.trackers.partition_point(before), tracker);
        Ok(None)
    }
}
