//! Connections of programs with the daemon: each is an object in `runtime.connections`, as in corosync 1.
//!
//! In the map of statistics a connection has keys that begin with `stats.ipcs.service2.4711.0x5.`: its service,
//! its process, its number. Here it is called `chat:CPG:4711:5`, after its process, and so its place ends; only
//! dots are another letter there, since places are made of them.

use std::borrow::Cow;

use evensong_proto::Value;

/// The object that they are in.
pub const AROUND: &str = "runtime.connections";
/// What their keys begin with in the map.
pub const THERE: &str = "stats.ipcs.service";
/// The key there that says what the process is called. It comes first and goes first.
pub const PROCESS: &str = "procname";
/// Stands for a dot in the name of a process.
const DOT: char = '\u{1}';

/// Services: what corosync 1 called them, their numbers then, and now.
const SERVICES: [(&str, u32, u32); 7] = [
    ("CONFDB", 11, 0),
    ("CFG", 7, 1),
    ("CPG", 8, 2),
    ("QUORUM", 12, 3),
    ("PLOAD", 13, 4),
    ("VOTEQUORUM", 15, 5),
    ("EVS", 0, 20),
];

/// Where the value of a key comes from.
#[derive(Clone, Copy)]
enum Source {
    /// The number of the service.
    Service,
    /// The process.
    Pid,
    /// Nothing can be counted: the daemon waits for no semaphore.
    Zero,
    /// This key in the map.
    Figure(&'static str),
}

/// All keys of a connection.
const KEYS: [(&str, Source); 13] = [
    ("service_id", Source::Service),
    ("client_pid", Source::Pid),
    ("responses", Source::Figure("responses")),
    ("dispatched", Source::Figure("dispatched")),
    ("requests", Source::Figure("requests")),
    ("sem_retry_count", Source::Zero),
    ("send_retry_count", Source::Figure("send_retries")),
    ("recv_retry_count", Source::Figure("recv_retries")),
    ("flow_control", Source::Figure("flow_control")),
    ("flow_control_count", Source::Figure("flow_control_count")),
    ("queue_size", Source::Figure("queued")),
    ("invalid_request", Source::Figure("invalid_request")),
    ("overload", Source::Figure("overload")),
];

/// One connection, by its place.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Connection {
    service: (&'static str, u32, u32),
    pid: i32,
    number: usize,
}

/// What a key of a connection is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Found {
    /// This value, always.
    Fixed(Value),
    /// The value of this key in the map of statistics.
    There(String),
}

/// A key there: what all keys of its connection begin with, and which one it is.
pub fn split(key: &str) -> Option<(&str, &str)> {
    key.starts_with(THERE).then(|| key.rsplit_once('.')).flatten()
}

/// The place of a connection whose keys there begin so, of a process of this name.
pub fn place(start: &str, process: &str) -> Option<String> {
    let mut parts = start.strip_prefix(THERE)?.split('.');
    let (service, pid, number) = (parts.next()?, parts.next()?, parts.next()?);
    let number = usize::from_str_radix(number.strip_prefix("0x")?, 16).ok()?;
    let service = SERVICES.iter().find(|(_, _, now)| service.parse() == Ok(*now))?.0;
    let process = if process.is_empty() { "proc" } else { process };
    Some(format!("{AROUND}.{}:{service}:{pid}:{number}", process.replace('.', &DOT.to_string())))
}

/// What an object in `runtime.connections` is called whose place ends so.
pub fn name(end: &str) -> Cow<'_, str> {
    if end.contains(DOT) {
        end.replace(DOT, ".").into()
    } else {
        end.into()
    }
}

impl Connection {
    /// The connection at this place, if it is the place of one.
    pub fn at(place: &str) -> Option<Connection> {
        let name = place.strip_prefix(AROUND)?.strip_prefix('.').filter(|name| !name.contains('.'))?;
        let mut parts = name.rsplitn(4, ':');
        let (number, pid, service) = (parts.next()?.parse().ok()?, parts.next()?.parse().ok()?, parts.next()?);
        let service = *SERVICES.iter().find(|(name, _, _)| *name == service)?;
        let _process = parts.next()?;
        Some(Connection { service, pid, number })
    }

    /// What its keys begin with in the map of statistics.
    pub fn there(&self) -> String {
        format!("{THERE}{}.{}.{:#x}.", self.service.2, self.pid, self.number)
    }

    /// Its keys.
    pub fn keys() -> impl Iterator<Item = &'static str> {
        KEYS.iter().map(|(key, _)| *key)
    }

    /// What one of its keys is.
    pub fn find(&self, key: &str) -> Option<Found> {
        let (_, source) = KEYS.iter().find(|(name, _)| *name == key)?;
        Some(match source {
            Source::Service => Found::Fixed(Value::U32(self.service.1)),
            Source::Pid => Found::Fixed(Value::I32(self.pid)),
            Source::Zero => Found::Fixed(Value::U64(0)),
            Source::Figure(name) => Found::There(self.there() + name),
        })
    }

    /// Its keys whose values never change.
    pub fn fixed(&self) -> impl Iterator<Item = (&'static str, Value)> + '_ {
        Connection::keys().filter_map(|key| match self.find(key)? {
            Found::Fixed(value) => Some((key, value)),
            Found::There(_) => None,
        })
    }
}

/// A figure with the name and the type that it had.
pub fn shown(figure: &str, value: &Value) -> Option<(&'static str, Value)> {
    let is_it = |source: &Source| matches!(source, Source::Figure(name) if *name == figure);
    let (key, _) = KEYS.iter().find(|(_, source)| is_it(source))?;
    Some((key, then(key, value)))
}

/// A value with the type that the key had.
pub fn then(key: &str, value: &Value) -> Value {
    match (key, value) {
        ("requests", Value::U64(count)) => Value::I64(*count as i64),
        ("queue_size", Value::U32(count)) => Value::U64(u64::from(*count)),
        _ => value.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_connection_is_called_after_its_process_service_and_number() {
        let place = place("stats.ipcs.service2.4711.0x1f", "my.chat").expect("it is one");
        let connection = Connection::at(&place).expect("it is one");
        assert_eq!(name(place.rsplit('.').next().unwrap_or_default()), "my.chat:CPG:4711:31");
        assert_eq!(connection.there(), "stats.ipcs.service2.4711.0x1f.");
        assert_eq!(connection.find("service_id"), Some(Found::Fixed(Value::U32(8))));
        assert_eq!(connection.find("queue_size"), Some(Found::There(connection.there() + "queued")));
        assert_eq!(connection.find("procname"), None);
        assert_eq!(shown("queued", &Value::U32(3)), Some(("queue_size", Value::U64(3))));
        assert_eq!(shown("procname", &Value::text("chat")), None);
    }

    #[test]
    fn what_is_no_connection_is_none() {
        for other in ["runtime.connections", "runtime.connections.active", "runtime.connections.a:b:1:2", "a:CPG:1:2"] {
            assert_eq!(Connection::at(other), None, "{other}");
        }
        assert_eq!(split("stats.srp.mcast_tx"), None);
        assert_eq!(place("stats.ipcs.service99.1.0x1", "a"), None);
    }
}
