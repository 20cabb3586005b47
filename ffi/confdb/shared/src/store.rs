//! Reads and writes confdb objects with requests to the configuration map and the statistics map.
//!
//! An object is identified by its path, which is its key prefix without the final dot. A key has a confdb name (its
//! object's path, a dot and its own name) and a cmap name, which differ only for the prefixes in `view::MOVED` and for
//! the keys of IPC connections (`connections.rs`).

use evensong_connection::{Service, Session};
use evensong_proto::cmap::{Answer, Request};
use evensong_proto::control::ControlAnswer;
use evensong_proto::{Status, Value};
use evensong_runtime::control::Instance;
use evensong_runtime::heap;

use crate::connections::{self, Connection, Found};
use crate::notice::Confdb;
use crate::objects;
use crate::view::{self, CONFIG, STATS};

/// Sends a request to one of the maps. Errors such as a missing or read-only key become `CS_ERR_ACCESS`, as in
/// corosync 1.
fn ask(instance: &Instance<Confdb>, map: u32, request: Request) -> Result<Option<Answer>, Status> {
    let answer = match map {
        CONFIG => instance.ask(request),
        // The only other map is the statistics map. Its connection is opened on first use.
        _ => instance.state.statistics.get_or_try_init(statistics)?.ask(request),
    };
    match answer {
        Ok(None) => Ok(None),
        Ok(Some(ControlAnswer::Cmap(answer))) => Ok(Some(answer)),
        Ok(_) => Err(Status::Library),
        Err(
            error @ (Status::Library | Status::TryAgain | Status::NoMemory | Status::NoResources | Status::NoSections),
        ) => Err(error),
        Err(_) => Err(Status::Access),
    }
}

fn statistics() -> Result<Session, Status> {
    let session = Session::open(Service::Cmap)?;
    session.ask(Request::UseMap { map: STATS })?;
    Ok(session)
}

/// Returns the full confdb name of an object's key.
fn key_name(path: &str, key: &str) -> String {
    format!("{}{key}", view::key_prefix(path))
}

/// The value of an object's key.
pub fn get(instance: &Instance<Confdb>, path: &str, key: &str) -> Result<Value, Status> {
    if let Some(connection) = Connection::at(path) {
        return match connection.find(key).ok_or(Status::Access)? {
            Found::Fixed(value) => exists(instance, path)?.then_some(value).ok_or(Status::Access),
            Found::Statistics(counter) => Ok(connections::legacy_value(key, &value_of(instance, STATS, counter)?)),
        };
    }
    let (map, key) = view::in_map(&key_name(path, key));
    value_of(instance, map, key)
}

fn value_of(instance: &Instance<Confdb>, map: u32, key: String) -> Result<Value, Status> {
    match ask(instance, map, Request::Get { key })? {
        Some(Answer::Value { value }) => Ok(value),
        _ => Err(Status::Library),
    }
}

/// Sets an object's key.
pub fn set(instance: &Instance<Confdb>, path: &str, key: &str, value: Value) -> Result<(), Status> {
    let (map, key) = view::in_map(&key_name(path, key));
    ask(instance, map, Request::Set { key, value }).map(|_| ())
}

/// Deletes an object's key.
pub fn delete(instance: &Instance<Confdb>, path: &str, key: &str) -> Result<(), Status> {
    let (map, key) = view::in_map(&key_name(path, key));
    ask(instance, map, Request::Delete { key }).map(|_| ())
}

/// Adds `step` to an integer key and returns the new value.
pub fn adjust(instance: &Instance<Confdb>, path: &str, key: &str, step: i32) -> Result<Value, Status> {
    let (map, key) = view::in_map(&key_name(path, key));
    match ask(instance, map, Request::Adjust { key, step })? {
        Some(Answer::Value { value }) => Ok(value),
        _ => Err(Status::Library),
    }
}

/// Calls `visit` for each key with this prefix in a map, and stops early if `visit` returns false or fails.
fn each(
    instance: &Instance<Confdb>,
    map: u32,
    prefix: String,
    mut visit: impl FnMut(String, Value) -> Result<bool, Status>,
) -> Result<(), Status> {
    let iteration = match ask(instance, map, Request::IterationStart { prefix })? {
        Some(Answer::Iteration { iteration }) => iteration,
        _ => return Err(Status::Library),
    };
    let result = loop {
        match ask(instance, map, Request::IterationNext { iteration }) {
            Ok(Some(Answer::Item { key, value })) => match visit(key, value) {
                Ok(true) => {}
                stopped => break stopped.map(drop),
            },
            Ok(_) => break Err(Status::Library),
            Err(Status::NoSections) => break Ok(()),
            Err(error) => break Err(error),
        }
    };
    ask(instance, map, Request::IterationEnd { iteration })?;
    result
}

/// Returns the confdb names of the keys of an object and its descendants. Only the map that holds the object's own keys
/// is searched.
pub fn keys(instance: &Instance<Confdb>, path: &str) -> Result<Vec<String>, Status> {
    let start = view::key_prefix(path);
    if Connection::at(path).is_some() {
        let keys = Connection::keys().map(|key| start.clone() + key);
        return Ok(if exists(instance, path)? { keys.collect() } else { Vec::new() });
    }
    let (map, prefix) = view::in_map(&start);
    let mut keys = keys_of(instance, map, prefix)?;
    // Drop the keys that confdb shows under another path.
    keys.retain(|key| key.starts_with(&start));
    Ok(keys)
}

/// Returns the confdb names of all keys of a map that have this cmap prefix.
pub fn keys_of(instance: &Instance<Confdb>, map: u32, prefix: String) -> Result<Vec<String>, Status> {
    let mut keys = Vec::new();
    each(instance, map, prefix, |key, _| {
        heap::extend(&mut keys, view::confdb_name(map, &key))?;
        Ok(true)
    })?;
    Ok(keys)
}

/// Lists the IPC connections whose statistics keys have this prefix. Each entry holds the connection's key prefix,
/// without the final dot, and the path of its object.
pub fn connections(instance: &Instance<Confdb>, prefix: String) -> Result<Vec<(String, String)>, Status> {
    let mut found = Vec::new();
    each(instance, STATS, prefix, |key, value| {
        if let Some((start, connections::PROCESS)) = connections::split(&key) {
            let path = connections::path(start, value.as_text().unwrap_or_default());
            heap::extend(&mut found, path.map(|path| (start.to_owned(), path)))?;
        }
        Ok(true)
    })?;
    Ok(found)
}

/// Whether an object exists.
pub fn exists(instance: &Instance<Confdb>, path: &str) -> Result<bool, Status> {
    if view::always_exists(path) {
        return Ok(true);
    }
    if let Some(connection) = Connection::at(path) {
        return match value_of(instance, STATS, connection.stats_prefix() + connections::PROCESS) {
            Ok(_) => Ok(true),
            Err(Status::Access) => Ok(false),
            Err(error) => Err(error),
        };
    }
    let (map, prefix) = view::in_map(&view::key_prefix(path));
    let mut found = false;
    each(instance, map, prefix, |key, _| {
        found = view::confdb_name(map, &key).is_some();
        Ok(!found)
    })?;
    Ok(found)
}

/// Returns the paths of an object's children.
pub fn children(instance: &Instance<Confdb>, path: &str) -> Result<Vec<String>, Status> {
    let mut children: Vec<String> = Vec::new();
    let start = view::key_prefix(path);
    let mut push = |child: &str| {
        let is_new = !children.iter().any(|other| other == child);
        heap::extend(&mut children, is_new.then(|| child.to_owned()))
    };
    for key in keys(instance, path)? {
        if let Some(Ok(child)) = view::child_of(path, &key) {
            push(child)?;
        }
    }
    view::moved_children(path).try_for_each(|child| push(&format!("{start}{child}")))?;
    if path == connections::PARENT_PATH {
        let open = connections(instance, connections::STATS_PREFIX.to_owned())?;
        heap::extend(&mut children, open.into_iter().map(|(_, path)| path))?;
        // Release the object numbers of closed connections, or the table in `objects.rs` would grow without bound.
        objects::forget_except(&instance.connection, path, &children)?;
    }
    Ok(children)
}
