//! Output of `evensong history`.

use schemars::JsonSchema;
use serde::Serialize;

/// An event in the history of a node.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Event {
    /// RFC 3339 timestamp, by the clock of that node.
    pub time: String,
    /// The node that recorded it.
    pub node: u32,
    /// Its type; evensong(8) lists them.
    pub event: String,
    /// Description for operators; the wording may change.
    pub text: String,
    /// The length of the stall, outage, interruption or problem that ended with it.
    pub duration_ms: Option<u64>,
    /// The kind of problem that caused it.
    pub cause: Option<String>,
    /// The nodes that it is charged to.
    pub charged: Vec<u32>,
    /// The link concerned.
    pub link: Option<u8>,
}
