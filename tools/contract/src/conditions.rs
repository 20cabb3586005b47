//! The actual state of the hosts and the network at each time of a scenario, independent of what the daemons observe.

use std::ops::Range;
use std::time::Duration;

use crate::cluster::Cluster;
use crate::nodes::Nodes;
use crate::scenario::{Action, Scenario, Step};

/// The condition of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Health {
    /// Its daemon runs.
    Running,
    /// Its daemon hangs on a running host.
    Hung,
    /// Its host is paused.
    Paused,
    /// Its host runs without a daemon.
    Down,
    /// Its host is off.
    Off,
}

/// The conditions from one step until the next.
#[derive(Clone, Debug)]
pub struct State {
    since: Duration,
    /// The condition of each host. Host 1 has the index 0, here and in the next two fields.
    health: Vec<Health>,
    /// When each host's daemon was started.
    started: Vec<Duration>,
    /// Packet loss in percent, by sender and receiver.
    loss: Vec<Vec<u8>>,
}

impl State {
    /// The initial state, in which all daemons run and no packets are lost.
    pub fn new(cluster: &Cluster) -> State {
        let hosts = cluster.hosts();
        State {
            since: Duration::ZERO,
            health: vec![Health::Running; hosts],
            started: vec![Duration::ZERO; hosts],
            loss: vec![vec![0; hosts]; hosts],
        }
    }

    /// Applies a step, or returns why it is impossible.
    pub fn apply(&mut self, Step { at, action }: Step) -> Result<(), &'static str> {
        match action {
            Action::Loss(percent, paths) => {
                for (from, to) in self.hosts().pairs().filter(|(from, to)| paths.contains(*from, *to)) {
                    self.loss[from - 1][to - 1] = percent;
                }
            }
            Action::Start(node) | Action::Remove(node) if self.has_daemon(node) => {
                return Err("has a daemon; stop it first")
            }
            Action::Start(node) => (self.health[node - 1], self.started[node - 1]) = (Health::Running, at),
            Action::Remove(_) => {}
            Action::Resume(node) if self.has_daemon(node) && !self.runs(node) => {
                self.health[node - 1] = Health::Running
            }
            Action::Resume(_) => return Err("is neither paused nor hung"),
            Action::Kill(node) | Action::Stop(node) if self.runs(node) => self.health[node - 1] = Health::Down,
            Action::PowerOff(node) if self.runs(node) => self.health[node - 1] = Health::Off,
            Action::Hang(node) if self.runs(node) => self.health[node - 1] = Health::Hung,
            Action::Pause(node) if self.runs(node) => self.health[node - 1] = Health::Paused,
            _ => return Err("is not running; start or resume it first"),
        }
        self.since = at;
        Ok(())
    }

    /// The nodes and the arbiter.
    pub fn hosts(&self) -> Nodes {
        Nodes::up_to(self.health.len())
    }

    /// The condition of a host.
    pub fn health(&self, host: usize) -> Health {
        self.health[host - 1]
    }

    /// The percentage of packets that a path loses.
    pub fn loss(&self, from: usize, to: usize) -> u8 {
        self.loss[from - 1][to - 1]
    }

    pub(crate) fn runs(&self, node: usize) -> bool {
        self.health(node) == Health::Running
    }

    /// When the node's present daemon was started.
    pub(crate) fn started(&self, node: usize) -> Option<Duration> {
        self.has_daemon(node).then(|| self.started[node - 1])
    }

    fn has_daemon(&self, node: usize) -> bool {
        !matches!(self.health(node), Health::Down | Health::Off)
    }

    /// Whether all these nodes run, and no packet between them is lost.
    pub(crate) fn in_contact(&self, nodes: Nodes) -> bool {
        nodes.pairs().all(|(from, to)| self.runs(from) && self.loss(from, to) == 0)
    }

    /// True if the node is paused, hung or off. Also true if its daemon runs and packets are lost, in either direction,
    /// between it and another daemon.
    pub(crate) fn is_impaired(&self, node: usize) -> bool {
        let is_lossy = |other: usize| self.has_daemon(other) && self.loss(node, other).max(self.loss(other, node)) > 0;
        match self.health(node) {
            Health::Running => self.hosts().iter().any(is_lossy),
            Health::Hung | Health::Paused | Health::Off => true,
            Health::Down => false,
        }
    }

    /// The nodes that any engine should have in a quorate ring: the largest group whose nodes are all in contact and
    /// have the votes for quorum. If several groups have that size, only the nodes that are common to all of them.
    pub(crate) fn nodes_expected_quorate(&self, cluster: &Cluster) -> Nodes {
        let has_votes = |group: Nodes| {
            let has_arbiter = cluster.arbiter().is_some_and(|arbiter| self.in_contact(group | Nodes::one(arbiter)));
            cluster.has_quorum(group, has_arbiter)
        };
        let groups = Nodes::subsets(cluster.nodes).filter(|group| self.in_contact(*group) && has_votes(*group));
        let most = groups.clone().map(Nodes::len).max();
        groups.filter(|group| Some(group.len()) == most).reduce(|one, other| one & other).unwrap_or(Nodes::NONE)
    }

    /// Whether a third host reaches both ends of a link that loses packets, so that its ring could keep either end.
    pub(crate) fn could_keep_either_end(&self) -> bool {
        let reaches = |one: usize, other: usize| self.in_contact(Nodes::from_iter([one, other]));
        let mut bad = self.hosts().pairs().filter(|(from, to)| self.loss(*from, *to) > 0);
        bad.any(|(from, to)| self.hosts().iter().any(|third| reaches(third, from) && reaches(third, to)))
    }
}

/// The faults during some period.
#[derive(Clone, Debug)]
pub(crate) struct Faults {
    hosts: usize,
    /// The nodes that paused, hung, ended or started.
    nodes: Nodes,
    /// The ends of each link that lost packets between two daemons.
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

    fn index(&self, time: Duration) -> usize {
        self.states.partition_point(|state| state.since <= time) - 1
    }

    /// The states that applied during a period. If a step happens exactly at its start, the state before that step is
    /// included.
    pub(crate) fn during(&self, time: Range<Duration>) -> &[State] {
        let first = self.states.partition_point(|state| state.since < time.start).max(1) - 1;
        &self.states[first..=self.index(time.end)]
    }

    /// The contiguous parts of the period `time` in which the state satisfies `holds`.
    pub(crate) fn spans(&self, time: Range<Duration>, holds: impl Fn(&State) -> bool) -> Vec<Range<Duration>> {
        let ends = self.states.iter().skip(1).map(|state| state.since).chain([self.end]);
        let mut spans: Vec<Range<Duration>> = Vec::new();
        for (state, end) in self.states.iter().zip(ends) {
            let span = state.since.max(time.start)..end.min(time.end);
            match spans.last_mut() {
                _ if span.is_empty() || !holds(state) => {}
                Some(last) if last.end == span.start => last.end = span.end,
                _ => spans.push(span),
            }
        }
        spans
    }

    /// When the daemon that a node has at `time` ends. Returns the end of the scenario if that daemon never ends, and
    /// `time` itself if the node has no daemon then.
    pub(crate) fn daemon_end_time(&self, node: usize, time: Duration) -> Duration {
        let ended = self.states[self.index(time)..].iter().find(|state| !state.has_daemon(node));
        ended.map_or(self.end, |state| state.since).max(time)
    }

    /// Whether a new fault occurs after a lossy link has let the ring choose which end to remove (see
    /// `could_keep_either_end`).
    pub(crate) fn has_fault_after_choice(&self) -> bool {
        let first =
            self.states.windows(2).find(|pair| pair[0].since < pair[1].since && pair[0].could_keep_either_end());
        first.is_some_and(|pair| {
            let [early, all] = [pair[0].since, self.end].map(|until| self.faults(Duration::ZERO..until));
            early.nodes != all.nodes || all.links.iter().any(|ends| !early.links.contains(ends))
        })
    }

    /// The faults during the period `time`. A node that is down or off throughout it does not count.
    pub(crate) fn faults(&self, time: Range<Duration>) -> Faults {
        let states = self.during(time);
        let hosts = states[0].hosts();
        let is_disturbed = |node: &usize| {
            let health = states[0].health(*node);
            matches!(health, Health::Hung | Health::Paused) || states.iter().any(|state| state.health(*node) != health)
        };
        let is_lossy = |(from, to): &(usize, usize)| {
            states.iter().any(|state| state.loss(*from, *to) > 0 && state.has_daemon(*from) && state.has_daemon(*to))
        };
        Faults {
            hosts: hosts.len(),
            nodes: hosts.iter().filter(is_disturbed).collect(),
            links: hosts.pairs().filter(is_lossy).map(|(from, to)| Nodes::from_iter([from, to])).collect(),
            has_hang: states.iter().any(|state| state.health.contains(&Health::Hung)),
        }
    }
}
