//! Checks that each ring has only one token. Each value of the token's hop counter (`token_seq`) must have one sender,
//! one receiver and one content, so a retransmitted token must be identical.

use evensong_core::seq::Seq;
use evensong_core::wire::token::Token;
use evensong_proto::cursor::Order;
use evensong_proto::ids::NodeId;

use super::{wrong, Checked, Property};
use crate::trace::hash;

/// The number of rings that are tracked at a time.
const RINGS: usize = 64;
/// The offset of the message sequence number in a token.
const SEQ: usize = 13;
/// The offset of the hop counter.
const HOPS: usize = 17;
/// The offset of the ring id.
const RING: usize = 29;
/// The frame type of a token.
const TOKEN: u8 = 0;

/// Whether a frame is a token that may travel ahead of its visit's frames.
pub fn overlaps(frame: &[u8]) -> bool {
    frame.get(3) == Some(&TOKEN) && Token::decode(frame, Order::NATIVE).is_ok_and(|token| token.overlaps)
}

#[derive(Clone, Copy, Debug)]
struct Hop {
    number: u32,
    from: NodeId,
    to: NodeId,
    /// A hash of the token's bytes.
    frame: u64,
}

#[derive(Debug)]
struct TokenPath {
    id: [u8; 12],
    /// Whether all hops since the first were recorded. If not, the order of hops is not checked, because a token with
    /// an old hop counter may be the retransmission of a hop that was not recorded.
    is_complete: bool,
    /// The last hops, oldest first.
    hops: std::collections::VecDeque<Hop>,
}

/// The tokens of the most recent rings.
#[derive(Debug)]
pub struct Tokens {
    rings: Vec<TokenPath>,
    /// How many hops are kept for each ring.
    keep: usize,
    /// Whether `forget` has been called. From then on, the recording of a ring may begin after its first hop.
    forgot: bool,
    /// The hop counter's first value on every ring.
    first: u32,
    /// The message sequence number in the latest token.
    seq: u32,
    /// How often `seq` has changed.
    pub(super) moved: u64,
}

impl Tokens {
    /// Creates the checker for a cluster of this many nodes.
    pub fn new(nodes: usize) -> Tokens {
        Tokens { rings: Vec::new(), keep: 4 * nodes + 16, forgot: false, first: 0, seq: 0, moved: 0 }
    }

    /// Sets the first value of every ring's sequence number and hop counter.
    pub fn number_from(&mut self, start: Seq) {
        (self.first, self.seq) = (start.0, start.0);
    }

    /// Discards the recorded hops, because a host has lost its ring sequence number and ring ids may be reused.
    pub fn forget(&mut self) {
        for ring in &mut self.rings {
            ring.hops.clear();
            ring.is_complete = false;
        }
        self.forgot = true;
    }

    /// Checks a frame that a node sends, if it is a token.
    pub fn on_frame(&mut self, from: NodeId, to: NodeId, frame: &[u8]) -> Checked {
        if frame.get(3) != Some(&TOKEN) || frame.len() < RING + 12 {
            return Ok(());
        }
        let field = |at: usize| [frame[at], frame[at + 1], frame[at + 2], frame[at + 3]];
        let number = u32::from_ne_bytes(field(HOPS));
        if self.seq != u32::from_ne_bytes(field(SEQ)) {
            self.seq = u32::from_ne_bytes(field(SEQ));
            self.moved += 1;
        }
        let hop = Hop { number, from, to, frame: hash(frame) };
        let mut id = [0; 12];
        id.copy_from_slice(&frame[RING..RING + 12]);
        let at = self.rings.iter().rposition(|ring| ring.id == id);
        let Some(at) = at else {
            if self.rings.len() == RINGS {
                self.rings.remove(0);
            }
            self.rings.push(TokenPath { id, is_complete: !self.forgot || number == self.first, hops: [hop].into() });
            return Ok(());
        };
        let TokenPath { hops, is_complete, .. } = &mut self.rings[at];
        if let Some(same) = hops.iter().rev().find(|other| other.number == number) {
            if (same.from, same.to, same.frame) != (hop.from, hop.to, hop.frame) {
                return wrong(
                    Property::OneToken,
                    format!(
                        "two different tokens have token_seq {number}: from node {} to {}, and from node {} to {}",
                        same.from.0, same.to.0, from.0, to.0
                    ),
                );
            }
            return Ok(());
        }
        let last = hops.back().map_or(number, |hop| hop.number);
        if *is_complete && number.wrapping_sub(last) > 1 << 31 {
            let text = format!("node {} sent a token with the old token_seq {number} after token_seq {last}", from.0);
            return wrong(Property::OneToken, text);
        }
        hops.push_back(hop);
        if hops.len() > self.keep {
            hops.pop_front();
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn token(hops: u32, aru: u8) -> Vec<u8> {
        let mut frame = vec![0; 57];
        frame[HOPS..HOPS + 4].copy_from_slice(&hops.to_ne_bytes());
        frame[21] = aru;
        frame[RING] = 1;
        frame
    }

    #[test]
    fn a_retransmitted_token_passes_and_a_different_one_fails() {
        let mut tokens = Tokens::new(3);
        let mut send = |from: u32, to: u32, frame: &[u8]| tokens.on_frame(NodeId(from), NodeId(to), frame).is_ok();
        assert!(send(1, 2, &token(u32::MAX, 0)));
        assert!(send(2, 3, &token(0, 0)));
        assert!(send(1, 2, &token(u32::MAX, 0)), "a retransmission must pass");
        assert!(send(3, 1, &token(1, 0)));
        assert!(!send(3, 1, &token(1, 9)), "the same hop with other content must fail");
        assert!(!send(2, 3, &token(1, 0)), "the same hop from another node must fail");
        assert!(!send(1, 2, &token(u32::MAX - 7, 0)), "an old hop counter must fail");
    }

    #[test]
    fn forgotten_hops_may_be_retransmitted() {
        let mut tokens = Tokens::new(3);
        for hop in 0..3 {
            assert!(tokens.on_frame(NodeId(hop + 1), NodeId(hop + 2), &token(hop, 0)).is_ok());
        }
        tokens.forget();
        for hop in [0, 2, 1] {
            assert!(tokens.on_frame(NodeId(hop + 1), NodeId(hop + 2), &token(hop, 0)).is_ok());
        }
    }

    #[test]
    fn hop_order_is_not_checked_for_a_ring_first_seen_after_its_start() {
        let mut tokens = Tokens::new(3);
        tokens.forget();
        assert!(tokens.on_frame(NodeId(5), NodeId(1), &token(265, 0)).is_ok());
        assert!(tokens.on_frame(NodeId(1), NodeId(5), &token(264, 0)).is_ok(), "a retransmission must pass");
        assert!(tokens.on_frame(NodeId(1), NodeId(5), &token(267, 0)).is_ok());
        assert!(tokens.on_frame(NodeId(1), NodeId(5), &token(266, 0)).is_ok());
        assert!(tokens.on_frame(NodeId(5), NodeId(1), &token(266, 0)).is_err());
    }
}
