//! A cluster with timed faults. Its `Display` is the text that [`crate::parse()`] reads.

use std::fmt;
use std::ops::Range;
use std::time::Duration;

use crate::cluster::Cluster;
use crate::expectation::Expectation;
use crate::nodes::Nodes;
use crate::state::State;

/// The network paths between two sets of hosts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Paths {
    /// The senders.
    pub from: Nodes,
    /// The receivers.
    pub to: Nodes,
    /// Whether the opposite direction is included.
    pub both_ways: bool,
    /// One knet link, or `None` for all.
    pub link: Option<u8>,
}

impl Paths {
    /// Both directions.
    pub fn between(from: Nodes, to: Nodes) -> Paths {
        Paths { from, to, both_ways: true, link: None }
    }

    /// One direction.
    pub fn one_way(from: Nodes, to: Nodes) -> Paths {
        Paths { from, to, both_ways: false, link: None }
    }

    /// Both directions between a node and all other hosts.
    pub fn of(node: usize, cluster: &Cluster) -> Paths {
        Paths::between(Nodes::one(node), Nodes::up_to(cluster.hosts()).without(node))
    }

    pub(crate) fn contains(self, from: usize, to: usize, link: u8) -> bool {
        let leads = |from: usize, to: usize| self.from.contains(from) && self.to.contains(to);
        from != to
            && self.link.is_none_or(|only| only == link)
            && (leads(from, to) || self.both_ways && leads(to, from))
    }
}

/// What a host's port passes per second, in each direction. The number is not 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Limit {
    /// A bandwidth.
    Kilobits(u32),
    /// A packet rate.
    Packets(u32),
}

/// The changes of one reload.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Edit {
    /// Stopped nodes that leave the nodelist. That also removes `two_node` from the configuration.
    pub remove: Nodes,
    /// Removed nodes that return to the nodelist.
    pub add: Nodes,
    /// A new `totem.token`.
    pub token: Option<Duration>,
}

/// What happens to the network, a node or the configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// These paths lose this percentage of their packets from now on.
    Loss(u8, Paths),
    /// Each packet is delayed by a random time between these two, so packets can overtake each other.
    Delay(Duration, Duration, Paths),
    /// This percentage of the packets arrives twice.
    Duplicate(u8, Paths),
    /// Whether packets wait behind other traffic. They leave in order when that ends.
    Queue(bool, Paths),
    /// The host's port gets a limit, or loses it.
    Limit(usize, Option<Limit>),
    /// The daemon is killed, and its host keeps running.
    Kill(usize),
    /// The host fails silently, and loses its run directory.
    PowerOff(usize),
    /// The daemon is shut down cleanly.
    Stop(usize),
    /// The daemon is started.
    Start(usize),
    /// The daemon hangs on a running host.
    Hang(usize),
    /// The whole host is paused.
    Pause(usize),
    /// The whole host is paused and its clock stands still, as in a KVM guest.
    Suspend(usize),
    /// A hang or pause ends.
    Resume(usize),
    /// The configuration changes on all hosts, and the daemons reload it.
    Reload(Edit),
    /// An operator sets the expected votes, as with `corosync-quorumtool -e`.
    Override {
        /// The node on which the command runs.
        node: usize,
        /// The new value.
        votes: u32,
    },
}

impl Action {
    /// The action that ends this fault; `None` if it is no fault.
    pub fn repair(self) -> Option<Action> {
        let repair = match self {
            Action::Loss(_, paths) => Action::Loss(0, paths),
            Action::Delay(.., paths) => Action::Delay(Duration::ZERO, Duration::ZERO, paths),
            Action::Duplicate(_, paths) => Action::Duplicate(0, paths),
            Action::Queue(_, paths) => Action::Queue(false, paths),
            Action::Limit(node, _) => Action::Limit(node, None),
            Action::Kill(node) | Action::PowerOff(node) | Action::Stop(node) => Action::Start(node),
            Action::Hang(node) | Action::Pause(node) | Action::Suspend(node) => Action::Resume(node),
            Action::Start(_) | Action::Resume(_) | Action::Reload(_) | Action::Override { .. } => return None,
        };
        (repair != self).then_some(repair)
    }

    /// Whether it loses packets, or ends or stops a daemon against the operator's will.
    pub(crate) fn is_fault(self) -> bool {
        use Action::{Hang, Kill, Loss, Pause, PowerOff, Suspend};
        matches!(self, Loss(1.., _) | Kill(_) | PowerOff(_) | Hang(_) | Pause(_) | Suspend(_))
    }

    /// The node whose daemon it starts or ends.
    pub(crate) fn node(self) -> Option<usize> {
        match self {
            Action::Kill(node) | Action::PowerOff(node) | Action::Stop(node) | Action::Start(node) => Some(node),
            _ => None,
        }
    }

    /// Whether it changes when packets arrive, which takes a [`Wire`](crate::Wire).
    pub fn needs_wire(self) -> bool {
        matches!(self, Action::Delay(..) | Action::Duplicate(..) | Action::Queue(..) | Action::Limit(..))
    }

    /// The steps of a fault that begins `at` a time and ends after `lasts`.
    pub fn lasting(self, at: Duration, lasts: Duration) -> [Step; 2] {
        let repair = self.repair().expect("a temporary fault must have a repair action");
        [Step { at, action: self }, Step { at: at + lasts, action: repair }]
    }

    /// The steps of a fault that recurs during a period. The last one is cut short at the end of the period.
    pub fn recurring(self, period: Range<Duration>, lasts: Duration, calm: Duration) -> Vec<Step> {
        assert!(!lasts.is_zero(), "a recurring fault must last some time");
        let starts = (0..).map(|count| period.start + (lasts + calm) * count).take_while(|at| *at < period.end);
        starts.flat_map(|at| self.lasting(at, lasts.min(period.end - at))).collect()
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
    /// Whether users rely on the result, so that it must be no worse than corosync's even outside the fault model.
    pub(crate) guards_a_gain: bool,
}

impl Scenario {
    /// Sorts the steps, and drops those that come after the end or are impossible, such as the pause of a dead host.
    pub fn new(cluster: Cluster, mut steps: Vec<Step>, end: Duration) -> Scenario {
        let mut state = State::new(&cluster);
        steps.sort_by_key(|step| step.at);
        steps.retain(|step| step.at <= end && state.apply(*step).is_ok());
        Scenario { cluster, steps, end, expectations: Vec::new(), guards_a_gain: false }
    }

    /// The scenario in which all timeouts, delays and faults are `factor` times as long.
    pub(crate) fn stretched(&self, factor: u32) -> Scenario {
        let stretch = |time: Duration| time * factor;
        let of_node = |(node, time): (usize, Duration)| (node, stretch(time));
        let cluster = Cluster {
            token: stretch(self.cluster.token),
            token_coefficient: stretch(self.cluster.token_coefficient),
            failure_timeout: self.cluster.failure_timeout.map(stretch),
            own_timeout: self.cluster.own_timeout.map(of_node),
            distant: self.cluster.distant.map(of_node),
            ..self.cluster
        };
        let step = |&Step { at, action }: &Step| {
            let action = match action {
                Action::Delay(least, most, paths) => Action::Delay(stretch(least), stretch(most), paths),
                Action::Reload(edit) => Action::Reload(Edit { token: edit.token.map(stretch), ..edit }),
                other => other,
            };
            Step { at: stretch(at), action }
        };
        Scenario::new(cluster, self.steps.iter().map(step).collect(), stretch(self.end))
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
        write!(f, "{} {} {}", self.from, if self.both_ways { '-' } else { '>' }, self.to)?;
        self.link.map_or(Ok(()), |link| write!(f, " on link {link}"))
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Action::Loss(0, paths) => write!(f, "heal {paths}"),
            Action::Loss(100, paths) => write!(f, "cut {paths}"),
            Action::Loss(percent, paths) => write!(f, "lose {percent}% {paths}"),
            Action::Delay(least, most, paths) if least == most => write!(f, "delay {} {paths}", Seconds(*most)),
            Action::Delay(least, most, paths) => write!(f, "delay {} to {} {paths}", Seconds(*least), Seconds(*most)),
            Action::Duplicate(percent, paths) => write!(f, "duplicate {percent}% {paths}"),
            Action::Queue(true, paths) => write!(f, "queue {paths}"),
            Action::Queue(false, paths) => write!(f, "release {paths}"),
            Action::Limit(node, Some(Limit::Kilobits(rate))) => write!(f, "limit {node} to {rate} kbit/s"),
            Action::Limit(node, Some(Limit::Packets(rate))) => write!(f, "limit {node} to {rate} packets/s"),
            Action::Limit(node, None) => write!(f, "unlimit {node}"),
            Action::Kill(node) => write!(f, "kill {node}"),
            Action::PowerOff(node) => write!(f, "power-off {node}"),
            Action::Stop(node) => write!(f, "stop {node}"),
            Action::Start(node) => write!(f, "start {node}"),
            Action::Hang(node) => write!(f, "hang {node}"),
            Action::Pause(node) => write!(f, "pause {node}"),
            Action::Resume(node) => write!(f, "resume {node}"),
            Action::Suspend(node) => write!(f, "suspend {node}"),
            Action::Override { node, votes } => write!(f, "expected_votes {votes} on {node}"),
            Action::Reload(Edit { remove, add, token }) => {
                let lists = [("remove", remove), ("add", add)].into_iter().filter(|(_, nodes)| !nodes.is_empty());
                let mut changes = Vec::from_iter(lists.map(|(verb, nodes)| format!("{verb} {nodes}")));
                changes.extend(token.map(|token| format!("token {}", Seconds(token))));
                f.write_str(&if changes.is_empty() { "reload".to_owned() } else { changes.join(" and ") })
            }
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
        if self.guards_a_gain {
            writeln!(f, "expect no worse than corosync")?;
        }
        self.expectations.iter().try_for_each(|expectation| writeln!(f, "{expectation}"))
    }
}
