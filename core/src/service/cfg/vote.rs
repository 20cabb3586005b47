//! The vote about an orderly shutdown.
//!
//! A program asks whether the node may stop; those that track are asked in turn. All must agree
//! in time, or nothing happens; whoever goes away agrees. With the flag "regardless" they are heard,
//! but what they say makes no difference.

use evensong_proto::ids::ClientId;

use crate::time::{Instant, Span};

/// Opinions are heard, but do not count.
pub const REGARDLESS: u32 = 1;
/// Nobody is asked.
pub const IMMEDIATE: u32 = 2;
/// How long the answers may take, unless `cfg.shutdown_timeout` says so.
pub const PATIENCE: Span = Span::from_millis(5000);

/// How a vote ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The node stops.
    Stop,
    /// It goes on.
    GoOn,
}

/// A vote under way.
#[derive(Debug)]
pub struct Vote {
    /// Who wants the node to stop, and waits for the answer.
    pub asker: ClientId,
    /// What it said with it.
    pub flags: u32,
    /// When those who have not answered count as opposed.
    pub until: Instant,
    /// Who was asked, and what it answered. Those who went away are not in here any more.
    voters: Vec<(ClientId, Option<bool>)>,
}

impl Vote {
    /// Asks these.
    pub fn new(asker: ClientId, flags: u32, until: Instant, voters: impl Iterator<Item = ClientId>) -> Vote {
        Vote { asker, flags, until, voters: voters.map(|voter| (voter, None)).collect() }
    }

    /// One more.
    pub fn ask(&mut self, voter: ClientId) {
        self.voters.push((voter, None));
    }

    /// An answer; the last one counts. Nothing from who was not asked.
    pub fn answer(&mut self, voter: ClientId, yes: bool) {
        if let Some((_, answer)) = self.voters.iter_mut().find(|(client, _)| *client == voter) {
            *answer = Some(yes);
        }
    }

    /// Somebody is gone, or does not care any more.
    pub fn forget(&mut self, voter: ClientId) {
        self.voters.retain(|(client, _)| *client != voter);
    }

    /// The outcome, if everybody has answered or it is time.
    pub fn verdict(&self, now: Instant) -> Option<Verdict> {
        if now < self.until && self.voters.iter().any(|(_, answer)| answer.is_none()) {
            return None;
        }
        let agreed = self.voters.iter().all(|(_, answer)| *answer == Some(true));
        Some(if agreed || self.flags == REGARDLESS { Verdict::Stop } else { Verdict::GoOn })
    }

    /// How many agreed, how many did not.
    pub fn count(&self) -> (usize, usize) {
        let yes = self.voters.iter().filter(|(_, answer)| *answer == Some(true)).count();
        (yes, self.voters.len() - yes)
    }
}
