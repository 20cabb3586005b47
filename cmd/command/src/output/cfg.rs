//! Output of `corosync-cfgtool`.

use evensong_proto::Status;
use schemars::JsonSchema;
use serde::Serialize;

/// Connectivity by link.
#[derive(Serialize, JsonSchema)]
pub struct Links<'a> {
    /// Local node ID.
    pub node: u32,
    /// Configured transport.
    pub transport: &'a str,
    /// Enabled links.
    pub links: Vec<Link<'a>>,
}

/// A link of the local node.
#[derive(Serialize, JsonSchema)]
pub struct Link<'a> {
    /// Link number.
    pub link: u8,
    /// Local address.
    pub address: &'a str,
    /// All nodes, by ID.
    pub nodes: Vec<Endpoint>,
}

/// The state of one node on a link.
#[derive(Serialize, JsonSchema)]
pub struct Endpoint {
    /// Node ID.
    pub node: u32,
    /// Whether this is the local node.
    pub own: bool,
    /// Whether the link to it is enabled.
    pub enabled: bool,
    /// Whether the link to it is up.
    pub connected: bool,
}

/// Connectivity by node.
#[derive(Serialize, JsonSchema)]
pub struct Nodes<'a> {
    /// Local node ID.
    pub node: u32,
    /// Configured transport.
    pub transport: &'a str,
    /// Reachable nodes, except the local one.
    pub nodes: Vec<Peer<'a>>,
}

/// A reachable node.
#[derive(Serialize, JsonSchema)]
pub struct Peer<'a> {
    /// Node ID.
    pub node: u32,
    /// Enabled links to it.
    pub links: Vec<PeerLink<'a>>,
}

/// A link to one node.
#[derive(Serialize, JsonSchema)]
pub struct PeerLink<'a> {
    /// Link number.
    pub link: u8,
    /// Source address.
    pub source: &'a str,
    /// Destination address.
    pub destination: &'a str,
    /// Whether the link is up.
    pub connected: bool,
    /// MTU in bytes.
    pub mtu: u32,
}

/// The result of an action.
#[derive(Serialize, JsonSchema)]
pub struct Outcome {
    /// Whether it succeeded.
    pub done: bool,
    /// Error name, such as `CS_ERR_BUSY`.
    pub error: Option<String>,
    /// With `-R`: the members on which the reload failed.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub failed: Vec<MemberFailure>,
    /// With `-R`: the members whose result is unknown, such as those that run corosync.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unknown: Vec<u32>,
}

impl Outcome {
    /// The outcome of an action that has failed with `error`, or has succeeded if `error` is `None`.
    pub fn new(error: Option<Status>) -> Outcome {
        Outcome { done: error.is_none(), error: error.map(crate::code_name), failed: Vec::new(), unknown: Vec::new() }
    }
}

/// A failure on one member.
#[derive(Serialize, JsonSchema)]
pub struct MemberFailure {
    /// Node ID.
    pub node: u32,
    /// The first error that the reload reported on that node.
    pub error: String,
}
