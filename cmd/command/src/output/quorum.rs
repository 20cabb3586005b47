//! Output of `corosync-quorumtool`.

use schemars::JsonSchema;
use serde::Serialize;

/// Quorum state of the local partition.
#[derive(Serialize, JsonSchema)]
pub struct Votes<'a> {
    /// Quorum provider.
    pub provider: &'a str,
    /// Local node ID.
    pub node: u32,
    /// Ring ID: the representative's node ID in decimal, a dot, and the ring sequence number in hexadecimal.
    pub ring: String,
    /// Whether this partition has quorum.
    pub quorate: bool,
    /// Expected votes of the local node.
    pub expected_votes: u32,
    /// Highest expected votes of any member.
    pub highest_expected: u32,
    /// Votes of this partition.
    pub total_votes: u32,
    /// Votes required for quorum.
    pub quorum: u32,
    /// Votequorum flags.
    pub flags: Vec<&'static str>,
    /// Members of this partition.
    pub members: Vec<Member<'a>>,
}

/// A member of the partition.
#[derive(Serialize, JsonSchema)]
pub struct Member<'a> {
    /// Node ID.
    pub node: u32,
    /// Name or addresses.
    pub name: &'a str,
    /// Whether this is the local node.
    pub local: bool,
    /// Its votes; absent without votequorum.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "u32")]
    pub votes: Option<u32>,
    /// Its quorum device; absent if none is registered.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Device")]
    pub device: Option<Device>,
}

/// A member's quorum device.
#[derive(Serialize, JsonSchema)]
pub struct Device {
    /// Registered name.
    pub name: String,
    /// Configured votes.
    pub votes: u32,
    /// Whether it is responding.
    pub alive: bool,
    /// Whether it votes for the member.
    pub casts_vote: bool,
    /// Whether `master_wins` is set.
    pub master_wins: bool,
}

/// Converts a ring id from the form in JSON and history files, where the representative is decimal, to the form that
/// corosync prints, where both parts are hexadecimal.
pub fn ring_text(json: &str) -> String {
    let parts = json.split_once('.').and_then(|(node, seq)| Some((node.parse::<u32>().ok()?, seq)));
    parts.map_or_else(|| json.to_owned(), |(node, seq)| format!("{node:x}.{seq}"))
}
