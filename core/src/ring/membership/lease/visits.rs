//! Renews promises through the token, so that a healthy ring needs no other traffic for its leases.
//!
//! A *promise* says: "until this time, I will not be quorate in a ring without you". Each visit of the token at a node
//! is a promise of that node to all members. The token's return thus proves that all other members have made a promise
//! since the previous visit.
//!
//! However, a token that gets through only occasionally must not keep a stalled ring alive. So a node that has not been
//! able to deliver for a while *marks* the token, by writing its id into `Token::withholder`. That node clears the mark
//! when it delivers promptly again. A marked token proves no promises. A node that passes on a marked token does not
//! renew its promise from the time of that visit; at best, the promise counts from its previous visit.

use evensong_proto::ids::NodeId;

use crate::ring::ordering::Reach;
use crate::ring::terms::PROMPT;
use crate::seq::Seq;
use crate::time::Instant;
use crate::wire::token::Token;

#[derive(Clone, Copy, Debug)]
struct Visit {
    at: Instant,
    /// The token's sequence number: the newest frame that any member had sent.
    sent: Seq,
    /// Up to which frame this node could deliver.
    deliverable: Seq,
    /// Whether the token was unmarked when it left this node.
    has_promised: bool,
}

/// The visits of one ring's token. Recording one takes constant time.
#[derive(Clone, Copy, Debug, Default)]
pub struct Visits {
    count: u64,
    last: Option<Visit>,
    /// The last productive visit: this node had all frames and no safe message was stuck, or it could deliver more
    /// frames. After a late rotation, those must include the `backlog`.
    productive: Instant,
    /// The newest frame at the first visit after a stall, until this node can deliver it.
    backlog: Option<Seq>,
    promised: Instant,
    renewed: Option<Instant>,
}

impl Visits {
    /// Starts the record for a ring whose token is about to arrive for the first time.
    pub fn new(now: Instant) -> Visits {
        Visits { productive: now, promised: now, ..Visits::default() }
    }

    /// Records a visit. Returns whether it is productive.
    #[inline]
    pub fn record(&mut self, token: &mut Token, me: NodeId, reach: Reach, now: Instant) -> bool {
        self.count += 1;
        // The first visit is compared with itself, as if nothing had changed and no promise had been made.
        let visit = Visit { at: now, sent: reach.deliverable, deliverable: reach.deliverable, has_promised: false };
        let previous = self.last.unwrap_or(visit);

        let has_all_frames = reach.received == token.seq;
        let can_deliver_more = reach.deliverable != previous.deliverable;
        let is_stuck = !can_deliver_more && !previous.sent.is_up_to(reach.deliverable);
        let is_complete = has_all_frames && !is_stuck;

        // A stall is over only when the messages that have waited for it are delivered, and not just some earlier
        // frame.
        let has_caught_up = self.backlog.is_some_and(|seq| seq.is_up_to(reach.deliverable));
        if has_caught_up {
            self.backlog = None;
        }
        let has_advanced = can_deliver_more && self.backlog.is_none();

        let arrives_unmarked = token.withholder == NodeId(0);
        if previous.has_promised && arrives_unmarked {
            self.renewed = Some(previous.at);
        }

        let is_delivery_late = now.since(self.productive) > PROMPT;
        if is_delivery_late {
            token.withholder = me;
            if self.backlog.is_none() {
                self.backlog = Some(token.seq);
            }
            // If delivery is up to date or has advanced, count the promise from the previous visit. A ring that still
            // delivers then survives even if all its rotations are late.
            if is_complete || has_advanced {
                self.promised = previous.at;
            }
        } else if arrives_unmarked || token.withholder == me {
            self.promised = now;
            token.withholder = NodeId(0);
        }
        self.last = Some(Visit { sent: token.seq, has_promised: token.withholder == NodeId(0), ..visit });

        let is_rotation_prompt = now.since(previous.at) <= PROMPT;
        let has_advanced_enough = has_advanced && (has_caught_up || is_rotation_prompt);
        let is_productive = is_complete || has_advanced_enough;
        if is_productive {
            self.productive = now;
        }
        is_productive
    }

    #[inline]
    pub fn count(&self) -> u64 {
        self.count
    }

    /// The token's sequence number after the last visit.
    #[inline]
    pub fn seq(&self) -> Option<Seq> {
        self.last.map(|visit| visit.sent)
    }

    pub fn last(&self) -> Option<Instant> {
        self.last.map(|visit| visit.at)
    }

    /// The time from which this node's promises to all members count.
    #[inline]
    pub fn promised(&self) -> Instant {
        self.promised
    }

    /// All members have made a promise of full length since this time.
    #[inline]
    pub fn renewed(&self) -> Option<Instant> {
        self.renewed
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::time::Span;

    fn at(ms: u64) -> Instant {
        Instant(0) + Span::from_millis(ms)
    }

    /// Plays visits at node 1, given as (time, frames that it lacks, the token's withholder). Returns the record, and
    /// for each visit the start of the promise and the withholder that the token leaves with.
    fn play(steps: &[(u64, u32, u32)]) -> (Visits, Vec<(u64, u32)>) {
        let mut visits = Visits::new(at(0));
        let visit = |&(ms, lacks, withholder): &(u64, u32, u32)| {
            let first = Token::first(Default::default(), Seq(9 + lacks));
            let mut token = Token { withholder: NodeId(withholder), ..first };
            visits.record(&mut token, NodeId(1), Reach { received: Seq(9), deliverable: Seq(9) }, at(ms));
            (visits.promised().since(at(0)).as_millis(), token.withholder.0)
        };
        let results = steps.iter().map(visit).collect();
        (visits, results)
    }

    #[test]
    fn a_late_token_stays_marked_until_a_rotation_is_prompt() {
        let (_, results) = play(&[(200, 0, 0), (5000, 0, 0), (9000, 0, 1), (9001, 0, 1)]);
        assert_eq!(results, [(200, 0), (200, 1), (5000, 1), (9001, 0)]);
    }

    #[test]
    fn rotations_without_delivery_stop_renewing_the_promise() {
        let (_, results) = play(&[(600, 1, 0), (1200, 1, 0), (1800, 1, 1)]);
        assert_eq!(results, [(600, 0), (600, 1), (600, 1)]);
    }

    /// With jitter, the newest frame is always still on its way.
    #[test]
    fn late_rotations_are_productive_if_they_deliver_what_has_waited() {
        let mut visits = Visits::new(at(0));
        let productive =
            [(0, 9, 9), (3000, 20, 19), (6000, 30, 29), (9000, 40, 29), (12_000, 50, 30)].map(|(ms, sent, has)| {
                let reach = Reach { received: Seq(has), deliverable: Seq(has) };
                visits.record(&mut Token::first(Default::default(), Seq(sent)), NodeId(1), reach, at(ms))
            });
        assert_eq!(productive, [true, false, true, false, true]);
    }

    #[test]
    fn a_marked_token_neither_renews_a_lease_nor_gets_a_promise() {
        let (visits, results) = play(&[(10, 0, 0), (20, 0, 0), (30, 0, 2), (40, 0, 0)]);
        assert_eq!((visits.renewed(), results[2], results[3]), (Some(at(10)), (20, 2), (40, 0)));
    }
}
