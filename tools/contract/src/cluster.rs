//! The cluster of a scenario, and the timeouts that follow from its configuration.

use std::fmt;
use std::time::Duration;

use crate::bounds::Bounds;
use crate::nodes::Nodes;
use crate::scenario::Seconds;

/// corosync's default `token`.
const DEFAULT_TOKEN: Duration = Duration::from_secs(3);
/// corosync's default `token_coefficient`.
const TOKEN_COEFFICIENT: Duration = Duration::from_millis(650);
/// `token_coefficient` does not raise the default failure timeout above this.
const CAP: Duration = Duration::from_secs(30);

/// The options of votequorum. Without any, a majority is quorate.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Quorum {
    /// `two_node`.
    pub two_node: bool,
    /// `auto_tie_breaker`: of two equal halves, the one with the lowest node id is quorate.
    pub auto_tie_breaker: bool,
    /// `wait_for_all`.
    pub wait_for_all: bool,
    /// `last_man_standing`.
    pub last_man_standing: bool,
    /// The `sync_timeout` of a quorum device with one vote and the algorithm `ffsplit`.
    pub device: Option<Duration>,
    /// A node that has two votes.
    pub heavy: Option<usize>,
}

impl Quorum {
    /// Whether the configuration alone decides which side of a split is quorate. This is false with `two_node`, where
    /// both sides can be quorate, and with a quorum device, whose arbiter chooses.
    pub fn decides_the_winner(self) -> bool {
        !self.two_node && self.device.is_none()
    }

    /// The options of the `quorum` section that are switched on.
    pub fn flags(self) -> impl Iterator<Item = &'static str> {
        let flags = [
            (self.two_node, "two_node"),
            (self.auto_tie_breaker, "auto_tie_breaker"),
            (self.wait_for_all, "wait_for_all"),
            (self.last_man_standing, "last_man_standing"),
        ];
        flags.into_iter().filter_map(|(on, name)| on.then_some(name))
    }

    /// The votes of a node.
    pub fn votes(self, node: usize) -> u32 {
        1 + u32::from(self.heavy == Some(node))
    }

    pub(crate) fn votes_of(self, nodes: Nodes) -> u32 {
        nodes.iter().map(|node| self.votes(node)).sum()
    }
}

/// How the nodes are connected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Transport {
    /// Encrypted knet.
    Knet,
    /// `udpu`.
    Udpu,
}

/// The configuration of the nodes, and their network delays.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cluster {
    /// The number of nodes.
    pub nodes: usize,
    /// The options of votequorum.
    pub quorum: Quorum,
    /// `totem.transport`.
    pub transport: Transport,
    /// The number of knet links.
    pub links: u8,
    /// `totem.token`.
    pub token: Duration,
    /// `totem.token_coefficient`.
    pub token_coefficient: Duration,
    /// `evensong.failure_timeout_ms`, which corosync ignores.
    pub failure_timeout: Option<Duration>,
    /// A node that has another `failure_timeout_ms`.
    pub own_timeout: Option<(usize, Duration)>,
    /// Whether the operator wants a node removed that keeps stalling the ring.
    pub stall_budget: bool,
    /// `evensong.fast_membership`.
    pub fast_membership: bool,
    /// A node that runs corosync, also when the others run evensong.
    pub corosync: Option<usize>,
    /// The nodes that a reload has taken out of the nodelist.
    pub unlisted: Nodes,
    /// A node that is far from the others, and the one-way delay of the packets to and from it.
    pub distant: Option<(usize, Duration)>,
}

impl Cluster {
    /// A majority quorum, knet and the default timers.
    pub fn new(nodes: usize) -> Cluster {
        Cluster {
            nodes,
            quorum: Quorum::default(),
            transport: Transport::Knet,
            token: DEFAULT_TOKEN,
            links: 1,
            token_coefficient: TOKEN_COEFFICIENT,
            failure_timeout: None,
            own_timeout: None,
            stall_budget: false,
            fast_membership: true,
            corosync: None,
            unlisted: Nodes::NONE,
            distant: None,
        }
    }

    /// The nodes.
    pub fn all(&self) -> Nodes {
        Nodes::up_to(self.nodes)
    }

    /// The host of the quorum device's arbiter.
    pub fn arbiter(&self) -> Option<usize> {
        self.quorum.device.map(|_| self.nodes + 1)
    }

    /// The number of nodes and arbiters.
    pub fn hosts(&self) -> usize {
        self.arbiter().unwrap_or(self.nodes)
    }

    /// The nodelist.
    pub fn listed(&self) -> Nodes {
        self.all() - self.unlisted
    }

    /// Whether the ring of all nodes uses corosync's membership protocol.
    pub(crate) fn is_classic(&self) -> bool {
        !self.fast_membership || self.corosync.is_some()
    }

    /// The delay that a distant node adds to a path.
    pub fn distance(&self, from: usize, to: usize) -> Duration {
        self.distant.filter(|(node, _)| (from == *node) != (to == *node)).map_or(Duration::ZERO, |(_, delay)| delay)
    }

    /// The time of one rotation in the ring of all nodes, if `hop` is the time from one node to the next.
    pub(crate) fn rotation(&self, hop: impl Fn(usize, usize) -> Duration) -> Duration {
        self.all().iter().map(|node| hop(node, node % self.nodes + 1)).sum()
    }

    /// `token`, plus `token_coefficient` for each node beyond the second.
    pub(crate) fn token_timeout(&self) -> Duration {
        self.token + self.token_coefficient * self.listed().len().saturating_sub(2) as u32
    }

    /// The default of `knet_ping_timeout`. Pings are half of it apart.
    pub(crate) fn ping_timeout(&self) -> Duration {
        self.token_timeout() / 2
    }

    /// The time that corosync needs to remove a silent node: the token timeout plus `consensus`.
    pub fn corosync_timeout(&self) -> Duration {
        with_consensus(self.token_timeout())
    }

    /// `evensong.stall_budget_ms`, if the cluster has a stall budget. It is 20 s with the default failure timeout.
    pub fn budget(&self) -> Option<Duration> {
        self.stall_budget.then(|| self.scaled(Duration::from_secs(20)))
    }

    /// The `failure_timeout_ms` in a node's file.
    pub fn failure_timeout_of(&self, node: usize) -> Option<Duration> {
        self.own_timeout.filter(|(own, _)| *own == node).map(|(_, timeout)| timeout).or(self.failure_timeout)
    }

    /// Each node's own *F*.
    pub(crate) fn failure_timeouts(&self) -> impl Iterator<Item = Duration> + '_ {
        self.all().iter().map(|node| self.failure_timeout_of(node).unwrap_or_else(|| self.default_failure_timeout()))
    }

    /// The failure timeout *F* if `failure_timeout_ms` is not set.
    pub(crate) fn default_failure_timeout(&self) -> Duration {
        self.corosync_timeout().min(CAP.max(with_consensus(self.token)))
    }

    /// *F*, the time after which a silent host is removed. A ring uses the highest of its members.
    pub fn failure(&self) -> Duration {
        self.failure_timeouts().max().expect("a cluster must have a node")
    }

    /// *S*, the time after which a hung daemon on a running host is removed.
    pub fn stall_limit(&self) -> Duration {
        self.failure().max(self.default_failure_timeout())
    }

    /// The bounds of the contract while the network has no fault.
    pub fn bounds(&self) -> Bounds {
        let rotation = self.rotation(|from, to| self.distance(from, to));
        Bounds { failure: self.failure(), stall_limit: self.stall_limit(), rotation }
    }

    /// A time that the contract states for the default *F*, scaled to the configured one.
    pub(crate) fn scaled(&self, time: Duration) -> Duration {
        time.mul_f64(self.failure().div_duration_f64(self.default_failure_timeout()))
    }
}

/// The token timeout plus the default `consensus`, which is 1.2 times the token timeout.
fn with_consensus(token: Duration) -> Duration {
    token + token * 6 / 5
}

impl fmt::Display for Cluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "nodes {}", self.nodes)?;
        for flag in self.quorum.flags() {
            writeln!(f, "{flag}")?;
        }
        if let Some(sync_timeout) = self.quorum.device {
            writeln!(f, "device sync_timeout {}", Seconds(sync_timeout))?;
        }
        if let Some(node) = self.quorum.heavy {
            writeln!(f, "node {node} has two votes")?;
        }
        if self.transport == Transport::Udpu {
            writeln!(f, "transport udpu")?;
        }
        if self.token != DEFAULT_TOKEN {
            writeln!(f, "token {}", Seconds(self.token))?;
        }
        if let Some(timeout) = self.failure_timeout {
            writeln!(f, "failure_timeout {}", Seconds(timeout))?;
        }
        if let Some((node, timeout)) = self.own_timeout {
            writeln!(f, "node {node} has failure_timeout {}", Seconds(timeout))?;
        }
        if self.token_coefficient != TOKEN_COEFFICIENT {
            writeln!(f, "token_coefficient {}", Seconds(self.token_coefficient))?;
        }
        if self.links > 1 {
            writeln!(f, "links {}", self.links)?;
        }
        if self.stall_budget {
            writeln!(f, "stall_budget")?;
        }
        if !self.fast_membership {
            writeln!(f, "fast_membership no")?;
        }
        if let Some(node) = self.corosync {
            writeln!(f, "node {node} runs corosync")?;
        }
        if let Some((node, delay)) = self.distant {
            writeln!(f, "node {node} is {} away", Seconds(delay))?;
        }
        Ok(())
    }
}
