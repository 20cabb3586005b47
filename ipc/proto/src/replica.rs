//! The notice with which a replica tells its daemon why it does not work, for `evensong status`.
//!
//! A notice is the binary value of a cmap `Set` of [`NOTICE_KEY`] in the statistics map. An earlier daemon refuses that
//! request like any other write to this map, and keeps the connection. The notice belongs to its connection: the next
//! one replaces it, and it ends with the connection.
//!
//! The value is UTF-8, with a NUL between two fields: the group's name, the process id in decimal, and then a name
//! and a text for each condition.
//!
//! A replica's other values are in its [`Report`], because a daemon of release 0.7.0 shows each condition as a problem.

mod report;

use std::collections::BTreeMap;

pub use self::report::{Activity, Comparison, Measurements, Report, REPORT_KEY};
use crate::text::printable;

/// The name of a replica's cpg group is this prefix and the name that its program gives.
pub const GROUP_PREFIX: &str = "replica:";
/// Most bytes of the printable name of a cpg group.
pub const GROUP_MAX: usize = 4 * 128;
/// A `Set` of this key of the statistics map retires the group whose printable name is the value.
pub const RETIRE_KEY: &str = "stats.replica.retire";
/// Setting this key of the configuration map to the printable name of a group makes its local replicas start a
/// comparison of digests. Each replica watches the keys with this prefix anyway, to notice reloads.
pub const CHECK_KEY: &str = "config.replica_check";

/// The key that takes a notice. It cannot be read.
pub const NOTICE_KEY: &str = "stats.replica.notice";
/// The condition whose text says what the replica waits for.
pub const WAITING: &str = "waiting";
/// The condition whose text is the error of a step that the replica keeps repeating.
pub const RETRYING: &str = "retrying";
/// The condition whose text says what was damaged in the directory of a replica that waits.
pub const DAMAGE: &str = "damage";

/// Most conditions in a notice.
const CONDITIONS_MAX: usize = 4;
/// Most bytes of each field.
const FIELD_MAX: usize = 600;

/// The conditions of one replica. All fields are printable, and their number and size are bounded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Notice {
    group: String,
    pid: u32,
    conditions: BTreeMap<String, String>,
}

impl Notice {
    /// A notice without conditions about the member `pid` of the cpg group with this name.
    pub fn new(group: &str, pid: u32) -> Notice {
        Notice { group: field(group), pid, conditions: BTreeMap::new() }
    }

    /// Adds or replaces a condition. A daemon also shows conditions whose names it does not know. Those beyond the
    /// limit are left out.
    pub fn set(&mut self, name: &str, text: &str) {
        let name = field(name);
        if self.conditions.len() < CONDITIONS_MAX || self.conditions.contains_key(&name) {
            self.conditions.insert(name, field(text));
        }
    }

    /// The name of the cpg group.
    pub fn group(&self) -> &str {
        &self.group
    }

    /// The process id by which the group knows the replica. In a container, the daemon would see another, or none.
    pub fn pid(&self) -> u32 {
        self.pid
    }

    /// The text of each condition, by its name.
    pub fn conditions(&self) -> &BTreeMap<String, String> {
        &self.conditions
    }

    /// The value for [`NOTICE_KEY`].
    pub fn encode(&self) -> Vec<u8> {
        let pid = self.pid.to_string();
        let mut fields = vec![self.group.as_str(), pid.as_str()];
        for (name, text) in &self.conditions {
            fields.push(name);
            fields.push(text);
        }
        fields.join("\0").into_bytes()
    }

    /// Reads a client's value. Returns `None` if that is no UTF-8, or lacks a valid field.
    pub fn decode(bytes: &[u8]) -> Option<Notice> {
        let mut fields = std::str::from_utf8(bytes).ok()?.split('\0');
        let group = fields.next()?;
        let pid = fields.next()?.parse().ok()?;
        let mut notice = Notice::new(group, pid);
        while let Some(name) = fields.next() {
            notice.set(name, fields.next()?);
        }
        Some(notice)
    }
}

fn field(text: &str) -> String {
    let escaped = printable(text);
    let mut end = escaped.len().min(FIELD_MAX);
    while !escaped.is_char_boundary(end) {
        end -= 1;
    }
    escaped[..end].to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_encoding_is_fixed_and_no_text_can_add_a_field() {
        let mut notice = Notice::new("replica:a\0b", 7);
        notice.set(WAITING, "quorum\n");
        assert_eq!(notice.encode(), b"replica:a\\x00b\x007\0waiting\0quorum\\x0A");
        assert_eq!(Notice::decode(&notice.encode()), Some(notice));
        assert_eq!([&b"g\x007\0waiting"[..], b"g\0-1", b"g", b"\xff"].map(Notice::decode), [const { None }; 4]);
    }

    #[test]
    fn a_notice_is_bounded_whatever_a_client_sends() {
        let long = format!("a{}", "é".repeat(1000));
        let conditions: String = (0..7).map(|number| format!("\0{number}\0{long}")).collect();
        let notice = Notice::decode(format!("{long}\x007{conditions}").as_bytes()).expect("a valid notice");
        assert_eq!((notice.group().len(), notice.conditions().len()), (FIELD_MAX - 1, CONDITIONS_MAX));
        assert!(notice.conditions().values().all(|text| text.len() == FIELD_MAX - 1));
    }
}
