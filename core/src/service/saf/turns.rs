//! Lets the nodes take turns with large SA Forum records.
//!
//! Every participant collects every record until it is complete. If all nodes sent a largest one at once, their sum
//! would exhaust the memory of all participants together. So a node sends only the *head* of a large record at once.
//! The head has the record's length, and the ring's order of the heads forms a queue that all nodes see alike. A node
//! sends the rest when its record and those ahead of it fit into a budget.
//!
//! This changes only when a node sends, and not what. Releases up to 0.4.0 do not wait, but their records count.

use evensong_proto::ids::NodeId;

use super::memory::Share;

/// The bytes of all participants' heads together, before scaling by the [`Share`]. In a small cluster, a head is so
/// large that the ring delivers its start before its end is sent, and a single sender never waits.
const HEADS_MAX: usize = 64 << 20;
/// The total length of the records that may be sent beyond their heads, before scaling by the [`Share`].
const BUDGET: usize = 256 << 20;

/// The incomplete records on one ring.
#[derive(Debug, Default)]
pub struct Turns {
    /// The sender and the full length of each, in the order in which the ring has delivered their starts.
    incomplete: Vec<(NodeId, usize)>,
    /// The bytes that this node has sent and the ring has not delivered yet.
    in_flight: usize,
}

impl Turns {
    /// This node has sent `bytes` of its stream.
    pub fn on_sent(&mut self, bytes: usize) {
        self.in_flight += bytes;
    }

    /// The ring has delivered `bytes` of this node's stream.
    pub fn on_returned(&mut self, bytes: usize) {
        self.in_flight = self.in_flight.saturating_sub(bytes);
    }

    /// A record of `node` has ended.
    pub fn on_end(&mut self, node: NodeId) {
        self.incomplete.retain(|(sender, _)| *sender != node);
    }

    /// The ring has delivered a part of a record of `node` that has `length` bytes in all.
    pub fn on_part(&mut self, node: NodeId, length: usize) {
        if self.incomplete.iter().all(|(sender, _)| *sender != node) {
            self.incomplete.push((node, length));
        }
    }

    /// Whether this node, `me`, may continue a record of which it has `sent` that many bytes.
    pub fn allows(&self, me: NodeId, sent: usize, share: Share, participants: usize) -> bool {
        if sent <= share.of(HEADS_MAX) / participants.max(1) {
            return true;
        }
        // Until the ring has delivered the record's start, this node's place in the queue belongs to an earlier record.
        let place = self.incomplete.iter().position(|(sender, _)| *sender == me).filter(|_| sent > self.in_flight);
        let total = |place: usize| self.incomplete[..=place].iter().map(|(_, length)| *length as u64).sum::<u64>();
        // The oldest record always continues, so that the queue moves whatever the budget is.
        place.is_some_and(|place| place == 0 || total(place) <= share.of(BUDGET) as u64)
    }
}

#[cfg(test)]
mod tests {
    use evensong_proto::saf::REQUEST_MAX;

    use super::*;

    const MESSAGE: usize = 64 << 10;

    /// All nodes send a largest record at once. Returns the most bytes of incomplete records at any time.
    fn peak(nodes: usize) -> usize {
        let (mut turns, mut sent, mut peak) = (Turns::default(), vec![0; nodes], 0);
        while sent.iter().any(|sent| *sent < REQUEST_MAX) {
            let before = sent.clone();
            for (node, sent) in (1..).map(NodeId).zip(&mut sent).filter(|(_, sent)| **sent < REQUEST_MAX) {
                if turns.allows(node, *sent, Share::default(), nodes) {
                    *sent += MESSAGE;
                    turns.on_part(node, REQUEST_MAX);
                }
                if *sent >= REQUEST_MAX {
                    turns.on_end(node);
                }
            }
            assert_ne!(sent, before, "some node must always be allowed to send");
            peak = peak.max(sent.iter().filter(|sent| **sent < REQUEST_MAX).sum());
        }
        peak
    }

    #[test]
    fn the_memory_for_largest_records_does_not_grow_with_the_cluster() {
        for nodes in [2, 27, 64] {
            assert!(peak(nodes) <= BUDGET + HEADS_MAX + nodes * MESSAGE, "{nodes} nodes");
        }
    }

    #[test]
    fn a_record_does_not_inherit_the_place_of_its_predecessor() {
        let (mut turns, me, sent) = (Turns::default(), NodeId(1), HEADS_MAX);
        turns.on_part(me, REQUEST_MAX);
        turns.on_sent(MESSAGE + sent);
        assert!(!turns.allows(me, sent, Share::default(), 2));
        turns.on_returned(2 * MESSAGE);
        turns.on_end(me);
        turns.on_part(me, REQUEST_MAX);
        assert!(turns.allows(me, sent, Share::default(), 2));
    }
}
