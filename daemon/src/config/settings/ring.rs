//! Reads the Totem timers and limits. The core owns their defaults.

use evensong_core::config::TotemOptions;

use crate::config::keys::tree::{Entry, Section};
use crate::config::keys::value::parse_int;

/// The default of `downcheck`, in milliseconds.
pub const DOWNCHECK: u32 = 1000;

/// The options that the file sets. Invalid values have already been reported, and count as unset.
pub fn options(root: &Section) -> TotemOptions {
    TotemOptions::read(|path| {
        let (section, key) = path.rsplit_once('.')?;
        let entry = root.last(section, key)?;
        match entry.value.as_str() {
            "yes" => Some(1),
            "no" => Some(0),
            _ => number(entry),
        }
    })
}

/// The interval in milliseconds at which an interface that is down is checked.
pub fn downcheck(root: &Section) -> u32 {
    options(root).downcheck.filter(|ms| *ms != 0).unwrap_or(DOWNCHECK)
}

/// The value of a timer or limit, if it is valid.
pub fn number(entry: &Entry) -> Option<u32> {
    parse_int(&entry.value).and_then(|number| u32::try_from(number).ok())
}
