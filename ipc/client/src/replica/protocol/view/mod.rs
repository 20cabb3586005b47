//! A view: one membership of the replicas (see `protocol`).
//!
//! A view never changes. `formation` derives it from the members' reports, and `tally` counts what happens in it.

mod formation;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub use self::formation::HISTORY_SPREAD;
use super::durable::Durable;
use super::guarantee::Terms;
use crate::replica::model::charter::Charter;
use crate::replica::model::log::{Content, Entry, Roster};
use crate::replica::model::nodes::{NodeSet, NodeSets};
use crate::replica::model::report::{Rank, Reports};
use crate::replica::model::wire::Audience;
use crate::replica::public::{Epoch, Loss, Remark, ReplicaId, Role, Version};
use crate::Member;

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
    /// The last history of the base that began with a loss, if a participant knows it.
    base_restart: Option<u64>,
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

    pub fn base_restart(&self) -> Option<u64> {
        self.base_restart
    }

    /// The last history of its own log that began with a loss, if that is known.
    pub fn last_restart(&self) -> Option<u64> {
        if self.terms.is_guaranteed {
            return self.base_restart;
        }
        Some(self.history())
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

    pub fn base_version(&self) -> &Version {
        &self.base_version
    }

    /// Whether each participant that counts has a directory and a node of its own.
    pub fn is_durable(&self) -> bool {
        self.keeping == Keeping::Directories
    }

    /// Whether its participants must promise its epoch. That is so if any of them can outlive a restart, and if the view
    /// starts a history. The first update of that history outranks all earlier ones, even if it is never committed,
    /// so a majority must know that those have ended.
    pub fn needs_promises(&self) -> bool {
        self.keeping != Keeping::Memory || self.history() != self.base_version.history()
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
        let epoch = self.epoch();
        let id = self.base.position.after(self.history()).after(epoch.ring).after(epoch.count).digest;
        Entry { id, content: Content::Roster(Arc::clone(&self.roster)) }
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
            return Some(self.restart());
        }
        Some(Loss::StartsEmpty { absent: self.terms.absent })
    }

    fn restart(&self) -> Loss {
        Loss::Restarts { from: self.base_version.clone(), absent: self.terms.absent }
    }

    /// The loss that a participant must report if it has vouched for `version`, and the base may lack updates of it.
    /// The `last_restart` of a log is the last of its histories that began with a loss.
    ///
    /// A history that began with a loss has never met the one that it replaces, which can prevail if clocks differ. The
    /// guarantee of that view does not cover the updates of the later history. They may have succeeded although this
    /// participant has not applied them, and it may be the only one left that knows of them. But if both logs have the
    /// same last restart, only guaranteed views have parted them, and those drop only uncommitted entries. A base with a
    /// charter is chosen without clocks (see `lineage`).
    pub fn foreign_loss(&self, version: &Version, last_restart: Option<u64>) -> Option<Loss> {
        if self.base_charter.is_some() || !version.has_real_updates() || self.base_version.descends_from(version) {
            return None;
        }
        let is_related = match (self.base_restart, last_restart) {
            (Some(of_base), Some(own)) => of_base == own,
            _ => self.base_version.origin() == version.origin(),
        };
        if is_related {
            return None;
        }
        Some(self.restart())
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
        // A history with a charter continues without one only in a fork.
        if own.written_epoch().is_salted() {
            return self.base_version.includes(own);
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
