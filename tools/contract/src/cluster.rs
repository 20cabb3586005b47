//! The cluster of a scenario, and the timeouts that follow from its configuration.

use std::fmt;
use std::time::Duration;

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
}

/// How the nodes are connected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Transport {
    /// One encrypted knet link.
    Knet,
    /// `udpu`.
    Udpu,
}

/// The configuration that all nodes share, and their network delays.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cluster {
    /// The number of nodes.
    pub nodes: usize,
    /// The options of votequorum.
    pub quorum: Quorum,
    /// `totem.transport`.
    pub transport: Transport,
    /// `totem.token`.
    pub token: Duration,
    /// `evensong.failure_timeout_ms`, which corosync ignores.
    pub failure_timeout: Option<Duration>,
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
            failure_timeout: None,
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

    /// Whether these nodes have the votes for quorum. `has_device` says whether the quorum device votes for them. This
    /// ignores `last_man_standing`, which can lower the real threshold.
    pub(crate) fn has_quorum(&self, nodes: Nodes, has_device: bool) -> bool {
        let sum = |nodes: Nodes| nodes.iter().map(|node| self.quorum.votes(node)).sum::<u32>();
        let votes = sum(nodes) + u32::from(has_device);
        let total = sum(self.all()) + u32::from(self.quorum.device.is_some());
        let wins_tie = self.quorum.two_node || self.quorum.auto_tie_breaker && nodes.contains(1);
        2 * votes > total || 2 * votes == total && wins_tie
    }

    /// The time that corosync needs to remove a silent node: the token timeout plus `consensus`. The token timeout is
    /// `token`, plus `token_coefficient` for each node beyond the second.
    pub fn corosync_timeout(&self) -> Duration {
        with_consensus(self.token + TOKEN_COEFFICIENT * self.nodes.saturating_sub(2) as u32)
    }

    /// The failure timeout *F* if `failure_timeout_ms` is not set.
    pub(crate) fn default_failure_timeout(&self) -> Duration {
        self.corosync_timeout().min(CAP.max(with_consensus(self.token)))
    }

    /// *F*, the time after which a silent host is removed.
    pub fn failure(&self) -> Duration {
        self.failure_timeout.unwrap_or_else(|| self.default_failure_timeout())
    }

    /// *S*, the time after which a hung daemon on a running host is removed.
    pub fn stall_limit(&self) -> Duration {
        self.failure().max(self.default_failure_timeout())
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
        if let Some((node, delay)) = self.distant {
            writeln!(f, "node {node} is {} away", Seconds(delay))?;
        }
        Ok(())
    }
}
