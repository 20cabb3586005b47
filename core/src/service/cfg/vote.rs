//! The vote among local cfg clients on whether the node may shut down (`corosync_cfg_try_shutdown`).
//!
//! One client requests the shutdown, and all other clients that track cfg events are asked. The node stops only if all
//! of them agree before the timeout. A client that disconnects or stops tracking counts as agreeing. With
//! [`REGARDLESS`] the clients are still asked, but their answers do not affect the result.

use evensong_proto::ids::ClientId;

use crate::time::{Instant, Span};

/// `COROSYNC_CFG_SHUTDOWN_FLAG_REGARDLESS`: the clients are asked, but cannot veto.
pub const REGARDLESS: u32 = 1;
/// `COROSYNC_CFG_SHUTDOWN_FLAG_IMMEDIATE`: no client is asked.
pub const IMMEDIATE: u32 = 2;
/// How long to wait for the answers, unless `cfg.shutdown_timeout` is set.
pub const DEFAULT_TIMEOUT: Span = Span::from_millis(5000);

/// How a vote ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The node stops.
    Stop,
    /// The node keeps running.
    Veto,
}

/// A vote under way.
#[derive(Debug)]
pub struct Vote {
    /// The client that requested the shutdown and waits for the result.
    pub requester: ClientId,
    /// The flags of its request.
    pub flags: u32,
    /// The deadline, after which a client that has not answered counts as opposed.
    pub until: Instant,
    /// The clients that were asked, with their answers. Clients that have disconnected or stopped tracking are removed.
    voters: Vec<(ClientId, Option<bool>)>,
}

impl Vote {
    /// Starts a vote among `voters`.
    pub fn new(requester: ClientId, flags: u32, until: Instant, voters: impl Iterator<Item = ClientId>) -> Vote {
        Vote { requester, flags, until, voters: voters.map(|voter| (voter, None)).collect() }
    }

    /// Adds a voter.
    pub fn ask(&mut self, voter: ClientId) {
        self.voters.push((voter, None));
    }

    /// Records an answer, replacing an earlier one. Answers from clients that were not asked are ignored.
    pub fn answer(&mut self, voter: ClientId, yes: bool) {
        if let Some((_, answer)) = self.voters.iter_mut().find(|(client, _)| *client == voter) {
            *answer = Some(yes);
        }
    }

    /// Removes a voter that has disconnected or stopped tracking.
    pub fn forget(&mut self, voter: ClientId) {
        self.voters.retain(|(client, _)| *client != voter);
    }

    /// The outcome, once all voters have answered or the deadline has passed.
    pub fn verdict(&self, now: Instant) -> Option<Verdict> {
        if now < self.until && self.voters.iter().any(|(_, answer)| answer.is_none()) {
            return None;
        }
        let agreed = self.voters.iter().all(|(_, answer)| *answer == Some(true));
        Some(if agreed || self.flags == REGARDLESS { Verdict::Stop } else { Verdict::Veto })
    }

    /// The number of voters that agreed, and the number of all others.
    pub fn count(&self) -> (usize, usize) {
        let yes = self.voters.iter().filter(|(_, answer)| *answer == Some(true)).count();
        (yes, self.voters.len() - yes)
    }
}
