//! Describes Totem frames in one line each, for the flight recorder and the trace.

use evensong_core::wire::commit::CommitToken;
use evensong_core::wire::frame::{decode_hold_cancel, decode_merge_detect, FrameHeader, FrameType};
use evensong_core::wire::join::Join;
use evensong_core::wire::token;
use evensong_proto::ids::{NodeId, RingId};

use super::{Direction, Traffic};

/// The fields of a token that the flight recorder keeps.
#[derive(Clone, Copy, Debug)]
pub struct Token {
    from: NodeId,
    ring: RingId,
    /// The `token_seq`, which grows with each hop.
    hop: u32,
    seq: u32,
    aru: u32,
    /// The number of retransmit requests.
    missing: u32,
}

impl Token {
    /// Decodes a token; `None` if the frame is invalid.
    pub fn read(frame: &[u8]) -> Option<Token> {
        let header = FrameHeader::decode(frame).ok()?;
        let token = token::Token::decode(frame, header.order).ok()?;
        Some(Token {
            from: header.node,
            ring: token.ring,
            hop: token.token_seq.0,
            seq: token.seq.0,
            aru: token.aru.0,
            missing: token.rtr.len() as u32,
        })
    }

    /// Describes the token.
    pub fn describe(&self, way: Direction) -> String {
        let Token { ring, hop, seq, aru, missing, .. } = self;
        let peer = peer(way, self.from);
        format!("token {peer}: {hop} on ring {}, seq {seq}, aru {aru}, {missing} retransmit requests", name(*ring))
    }

    /// Describes the token, and the data messages since the previous token.
    pub fn text(&self, way: Direction, traffic: Traffic) -> String {
        let Traffic { frames, bytes } = traffic;
        format!("{}, after {frames} messages of {bytes} bytes", self.describe(way))
    }
}

pub fn peer(way: Direction, from: NodeId) -> String {
    match way {
        Direction::In => format!("from {}", from.0),
        Direction::Out(NodeId(0)) => "to all".to_owned(),
        Direction::Out(node) => format!("to {}", node.0),
    }
}

pub fn name(ring: RingId) -> String {
    format!("{:x}.{:x}", ring.rep.0, ring.seq)
}

pub fn list(nodes: &[NodeId]) -> String {
    nodes.iter().map(|node| node.0.to_string()).collect::<Vec<_>>().join(" ")
}

/// Describes a frame that is neither a regular token nor a data message.
pub fn describe(way: Direction, frame: &[u8]) -> String {
    let damaged = || format!("invalid frame of {} bytes", frame.len());
    let Ok(header) = FrameHeader::decode(frame) else { return damaged() };
    let peer = peer(way, header.node);
    let text = match header.kind {
        FrameType::Join => Join::decode(frame, header.order).map(|join| {
            let word = if join.leaves { "leave" } else { "join" };
            let (from, ring) = (join.from.0, join.ring_seq);
            let way = if way == Direction::In { format!("from {from}") } else { peer.clone() };
            format!("{word} {way}: ring {ring}, processors [{}], failed [{}]", list(&join.proc), list(&join.failed))
        }),
        FrameType::CommitToken => CommitToken::decode(frame, header.order).map(|commit| {
            let (ring, members) = (name(commit.ring), list(&commit.addrs));
            format!("commit token {peer}: {} on ring {ring}, members [{members}]", commit.token_seq.0)
        }),
        FrameType::MergeDetect => decode_merge_detect(frame, header.order)
            .map(|(_, ring)| format!("merge detect {peer}: ring {}", name(ring))),
        FrameType::HoldCancel => {
            decode_hold_cancel(frame, header.order).map(|ring| format!("hold cancel {peer}: ring {}", name(ring)))
        }
        FrameType::Token | FrameType::Mcast => return damaged(),
    };
    text.unwrap_or_else(|error| format!("invalid frame {peer}: {error}"))
}
