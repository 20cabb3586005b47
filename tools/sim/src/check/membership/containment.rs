//! Checks containment: whatever one bad node does, the healthy nodes stay in one ring and keep quorum, and the gaps in
//! their deliveries stay within the limits of `docs/CONTRACT.md`.
//!
//! The check applies only if the healthy nodes are a majority and each node has one vote. If a single path is broken,
//! either of its ends may be removed. The limit on gaps does not apply if there is a second failure, or if the fault is
//! a path with high latency that loses no messages (`is_long_path` defines that case).

use super::{Service, Tolerated};
use crate::check::{wrong, Checked, Checker, Property};

const MILLI: u64 = 1_000_000;

/// The longest gap that a fault may cause.
#[derive(Clone, Copy, Debug)]
pub struct GapLimit {
    /// In nanoseconds.
    pub time: u64,
    /// The name under which `known-faults.txt` can tolerate a violation of this limit.
    pub kind: &'static str,
}

/// Watches the healthy hosts.
#[derive(Debug)]
pub struct Containment {
    healthy: Vec<usize>,
    limit: Option<GapLimit>,
    /// By host: whether it was quorate at the previous check.
    had_quorum: Vec<bool>,
    /// Configurations examined so far.
    seen: usize,
}

impl Containment {
    /// Begins to watch a ring of all nodes.
    pub fn new(checker: &Checker, healthy: Vec<usize>, limit: Option<GapLimit>) -> Containment {
        let had_quorum = (0..checker.views.len()).map(|host| checker.is_quorate(host)).collect();
        Containment { healthy, limit, had_quorum, seen: checker.configs.len() }
    }

    pub(super) fn check(
        &mut self,
        checker: &Checker,
        service: Option<&Service>,
        known: &Tolerated,
        at: usize,
        now: u64,
    ) -> Checked {
        let fail = |text| wrong(Property::Containment, text);
        let new = &checker.configs[std::mem::replace(&mut self.seen, checker.configs.len())..];
        // A failure during the rotation that installs a ring leaves some members on the old ring, while the others have
        // installed the new one. As in every Totem ring, each of these two groups then gets its own transitional
        // configuration, which separates healthy nodes. So only regular configurations are checked.
        for config in new.iter().filter(|config| !config.transitional) {
            let present = self.healthy.iter().filter(|host| config.members.contains(&checker.views[**host].node));
            if (1..self.healthy.len()).contains(&present.count()) {
                return fail(format!("{} separates healthy nodes", config.name()));
            }
        }
        if !self.healthy.contains(&at) {
            return Ok(());
        }
        let is_quorate = checker.is_quorate(at);
        if std::mem::replace(&mut self.had_quorum[at], is_quorate) && !is_quorate {
            return fail(format!("the healthy node {} lost quorum", checker.views[at].node.0));
        }
        match service.zip(self.limit) {
            Some((service, GapLimit { time, kind })) if service.gap(now) > time => {
                known.or_wrong(kind, Property::Containment, || format!("delivery stalled for over {} ms", time / MILLI))
            }
            _ => Ok(()),
        }
    }
}
