//! Keeps the [`history`](super::history) of primaries across a restart.
//!
//! A restarted node reports its stored history just as a running node would, so members of every release read the
//! report alike. The stored form is what the node would remember if its ring ended now. A ring that is still
//! synchronizing is thus in it as a possible primary, from the moment at which this node sends its report.
//!
//! A stored history may be incomplete, because a write was lost or another program has run in between. Until its node
//! has been quorate again, it can therefore deny a ring quorum, but gives it neither a tie-breaker node nor a lowered
//! threshold (see `Ballot::count`).

use super::Votequorum;
use crate::config::{NodeConfig, QuorumMemory};
use crate::output::Output;
use crate::service::context::Context;

/// What the caller has stored.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Stored {
    /// No option depends on the memory, so it is neither restored nor stored.
    Unneeded,
    /// The node has started without a memory. It stores even an empty one, so that a missing record means a lost one.
    Nothing,
    Memory(QuorumMemory),
}

impl Stored {
    pub fn at_start(config: &NodeConfig) -> Stored {
        if !config.quorum.needs_memory() {
            return Stored::Unneeded;
        }
        config.quorum_memory.clone().map_or(Stored::Nothing, Stored::Memory)
    }

    pub fn memory(&self) -> Option<&QuorumMemory> {
        match self {
            Stored::Memory(memory) => Some(memory),
            Stored::Unneeded | Stored::Nothing => None,
        }
    }
}

impl Votequorum {
    /// Asks the caller to store the memory if it has changed. This ends every event that can change it.
    pub(super) fn store_memory(&mut self, context: &mut Context<'_>) {
        if self.stored == Stored::Unneeded {
            return;
        }
        let mut history = self.state.history.clone();
        if self.may_be_primary() {
            history.interrupt(self.state.as_primary());
        }
        let memory = history.to_memory(self.state.lowered_basis());
        if self.stored.memory() != Some(&memory) {
            context.outputs.push_back(Output::StoreQuorumMemory(Box::new(memory.clone())));
            self.stored = Stored::Memory(memory);
        }
    }
}
