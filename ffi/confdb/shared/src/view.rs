//! The mapping between confdb's tree of objects and cmap's dotted key names, and between their value types.
//!
//! A confdb object is a key prefix without its final dot, called its path here: the key `totem.token` is the key
//! `token` of the object with the path `totem`. The root object has the empty path. There are three complications:
//!
//! - Some keys have other names in cmap than they had in corosync 1 (`MOVED`).
//! - Sibling objects can share a name, so their paths are numbered (`LISTS` and `candidates`).
//! - An object can exist without keys, so the library gives it a hidden marker key (`MARKER`).

use std::borrow::Cow;

use evensong_proto::Value;

use crate::connections::{self, Connection, PARENT_PATH};

/// The configuration map.
pub const CONFIG: u32 = 0;
/// The statistics map.
pub const STATS: u32 = 1;

/// The name of the marker key, which keeps an object in existence while it has no other key. Clients never see it.
pub const MARKER: &str = "/";

/// Prefixes whose numbered entries are sibling objects with one name: `totem.interface.0` is a child of `totem` named
/// `interface`.
const LISTS: [&str; 3] = ["totem.interface", "nodelist.node", "logging.logger_subsys"];

/// Prefixes that moved since corosync 1: (confdb prefix, map, cmap prefix).
const MOVED: [(&str, u32, &str); 4] = [
    ("runtime.totem.pg.mrp.srp.members.", CONFIG, "runtime.members."),
    ("runtime.totem.pg.mrp.srp.", STATS, "stats.srp."),
    ("runtime.totem.pg.", STATS, "stats.pg."),
    ("runtime.connections.", STATS, "stats.ipcs.global."),
];

/// The top-level objects that come from corosync.conf. In corosync 1, all their values were strings.
const FROM_FILE: [&str; 6] = ["totem", "logging", "quorum", "nodelist", "system", "uidgid"];

/// Returns the prefix of all keys of an object and its descendants.
pub fn key_prefix(path: &str) -> String {
    if path.is_empty() {
        String::new()
    } else {
        format!("{path}.")
    }
}

/// Converts a confdb key name or prefix to its map and its name in that map.
pub fn in_map(name: &str) -> (u32, String) {
    let moved = MOVED.iter().find_map(|(old, map, new)| Some((*map, format!("{new}{}", name.strip_prefix(old)?))));
    moved.unwrap_or((CONFIG, name.to_owned()))
}

/// Converts a key of a map to its confdb name. Returns `None` if confdb does not show the key.
pub fn confdb_name(map: u32, key: &str) -> Option<String> {
    let moved = MOVED.iter().filter(|(_, of, _)| *of == map);
    let moved = moved.filter_map(|(old, _, new)| Some(format!("{old}{}", key.strip_prefix(new)?))).next();
    moved.or_else(|| (map == CONFIG).then(|| key.to_owned()))
}

/// Returns the maps and cmap prefixes to track for an object. With `below`, they also cover the descendants whose keys
/// have other cmap prefixes.
pub fn tracked_prefixes(path: &str, below: bool) -> Vec<(u32, String)> {
    if let Some(connection) = Connection::at(path) {
        return vec![(STATS, connection.stats_prefix())];
    }
    let start = key_prefix(path);
    let mut found = vec![in_map(&start)];
    for (_, map, new) in MOVED.iter().filter(|(old, ..)| old.starts_with(&start) && *old != start) {
        let is_in = |(of, key_prefix): &(u32, String)| of == map && new.starts_with(key_prefix.as_str());
        if below && !found.iter().any(is_in) {
            found.push((*map, (*new).to_owned()));
        }
    }
    // The objects of IPC connections come from the statistics map. Their parent needs those keys even without `below`,
    // to report when a child is created or destroyed.
    if path == PARENT_PATH || below && PARENT_PATH.starts_with(&start) {
        found.push((STATS, connections::STATS_PREFIX.to_owned()));
    }
    found
}

/// Returns the names of the children that an object has because a prefix in `MOVED` lies below it. Names may repeat.
pub fn moved_children(path: &str) -> impl Iterator<Item = &'static str> {
    let start = key_prefix(path);
    MOVED.iter().filter_map(move |(old, _, _)| old.strip_prefix(start.as_str())?.split_once('.')).map(|child| child.0)
}

/// Whether an object exists even without keys, which is true for the prefixes in `MOVED` and their ancestors.
pub fn always_exists(path: &str) -> bool {
    let start = key_prefix(path);
    MOVED.iter().any(|(old, _, _)| old.starts_with(start.as_str()))
}

/// Classifies a key relative to the object at `path`. Returns `Ok` with the path of the child that contains the key,
/// `Err` with the key's short name if it is the object's own key, and `None` if it is neither.
pub fn child_of<'a>(path: &str, key: &'a str) -> Option<Result<&'a str, &'a str>> {
    let start = if path.is_empty() { 0 } else { key.strip_prefix(path)?.starts_with('.').then_some(path.len() + 1)? };
    let rest = &key[start..];
    let Some((name, inside)) = rest.split_once('.') else { return Some(Err(rest)) };
    let child = &key[..start + name.len()];
    if !LISTS.contains(&child) {
        return Some(Ok(child));
    }
    // A key directly under a list prefix, with no entry number, belongs to no object.
    let (number, _) = inside.split_once('.')?;
    Some(Ok(&key[..child.len() + 1 + number.len()]))
}

/// If `path` is an entry of one of the `LISTS`, returns that list's prefix.
fn list_of(path: &str) -> Option<&str> {
    path.rsplit_once('.').map(|(list, _)| list).filter(|list| LISTS.contains(list))
}

/// Returns the path of an object's parent, or `None` if the object is the root, which has no parent.
pub fn parent(path: &str) -> Option<&str> {
    if path.is_empty() {
        return None;
    }
    Some(list_of(path).unwrap_or(path).rsplit_once('.').map_or("", |(parent, _)| parent))
}

/// Returns the name of an object, without the number that distinguishes the paths of siblings with the same name. The
/// name of the root object is the string "parent".
pub fn name(path: &str) -> Cow<'_, str> {
    if path.is_empty() {
        return "parent".into();
    }
    let path = list_of(path).unwrap_or(path);
    let name = path.rsplit_once('.').map_or(path, |(_, name)| name);
    match name.rsplit_once(':') {
        _ if Connection::at(path).is_some() => connections::name(name),
        Some((name, number)) if !name.is_empty() && number.parse::<u32>().is_ok() => name.into(),
        _ => name.into(),
    }
}

/// Returns the possible paths for a new child of `path`, in order of preference: `name`, `name:2`, `name:3` and so on,
/// or `name.0`, `name.1` and so on for one of the `LISTS`.
pub fn candidates(path: &str, name: &str) -> impl Iterator<Item = String> {
    let own = format!("{}{name}", key_prefix(path));
    let is_list = LISTS.contains(&own.as_str());
    (0..u32::MAX).map(move |number| match number {
        number if is_list => format!("{own}.{number}"),
        0 => own.clone(),
        number => format!("{own}:{}", number + 1),
    })
}

/// Whether a string is a valid name for an object or key. Dots are not allowed, because they separate path components.
pub fn is_name(name: &str) -> bool {
    !name.is_empty()
        && name != MARKER
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-/:".contains(&byte))
}

fn is_from_file(path: &str) -> bool {
    FROM_FILE.contains(&path.split('.').next().unwrap_or_default())
}

/// Types of values, numbered as in `confdb.h`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names are the types")]
pub enum Type {
    Int16 = 0,
    Uint16 = 1,
    Int32 = 2,
    Uint32 = 3,
    Int64 = 4,
    Uint64 = 5,
    Float = 6,
    Double = 7,
    String = 8,
    Any = 9,
}

/// Converts a cmap value to the type and bytes that a confdb client receives. An integer in one of the `FROM_FILE`
/// objects becomes a decimal string.
pub fn to_client(path: &str, value: &Value) -> (Type, Vec<u8>) {
    if is_from_file(path) {
        if let Some(text) = number_text(value) {
            return (Type::String, Value::text(text).c_bytes().into_owned());
        }
    }
    let kind = match value {
        // confdb has no 8-bit types, so these are widened to 16 bits, or to 32 for a `U8` under `runtime.totem`.
        Value::I8(value) => return (Type::Int16, i16::from(*value).to_ne_bytes().to_vec()),
        Value::U8(value) if path.starts_with("runtime.totem.") => {
            return (Type::Uint32, u32::from(*value).to_ne_bytes().to_vec())
        }
        Value::U8(value) => return (Type::Uint16, u16::from(*value).to_ne_bytes().to_vec()),
        Value::I16(_) => Type::Int16,
        Value::U16(_) => Type::Uint16,
        Value::I32(_) => Type::Int32,
        Value::U32(_) => Type::Uint32,
        Value::I64(_) => Type::Int64,
        Value::U64(_) => Type::Uint64,
        Value::Float(_) => Type::Float,
        Value::Double(_) => Type::Double,
        Value::Text(_) => Type::String,
        Value::Binary(_) => Type::Any,
    };
    (kind, value.c_bytes().into_owned())
}

fn number_text(value: &Value) -> Option<String> {
    Some(match value {
        Value::I8(value) => value.to_string(),
        Value::U8(value) => value.to_string(),
        Value::I16(value) => value.to_string(),
        Value::U16(value) => value.to_string(),
        Value::I32(value) => value.to_string(),
        Value::U32(value) => value.to_string(),
        Value::I64(value) => value.to_string(),
        Value::U64(value) => value.to_string(),
        Value::Float(_) | Value::Double(_) | Value::Text(_) | Value::Binary(_) => return None,
    })
}

/// Converts the bytes that a client writes to a key. If the key has an `existing` value, its type is kept, as in
/// corosync 1. Returns `None` if the bytes are invalid for the type that the key has or, if it is new, would get.
///
/// In the `FROM_FILE` objects, a number must be given as decimal text, and a new key becomes a string. Elsewhere, a
/// number may be binary or decimal text, and a new key becomes binary data.
pub fn set(path: &str, existing: Option<&Value>, bytes: &[u8]) -> Option<Value> {
    let from_file = is_from_file(path);
    match existing {
        None if from_file => as_text(bytes),
        None => Some(Value::Binary(bytes.to_vec())),
        Some(Value::Text(_)) => as_text(bytes),
        Some(Value::Binary(_)) => Some(Value::Binary(bytes.to_vec())),
        Some(existing) => {
            let exact = if from_file { None } else { narrowed(existing, bytes) };
            exact.or_else(|| parsed(existing.kind(), as_text(bytes)?.as_text()?))
        }
    }
}

/// Converts the bytes of a key that a client creates with the type `kind`. An existing setting from corosync.conf keeps
/// its type instead.
pub fn created(path: &str, existing: Option<&Value>, bytes: &[u8], kind: u32) -> Option<Value> {
    match existing {
        Some(existing) if is_from_file(path) => set(path, Some(existing), bytes),
        _ => typed(path, kind, bytes),
    }
}

/// Converts the bytes of a new key with the confdb type `kind`. An unknown type is treated as `Type::Any`. Returns
/// `None` if the bytes are invalid for the type.
fn typed(path: &str, kind: u32, bytes: &[u8]) -> Option<Value> {
    // The cmap type numbers (`cmap_value_types_t`), indexed by confdb type. 11 is the string type.
    const KINDS: [u8; 9] = [3, 4, 5, 6, 7, 8, 9, 10, 11];
    match KINDS.get(kind as usize) {
        Some(11) => as_text(bytes),
        Some(kind) => Value::from_bytes(*kind, bytes),
        None => set(path, None, bytes),
    }
}

/// Converts a string, with or without its terminating NUL. Bytes that contain another NUL are stored as binary data.
fn as_text(bytes: &[u8]) -> Option<Value> {
    let text = bytes.strip_suffix(&[0]).unwrap_or(bytes);
    Some(if text.contains(&0) { Value::Binary(bytes.to_vec()) } else { Value::Text(text.to_vec()) })
}

/// Reads a binary number of the type of `existing`. Clients see 8-bit values as 16-bit ones, so those are narrowed
/// again.
fn narrowed(existing: &Value, bytes: &[u8]) -> Option<Value> {
    match existing {
        Value::I8(_) => i16::from_ne_bytes(bytes.try_into().ok()?).try_into().ok().map(Value::I8),
        Value::U8(_) => u16::from_ne_bytes(bytes.try_into().ok()?).try_into().ok().map(Value::U8),
        _ => Value::from_bytes(existing.kind(), bytes),
    }
}

/// Parses a decimal string as a number of the cmap type `kind`.
fn parsed(kind: u8, text: &str) -> Option<Value> {
    let text = text.trim();
    Some(match kind {
        1 => Value::I8(text.parse().ok()?),
        2 => Value::U8(text.parse().ok()?),
        3 => Value::I16(text.parse().ok()?),
        4 => Value::U16(text.parse().ok()?),
        5 => Value::I32(text.parse().ok()?),
        6 => Value::U32(text.parse().ok()?),
        7 => Value::I64(text.parse().ok()?),
        8 => Value::U64(text.parse().ok()?),
        9 => Value::Float(text.parse::<f32>().ok()?.to_bits()),
        10 => Value::Double(text.parse::<f64>().ok()?.to_bits()),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_of_a_list_are_objects_named_after_the_list() {
        assert_eq!(child_of("totem", "totem.interface.1.mcastport"), Some(Ok("totem.interface.1")));
        assert_eq!((&*name("totem.interface.1"), parent("totem.interface.1")), ("interface", Some("totem")));
        assert_eq!(child_of("totem.interface.1", "totem.interface.1.mcastport"), Some(Err("mcastport")));
        assert_eq!(child_of("totem", "totem.interface.ringnumber"), None);
        assert_eq!(child_of("totem", "totem.token"), Some(Err("token")));
        assert_eq!(child_of("totem", "totems.token"), None);
        assert_eq!(child_of("", "totem.token"), Some(Ok("totem")));
        assert_eq!((&*name("totem"), parent("totem"), parent("")), ("totem", Some(""), None));
        assert_eq!(candidates("totem", "interface").nth(1).as_deref(), Some("totem.interface.1"));
        assert_eq!(candidates("", "mine").take(2).collect::<Vec<_>>(), ["mine", "mine:2"]);
        assert_eq!((&*name("mine:2"), &*name("mine:x")), ("mine", "mine:x"));
        assert_eq!(name("runtime.connections.chat:CPG:4711:2"), "chat:CPG:4711:2");
    }

    #[test]
    fn moved_keys_appear_under_their_corosync_1_names() {
        let key = "runtime.totem.pg.mrp.srp.members.1.ip";
        assert_eq!(in_map(key), (CONFIG, "runtime.members.1.ip".to_owned()));
        assert_eq!(confdb_name(CONFIG, "runtime.members.1.ip").as_deref(), Some(key));
        assert_eq!(in_map("runtime.totem.pg.mrp.srp.mcast_tx"), (STATS, "stats.srp.mcast_tx".to_owned()));
        assert_eq!(confdb_name(STATS, "stats.knet.node1"), None);
        let config = |name: &str| (CONFIG, name.to_owned());
        let [srp, pg, all, each] =
            ["srp.", "pg.", "ipcs.global.", "ipcs.service"].map(|end| (STATS, format!("stats.{end}")));
        assert_eq!(tracked_prefixes("runtime.totem", false), [config("runtime.totem.")]);
        let below = [config("runtime.totem."), config("runtime.members."), srp.clone(), pg.clone()];
        assert_eq!(tracked_prefixes("runtime.totem", true), below);
        assert_eq!(tracked_prefixes("runtime", true), [config("runtime."), srp, pg, all.clone(), each.clone()]);
        assert_eq!(tracked_prefixes("runtime.connections", false), [all, each]);
        assert_eq!(tracked_prefixes("runtime.totem.pg.mrp.srp.members", true), [config("runtime.members.")]);
        let one = tracked_prefixes("runtime.connections.chat:CPG:4711:2", true);
        assert_eq!(one, [(STATS, "stats.ipcs.service2.4711.0x2.".to_owned())]);
        assert_eq!(moved_children("runtime.totem.pg").collect::<Vec<_>>(), ["mrp", "mrp"]);
        assert!(always_exists("runtime.connections") && always_exists("") && !always_exists("totem"));
    }

    #[test]
    fn numbers_from_the_configuration_file_appear_as_strings() {
        assert_eq!(to_client("totem", &Value::U32(1000)), (Type::String, b"1000\0".to_vec()));
        assert_eq!(to_client("mine", &Value::U32(1000)), (Type::Uint32, 1000u32.to_ne_bytes().to_vec()));
        assert_eq!(to_client("mine", &Value::U8(7)), (Type::Uint16, 7u16.to_ne_bytes().to_vec()));
        assert_eq!(set("totem", Some(&Value::U32(1000)), b"2000\0"), Some(Value::U32(2000)));
        assert_eq!(set("totem", Some(&Value::U32(1000)), b"many"), None);
        assert_eq!(set("mine", Some(&Value::U8(1)), &7u16.to_ne_bytes()), Some(Value::U8(7)));
        assert_eq!(set("mine", Some(&Value::U8(1)), &700u16.to_ne_bytes()), None);
        assert_eq!(set("logging", None, b"on"), Some(Value::text("on")));
        assert_eq!(set("mine", None, b"on"), Some(Value::Binary(b"on".to_vec())));
    }

    #[test]
    fn a_typed_value_must_have_the_size_of_its_type() {
        assert_eq!(typed("mine", Type::Int16 as u32, &[1, 0, 0]), None);
        assert_eq!(typed("mine", Type::Double as u32, &[0; 8]), Some(Value::Double(0)));
        assert_eq!(typed("mine", Type::String as u32, b"x\0"), Some(Value::text("x")));
        assert_eq!(typed("mine", Type::Any as u32, b"x\0"), Some(Value::Binary(b"x\0".to_vec())));
        assert_eq!(typed("mine", 4711, b"x"), Some(Value::Binary(b"x".to_vec())));
    }
}
