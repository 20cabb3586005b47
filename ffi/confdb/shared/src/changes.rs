//! The trackers of `confdb_track_changes`: they translate changes of cmap keys into events on confdb objects.
//!
//! Cmap reports only keys, so each tracker keeps the set of keys that exist. An object is created when its first key is
//! added. It is destroyed when its last key or its marker key is deleted. Paths and marker keys are explained in
//! `view.rs`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};

use evensong_proto::cmap::{Event, Request};
use evensong_proto::coded::Coded;
use evensong_proto::{Status, Value};
use evensong_runtime::control::Instance;
use evensong_runtime::heap;

use crate::connections::{self, Connection};
use crate::notice::Confdb;
use crate::view::{self, MARKER, STATS};
use crate::{objects, store, ROOT};

/// The values of `CMAP_TRACK_DELETE`, `CMAP_TRACK_MODIFY`, `CMAP_TRACK_ADD` and `CMAP_TRACK_PREFIX`.
const DELETE: u32 = 1;
const MODIFY: u32 = 2;
const ADD: u32 = 4;
const PREFIX: u32 = 8;

/// The prefix of the two cmap keys below, which report the progress of a configuration reload.
const RELOAD: &str = "config.";
const RELOADING: &str = "config.totemconfig_reload_in_progress";
const RELOAD_STATUS: &str = "config.reload_status";

/// The last tracker id (`mark` in the protocol) assigned. All handles share this counter, so ids are unique in the
/// process.
static LAST_MARK: AtomicU64 = AtomicU64::new(0);

/// An event to report to the client. Objects are identified by their paths.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ObjectEvent {
    /// An object was created.
    Created(String),
    /// An object was destroyed.
    Destroyed(String),
    /// A key of an object has changed. `change` is a `confdb_change_type_t` value.
    Key { object: String, key: String, change: u32, value: Option<Value> },
    /// A configuration reload reached a phase, given as a `confdb_reload_type_t` value.
    Reload(u32),
}

/// The state of one cmap tracker.
pub enum Tracker {
    /// Tracks an object.
    Object(Tracked),
    /// Tracks configuration reloads, and remembers whether the last one succeeded.
    Reload(bool),
}

/// The state of a tracker for an object.
#[derive(Default)]
pub struct Tracked {
    /// The object's path.
    pub path: String,
    recursive: bool,
    /// The map whose changes this tracker receives.
    map: u32,
    /// The confdb names of the tracked keys that exist.
    keys: BTreeSet<String>,
    /// Maps each known IPC connection's key prefix in the statistics map, without the final dot, to its object's path.
    connections: BTreeMap<String, String>,
}

impl Tracker {
    /// Translates the change of a cmap key into the events that this tracker reports.
    pub fn on_change(&mut self, event: u32, key: &str, new: Option<&Value>) -> Vec<ObjectEvent> {
        match self {
            Tracker::Reload(succeeded) if key == RELOAD_STATUS => {
                *succeeded = new.and_then(Value::as_u64) == Some(u64::from(Status::Ok.code()));
                Vec::new()
            }
            // This key is 1 during a reload and 0 afterwards. The phases in the events are numbered differently: 0 for
            // start, 1 for end and 2 for failed.
            Tracker::Reload(succeeded) if key == RELOADING => match new.and_then(Value::as_u64) {
                Some(0) => vec![ObjectEvent::Reload(if *succeeded { 1 } else { 2 })],
                _ => vec![ObjectEvent::Reload(0)],
            },
            Tracker::Reload(_) => Vec::new(),
            Tracker::Object(tracked) => {
                let mut events = match (connections::split(key), view::confdb_name(tracked.map, key)) {
                    (Some((start, counter)), _) if tracked.map == STATS => {
                        tracked.on_connection_change(event, start, counter, new)
                    }
                    (_, Some(key)) => tracked.on_change(event, &key, new),
                    _ => Vec::new(),
                };
                events.retain(|object_event| tracked.wants(object_event));
                events
            }
        }
    }
}

/// Converts a `CMAP_TRACK_*` event to a `confdb_change_type_t` value.
fn change_of(event: u32) -> u32 {
    match event {
        ADD => 0,
        MODIFY => 1,
        _ => 2,
    }
}

impl Tracked {
    fn on_change(&mut self, event: u32, key: &str, new: Option<&Value>) -> Vec<ObjectEvent> {
        let (object, name) = key.rsplit_once('.').unwrap_or(("", key));
        let (object_of, name_of) = (object.to_owned(), name.to_owned());
        let reported =
            ObjectEvent::Key { object: object_of, key: name_of, change: change_of(event), value: new.cloned() };
        let mut events = Vec::new();
        if event == ADD {
            let new = self.ancestors(object).into_iter().rev().filter(|path| !self.has(path));
            events.extend(new.map(|path| ObjectEvent::Created(path.to_owned())));
            self.keys.insert(key.to_owned());
        }
        if event == DELETE && !self.keys.remove(key) {
            // The tracker forgot this key when the marker key of its object, or of an ancestor, was deleted. That
            // object was reported as destroyed then, and its keys get no events of their own.
            return events;
        }
        if name != MARKER {
            events.push(reported);
        } else if event == DELETE {
            let start = view::key_prefix(object);
            self.keys.retain(|key| !key.starts_with(&start));
            events.push(ObjectEvent::Destroyed(object.to_owned()));
        }
        if event == DELETE {
            // Report each object that has no key left, except the one that the marker branch above has just reported.
            let gone = self.ancestors(object).into_iter().filter(|path| !self.has(path));
            let gone: Vec<ObjectEvent> = gone.map(|path| ObjectEvent::Destroyed(path.to_owned())).collect();
            events.extend(
                gone.into_iter().filter(|object_event| {
                    name != MARKER || *object_event != ObjectEvent::Destroyed(object.to_owned())
                }),
            );
        }
        events
    }

    /// Translates a change of an IPC connection's statistics. The connection's object is created when its `procname`
    /// key is added, and destroyed when that key is deleted. Other keys are reported only in between, and their
    /// deletion is never reported. `start` is the connection's key prefix without the final dot, and `counter` is the
    /// last component of the changed key.
    fn on_connection_change(
        &mut self,
        event: u32,
        start: &str,
        counter: &str,
        new: Option<&Value>,
    ) -> Vec<ObjectEvent> {
        let key = |object: &str, key: &str, value| {
            let (object, key) = (object.to_owned(), key.to_owned());
            ObjectEvent::Key { object, key, change: change_of(event), value: Some(value) }
        };
        if counter != connections::PROCESS {
            let reported = || Some((self.connections.get(start)?, connections::legacy_counter(counter, new?)?));
            let reported = if event == DELETE { None } else { reported() };
            return reported.map(|(path, (name, value))| key(path, name, value)).into_iter().collect();
        }
        if event == DELETE {
            return self.connections.remove(start).map(ObjectEvent::Destroyed).into_iter().collect();
        }
        let process = new.and_then(Value::as_text).unwrap_or_default();
        let Some(path) = connections::path(start, process) else { return Vec::new() };
        let mut events = vec![ObjectEvent::Created(path.clone())];
        if let Some(connection) = Connection::at(&path) {
            events.extend(connection.fixed().map(|(name, value)| key(&path, name, value)));
        }
        self.connections.insert(start.to_owned(), path);
        events
    }

    /// Returns an object and its ancestors, up to and including the tracked object.
    fn ancestors<'a>(&self, object: &'a str) -> Vec<&'a str> {
        let all = std::iter::successors(Some(object), |path| view::parent(path));
        all.take_while(|path| path.len() >= self.path.len() && !path.is_empty()).collect()
    }

    /// Whether the object at `path` exists, judging by the keys that this tracker knows.
    fn has(&self, path: &str) -> bool {
        let start = view::key_prefix(path);
        view::always_exists(path) || self.keys.range(start.clone()..).next().is_some_and(|key| key.starts_with(&start))
    }

    /// Whether an event is within the tracking depth.
    fn wants(&self, object_event: &ObjectEvent) -> bool {
        // `next` says whether the event concerns a key of the tracked object itself or one of its direct children.
        let (object, next) = match object_event {
            ObjectEvent::Key { object, .. } => (object, object.as_str() == self.path),
            ObjectEvent::Created(path) | ObjectEvent::Destroyed(path) => (path, view::parent(path) == Some(&self.path)),
            ObjectEvent::Reload(_) => return true,
        };
        self.recursive || next && !object.is_empty()
    }
}

/// Starts tracking an object. `depth` is a `confdb_track_depth_t` value. Tracking the root reports only configuration
/// reloads.
pub fn track(handle: u64, object: u32, depth: u32) -> Result<(), Status> {
    let instance = Instance::<Confdb>::get(handle)?;
    let path = match objects::path(&instance.connection, object) {
        // Tracking an unknown object succeeds and reports nothing, as in corosync 1.
        Err(Status::Access) => return Ok(()),
        path => path?,
    };
    if object == ROOT {
        let request = |mark| Request::TrackAdd { key: RELOAD.to_owned(), events: ADD | MODIFY | PREFIX, mark };
        return begin(&instance, Tracker::Reload(true), request).map(|_| ());
    }
    let recursive = depth != 0;
    for (map, prefix) in view::tracked_prefixes(&path, recursive) {
        let tracker = Tracker::Object(Tracked { path: path.to_string(), recursive, map, ..Tracked::default() });
        let mark = begin(&instance, tracker, |mark| match map {
            // With `values`, the daemon also reports changes of counter values. It is false only if
            // `runtime.connections` is tracked without recursion, because such a tracker does not report the keys of
            // the individual connections.
            STATS => Request::TrackStats {
                prefix: prefix.clone(),
                values: recursive || prefix != connections::STATS_PREFIX,
                mark,
            },
            _ => Request::TrackAdd { key: prefix.clone(), events: ADD | MODIFY | DELETE | PREFIX, mark },
        })?;
        let tracks_connections = map == STATS && prefix.starts_with(connections::STATS_PREFIX);
        let open = if tracks_connections { store::connections(&instance, prefix.clone())? } else { Vec::new() };
        let existing = if tracks_connections { Vec::new() } else { store::keys_of(&instance, map, prefix)? };
        let mut trackers = instance.connection.lock(&instance.state.trackers).ok_or(Status::TryAgain)?;
        if let Some(Tracker::Object(tracked)) = trackers.get_mut(&mark) {
            for key in existing {
                heap::may_grow()?;
                tracked.keys.insert(key);
            }
            for (prefix, path) in open {
                heap::may_grow()?;
                tracked.connections.insert(prefix, path);
            }
        }
    }
    Ok(())
}

fn begin(instance: &Instance<Confdb>, tracker: Tracker, request: impl Fn(u64) -> Request) -> Result<u64, Status> {
    heap::may_grow()?;
    let change = Event::Changed { mark: 0, event: 0, key: String::new(), new: None, old: None };
    instance.connection.expect_batches(change.kind());
    let mark = LAST_MARK.fetch_add(1, Ordering::Relaxed) + 1;
    let lock = || instance.connection.lock(&instance.state.trackers).ok_or(Status::TryAgain);
    // Register the tracker before sending the request, because another thread may dispatch its first event at once.
    lock()?.insert(mark, tracker);
    match instance.execute(request(mark)) {
        Status::Ok => Ok(mark),
        error => {
            lock()?.remove(&mark);
            Err(error)
        }
    }
}

/// Deletes all trackers of a handle.
pub fn untrack(handle: u64) -> Result<(), Status> {
    let instance = Instance::<Confdb>::get(handle)?;
    let trackers = std::mem::take(&mut *instance.connection.lock(&instance.state.trackers).ok_or(Status::TryAgain)?);
    for mark in trackers.into_keys() {
        evensong_runtime::arguments::to_result(instance.execute(Request::TrackDelete { mark }))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tracked(path: &str, recursive: bool, keys: &[&str]) -> Tracker {
        let keys = keys.iter().map(|key| (*key).to_owned()).collect();
        Tracker::Object(Tracked { path: path.into(), recursive, keys, ..Tracked::default() })
    }

    /// The event for a key. `change` is a `confdb_change_type_t`: 0 for created, 1 for replaced and 2 for deleted.
    fn key(object: &str, key: &str, change: u32) -> ObjectEvent {
        ObjectEvent::Key { object: object.into(), key: key.into(), change, value: None }
    }

    #[test]
    fn an_object_exists_from_its_first_key_to_its_last() {
        let mut all = tracked("one", true, &["one.key"]);
        let inner = |object_event: fn(String) -> ObjectEvent| object_event("one.two.three".into());
        let created =
            vec![ObjectEvent::Created("one.two".into()), inner(ObjectEvent::Created), key("one.two.three", "key", 0)];
        assert_eq!(all.on_change(ADD, "one.two.three.key", None), created);
        assert_eq!(all.on_change(MODIFY, "one.two.three.key", None), [key("one.two.three", "key", 1)]);
        let gone = vec![
            key("one.two.three", "key", 2),
            inner(ObjectEvent::Destroyed),
            ObjectEvent::Destroyed("one.two".into()),
        ];
        assert_eq!(all.on_change(DELETE, "one.two.three.key", None), gone);
        assert_eq!(
            all.on_change(DELETE, "one.key", None),
            [key("one", "key", 2), ObjectEvent::Destroyed("one".into())]
        );
    }

    #[test]
    fn deleting_the_marker_reports_only_the_destruction() {
        let mut all = tracked("one", true, &["one./", "one.two./", "one.two.key", "one.two.three.key"]);
        assert_eq!(all.on_change(DELETE, "one.two./", None), [ObjectEvent::Destroyed("one.two".into())]);
        assert_eq!(all.on_change(DELETE, "one.two.key", None), []);
        assert_eq!(all.on_change(DELETE, "one.two.three.key", None), []);
        assert_eq!(all.on_change(DELETE, "one./", None), [ObjectEvent::Destroyed("one".into())]);
    }

    #[test]
    fn depth_one_reports_only_own_keys_and_direct_children() {
        let mut one = tracked("one", false, &["one./"]);
        assert_eq!(one.on_change(ADD, "one.two./", None), [ObjectEvent::Created("one.two".into())]);
        assert_eq!(one.on_change(ADD, "one.two.key", None), []);
        assert_eq!(one.on_change(ADD, "one.key", None), [key("one", "key", 0)]);
        assert_eq!(one.on_change(ADD, "one.two.three./", None), []);
        assert_eq!(one.on_change(DELETE, "one.two./", None), [ObjectEvent::Destroyed("one.two".into())]);
    }

    #[test]
    fn a_connection_object_follows_its_procname_key() {
        let path = "runtime.connections.chat:CPG:4711:2";
        for recursive in [true, false] {
            let state = Tracked { path: "runtime.connections".into(), recursive, map: STATS, ..Tracked::default() };
            let mut all = Tracker::Object(state);
            let mut on_change = |event, counter: &str, value: Value| {
                all.on_change(event, &format!("stats.ipcs.service2.4711.0x2.{counter}"), Some(&value))
            };
            let reported = |key: &str, change, value| {
                let key = ObjectEvent::Key { object: path.into(), key: key.into(), change, value: Some(value) };
                if recursive {
                    vec![key]
                } else {
                    vec![]
                }
            };
            // cpg is service 2 in the statistics map, and had the id 8 in corosync 1.
            let mut created = vec![ObjectEvent::Created(path.into())];
            created.extend(reported("service_id", 0, Value::U32(8)));
            created.extend(reported("client_pid", 0, Value::I32(4711)));
            created.extend(reported("sem_retry_count", 0, Value::U64(0)));
            assert_eq!(on_change(ADD, "procname", Value::text("chat")), created);
            assert_eq!(on_change(ADD, "requests", Value::U64(1)), reported("requests", 0, Value::I64(1)));
            assert_eq!(on_change(MODIFY, "queued", Value::U32(1)), reported("queue_size", 1, Value::U64(1)));
            assert_eq!(on_change(DELETE, "procname", Value::text("chat")), [ObjectEvent::Destroyed(path.into())]);
            assert_eq!(on_change(DELETE, "requests", Value::U64(1)), []);
        }
    }

    /// The reported phases are 0 for start, 1 for end and 2 for failed. The reload status 7 is `CS_ERR_INVALID_PARAM`.
    #[test]
    fn a_reload_reports_success_or_failure() {
        let mut reload = Tracker::Reload(true);
        let mut on_change = |key: &str, value: u32| reload.on_change(MODIFY, key, Some(&Value::U32(value)));
        assert_eq!(on_change(RELOADING, 1), [ObjectEvent::Reload(0)]);
        assert_eq!(on_change(RELOADING, 0), [ObjectEvent::Reload(1)]);
        assert_eq!(on_change(RELOAD_STATUS, 7), []);
        assert_eq!(on_change(RELOADING, 0), [ObjectEvent::Reload(2)]);
    }
}
