//! The parts of the membership contract (`docs/CONTRACT.md`) that are checked during the runs with random faults:
//!
//! - Minority first: a minority loses quorum before the majority installs a ring without it.
//! - No early removal: a fault that is shorter than the timeouts removes no node.
//! - Containment: one bad node neither separates the healthy nodes nor stalls them for long.
//!
//! [`crate::contract`] checks the whole contract, in scripted scenarios.

mod containment;
mod minority;
mod service;
mod tolerated;

use evensong_core::config::TotemConfig;

pub use self::containment::{Containment, GapLimit};
use self::minority::MinorityFirst;
pub use self::service::Service;
use self::tolerated::Tolerated;
use super::{wrong, Checked, Checker, Property};
use crate::host::Host;
use crate::options::Options;

const MILLI: u64 = 1_000_000;

/// The documented timeouts in nanoseconds, derived independently of the protocol's code.
#[derive(Clone, Copy, Debug)]
pub struct Timeouts {
    /// The failure timeout *F*, after which a silent node is removed.
    pub failure: u64,
    /// The stall limit *S*, after which a hung daemon is removed.
    pub stall_limit: u64,
    /// `totem.token` without the coefficient.
    pub token: u64,
    /// The interval of status frames.
    pub tick: u64,
    /// The guard time *G*: the time that an isolated node has for giving up quorum before the others may remove it.
    pub guard: u64,
}

impl Timeouts {
    /// `None` if fast membership is off.
    pub fn of(totem: &TotemConfig) -> Option<Timeouts> {
        let config = totem.failure?;
        let failure = config.timeout.0;
        let tick = (failure / 25).min(200 * MILLI);
        let guard = tick.max(100 * MILLI) + failure / 100;
        Some(Timeouts { failure, stall_limit: config.stall_limit.0, token: config.token.0, tick, guard })
    }

    /// The longest silence that must not remove a node, allowing for a clock that runs 0.5 % fast.
    pub fn survived_silence(&self) -> u64 {
        // The longest time for which the representative holds an idle token; compare `Terms::hold` in the core.
        let hold = (2 * self.tick).min(80 * MILLI).max(self.tick);
        (self.failure - self.guard - 2 * hold - 2 * self.tick) / 201 * 200
    }

    /// The longest hang of a daemon that must not remove it, with the same allowance.
    pub fn survived_stall(&self) -> u64 {
        self.stall_limit / 201 * 200
    }

    /// The longest time that the contract lets a node wait for readmission after this many removals.
    pub fn probation(&self, removals: usize) -> u64 {
        match removals {
            0 => 0,
            _ => 15_000 * MILLI,
        }
    }
}

/// The membership checkers. The check "minority first" applies to all profiles; a [`Trial`](crate::failover::Trial)
/// enables the others.
#[derive(Debug, Default)]
pub struct Membership {
    tolerated: Tolerated,
    minority: Option<MinorityFirst>,
    /// Every configuration with this index or a higher one must contain all nodes.
    complete_from: Option<usize>,
    /// Checks that the healthy nodes stay together.
    pub containment: Option<Containment>,
    /// Measures the delivery stalls of the healthy nodes.
    pub service: Option<Service>,
}

impl Membership {
    /// The checkers of a run.
    pub fn new(options: &Options, totem: &TotemConfig) -> Membership {
        let minority = Timeouts::of(totem).and_then(|timeouts| MinorityFirst::new(options, timeouts));
        Membership { minority, tolerated: Tolerated::new(options.strict), ..Membership::default() }
    }

    /// From now on, any configuration that lacks a node is a violation.
    pub fn forbid_removals(&mut self, checker: &Checker) {
        self.complete_from = Some(checker.configs.len());
    }

    /// Checks the state after a host's outputs.
    pub fn check(&mut self, checker: &Checker, hosts: &[Host], at: usize, now: u64) -> Checked {
        if let Some(minority) = &mut self.minority {
            minority.check(checker, hosts, &self.tolerated, at, now)?;
        }
        let new = self.complete_from.map_or(&[][..], |first| &checker.configs[first..]);
        if let Some(config) = new.iter().find(|config| config.members.len() < hosts.len()) {
            return wrong(Property::EarlyRemoval, format!("{} excludes a node after too short a fault", config.name()));
        }
        match &mut self.containment {
            Some(containment) => containment.check(checker, self.service.as_ref(), &self.tolerated, at, now),
            None => Ok(()),
        }
    }
}
