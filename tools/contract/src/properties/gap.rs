//! The property "bounded gap": a fault of one node or link stops delivery among the others for at most *F* + 2 s,
//! counted from the last delivery, and a hung daemon for at most *S* + 2 s. *F* is the failure timeout, and *S* the
//! timeout for a hung daemon. A crashed daemon is out in 0.5 s if the rest can keep quorum.
//!
//! The bound matters because Proxmox HA resets a node that delivers nothing for 50 s.
//!
//! The `comparison` module checks the gap with several faults or a quorum device, whose arbiter has timeouts of its
//! own.

use crate::bounds::Cause;
use crate::exceptions::{
    abandoned_admission, after_overload, fault_count, last_contact_under_loss, merge_under_heavy_loss,
};
use crate::nodes::Nodes;
use crate::run::{length, overlap, seconds, Period, Run};
use crate::scenario::{Action, Step};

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
        let until = |cause: Cause| self.period.start..self.period.start + run.bounds(self.period.end).gap(cause);
        let silence = until(Cause::Silence);
        match run.causes(&silence).has_hang {
            true => until(Cause::Hang),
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
    check_gaps(run).or_else(|| run.scenario.steps().iter().find_map(|step| check_crash(run, step)))
}

/// Checks the removal of a crashed daemon, if nothing else has happened recently.
fn check_crash(run: &Run<'_>, step: &Step) -> Option<String> {
    let Action::Kill(node) = step.action else { return None };
    let allowed = step.at..step.at + run.bounds(step.at).gap(Cause::Crash) + run.resolution();
    let (state, lead) = (run.conditions.at(step.at), run.with_lead(&allowed));
    let applies = allowed.end < run.scenario.end()
        && run.scenario.steps().iter().filter(|other| lead.contains(&other.at)).count() == 1
        && run.causes(&allowed).extent() == 1
        && state.has_quorum(state.running(), false);
    let keeps = |witness: &usize| run.view_at(*witness, allowed.end).is_some_and(|view| view.members.contains(node));
    let witness = state.running().iter().find(keeps).filter(|_| applies)?;
    Some(format!("node {witness} still has the crashed node {node} in its ring at {}", seconds(allowed.end)))
}

fn check_gaps(run: &Run<'_>) -> Option<String> {
    let of_pair = |(sender, receiver): (usize, usize)| {
        let periods = run.gaps(sender, receiver).into_iter().map(|period| after_overload(run, &period));
        periods.map(move |period| Gap { sender, receiver, period })
    };
    let is_too_long = |gap: &Gap| {
        let allowed = gap.allowed(run);
        gap.period.end > allowed.end
            && gap.period.end > allowed.end + last_contact_under_loss(run, gap.receiver, &gap.period)
            && gap.period.end > allowed.end + merge_under_heavy_loss(run, gap.receiver, &gap.period)
            && gap.period.end > allowed.end + abandoned_admission(run, gap.receiver, &gap.period)
            && fault_count(run, &allowed) == 1
    };
    let long = Vec::from_iter(run.cluster.all().pairs().flat_map(of_pair).filter(is_too_long));
    // The ring may remove either end of a bad link, so a single fault can have two explanations, which each blame one
    // end. A gap is a violation only if some explanation blames neither of its nodes, and if every explanation leaves
    // two unblamed nodes with a long gap that overlaps the allowed period of this one.
    let hits_the_others = |gap: &&Gap| {
        let simultaneous = || long.iter().filter(|other| !overlap(&other.period, &gap.allowed(run)).is_zero());
        let explanations = run.causes(&gap.allowed(run)).explanations();
        explanations.iter().any(|blamed| gap.spares(*blamed))
            && explanations.iter().all(|blamed| simultaneous().any(|other| other.spares(*blamed)))
    };
    let Gap { sender, receiver, period } = long.iter().find(hits_the_others)?;
    Some(format!(
        "node {receiver} receives no message from node {sender} for {}, starting at {}; the failure timeout is {}",
        seconds(length(period)),
        seconds(period.start),
        seconds(run.bounds(period.start).failure)
    ))
}
