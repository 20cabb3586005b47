//! The `stats.ipcs` and `stats.clients` keys. A connection gets its keys when a client first reads or tracks them.

use std::collections::BTreeMap;

use evensong_core::input::MapEdit;
use evensong_core::stats::selection::{self, overlaps, Values};
use evensong_proto::ids::ClientId;
use evensong_proto::Value;

use crate::ipc::{ClientStats, Server, Stats};

const GLOBAL: &str = "stats.ipcs.global.";
const CLIENTS: &str = "stats.clients.";
const SERVICE: &str = "stats.ipcs.service";

/// Remembers which connections have keys in the statistics map, and the name of each one's process.
#[derive(Debug, Default)]
pub struct IpcKeys {
    process_names: BTreeMap<ClientId, String>,
}

impl IpcKeys {
    /// Edits that update the keys starting with `wanted`.
    pub fn refresh(&mut self, wanted: &str, server: &Server) -> Vec<MapEdit> {
        let mut edits = selection::edits(wanted, GLOBAL, || totals(server.clients.stats()));
        if !overlaps(wanted, SERVICE) && !overlaps(wanted, CLIENTS) {
            return edits;
        }
        let only = client_of(wanted);
        for (id, client) in server.clients.iter().filter(|(id, _)| only.is_none_or(|only| only == *id)) {
            let stats = client.stats();
            let prefix = prefix(id, &stats);
            let library = library_key(id, &stats);
            let is_library_wanted = library.starts_with(wanted);
            if !overlaps(wanted, &prefix) && !is_library_wanted {
                continue;
            }
            let name = self.process_names.entry(id).or_insert_with(|| crate::sys::process::name(stats.pid));
            edits.extend(selection::edits(wanted, &prefix, || values(&stats, name)));
            if is_library_wanted {
                edits.push(MapEdit::SetStat { key: library, value: Value::text(stats.library) });
            }
        }
        edits
    }

    /// Edits that update the totals.
    pub fn totals(&mut self, server: &Server) -> Vec<MapEdit> {
        selection::edits("", GLOBAL, || totals(server.clients.stats()))
    }

    /// Edits that create the keys of a new connection and update the totals.
    pub fn connected(&mut self, id: ClientId, stats: &ClientStats, server: &Server) -> Vec<MapEdit> {
        [self.totals(server), self.refresh(&prefix(id, stats), server)].concat()
    }

    /// Edits that remove the keys of a closed connection.
    pub fn disconnected(&mut self, id: ClientId, stats: &ClientStats) -> Vec<MapEdit> {
        let Some(name) = self.process_names.remove(&id) else { return Vec::new() };
        let prefix = prefix(id, stats);
        let keys = values(stats, &name).into_iter().map(|(key, _)| format!("{prefix}{key}"));
        keys.chain([library_key(id, stats)]).map(|key| MapEdit::DeleteStat { key }).collect()
    }
}

fn totals(stats: Stats) -> Values {
    vec![("active", Value::U64(stats.active)), ("closed", Value::U64(stats.closed))]
}

fn values(stats: &ClientStats, process: &str) -> Values {
    let counters = &stats.counters;
    vec![
        // This key comes first, so that a tracker's first notification about a new connection names its process.
        ("procname", Value::text(process)),
        ("queueing", Value::I32((stats.queued > 0).into())),
        ("queued", Value::U32(stats.queued as u32)),
        // Always 0, because an invalid request closes the connection.
        ("invalid_request", Value::U64(0)),
        // Always 0, because overload blocks senders and drops nothing.
        ("overload", Value::U64(0)),
        ("sent", Value::U32(counters.events as u32)),
        ("requests", Value::U64(counters.requests)),
        ("responses", Value::U64(counters.responses)),
        ("dispatched", Value::U64(counters.events)),
        ("send_retries", Value::U64(counters.backlogged)),
        ("recv_retries", Value::U64(0)),
        ("flow_control", Value::U32(stats.blocked.into())),
        ("flow_control_count", Value::U64(counters.blocked)),
    ]
}

/// The prefix of a connection's keys. Where corosync puts the connection's memory address, evensong puts the client id
/// plus one.
fn prefix(id: ClientId, stats: &ClientStats) -> String {
    format!("{SERVICE}{}.{}.{:#x}.", stats.service as u32, stats.pid, id.0 + 1)
}

/// The key that names a connection's library. It is outside `stats.ipcs`, where clients expect only corosync's keys.
fn library_key(id: ClientId, stats: &ClientStats) -> String {
    format!("{CLIENTS}{}.{:#x}.library", stats.pid, id.0 + 1)
}

/// The connection that a key or prefix selects, if it selects only one.
fn client_of(key: &str) -> Option<ClientId> {
    let from_pid = key.strip_prefix(CLIENTS).or_else(|| Some(key.strip_prefix(SERVICE)?.split_once('.')?.1))?;
    let mut parts = from_pid.split('.').skip(1);
    let (address, _counter) = (parts.next()?, parts.next()?);
    u32::from_str_radix(address.strip_prefix("0x")?, 16).ok()?.checked_sub(1).map(ClientId)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_complete_key_selects_one_connection() {
        assert_eq!(client_of("stats.ipcs.service2.4711.0x1f.requests"), Some(ClientId(30)));
        assert_eq!(client_of("stats.clients.4711.0x1f.library"), Some(ClientId(30)));
        for other in
            ["", "stats.", "stats.ipcs.global.active", "stats.ipcs.service2.4711.0x1", "stats.ipcs.service2.1.0x0.x"]
        {
            assert_eq!(client_of(other), None, "{other}");
        }
    }
}
