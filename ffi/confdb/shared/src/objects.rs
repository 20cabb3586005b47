//! Numbers of objects: the same for a place as long as it is there, on all connections of the process.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;

use evensong_connection::Connection;
use evensong_proto::Status;
use once_cell::sync::Lazy;
use parking_lot::Mutex;

/// The object that all others are in.
pub const ROOT: u32 = 0;

static OBJECTS: Lazy<Mutex<Objects>> = Lazy::new(Mutex::default);

/// Places by number, from 1 on, and back. A place that was destroyed has its number no more.
#[derive(Default)]
struct Objects {
    last: u32,
    places: BTreeMap<u32, Arc<str>>,
    numbers: BTreeMap<Arc<str>, u32>,
}

/// The number of a place. The connection says how long to wait for others.
pub fn number(connection: &Connection, place: &str) -> Result<u32, Status> {
    if place.is_empty() {
        return Ok(ROOT);
    }
    let mut objects = connection.lock(&OBJECTS).ok_or(Status::TryAgain)?;
    if let Some(number) = objects.numbers.get(place) {
        return Ok(*number);
    }
    let place: Arc<str> = place.into();
    let number = objects.last.checked_add(1).ok_or(Status::NoMemory)?;
    objects.last = number;
    objects.places.insert(number, place.clone());
    objects.numbers.insert(place, number);
    Ok(number)
}

/// The place of a number; `CS_ERR_ACCESS` where there is none, as for all that fails with objects.
pub fn place(connection: &Connection, number: u32) -> Result<Arc<str>, Status> {
    if number == ROOT {
        return Ok("".into());
    }
    let objects = connection.lock(&OBJECTS).ok_or(Status::TryAgain)?;
    objects.places.get(&number).cloned().ok_or(Status::Access)
}

/// Forgets the numbers of a place and of all in it.
pub fn forget(connection: &Connection, place: &str) {
    // In a child that finds it locked for ever they stay: what they lead to is looked up each time.
    let Some(mut objects) = connection.lock(&OBJECTS) else { return };
    let mut gone = objects.inside(place);
    gone.push(place.into());
    objects.remove(&gone);
}

/// Forgets the numbers of all in a place but of these parts.
pub fn keep(connection: &Connection, place: &str, parts: &[String]) {
    let Some(mut objects) = connection.lock(&OBJECTS) else { return };
    let parts: BTreeSet<&str> = parts.iter().map(String::as_str).collect();
    let mut gone = objects.inside(place);
    gone.retain(|place| !parts.contains(&**place));
    objects.remove(&gone);
}

impl Objects {
    fn inside(&self, place: &str) -> Vec<Arc<str>> {
        let start = format!("{place}.");
        let range = (Bound::Included(start.as_str()), Bound::Unbounded);
        let inside = self.numbers.range::<str, _>(range).take_while(|(other, _)| other.starts_with(&start));
        inside.map(|(other, _)| other.clone()).collect()
    }

    fn remove(&mut self, gone: &[Arc<str>]) {
        for number in gone.iter().filter_map(|place| self.numbers.remove(place)) {
            self.places.remove(&number);
        }
    }
}
