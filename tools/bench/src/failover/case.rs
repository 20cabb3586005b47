//! Defines the cases of the `failover` section: the faults, the rings that they are applied to, and the goal for each
//! result. *Service* is the percentage of test messages (probes) that reach all healthy nodes in time during a fault.

use std::time::Duration;

use evensong_contract::{Action, Cause, Cluster, Nodes, Paths, Step};
use evensong_lab::lab::Config;

use crate::plan::Goal;
use crate::target::Build;

/// The node that fails. Node 1 is healthy and sends the probes.
pub const VICTIM: usize = 2;
/// The second node of [`Case::TwoSilent`].
const SECOND_VICTIM: usize = 3;
/// The factor by which the flapping case is observed for longer than the others. A stall budget removes a flapping node
/// only after that node has caused enough stalls, which takes several outages.
const FLAPPING_WINDOWS: f64 = 5.0;
/// The minimum observation time, in seconds, for the goal of the flapping case to apply.
const FLAPPING_SECONDS: f64 = 300.0;
/// The time for which a flapping node is cut off. It is then connected for the same time.
const FLAP: Duration = Duration::from_secs(4);
const SHORT_TIMEOUT: Duration = Duration::from_secs(1);
/// The time between the two faults of [`Case::TwoSilent`].
const APART: Duration = Duration::from_secs(1);

fn within(bound: Duration) -> Goal {
    Goal::ValueAtMost(bound.as_millis() as f64 / 1e3)
}

/// A fault. Each gives one row of results per ring.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Case {
    /// The victim's daemon gets SIGKILL.
    Killed,
    /// The victim is cut off from all other nodes.
    Silent,
    /// The victim's firewall rejects incoming datagrams with ICMP errors, and drops outgoing ones.
    Rejecting,
    /// Two victims are cut off, one second apart.
    TwoSilent,
    /// The victim is cut off for less than the failure timeout.
    ShortCut,
    /// The victim's daemon is paused with SIGSTOP, and then resumed.
    Stopped,
    /// The victim is cut off and reconnected repeatedly.
    Flapping,
    /// The victim loses 30 % of its incoming packets.
    Lossy,
    /// The victim receives nothing, but still sends.
    Deaf,
    /// There is no fault. This case measures the daemons' CPU time.
    Idle,
}

/// An additional result of a case.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Extra {
    /// The longest time in which a healthy node delivered nothing.
    Gap,
    /// From the repair until all nodes are in one quorate ring.
    Return,
}

impl Extra {
    /// The row's name and its goal, which the membership contract (`docs/internals/CONTRACT.md`) sets.
    pub fn row(self, ring: Ring, case: Case) -> (String, Goal) {
        let bounds = ring.cluster().bounds();
        let (figure, bound) = match self {
            Extra::Gap => ("longest gap", bounds.gap(Cause::Silence)),
            Extra::Return => {
                ("back after the repair", if case == Case::Silent { bounds.back() } else { bounds.longest_wait() })
            }
        };
        (format!("{}: {}, {figure}", ring.name(), case.name()), within(bound))
    }
}

/// A daemon and its settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Variant {
    Corosync,
    Default,
    /// With `failure_timeout_ms: 1000`.
    Short,
    /// With `stall_budget_ms: 20000`. Only the flapping case uses it.
    Budget,
}

/// The cluster that a fault is applied to: its size, and its daemon with the settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Ring {
    pub nodes: usize,
    pub variant: Variant,
}

impl Ring {
    pub fn build(self) -> Build {
        if self.variant == Variant::Corosync {
            Build::Corosync
        } else {
            Build::Evensong
        }
    }

    /// The prefix of the names of this ring's rows in the report.
    pub fn name(self) -> String {
        let setting = match self.variant {
            Variant::Corosync => "corosync",
            Variant::Default => "defaults",
            Variant::Short => "1 s timeout",
            Variant::Budget => "stall budget",
        };
        format!("{} nodes, {setting}", self.nodes)
    }

    /// Encrypted knet with all timers at their defaults, except for the setting of the variant.
    pub fn cluster(self) -> Cluster {
        Cluster {
            failure_timeout: (self.variant == Variant::Short).then_some(SHORT_TIMEOUT),
            stall_budget: self.variant == Variant::Budget,
            ..Cluster::new(self.nodes)
        }
    }

    pub fn config(self) -> Config {
        evensong_lab::scenario::config(&self.cluster())
    }

    /// The token timeout plus the consensus timeout, in seconds.
    pub fn token_and_consensus(self) -> f64 {
        self.cluster().corosync_timeout().as_secs_f64()
    }

    /// The duration of [`Case::ShortCut`] in seconds.
    pub fn short_cut_seconds(self) -> f64 {
        self.cluster().failure().as_secs_f64() * if self.variant == Variant::Short { 0.4 } else { 0.75 }
    }

    /// The duration of [`Case::Stopped`] in seconds.
    pub fn stop(self) -> f64 {
        if self.nodes > 3 {
            12.0
        } else {
            6.0
        }
    }
}

impl Case {
    /// `--case` selects by this name.
    pub fn name(self) -> &'static str {
        match self {
            Case::Killed => "daemon killed",
            Case::Silent => "silent host",
            Case::Rejecting => "rejecting firewall",
            Case::TwoSilent => "two hosts silent 1 s apart",
            Case::ShortCut => "short cut",
            Case::Stopped => "daemon stopped",
            Case::Flapping => "flapping node",
            Case::Lossy => "node with 30 % loss",
            Case::Deaf => "node that receives nothing",
            Case::Idle => "idle",
        }
    }

    /// The row's name and unit.
    pub fn row(self, ring: Ring) -> (String, &'static str) {
        let (figure, unit) = match self {
            Case::Killed | Case::Silent | Case::Rejecting | Case::TwoSilent => (", new membership".to_owned(), "s"),
            Case::ShortCut => (format!(" of {:.1} s, removals", ring.short_cut_seconds()), ""),
            Case::Stopped => (format!(" for {} s, removals", ring.stop()), ""),
            Case::Flapping | Case::Lossy | Case::Deaf => (", service".to_owned(), "%"),
            Case::Idle => (", CPU time per daemon".to_owned(), "ms/s"),
        };
        (format!("{}: {}{figure}", ring.name(), self.name()), unit)
    }

    /// The seconds for which this case measures service, given the section's usual measuring time `window`.
    pub fn window(self, window: f64) -> f64 {
        window * if self == Case::Flapping { FLAPPING_WINDOWS } else { 1.0 }
    }

    /// The goal, for a section that measures service for `window` seconds.
    pub fn goal(self, ring: Ring, window: f64) -> Goal {
        let bounds = ring.cluster().bounds();
        let gap = bounds.gap(Cause::Silence).as_secs_f64();
        match self {
            Case::Killed => within(bounds.gap(Cause::Crash)),
            Case::Silent | Case::Rejecting => within(bounds.expiry()),
            Case::TwoSilent => within(bounds.expiry() + APART),
            Case::ShortCut | Case::Stopped => Goal::Never,
            Case::Flapping if self.window(window) < FLAPPING_SECONDS => Goal::None,
            Case::Flapping if ring.variant == Variant::Budget => Goal::ValueAtLeast(80.0),
            // Without a budget the node stays, and the ring must deliver while its link works, which is half of the
            // time.
            Case::Flapping => Goal::ValueAtLeast(50.0),
            Case::Lossy => Goal::ValueAtLeast(95.0),
            // Delivery may stop for the failure timeout plus 2 s. The probes in the rest of the window must be on time.
            Case::Deaf => Goal::ValueAtLeast(((1.0 - gap / window).max(0.0) * 1000.0).round() / 10.0),
            Case::Idle => Goal::RatioAtMost { must: 1.0, aim: 0.5 },
        }
    }

    /// The seconds between this fault and that of the next trial, which runs concurrently in another ring. The delay
    /// keeps the next fault from disturbing this measurement.
    pub fn seconds_to_next_fault(self, ring: Ring) -> f64 {
        match (self, ring.variant) {
            (Case::Idle, _) | (_, Variant::Corosync) => 0.0,
            (Case::Stopped, Variant::Short) if ring.nodes > 3 => ring.stop(),
            (Case::Killed | Case::Stopped | Case::Lossy, _) | (_, Variant::Default | Variant::Budget) => 0.5,
            (Case::TwoSilent, Variant::Short) => 2.5,
            (_, Variant::Short) => 1.5,
        }
    }

    /// The fault as the steps of a scenario, if service is measured for `window` seconds. A scenario cannot express the
    /// rejecting firewall.
    pub fn steps(self, ring: Ring, window: f64) -> Vec<Step> {
        let (cluster, seconds) = (ring.cluster(), Duration::from_secs_f64);
        let cut = |node: usize| Action::Loss(100, Paths::of(node, &cluster));
        let inward = Paths::one_way(cluster.all(), Nodes::one(VICTIM));
        let first = |action: Action| Step { at: Duration::ZERO, action };
        match self {
            Case::Killed => vec![first(Action::Kill(VICTIM))],
            Case::Silent => vec![first(cut(VICTIM))],
            Case::TwoSilent => vec![first(cut(VICTIM)), Step { at: APART, action: cut(SECOND_VICTIM) }],
            Case::ShortCut => cut(VICTIM).lasting(Duration::ZERO, seconds(ring.short_cut_seconds())).to_vec(),
            Case::Stopped => Action::Hang(VICTIM).lasting(Duration::ZERO, seconds(ring.stop())).to_vec(),
            Case::Flapping => {
                // The trial makes the last repair itself, to time the return.
                let steps = cut(VICTIM).recurring(Duration::ZERO..seconds(window), FLAP, FLAP);
                steps.into_iter().filter(|step| step.at < seconds(window)).collect()
            }
            Case::Lossy => vec![first(Action::Loss(30, inward))],
            Case::Deaf => vec![first(Action::Loss(100, inward))],
            Case::Rejecting | Case::Idle => Vec::new(),
        }
    }

    /// The nodes that the fault is applied to.
    pub fn victims(self) -> &'static [usize] {
        match self {
            Case::Idle => &[],
            Case::TwoSilent => &[VICTIM, SECOND_VICTIM],
            _ => &[VICTIM],
        }
    }

    /// The nodes that are not victims, in a ring of `nodes` nodes.
    pub fn healthy(self, nodes: usize) -> Vec<usize> {
        (1..=nodes).filter(|node| !self.victims().contains(node)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn goals_follow_the_failure_timeout() {
        // The failure timeouts of these rings are 8.03 s, 26.62 s and 1 s.
        let rings = [(3, Variant::Default), (16, Variant::Default), (16, Variant::Short)];
        let goals = |case: Case| rings.map(|(nodes, variant)| case.goal(Ring { nodes, variant }, 60.0));
        assert_eq!(goals(Case::Silent), [8.53, 27.12, 1.5].map(Goal::ValueAtMost));
        assert_eq!(goals(Case::TwoSilent), [9.53, 28.12, 2.5].map(Goal::ValueAtMost));
        assert_eq!(goals(Case::Flapping), [Goal::ValueAtLeast(50.0); 3]);
        assert_eq!(Case::Flapping.goal(Ring { nodes: 3, variant: Variant::Budget }, 60.0), Goal::ValueAtLeast(80.0));
        assert_eq!(goals(Case::Deaf), [83.3, 52.3, 95.0].map(Goal::ValueAtLeast));
    }
}
