//! The property "bounded gap": a fault of one node or link stops delivery among the others for at most *F* + 2 s,
//! counted from the last delivery, and a hung daemon for at most *S* + 2 s. *F* is the failure timeout, and *S* the
//! timeout for a hung daemon.
//!
//! The bound matters because Proxmox HA resets a node that delivers nothing for 50 s.
//!
//! With several faults, or with a quorum device (whose arbiter has timeouts of its own), the bound is instead the gap
//! that corosync has in the same scenario. The `comparison` module checks those cases.

use std::time::Duration;

use super::GAP_MARGIN;
use crate::nodes::Nodes;
use crate::run::{length, overlap, seconds, Period, Run};

/// A time in which `receiver` got nothing from `sender`.
struct Gap {
    sender: usize,
    receiver: usize,
    period: Period,
}

impl Gap {
    /// The period, from the start of the gap, for which the contract allows the gap to last. The check ignores faults
    /// that begin after this period, because they cannot explain why the gap has exceeded it.
    fn allowed(&self, run: &Run<'_>) -> Period {
        let until = |timeout: Duration| self.period.start..self.period.start + timeout + GAP_MARGIN;
        let silence = until(run.cluster.failure());
        match run.causes(&silence).has_hang {
            true => until(run.cluster.stall_limit()),
            false => silence,
        }
    }

    /// Whether neither the sender nor the receiver is among the `blamed` nodes.
    fn spares(&self, blamed: Nodes) -> bool {
        !blamed.contains(self.sender) && !blamed.contains(self.receiver)
    }
}

pub fn check(run: &Run<'_>) -> Option<String> {
    if run.cluster.quorum.device.is_some() {
        return None;
    }
    let of_pair = |(sender, receiver): (usize, usize)| {
        run.gaps(sender, receiver).into_iter().map(move |period| Gap { sender, receiver, period })
    };
    let is_too_long = |gap: &Gap| gap.period.end > gap.allowed(run).end;
    let long = Vec::from_iter(run.cluster.all().pairs().flat_map(of_pair).filter(is_too_long));
    // The ring may remove either end of a bad link, so a single fault can have two explanations, which each blame one
    // end. A gap is a violation only if some explanation blames neither of its nodes, and if every explanation leaves
    // two unblamed nodes with a long gap that overlaps the allowed period of this one.
    let hits_the_others = |gap: &&Gap| {
        let simultaneous = || long.iter().filter(|other| !overlap(&other.period, &gap.allowed(run)).is_zero());
        run.causes(&gap.allowed(run)).single().is_some_and(|explanations| {
            explanations.iter().any(|blamed| gap.spares(*blamed))
                && explanations.iter().all(|blamed| simultaneous().any(|other| other.spares(*blamed)))
        })
    };
    let Gap { sender, receiver, period } = long.iter().find(hits_the_others)?;
    Some(format!(
        "node {receiver} receives no message from node {sender} for {}, starting at {}; the failure timeout is {}",
        seconds(length(period)),
        seconds(period.start),
        seconds(run.cluster.failure())
    ))
}
