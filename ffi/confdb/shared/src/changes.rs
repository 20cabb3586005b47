//! Trackers: from changes of keys in the map to what happened to objects.
//!
//! The map tells of keys alone. So a tracker knows the keys that are there, and an object is new with its first
//! key and gone with its last, or with its mark.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};

use evensong_proto::cmap::Request;
use evensong_proto::{Status, Value};
use evensong_runtime::control::Instance;

use crate::connections::{self, Connection};
use crate::notice::Confdb;
use crate::view::{self, MARK, STATS};
use crate::{objects, store, ROOT};

/// `CMAP_TRACK_*`.
const DELETE: u32 = 1;
/// As above.
const MODIFY: u32 = 2;
/// As above.
const ADD: u32 = 4;
const PREFIX: u32 = 8;

/// Keys that tell how reading the file again goes.
const RELOAD: &str = "config.";
const RELOADING: &str = "config.totemconfig_reload_in_progress";
const RELOAD_STATUS: &str = "config.reload_status";

/// Number of the tracker made last, over all handles: that of one is none of another.
static LAST_MARK: AtomicU64 = AtomicU64::new(0);

/// What happened, by places.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum What {
    /// An object is new.
    Created(String),
    /// An object is gone.
    Destroyed(String),
    /// A key of an object has changed.
    Key { object: String, key: String, change: u32, value: Option<Value> },
    /// The configuration file is read again: `confdb_reload_type_t`.
    Reload(u32),
}

/// What is told of.
pub enum Tracker {
    /// An object, with all in it or only what is next to it.
    Object(Tracked),
    /// Whether the last reading of the file went well.
    Reload(bool),
}

/// An object that is tracked.
#[derive(Default)]
pub struct Tracked {
    /// Where it is.
    pub place: String,
    recursive: bool,
    /// The map whose changes this one gets.
    map: u32,
    keys: BTreeSet<String>,
    /// Places of connections, by what their keys begin with in the map.
    connections: BTreeMap<String, String>,
}

impl Tracker {
    /// What a change of a key of the map means; nothing else is wanted.
    pub fn see(&mut self, event: u32, key: &str, new: Option<&Value>) -> Vec<What> {
        match self {
            Tracker::Reload(fine) if key == RELOAD_STATUS => {
                *fine = new.and_then(Value::as_u64) == Some(u64::from(Status::Ok.code()));
                Vec::new()
            }
            Tracker::Reload(fine) if key == RELOADING => match new.and_then(Value::as_u64) {
                Some(0) => vec![What::Reload(if *fine { 1 } else { 2 })],
                _ => vec![What::Reload(0)],
            },
            Tracker::Reload(_) => Vec::new(),
            Tracker::Object(tracked) => {
                let mut seen = match (connections::split(key), view::shown_as(tracked.map, key)) {
                    (Some((start, figure)), _) if tracked.map == STATS => {
                        tracked.see_connection(event, start, figure, new)
                    }
                    (_, Some(key)) => tracked.see(event, &key, new),
                    _ => Vec::new(),
                };
                seen.retain(|what| tracked.wants(what));
                seen
            }
        }
    }
}

/// `confdb_change_type_t`
fn change_of(event: u32) -> u32 {
    match event {
        ADD => 0,
        MODIFY => 1,
        _ => 2,
    }
}

impl Tracked {
    fn see(&mut self, event: u32, key: &str, new: Option<&Value>) -> Vec<What> {
        let (object, name) = key.rsplit_once('.').unwrap_or(("", key));
        let (object_of, name_of) = (object.to_owned(), name.to_owned());
        let told = What::Key { object: object_of, key: name_of, change: change_of(event), value: new.cloned() };
        let mut seen = Vec::new();
        if event == ADD {
            let new = self.around(object).into_iter().rev().filter(|place| !self.has(place));
            seen.extend(new.map(|place| What::Created(place.to_owned())));
            self.keys.insert(key.to_owned());
        }
        if event == DELETE && !self.keys.remove(key) {
            // Its object was destroyed with all its keys.
            return seen;
        }
        if name != MARK {
            seen.push(told);
        } else if event == DELETE {
            let start = view::beginning(object);
            self.keys.retain(|key| !key.starts_with(&start));
            seen.push(What::Destroyed(object.to_owned()));
        }
        if event == DELETE {
            let gone = self.around(object).into_iter().filter(|place| !self.has(place));
            let gone: Vec<What> = gone.map(|place| What::Destroyed(place.to_owned())).collect();
            seen.extend(gone.into_iter().filter(|what| name != MARK || *what != What::Destroyed(object.to_owned())));
        }
        seen
    }

    /// A connection comes with the name of its process, and goes with it; what else it has is told in between.
    fn see_connection(&mut self, event: u32, start: &str, figure: &str, new: Option<&Value>) -> Vec<What> {
        let key = |object: &str, key: &str, value| {
            let (object, key) = (object.to_owned(), key.to_owned());
            What::Key { object, key, change: change_of(event), value: Some(value) }
        };
        if figure != connections::PROCESS {
            let told = || Some((self.connections.get(start)?, connections::shown(figure, new?)?));
            let told = if event == DELETE { None } else { told() };
            return told.map(|(place, (name, value))| key(place, name, value)).into_iter().collect();
        }
        if event == DELETE {
            return self.connections.remove(start).map(What::Destroyed).into_iter().collect();
        }
        let process = new.and_then(Value::as_text).unwrap_or_default();
        let Some(place) = connections::place(start, process) else { return Vec::new() };
        let mut seen = vec![What::Created(place.clone())];
        if let Some(connection) = Connection::at(&place) {
            seen.extend(connection.fixed().map(|(name, value)| key(&place, name, value)));
        }
        self.connections.insert(start.to_owned(), place);
        seen
    }

    /// An object and those around it, up to the one that is tracked.
    fn around<'a>(&self, object: &'a str) -> Vec<&'a str> {
        let all = std::iter::successors(Some(object), |place| view::parent(place));
        all.take_while(|place| place.len() >= self.place.len() && !place.is_empty()).collect()
    }

    fn has(&self, place: &str) -> bool {
        let start = view::beginning(place);
        view::is_fixed(place) || self.keys.range(start.clone()..).next().is_some_and(|key| key.starts_with(&start))
    }

    fn wants(&self, what: &What) -> bool {
        let (object, next) = match what {
            What::Key { object, .. } => (object, object.as_str() == self.place),
            What::Created(place) | What::Destroyed(place) => (place, view::parent(place) == Some(&self.place)),
            What::Reload(_) => return true,
        };
        self.recursive || next && !object.is_empty()
    }
}

/// Begins to tell of an object's changes; of the root's there is only the reading of the file.
pub fn track(handle: u64, object: u32, depth: u32) -> Result<(), Status> {
    let instance = Instance::<Confdb>::get(handle)?;
    // An object that is not there is tracked in vain, as before.
    let Ok(place) = objects::place(&instance.connection, object) else { return Ok(()) };
    if object == ROOT {
        let request = |mark| Request::TrackAdd { key: RELOAD.to_owned(), events: ADD | MODIFY | PREFIX, mark };
        return begin(&instance, Tracker::Reload(true), request).map(|_| ());
    }
    let recursive = depth != 0;
    for (map, prefix) in view::beginnings(&place, recursive) {
        let tracker = Tracker::Object(Tracked { place: place.to_string(), recursive, map, ..Tracked::default() });
        let mark = begin(&instance, tracker, |mark| match map {
            // What connections do is told to those alone who track all in them.
            STATS => Request::TrackFigures {
                prefix: prefix.clone(),
                values: recursive || prefix != connections::THERE,
                mark,
            },
            _ => Request::TrackAdd { key: prefix.clone(), events: ADD | MODIFY | DELETE | PREFIX, mark },
        })?;
        let is_of_connections = map == STATS && prefix.starts_with(connections::THERE);
        let open = if is_of_connections { store::connections(&instance, prefix.clone())? } else { Vec::new() };
        let there = if is_of_connections { Vec::new() } else { store::keys_of(&instance, map, prefix)? };
        let mut trackers = instance.connection.lock(&instance.state.trackers).ok_or(Status::TryAgain)?;
        if let Some(Tracker::Object(tracked)) = trackers.get_mut(&mark) {
            tracked.keys.extend(there);
            tracked.connections.extend(open);
        }
    }
    Ok(())
}

fn begin(instance: &Instance<Confdb>, tracker: Tracker, request: impl Fn(u64) -> Request) -> Result<u64, Status> {
    let mark = LAST_MARK.fetch_add(1, Ordering::Relaxed) + 1;
    let lock = || instance.connection.lock(&instance.state.trackers).ok_or(Status::TryAgain);
    // Before the daemon knows of it: events may come at once, to another thread.
    lock()?.insert(mark, tracker);
    match instance.tell(request(mark)) {
        Status::Ok => Ok(mark),
        error => {
            lock()?.remove(&mark);
            Err(error)
        }
    }
}

/// Ends all trackers of a handle.
pub fn untrack(handle: u64) -> Result<(), Status> {
    let instance = Instance::<Confdb>::get(handle)?;
    let trackers = std::mem::take(&mut *instance.connection.lock(&instance.state.trackers).ok_or(Status::TryAgain)?);
    for mark in trackers.into_keys() {
        evensong_runtime::arguments::done(instance.tell(Request::TrackDelete { mark }))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tracked(place: &str, recursive: bool, keys: &[&str]) -> Tracker {
        let keys = keys.iter().map(|key| (*key).to_owned()).collect();
        Tracker::Object(Tracked { place: place.into(), recursive, keys, ..Tracked::default() })
    }

    fn key(object: &str, key: &str, change: u32) -> What {
        What::Key { object: object.into(), key: key.into(), change, value: None }
    }

    #[test]
    fn an_object_is_new_with_its_first_key_and_gone_with_its_last() {
        let mut all = tracked("one", true, &["one.key"]);
        let inner = |what: fn(String) -> What| what("one.two.three".into());
        let created = vec![What::Created("one.two".into()), inner(What::Created), key("one.two.three", "key", 0)];
        assert_eq!(all.see(ADD, "one.two.three.key", None), created);
        assert_eq!(all.see(MODIFY, "one.two.three.key", None), [key("one.two.three", "key", 1)]);
        let gone = vec![key("one.two.three", "key", 2), inner(What::Destroyed), What::Destroyed("one.two".into())];
        assert_eq!(all.see(DELETE, "one.two.three.key", None), gone);
        assert_eq!(all.see(DELETE, "one.key", None), [key("one", "key", 2), What::Destroyed("one".into())]);
    }

    #[test]
    fn with_its_mark_an_object_goes_and_nothing_else_is_told() {
        let mut all = tracked("one", true, &["one./", "one.two./", "one.two.key", "one.two.three.key"]);
        assert_eq!(all.see(DELETE, "one.two./", None), [What::Destroyed("one.two".into())]);
        assert_eq!(all.see(DELETE, "one.two.key", None), []);
        assert_eq!(all.see(DELETE, "one.two.three.key", None), []);
        assert_eq!(all.see(DELETE, "one./", None), [What::Destroyed("one".into())]);
    }

    #[test]
    fn who_tracks_one_level_hears_of_what_is_next_to_it() {
        let mut one = tracked("one", false, &["one./"]);
        assert_eq!(one.see(ADD, "one.two./", None), [What::Created("one.two".into())]);
        assert_eq!(one.see(ADD, "one.two.key", None), []);
        assert_eq!(one.see(ADD, "one.key", None), [key("one", "key", 0)]);
        assert_eq!(one.see(ADD, "one.two.three./", None), []);
        assert_eq!(one.see(DELETE, "one.two./", None), [What::Destroyed("one.two".into())]);
    }

    #[test]
    fn a_connection_comes_and_goes_with_the_name_of_its_process() {
        let place = "runtime.connections.chat:CPG:4711:2";
        for recursive in [true, false] {
            let around = Tracked { place: "runtime.connections".into(), recursive, map: STATS, ..Tracked::default() };
            let mut all = Tracker::Object(around);
            let mut see = |event, figure: &str, value: Value| {
                all.see(event, &format!("stats.ipcs.service2.4711.0x2.{figure}"), Some(&value))
            };
            let told = |key: &str, change, value| {
                let key = What::Key { object: place.into(), key: key.into(), change, value: Some(value) };
                if recursive {
                    vec![key]
                } else {
                    vec![]
                }
            };
            let mut created = vec![What::Created(place.into())];
            created.extend(told("service_id", 0, Value::U32(8)));
            created.extend(told("client_pid", 0, Value::I32(4711)));
            created.extend(told("sem_retry_count", 0, Value::U64(0)));
            assert_eq!(see(ADD, "procname", Value::text("chat")), created);
            assert_eq!(see(ADD, "requests", Value::U64(1)), told("requests", 0, Value::I64(1)));
            assert_eq!(see(MODIFY, "queued", Value::U32(1)), told("queue_size", 1, Value::U64(1)));
            assert_eq!(see(DELETE, "procname", Value::text("chat")), [What::Destroyed(place.into())]);
            assert_eq!(see(DELETE, "requests", Value::U64(1)), []);
        }
    }

    #[test]
    fn a_reload_ends_well_or_not() {
        let mut reload = Tracker::Reload(true);
        let mut see = |key: &str, value: u32| reload.see(MODIFY, key, Some(&Value::U32(value)));
        assert_eq!(see(RELOADING, 1), [What::Reload(0)]);
        assert_eq!(see(RELOADING, 0), [What::Reload(1)]);
        assert_eq!(see(RELOAD_STATUS, 7), []);
        assert_eq!(see(RELOADING, 0), [What::Reload(2)]);
    }
}
