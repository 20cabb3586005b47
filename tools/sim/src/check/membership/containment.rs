//! Checks containment: whatever one bad node does, the healthy nodes stay in one ring and keep quorum, and the gaps in
//! their deliveries stay within the limits of `docs/internals/CONTRACT.md`.
//!
//! The check applies only if the healthy nodes are a majority and each node has one vote. If a single path is broken,
//! either of its ends may be removed. With a second failure, the limit on gaps depends on corosync's, so only the
//! scenarios check it.

use evensong_contract::exceptions::gap_with_safe_fragments;
use evensong_contract::{Bounds, Cause};

use super::Service;
use crate::check::{wrong, Checked, Checker, Property};
use crate::nanos;

/// The bytes of a message that fit into an Ethernet frame beside the headers, roughly.
const FRAGMENT: u32 = 1400;

/// What decides the longest gap that a fault may cause.
#[derive(Clone, Copy, Debug)]
pub struct GapLimit {
    /// The bounds, with the delay that the fault adds.
    pub bounds: Bounds,
    /// The kind of fault.
    pub cause: Cause,
    /// Whether the fault loses some packets, but not all.
    pub is_loss: bool,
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
    /// The most fragments that a safe message in transit has had during the present gap.
    safe_fragments: u32,
}

impl Containment {
    /// Begins to watch a ring of all nodes.
    pub fn new(checker: &Checker, healthy: Vec<usize>, limit: Option<GapLimit>) -> Containment {
        let had_quorum = (0..checker.views.len()).map(|host| checker.is_quorate(host)).collect();
        Containment { healthy, limit, had_quorum, seen: checker.configs.len(), safe_fragments: 0 }
    }

    pub(super) fn check(&mut self, checker: &Checker, service: Option<&Service>, at: usize, now: u64) -> Checked {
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
        service.zip(self.limit).map_or(Ok(()), |(service, limit)| self.check_gap(checker, service.gap(now), limit))
    }

    fn check_gap(&mut self, checker: &Checker, gap: u64, GapLimit { bounds, cause, is_loss }: GapLimit) -> Checked {
        if gap <= Service::STALL {
            self.safe_fragments = 0;
        } else if is_loss {
            let in_transit = checker.messages.iter().filter(|message| message.safe && !message.own);
            self.safe_fragments = in_transit.map(|it| it.len.div_ceil(FRAGMENT)).fold(self.safe_fragments, u32::max);
        }
        let limit = match self.safe_fragments {
            0 | 1 => bounds.gap(cause),
            fragments => gap_with_safe_fragments(bounds, fragments),
        };
        match gap > nanos(limit) {
            true => wrong(Property::Containment, format!("delivery stalled for over {} ms", limit.as_millis())),
            false => Ok(()),
        }
    }
}
