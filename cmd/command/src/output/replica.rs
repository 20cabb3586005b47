//! Output of `evensong replica status`: the groups of replicas, as the members of the local ring report them.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The groups of replicas.
#[derive(Clone, Debug, Default, Serialize, JsonSchema)]
pub struct Groups {
    /// The groups, by name.
    pub groups: Vec<Group>,
    /// The number of groups that are left out, because the cluster has too many replicas.
    pub unlisted: u64,
}

/// A group of replicas.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Group {
    /// The name of its process group: `replica:` and the name that the program gives.
    pub group: String,
    /// Whether its updates survive the restart of all replicas.
    pub durable: bool,
    /// Whether only replicas with a directory count, and foreign directories are refused.
    pub protected: bool,
    /// The program version that all voting replicas have reached; null if no replica reports it.
    pub version: Option<u32>,
    /// IDs of the nodes that count for its majority; empty if no replica reports them.
    pub voters: Vec<u32>,
    /// IDs of the nodes on which it is to run, including those that do not count yet.
    pub expected: Vec<u32>,
    /// How many more voters may fail before it stops. Negative if it lacks its majority, and null without `voters`.
    pub spare: Option<i64>,
    /// The same for operators; the wording may change.
    pub margin: Option<String>,
    /// The problem that `evensong status` lists for it; null if there is none.
    pub problem: Option<String>,
    /// The suggested remedy for that problem.
    pub advice: Option<String>,
    /// Its replicas, and the expected nodes that have none, by node ID.
    #[serde(default)]
    pub replicas: Vec<Replica>,
}

/// A replica, or a node that should have one. A value is null if it is unknown or does not apply.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Replica {
    /// The name of its process group.
    pub group: String,
    /// Node ID.
    pub node: u32,
    /// The node's name.
    pub name: String,
    /// Process ID on that node.
    pub pid: Option<u32>,
    /// Its condition.
    pub state: State,
    /// Why it does not serve: its failure, or what it waits for. The wording may change.
    pub reason: Option<String>,
    /// `voter` if it counts for the majority, `learner` if it will count once it has caught up, or `follower`.
    pub role: Option<String>,
    /// The path of its directory, as its process sees it.
    pub directory: Option<String>,
    /// The history of its state. It is a number in text, because many JSON parsers would round it.
    pub history: Option<String>,
    /// The position of its state. That of another node can be several seconds old.
    pub position: Option<u64>,
    /// The number of committed entries that it has yet to log or apply.
    pub lag: Option<u64>,
    /// The space that its directory takes.
    pub disk_bytes: Option<u64>,
    /// The moving average of the time to write and sync a batch of its log, in microseconds.
    pub sync_us: Option<u64>,
    /// The version that its program declares.
    pub program_version: Option<u32>,
    /// False if its program had no digest of the state when it was last asked for one.
    pub digest: Option<bool>,
    /// The latest comparison of digests that it has finished.
    pub comparison: Option<Comparison>,
    /// What an operator should know, although it is no problem. The wording may change.
    pub remarks: Vec<String>,
}

/// The condition of a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum State {
    /// It applies the group's updates.
    Serving,
    /// It is a member of the group, but no report of it has arrived, as with release 0.7.0.
    Unreported,
    /// It lacks updates that were committed seconds ago, or a method of its state does not return.
    Behind,
    /// It is not ready.
    Waiting,
    /// It has stopped with an error.
    Stopped,
    /// The node has no replica, or is not in the ring.
    Missing,
}

impl State {
    /// All states.
    pub const ALL: [State; 6] =
        [State::Serving, State::Unreported, State::Behind, State::Waiting, State::Stopped, State::Missing];

    /// Its name in JSON and metrics.
    pub fn name(self) -> &'static str {
        match self {
            State::Serving => "serving",
            State::Unreported => "unreported",
            State::Behind => "behind",
            State::Waiting => "waiting",
            State::Stopped => "stopped",
            State::Missing => "missing",
        }
    }

    /// Whether the replica is a member of its group.
    pub fn is_running(self) -> bool {
        !matches!(self, State::Stopped | State::Missing)
    }
}

/// The result of a comparison of digests.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Comparison {
    /// Grows with each comparison that the replica finishes.
    pub count: u64,
    /// The history of the compared states, as a number in text.
    pub history: String,
    /// The position of the compared states.
    pub position: u64,
    /// The number of replicas that agree.
    pub agreeing: u64,
    /// IDs of the nodes whose replicas differ.
    pub differing: Vec<u32>,
    /// Whether the agreeing replicas are a majority.
    pub majority: bool,
}
