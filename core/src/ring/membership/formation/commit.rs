//! The steps from consensus to an installed ring: the two rotations of the commit token, and the end of recovery.
//!
//! Totem, fast membership and the journal each take part in every step. A ring is adopted only with a `Permit`, which
//! states that it breaks none of this node's promises.

use evensong_proto::TotemConfchg;

use crate::marks::{HardState, Marks};
use crate::ring::env::{Env, Outputs};
use crate::ring::membership::fast::FastMembership;
use crate::ring::membership::journal::Journal;
use crate::ring::membership::lease::Permit;
use crate::ring::membership::totem::state::Transition;
use crate::ring::membership::totem::Totem;
use crate::time::Span;
use crate::wire::commit::{CommitEntry, CommitToken};

/// The parts that these steps use, borrowed for one of them.
pub struct Commit<'a> {
    pub env: &'a Env,
    pub outputs: &'a mut Outputs,
    pub totem: &'a mut Totem,
    pub fast: &'a mut FastMembership,
    pub journal: &'a mut Journal,
    pub marks: &'a mut Marks,
}

impl Commit<'_> {
    /// Commits to the ring of a `token` in its first rotation. `entry` is this node's state on its old ring. Fast
    /// membership goes first, because Totem signs the token with the time that it owes.
    pub fn enter(&mut self, mut token: CommitToken, permit: Permit, entry: CommitEntry) -> Transition {
        let owes_for_promises = permit.owed() > Span::ZERO;
        self.fast.adopt(&token.addrs, permit);
        let owed = self.fast.on_commit(&token.addrs, self.totem, self.env.now);

        let run = self.fast.situation(self.totem).peers.own_incarnation();
        self.totem.enter_commit(&mut token, entry, run, owed, self.env, self.outputs);

        self.marks.enter(HardState::Commit);
        self.marks.enter_if(HardState::WithheldQuorum, owed.is_some() && owes_for_promises);
        self.journal.on_commit(self.totem, self.env, self.outputs);
        Transition::Commit(token)
    }

    /// Begins recovery with the `token` of the second rotation, which shows whether the ring is leased.
    pub fn enter_recovery(&mut self, token: CommitToken, entry: CommitEntry) -> Transition {
        let entries = self.totem.enter_recovery(&token, entry, self.env.me);
        self.fast.on_recovery(&token, self.totem, self.env, self.outputs);
        self.journal.on_recovery(self.totem, self.env, self.outputs);
        Transition::Recovery(token, entries)
    }

    /// Installs the ring whose recovery is complete. Returns the transitional and the regular configuration.
    pub fn finish_recovery(&mut self) -> [TotemConfchg; 2] {
        let changes = self.totem.install_recovered(self.env);
        self.marks.enter(HardState::Synchronization);
        self.on_install(&changes);
        changes
    }

    /// Installs a ring of one, straight from gather.
    pub fn install_singleton(&mut self, permit: Permit) -> Transition {
        self.fast.adopt(&[self.env.me], permit);
        let changes = self.totem.install_singleton(self.env, self.outputs);
        self.on_install(&changes);
        Transition::Singleton(Box::new(changes))
    }

    fn on_install(&mut self, changes: &[TotemConfchg; 2]) {
        self.fast.on_install(self.totem, self.env, self.outputs);
        self.journal.on_install(changes, self.totem, self.env, self.outputs);
    }
}
