//! Messages of the services, sent and received: `runtime.services` in the configuration map.
//!
//! Counting is all that happens on the way of a message. The keys get their values when somebody
//! reads them, so nobody who tracks them is told of each message, as the original's clients are.

use evensong_proto::Value;

use crate::map::Map;
use crate::service::control::Exec;
use crate::service::{cpg, pload, Message};

/// Services and functions that are counted, at most.
const SERVICES_MAX: usize = 8;
const FUNCTIONS_MAX: usize = 8;

/// What the original calls the services, and how many kinds of messages they have.
const SERVICES: [(u16, &str, usize); 8] = [
    (0, "cmap", 1),
    (1, "cfg", 5),
    (2, "cpg", 7),
    (3, "quorum", 0),
    (PLOAD, "pload", 2),
    (VOTEQUORUM, "votequorum", 4),
    (6, "mon", 0),
    (7, "wd", 0),
];
/// The load test, whose messages have other numbers here than the original's.
const PLOAD: u16 = 4;
/// Only there if the configuration asks for it.
const VOTEQUORUM: u16 = 5;
const PREFIX: &str = "runtime.services.";

/// The counts.
#[derive(Debug, Default)]
pub struct Traffic {
    sent: [[u64; FUNCTIONS_MAX]; SERVICES_MAX],
    received: [[u64; FUNCTIONS_MAX]; SERVICES_MAX],
}

fn count(counts: &mut [[u64; FUNCTIONS_MAX]; SERVICES_MAX], (service, function): (u32, u32)) {
    let is_load = service == pload::wire::SERVICE && pload::wire::is_load(function);
    let (service, function) =
        if is_load { (u32::from(PLOAD), function - pload::wire::START) } else { (service, function) };
    if let Some(count) = counts.get_mut(service as usize).and_then(|service| service.get_mut(function as usize)) {
        *count += 1;
    }
}

impl Traffic {
    /// This node has sent a message.
    #[inline]
    pub fn sent(&mut self, number: (u32, u32)) {
        count(&mut self.sent, number);
    }

    /// The ring has delivered a message.
    #[inline]
    pub fn received(&mut self, number: (u32, u32)) {
        count(&mut self.received, number);
    }

    /// Puts all keys into the map.
    pub fn begin(map: &mut Map) {
        let votes = map.get("quorum.provider").and_then(Value::as_text) == Some("corosync_votequorum");
        let mut set = |key: String, value: Value| {
            // Fails only when the map is full.
            let _full = map.set(&key, value);
        };
        for (id, name, functions) in SERVICES.into_iter().filter(|(id, ..)| votes || *id != VOTEQUORUM) {
            set(format!("internal_configuration.service.{id}.name"), Value::text(format!("corosync_{name}")));
            set(format!("internal_configuration.service.{id}.ver"), Value::U32(0));
            set(format!("{PREFIX}{name}.service_id"), Value::U16(id));
            for function in 0..functions {
                set(format!("{PREFIX}{name}.{function}.tx"), Value::U64(0));
                set(format!("{PREFIX}{name}.{function}.rx"), Value::U64(0));
            }
        }
    }

    /// Brings the keys that an iteration will come by up to date.
    pub fn show(&self, prefix: &str, map: &mut Map) {
        if !PREFIX.starts_with(prefix) && !prefix.starts_with(PREFIX) {
            return;
        }
        for (_, name, functions) in SERVICES {
            for key in (0..functions).flat_map(|n| ["tx", "rx"].map(|way| format!("{PREFIX}{name}.{n}.{way}"))) {
                if let Some(value) = self.value(&key) {
                    map.refresh(&key, value);
                }
            }
        }
    }

    /// The value of a key, if it is one of these.
    pub fn value(&self, key: &str) -> Option<Value> {
        let mut parts = key.strip_prefix(PREFIX)?.split('.');
        let (name, function, way) = (parts.next()?, parts.next()?.parse::<usize>().ok()?, parts.next()?);
        let (id, ..) = SERVICES.into_iter().find(|(_, other, _)| *other == name)?;
        let counts = if way == "tx" { &self.sent } else { &self.received };
        counts[usize::from(id)].get(function).copied().map(Value::U64)
    }
}

/// Service and function of a message.
#[inline]
pub fn number(message: &Message) -> (u32, u32) {
    match message {
        Message::CpgMcast { .. } => (cpg::wire::SERVICE, 3),
        Message::CpgPartial { .. } => (cpg::wire::SERVICE, 6),
        Message::CpgJoin(_) => (cpg::wire::SERVICE, 0),
        Message::CpgLeave(_) => (cpg::wire::SERVICE, 1),
        Message::EvsMcast { .. } => (u32::MAX, 0),
        Message::Control(exec) => of_control(exec),
    }
}

#[cold]
fn of_control(exec: &Exec) -> (u32, u32) {
    let mut bytes = Vec::new();
    exec.encode(&mut bytes);
    of_bytes(&bytes)
}

/// The same for a message as it goes out.
pub fn of_bytes(bytes: &[u8]) -> (u32, u32) {
    let incoming = crate::wire::service::decode(bytes, evensong_proto::cursor::Order::NATIVE);
    incoming.ok().flatten().map_or((u32::MAX, 0), |incoming| (incoming.service, incoming.function))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_load_test_is_counted_where_the_original_has_it() {
        let mut traffic = Traffic::default();
        for function in [2, 3, 3] {
            traffic.sent((pload::wire::SERVICE, function));
        }
        let sent = |function: u32| traffic.value(&format!("runtime.services.pload.{function}.tx"));
        assert_eq!([0, 1].map(sent), [1, 2].map(|count| Some(Value::U64(count))));
    }
}
