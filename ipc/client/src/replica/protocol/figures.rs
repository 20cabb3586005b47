//! Collects the `Figures` of a replica from the parts of its protocol.

use super::Protocol;
use crate::replica::public::{Figures, Role};

impl<T> Protocol<T> {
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
            is_protected: self.charter().is_some(),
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
