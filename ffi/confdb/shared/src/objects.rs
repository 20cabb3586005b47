//! Assigns numbers to confdb objects, from which the client's object handles are made.
//!
//! An object is identified by its path, which is its cmap key prefix (see `view.rs`). A path keeps its number while the
//! object exists, and the number is the same on all connections of the process.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

use evensong_connection::Connection;
use evensong_proto::{fallible, Status};
use once_cell::sync::Lazy;
use parking_lot::Mutex;

/// The number of the root object.
pub const ROOT: u32 = 0;

static OBJECTS: Lazy<Mutex<Objects>> = Lazy::new(Mutex::default);

/// A two-way map between numbers, which start at 1, and paths. The entry of a destroyed object is removed.
#[derive(Default)]
struct Objects {
    last: u32,
    paths: BTreeMap<u32, Arc<str>>,
    numbers: BTreeMap<Arc<str>, u32>,
}

/// Returns the number of a path, assigning one if necessary. `connection` is used only to lock the table in a way that
/// cannot hang in a forked child.
pub fn number(connection: &Connection, path: &str) -> Result<u32, Status> {
    if path.is_empty() {
        return Ok(ROOT);
    }
    let mut objects = connection.lock(&OBJECTS).ok_or(Status::TryAgain)?;
    if let Some(number) = objects.numbers.get(path) {
        return Ok(*number);
    }
    let path: Arc<str> = path.into();
    let number = objects.last.checked_add(1).ok_or(Status::NoMemory)?;
    objects.last = number;
    objects.paths.insert(number, path.clone());
    objects.numbers.insert(path, number);
    Ok(number)
}

/// Returns the path for a number. An unknown number gives `CS_ERR_ACCESS`, confdb's error for a missing object.
pub fn path(connection: &Connection, number: u32) -> Result<Arc<str>, Status> {
    if number == ROOT {
        return Ok("".into());
    }
    let objects = connection.lock(&OBJECTS).ok_or(Status::TryAgain)?;
    objects.paths.get(&number).cloned().ok_or(Status::Access)
}

/// Releases the numbers of an object and its descendants.
pub fn forget(connection: &Connection, path: &str) {
    // Locking can fail in a forked child, where the lock may never be released. The stale numbers then remain, which is
    // harmless because each call looks the object up in cmap.
    let Some(mut objects) = connection.lock(&OBJECTS) else { return };
    objects.remove_descendants(path, &[]);
    objects.remove(path);
}

/// Releases the numbers of an object's descendants, except for the listed children.
pub fn forget_except(connection: &Connection, path: &str, children: &[String]) -> Result<(), Status> {
    let mut children = fallible::collect(children.iter().map(String::as_str))?;
    children.sort_unstable();
    if let Some(mut objects) = connection.lock(&OBJECTS) {
        objects.remove_descendants(path, &children);
    }
    Ok(())
}

impl Objects {
    /// Removes the descendants of `path` that are not in the sorted list `kept`.
    fn remove_descendants(&mut self, path: &str, kept: &[&str]) {
        let prefix = format!("{path}.");
        let mut next = self.first_from(Bound::Included(&prefix));
        while let Some(descendant) = next.filter(|other| other.starts_with(&prefix)) {
            if kept.binary_search(&&*descendant).is_err() {
                self.remove(&descendant);
            }
            next = self.first_from(Bound::Excluded(&descendant));
        }
    }

    fn first_from(&self, start: Bound<&str>) -> Option<Arc<str>> {
        self.numbers.range::<str, _>((start, Bound::Unbounded)).next().map(|(path, _)| path.clone())
    }

    fn remove(&mut self, path: &str) {
        if let Some(number) = self.numbers.remove(path) {
            self.paths.remove(&number);
        }
    }
}
