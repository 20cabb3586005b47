//! What one cause may do to the nodes that it does not hit: the properties "tolerance" and "a bounded gap".
//!
//! The scenarios, the simulator's profile `large` and the failover benchmark all describe their fault as an
//! [`Incident`], so that one evaluator judges them. It needs only a history, and so works for rings of any size.

use std::time::Duration;

use crate::bounds::CHANGE;
use crate::history::{History, View};
use crate::nodes::Nodes;
use crate::run::{length, overlap, seconds, Period};
use crate::verdict::{Property, Severity, Violation};

/// Nodes that must stay in one ring.
#[derive(Clone, Copy, Debug)]
pub struct Group {
    /// Their daemons run throughout the incident.
    pub nodes: Nodes,
    /// Whether they have the votes for quorum, which they must then keep.
    pub has_votes: bool,
}

/// One cause, and what the contract allows it.
#[derive(Clone, Debug)]
pub struct Incident {
    /// The time that is judged.
    pub period: Period,
    /// All nodes. They must stay together until `tolerated`.
    pub all: Group,
    /// When a silence first exceeds the limit.
    pub tolerated: Duration,
    /// The groups that the cause spares: the healthy nodes, or both sides of a split. A broken link has two such
    /// lists, because either of its ends may go.
    pub spared: Vec<Vec<Group>>,
    /// The nodes whose clients send messages.
    pub senders: Nodes,
    /// The longest gap within a spared group.
    pub gap: Duration,
    /// A longer gap than this breaks a promise, even if `gap` is only measured.
    pub longest_gap: Duration,
    /// What a violation means.
    pub severity: Severity,
}

/// Something that a group should not have suffered.
struct Harm {
    period: Period,
    text: String,
}

impl Group {
    /// The nodes that have seen another one of the group leave during `period`, or have lost quorum despite the votes.
    pub fn harmed(self, history: &History, period: &Period) -> Nodes {
        self.nodes.iter().filter(|node| !self.harms_of(*node, history, period).is_empty()).collect()
    }

    /// The longest time in `period` in which a node of the group got no message from one of the `senders` in it.
    pub fn longest_gap(self, senders: Nodes, history: &History, period: &Period) -> Duration {
        let gaps = self.gaps(senders, history, period, Duration::ZERO);
        gaps.iter().map(|gap| length(&gap.period)).max().unwrap_or_default()
    }

    /// Describes the first removal or loss of quorum within the group.
    pub(crate) fn first_harm(self, history: &History, period: &Period) -> Option<String> {
        self.harms(history, period).into_iter().min_by_key(|harm| harm.period.start).map(|harm| harm.text)
    }

    fn harms(self, history: &History, period: &Period) -> Vec<Harm> {
        self.nodes.iter().flat_map(|node| self.harms_of(node, history, period)).collect()
    }

    fn harms_of(self, node: usize, history: &History, period: &Period) -> Vec<Harm> {
        let changes = history.records[node - 1].views.windows(2).filter(|views| period.contains(&views[1].at));
        let harm = |views: &[View]| {
            let (left, at) = ((views[0].members - views[1].members) & self.nodes, views[1].at);
            let text = match left.is_empty() {
                false => format!("node {node} sees nodes {left} leave at {}", seconds(at)),
                true if self.has_votes && views[0].quorate && !views[1].quorate => {
                    format!("node {node} loses quorum at {}", seconds(at))
                }
                true => return None,
            };
            Some(Harm { period: at..at + CHANGE, text })
        };
        changes.filter_map(harm).collect()
    }

    /// The gaps that are longer than `limit`.
    fn gaps(self, senders: Nodes, history: &History, period: &Period, limit: Duration) -> Vec<Harm> {
        let mut gaps = Vec::new();
        for (sender, receiver) in (senders & self.nodes).iter().flat_map(|it| self.nodes.iter().map(move |to| (it, to)))
        {
            for gap in history.gaps(sender, receiver, period).into_iter().filter(|gap| length(gap) > limit) {
                let (lasts, start) = (seconds(length(&gap)), seconds(gap.start));
                let text = format!("node {receiver} receives no message from node {sender} for {lasts} from {start}");
                gaps.push(Harm { period: gap, text });
            }
        }
        gaps
    }
}

impl Incident {
    /// The first violation of each of the two properties.
    pub fn check(&self, history: &History) -> Vec<Violation> {
        let brief = self.period.start..self.tolerated.saturating_sub(history.resolution).min(self.period.end);
        let early = self.all.first_harm(history, &brief).map(|text| format!("{text}, before any timeout has expired"));
        let spread = || {
            let text = self.unexplained(|group| group.harms(history, &self.period))?;
            Some(format!("{text}, although the fault is elsewhere"))
        };
        let harm = early.or_else(spread);
        let harm = harm.map(|text| Violation { property: Property::Tolerance, severity: self.severity, text });

        let mut gap = self.check_gaps(history, self.gap, self.severity);
        if gap.is_some() && self.severity == Severity::Miss {
            gap = self.check_gaps(history, self.longest_gap, Severity::BrokenPromise).or(gap);
        }
        harm.into_iter().chain(gap).collect()
    }

    /// The first gap within a spared group that is longer than `bound`.
    fn check_gaps(&self, history: &History, bound: Duration, severity: Severity) -> Option<Violation> {
        let limit = bound.saturating_add(history.resolution);
        let text = self.unexplained(|group| group.gaps(self.senders, history, &self.period, limit))?;
        let text = format!("{text}; the bound is {}", seconds(bound));
        Some(Violation { property: Property::BoundedGap, severity, text })
    }

    /// The first harm that hits a spared group, whichever end of a broken link is blamed at that time.
    fn unexplained(&self, harms: impl Fn(Group) -> Vec<Harm>) -> Option<String> {
        let mut lists = self.spared.iter().map(|groups| Vec::from_iter(groups.iter().flat_map(|group| harms(*group))));
        let (first, others) = (lists.next()?, Vec::from_iter(lists));
        let coincide = |one: &Harm, other: &Harm| !overlap(&one.period, &other.period).is_zero();
        let is_in_all = |harm: &Harm| others.iter().all(|list| list.iter().any(|other| coincide(harm, other)));
        first.into_iter().filter(is_in_all).min_by_key(|harm| harm.period.start).map(|harm| harm.text)
    }
}
