//! The failure detector's decisions about members, as pure functions of the evidence.
//!
//! A member is removed when this node's promise to it expires (see `promises`), so the main decision is how far each
//! answer to a status request extends that promise. If every answer earned a full promise, a link that fails
//! intermittently could stop the ring for much longer than the failure timeout. So during a *stall*, a period without
//! delivery, an answer earns less. The member that causes the stall must be removed about one failure timeout after the
//! stall began, however often it answers meanwhile. A member that is not suspected gets as much time as corosync would
//! give it.
//!
//! The second decision settles a *conflict*: one member has rejected another, and only one of them can stay. A *margin*
//! is the time `Terms::margin`.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

use evensong_proto::ids::NodeId;

use crate::ring::terms::Terms;
use crate::time::{Instant, Span};

/// The length of a promise to a suspect. It spans several status requests, and fits into the 2 s by which
/// `docs/internals/CONTRACT.md` allows a removal to exceed the failure timeout.
const SHORT_PROMISE: Span = Span::from_millis(1150);
/// A member is no suspect until it has kept this node waiting for this long.
pub const SUSPECT_AFTER: Span = Span::from_millis(300);

/// How likely a member is to be the cause of the current stall.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Trust {
    /// Nothing points to this member.
    #[default]
    Clear,
    /// The member may be the cause, but it is answering again or is not the likeliest cause.
    Doubted,
    /// The member is the likeliest cause, and still misses requests.
    Failing,
}

/// What this node knows of a member during a stall.
#[derive(Clone, Copy, Debug, Default)]
pub struct Evidence {
    /// How long the member has kept this node waiting.
    pub waited: Span,
    /// The longest such time of any member.
    pub worst: Span,
    pub has_missed_lately: bool,
    /// Whether the member reports that it is itself waiting for another member.
    pub is_waiting: bool,
    /// Whether a member is already being removed, which explains the stall.
    pub is_explained: bool,
}

pub fn trust(evidence: Evidence) -> Trust {
    let Evidence { waited, worst, has_missed_lately, is_waiting, is_explained } = evidence;
    if worst < SUSPECT_AFTER {
        // No member has kept this node waiting for long. If this member is waiting for another one, the fault lies
        // between those two, and either can be the cause.
        return if is_waiting { Trust::Doubted } else { Trust::Clear };
    }

    let is_likeliest_cause = waited >= worst * 3 / 4;
    let is_possible_cause = waited >= worst / 2;
    if is_likeliest_cause && has_missed_lately && !is_explained {
        Trust::Failing
    } else if is_possible_cause {
        Trust::Doubted
    } else {
        Trust::Clear
    }
}

/// The times on which the promise for an answer depends.
#[derive(Clone, Copy, Debug)]
pub struct Answer {
    /// When this node sent the request that the member has answered.
    pub proof: Instant,
    /// When the answer arrived.
    pub now: Instant,
    pub stall_began: Instant,
    /// The expiry of the last promise that the member got while it was `Trust::Clear`.
    pub term: Instant,
    /// The extra time between two answers. A long path delays each answer, and a large ring sends its requests less
    /// often.
    pub delay: Span,
}

/// The expiry of the promise that a member gets for an answer.
pub fn promise_end(trust: Trust, answer: Answer, terms: Terms) -> Instant {
    let Answer { proof, now, stall_began, term, delay } = answer;
    let short = (SHORT_PROMISE + delay).min(terms.promise());
    match trust {
        // The two extra margins give a link that recovers at the last moment time to pass the token.
        Trust::Failing => (proof + short).min(term + terms.margin() * 2),
        Trust::Doubted => now + short,
        Trust::Clear => {
            // corosync waits for the token, and then gathers in rounds of `consensus`. A node that answers in one
            // round stays until the end of the next.
            let round = terms.round();
            let gather_began = stall_began + (terms.timeout - round);
            let rounds = proof.since(gather_began).0.div_ceil(round.0);
            let end = stall_began + terms.promise() + round * rounds;
            end.clamp(now + short, now + terms.promise())
        }
    }
}

/// The nodes whose measure is more than `factor` times the median, worst first. A delay that affects all nodes alike
/// singles out none. With a single node there is nothing to compare, so any delay counts.
pub fn outliers(mut measures: Vec<(Span, NodeId)>, factor: u64) -> Vec<NodeId> {
    measures.sort_unstable();
    let median = if measures.len() > 1 { measures[(measures.len() - 1) / 2].0 } else { Span::ZERO };
    let threshold = median * factor;

    let worst_first = measures.into_iter().rev();
    worst_first.take_while(|(measure, _)| *measure > threshold).map(|(_, node)| node).collect()
}

/// The evidence against one party of a conflict. Records compare by their fields, the most important first. The greater
/// record is the worse one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Record {
    pub is_guest: bool,
    pub is_silent: bool,
    /// Whether another member has rejected the party for stalls, and this node has seen those stalls too.
    pub is_convicted: bool,
    /// Whether the party waits for several members that all answer this node. It will soon have further conflicts.
    pub waits_for_many: bool,
    /// Whether the other members are a majority without the party.
    pub is_spare: bool,
    /// Whether they could be quorate together with the candidates that reach them, which a rescue would admit.
    pub is_replaceable: bool,
    /// Whether the party has missed many requests of this node, and one of them recently.
    pub is_faulty: bool,
    /// Its recently missed status requests; see `Responses::loss`.
    pub loss: u32,
    /// True if the party has not rejected any node for stalls. This counts against the party, because a faulty node is
    /// rarely the first to reject a peer: it spreads the stalls that it sees over the budgets of all its peers.
    pub is_no_accuser: bool,
    /// The stall time charged to the party, which is the level of its bucket in `budget`.
    pub stalled: Span,
    /// Whether the ring has not delivered since the party joined it.
    pub is_joining: bool,
    /// How much later than the oldest member the party joined, in units of the monitor's `SAME_AGE`. A newer member
    /// runs fewer resources, so removing it costs less.
    pub juniority: u64,
}

/// Pairs of members, of which the first has rejected the second.
pub type Conflicts = BTreeSet<(NodeId, NodeId)>;

/// The parties that lose at once, each with its opponent: nodes that are only being admitted (guests), and members that
/// this node also finds silent or stalling. With equal evidence, neither loses at once. A guest and a silent member are
/// equal, because the member's own timeout may be about to expire, and the ring may then need the guest. A conflict
/// with a stalling node arises because the members charge its stalls slightly differently, so that one of them rejects
/// it before the others do.
pub fn evident_losers(pairs: &Conflicts, records: &BTreeMap<NodeId, Record>) -> Vec<(NodeId, NodeId)> {
    // The two parts are compared in this order.
    let evidence = |node: NodeId| {
        let record = &records[&node];
        (record.is_guest || record.is_silent, record.is_convicted)
    };

    let mut losers = Vec::new();
    for &(accuser, accused) in pairs {
        match evidence(accused).cmp(&evidence(accuser)) {
            Ordering::Greater => losers.push((accused, accuser)),
            Ordering::Less => losers.push((accuser, accused)),
            Ordering::Equal => {}
        }
    }
    losers
}

/// How many margins to wait before the remaining conflicts are settled. If there are only two parties, the members may
/// disagree on the loser, so they decide in turn. The first member to decide reports its rejection in its status. That
/// gives the loser a second conflict, which makes the other members choose the same loser. A member that finds a party
/// faulty goes first, then the uninvolved member with the lowest id (`is_lowest`), then the rest. With more than two
/// parties, all members wait equally long.
pub fn margins_to_wait(records: &BTreeMap<NodeId, Record>, is_lowest: bool) -> u64 {
    if records.len() != 2 {
        return 2;
    }
    if records.values().any(|record| record.is_faulty) {
        1
    } else if is_lowest {
        2
    } else {
        5
    }
}

/// The nodes to reject so that no conflict remains, each with one of its opponents. The node with the most conflicts
/// goes first, then the one with the worst record, then the one with the highest id.
pub fn losers(pairs: &Conflicts, records: &BTreeMap<NodeId, Record>) -> Vec<(NodeId, NodeId)> {
    let mut opponents: BTreeMap<NodeId, BTreeSet<NodeId>> = BTreeMap::new();
    for &(one, other) in pairs {
        opponents.entry(one).or_default().insert(other);
        opponents.entry(other).or_default().insert(one);
    }

    let mut losers = Vec::new();
    loop {
        let worst = opponents.iter().max_by_key(|(node, others)| (others.len(), &records[*node], **node));
        let Some((&node, others)) = worst else { break };
        let Some(&opponent) = others.first() else { break };
        losers.push((node, opponent));

        opponents.remove(&node);
        for others in opponents.values_mut() {
            others.remove(&node);
        }
    }
    losers
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The losers of the conflicts in `pairs`, if only the node `lossy` has missed requests.
    fn loser_ids(pairs: &[(u32, u32)], lossy: u32, misses: u32) -> Vec<u32> {
        let pairs = pairs.iter().map(|(one, other)| (NodeId(*one), NodeId(*other))).collect();
        let record = |id| (NodeId(id), Record { loss: if id == lossy { misses } else { 0 }, ..Record::default() });
        losers(&pairs, &(1..=4).map(record).collect()).iter().map(|(node, _)| node.0).collect()
    }

    #[test]
    fn a_guest_loses_against_a_silent_member_that_it_has_rejected_but_not_at_once() {
        let host = NodeId(1);
        let guest = NodeId(2);
        let silent = Record { is_silent: true, ..Record::default() };
        let records = [(host, silent), (guest, Record { is_guest: true, ..Record::default() })].into();
        let pairs = [(guest, host)].into();
        assert_eq!((evident_losers(&pairs, &records), losers(&pairs, &records)), (vec![], vec![(guest, host)]));
    }

    #[test]
    fn conflicts_count_first_then_misses_then_the_id() {
        assert_eq!(loser_ids(&[(1, 2), (3, 1)], 3, 50), [1]);
        assert_eq!(loser_ids(&[(1, 2), (2, 1)], 1, 1), [1]);
        assert_eq!(loser_ids(&[(1, 2)], 1, 0), [2]);
        assert_eq!(loser_ids(&[(1, 2), (3, 4)], 0, 0), [4, 2]);
    }

    /// The expiry of the promise for an answer `ms` into a stall, with a timeout of 11 s and a full promise of 11.25 s.
    fn end(trust: Trust, ms: u64) -> u64 {
        let terms = Terms { timeout: Span::from_millis(11_000), stall_limit: Span::from_millis(11_000) };
        let stall_began = Instant(0);
        let delay = Span::ZERO;
        let now = stall_began + Span::from_millis(ms);
        let term = stall_began + terms.promise();
        promise_end(trust, Answer { proof: now, now, stall_began, term, delay }, terms).since(stall_began).as_millis()
    }

    /// Each answer earns `SHORT_PROMISE`, up to two margins of 200 ms beyond the last full promise.
    #[test]
    fn answers_extend_the_promise_to_a_failing_member_only_up_to_a_limit() {
        assert_eq!([1000, 10_000, 11_000, 30_000].map(|ms| end(Trust::Failing, ms)), [2150, 11_150, 11_650, 11_650]);
    }

    /// Of the 11 s, corosync waits 5 s for the token and 6 s for consensus. An answer after the first 5 s earns one
    /// more round of 6 s.
    #[test]
    fn a_clear_member_gets_the_rounds_of_corosync() {
        assert_eq!([1000, 5000, 6100, 11_000].map(|ms| end(Trust::Clear, ms)), [11_250, 11_250, 17_250, 17_250]);
    }

    #[test]
    fn only_the_likeliest_cause_is_failing() {
        let of = |waited, is_explained| {
            let waited = Span::from_millis(waited);
            let worst = Span::from_millis(4000);
            trust(Evidence { waited, worst, has_missed_lately: true, is_waiting: true, is_explained })
        };
        assert_eq!([4000, 2500, 1000].map(|ms| of(ms, false)), [Trust::Failing, Trust::Doubted, Trust::Clear]);
        assert_eq!(of(4000, true), Trust::Doubted);
        assert_eq!(trust(Evidence { is_waiting: true, ..Evidence::default() }), Trust::Doubted);
    }

    #[test]
    fn a_shared_outage_has_no_outlier() {
        let of = |times: [u64; 2]| outliers(vec![(Span(times[0]), NodeId(2)), (Span(times[1]), NodeId(3))], 2);
        assert_eq!([[0, 5], [5, 6], [0, 0]].map(of), [vec![NodeId(3)], vec![], vec![]]);
    }
}
