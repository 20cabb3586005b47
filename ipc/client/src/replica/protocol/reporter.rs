//! What a replica says about itself in its reports, besides its log and its cluster.

use std::collections::BTreeSet;

use super::cluster::Cluster;
use super::ledger::Ledger;
use super::view::View;
use crate::replica::model::report::{Rank, Report};
use crate::replica::model::work::Standing;
use crate::replica::public::{Epoch, Loss, Version};
use crate::Member;

/// `Report` explains the fields.
pub struct Reporter {
    incarnation: u64,
    started: u64,
    waits_for_all: bool,
    program: u32,
    last_epoch: Epoch,
    last_history: u64,
    witnessed: Option<Base>,
    waived: Option<BTreeSet<u32>>,
}

/// The base of a view.
struct Base {
    rank: Rank,
    version: Version,
    last_restart: Option<u64>,
}

impl Reporter {
    pub fn new(incarnation: u64, started: u64, waits_for_all: bool, program: u32) -> Reporter {
        let last_epoch = Epoch::default();
        Reporter {
            incarnation,
            started,
            waits_for_all,
            program,
            last_epoch,
            last_history: 0,
            witnessed: None,
            waived: None,
        }
    }

    /// Continues from the promise that a directory has kept.
    pub fn recover(&mut self, standing: &Standing) {
        self.last_epoch = standing.promised;
        self.last_history = standing.last_history;
    }

    pub fn incarnation(&self) -> u64 {
        self.incarnation
    }

    pub fn program(&self) -> u32 {
        self.program
    }

    /// Makes the replica's id depart at the next view.
    pub fn change_incarnation(&mut self) {
        // Incarnations are random, so the next number is as unique as the first. The number 0 is reserved.
        self.incarnation = self.incarnation.wrapping_add(1).max(1);
    }

    /// Lets the next view form without these absent nodes.
    pub fn waive(&mut self, absent: &[u32]) {
        self.waived = Some(absent.iter().copied().collect());
    }

    pub fn withdraw_waiver(&mut self) {
        self.waived = None;
    }

    /// Records that the replica takes part in this view.
    pub fn on_view(&mut self, view: &View, me: Member) {
        self.waived = None;
        let base = Base { rank: view.base(), version: view.base_version().clone(), last_restart: view.base_restart() };
        // Another replica of its node may go on to acknowledge more than the base has.
        self.witnessed = if view.counts(me) { Some(base) } else { None };
        self.last_history = view.history();
        self.use_up_epoch(view.epoch());
    }

    /// Makes sure that any later view with this replica has a higher epoch.
    pub fn use_up_epoch(&mut self, epoch: Epoch) {
        self.last_epoch = self.last_epoch.max(epoch);
    }

    /// Makes sure that the next view with this replica is in no history with a lower id.
    pub fn use_up_history(&mut self, history: u64) {
        self.last_history = self.last_history.max(history);
    }

    /// Has the ledger record the last epoch and history, so that they outlive a restart.
    pub fn promise(&self, ledger: &mut Ledger) {
        ledger.promise(self.last_epoch, self.last_history);
    }

    /// The loss that only this replica knows of, if `view` may lack updates for which its report has vouched. Those are
    /// the updates of its log, and of the base of its last view.
    pub fn foreign_loss(&self, view: &View, ledger: &Ledger) -> Option<Loss> {
        let logged = ledger.log().version(ledger.rank_to_report().position.index);
        if let Some(loss) = view.foreign_loss(&logged, ledger.last_restart()) {
            return Some(loss);
        }
        let base = self.witnessed.as_ref()?;
        view.foreign_loss(&base.version, base.last_restart)
    }

    pub fn report(&self, ledger: &Ledger, cluster: &Cluster) -> Report {
        let rank = ledger.rank_to_report();
        Report {
            rank,
            witnessed: self.witnessed.as_ref().map(|base| base.rank),
            nodes: cluster.nodes,
            incarnation: self.incarnation,
            started: self.started,
            waits_for_all: self.waits_for_all,
            last_epoch: self.last_epoch,
            last_history: self.last_history,
            version: ledger.log().version(rank.position.index),
            listed: cluster.listed.clone(),
            log_sets: ledger.sets().clone(),
            has_directory: ledger.has_directory(),
            waived: self.waived.clone(),
            account: Some(ledger.account(self.program)),
        }
    }
}
