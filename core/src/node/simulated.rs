//! The ways in which the simulator alters and inspects a [`Node`]. The daemon is built without them.

use super::Node;
use crate::service::optional::Optional;

impl Node {
    /// A new node in which the given protocol rule is switched off, for the simulator's self-test.
    #[cfg(feature = "mutation")]
    pub fn without_rule(mut self, rule: crate::ring::mutation::Mutation) -> Node {
        use crate::ring::mutation::Mutation;
        use crate::service::saf::{Rule, Saf};
        let rule = match rule {
            Mutation::SafTransfer => Rule::Transfer,
            Mutation::SafQuorum => Rule::Quorum,
            Mutation::SafRevocation => Rule::Revocation,
            Mutation::SafResendOrder => Rule::ResendOrder,
            Mutation::SafEventsOnce => Rule::EventsOnce,
            Mutation::SafMessagesOnce => Rule::MessagesOnce,
            _ => {
                self.shared.ring.switch_off(rule);
                return self;
            }
        };
        self.control.registry.instance_mut::<Optional<Saf>>().call(|saf| saf.switch_off(rule));
        self
    }

    /// A new node that numbers the frames and tokens of every ring from `start`, for the simulator.
    #[cfg(feature = "simulated")]
    pub fn numbering_from(mut self, start: crate::seq::Seq) -> Node {
        self.shared.ring.number_from(start);
        self
    }

    /// Makes a new node the simulator's model of a corosync node.
    #[cfg(feature = "simulated")]
    pub fn emulating_corosync(mut self) -> Node {
        self.shared.ring.emulate_corosync();
        self
    }

    /// A new node that retransmits a lost token only after `token_retransmit`, as corosync does, for the simulator.
    #[cfg(feature = "simulated")]
    pub fn retransmitting_slowly(mut self) -> Node {
        self.shared.ring.retransmit_slowly();
        self
    }

    /// A new node that pauses delivery for `interval` each time that it has queued this many `outputs`, for the
    /// simulator.
    #[cfg(feature = "simulated")]
    pub fn delivering_slowly(mut self, outputs: usize, interval: crate::time::Span) -> Node {
        self.shared.budget = super::budget::DeliveryBudget::new(outputs, interval);
        self
    }

    /// Whether this node knows of backpressure from any client, for the simulator.
    #[cfg(feature = "simulated")]
    pub fn has_holds(&self) -> bool {
        self.flow.has_holds()
    }

    /// How many copies of old frames the running recovery has sent so far, for the simulator.
    #[cfg(feature = "simulated")]
    pub fn copies_sent(&self) -> u32 {
        self.shared.ring.copies_sent()
    }

    /// How often this node has entered each hard state, for the simulator.
    #[cfg(feature = "simulated")]
    pub fn marks(&self) -> &crate::marks::Marks {
        &self.shared.ring.membership().marks
    }

    /// The hash of the SA Forum replica's history and the hash of its contents, for the simulator.
    #[cfg(feature = "simulated")]
    pub fn saf_digest(&self) -> Option<(u64, u64)> {
        use crate::service::saf::Saf;
        self.control.registry.instance::<Optional<Saf>>().ask(Saf::digest)?
    }
}
