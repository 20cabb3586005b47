//! The parts of the membership contract (`docs/internals/CONTRACT.md`) that are checked during the runs with random
//! faults:
//!
//! - Minority first: a minority loses quorum before the majority installs a ring without it.
//! - No early removal: a fault that is shorter than the timeouts removes no node.
//! - Containment: one bad node neither separates the healthy nodes nor stalls them for long.
//!
//! These checkers run during the simulation, on any number of nodes. Their bounds and exceptions are those of
//! `evensong-contract`. [`crate::contract`] checks the whole contract, on the histories of small clusters.

mod containment;
mod minority;
mod service;

use std::time::Duration;

use evensong_contract::Bounds;
use evensong_core::config::TotemConfig;

pub use self::containment::{Containment, GapLimit};
use self::minority::MinorityFirst;
pub use self::service::Service;
use super::{wrong, Checked, Checker, Property};
use crate::host::Host;
use crate::options::Options;

/// The bounds of the contract for a run, while its network has no fault. `None` if fast membership is off.
pub fn bounds(options: &Options, totem: &TotemConfig) -> Option<Bounds> {
    let config = totem.failure?;
    let rotation = (options.link.delay + options.link.jitter) * options.ids.len() as u64;
    let [failure, stall_limit, rotation] = [config.timeout.0, config.stall_limit.0, rotation].map(Duration::from_nanos);
    Some(Bounds { failure, stall_limit, rotation })
}

/// The membership checkers. The check "minority first" applies to all profiles; a [`Trial`](crate::failover::Trial)
/// enables the others.
#[derive(Debug, Default)]
pub struct Membership {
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
        let minority = bounds(options, totem).and_then(|bounds| MinorityFirst::new(options, bounds));
        Membership { minority, ..Membership::default() }
    }

    /// From now on, any configuration that lacks a node is a violation.
    pub fn forbid_removals(&mut self, checker: &Checker) {
        self.complete_from = Some(checker.configs.len());
    }

    /// Checks the state after a host's outputs.
    pub fn check(&mut self, checker: &Checker, hosts: &[Host], at: usize, now: u64) -> Checked {
        if let Some(minority) = &mut self.minority {
            minority.check(checker, hosts, at, now)?;
        }
        let new = self.complete_from.map_or(&[][..], |first| &checker.configs[first..]);
        if let Some(config) = new.iter().find(|config| config.members.len() < hosts.len()) {
            return wrong(Property::EarlyRemoval, format!("{} excludes a node after too short a fault", config.name()));
        }
        match &mut self.containment {
            Some(containment) => containment.check(checker, self.service.as_ref(), at, now),
            None => Ok(()),
        }
    }
}
