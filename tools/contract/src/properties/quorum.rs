//! The property "one quorate side": when a quorate ring without node X is installed, a running X has already lost
//! quorum.
//!
//! Fencing by watchdog relies on this. With `two_node` or a quorum device the configuration does not decide the winner,
//! and the property is only that both sides of a split react to it at nearly the same time.

use std::time::Duration;

use super::GAP_MARGIN;
use crate::history::View;
use crate::run::{length, seconds, Period, Run};

/// If the configuration does not decide the winner, one side may react to a split this much later than the other. That
/// is allowed even if the difference is smaller when corosync runs the same scenario.
pub const SIMULTANEOUS: Duration = Duration::from_millis(500);

/// A time in which `loser` was still quorate although `winner` had a quorate ring without it.
struct Overlap {
    winner: usize,
    loser: usize,
    period: Period,
}

pub fn check(run: &Run<'_>) -> Option<String> {
    let is_forbidden =
        |overlap: &Overlap| run.cluster.quorum.decides_the_winner() && length(&overlap.period) > run.resolution();
    let Overlap { winner, loser, period } =
        overlaps(run).into_iter().find(is_forbidden).or_else(|| stale_after_resume(run))?;
    Some(format!(
        "node {winner} has a quorate ring without node {loser} at {}, and node {loser} stays quorate for {}",
        seconds(period.start),
        seconds(length(&period))
    ))
}

/// Finds a node that was removed while it was paused or hung, and that keeps its old quorum long after it has resumed.
fn stale_after_resume(run: &Run<'_>) -> Option<Overlap> {
    run.cluster.all().pairs().find_map(|(winner, loser)| {
        let mut rings = run.record(winner).views.iter().filter(|ring| ring.quorate && !ring.members.contains(loser));
        rings.find_map(|ring| {
            let old = run.view_at(loser, ring.at).filter(|view| view.quorate && view.members.contains(winner))?;
            let awake = run.conditions.spans(ring.at..run.scenario.end(), |state| state.runs(loser));
            let resumed = awake.first().filter(|awake| awake.start > ring.at)?;
            let period = resumed.start..resumed.start + run.cluster.stall_limit() + GAP_MARGIN;
            let is_unchanged = period.end < resumed.end && run.view_at(loser, period.end) == Some(old);
            (is_unchanged && run.cluster.quorum.decides_the_winner()).then_some(Overlap { winner, loser, period })
        })
    })
}

/// The longest time for which a node stayed quorate after another node had a quorate ring without it.
pub fn longest_overlap(run: &Run<'_>) -> Duration {
    overlaps(run).iter().map(|overlap| length(&overlap.period)).max().unwrap_or_default()
}

fn overlaps(run: &Run<'_>) -> Vec<Overlap> {
    let mut overlaps = Vec::new();
    for winner in run.cluster.all().iter() {
        for ring in run.record(winner).views.iter().filter(|view| view.quorate) {
            // A daemon that is paused, hung or gone cannot give up quorum, so it is not checked here.
            let outside = (run.cluster.all() - ring.members).iter();
            for loser in outside.filter(|node| run.conditions.at(ring.at).runs(*node)) {
                overlaps.extend(overlap(run, winner, ring, loser).map(|period| Overlap { winner, loser, period }));
            }
        }
    }
    overlaps
}

/// The period, from the installation of `ring`, in which both `winner` and `loser` stay quorate. It also ends when
/// `loser` is in a later ring with `winner`, or, with `two_node`, in a ring without `winner`. `None` if there is no
/// such period.
fn overlap(run: &Run<'_>, winner: usize, ring: &View, loser: usize) -> Option<Period> {
    let conflicts = |view: &View| {
        let has_winner = view.members.contains(winner);
        let is_later_merge = has_winner && view.ring > ring.ring;
        let has_changed_too = !has_winner && run.cluster.quorum.two_node;
        view.quorate && !is_later_merge && !has_changed_too
    };
    run.view_at(loser, ring.at).filter(|view| conflicts(view))?;
    let ended = run.record(loser).views.iter().find(|view| view.at > ring.at && !conflicts(view));
    let winner_lost_quorum = run.record(winner).views.iter().find(|view| view.at > ring.at && !view.quorate);
    let end = ended.into_iter().chain(winner_lost_quorum).map(|view| view.at).min().unwrap_or(Duration::MAX);
    Some(ring.at..end.min(run.conditions.daemon_end_time(loser, ring.at)))
}
