//! The faults that a node can observe, each with its likely cause and remedy.

use evensong_proto::ids::NodeId;

use super::{Refusal, Remedy};
use crate::config::DataPath;
use crate::time::Span;

/// The maximum number of nodes that a message lists.
const NAMED: usize = 8;

/// An observed fault.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The token is overdue.
    TokenLate,
    /// The token is overdue, and these members do not answer status requests.
    Unresponsive {
        /// The members.
        nodes: Vec<NodeId>,
        /// The time until the ring may go on without them.
        remaining: Span,
    },
    /// These nodes were removed, and must keep unbroken contact for a while before they are readmitted.
    Probation {
        /// The nodes.
        nodes: Vec<NodeId>,
        /// The longest time that any of them still needs.
        remaining: Span,
    },
    /// This node was removed, and the ring that it wants to join keeps it on probation for this time.
    OwnProbation(Span),
    /// This node has found only half of the cluster since its start, and looks for the rest for this time.
    Discovering(Span),
    /// The ring keeps quorum, and waits for former members that will probably be back at once.
    AwaitsReturn {
        /// The nodes.
        nodes: Vec<NodeId>,
        /// The time until the ring goes on without them.
        remaining: Span,
    },
    /// The ring has enough votes, but withholds quorum for this time, because absent nodes may count on one of them,
    /// or be about to return.
    Withheld(Span),
    /// The token circulates, but this member keeps missing a frame.
    NotReceiving {
        /// The member.
        node: NodeId,
        /// The time until it leaves the ring; `None` if it may run corosync, which counts differently.
        remaining: Option<Span>,
    },
    /// Gather waits for these nodes.
    NoConsensus(Vec<NodeId>),
    /// These nodes have agreed on a ring, but have not finished commit and recovery.
    NotInstalled(Vec<NodeId>),
    /// Service synchronization waits for these nodes.
    Synchronizing(Vec<NodeId>),
    /// Service synchronization waits for the local quorum device.
    QuorumDevice,
    /// The ring re-forms repeatedly.
    Unstable {
        /// Unplanned membership changes.
        count: u32,
        /// Time since the first.
        within: Span,
        /// The members that were lost last, if any were.
        last_lost: Vec<NodeId>,
    },
    /// These nodes are running, but lack two-way connectivity with this one.
    PartialConnectivity(Vec<NodeId>),
    /// These nodes are running, but lack two-way connectivity with some member.
    NotAdmitted(Vec<NodeId>),
    /// A ring with these nodes carried the token but not the data, so merging is postponed.
    MergeBackoff(Vec<NodeId>),
    /// A client with too many unread events blocks the senders of a group.
    Blocked {
        /// The printable name, if it is a process group.
        group: Option<String>,
        /// That client's node.
        node: NodeId,
        /// That client's process.
        pid: u32,
    },
    /// A service refuses or drops work.
    Refusal(Refusal),
}

/// A fault as text for operators.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Diagnosis {
    /// The fault.
    pub fault: Fault,
    /// The observation.
    pub what: String,
    /// The likely cause and remedy.
    pub advice: &'static str,
}

impl Fault {
    /// The nodes that this fault names as its cause.
    pub fn nodes(&self) -> &[NodeId] {
        match self {
            Fault::TokenLate
            | Fault::QuorumDevice
            | Fault::NotInstalled(_)
            | Fault::Withheld(_)
            | Fault::Discovering(_)
            | Fault::OwnProbation(_) => &[],
            Fault::Refusal(refusal) => refusal.nodes(),
            Fault::NotReceiving { node, .. } | Fault::Blocked { node, .. } => std::slice::from_ref(node),
            Fault::Unresponsive { nodes, .. }
            | Fault::AwaitsReturn { nodes, .. }
            | Fault::Probation { nodes, .. }
            | Fault::NoConsensus(nodes)
            | Fault::Synchronizing(nodes)
            | Fault::Unstable { last_lost: nodes, .. }
            | Fault::PartialConnectivity(nodes)
            | Fault::NotAdmitted(nodes)
            | Fault::MergeBackoff(nodes) => nodes,
        }
    }

    /// Describes the fault for an operator.
    pub fn diagnosis(self, path: DataPath) -> Diagnosis {
        let (what, remedy) = match &self {
            Fault::TokenLate => ("The token is overdue".to_owned(), Remedy::FindLateMember),
            Fault::AwaitsReturn { nodes: awaited, remaining } => (
                format!("Waiting for {} to return, for at most {} s more", nodes(awaited), seconds(*remaining)),
                Remedy::RestartAwaitedDaemon,
            ),
            Fault::Withheld(remaining) => (
                format!(
                    "withheld for {} s more, because an absent node may be about to return, or still count on a \
                     vote of this ring",
                    seconds(*remaining)
                ),
                Remedy::WaitForQuorum,
            ),
            Fault::Unresponsive { nodes: silent, remaining } => (
                format!("The token is overdue, waiting for {} ({} s left)", nodes(silent), seconds(*remaining)),
                Remedy::CheckUnresponsiveMember,
            ),
            Fault::Probation { nodes: waiting, remaining } => (
                format!("Probation of {} needs {} s more of unbroken contact", nodes(waiting), seconds(*remaining)),
                Remedy::EndProbationThere,
            ),
            Fault::OwnProbation(remaining) => (
                format!("Probation of this node needs {} s more of unbroken contact", seconds(*remaining)),
                Remedy::EndProbationHere,
            ),
            Fault::Discovering(remaining) => (
                format!("Only half of the nodes answer; this node joins them in {} s", seconds(*remaining)),
                Remedy::WaitForDiscovery,
            ),
            Fault::NotReceiving { node, remaining } => {
                let left = remaining.map(|time| format!(" ({} s left)", seconds(time))).unwrap_or_default();
                let what = format!("Node {} receives the token but not the data{left}", node.0);
                return Diagnosis { fault: self, what, advice: path.remedy() };
            }
            Fault::NoConsensus(awaited) => {
                (format!("A new ring is forming, waiting for {}", nodes(awaited)), Remedy::CheckGather)
            }
            Fault::NotInstalled(members) => {
                (format!("The token has not completed the new ring of {}", nodes(members)), Remedy::CheckUnicast)
            }
            Fault::Synchronizing(awaited) => {
                (format!("Service synchronization is waiting for {}", nodes(awaited)), Remedy::CheckSynchronization)
            }
            Fault::QuorumDevice => {
                ("Service synchronization is waiting for the quorum device".to_owned(), Remedy::CheckAwaitedDevice)
            }
            Fault::Unstable { count, within, last_lost } => {
                (instability(*count, *within, last_lost), Remedy::CheckUnstableRing)
            }
            Fault::PartialConnectivity(excluded) | Fault::NotAdmitted(excluded) => (
                format!("The ring formed without {} for lack of two-way connectivity", nodes(excluded)),
                Remedy::CheckEveryPair,
            ),
            Fault::MergeBackoff(peers) => {
                let what = format!("The last ring with {} carried the token but not the data", nodes(peers));
                return Diagnosis { fault: self, what, advice: path.remedy() };
            }
            Fault::Blocked { group, node, pid } => {
                let group = group.as_ref().map_or_else(|| "A group".to_owned(), |name| format!("Group {name}"));
                (
                    format!("{group} is blocked: process {pid} on node {} has too many unread events", node.0),
                    Remedy::CheckBlockingProcess,
                )
            }
            Fault::Refusal(refusal) => refusal.describe(),
        };
        Diagnosis { fault: self, what, advice: remedy.wording() }
    }
}

fn instability(count: u32, within: Span, last_lost: &[NodeId]) -> String {
    let lost = if last_lost.is_empty() { String::new() } else { format!(", last losing {}", nodes(last_lost)) };
    format!("Membership is unstable: the ring re-formed {count} times in {} s{lost}", seconds(within))
}

fn seconds(time: Span) -> u64 {
    time.0.div_ceil(1_000_000_000)
}

fn nodes(nodes: &[NodeId]) -> String {
    let list = nodes.iter().take(NAMED).map(|node| node.0.to_string()).collect::<Vec<_>>().join(", ");
    match nodes.len() {
        0 => "the other nodes".to_owned(),
        1 => format!("node {list}"),
        2..=NAMED => format!("nodes {list}"),
        count => format!("nodes {list} and {} more", count - NAMED),
    }
}
