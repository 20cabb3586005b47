//! Running nodes that are kept out of the ring because they lack two-way connectivity with a member.
//!
//! A member that receives from both would invite the excluded node at once, and the ring would form and break without
//! end. Its traffic is therefore ignored until connectivity returns. Both nodes of the pair send merge-detects that
//! list the nodes they receive from (`wire::hearing`). The one that finds itself listed starts a merge.
//!
//! Joins of evensong nodes are not ignored. corosync answers any foreign traffic with a join, so its join counts only
//! at the member that could not reach it, and only if it lists that member.

use std::collections::{BTreeMap, BTreeSet};

use evensong_proto::ids::NodeId;

use crate::output::LogLevel;
use crate::ring::env::{log, Env, Outputs};
use crate::ring::mutation::Mutation;
use crate::ring::notices;
use crate::time::{Instant, Span};
use crate::wire::hearing::Surroundings;
use crate::wire::join::Join;

/// Interval of the merge-detects that look for an unreachable node.
pub const PROBE: Span = Span::from_millis(1000);
/// Join intervals for which joins from before the installation may still arrive.
const JOINS_IN_FLIGHT: u64 = 4;

/// The excluded nodes of one ring.
#[derive(Debug, Default)]
pub struct Exclusions {
    /// In conflict with this node.
    unreachable: BTreeSet<NodeId>,
    /// In conflict with another member, or presumed to share a ring with an unreachable node.
    indirect: BTreeSet<NodeId>,
    last_heard: BTreeMap<NodeId, Instant>,
    last_report: Option<Instant>,
    stale_until: Instant,
}

impl Exclusions {
    /// `outside` lists the running nodes outside a new ring, each with the members that it is in conflict with.
    pub fn new(outside: Vec<(NodeId, Vec<NodeId>)>, singleton: bool, env: &Env, outputs: &mut Outputs) -> Exclusions {
        let stale_until = env.now.after(Span(JOINS_IN_FLIGHT * env.config.join.0));
        let mut exclusions = Exclusions { stale_until, ..Exclusions::default() };
        for (node, conflicts) in outside.into_iter().filter(|_| env.rules.on(Mutation::Exclusions)) {
            if conflicts.contains(&env.me) {
                exclusions.unreachable.insert(node);
                log(outputs, LogLevel::Warning, notices::unreachable(node));
            } else if !conflicts.is_empty() || singleton {
                exclusions.indirect.insert(node);
            }
        }
        if singleton && exclusions.unreachable.is_empty() {
            exclusions.indirect.clear();
        }
        exclusions
    }

    pub fn has_unreachable(&self) -> bool {
        !self.unreachable.is_empty()
    }

    fn contains(&self, node: NodeId) -> bool {
        self.unreachable.contains(&node) || self.indirect.contains(&node)
    }

    /// The excluded nodes that this node cannot reach, or that are known to be still running.
    pub fn nodes(&self, now: Instant) -> Vec<NodeId> {
        self.unreachable.union(&self.heard(now).collect()).copied().collect()
    }

    fn heard(&self, now: Instant) -> impl Iterator<Item = NodeId> + '_ {
        self.last_heard.iter().filter(move |(_, at)| now.since(**at).0 <= 3 * PROBE.0).map(|(node, _)| *node)
    }

    pub fn ignores_corosync_join(&self, join: &Join, me: NodeId) -> bool {
        self.indirect.contains(&join.from) || self.unreachable.contains(&join.from) && !join.proc.contains(&me)
    }

    pub fn is_stale_join(&self, from: NodeId, now: Instant) -> bool {
        self.contains(from) && now < self.stale_until
    }

    /// Records traffic of a foreign node, and returns whether it is excluded.
    pub fn on_traffic(&mut self, node: NodeId, now: Instant) -> bool {
        if self.contains(node) {
            self.last_heard.insert(node, now);
        }
        self.contains(node)
    }

    /// Whether an excluded node's report shows that it receives from this node. A single node also accepts a ring
    /// that has none of the unreachable nodes.
    pub fn is_restored(&self, from: NodeId, report: Option<&Surroundings>, me: NodeId, singleton: bool) -> bool {
        report.is_some_and(|report| match self.unreachable.contains(&from) {
            true => report.strangers.contains(&me),
            false => singleton && !report.members.iter().any(|node| self.unreachable.contains(node)),
        })
    }

    /// Whether to answer an excluded node's merge-detect. corosync sends no report, and reacts to an answer with a join.
    pub fn should_answer(&self, from: NodeId, has_report: bool, now: Instant) -> bool {
        (has_report || self.unreachable.contains(&from))
            && self.last_report.is_none_or(|at| now.since(at).0 >= PROBE.0 / 2)
    }

    /// Appends this node's report to a merge-detect, if any node is excluded.
    pub fn append_report(&mut self, members: &[NodeId], now: Instant, frame: &mut Vec<u8>) {
        if self.has_unreachable() || !self.indirect.is_empty() {
            Surroundings { strangers: self.heard(now).collect(), members: members.to_vec() }.encode(frame);
            self.last_report = Some(now);
        }
    }
}
