//! Sets aside the files that a replica gives up, because they may be the last copy of some updates.
//!
//! Each copy is a subdirectory, which only an operator removes. It has the layout of a replica's directory.

use std::io;

use super::files::Files;
use super::identity;
use crate::replica::public::Stamp;

/// The most copies in one directory, which bounds their disk space. A replica that needs another one stays out.
const COPIES_MAX: usize = 3;
const DAMAGED: &str = "damaged-";
const OVERRULED: &str = "overruled-";

pub fn has_copies(names: &[String]) -> bool {
    !among(names).is_empty()
}

/// The copies among the names in a directory.
pub fn among(names: &[String]) -> Vec<String> {
    let is_copy = |name: &&String| name.starts_with(DAMAGED) || name.starts_with(OVERRULED);
    let mut copies = Vec::from_iter(names.iter().filter(is_copy).cloned());
    copies.sort();
    copies
}

/// Moves these damaged files into a new subdirectory, and returns its name. `names` are all in the directory.
pub fn move_damaged(files: &dyn Files, damaged: &[String], names: &[String]) -> io::Result<String> {
    let taken = names.iter().filter_map(|name| name.strip_prefix(DAMAGED)?.parse::<u32>().ok());
    let subdirectory = format!("{DAMAGED}{}", u64::from(taken.max().unwrap_or(0)) + 1);
    check_room(names, &subdirectory)?;
    // The identity goes first. If the power fails halfway, the remaining files cannot pass for an intact directory.
    if names.iter().any(|name| name == identity::NAME) {
        files.move_into(identity::NAME, &subdirectory)?;
        files.sync()?;
    }
    for name in damaged {
        files.move_into(name, &subdirectory)?;
    }
    files.sync()?;
    Ok(subdirectory)
}

/// Keeps the `kept` files of a state with this stamp. They also stay in place until a batch has replaced them, so a
/// crash leaves an intact directory, and the next attempt completes the same copy.
pub fn link_overruled(files: &dyn Files, kept: &[String], stamp: Stamp) -> io::Result<()> {
    let subdirectory = format!("{OVERRULED}{stamp}");
    check_room(&files.list()?, &subdirectory)?;
    files.link_into(kept, &subdirectory)?;
    files.sync()
}

fn check_room(names: &[String], subdirectory: &str) -> io::Result<()> {
    let mut copies = among(names);
    copies.retain(|copy| copy != subdirectory);
    if copies.len() < COPIES_MAX {
        return Ok(());
    }
    Err(io::Error::other(format!(
        "its files must be set aside, but its directory already keeps the copies {}: move one of them out of the \
         directory, and start the replica again",
        copies.join(", ")
    )))
}
