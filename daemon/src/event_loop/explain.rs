//! The debug lines for what only the daemon sees: clients' connections, and the keys that a reload changes.

use evensong_core::debug::Topic;
use evensong_core::input::{MapEdit, Reload};
use evensong_core::map::{Map, SECRET_KEY};
use evensong_proto::ids::ClientId;
use evensong_proto::text::printable;
use evensong_proto::{Service, Value};

use crate::ipc::ClientStats;
use crate::log::debug;
use crate::sys::process;

/// The sections whose texts are shown. Others may hold a password, as in a command of a quorum device's heuristics.
const SHOWN_SECTIONS: [&str; 5] = ["totem.", "nodelist.", "logging.", "system.", "evensong."];

/// A client has connected. `pid` is its process id in its own pid namespace, by which groups know it.
pub fn connected(id: ClientId, client: &ClientStats, pid: u32, uid: u32) {
    debug::write(Topic::Connections, || {
        let name = printable(process::name(client.pid));
        let alias = if pid == client.pid as u32 { String::new() } else { format!(", {pid} in its namespace") };
        format!(
            "Connection {} opened: process {} (\"{name}\", user {uid}{alias}) uses {} with the library of {}",
            id.0,
            client.pid,
            service_name(client.service),
            client.library
        )
    });
}

/// A client's connection is gone.
pub fn disconnected(id: ClientId, client: &ClientStats) {
    debug::write(Topic::Connections, || {
        format!(
            "Connection {} ended: process {} has made {} requests of {}, and was sent {} events",
            id.0,
            client.pid,
            client.counters.requests,
            service_name(client.service),
            client.counters.events
        )
    });
}

fn service_name(service: Service) -> String {
    // The variants have the names of the services.
    format!("{service:?}").to_lowercase()
}

/// The keys that a reload is about to change, with their old values. They are reported after the reload, because that
/// may be the one which switches the debug log on.
#[derive(Debug, Default)]
pub struct ReloadedKeys(Vec<(String, Option<Value>)>);

impl ReloadedKeys {
    pub fn before(reload: &Reload, map: &Map) -> ReloadedKeys {
        let mut keys = Vec::new();
        for edit in &reload.edits {
            if let MapEdit::Set { key, .. } | MapEdit::Delete { key } = edit {
                keys.push((key.clone(), map.get(key).cloned()));
            }
        }
        ReloadedKeys(keys)
    }

    /// Writes a line for each key that now has another value in `map`.
    pub fn report(self, map: &Map) {
        for (key, old) in self.0 {
            let new = map.get(&key);
            if new != old.as_ref() {
                debug::write(Topic::Reload, || describe_change(&key, old.as_ref(), new));
            }
        }
    }
}

fn describe_change(key: &str, old: Option<&Value>, new: Option<&Value>) -> String {
    let old = old.map(|value| show(key, value));
    let new = new.map(|value| show(key, value));
    match (old, new) {
        (Some(old), Some(new)) => format!("The reload changes {key} from {old} to {new}"),
        (None, Some(new)) => format!("The reload sets {key} to {new}"),
        (_, None) => format!("The reload removes {key}"),
    }
}

fn show(key: &str, value: &Value) -> String {
    // cmap has only a fingerprint of the secret key, but even that would let a reader of the log test guesses.
    let is_shown = key != SECRET_KEY && SHOWN_SECTIONS.iter().any(|section| key.starts_with(section));
    match value {
        Value::Text(text) if is_shown => format!("\"{}\"", printable(text)),
        Value::I8(number) => number.to_string(),
        Value::U8(number) => number.to_string(),
        Value::I16(number) => number.to_string(),
        Value::U16(number) => number.to_string(),
        Value::I32(number) => number.to_string(),
        Value::U32(number) => number.to_string(),
        Value::I64(number) => number.to_string(),
        Value::U64(number) => number.to_string(),
        _ => "(not shown)".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reloaded_value_is_shown_unless_it_may_be_a_secret() {
        let set = |key, value: Value| describe_change(key, None, Some(&value));
        assert_eq!(set("quorum.device.votes", Value::U32(2)), "The reload sets quorum.device.votes to 2");
        assert_eq!(set("logging.logfile", Value::text("a\nb")), r#"The reload sets logging.logfile to "a\x0Ab""#);
        for key in [SECRET_KEY, "quorum.device.heuristics.exec_login", "vendor.password"] {
            assert_eq!(set(key, Value::text("secret")), format!("The reload sets {key} to (not shown)"));
        }
    }
}
