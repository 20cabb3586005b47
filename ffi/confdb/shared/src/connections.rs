//! Presents each IPC connection of the daemon as a confdb object under `runtime.connections`, as corosync 1 did.
//!
//! In the statistics map, the keys of a connection have a prefix such as `stats.ipcs.service2.4711.0x5.`, which holds
//! the service id, the process id and the connection number. The confdb object for it is named `chat:CPG:4711:5`, where
//! `chat` is the process name. That name is also the last component of the object's path (see `view.rs`). Dots separate
//! the components of a path, so the path has `DOT` in place of each dot in the process name.

use std::borrow::Cow;

use evensong_proto::Value;

/// The path of the parent of all connection objects.
pub const PARENT_PATH: &str = "runtime.connections";
/// The prefix of all connection keys in the statistics map.
pub const STATS_PREFIX: &str = "stats.ipcs.service";
/// The statistics key that holds the process name. Of a connection's keys, it is the first that the daemon adds, and
/// the first that it deletes.
pub const PROCESS: &str = "procname";
/// The character that stands for a dot of a process name in a path.
const DOT: char = '\u{1}';

/// For each service: its name in corosync 1, its id in corosync 1, and its id in the statistics map.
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
    /// The service id of corosync 1.
    Service,
    /// The client's process id.
    Pid,
    /// Always 0: the key counts semaphore retries, for which the daemon has no counter.
    Zero,
    /// The connection's statistics key with this name.
    Counter(&'static str),
}

/// All keys of a connection.
const KEYS: [(&str, Source); 13] = [
    ("service_id", Source::Service),
    ("client_pid", Source::Pid),
    ("responses", Source::Counter("responses")),
    ("dispatched", Source::Counter("dispatched")),
    ("requests", Source::Counter("requests")),
    ("sem_retry_count", Source::Zero),
    ("send_retry_count", Source::Counter("send_retries")),
    ("recv_retry_count", Source::Counter("recv_retries")),
    ("flow_control", Source::Counter("flow_control")),
    ("flow_control_count", Source::Counter("flow_control_count")),
    ("queue_size", Source::Counter("queued")),
    ("invalid_request", Source::Counter("invalid_request")),
    ("overload", Source::Counter("overload")),
];

/// An IPC connection, as parsed from the path of its object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Connection {
    /// The service's row in `SERVICES`.
    service: (&'static str, u32, u32),
    pid: i32,
    number: usize,
}

/// The result of looking up a key of a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Found {
    /// The key has this constant value.
    Fixed(Value),
    /// The value must be read from this key of the statistics map.
    Statistics(String),
}

/// Splits a connection's statistics key into its prefix, without the final dot, and its last component.
pub fn split(key: &str) -> Option<(&str, &str)> {
    key.starts_with(STATS_PREFIX).then(|| key.rsplit_once('.')).flatten()
}

/// Builds the path of a connection's object from its process name and `start`, its statistics prefix without the final
/// dot. An empty process name becomes `proc`.
pub fn path(start: &str, process: &str) -> Option<String> {
    let mut fields = start.strip_prefix(STATS_PREFIX)?.split('.');
    let (service, pid, number) = (fields.next()?, fields.next()?, fields.next()?);
    let number = usize::from_str_radix(number.strip_prefix("0x")?, 16).ok()?;
    let service = SERVICES.iter().find(|(_, _, id)| service.parse() == Ok(*id))?.0;
    let process = if process.is_empty() { "proc" } else { process };
    Some(format!("{PARENT_PATH}.{}:{service}:{pid}:{number}", process.replace('.', &DOT.to_string())))
}

/// Converts the last component of a connection's path to the object's name, restoring the dots.
pub fn name(end: &str) -> Cow<'_, str> {
    if end.contains(DOT) {
        end.replace(DOT, ".").into()
    } else {
        end.into()
    }
}

impl Connection {
    /// Parses a path. Returns `None` if it is not that of a connection.
    pub fn at(path: &str) -> Option<Connection> {
        let name = path.strip_prefix(PARENT_PATH)?.strip_prefix('.').filter(|name| !name.contains('.'))?;
        let mut fields = name.rsplitn(4, ':');
        let (number, pid, service) = (fields.next()?.parse().ok()?, fields.next()?.parse().ok()?, fields.next()?);
        let service = *SERVICES.iter().find(|(name, _, _)| *name == service)?;
        let _process = fields.next()?;
        Some(Connection { service, pid, number })
    }

    /// The prefix of the connection's keys in the statistics map.
    pub fn stats_prefix(&self) -> String {
        format!("{STATS_PREFIX}{}.{}.{:#x}.", self.service.2, self.pid, self.number)
    }

    /// The names of the confdb keys that every connection has.
    pub fn keys() -> impl Iterator<Item = &'static str> {
        KEYS.iter().map(|(key, _)| *key)
    }

    /// Looks up one of the connection's confdb keys.
    pub fn find(&self, key: &str) -> Option<Found> {
        let (_, source) = KEYS.iter().find(|(name, _)| *name == key)?;
        Some(match source {
            Source::Service => Found::Fixed(Value::U32(self.service.1)),
            Source::Pid => Found::Fixed(Value::I32(self.pid)),
            Source::Zero => Found::Fixed(Value::U64(0)),
            Source::Counter(name) => Found::Statistics(self.stats_prefix() + name),
        })
    }

    /// Its keys whose values never change.
    pub fn fixed(&self) -> impl Iterator<Item = (&'static str, Value)> + '_ {
        Connection::keys().filter_map(|key| match self.find(key)? {
            Found::Fixed(value) => Some((key, value)),
            Found::Statistics(_) => None,
        })
    }
}

/// Converts a statistics counter to the key name and type that it had in corosync 1. Returns `None` if corosync 1
/// had no such key.
pub fn legacy_counter(counter: &str, value: &Value) -> Option<(&'static str, Value)> {
    let matches_counter = |source: &Source| matches!(source, Source::Counter(name) if *name == counter);
    let (key, _) = KEYS.iter().find(|(_, source)| matches_counter(source))?;
    Some((key, legacy_value(key, value)))
}

/// Converts a value to the type that `key` had in corosync 1.
pub fn legacy_value(key: &str, value: &Value) -> Value {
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
    fn a_connection_is_named_after_its_process_service_and_number() {
        let path = path("stats.ipcs.service2.4711.0x1f", "my.chat").expect("a valid connection");
        let connection = Connection::at(&path).expect("a valid connection");
        assert_eq!(name(path.rsplit('.').next().unwrap_or_default()), "my.chat:CPG:4711:31");
        assert_eq!(connection.stats_prefix(), "stats.ipcs.service2.4711.0x1f.");
        assert_eq!(connection.find("service_id"), Some(Found::Fixed(Value::U32(8))));
        assert_eq!(connection.find("queue_size"), Some(Found::Statistics(connection.stats_prefix() + "queued")));
        assert_eq!(connection.find("procname"), None);
        assert_eq!(legacy_counter("queued", &Value::U32(3)), Some(("queue_size", Value::U64(3))));
        assert_eq!(legacy_counter("procname", &Value::text("chat")), None);
    }

    #[test]
    fn other_paths_and_keys_are_not_connections() {
        for other in ["runtime.connections", "runtime.connections.active", "runtime.connections.a:b:1:2", "a:CPG:1:2"] {
            assert_eq!(Connection::at(other), None, "{other}");
        }
        assert_eq!(split("stats.srp.mcast_tx"), None);
        assert_eq!(path("stats.ipcs.service99.1.0x1", "a"), None);
    }
}
