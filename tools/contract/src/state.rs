//! The actual state of the hosts, the network and the configuration between two steps of a scenario.

use std::time::Duration;

use crate::cluster::Cluster;
use crate::nodes::Nodes;
use crate::scenario::{Action, Edit, Limit, Paths, Step};

/// The condition of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Health {
    /// Its daemon runs.
    Running,
    /// Its daemon hangs on a running host.
    Hung,
    /// Its host is paused.
    Paused,
    /// Its host is paused, and its clock stands still.
    Suspended,
    /// Its host runs without a daemon.
    Down,
    /// Its host is off.
    Off,
}

/// One direction of one link between two hosts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Path {
    /// The percentage of packets that are lost.
    pub loss: u8,
    pub(crate) duplicates: u8,
    pub(crate) least_delay: Duration,
    pub(crate) most_delay: Duration,
    /// Whether its packets wait behind other traffic.
    pub(crate) is_queued: bool,
}

#[derive(Clone, Copy, Debug)]
struct Host {
    health: Health,
    /// When its latest daemon was started.
    started: Duration,
    /// Whether that daemon found an empty run directory.
    has_booted: bool,
    limit: Option<Limit>,
}

/// The conditions from one step until the next.
#[derive(Clone, Debug)]
pub struct State {
    since: Duration,
    cluster: Cluster,
    /// The expected votes that an operator has set. A daemon that starts, or a reload, restores those of the file.
    expected_votes: Option<u32>,
    /// Host 1 has the index 0.
    hosts: Vec<Host>,
    /// See `State::index`.
    paths: Vec<Path>,
}

impl State {
    /// The initial state, in which all daemons run and the network has no fault.
    pub fn new(cluster: &Cluster) -> State {
        let host = Host { health: Health::Running, started: Duration::ZERO, has_booted: false, limit: None };
        let hosts = vec![host; cluster.hosts()];
        let paths = vec![Path::default(); hosts.len().pow(2) * usize::from(cluster.links)];
        State { since: Duration::ZERO, cluster: *cluster, expected_votes: None, hosts, paths }
    }

    /// Applies a step, or returns why it is impossible.
    pub fn apply(&mut self, Step { at, action }: Step) -> Result<(), &'static str> {
        match action {
            Action::Loss(percent, paths) => self.change(paths, |path| path.loss = percent),
            Action::Duplicate(percent, paths) => self.change(paths, |path| path.duplicates = percent),
            Action::Queue(is_queued, paths) => self.change(paths, |path| path.is_queued = is_queued),
            Action::Delay(least, most, paths) => {
                self.change(paths, |path| (path.least_delay, path.most_delay) = (least, most));
            }
            Action::Limit(node, limit) => self.hosts[node - 1].limit = limit,
            Action::Reload(edit) => self.reload(edit)?,
            Action::Start(node) => self.start(node, at)?,
            Action::Resume(node) if self.is_frozen(node) => self.hosts[node - 1].health = Health::Running,
            Action::Resume(_) => return Err("the node is neither paused nor hung"),
            Action::PowerOff(node) if self.runs(node) || self.health(node) == Health::Down => {
                self.hosts[node - 1].health = Health::Off;
            }
            Action::Kill(node) | Action::Stop(node) if self.runs(node) => self.hosts[node - 1].health = Health::Down,
            Action::Hang(node) if self.runs(node) => self.hosts[node - 1].health = Health::Hung,
            Action::Pause(node) if self.runs(node) => self.hosts[node - 1].health = Health::Paused,
            Action::Suspend(node) if self.runs(node) => self.hosts[node - 1].health = Health::Suspended,
            Action::Override { node, votes } if self.runs(node) => self.expected_votes = Some(votes),
            _ => return Err("the node is not running; start or resume it first"),
        }
        self.since = at;
        Ok(())
    }

    fn change(&mut self, paths: Paths, change: impl Fn(&mut Path)) {
        for (from, to) in self.hosts().pairs() {
            for link in (0..self.cluster.links).filter(|link| paths.contains(from, to, *link)) {
                let index = self.index(from, to, link);
                change(&mut self.paths[index]);
            }
        }
    }

    fn start(&mut self, node: usize, at: Duration) -> Result<(), &'static str> {
        if self.has_daemon(node) {
            return Err("the node has a daemon; stop it first");
        }
        if !self.cluster.listed().contains(node) {
            return Err("the node has been removed; add it first");
        }
        let host = &mut self.hosts[node - 1];
        *host = Host { health: Health::Running, started: at, has_booted: host.health == Health::Off, ..*host };
        self.expected_votes = None;
        Ok(())
    }

    fn reload(&mut self, Edit { remove, add, token }: Edit) -> Result<(), &'static str> {
        if remove.iter().any(|node| self.has_daemon(node)) {
            return Err("the node has a daemon; stop it first");
        }
        if !self.cluster.unlisted.includes(add) {
            return Err("the node is in the nodelist; remove it first");
        }
        if self.running().is_empty() {
            return Err("no daemon runs; start one first");
        }
        self.cluster.unlisted = (self.cluster.unlisted | remove) - add;
        self.cluster.quorum.two_node &= remove.is_empty();
        self.cluster.token = token.unwrap_or(self.cluster.token);
        self.expected_votes = None;
        Ok(())
    }

    fn index(&self, from: usize, to: usize, link: u8) -> usize {
        assert!(link < self.cluster.links && from.max(to) <= self.hosts.len(), "there is no such path");
        (usize::from(link) * self.hosts.len() + from - 1) * self.hosts.len() + to - 1
    }

    /// The time of the step that led to this state.
    pub(crate) fn since(&self) -> Duration {
        self.since
    }

    /// The configuration, with the changes of all reloads so far.
    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// The nodes and the arbiter.
    pub fn hosts(&self) -> Nodes {
        Nodes::up_to(self.hosts.len())
    }

    /// The condition of a host.
    pub fn health(&self, host: usize) -> Health {
        self.hosts[host - 1].health
    }

    /// The condition of a path.
    pub fn path(&self, from: usize, to: usize, link: u8) -> Path {
        self.paths[self.index(from, to, link)]
    }

    /// One direction of each link between two hosts.
    pub(crate) fn paths(&self, from: usize, to: usize) -> impl Iterator<Item = Path> + '_ {
        (0..self.cluster.links).map(move |link| self.path(from, to, link))
    }

    pub(crate) fn limit(&self, host: usize) -> Option<Limit> {
        self.hosts[host - 1].limit
    }

    pub(crate) fn runs(&self, node: usize) -> bool {
        self.health(node) == Health::Running
    }

    /// The nodes whose daemon runs.
    pub fn running(&self) -> Nodes {
        self.cluster.all().iter().filter(|node| self.runs(*node)).collect()
    }

    /// Whether the node has a daemon, which may be paused or hung.
    pub fn has_daemon(&self, node: usize) -> bool {
        !matches!(self.health(node), Health::Down | Health::Off)
    }

    pub(crate) fn is_frozen(&self, node: usize) -> bool {
        self.has_daemon(node) && !self.runs(node)
    }

    /// The nodes whose daemon is paused or hung.
    pub(crate) fn frozen(&self) -> Nodes {
        self.cluster.all().iter().filter(|node| self.is_frozen(*node)).collect()
    }

    /// The arbiter, and the nodes that have a daemon.
    pub(crate) fn live(&self) -> Nodes {
        self.hosts().iter().filter(|host| self.has_daemon(*host)).collect()
    }

    /// The percentage of each path between live hosts that loses packets.
    pub(crate) fn losses(&self) -> impl Iterator<Item = u8> + '_ {
        self.live().pairs().flat_map(|(from, to)| self.paths(from, to)).map(|path| path.loss).filter(|loss| *loss > 0)
    }

    /// Whether packets wait behind other traffic on some path.
    pub(crate) fn has_queue(&self) -> bool {
        self.paths.iter().any(|path| path.is_queued)
    }

    /// The pairs of live hosts between which some link loses packets.
    pub(crate) fn lossy_pairs(&self) -> Vec<Nodes> {
        let loses = |from: usize, to: usize| self.paths(from, to).any(|path| path.loss > 0);
        let pairs = self.live().pairs().filter(|&(one, other)| one < other && (loses(one, other) || loses(other, one)));
        pairs.map(|(one, other)| Nodes::from_iter([one, other])).collect()
    }

    /// When the node's present daemon was started.
    pub(crate) fn started(&self, node: usize) -> Option<Duration> {
        self.has_daemon(node).then(|| self.hosts[node - 1].started)
    }

    /// The same, if that daemon is the first since its host was off.
    pub fn booted(&self, node: usize) -> Option<Duration> {
        self.started(node).filter(|_| self.hosts[node - 1].has_booted)
    }

    /// Whether any link loses, delays or limits the packets in this direction.
    pub(crate) fn is_disturbed(&self, from: usize, to: usize) -> bool {
        let is_limited = from != to && self.limit(from).or(self.limit(to)).is_some();
        is_limited || self.paths(from, to).any(|path| path.loss > 0 || path.is_queued || !path.most_delay.is_zero())
    }

    /// Whether all these nodes run, and the network between them has no fault. That is the contract's "LAN".
    pub(crate) fn in_contact(&self, nodes: Nodes) -> bool {
        nodes.pairs().all(|(from, to)| self.runs(from) && !self.is_disturbed(from, to))
    }

    /// The loss on the best link between two hosts, in that link's worse direction.
    pub(crate) fn loss_between(&self, one: usize, other: usize) -> u8 {
        let links = self.paths(one, other).zip(self.paths(other, one));
        links.map(|(out, back)| out.loss.max(back.loss)).min().expect("a cluster must have a link")
    }

    /// Whether all these nodes run, and each pair has a link that loses nothing, however slow it is.
    pub(crate) fn is_connected(&self, nodes: Nodes) -> bool {
        nodes.pairs().all(|(one, other)| self.runs(one) && self.loss_between(one, other) == 0)
    }

    /// True if the node is paused, hung or off. Also true if its daemon runs and packets are disturbed, in either
    /// direction, between it and another daemon.
    pub(crate) fn is_impaired(&self, node: usize) -> bool {
        match self.health(node) {
            Health::Running => self.bad_links().any(|ends| ends.contains(node)),
            health => health != Health::Down,
        }
    }

    /// The ends of each disturbed path between two daemons.
    pub(crate) fn bad_links(&self) -> impl Iterator<Item = Nodes> + '_ {
        let live = self.hosts().pairs().filter(|(from, to)| self.has_daemon(*from) && self.has_daemon(*to));
        live.filter(|(from, to)| self.is_disturbed(*from, *to)).map(|(from, to)| Nodes::from_iter([from, to]))
    }

    /// The longest time that a packet is under way, not counting queues.
    pub(crate) fn delay(&self, from: usize, to: usize) -> Duration {
        self.cluster.distance(from, to) + self.paths(from, to).map(|path| path.most_delay).max().unwrap_or_default()
    }

    /// Whether these nodes have the votes for quorum. `has_device` says whether the quorum device votes for them. This
    /// ignores `last_man_standing`, which can lower the real threshold.
    pub(crate) fn has_quorum(&self, nodes: Nodes, has_device: bool) -> bool {
        let (quorum, listed) = (self.cluster.quorum, self.cluster.listed());
        let votes = quorum.votes_of(nodes) + u32::from(has_device);
        let total = self.expected_votes.unwrap_or(quorum.votes_of(listed) + u32::from(quorum.device.is_some()));
        let has_lowest = listed.iter().next().is_some_and(|lowest| nodes.contains(lowest));
        2 * votes > total || 2 * votes == total && (quorum.two_node || quorum.auto_tie_breaker && has_lowest)
    }

    /// The groups of connected nodes that have the votes for quorum.
    pub(crate) fn possible_majorities(&self) -> impl Iterator<Item = Nodes> + Clone + '_ {
        Nodes::subsets(self.cluster.nodes).filter(|group| {
            let reaches = |arbiter: usize| self.is_connected(*group | Nodes::one(arbiter));
            self.has_quorum(*group, self.cluster.arbiter().is_some_and(reaches)) && self.is_connected(*group)
        })
    }

    /// The nodes that any engine should have in a quorate ring: the largest of the possible majorities. If several have
    /// that size, only the nodes that are common to all of them.
    pub(crate) fn nodes_expected_quorate(&self) -> Nodes {
        let groups = self.possible_majorities();
        let most = groups.clone().map(Nodes::len).max();
        groups.filter(|group| Some(group.len()) == most).reduce(|one, other| one & other).unwrap_or(Nodes::NONE)
    }
}
