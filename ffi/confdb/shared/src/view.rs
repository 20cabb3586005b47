//! How objects and keys lie in the configuration map.
//!
//! An object is a place: what the names of its keys begin with, without the last dot; the root has no
//! letters. Most places are called the same in the map. What corosync 1 had elsewhere is moved, and what it
//! had several of under one name (`interface`) is found under that name.

use std::borrow::Cow;

use evensong_proto::Value;

use crate::connections::{self, Connection, AROUND};

/// The configuration map.
pub const CONFIG: u32 = 0;
/// The map of statistics.
pub const STATS: u32 = 1;

/// The key that an object has so that it is there without any other.
pub const MARK: &str = "/";

/// Places whose parts are objects of one name: `totem.interface.0` is an `interface` of `totem`.
const LISTS: [&str; 3] = ["totem.interface", "nodelist.node", "logging.logger_subsys"];

/// What begins otherwise now: as objects, in which map, and there.
const MOVED: [(&str, u32, &str); 4] = [
    ("runtime.totem.pg.mrp.srp.members.", CONFIG, "runtime.members."),
    ("runtime.totem.pg.mrp.srp.", STATS, "stats.srp."),
    ("runtime.totem.pg.", STATS, "stats.pg."),
    ("runtime.connections.", STATS, "stats.ipcs.global."),
];

/// Objects that came out of the configuration file, where all values were texts.
const OF_FILE: [&str; 6] = ["totem", "logging", "quorum", "nodelist", "system", "uidgid"];

/// What the names of an object's keys and parts begin with.
pub fn beginning(place: &str) -> String {
    if place.is_empty() {
        String::new()
    } else {
        format!("{place}.")
    }
}

/// Where a key, or a beginning of keys, of an object is in the maps.
pub fn in_map(name: &str) -> (u32, String) {
    let moved =
        MOVED.iter().find_map(|(here, map, there)| Some((*map, format!("{there}{}", name.strip_prefix(here)?))));
    moved.unwrap_or((CONFIG, name.to_owned()))
}

/// The name that a key of a map has here; `None`: it is not shown.
pub fn shown_as(map: u32, key: &str) -> Option<String> {
    let moved = MOVED.iter().filter(|(_, of, _)| *of == map);
    let moved = moved.filter_map(|(here, _, there)| Some(format!("{here}{}", key.strip_prefix(there)?))).next();
    moved.or_else(|| (map == CONFIG).then(|| key.to_owned()))
}

/// Beginnings, and in which map, of all keys that are shown in a place, and in those below it if they are wanted.
pub fn beginnings(place: &str, below: bool) -> Vec<(u32, String)> {
    if let Some(connection) = Connection::at(place) {
        return vec![(STATS, connection.there())];
    }
    let start = beginning(place);
    let mut found = vec![in_map(&start)];
    for (_, map, there) in MOVED.iter().filter(|(here, ..)| here.starts_with(&start) && *here != start) {
        let is_in = |(of, beginning): &(u32, String)| of == map && there.starts_with(beginning.as_str());
        if below && !found.iter().any(is_in) {
            found.push((*map, (*there).to_owned()));
        }
    }
    if place == AROUND || below && AROUND.starts_with(&start) {
        found.push((STATS, connections::THERE.to_owned()));
    }
    found
}

/// Names of parts that a place has because something was moved there.
pub fn moved_here(place: &str) -> impl Iterator<Item = &'static str> {
    let start = beginning(place);
    MOVED.iter().filter_map(move |(here, _, _)| here.strip_prefix(start.as_str())?.split_once('.')).map(|part| part.0)
}

/// Whether this place, and what is moved to it, is there whatever keys there are.
pub fn is_fixed(place: &str) -> bool {
    let start = beginning(place);
    MOVED.iter().any(|(here, _, _)| here.starts_with(start.as_str()))
}

/// The part of a place that a key is in, or the key itself: `Err` for a key of the place's own.
pub fn part_of<'a>(place: &str, key: &'a str) -> Option<Result<&'a str, &'a str>> {
    let start =
        if place.is_empty() { 0 } else { key.strip_prefix(place)?.starts_with('.').then_some(place.len() + 1)? };
    let rest = &key[start..];
    let Some((name, inside)) = rest.split_once('.') else { return Some(Err(rest)) };
    let part = &key[..start + name.len()];
    if !LISTS.contains(&part) {
        return Some(Ok(part));
    }
    // A key that is in the list itself belongs to no object.
    let (number, _) = inside.split_once('.')?;
    Some(Ok(&key[..part.len() + 1 + number.len()]))
}

/// The list that a place is an entry of.
fn list_of(place: &str) -> Option<&str> {
    place.rsplit_once('.').map(|(list, _)| list).filter(|list| LISTS.contains(list))
}

/// The object that a place is part of; `None` for the root.
pub fn parent(place: &str) -> Option<&str> {
    if place.is_empty() {
        return None;
    }
    Some(list_of(place).unwrap_or(place).rsplit_once('.').map_or("", |(parent, _)| parent))
}

/// What an object is called. Further ones of the same name have a number behind theirs in the map.
pub fn name(place: &str) -> Cow<'_, str> {
    if place.is_empty() {
        return "parent".into();
    }
    let place = list_of(place).unwrap_or(place);
    let name = place.rsplit_once('.').map_or(place, |(_, name)| name);
    match name.rsplit_once(':') {
        _ if Connection::at(place).is_some() => connections::name(name),
        Some((name, number)) if !name.is_empty() && number.parse::<u32>().is_ok() => name.into(),
        _ => name.into(),
    }
}

/// Where a new part of a place can be, in order of preference.
pub fn candidates(place: &str, name: &str) -> impl Iterator<Item = String> {
    let own = format!("{}{name}", beginning(place));
    let is_list = LISTS.contains(&own.as_str());
    (0..u32::MAX).map(move |number| match number {
        number if is_list => format!("{own}.{number}"),
        0 => own.clone(),
        number => format!("{own}:{}", number + 1),
    })
}

/// Whether something can be called so here. Dots are what places are made of.
pub fn is_name(name: &str) -> bool {
    !name.is_empty() && name != MARK && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-/:".contains(&byte))
}

fn is_of_file(place: &str) -> bool {
    OF_FILE.contains(&place.split('.').next().unwrap_or_default())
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

/// Type and bytes that a program sees of a value.
pub fn seen(place: &str, value: &Value) -> (Type, Vec<u8>) {
    if is_of_file(place) {
        if let Some(text) = number_text(value) {
            return (Type::String, Value::text(text).c_bytes().into_owned());
        }
    }
    let kind = match value {
        // Numbers this small there were none.
        Value::I8(value) => return (Type::Int16, i16::from(*value).to_ne_bytes().to_vec()),
        Value::U8(value) if place.starts_with("runtime.totem.") => {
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

/// The value for a key that a program sets. `there` is what the key has; the type stays, as it did.
/// `None`: the bytes are none of that type.
pub fn set(place: &str, there: Option<&Value>, bytes: &[u8]) -> Option<Value> {
    let of_file = is_of_file(place);
    match there {
        None if of_file => as_text(bytes),
        None => Some(Value::Binary(bytes.to_vec())),
        Some(Value::Text(_)) => as_text(bytes),
        Some(Value::Binary(_)) => Some(Value::Binary(bytes.to_vec())),
        Some(there) => {
            let exact = if of_file { None } else { narrowed(there, bytes) };
            exact.or_else(|| parsed(there.kind(), as_text(bytes)?.as_text()?))
        }
    }
}

/// The value for a key that a program makes, or makes anew. What the configuration file sets keeps the type that
/// it has to have.
pub fn created(place: &str, there: Option<&Value>, bytes: &[u8], kind: u32) -> Option<Value> {
    match there {
        Some(there) if is_of_file(place) => set(place, Some(there), bytes),
        _ => typed(place, kind, bytes),
    }
}

/// The value for a new key whose type a program names; types that there never were are `Type::Any`. `None`: the
/// bytes are none of that type.
fn typed(place: &str, kind: u32, bytes: &[u8]) -> Option<Value> {
    // The numbers of the map, in order of those here.
    const KINDS: [u8; 9] = [3, 4, 5, 6, 7, 8, 9, 10, 11];
    match KINDS.get(kind as usize) {
        Some(11) => as_text(bytes),
        Some(kind) => Value::from_bytes(*kind, bytes),
        None => set(place, None, bytes),
    }
}

/// A text, with its final NUL or without; bytes that are none stay as they are.
fn as_text(bytes: &[u8]) -> Option<Value> {
    let text = bytes.strip_suffix(&[0]).unwrap_or(bytes);
    Some(if text.contains(&0) { Value::Binary(bytes.to_vec()) } else { Value::Text(text.to_vec()) })
}

/// A number by its bytes; the smallest ones are seen as wider than they are.
fn narrowed(there: &Value, bytes: &[u8]) -> Option<Value> {
    match there {
        Value::I8(_) => i16::from_ne_bytes(bytes.try_into().ok()?).try_into().ok().map(Value::I8),
        Value::U8(_) => u16::from_ne_bytes(bytes.try_into().ok()?).try_into().ok().map(Value::U8),
        _ => Value::from_bytes(there.kind(), bytes),
    }
}

/// A number of one of the map's types by its digits.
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
    fn entries_of_a_list_are_objects_of_its_name() {
        assert_eq!(part_of("totem", "totem.interface.1.mcastport"), Some(Ok("totem.interface.1")));
        assert_eq!((&*name("totem.interface.1"), parent("totem.interface.1")), ("interface", Some("totem")));
        assert_eq!(part_of("totem.interface.1", "totem.interface.1.mcastport"), Some(Err("mcastport")));
        assert_eq!(part_of("totem", "totem.interface.ringnumber"), None);
        assert_eq!(part_of("totem", "totem.token"), Some(Err("token")));
        assert_eq!(part_of("totem", "totems.token"), None);
        assert_eq!(part_of("", "totem.token"), Some(Ok("totem")));
        assert_eq!((&*name("totem"), parent("totem"), parent("")), ("totem", Some(""), None));
        assert_eq!(candidates("totem", "interface").nth(1).as_deref(), Some("totem.interface.1"));
        assert_eq!(candidates("", "mine").take(2).collect::<Vec<_>>(), ["mine", "mine:2"]);
        assert_eq!((&*name("mine:2"), &*name("mine:x")), ("mine", "mine:x"));
        assert_eq!(name("runtime.connections.chat:CPG:4711:2"), "chat:CPG:4711:2");
    }

    #[test]
    fn what_was_moved_is_where_it_was() {
        let key = "runtime.totem.pg.mrp.srp.members.1.ip";
        assert_eq!(in_map(key), (CONFIG, "runtime.members.1.ip".to_owned()));
        assert_eq!(shown_as(CONFIG, "runtime.members.1.ip").as_deref(), Some(key));
        assert_eq!(in_map("runtime.totem.pg.mrp.srp.mcast_tx"), (STATS, "stats.srp.mcast_tx".to_owned()));
        assert_eq!(shown_as(STATS, "stats.knet.node1"), None);
        let config = |name: &str| (CONFIG, name.to_owned());
        let [srp, pg, all, each] =
            ["srp.", "pg.", "ipcs.global.", "ipcs.service"].map(|end| (STATS, format!("stats.{end}")));
        assert_eq!(beginnings("runtime.totem", false), [config("runtime.totem.")]);
        let below = [config("runtime.totem."), config("runtime.members."), srp.clone(), pg.clone()];
        assert_eq!(beginnings("runtime.totem", true), below);
        assert_eq!(beginnings("runtime", true), [config("runtime."), srp, pg, all.clone(), each.clone()]);
        assert_eq!(beginnings("runtime.connections", false), [all, each]);
        assert_eq!(beginnings("runtime.totem.pg.mrp.srp.members", true), [config("runtime.members.")]);
        let one = beginnings("runtime.connections.chat:CPG:4711:2", true);
        assert_eq!(one, [(STATS, "stats.ipcs.service2.4711.0x2.".to_owned())]);
        assert_eq!(moved_here("runtime.totem.pg").collect::<Vec<_>>(), ["mrp", "mrp"]);
        assert!(is_fixed("runtime.connections") && is_fixed("") && !is_fixed("totem"));
    }

    #[test]
    fn numbers_of_the_file_are_texts() {
        assert_eq!(seen("totem", &Value::U32(1000)), (Type::String, b"1000\0".to_vec()));
        assert_eq!(seen("mine", &Value::U32(1000)), (Type::Uint32, 1000u32.to_ne_bytes().to_vec()));
        assert_eq!(seen("mine", &Value::U8(7)), (Type::Uint16, 7u16.to_ne_bytes().to_vec()));
        assert_eq!(set("totem", Some(&Value::U32(1000)), b"2000\0"), Some(Value::U32(2000)));
        assert_eq!(set("totem", Some(&Value::U32(1000)), b"many"), None);
        assert_eq!(set("mine", Some(&Value::U8(1)), &7u16.to_ne_bytes()), Some(Value::U8(7)));
        assert_eq!(set("mine", Some(&Value::U8(1)), &700u16.to_ne_bytes()), None);
        assert_eq!(set("logging", None, b"on"), Some(Value::text("on")));
        assert_eq!(set("mine", None, b"on"), Some(Value::Binary(b"on".to_vec())));
    }

    #[test]
    fn a_named_type_has_its_length() {
        assert_eq!(typed("mine", Type::Int16 as u32, &[1, 0, 0]), None);
        assert_eq!(typed("mine", Type::Double as u32, &[0; 8]), Some(Value::Double(0)));
        assert_eq!(typed("mine", Type::String as u32, b"x\0"), Some(Value::text("x")));
        assert_eq!(typed("mine", Type::Any as u32, b"x\0"), Some(Value::Binary(b"x\0".to_vec())));
        assert_eq!(typed("mine", 4711, b"x"), Some(Value::Binary(b"x".to_vec())));
    }
}
