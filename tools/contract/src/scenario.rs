//! A cluster with timed faults. Its `Display` is the text that [`crate::parse()`] reads.

use std::fmt;
use std::time::Duration;

use crate::cluster::Cluster;
use crate::conditions::State;
use crate::expectation::Expectation;
use crate::nodes::Nodes;

/// The network paths between two sets of hosts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Paths {
    /// The senders.
    pub from: Nodes,
    /// The receivers.
    pub to: Nodes,
    /// Whether the opposite direction is included.
    pub both_ways: bool,
}

impl Paths {
    /// Both directions.
    pub fn between(from: Nodes, to: Nodes) -> Paths {
        Paths { from, to, both_ways: true }
    }

    /// One direction.
    pub fn one_way(from: Nodes, to: Nodes) -> Paths {
        Paths { from, to, both_ways: false }
    }

    pub(crate) fn contains(self, from: usize, to: usize) -> bool {
        let leads = |from: usize, to: usize| self.from.contains(from) && self.to.contains(to);
        from != to && (leads(from, to) || self.both_ways && leads(to, from))
    }
}

/// What happens to the network or to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// These paths lose this percentage of their packets from now on.
    Loss(u8, Paths),
    /// The daemon is killed, and its host keeps running.
    Kill(usize),
    /// The host fails silently.
    PowerOff(usize),
    /// The daemon is shut down cleanly.
    Stop(usize),
    /// The daemon is started.
    Start(usize),
    /// The daemon hangs on a running host.
    Hang(usize),
    /// The whole host is paused.
    Pause(usize),
    /// A hang or pause ends.
    Resume(usize),
    /// A reload removes this stopped node from the nodelist, and removes `two_node` from the configuration.
    Remove(usize),
}

impl Action {
    /// The node whose daemon or host it changes.
    pub fn node(self) -> Option<usize> {
        use Action::{Hang, Kill, Loss, Pause, PowerOff, Remove, Resume, Start, Stop};
        match self {
            Loss(..) => None,
            Kill(node) | PowerOff(node) | Stop(node) | Start(node) => Some(node),
            Hang(node) | Pause(node) | Resume(node) | Remove(node) => Some(node),
        }
    }

    /// The action that ends this fault.
    pub fn repair(self) -> Option<Action> {
        match self {
            Action::Loss(1.., paths) => Some(Action::Loss(0, paths)),
            Action::Kill(node) | Action::PowerOff(node) | Action::Stop(node) => Some(Action::Start(node)),
            Action::Hang(node) | Action::Pause(node) => Some(Action::Resume(node)),
            Action::Loss(0, _) | Action::Start(_) | Action::Resume(_) | Action::Remove(_) => None,
        }
    }
}

/// An action and its time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Step {
    /// Counted from the start of the scenario.
    pub at: Duration,
    /// What happens.
    pub action: Action,
}

/// A cluster and its timed steps. Every scenario begins with a settled, quorate ring of all nodes.
#[derive(Clone, Debug, PartialEq)]
pub struct Scenario {
    /// The cluster.
    pub cluster: Cluster,
    /// In the order of their times. Each is possible in the state that the earlier ones leave.
    steps: Vec<Step>,
    end: Duration,
    pub(crate) expectations: Vec<Expectation>,
}

impl Scenario {
    /// Sorts the steps, and drops those that come after the end or are impossible, such as the pause of a dead host.
    pub fn new(cluster: Cluster, mut steps: Vec<Step>, end: Duration) -> Scenario {
        let mut state = State::new(&cluster);
        steps.sort_by_key(|step| step.at);
        steps.retain(|step| step.at <= end && state.apply(*step).is_ok());
        Scenario { cluster, steps, end, expectations: Vec::new() }
    }

    /// The steps, in order.
    pub fn steps(&self) -> &[Step] {
        &self.steps
    }

    /// How long it lasts.
    pub fn end(&self) -> Duration {
        self.end
    }
}

/// A time in seconds, with as many decimals as it needs.
pub(crate) struct Seconds(pub Duration);

impl fmt::Display for Seconds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = format!("{}.{:09}", self.0.as_secs(), self.0.subsec_nanos());
        f.pad(text.trim_end_matches('0').trim_end_matches('.'))
    }
}

impl fmt::Display for Paths {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} {}", self.from, if self.both_ways { '-' } else { '>' }, self.to)
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Action::Loss(0, paths) => write!(f, "heal {paths}"),
            Action::Loss(100, paths) => write!(f, "cut {paths}"),
            Action::Loss(percent, paths) => write!(f, "lose {percent}% {paths}"),
            Action::Kill(node) => write!(f, "kill {node}"),
            Action::PowerOff(node) => write!(f, "power-off {node}"),
            Action::Stop(node) => write!(f, "stop {node}"),
            Action::Start(node) => write!(f, "start {node}"),
            Action::Hang(node) => write!(f, "hang {node}"),
            Action::Pause(node) => write!(f, "pause {node}"),
            Action::Resume(node) => write!(f, "resume {node}"),
            Action::Remove(node) => write!(f, "remove {node}"),
        }
    }
}

impl fmt::Display for Scenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.cluster)?;
        for Step { at, action } in &self.steps {
            writeln!(f, "at {}: {action}", Seconds(*at))?;
        }
        writeln!(f, "end at {}", Seconds(self.end))?;
        self.expectations.iter().try_for_each(|expectation| writeln!(f, "{expectation}"))
    }
}
