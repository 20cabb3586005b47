//! Containment: whatever one node does, the healthy ones keep quorum and each other, and their stalls are bounded.

use super::Service;
use crate::check::{wrong, Checked, Checker, Property};

const MILLI: u64 = 1_000_000;

/// Watches the healthy hosts.
#[derive(Debug)]
pub struct Containment {
    healthy: Vec<usize>,
    /// The longest single stall, and the most within the window of [`Service::recent_stalls`]; `None`: no bounds.
    stalls: Option<(u64, u64)>,
    /// By host: whether it has had quorum since the watch began.
    had_quorum: Vec<bool>,
    /// Configurations examined so far.
    seen: usize,
}

impl Containment {
    /// Begins to watch a ring of all nodes.
    pub fn new(checker: &Checker, healthy: Vec<usize>, stalls: Option<(u64, u64)>) -> Containment {
        let had_quorum = (0..checker.views.len()).map(|host| checker.is_quorate(host)).collect();
        Containment { healthy, stalls, had_quorum, seen: checker.configs.len() }
    }

    pub(super) fn check(&mut self, checker: &Checker, service: Option<&Service>, at: usize, now: u64) -> Checked {
        let fail = |text| wrong(Property::Containment, text);
        let new = &checker.configs[std::mem::replace(&mut self.seen, checker.configs.len())..];
        // A failure during the rotation that installs a ring leaves some members on the old one. As in every Totem
        // ring, both groups then have a transitional configuration of their own.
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
        let (Some(service), Some((longest, total))) = (service, self.stalls) else { return Ok(()) };
        let stall = service.stall(now);
        if stall > longest.max(Service::STALL) {
            return fail(format!("delivery has stalled for more than {} ms", longest / MILLI));
        }
        if stall > Service::STALL && service.recent_stalls(now) > total {
            return fail(format!("recent stalls total more than {} ms", total / MILLI));
        }
        Ok(())
    }
}
