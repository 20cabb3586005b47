//! The events that `corosync-notifyd` reports, and how they are parsed from the daemon's cmap keys.

use std::fmt;

use evensong_proto::Value;

/// A cluster event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A node has joined or left.
    Member {
        /// Its name.
        name: String,
        /// Its id.
        node: u32,
        /// Its address.
        ip: String,
        /// `joined` or `left`.
        state: String,
    },
    /// The local partition has gained or lost quorum.
    Quorum {
        /// Whether it is quorate.
        quorate: bool,
    },
    /// A local client has connected or disconnected.
    Client {
        /// The connection id, process id and process name, joined by dots.
        name: String,
        /// Whether it has connected.
        connected: bool,
    },
    /// A link to a node has come up or gone down.
    Link {
        /// The node.
        node: u32,
        /// The link.
        link: u32,
        /// Whether the link is up.
        connected: bool,
    },
}

/// The local node's identity in events.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Local {
    /// Its host name.
    pub name: String,
    /// Its id.
    pub node: u32,
}

impl Event {
    /// The state string in D-Bus signals and log lines.
    pub fn state(&self) -> &str {
        match self {
            Event::Member { state, .. } => state,
            Event::Quorum { quorate: true } => "quorate",
            Event::Quorum { quorate: false } => "not quorate",
            Event::Client { connected: true, .. } => "connected",
            Event::Client { connected: false, .. } | Event::Link { connected: false, .. } => "disconnected",
            Event::Link { connected: true, .. } => "operational",
        }
    }

    /// The log line for the event.
    pub fn line(&self, local: &Local) -> impl fmt::Display {
        let Local { name: own, node: id } = local;
        let state = self.state();
        match self {
            Event::Member { name, node, ip, .. } => format!("{name}[{node}] ip:{ip} {state}"),
            Event::Quorum { quorate: true } => format!("{own}[{id}] is now {state}"),
            Event::Quorum { quorate: false } => format!("{own}[{id}] has lost quorum"),
            Event::Client { name, connected } => {
                format!("{own}[{id}] {name} is now {state} {} corosync", if *connected { "to" } else { "from" })
            }
            Event::Link { node, link, .. } => format!("{own}[{id}] link {link} to node {node} is now {state}"),
        }
    }
}

/// The node id in a `runtime.members.ID.status` key.
pub fn member(key: &str) -> Option<u32> {
    key.strip_prefix("runtime.members.")?.strip_suffix(".status")?.parse().ok()
}

/// Extracts the address from a value such as `r(0) ip(192.0.2.1) `. With several links it is the last one, as in
/// corosync.
pub fn address(ip: &str) -> Option<&str> {
    let (_, rest) = ip.rsplit_once('(')?;
    Some(rest.split_once(')')?.0)
}

/// The client event for the `procname` key of a connection in `stats.ipcs`; `None` for any other key.
pub fn client(key: &str, value: &Value, connected: bool) -> Option<Event> {
    let mut parts = key.strip_prefix("stats.ipcs.service")?.split('.');
    let (_service, pid, number) = (parts.next()?, parts.next()?, parts.next()?);
    let is_name = parts.next() == Some("procname") && parts.next().is_none();
    is_name
        .then(|| Event::Client { name: format!("{number}.{pid}.{}", value.as_text().unwrap_or_default()), connected })
}

/// The node and link in a `stats.knet.nodeN.linkL.connected` key.
pub fn link(key: &str) -> Option<(u32, u32)> {
    let (node, rest) = key.strip_prefix("stats.knet.node")?.split_once(".link")?;
    Some((node.parse().ok()?, rest.strip_suffix(".connected")?.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_are_parsed_from_keys() {
        assert_eq!(member("runtime.members.7.status"), Some(7));
        assert_eq!((member("runtime.members.7.ip"), member("runtime.members.x.status")), (None, None));
        assert_eq!(address("r(0) ip(10.0.0.1) r(1) ip(fe80::1) "), Some("fe80::1"));
        assert_eq!(address("192.0.2.1"), None);
        assert_eq!(link("stats.knet.node4294967295.link1.connected"), Some((u32::MAX, 1)));
        assert_eq!(link("stats.knet.node2.link1.mtu"), None);
        let name = Value::text("crmd");
        let connected = client("stats.ipcs.service2.81.0x5.procname", &name, true);
        assert_eq!(connected, Some(Event::Client { name: "0x5.81.crmd".to_owned(), connected: true }));
        assert_eq!(client("stats.ipcs.service2.81.0x5.sent", &name, true), None);
        assert_eq!(client("stats.ipcs.global.active", &name, true), None);
    }

    #[test]
    fn log_lines_match_those_of_corosync() {
        let local = Local { name: "node1".to_owned(), node: 1 };
        let line = |event: Event| event.line(&local).to_string();
        let (name, ip, state) = ("node3".to_owned(), "192.0.2.3".to_owned(), "left".to_owned());
        assert_eq!(line(Event::Member { name, node: 3, ip, state }), "node3[3] ip:192.0.2.3 left");
        assert_eq!(line(Event::Quorum { quorate: false }), "node1[1] has lost quorum");
        let link = |connected| Event::Link { node: 2, link: 0, connected };
        assert_eq!(line(link(false)), "node1[1] link 0 to node 2 is now disconnected");
        assert_eq!(line(link(true)), "node1[1] link 0 to node 2 is now operational");
    }
}
