//! What a replica says about itself: to its application in the status, and to its daemon in the `Figures`.

use super::{Phase, Protocol};
use crate::replica::model::charter::Charter;
use crate::replica::public::{Figures, Remark, ReplicaId, Role, Version, Wait};
use crate::{Error, Result};

impl<T> Protocol<T> {
    /// Succeeds if the replica is current and accepts updates; otherwise the error says why not.
    pub fn readiness(&self) -> Result<()> {
        if self.lacks_quorum() {
            return Err(Error::Unavailable(Wait::Quorum));
        }
        if let Some(active) = self.phase.active() {
            if let Some(reason) = active.reception().and_then(|reception| reception.failure()) {
                return Err(Error::Transfer(reason.to_owned()));
            }
            if active.is_ready() {
                return Ok(());
            }
        }
        Err(Error::Unavailable(self.obstacle()))
    }

    /// The charter of its view, or else of its log.
    fn charter(&self) -> Option<&Charter> {
        let durable = self.phase.active().and_then(|active| active.view().durable());
        durable.map(|durable| &**durable.charter()).or(self.ledger.charter())
    }

    /// The survivors that an operator has recovered are too few for quorum.
    pub(super) fn lacks_quorum(&self) -> bool {
        !self.quorate && !self.charter().is_some_and(Charter::needs_no_quorum)
    }

    /// The reason why pending calls have no result yet.
    pub fn obstacle(&self) -> Wait {
        if self.lacks_quorum() {
            return Wait::Quorum;
        }
        match &self.phase {
            Phase::Changing => self.change.obstacle(&self.ledger),
            Phase::Deferred(_) | Phase::Refused(_) => Wait::State,
            Phase::Active(active) => active.obstacle(&self.ledger).unwrap_or(Wait::Daemon),
        }
    }

    pub fn id(&self) -> ReplicaId {
        ReplicaId { node: self.me.node, pid: self.me.pid, incarnation: self.reporter.incarnation() }
    }

    /// The version of the applied state.
    pub fn version(&self) -> &Version {
        self.ledger.log().start()
    }

    /// The participants of its view.
    pub fn members(&self) -> impl Iterator<Item = ReplicaId> + Clone + '_ {
        let active = self.phase.active();
        active.into_iter().flat_map(|active| active.view().participants().values().copied())
    }

    pub fn remarks(&self) -> Vec<Remark> {
        let mut remarks = Vec::from_iter(self.phase.active().and_then(|active| active.view().remark()));
        remarks.extend(self.comparer.remark());
        remarks.extend_from_slice(&self.remarks);
        remarks
    }

    /// Whether each participant that counts in its view has a directory.
    pub fn is_durable(&self) -> bool {
        self.phase.active().is_some_and(|active| active.view().is_durable())
    }

    pub fn figures(&self) -> Figures {
        let active = self.phase.active();
        let set = active.map(|active| active.view().voters()).or(self.ledger.sets().last());
        let voters = set.map_or(&self.change.cluster().listed, |set| set.named());
        let mut expected = voters.clone();
        if let Some(charter) = self.charter() {
            expected.extend(charter.learners());
        }
        let mut figures = Figures {
            applied: self.version().stamp(),
            logged: self.ledger.log().end().index,
            committed: None,
            role: Role::Voter,
            is_protected: self.charter().is_some() || self.ledger.has_register(),
            voters: voters.iter().copied().collect(),
            expected: expected.into_iter().collect(),
            acknowledged: Vec::new(),
            program_version: self.reporter.program(),
            group_version: self.version().program_version(),
            has_digest: self.comparer.has_digest(),
            comparison: self.comparer.result().cloned(),
        };
        if let Some(active) = active {
            let participants = active.view().participants().keys();
            figures.acknowledged = participants.map(|member| (*member, active.tally().ack_of(*member))).collect();
            figures.committed = active.tally().committed();
            figures.role = active.view().role(self.me);
        } else if figures.is_protected && !self.ledger.has_directory() {
            figures.role = Role::Follower;
        } else if !voters.is_empty() && !voters.contains(&self.me.node) {
            figures.role = Role::Learner;
        }
        figures
    }
}
