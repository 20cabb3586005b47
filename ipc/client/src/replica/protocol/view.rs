//! A view: one membership of the replicas (see `protocol`).
//!
//! This module forms a view from the reports that `lineage` admits, on the terms that `guarantee` decides: it chooses the
//! log that the view continues, its epoch and its history. A view never changes; `tally` counts what happens in it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::cluster::Cluster;
use super::durable::Durable;
use super::guarantee::{self, Attendance, Terms};
use super::lineage::{self, Admission, Rules};
use super::speakers::Speakers;
use super::{branches, voters};
use crate::replica::model::charter::Charter;
use crate::replica::model::log::{Content, Entry, Roster};
use crate::replica::model::nodes::{NodeSet, NodeSets};
use crate::replica::model::report::{self, Rank, Report, Reports};
use crate::replica::model::wire::Audience;
use crate::replica::public::{Epoch, Loss, Position, Remark, ReplicaId, Role, Version, Wait};
use crate::Member;

/// A new history's id is a time in nanoseconds, plus a pseudo-random part of up to this size that makes it unique.
pub const HISTORY_SPREAD: u64 = 1_000_000;

/// Where the participants of a view keep its log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Keeping {
    Memory,
    /// Some have a directory, but not all, or a node has several replicas.
    Mixed,
    Directories,
}

impl Keeping {
    fn of(reports: &Reports) -> Keeping {
        let durable = reports.iter().filter(|(_, report)| report.has_directory);
        let nodes = BTreeSet::from_iter(durable.map(|(member, _)| member.node));
        if nodes.is_empty() {
            Keeping::Memory
        } else if nodes.len() < reports.len() {
            Keeping::Mixed
        } else {
            Keeping::Directories
        }
    }
}

/// A view that may accept updates.
#[derive(Debug)]
pub struct View {
    /// The group, including the members that have not reported.
    members: Vec<Member>,
    /// The members that have reported. Messages of any other are ignored.
    participants: BTreeMap<Member, ReplicaId>,
    /// The member with the latest log, which this view continues.
    donor: Member,
    base: Rank,
    base_version: Version,
    base_charter: Option<Arc<Charter>>,
    /// An index up to which the base is known to be committed.
    committed: u64,
    /// Its epoch and its history, as its first entry has them.
    roster: Arc<Roster>,
    terms: Terms,
    keeping: Keeping,
    protection: Protection,
    /// The members of release 0.7.0 that cannot take part.
    left_out: Vec<Member>,
}

#[derive(Debug)]
enum Protection {
    /// The view has no charter. These nodes lack the replica that a charter needs.
    Pending(Vec<u32>),
    Chartered(Box<Durable>),
}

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
        let lineage = best.lineage().or(reports.values().find_map(Report::lineage));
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
        let is_whole = reports.len() == cluster.members.len() && (terms.is_complete || starts_empty);
        let has_charter = is_chartered || *rules == Rules::Plain && keeping == Keeping::Directories && is_whole;

        let mut overruled = BTreeSet::new();
        if has_charter {
            overruled.extend(reports.keys().filter(|member| is_overruled(&all[member], best)));
        }
        // The branches of a fork have used the same stamps.
        let continues = terms.is_guaranteed && !has_branches;
        let mut roster = roster(reports, best, cluster, &terms, continues, keeping);
        if reports.len() == cluster.members.len() && (terms.is_complete || starts_empty) {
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
            committed: best.account.as_ref().map_or(0, |account| account.applied.position.index),
            roster: Arc::new(roster),
            left_out: admission.left_out.clone(),
            terms,
            keeping,
            protection: Protection::Pending(unprepared_nodes(reports, cluster)),
        };
        if has_charter {
            let durable = Durable::new(&view, &admission, speakers, view.lineage_after(lineage), overruled);
            view.protection = Protection::Chartered(Box::new(durable));
        }
        Ok(view)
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

    /// Whether it takes over nothing from any earlier view.
    pub fn starts_family(&self) -> bool {
        !self.terms.is_guaranteed && self.base_version.origin().is_none() && !self.has_mandate()
    }

    /// Whether it is the first since an operator has restored or recovered the group.
    fn has_mandate(&self) -> bool {
        self.base_charter.as_ref().is_some_and(|charter| charter.purpose().is_some())
    }

    pub fn program(&self) -> u32 {
        self.roster.program
    }

    /// The nodes that count once its first entry is committed.
    pub fn voters(&self) -> &NodeSet {
        self.terms.sets.last().expect("a view has the configured set")
    }

    pub fn learners(&self) -> &BTreeSet<u32> {
        &self.terms.learners
    }

    pub fn role(&self, member: Member) -> Role {
        if self.counts(member) && self.voters().named().contains(&member.node) {
            Role::Voter
        } else if self.counts(member) && self.learners().contains(&member.node) {
            Role::Learner
        } else {
            Role::Follower
        }
    }

    /// The parts of a view with a charter.
    pub fn durable(&self) -> Option<&Durable> {
        let Protection::Chartered(durable) = &self.protection else { return None };
        Some(durable)
    }

    pub fn audience(&self) -> Audience {
        if self.durable().is_some() || self.program() > 0 || !self.left_out.is_empty() {
            return Audience::Later;
        }
        Audience::All
    }

    /// Whether the promises and acknowledgements of this member count for its node.
    pub fn counts(&self, member: Member) -> bool {
        self.durable().is_none_or(|durable| durable.speakers().contains(member))
    }

    /// What the status of a participant says about this view.
    pub fn remark(&self) -> Option<Remark> {
        match &self.protection {
            _ if !self.left_out.is_empty() => Some(Remark::LeftOut(self.left_out.clone())),
            Protection::Pending(_) if self.keeping == Keeping::Memory => None,
            Protection::Pending(nodes) => Some(Remark::Unprotected { nodes: nodes.clone() }),
            Protection::Chartered(_) => None,
        }
    }

    pub fn base_charter(&self) -> Option<&Arc<Charter>> {
        self.base_charter.as_ref()
    }

    pub fn epoch(&self) -> Epoch {
        self.roster.epoch
    }

    pub fn history(&self) -> u64 {
        self.roster.history
    }

    pub fn members(&self) -> &[Member] {
        &self.members
    }

    pub fn participants(&self) -> &BTreeMap<Member, ReplicaId> {
        &self.participants
    }

    pub fn donor(&self) -> Member {
        self.donor
    }

    pub fn committed(&self) -> u64 {
        self.committed
    }

    pub fn base(&self) -> Rank {
        self.base
    }

    /// Whether each participant that counts has a directory and a node of its own.
    pub fn is_durable(&self) -> bool {
        self.keeping == Keeping::Directories
    }

    /// Whether its participants must promise its epoch. That is so if any of them can outlive a restart.
    pub fn needs_promises(&self) -> bool {
        self.keeping != Keeping::Memory
    }

    /// The sets of a log that ends at its base.
    pub fn base_sets(&self) -> &NodeSets {
        &self.terms.base_sets
    }

    /// The sets that must each commit its first entry.
    pub fn first_sets(&self) -> &NodeSets {
        &self.terms.sets
    }

    /// Whether it has formed without some members.
    pub fn is_partial(&self) -> bool {
        self.participants.len() < self.members.len()
    }

    pub fn first_entry(&self) -> Entry {
        let id = if self.durable().is_some() { self.unique_id() } else { self.plain_id().digest };
        Entry { id, content: Content::Roster(Arc::clone(&self.roster)) }
    }

    fn plain_id(&self) -> Position {
        let epoch = self.epoch();
        self.base.position.after(self.history()).after(epoch.ring).after(epoch.count)
    }

    /// The id of the first entry under a charter. An earlier copy of a directory has forgotten its promises, so two views
    /// can have the same base and epoch. Their incarnations differ.
    pub fn unique_id(&self) -> u64 {
        self.participants.values().map(|id| id.incarnation).fold(self.plain_id(), Position::after).digest
    }

    /// The possible loss of updates that concerns all participants. It is `None` if the view's base is certain to have
    /// every committed entry.
    pub fn shared_loss(&self) -> Option<Loss> {
        if self.terms.is_guaranteed {
            return None;
        }
        if self.has_mandate() {
            return Some(Loss::Recovered { from: self.base_version.clone() });
        }
        if self.base_version.has_real_updates() {
            return Some(Loss::Restarts { from: self.base_version.clone(), absent: self.terms.absent });
        }
        Some(Loss::StartsEmpty { absent: self.terms.absent })
    }

    /// The loss of updates that a participant suffers when a snapshot replaces its `own` state, if it loses any.
    pub fn loss_of(&self, member: Member, own: &Version) -> Option<Loss> {
        let is_included = match self.durable() {
            Some(durable) => !durable.is_overruled(member),
            None => self.includes(own),
        };
        if is_included {
            return None;
        }
        Some(Loss::Discards { own: own.clone(), adopted: self.base_version.clone() })
    }

    /// Whether the base has all updates of an applied state, provided that no history has forked.
    fn includes(&self, own: &Version) -> bool {
        // A program may say at each of its starts that its initial state counts, and the group has taken that over.
        if own.is_initial_state() && self.base_version.began_with_initial_state() {
            return true;
        }
        // `covered` is the index up to which the base of a guaranteed view includes the updates of `own`. If both have
        // the same history, that is the base's last index, because the base has all committed entries of its history.
        // Updates of an unknown history (see `version`) may belong to any. So if `own` is from another history, the
        // base still covers it up to the last such update that the base has.
        let is_same_history = own.history() == self.base_version.history() || !own.has_known_history();
        let covered =
            if is_same_history { self.base.position.index } else { self.base_version.last_update_of_unknown_history() };
        self.base_version.includes(own) || self.terms.is_guaranteed && own.last_update() <= covered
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
    let must_prevail = terms.is_guaranteed && keeping == Keeping::Directories && best.version.has_updates();
    let members = reports.iter().map(|(member, report)| report.id(*member)).collect();
    // The version does not fall even if the view continues an earlier log than a member has.
    let program = reports.values().map(|report| report.version.program).fold(0, u32::max);
    Roster { history, epoch, members, counts_as_update: must_prevail && history != base_history, program }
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
    let incarnations = reports.values().map(|report| report.incarnation);
    let salt = incarnations.chain([epoch.ring, epoch.count]).fold(Position::default(), Position::after).digest;
    last.max(latest_start).saturating_add(1 + salt % HISTORY_SPREAD)
}
