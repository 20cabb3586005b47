//! The states of a scenario over time and the faults in them, independent of what the daemons observe.

use std::ops::Range;
use std::time::Duration;

use crate::nodes::Nodes;
use crate::scenario::Scenario;
use crate::state::{Health, State};

/// The faults during some period.
#[derive(Clone, Debug)]
pub(crate) struct Faults {
    hosts: usize,
    /// The nodes that paused, hung, ended or started.
    nodes: Nodes,
    /// The ends of each link that was disturbed between two daemons.
    links: Vec<Nodes>,
    /// Whether any daemon hung.
    pub has_hang: bool,
}

impl Faults {
    /// The smallest sets of hosts that account for all faults. A single bad link has two such explanations: one for
    /// each end.
    pub fn explanations(&self) -> Vec<Nodes> {
        let explains =
            |blamed: &Nodes| blamed.includes(self.nodes) && self.links.iter().all(|ends| !(*ends & *blamed).is_empty());
        let all = Nodes::subsets(self.hosts).filter(explains);
        let least = all.clone().map(Nodes::len).min();
        all.filter(|blamed| Some(blamed.len()) == least).collect()
    }

    /// The explanations, if at most one node or link is faulty.
    pub fn single(&self) -> Option<Vec<Nodes>> {
        Some(self.explanations()).filter(|all| all.iter().all(|blamed| blamed.len() <= 1))
    }

    /// The nodes that at least one explanation blames.
    pub fn suspects(&self) -> Nodes {
        self.explanations().into_iter().fold(Nodes::NONE, |all, blamed| all | blamed)
    }

    /// Only the faults of these hosts, and of the links between them.
    pub fn among(mut self, hosts: Nodes) -> Faults {
        self.links.retain(|ends| hosts.includes(*ends));
        Faults { nodes: self.nodes & hosts, ..self }
    }

    /// The number of affected nodes and links.
    pub fn extent(&self) -> usize {
        self.nodes.len() + self.links.len()
    }

    /// True if the node itself, or at least one of its links, was affected.
    pub fn involve(&self, node: usize) -> bool {
        self.nodes.contains(node) || self.links.iter().any(|ends| ends.contains(node))
    }
}

/// The states of a whole scenario.
#[derive(Clone, Debug)]
pub struct Conditions {
    /// The initial state, and the one after each step.
    states: Vec<State>,
    end: Duration,
}

impl Conditions {
    /// Computes the state after each step.
    pub fn of(scenario: &Scenario) -> Conditions {
        let mut state = State::new(&scenario.cluster);
        let mut states = vec![state.clone()];
        for step in scenario.steps() {
            state.apply(*step).expect("a scenario must have only possible steps");
            states.push(state.clone());
        }
        Conditions { states, end: scenario.end() }
    }

    /// The state after all steps up to this time.
    pub fn at(&self, time: Duration) -> &State {
        &self.states[self.index(time)]
    }

    /// The state before the steps of this time.
    pub(crate) fn before(&self, time: Duration) -> &State {
        &self.during(time..time)[0]
    }

    /// The states that last for some part of the period `time`, each with that part.
    pub(crate) fn lasting(&self, time: Range<Duration>) -> Vec<(Range<Duration>, &State)> {
        let ends = self.states.iter().skip(1).map(|state| state.since()).chain([self.end]);
        let spans = self.states.iter().zip(ends).map(|(it, end)| (it.since().max(time.start)..end.min(time.end), it));
        spans.filter(|(span, _)| !span.is_empty()).collect()
    }

    fn index(&self, time: Duration) -> usize {
        self.states.partition_point(|state| state.since() <= time) - 1
    }

    /// The states that applied during a period. If a step happens exactly at its start, the state before that step is
    /// included.
    pub(crate) fn during(&self, time: Range<Duration>) -> &[State] {
        let first = self.states.partition_point(|state| state.since() < time.start).max(1) - 1;
        &self.states[first..=self.index(time.end)]
    }

    /// The contiguous parts of the period `time` in which the state satisfies `holds`.
    pub(crate) fn spans(&self, time: Range<Duration>, holds: impl Fn(&State) -> bool) -> Vec<Range<Duration>> {
        let mut spans: Vec<Range<Duration>> = Vec::new();
        for (span, _) in self.lasting(time).into_iter().filter(|(_, state)| holds(state)) {
            match spans.last_mut() {
                Some(last) if last.end == span.start => last.end = span.end,
                _ => spans.push(span),
            }
        }
        spans
    }

    /// The first time from `time` on at which the state satisfies `holds`, or else the end of the scenario.
    pub(crate) fn first_time(&self, time: Duration, holds: impl Fn(&State) -> bool) -> Duration {
        self.states[self.index(time)..].iter().find(|state| holds(state)).map_or(self.end, State::since).max(time)
    }

    /// When the daemon that a node has at `time` ends. Returns the end of the scenario if that daemon never ends, and
    /// `time` itself if the node has no daemon then.
    pub(crate) fn daemon_end_time(&self, node: usize, time: Duration) -> Duration {
        self.first_time(time, |state| !state.has_daemon(node))
    }

    /// The faults during the period `time`. A node that is down or off throughout it does not count.
    pub(crate) fn faults(&self, time: Range<Duration>) -> Faults {
        let states = self.during(time);
        let hosts = states[0].hosts();
        let is_disturbed = |node: &usize| {
            let health = states[0].health(*node);
            states[0].is_frozen(*node) || states.iter().any(|state| state.health(*node) != health)
        };
        let mut links = Vec::new();
        for ends in states.iter().flat_map(State::bad_links) {
            if !links.contains(&ends) {
                links.push(ends);
            }
        }
        Faults {
            hosts: hosts.len(),
            nodes: hosts.iter().filter(is_disturbed).collect(),
            links,
            has_hang: states.iter().any(|state| hosts.iter().any(|host| state.health(host) == Health::Hung)),
        }
    }
}
