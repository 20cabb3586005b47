//! What connections did: `stats.ipcs` in the statistics map.
//!
//! Counting is all that happens while clients work. A connection gets its keys when somebody is
//! about to read or track them, and they go when it goes.

use evensong_core::input::MapEdit;
use evensong_proto::ids::ClientId;
use evensong_proto::Value;

use super::clients::{Client, Clients};

const GLOBAL: &str = "stats.ipcs.global.";
const SERVICE: &str = "stats.ipcs.service";

/// What was counted of a connection.
#[derive(Debug, Default)]
pub(super) struct Work {
    /// Requests taken.
    pub requests: u64,
    /// Answers given.
    pub responses: u64,
    /// Events delivered.
    pub events: u64,
    /// Events that had to be kept, because its ring was full.
    pub kept: u64,
    /// Times that it was held back.
    pub held: u64,
    /// The name of its process, once its keys are in the map.
    shown: Option<String>,
}

/// The place of the one connection that a name is about, if it says as much.
fn place(name: &str) -> Option<usize> {
    let mut parts = name.strip_prefix(SERVICE)?.split('.').skip(2);
    let (address, _figure) = (parts.next()?, parts.next()?);
    usize::from_str_radix(address.strip_prefix("0x")?, 16).ok()?.checked_sub(1)
}

/// What keys of a connection begin with. Where the original has an address, a number stands here.
fn prefix(client: &Client, place: usize) -> String {
    format!("{SERVICE}{}.{}.{:#x}.", client.service as u32, client.peer_pid, place + 1)
}

fn of(client: &Client, process: &str) -> [(&'static str, Value); 13] {
    let work = &client.work;
    [
        // First, so that who tracks connections learns whose a new one is.
        ("procname", Value::text(process)),
        ("queueing", Value::I32(i32::from(client.has_backlog()))),
        ("queued", Value::U32(client.kept() as u32)),
        // Whoever sends what is no request is closed.
        ("invalid_request", Value::U64(0)),
        // Nothing is refused because there is too much of it: senders wait.
        ("overload", Value::U64(0)),
        ("sent", Value::U32(work.events as u32)),
        ("requests", Value::U64(work.requests)),
        ("responses", Value::U64(work.responses)),
        ("dispatched", Value::U64(work.events)),
        ("send_retries", Value::U64(work.kept)),
        ("recv_retries", Value::U64(0)),
        ("flow_control", Value::U32(u32::from(client.held))),
        ("flow_control_count", Value::U64(work.held)),
    ]
}

impl Clients {
    fn totals(&self) -> [(&'static str, Value); 2] {
        let closed = self.counters.closed - self.closed_before;
        [("active", Value::U64(self.len() as u64)), ("closed", Value::U64(closed))]
    }

    /// What a connection that came or went changes for all of them.
    pub fn changed_totals(&self) -> impl Iterator<Item = MapEdit> {
        self.totals().into_iter().map(|(what, value)| MapEdit::SetFigure { key: format!("{GLOBAL}{what}"), value })
    }

    /// What brings the keys that begin with `name` up to date.
    pub fn figures(&mut self, name: &str) -> Vec<MapEdit> {
        let totals = self.totals();
        let mut edits = Vec::new();
        let mut set = |key: String, value| {
            if key.starts_with(name) {
                edits.push(MapEdit::SetFigure { key, value });
            }
        };
        totals.into_iter().for_each(|(what, value)| set(format!("{GLOBAL}{what}"), value));
        let places = place(name).map_or(0..self.slots.len(), |place| place..place.saturating_add(1));
        for place in places {
            let Some(client) = self.slots.get_mut(place).and_then(Option::as_deref_mut) else { continue };
            let prefix = prefix(client, place);
            if !prefix.starts_with(name) && !name.starts_with(&prefix) {
                continue;
            }
            let process = client.work.shown.take().unwrap_or_else(|| name_of(client.peer_pid));
            of(client, &process).into_iter().for_each(|(what, value)| set(format!("{prefix}{what}"), value));
            client.work.shown = Some(process);
        }
        edits
    }

    /// What a new connection adds to the map, for those who track it.
    pub fn figures_of(&mut self, id: ClientId) -> Vec<MapEdit> {
        let place = id.0 as usize;
        let Some(prefix) = self.get(id).map(|client| prefix(client, place)) else { return Vec::new() };
        let own = self.figures(&prefix);
        self.changed_totals().chain(own).collect()
    }

    /// Starts counting anew.
    pub(super) fn clear_figures(&mut self) {
        self.closed_before = self.counters.closed;
        for client in self.slots.iter_mut().flatten() {
            client.work = Work { shown: client.work.shown.take(), ..Work::default() };
        }
    }
}

impl Client {
    /// What takes the keys of a connection that was at this place out of the map.
    pub fn without_figures(&self, id: ClientId) -> Vec<MapEdit> {
        let Some(process) = &self.work.shown else { return Vec::new() };
        let prefix = prefix(self, id.0 as usize);
        of(self, process).map(|(what, _)| MapEdit::DeleteFigure { key: format!("{prefix}{what}") }).into()
    }
}

/// The name of a process; nothing if it is gone already.
fn name_of(pid: i32) -> String {
    std::fs::read_to_string(format!("/proc/{pid}/comm")).unwrap_or_default().trim_end().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_whole_key_is_about_one_connection() {
        assert_eq!(place("stats.ipcs.service2.4711.0x1f.requests"), Some(30));
        for other in
            ["", "stats.", "stats.ipcs.global.active", "stats.ipcs.service2.4711.0x1", "stats.ipcs.service2.1.0x0.x"]
        {
            assert_eq!(place(other), None, "{other}");
        }
    }
}
