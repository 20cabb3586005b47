//! Defines the cases of the `failover` section: the faults, the rings that they are applied to, and the goal for each
//! result. *Service* is the percentage of test messages (probes) that reach all healthy nodes in time during a fault.

use evensong_lab::lab::Config;

use crate::plan::Goal;
use crate::target::Build;

/// The node that fails. Node 1 is healthy and sends the probes.
pub const VICTIM: usize = 2;
/// The second node of [`Case::TwoSilent`].
pub const SECOND_VICTIM: usize = 3;
/// The factor by which the flapping case is observed for longer than the others. evensong removes a flapping node only
/// after that node has caused enough stalls, which takes several outages.
const FLAPPING_WINDOWS: f64 = 5.0;
/// The minimum observation time, in seconds, for the goal of the flapping case to apply.
const FLAPPING_SECONDS: f64 = 300.0;
const TOKEN_MS: u32 = 3000;
const SHORT_TIMEOUT_MS: u32 = 1000;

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
    /// The row's name and its goal, which the membership contract (`docs/CONTRACT.md`) sets.
    pub fn row(self, ring: Ring, case: Case) -> (String, Goal) {
        let (figure, seconds) = match self {
            Extra::Gap => ("longest gap", ((ring.failure_timeout() + 2.0) * 100.0).round() / 100.0),
            Extra::Return => ("back after the repair", if case == Case::Silent { 3.0 } else { 15.0 }),
        };
        (format!("{}: {}, {figure}", ring.name(), case.name()), Goal::ValueAtMost(seconds))
    }
}

/// A daemon and its settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Variant {
    Corosync,
    Default,
    /// With `failure_timeout_ms: 1000`.
    Short,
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
        };
        format!("{} nodes, {setting}", self.nodes)
    }

    /// Encrypted knet with all timers at their defaults, except for the failure timeout of `Variant::Short`.
    pub fn config(self) -> Config {
        let config = Config::default().transport("knet").crypto("aes256", "sha256").token(TOKEN_MS);
        let config = config.section("quorum {\n  provider: corosync_votequorum\n}");
        match self.variant {
            Variant::Short => config.section(&format!("evensong {{\n  failure_timeout_ms: {SHORT_TIMEOUT_MS}\n}}")),
            _ => config,
        }
    }

    /// The token timeout plus the consensus timeout, in seconds. The default `token_coefficient` is 650 ms, and the
    /// default consensus timeout is 1.2 times the token timeout.
    pub fn token_and_consensus(self) -> f64 {
        (f64::from(TOKEN_MS) + 650.0 * (self.nodes - 2) as f64) * 2.2 / 1e3
    }

    /// Seconds until a silent node is removed.
    fn failure_timeout(self) -> f64 {
        match self.variant {
            Variant::Short => f64::from(SHORT_TIMEOUT_MS) / 1e3,
            _ => self.token_and_consensus(),
        }
    }

    /// The duration of [`Case::ShortCut`] in seconds.
    pub fn short_cut_seconds(self) -> f64 {
        self.failure_timeout() * if self.variant == Variant::Short { 0.4 } else { 0.75 }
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
        let (timeout, short) = (ring.failure_timeout(), ring.variant == Variant::Short);
        let within = |seconds: f64| Goal::ValueAtMost((seconds * 100.0).round() / 100.0);
        match self {
            Case::Killed => within(0.5),
            Case::Silent | Case::Rejecting => within(timeout + 0.5),
            Case::TwoSilent => within(timeout + 1.5),
            Case::ShortCut | Case::Stopped => Goal::Never,
            Case::Flapping if self.window(window) < FLAPPING_SECONDS => Goal::None,
            Case::Flapping => Goal::ValueAtLeast(if short { 90.0 } else { 80.0 }),
            Case::Lossy => Goal::ValueAtLeast(95.0),
            // Delivery may stop for the failure timeout plus 2 s. The probes in the rest of the window must be on time.
            Case::Deaf => Goal::ValueAtLeast(((1.0 - (timeout + 2.0) / window).max(0.0) * 1000.0).round() / 10.0),
            Case::Idle => Goal::RatioAtMost { must: 1.0, aim: 0.5 },
        }
    }

    /// The seconds between this fault and that of the next trial, which runs concurrently in another ring. The delay
    /// keeps the next fault from disturbing this measurement.
    pub fn seconds_to_next_fault(self, ring: Ring) -> f64 {
        match (self, ring.variant) {
            (Case::Idle, _) | (_, Variant::Corosync) => 0.0,
            (Case::Stopped, Variant::Short) if ring.nodes > 3 => ring.stop(),
            (Case::Killed | Case::Stopped | Case::Lossy, _) | (_, Variant::Default) => 0.5,
            (Case::TwoSilent, Variant::Short) => 2.5,
            (_, Variant::Short) => 1.5,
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
        assert_eq!(goals(Case::Flapping), [80.0, 80.0, 90.0].map(Goal::ValueAtLeast));
        assert_eq!(goals(Case::Deaf), [83.3, 52.3, 95.0].map(Goal::ValueAtLeast));
    }
}
