//! The `interface` sections of one link, merged: the last value of a key applies.

use std::str::FromStr;

use crate::config::keys::tree::{Entry, Section};
use crate::config::keys::value::parse_int;

/// The default UDP port of link 0.
pub const PORT: u16 = 5405;

/// The settings of one link. A link needs no section.
pub struct Interface<'a> {
    sections: Vec<&'a Section>,
}

impl<'a> Interface<'a> {
    /// Collects the sections of `link`.
    pub fn new(root: &'a Section, link: u8) -> Interface<'a> {
        let mut sections = root.all("totem.interface");
        sections.retain(|section| link_number(section) == i64::from(link));
        Interface { sections }
    }

    /// The entry in effect for `key`.
    pub fn get(&self, key: &str) -> Option<&'a Entry> {
        self.sections.iter().rev().find_map(|section| section.get(key))
    }

    /// A number, unless it is unset, invalid or 0, which all select the default.
    pub fn nonzero<T: FromStr + Default + PartialEq>(&self, key: &str) -> Option<T> {
        self.get(key)?.value.parse().ok().filter(|number| *number != T::default())
    }
}

/// The link that a section configures. As in corosync 3, `ringnumber` does not select one.
pub fn link_number(section: &Section) -> i64 {
    section.get("linknumber").and_then(|entry| parse_int(&entry.value)).unwrap_or(0)
}

/// The port of a link without `mcastport`. This is 5405 plus the link number. As in corosync, the number counts twice
/// if this link or a lower one has `broadcast: yes`, although knet never broadcasts.
pub fn default_port(link: u8, has_broadcast: impl Fn(u8) -> bool) -> u16 {
    PORT + u16::from(link) * if (0..=link).any(has_broadcast) { 2 } else { 1 }
}

/// The UDP port of a link.
pub fn port(root: &Section, link: u8) -> u16 {
    let has_broadcast = |link| Interface::new(root, link).get("broadcast").is_some_and(|entry| entry.value == "yes");
    Interface::new(root, link).nonzero("mcastport").unwrap_or_else(|| default_port(link, has_broadcast))
}
