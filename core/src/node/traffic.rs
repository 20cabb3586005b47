//! Counts the sent and received messages of each service function: `runtime.services` in the configuration map.
//!
//! A message only increments a counter, and the keys are updated when a client reads them. So unlike in corosync, a
//! client that tracks these keys is not notified of each message.

use evensong_proto::Value;

use crate::config::NodeConfig;
use crate::map::Map;
use crate::service::registry::{route, Route, ENTRIES};
use crate::service::{cpg, Message};

const PREFIX: &str = "runtime.services.";
/// The route of a cpg multicast, resolved at compile time.
pub const CPG_MCAST: Option<Route> = route(cpg::wire::SERVICE, cpg::wire::MCAST);

/// Message counts, indexed by [`Route`], which identifies a service and one of its functions.
#[derive(Debug)]
struct Counts([Box<[u64]>; ENTRIES.len()]);

impl Default for Counts {
    fn default() -> Counts {
        Counts(std::array::from_fn(|entry| vec![0; ENTRIES[entry].functions.len()].into()))
    }
}

impl Counts {
    #[inline]
    fn add(&mut self, route: Option<Route>, count: u64) {
        if let Some(Route { entry, function }) = route {
            self.0[entry][function] += count;
        }
    }
}

/// The numbers of sent and received messages.
#[derive(Debug, Default)]
pub struct Traffic {
    sent: Counts,
    received: Counts,
}

impl Traffic {
    /// This node has sent a message.
    #[inline]
    pub fn sent(&mut self, route: Option<Route>) {
        self.sent.add(route, 1);
    }

    /// The ring has delivered a message.
    #[inline]
    pub fn received(&mut self, route: Option<Route>) {
        self.received.add(route, 1);
    }

    /// This node has sent `count` messages and immediately delivered them to itself.
    #[inline]
    pub fn looped_back(&mut self, route: Option<Route>, count: u64) {
        self.sent.add(route, count);
        self.received.add(route, count);
    }

    /// Creates the keys of each enabled service, under `runtime.services` and `internal_configuration.service`.
    pub fn begin(config: &NodeConfig, map: &mut Map) {
        let mut set = |key: String, value: Value| {
            map.put(&key, value);
        };
        for entry in ENTRIES.iter().filter(|entry| (entry.enabled)(config)) {
            let (id, Some(name)) = (entry.id, entry.name) else { continue };
            set(format!("internal_configuration.service.{id}.name"), Value::text(format!("corosync_{name}")));
            set(format!("internal_configuration.service.{id}.ver"), Value::U32(0));
            set(format!("{PREFIX}{name}.service_id"), Value::U16(id));
            for function in 0..entry.listed {
                set(format!("{PREFIX}{name}.{function}.tx"), Value::U64(0));
                set(format!("{PREFIX}{name}.{function}.rx"), Value::U64(0));
            }
        }
    }

    /// Updates the counters' keys in the map if an iteration over `prefix` may reach them.
    pub fn show(&self, prefix: &str, map: &mut Map) {
        if !PREFIX.starts_with(prefix) && !prefix.starts_with(PREFIX) {
            return;
        }
        for (name, functions) in ENTRIES.iter().filter_map(|entry| Some((entry.name?, entry.listed))) {
            for key in (0..functions).flat_map(|n| ["tx", "rx"].map(|way| format!("{PREFIX}{name}.{n}.{way}"))) {
                if let Some(value) = self.value(&key) {
                    map.refresh(&key, value);
                }
            }
        }
    }

    /// The current value of a key, if it is one of these counters.
    pub fn value(&self, key: &str) -> Option<Value> {
        let mut parts = key.strip_prefix(PREFIX)?.split('.');
        let (name, function, way) = (parts.next()?, parts.next()?.parse::<usize>().ok()?, parts.next()?);
        let entry = ENTRIES.iter().position(|entry| entry.name == Some(name))?;
        let counts = if way == "tx" { &self.sent } else { &self.received };
        counts.0[entry].get(function).copied().map(Value::U64)
    }
}

/// The route under which a message is counted. Returns `None` for evs messages, which are not counted, and for a
/// control message that has no route. The literals 0, 1 and 6 are function ids of `cpg::wire`.
#[inline]
pub fn route_of(message: &Message) -> Option<Route> {
    match message {
        Message::CpgMcast { .. } => CPG_MCAST,
        Message::CpgPartial { .. } => const { route(cpg::wire::SERVICE, 6) },
        Message::CpgJoin(_) => const { route(cpg::wire::SERVICE, 0) },
        Message::CpgLeave(_) => const { route(cpg::wire::SERVICE, 1) },
        Message::EvsMcast { .. } => None,
        Message::Control(message) => of_bytes(&message.bytes),
    }
}

/// The route of an encoded message.
#[cold]
pub fn of_bytes(bytes: &[u8]) -> Option<Route> {
    let incoming = crate::wire::service::decode(bytes, evensong_proto::cursor::Order::NATIVE);
    incoming.ok().flatten().and_then(|incoming| route(incoming.service, incoming.function))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pload_messages_are_counted_under_the_keys_of_corosync() {
        let mut traffic = Traffic::default();
        // pload's functions have the ids 2 and 3 in ring messages, but the numbers 0 and 1 in the keys.
        for function in [2, 3, 3] {
            traffic.sent(route(crate::service::pload::wire::SERVICE, function));
        }
        let sent = |function: u32| traffic.value(&format!("runtime.services.pload.{function}.tx"));
        assert_eq!([0, 1].map(sent), [1, 2].map(|count| Some(Value::U64(count))));
    }
}
