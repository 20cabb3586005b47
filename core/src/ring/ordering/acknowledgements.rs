//! Lets a safe message be delivered in one round trip, instead of after two rotations of the token.
//!
//! A safe frame may be delivered once all members are known to have it and all earlier frames. The sender asks for that
//! knowledge by a mark in its last safe frame. Each member answers as soon as it has no gap up to there, and the sender
//! passes the result on:
//!
//! ```text
//! time       sender                             other members
//! 0          sends frame 7, marked    ---->
//! d                                   <----     "I have the frames up to 7"
//! 2 d        delivers frame 7         ---->     "all have the frames up to 7"
//! 3 d                                           deliver frame 7
//! ```
//!
//! Members could answer each other instead, which would save the last step. But the packets would then grow with the
//! square of the ring's size, whereas here they are twice those of one frame. Answers are cumulative, so a visit needs
//! only one mark. A sender sets none if its frames are relayed, because it is then limited by bandwidth. Nor does it if
//! several others have asked in the same rotation, since the answers to the next mark cover its frames too.
//!
//! Nothing is retransmitted. If an acknowledgement is lost, the next one covers it, or else the token does, as on any
//! other ring. Only the token frees frames and decides whether it may be held. Recovery needs no rule either, because
//! it already delivers in the old ring whatever any member could deliver there.

use std::collections::{BTreeMap, BTreeSet};

use evensong_proto::ids::NodeId;

use crate::seq::Seq;

/// The most members that ask in one rotation. This keeps a rotation's acknowledgements linear in the ring's size.
const ASKERS_MAX: usize = 4;

/// The acknowledgements of the installed ring that this node owes and awaits.
#[derive(Debug, Default)]
pub struct Acknowledgements {
    /// The newest marked frame of each member that this node has not answered yet.
    owed: BTreeMap<NodeId, Seq>,
    /// The other members that have asked since this node's last visit.
    askers: BTreeSet<NodeId>,
    /// Whether so many asked before that visit that this node must not.
    is_crowded: bool,
    /// This node's newest marked frame, until all members are known to have it.
    awaited: Option<Seq>,
    /// The highest answer of each member, if it goes beyond the frames that all members are known to have.
    answers: BTreeMap<NodeId, Seq>,
}

impl Acknowledgements {
    /// Another member's marked frame has arrived.
    pub fn on_request(&mut self, from: NodeId, seq: Seq) {
        let owed = self.owed.entry(from).or_insert(seq);
        *owed = owed.later(seq);
        self.askers.insert(from);
    }

    /// The token has arrived. All members are `known` to have the frames up to some number.
    #[inline]
    pub fn on_visit(&mut self, known: Seq) {
        self.is_crowded = self.askers.len() >= ASKERS_MAX;
        self.askers.clear();
        self.forget_up_to(known);
    }

    pub fn may_ask(&self) -> bool {
        !self.is_crowded
    }

    #[inline]
    pub fn owes_any(&self) -> bool {
        !self.owed.is_empty()
    }

    /// Passes each request that can be answered to `answer`. This node has all frames up to `aru`.
    pub fn answer(&mut self, aru: Seq, mut answer: impl FnMut(NodeId, Seq)) {
        self.owed.retain(|&to, &mut seq| {
            let has_frames = seq.is_up_to(aru);
            if has_frames {
                answer(to, seq);
            }
            !has_frames
        });
    }

    /// This node has sent a marked frame.
    pub fn on_asked(&mut self, seq: Seq) {
        self.awaited = Some(seq);
    }

    pub fn awaited(&self) -> Option<Seq> {
        self.awaited
    }

    /// Records an answer. All members are `known` to have the frames up to some number already. Returns the higher
    /// number that follows if this many `peers` have answered.
    pub fn on_answer(&mut self, from: NodeId, seq: Seq, known: Seq, peers: usize) -> Option<Seq> {
        let is_expected = known.is_before(seq) && seq.is_up_to(self.awaited?);
        if !is_expected {
            return None;
        }
        let answer = self.answers.entry(from).or_insert(seq);
        *answer = answer.later(seq);
        if self.answers.len() < peers {
            return None;
        }
        self.answers.values().copied().reduce(Seq::earlier)
    }

    /// Drops what all members are `known` to have. An old number would look like a new one after a wrap.
    #[inline]
    pub fn forget_up_to(&mut self, known: Seq) {
        let Some(awaited) = self.awaited else { return };
        if awaited.is_up_to(known) {
            self.awaited = None;
        }
        self.answers.retain(|_, seq| known.is_before(*seq));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lowest_answer_counts_once_every_peer_has_answered() {
        for start in [Seq(0), Seq(u32::MAX - 5)] {
            let mut acknowledgements = Acknowledgements::default();
            acknowledgements.on_asked(start.plus(9));
            // The second and third answers are a duplicate and a late one. The fourth is for a frame that was not sent.
            let answers = [(2, 9), (2, 9), (2, 4), (3, 10), (3, 4), (3, 9)];
            let results =
                answers.map(|(node, seq)| acknowledgements.on_answer(NodeId(node), start.plus(seq), start, 2));
            assert_eq!(results, [None, None, None, None, Some(start.plus(4)), Some(start.plus(9))]);
            assert_eq!(acknowledgements.on_answer(NodeId(3), start.plus(9), start.plus(9), 2), None);
        }
    }

    #[test]
    fn a_request_is_answered_once_and_only_without_a_gap() {
        let mut acknowledgements = Acknowledgements::default();
        acknowledgements.on_request(NodeId(1), Seq(7));
        acknowledgements.on_request(NodeId(1), Seq(5));
        let answered = [6, 7, 8].map(|aru| {
            let mut answers = Vec::new();
            acknowledgements.answer(Seq(aru), |to, seq| answers.push((to.0, seq.0)));
            answers
        });
        assert_eq!(answered, [vec![], vec![(1, 7)], vec![]]);
    }
}
