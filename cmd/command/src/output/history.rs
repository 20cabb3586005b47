//! Output of `evensong history`.

use schemars::JsonSchema;
use serde::Serialize;

/// An event in the history of a node.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Event {
    /// RFC 3339 timestamp, by the clock of the node that recorded the event.
    pub time: String,
    /// The node that recorded it.
    pub node: u32,
    /// Its type; evensong(8) lists them.
    pub event: String,
    /// Description for operators; the wording may change.
    pub text: String,
    /// Duration of the stall, pause, outage, interruption or problem that ended with this event. For a `crash` that
    /// was detected only at the next start, the time between the node's previous event and that start.
    pub duration_ms: Option<u64>,
    /// The kind of problem that caused it.
    pub cause: Option<String>,
    /// IDs of the nodes that the event is attributed to.
    pub charged: Vec<u32>,
    /// The link concerned.
    pub link: Option<u8>,
}
