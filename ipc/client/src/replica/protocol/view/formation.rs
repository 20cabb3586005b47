//! Forms a view from the members' reports. All members compute the same one, in these steps.
//!
//! 1. `lineage` admits the members, and says whose rules apply.
//! 2. `branches` withdraws the logs that conflict with the chosen one. The latest remaining log is the base.
//! 3. `speakers` and `voters` say who counts, and `guarantee` whether they suffice.
//! 4. This module chooses the epoch, the history and the program version, and whether the group gets its charter.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::{Keeping, Protection, View};
use crate::replica::model::charter::{Charter, Step};
use crate::replica::model::log::Roster;
use crate::replica::model::nodes::NodeSet;
use crate::replica::model::report::{self, Report, Reports};
use crate::replica::protocol::cluster::Cluster;
use crate::replica::protocol::durable::Durable;
use crate::replica::protocol::guarantee::{self, Attendance, Terms};
use crate::replica::protocol::lineage::{self, Admission, Rules};
use crate::replica::protocol::speakers::Speakers;
use crate::replica::protocol::{branches, voters};
use crate::replica::public::{Epoch, Position, Wait};
use crate::Member;

/// A new history's id is a time in nanoseconds, plus a pseudo-random part of up to this size that makes it unique.
pub const HISTORY_SPREAD: u64 = 1_000_000;

impl View {
    /// Forms a view from the reports received so far, or returns what it must wait for.
    pub fn form(all: &Reports, cluster: &Cluster) -> Result<View, Wait> {
        let mut admission = lineage::admit(all, cluster)?;
        let has_only_directories = Keeping::of(&admission.reports) == Keeping::Directories;
        let mut has_branches = false;
        if admission.rules == Rules::Chartered || admission.rules == Rules::Plain && has_only_directories {
            has_branches = branches::choose(&mut admission.reports, &admission.cluster)?;
        }
        let Admission { rules, reports, cluster, .. } = &admission;
        let (donor, best) = report::latest(reports).ok_or(Wait::Daemon)?;
        let lineage = best.lineage().or(best.version.origin()).or(reports.values().find_map(Report::lineage));
        let speakers = Speakers::choose(reports, best, lineage.unwrap_or(0));
        let is_chartered = *rules == Rules::Chartered;
        let terms = if is_chartered {
            voters::decide(reports, donor, &speakers, cluster)?
        } else {
            let configured = guarantee::configured_set(reports, best, cluster);
            guarantee::decide(reports, best, &Attendance::of(reports, best, cluster), configured, cluster)?
        };
        let has_mandate = best.charter().is_some_and(|charter| charter.purpose().is_some());
        let starts_empty = !terms.is_guaranteed && !best.version.has_real_updates() && !has_mandate;
        if starts_empty && *rules != Rules::Previous {
            check_copies(reports)?;
        }
        let keeping = if is_chartered { Keeping::Directories } else { Keeping::of(reports) };
        // Nobody is missing who might be of an earlier release or program. A first start need not wait for that.
        let is_whole = reports.len() == cluster.members.len() && (terms.is_complete || starts_empty);
        let has_charter = is_chartered || *rules == Rules::Plain && keeping == Keeping::Directories && is_whole;

        let mut overruled = BTreeSet::new();
        if has_charter {
            overruled.extend(reports.keys().filter(|member| is_overruled(&all[member], best)));
        }
        // The branches of a fork have used the same stamps.
        let continues = terms.is_guaranteed && !has_branches && overruled.is_empty();
        let mut roster = roster(reports, best, cluster, &terms, continues, keeping);
        if has_charter {
            roster.epoch = roster.epoch.salted(salt(reports, roster.epoch) as u32);
        }
        if is_whole {
            let counts = |member: Member| !is_chartered || speakers.contains(member);
            roster.program = roster.program.max(lowest_program(reports, &terms, counts));
        }
        let mut view = View {
            members: cluster.members.clone(),
            participants: reports.iter().map(|(member, report)| (*member, report.id(*member))).collect(),
            donor,
            base: best.rank,
            base_version: best.version.clone(),
            base_charter: best.charter().cloned(),
            base_restart: last_restart(reports, best),
            committed: best.account.as_ref().map_or(0, |account| account.applied.position.index),
            roster: Arc::new(roster),
            left_out: admission.left_out.clone(),
            terms,
            keeping,
            protection: Protection::Pending(unprepared_nodes(reports, cluster)),
        };
        if has_charter {
            let durable = view.charter(reports, speakers, view.lineage_after(lineage), overruled);
            view.protection = Protection::Chartered(Box::new(durable));
        }
        Ok(view)
    }

    /// The parts that its charter gives it.
    fn charter(&self, reports: &Reports, speakers: Speakers, lineage: u64, overruled: BTreeSet<Member>) -> Durable {
        let mut nodes = self.learners().clone();
        nodes.extend(self.first_sets().iter().flat_map(NodeSet::named));
        let charter_of = |member: Member| reports[&member].charter().map(Arc::as_ref);
        let step = Step {
            lineage,
            history: self.history(),
            epoch: self.epoch(),
            first: self.base().position.index.wrapping_add(1),
            speakers: BTreeMap::from_iter(speakers.members().map(|member| (member.node, charter_of(member)))),
            nodes: &nodes,
            voters: self.voters().size(),
            learners: self.learners(),
            unnamed_learners: self.terms.unnamed_learners,
            descent: if self.starts_family() { None } else { reports[&self.donor()].descent() },
        };
        Durable::new(Charter::after(self.base_charter.as_deref(), &step), speakers, overruled, &nodes)
    }

    /// Its lineage, if its base has this one. A view that starts empty, or without a majority of the base's nodes, cannot
    /// know what the others have done, and so begins a lineage.
    fn lineage_after(&self, base: Option<u64>) -> u64 {
        let is_heir = self.terms.is_guaranteed || self.terms.is_inherited && !self.starts_family();
        match base {
            Some(lineage) if is_heir => lineage,
            _ => self.history(),
        }
    }
}

/// Whether the log of `base` lacks an update of the state that the sender of `report` has applied.
fn is_overruled(report: &Report, base: &Report) -> bool {
    let applied = report.applied();
    if applied.is_initial_state() {
        return !base.version.began_with_initial_state();
    }
    !base.has_updates_of(report, applied)
}

/// The last history of the log of `best` that began with a loss. It is the same for all logs of one history.
fn last_restart(reports: &Reports, best: &Report) -> Option<u64> {
    let mut of_history = reports.values().filter(|report| report.version.history() == best.version.history());
    of_history.find_map(|report| report.account.as_ref()?.last_restart)
}

/// Keeps a group from starting empty while files that were set aside show that it had data.
fn check_copies(reports: &Reports) -> Result<(), Wait> {
    let keepers = reports.iter().filter(|(_, report)| report.account.as_ref().is_some_and(|it| it.has_copies));
    let nodes = Vec::from_iter(keepers.map(|(member, _)| member.node));
    if nodes.is_empty() {
        return Ok(());
    }
    Err(Wait::SetAside(nodes))
}

/// The nodes that have not exactly one member, with a directory and of a release that knows charters.
fn unprepared_nodes(reports: &Reports, cluster: &Cluster) -> Vec<u32> {
    let is_prepared = |node: u32| {
        let members = Vec::from_iter(cluster.members.iter().filter(|member| member.node == node));
        let [member] = members[..] else { return false };
        reports.get(member).is_some_and(|report| report.has_directory && report.account.is_some())
    };
    let mut nodes = cluster.listed.clone();
    nodes.extend(cluster.members.iter().map(|member| member.node));
    nodes.into_iter().filter(|node| !is_prepared(*node)).collect()
}

/// The first entry of a view whose base is the log of `best`. The view starts a history unless it `continues` one.
fn roster(
    reports: &Reports,
    best: &Report,
    cluster: &Cluster,
    terms: &Terms,
    continues: bool,
    keeping: Keeping,
) -> Roster {
    // The new epoch must exceed every epoch in which a participant took part, and not only the epochs in the
    // participants' ranks. A participant may have been in a view without getting its log, while a silent member got
    // that log and so has that view's epoch in its rank.
    let last = reports.values().map(|report| report.last_epoch).fold(best.rank.epoch, Epoch::max);
    let epoch = last.next(cluster.ring);
    let base_history = best.version.history();
    let history = history(reports, if continues { Some(base_history) } else { None }, epoch);
    // A history yields to any copy with a later update until it has an update of its own (see `version`). That is right
    // after a loss. But a guaranteed view commits the updates of its base, so it must not yield.
    let must_prevail = terms.is_guaranteed && may_commit_updates(reports, best, keeping);
    let members = reports.iter().map(|(member, report)| report.id(*member)).collect();
    // The version does not fall even if the view continues an earlier log than a member has.
    let program = reports.values().map(|report| report.version.program).fold(0, u32::max);
    Roster { history, epoch, members, counts_as_update: must_prevail && history != base_history, program }
}

/// Whether a view may be the first to commit an update of its base, the log of `best`.
fn may_commit_updates(reports: &Reports, best: &Report, keeping: Keeping) -> bool {
    if keeping == Keeping::Directories {
        return best.version.has_updates();
    }
    // All participants must compute the same first entry, and release 0.7.0 counts it only with directories.
    let are_current = reports.values().all(|report| report.account.is_some());
    are_current && best.applied().last_update() < best.version.last_update()
}

/// The lowest version that the programs of the voters have declared. Release 0.7.0 knows no versions.
fn lowest_program(reports: &Reports, terms: &Terms, counts: impl Fn(Member) -> bool) -> u32 {
    let is_voter =
        |member: Member| counts(member) && terms.sets.last().is_some_and(|set| set.named().contains(&member.node));
    let voters = reports.iter().filter(|(member, report)| is_voter(**member) || report.account.is_none());
    voters.map(|(_, report)| report.account.as_ref().map_or(0, |account| account.program)).min().unwrap_or(0)
}

/// Chooses the history id of a view. A guaranteed view `continues` the history of its base, unless a member has been in
/// another history, which may have used the same positions. Otherwise the view starts a new history.
///
/// Ring sequence numbers start again if the daemons lose their state directories, so only clocks can order two
/// histories that have never met. A new id is therefore derived from the time at which the newest replica started.
/// Wrong clocks can only change which side has to discard its updates. The application on that side is told of the loss
/// in any case.
fn history(reports: &Reports, continues: Option<u64>, epoch: Epoch) -> u64 {
    let mut last = 0;
    let mut latest_start = 0;
    for report in reports.values() {
        last = last.max(report.last_history).max(report.version.history());
        latest_start = latest_start.max(report.started);
    }
    let has_seen_another = reports.values().any(|report| report.last_history != 0 && report.last_history != last);
    if last != 0 && continues == Some(last) && !has_seen_another {
        return last;
    }
    // A member that missed the last report of a view does not know the history which that view started. So the next
    // view can start another history from the same start times. The salt keeps the two ids distinct.
    last.max(latest_start).saturating_add(1 + salt(reports, epoch) % HISTORY_SPREAD)
}

/// A pseudo-random number that differs between any two views, because their epochs or their incarnations differ.
fn salt(reports: &Reports, epoch: Epoch) -> u64 {
    let incarnations = reports.values().map(|report| report.incarnation);
    incarnations.chain([epoch.ring, epoch.count]).fold(Position::default(), Position::after).digest
}
