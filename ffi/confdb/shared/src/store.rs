//! What is asked of the maps.

use evensong_connection::{Service, Session};
use evensong_proto::cmap::{Answer, Request};
use evensong_proto::control::ControlAnswer;
use evensong_proto::{Status, Value};
use evensong_runtime::control::Instance;

use crate::connections::{self, Connection, Found};
use crate::notice::Confdb;
use crate::objects;
use crate::view::{self, CONFIG, STATS};

/// Asks for something of a map. Whatever a map has against it was `CS_ERR_ACCESS` with objects.
fn ask(instance: &Instance<Confdb>, map: u32, request: Request) -> Result<Option<Answer>, Status> {
    let answer = match map {
        CONFIG => instance.ask(request),
        // The only one that can be besides it; its connection is made when it is first needed.
        _ => instance.state.statistics.get_or_try_init(statistics)?.ask(request),
    };
    match answer {
        Ok(None) => Ok(None),
        Ok(Some(ControlAnswer::Cmap(answer))) => Ok(Some(answer)),
        Ok(_) => Err(Status::Library),
        Err(error @ (Status::Library | Status::TryAgain | Status::NoMemory | Status::NoSections)) => Err(error),
        Err(_) => Err(Status::Access),
    }
}

fn statistics() -> Result<Session, Status> {
    let session = Session::open(Service::Cmap)?;
    session.ask(Request::UseMap { map: STATS })?;
    Ok(session)
}

/// Name of a key for the one who has the object.
fn key_name(place: &str, key: &str) -> String {
    format!("{}{key}", view::beginning(place))
}

/// The value of an object's key.
pub fn get(instance: &Instance<Confdb>, place: &str, key: &str) -> Result<Value, Status> {
    if let Some(connection) = Connection::at(place) {
        return match connection.find(key).ok_or(Status::Access)? {
            Found::Fixed(value) => is_there(instance, place)?.then_some(value).ok_or(Status::Access),
            Found::There(figure) => Ok(connections::then(key, &value_of(instance, STATS, figure)?)),
        };
    }
    let (map, key) = view::in_map(&key_name(place, key));
    value_of(instance, map, key)
}

fn value_of(instance: &Instance<Confdb>, map: u32, key: String) -> Result<Value, Status> {
    match ask(instance, map, Request::Get { key })? {
        Some(Answer::Value { value }) => Ok(value),
        _ => Err(Status::Library),
    }
}

/// Sets an object's key.
pub fn set(instance: &Instance<Confdb>, place: &str, key: &str, value: Value) -> Result<(), Status> {
    let (map, key) = view::in_map(&key_name(place, key));
    ask(instance, map, Request::Set { key, value }).map(|_| ())
}

/// Deletes an object's key.
pub fn delete(instance: &Instance<Confdb>, place: &str, key: &str) -> Result<(), Status> {
    let (map, key) = view::in_map(&key_name(place, key));
    ask(instance, map, Request::Delete { key }).map(|_| ())
}

/// Adds to a number; returns what it is then.
pub fn adjust(instance: &Instance<Confdb>, place: &str, key: &str, step: i32) -> Result<Value, Status> {
    let (map, key) = view::in_map(&key_name(place, key));
    match ask(instance, map, Request::Adjust { key, step })? {
        Some(Answer::Value { value }) => Ok(value),
        _ => Err(Status::Library),
    }
}

/// Hands out keys of a map that begin alike, until `wanted` has enough.
fn each(
    instance: &Instance<Confdb>,
    map: u32,
    prefix: String,
    mut wanted: impl FnMut(String, Value) -> bool,
) -> Result<(), Status> {
    let iteration = match ask(instance, map, Request::IterationStart { prefix })? {
        Some(Answer::Iteration { iteration }) => iteration,
        _ => return Err(Status::Library),
    };
    let result = loop {
        match ask(instance, map, Request::IterationNext { iteration }) {
            Ok(Some(Answer::Item { key, value })) => {
                if !wanted(key, value) {
                    break Ok(());
                }
            }
            Ok(_) => break Err(Status::Library),
            Err(Status::NoSections) => break Ok(()),
            Err(error) => break Err(error),
        }
    };
    ask(instance, map, Request::IterationEnd { iteration })?;
    result
}

/// Names of all keys that an object and its parts have in the map where the object's own are.
pub fn keys(instance: &Instance<Confdb>, place: &str) -> Result<Vec<String>, Status> {
    let start = view::beginning(place);
    if Connection::at(place).is_some() {
        let keys = Connection::keys().map(|key| start.clone() + key);
        return Ok(if is_there(instance, place)? { keys.collect() } else { Vec::new() });
    }
    let (map, prefix) = view::in_map(&start);
    let mut keys = keys_of(instance, map, prefix)?;
    // What was moved away from there is no part of it.
    keys.retain(|key| key.starts_with(&start));
    Ok(keys)
}

/// Names here of all keys of a map that begin so there.
pub fn keys_of(instance: &Instance<Confdb>, map: u32, prefix: String) -> Result<Vec<String>, Status> {
    let mut keys = Vec::new();
    each(instance, map, prefix, |key, _| {
        keys.extend(view::shown_as(map, &key));
        true
    })?;
    Ok(keys)
}

/// Places of all connections whose keys begin so in the map of statistics, and what those do.
pub fn connections(instance: &Instance<Confdb>, prefix: String) -> Result<Vec<(String, String)>, Status> {
    let mut found = Vec::new();
    each(instance, STATS, prefix, |key, value| {
        if let Some((start, connections::PROCESS)) = connections::split(&key) {
            let place = connections::place(start, value.as_text().unwrap_or_default());
            found.extend(place.map(|place| (start.to_owned(), place)));
        }
        true
    })?;
    Ok(found)
}

/// Whether an object is there.
pub fn is_there(instance: &Instance<Confdb>, place: &str) -> Result<bool, Status> {
    if view::is_fixed(place) {
        return Ok(true);
    }
    if let Some(connection) = Connection::at(place) {
        return match value_of(instance, STATS, connection.there() + connections::PROCESS) {
            Ok(_) => Ok(true),
            Err(Status::Access) => Ok(false),
            Err(error) => Err(error),
        };
    }
    let (map, prefix) = view::in_map(&view::beginning(place));
    let mut found = false;
    each(instance, map, prefix, |key, _| {
        found = view::shown_as(map, &key).is_some();
        !found
    })?;
    Ok(found)
}

/// Places of an object's parts.
pub fn parts(instance: &Instance<Confdb>, place: &str) -> Result<Vec<String>, Status> {
    let mut parts: Vec<String> = Vec::new();
    let start = view::beginning(place);
    let mut push = |part: &str| {
        if !parts.iter().any(|other| other == part) {
            parts.push(part.to_owned());
        }
    };
    for key in keys(instance, place)? {
        if let Some(Ok(part)) = view::part_of(place, &key) {
            push(part);
        }
    }
    view::moved_here(place).for_each(|part| push(&format!("{start}{part}")));
    if place == connections::AROUND {
        parts.extend(connections(instance, connections::THERE.to_owned())?.into_iter().map(|(_, place)| place));
        // Others come and go without end; their numbers do not stay.
        objects::keep(&instance.connection, place, &parts);
    }
    Ok(parts)
}
