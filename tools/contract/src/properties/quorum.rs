//! The property "one quorate side": when a quorate ring without node X is installed, a running X has already lost
//! quorum.
//!
//! Fencing by watchdog relies on this. With `two_node` or a quorum device the configuration does not decide the winner,
//! and the property is only that both sides of a split react to it at nearly the same time.

use std::time::Duration;

use crate::bounds::AT_ONCE;
use crate::exceptions::{arbiter_wait, resume_grace_end, void_promises_end};
use crate::history::{History, View};
use crate::model::MOST_LOSS;
use crate::nodes::Nodes;
use crate::run::{length, seconds, Period, Run};
use crate::scenario::Scenario;
use crate::state::State;

/// The least time by which sbd resets a node before the others presume it dead, if both sides change together.
const SBD_MARGIN: Duration = Duration::from_secs(1);

/// A time in which `loser` was still quorate although `winner` had a quorate ring without it, and which no
/// exception covers.
struct Overlap {
    winner: usize,
    loser: usize,
    period: Period,
}

pub fn check(run: &Run<'_>) -> Option<String> {
    let is_forbidden =
        |overlap: &Overlap| run.cluster.quorum.decides_the_winner() && length(&overlap.period) > run.resolution();
    let Overlap { winner, loser, period } = overlaps(run).into_iter().find(is_forbidden)?;
    Some(format!(
        "node {winner} has a quorate ring without node {loser} at {}, and node {loser} stays quorate for {}",
        seconds(period.start),
        seconds(length(&period))
    ))
}

/// The nodes that were still quorate when another node had a quorate ring without them.
pub fn removed_while_quorate(scenario: &Scenario, history: &History) -> Nodes {
    let overlaps = overlaps(&Run::new(scenario, history)).into_iter();
    overlaps.filter(|it| length(&it.period) > history.resolution).map(|it| it.loser).collect()
}

/// The longest time for which a node stayed quorate after another node had a quorate ring without it, and whether each
/// such time is so short that it needs no comparison with corosync.
pub fn longest_overlap(run: &Run<'_>) -> (Duration, bool) {
    let overlaps = overlaps(run);
    let is_short = |Overlap { winner, loser, period }: &Overlap| {
        let excused = arbiter_wait(run, *loser, period) + last_token_lead(run, *winner, *loser, period);
        length(period) <= run.bounds(period.start).at_once() + excused
    };
    (overlaps.iter().map(|overlap| length(&overlap.period)).max().unwrap_or_default(), overlaps.iter().all(is_short))
}

fn overlaps(run: &Run<'_>) -> Vec<Overlap> {
    let mut overlaps = Vec::new();
    for (winner, loser) in run.cluster.all().pairs() {
        for ring in run.record(winner).views.iter().filter(|view| view.quorate && !view.members.contains(loser)) {
            let Some(whole) = overlap(run, winner, ring, loser) else { continue };
            // A daemon that is paused or hung cannot give up quorum. One that can be quorate alone need not do so when
            // it resumes either.
            let state = run.conditions.at(ring.at);
            if !state.runs(loser) && state.has_quorum(Nodes::one(loser), run.cluster.arbiter().is_some()) {
                continue;
            }
            for awake in run.conditions.spans(whole, |state| state.runs(loser)) {
                let excused = resume_grace_end(run, loser, awake.start).max(void_promises_end(run, ring, loser));
                overlaps.push(Overlap { winner, loser, period: excused.clamp(awake.start, awake.end)..awake.end });
            }
        }
    }
    overlaps
}

/// The period, from the installation of `ring`, in which both `winner` and `loser` stay quorate. It also ends when
/// `loser` is in a later ring with `winner`, or in a new ring without it. That ring starts an overlap of its own, with
/// the roles reversed, except with `two_node` or after an override. `None` if there is no such period.
fn overlap(run: &Run<'_>, winner: usize, ring: &View, loser: usize) -> Option<Period> {
    let may_split = run.cluster.quorum.two_node || run.overrides().any(|(at, _)| at <= ring.at);
    let conflicts = |view: &View| {
        let has_winner = view.members.contains(winner);
        let is_later_merge = has_winner && view.ring > ring.ring;
        let has_changed_too = !has_winner && may_split;
        view.quorate && !is_later_merge && !has_changed_too
    };
    let stale = run.view_at(loser, ring.at).filter(|view| conflicts(view))?;
    let has_won = |view: &View| view.ring > stale.ring && !view.members.contains(winner);
    let ended = run.record(loser).views.iter().find(|view| view.at > ring.at && (!conflicts(view) || has_won(view)));
    // A daemon that resumes can report a ring and the loss of its quorum at the same instant.
    let winner_lost_quorum =
        run.record(winner).views.iter().skip_while(|view| *view != ring).find(|view| !view.quorate);
    let end = ended.into_iter().chain(winner_lost_quorum).map(|view| view.at).min().unwrap_or(Duration::MAX);
    Some(ring.at..end.min(run.conditions.daemon_end_time(loser, ring.at)))
}

/// By how much `loser` may change later than `winner` if the link between them has heavy loss. Each side
/// counts the timeout from its own last token, and no protocol can tell a node whether its last one has arrived.
/// corosync's sides can differ by a whole token timeout, but do so less often, because it retransmits less. With a
/// quorum device, the sides must stay within the margin that fencing by watchdog needs. With `two_node`, no side loses
/// quorum, so nothing relies on that margin. The loser then gets its own timeout, and one more for a merge that fails.
///
/// Scenario: `two-nodes-lose-most-packets`.
fn last_token_lead(run: &Run<'_>, winner: usize, loser: usize, overlap: &Period) -> Duration {
    let lead = run.with_lead(&(overlap.start..overlap.start));
    let margin = if run.cluster.quorum.two_node { 2 * run.cluster.failure() } else { SBD_MARGIN };
    let is_heavy = |state: &State| (MOST_LOSS + 1..100).contains(&state.loss_between(winner, loser));
    margin.saturating_sub(AT_ONCE) * u32::from(run.conditions.during(lead).iter().any(is_heavy))
}
