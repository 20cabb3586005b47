//! The check "minority first", which applies to every run: a minority loses quorum before the majority installs a ring
//! without it.
//!
//! It runs during the simulation, because the random faults of most profiles are no schedule that `evensong-contract`
//! could judge. Its bounds and exceptions are those of that crate.

mod minority;
mod service;

use std::time::Duration;

use evensong_contract::Bounds;
use evensong_core::config::TotemConfig;

use self::minority::MinorityFirst;
pub use self::service::Service;
use super::{Checked, Checker};
use crate::hard::HardOptions;
use crate::host::Host;
use crate::options::Options;

/// The bounds of the contract for a run, while its network has no fault. `None` if fast membership is off.
pub fn bounds(options: &Options, totem: &TotemConfig) -> Option<Bounds> {
    let config = totem.failure?;
    let detour = options.hard.as_ref().map_or(0, HardOptions::detour);
    let rotation = (options.link.delay + options.link.jitter) * options.ids.len() as u64 + detour;
    let [failure, stall_limit, rotation] = [config.timeout.0, config.stall_limit.0, rotation].map(Duration::from_nanos);
    Some(Bounds { failure, stall_limit, rotation })
}

/// What watches the membership.
#[derive(Debug, Default)]
pub struct Membership {
    minority: Option<MinorityFirst>,
    /// Measures the delivery stalls of the healthy nodes, during a [`Trial`](crate::failover::Trial).
    pub service: Option<Service>,
}

impl Membership {
    /// The checkers of a run.
    pub fn new(options: &Options, totem: &TotemConfig) -> Membership {
        let minority = bounds(options, totem).and_then(|bounds| MinorityFirst::new(options, bounds));
        Membership { minority, ..Membership::default() }
    }

    /// Checks the state after a host's outputs.
    pub fn check(&mut self, checker: &Checker, hosts: &[Host], at: usize, now: u64) -> Checked {
        self.minority.as_mut().map_or(Ok(()), |minority| minority.check(checker, hosts, at, now))
    }
}
