//! The local daemon's health record of each node. The daemon publishes these as JSON strings in the statistics map.

use std::collections::BTreeMap;
use std::net::IpAddr;

use evensong_proto::{Status, Value};
use schemars::JsonSchema;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::Maps;

/// The prefix of the records in the statistics map.
pub const PREFIX: &str = "stats.health.nodes.";

/// One node.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct NodeRecord {
    /// The name that diagnostic messages use for the node.
    pub title: String,
    /// Whether the node is in the nodelist. Always true for the local node, and for all nodes if there is no nodelist.
    pub listed: bool,
    /// The sequence number of the ring in which the node became a member. It is 0 for the local node, and `None` for a
    /// node that is not a member.
    pub member_since: Option<u64>,
    /// The daemon that it runs.
    pub daemon: Option<Daemon>,
    /// Why it last left.
    pub departure: Option<Incident>,
    /// The links to it.
    pub links: Vec<Evidence>,
}

/// A node's daemon, as of the last ring that the node shared with the local one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Daemon {
    /// `evensong` or `corosync`.
    pub implementation: String,
    /// Version and commit; null if the daemon has not announced it, which corosync never does.
    pub version: Option<String>,
    /// Whether the daemon sends health reports; corosync and evensong before 0.3 do not. Without them, the node's
    /// settings, reload results and clients are unknown, as are problems that would affect the daemon's next start.
    pub reports: bool,
    /// The result of its latest configuration reload, if it has reported one.
    pub reload: Option<Reload>,
}

/// The result of a reload.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Reload {
    /// ID of the latest reload request that this result answers: the ring sequence number, and the request's number
    /// within that ring, counted from 1.
    pub request: [u64; 2],
    /// Why it failed; null if it succeeded.
    pub error: Option<String>,
    /// The changed keys that a reload cannot apply, separated by commas; null if there are none.
    #[serde(default)]
    pub not_applied: Option<String>,
}

/// A past event: a node's departure from the ring, or an error on a link.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Incident {
    /// The kind of problem.
    pub kind: String,
    /// Details; may be empty.
    pub detail: String,
    /// Time since the event.
    pub ago_ms: u64,
}

/// The local node's diagnostic data for a link to another node.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Evidence {
    /// Link number.
    pub link: u8,
    /// The remote node's IP address on this link; null while its host name is unresolved.
    pub address: Option<IpAddr>,
    /// UDP port.
    pub port: Option<u16>,
    /// Time since the last packet from the remote node arrived, accurate to about a second; null if none has arrived.
    pub received_ago_ms: Option<u64>,
    /// Time since the remote node last confirmed that it receives the local node's packets, for example by answering a
    /// ping; null if it never has.
    pub answered_ago_ms: Option<u64>,
    /// Percentage of recent pings that were lost; 0 without knet.
    pub loss_percent: u64,
    /// Number of times that the link has gone down since the local daemon started.
    pub failures: u64,
    /// The latest error of each kind: incompatible protocol, failed authentication, rejected packet, and a send that
    /// the local kernel refused.
    pub errors: Vec<Incident>,
}

/// Parses the JSON values of the keys that consist of `prefix` and a number, and returns each with that number.
pub fn parse<'a, T: DeserializeOwned>(
    keys: impl IntoIterator<Item = (&'a String, &'a Value)> + 'a,
    prefix: &'a str,
) -> impl Iterator<Item = (u32, T)> + 'a {
    keys.into_iter().filter_map(move |(key, value)| {
        Some((key.strip_prefix(prefix)?.parse().ok()?, serde_json::from_str(value.as_text()?).ok()?))
    })
}

/// The records by node id.
pub fn read(statistics: &Maps) -> Result<BTreeMap<u32, NodeRecord>, Status> {
    let keys = statistics.all(PREFIX)?;
    Ok(parse(keys.iter().map(|(key, value)| (key, value)), PREFIX).collect())
}
