//! The configuration map: names with typed values, as `cmap_keys(7)` of corosync describes it.
//!
//! It holds the configuration from the file, and the keys that services and operators set at run time. This module is
//! the plain data structure: rules for names, sorted iteration, and a list of changes. The cmap service turns those
//! changes into notifications, and other services learn from them that their settings have changed.

use std::collections::BTreeMap;
use std::ops::Bound;

use evensong_proto::{Value, VALUE_MAX};

/// The shortest name, in bytes.
pub const NAME_MIN: usize = 3;
/// The longest name, in bytes.
pub const NAME_MAX: usize = 255;
/// Key that is 1 from the start of a reload until it has taken effect.
pub const RELOADING: &str = "config.totemconfig_reload_in_progress";
/// Key that holds the result of the last reload.
pub const RELOAD_STATUS: &str = "config.reload_status";
/// Key under which privileged clients read the cluster's secret; other clients cannot see it. The map itself holds only
/// a fingerprint of the secret.
pub const SECRET_KEY: &str = "totem.key";
/// Key that lists loopback addresses whose packets knet drops. The sandbox (a local trial cluster) uses it to partition
/// its nodes.
pub const DROP_FROM_KEY: &str = "runtime.sandbox.drop_from";
/// The size up to which clients can fill a map: its names and values, plus `ENTRY_COST` for each entry.
const BYTES_MAX: usize = 64 << 20;
/// The further bytes that only the daemon can use, so that clients cannot crowd out its keys or a reload.
const RESERVE: usize = 16 << 20;
/// The maximum number of the daemon's rejected keys that a map remembers.
const DROPPED_MAX: usize = 16;
/// The approximate overhead of an entry, in bytes.
const ENTRY_COST: usize = 64;

/// Why a map was not changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refused {
    /// The name is too short, too long or has a character that is not allowed.
    Name,
    /// The value is too long.
    Value,
    /// There is no such key.
    NotFound,
    /// The value is not an integer.
    NotANumber,
    /// The map is full.
    Full,
}

impl Refused {
    /// The reason as a clause, for operators.
    pub fn reason(self) -> &'static str {
        match self {
            Refused::Name => "its name is invalid",
            Refused::Value => "its value is too long",
            Refused::NotFound => "it does not exist",
            Refused::NotANumber => "its value is not an integer",
            Refused::Full => "the map is full",
        }
    }
}

/// One change of a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// The key.
    pub key: String,
    /// The old value; `None` if the key was created.
    pub old: Option<Value>,
    /// The new value; `None` if the key was deleted.
    pub new: Option<Value>,
}

/// The map.
#[derive(Debug, Default)]
pub struct Map {
    entries: BTreeMap<String, Value>,
    changes: Vec<Change>,
    bytes: usize,
    /// The daemon's keys whose latest value was rejected.
    dropped: BTreeMap<String, Refused>,
}

/// Whether a name can be a key.
pub fn is_name(name: &str) -> bool {
    (NAME_MIN..=NAME_MAX).contains(&name.len())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-/:".contains(&byte))
}

impl Map {
    /// The value of a key.
    pub fn get(&self, key: &str) -> Option<&Value> {
        self.entries.get(key)
    }

    /// Sets a key for a client. Setting its current value again records no change.
    pub fn set(&mut self, key: &str, value: Value) -> Result<(), Refused> {
        self.store(key, value, BYTES_MAX)
    }

    /// Sets a key for the daemon, which may use the reserve. [`Map::dropped`] reports a failure.
    pub fn put(&mut self, key: &str, value: Value) {
        let _reported = self.try_put(key, value);
    }

    /// Like [`Map::put`], for a caller that must also know of a failure itself.
    pub fn try_put(&mut self, key: &str, value: Value) -> Result<(), Refused> {
        let result = self.store(key, value, BYTES_MAX + RESERVE);
        self.dropped.remove(key);
        if let (Err(refused), true) = (result, self.dropped.len() < DROPPED_MAX) {
            self.dropped.insert(key.to_owned(), refused);
        }
        result
    }

    /// A key that the daemon has failed to set, and has neither set nor removed since.
    pub fn dropped(&self) -> Option<(&str, Refused)> {
        self.dropped.first_key_value().map(|(key, refused)| (key.as_str(), *refused))
    }

    /// Whether [`Map::dropped`] could return this key.
    pub fn has_dropped(&self, key: &str) -> bool {
        self.dropped.contains_key(key)
    }

    /// Stops reporting a key that the daemon has failed to set. Any earlier value stays.
    pub fn forget_dropped(&mut self, key: &str) {
        self.dropped.remove(key);
    }

    /// Whether a client could no longer add a key of the largest size.
    pub fn is_full(&self) -> bool {
        self.bytes + NAME_MAX + VALUE_MAX + ENTRY_COST > BYTES_MAX
    }

    fn store(&mut self, key: &str, value: Value, limit: usize) -> Result<(), Refused> {
        if value.bytes().len() > VALUE_MAX {
            return Err(Refused::Value);
        }
        let new_len = value.bytes().len();
        match self.entries.get_mut(key) {
            Some(stored) if *stored == value => {}
            Some(stored) => {
                let old_len = stored.bytes().len();
                // An existing key accepts a small value even in a full map, so that services can keep their state keys
                // current.
                if new_len > old_len.max(ENTRY_COST) && self.bytes - old_len + new_len > limit {
                    return Err(Refused::Full);
                }
                let old = std::mem::replace(stored, value.clone());
                self.bytes = self.bytes + new_len - old.bytes().len();
                self.changes.push(Change { key: key.to_owned(), old: Some(old), new: Some(value) });
            }
            None if !is_name(key) => return Err(Refused::Name),
            None => {
                let cost = key.len() + new_len + ENTRY_COST;
                if self.bytes + cost > limit {
                    return Err(Refused::Full);
                }
                self.bytes += cost;
                self.entries.insert(key.to_owned(), value.clone());
                self.changes.push(Change { key: key.to_owned(), old: None, new: Some(value) });
            }
        }
        Ok(())
    }

    /// Sets an existing key without recording a change. This is for statistics that are computed when they are read.
    pub fn refresh(&mut self, key: &str, value: Value) {
        if let Some(stored) = self.entries.get_mut(key) {
            self.bytes = self.bytes + value.bytes().len() - stored.bytes().len();
            *stored = value;
        }
    }

    /// Deletes a key, which must exist.
    pub fn delete(&mut self, key: &str) -> Result<(), Refused> {
        self.get(key).ok_or(Refused::NotFound)?;
        self.remove(key);
        Ok(())
    }

    /// Deletes a key if it exists.
    pub fn remove(&mut self, key: &str) {
        self.dropped.remove(key);
        let Some(old) = self.entries.remove(key) else { return };
        self.bytes -= key.len() + old.bytes().len() + ENTRY_COST;
        self.changes.push(Change { key: key.to_owned(), old: Some(old), new: None });
    }

    /// Deletes all keys that start with `prefix`.
    pub fn delete_all(&mut self, prefix: &str) {
        while let Some(key) = self.next(prefix, None).map(|(key, _)| key.to_owned()) {
            self.remove(&key);
        }
    }

    /// Adds `step` to an integer, which wraps at its width. Returns the new value.
    pub fn adjust(&mut self, key: &str, step: i32) -> Result<Value, Refused> {
        let sum = self.get(key).ok_or(Refused::NotFound)?.plus(step).ok_or(Refused::NotANumber)?;
        self.set(key, sum.clone())?;
        Ok(sum)
    }

    /// The first key that starts with `prefix` and comes after `after`, in byte order.
    pub fn next(&self, prefix: &str, after: Option<&str>) -> Option<(&str, &Value)> {
        let start = after.map_or(Bound::Included(prefix), Bound::Excluded);
        let (key, value) = self.entries.range::<str, _>((start, Bound::Unbounded)).next()?;
        key.starts_with(prefix).then_some((key.as_str(), value))
    }

    /// All keys that start with `prefix`, in order.
    pub fn iter<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = (&'a str, &'a Value)> {
        let range = self.entries.range::<str, _>((Bound::Included(prefix), Bound::Unbounded));
        range.take_while(move |(key, _)| key.starts_with(prefix)).map(|(key, value)| (key.as_str(), value))
    }

    /// Removes and returns the recorded changes, oldest first.
    pub fn take_changes(&mut self) -> Vec<Change> {
        std::mem::take(&mut self.changes)
    }

    /// Whether there are changes that `take_changes` has not returned yet.
    pub fn has_changes(&self) -> bool {
        !self.changes.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_names_and_oversized_values_are_rejected() {
        let mut map = Map::default();
        for bad in ["", "ab", "a b c", "totem.tok\u{e9}n", &"x".repeat(256)] {
            assert_eq!(map.set(bad, Value::U8(1)), Err(Refused::Name), "{bad}");
        }
        for good in ["abc", "a/b:c_d-e.f", &"x".repeat(255)] {
            assert_eq!(map.set(good, Value::U8(1)), Ok(()), "{good}");
        }
        assert_eq!(map.set("long", Value::Binary(vec![0; VALUE_MAX + 1])), Err(Refused::Value));
    }

    #[test]
    fn changes_record_old_and_new_values_and_skip_equal_ones() {
        let mut map = Map::default();
        let change = |old: Option<u8>, new: Option<u8>| Change {
            key: "one".into(),
            old: old.map(Value::U8),
            new: new.map(Value::U8),
        };
        map.set("one", Value::U8(1)).expect("a good key");
        map.set("one", Value::U8(1)).expect("a good key");
        map.adjust("one", -2).expect("a number");
        map.delete("one").expect("the key exists");
        assert_eq!(map.take_changes(), [change(None, Some(1)), change(Some(1), Some(255)), change(Some(255), None)]);
        assert_eq!(map.delete("one"), Err(Refused::NotFound));
        assert_eq!((map.has_changes(), map.bytes), (false, 0));
    }

    #[test]
    fn a_full_map_also_rejects_large_values_for_existing_keys() {
        let mut map = Map::default();
        map.set("small", Value::U8(1)).expect("there is room");
        let large = Value::Binary(vec![0; VALUE_MAX]);
        let full = (0..).map(|n| map.set(&format!("large.{n}"), large.clone())).find(Result::is_err);
        assert_eq!(full, Some(Err(Refused::Full)));
        assert_eq!(map.set("small", large.clone()), Err(Refused::Full));
        assert_eq!((map.set("small", Value::U64(1)), map.set("large.0", Value::U8(1))), (Ok(()), Ok(())));
        assert_eq!(map.set("small", large), Ok(()));
    }

    #[test]
    fn iteration_is_sorted_and_survives_a_deleted_key() {
        let mut map = Map::default();
        for key in ["node.2", "node.10", "nodes", "nod", "node.1"] {
            map.set(key, Value::text("x")).expect("a good key");
        }
        let all: Vec<&str> = map.iter("node").map(|(key, _)| key).collect();
        assert_eq!(all, ["node.1", "node.10", "node.2", "nodes"]);
        map.delete("node.10").expect("the key exists");
        assert_eq!(map.next("node", Some("node.10")).map(|(key, _)| key), Some("node.2"));
        assert_eq!(map.next("node", Some("nodes")), None);
    }
}
