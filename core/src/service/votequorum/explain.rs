//! Describes the count of the votes for the debug log.

use super::nodes::flag;
use super::Votequorum;
use crate::debug::{DeviceState, Tally, Verdict, Voter};

impl Votequorum {
    /// The members' votes and their count. Returns `None` unless votequorum is the quorum provider and has counted the
    /// votes of the current ring.
    pub fn count(&self) -> Option<(Vec<Voter>, Tally)> {
        let state = &self.state;
        if !self.enabled || state.view.synchronizing || state.view.members.is_empty() {
            return None;
        }
        let voters = state.nodes.members().map(|voter| Voter {
            node: voter.node,
            votes: voter.votes,
            expected: voter.expected,
            device: device_state(voter.flags),
        });

        let present = state.present();
        let (total, expected) = match self.ballot.decision() {
            Some(decision) => (decision.total, decision.expected),
            None => (present.total, present.expected),
        };
        let without_device = state.nodes.members().fold(0, |sum: u32, voter| sum.saturating_add(voter.votes));
        let tally = Tally {
            ring: state.view.ring,
            total,
            device: total.saturating_sub(without_device),
            expected,
            needed: state.threshold.needed,
            verdict: self.verdict(),
        };
        Some((voters.collect(), tally))
    }

    fn verdict(&self) -> Verdict {
        let state = &self.state;
        if state.shows_quorum() {
            Verdict::Quorate
        } else if state.quorate {
            Verdict::Suspended
        } else if state.withheld.is_some() {
            Verdict::NoAddress
        } else if state.settings.wait_for_all && state.waiting {
            Verdict::WaitsForAll
        } else {
            Verdict::NotQuorate
        }
    }
}

fn device_state(flags: u32) -> DeviceState {
    if flags & flag::DEVICE == 0 {
        DeviceState::Unregistered
    } else if flags & flag::DEVICE_ALIVE == 0 {
        DeviceState::Silent
    } else if flags & flag::DEVICE_VOTES == 0 {
        DeviceState::Withholds
    } else {
        DeviceState::Votes
    }
}
