//! Chooses the members that get a status request. `pacer` decides when requests are due.

use evensong_proto::ids::NodeId;

use crate::config::MAX_MESSAGES;
use crate::ring::membership::contact::peers::Peers;
use crate::ring::membership::contact::stall::STALL;
use crate::ring::membership::lease::{Member, WatchedRing};
use crate::ring::terms::Terms;
use crate::time::{Instant, Span};

/// The longest time for which a member is skipped because it has just answered or its daemon hangs. With the
/// default failure timeout, polls are further apart than this anyway, so the limit matters only with a short timeout.
const REST_MAX: Span = Span::from_millis(125);
/// In a large ring, between two full rounds of requests, a node polls at most this many unresponsive members at each
/// tick.
const FOLLOW_UPS: usize = 2;

/// The members to ask for their status. Members that have exited or left are never asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Poll {
    /// The members that `Polling::select` finds due for a request.
    Due,
    All,
}

/// The rounds of requests to all members.
#[derive(Debug, Default)]
pub struct Polling {
    /// When the last full round of status requests was sent.
    round: Option<Instant>,
    /// When requests were last scheduled to give all members a new timestamp.
    stamped: Instant,
    /// Whether those requests have yet to be sent.
    stamps_due: bool,
}

impl Polling {
    /// Returns the members to send a status request to. With `Poll::Due`, two kinds of members are polled less often
    /// than a short tick would allow: one that has just answered, and a hung daemon, which must read every request when
    /// it resumes.
    ///
    /// In a large ring, this node polls all members only in rounds that are `slack` apart. In between, it polls only a
    /// few members that have missed requests. If the rounds are more than `STALL` apart, a round is delayed until the
    /// ring has `stalled`, so that the status frames of that round report the stall.
    pub fn select(
        &mut self,
        poll: Poll,
        stalled: bool,
        progress: Instant,
        watched: &WatchedRing,
        peers: &Peers,
        now: Instant,
    ) -> Vec<NodeId> {
        let rest = watched.terms().map_or(Span::ZERO, |terms| terms.ticks(2)).min(REST_MAX);
        let slack = watched.slack();
        let is_round = match poll {
            Poll::All => true,
            Poll::Due => {
                let is_pause_over = self.round.is_none_or(|round| now.since(round) >= slack);
                let awaits_stall = slack > STALL && !stalled;
                is_pause_over && !awaits_stall
            }
        };
        if is_round {
            self.round = Some(now);
        }

        let is_due = |member: &Member| {
            let hangs = member.hung_at().is_some_and(|at| now.since(at) < REST_MAX);
            if hangs {
                now.since(member.responses().asked()) >= REST_MAX
            } else {
                now.since(member.responses().answered()) >= rest
            }
        };
        let path_allows_request = |node: NodeId, member: &Member| {
            let contact = &peers[node].contact;
            // Only misses end the renewals for a faulty member, so the requests must resume before its term is over.
            let deadline = member.next_deadline();
            !contact.is_busy(now) && !contact.is_backing_off(progress, deadline, now)
        };

        let mut asked: Vec<_> = watched.all().filter(|(_, member)| !member.has_exited()).collect();
        if poll == Poll::Due {
            asked.retain(|(node, member)| is_due(member) && path_allows_request(*node, member));
        }
        if !is_round {
            asked.retain(|(_, member)| member.responses().has_missed_within(slack, now));
            asked.sort_by_key(|(_, member)| (!member.responses().is_missing(), member.responses().asked()));
            asked.truncate(FOLLOW_UPS);
        }
        asked.into_iter().map(|(node, _)| node).collect()
    }

    /// Decides, after a visit in which this node has `sent` frames, whether all members need a new timestamp.
    ///
    /// If this node's link slows down, its statuses queue up after its data. The members can then renew their promises
    /// only by echoing a timestamp that left earlier. So if the failure timeout is set below its default, a heavy
    /// sender sends them a new timestamp regularly.
    #[inline]
    pub fn schedule_stamp_requests(&mut self, sent: u32, terms: Terms, now: Instant) -> bool {
        let needs_stamps = sent > MAX_MESSAGES && terms.is_shortened();
        let is_due = needs_stamps && now.since(self.stamped) > terms.stall_limit / 8;
        if is_due {
            self.stamped = now;
            self.stamps_due = true;
        }
        is_due
    }

    /// Returns the poll that carries those timestamps, once.
    pub fn take_stamp_requests(&mut self) -> Option<Poll> {
        if !self.stamps_due {
            return None;
        }
        self.stamps_due = false;
        Some(Poll::All)
    }
}
