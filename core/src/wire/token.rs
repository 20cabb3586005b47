//! The regular token (type 0). Offsets are from the start of the frame.
//!
//! | offset | width | field |
//! |---|---|---|
//! | 0 | 13 | header; its node is the sender of this hop |
//! | 13 | 4 | seq: the highest sequence number assigned to a multicast |
//! | 17 | 4 | token seq: the number of hops on this ring |
//! | 21 | 4 | aru |
//! | 25 | 4 | aru address: the node that lowered the aru, or 0 |
//! | 29 | 12 | ring id |
//! | 41 | 4 | backlog: frames queued at all members |
//! | 45 | 4 | fcc: frames sent in the last rotation |
//! | 49 | 4 | retransmit flag, used in recovery |
//! | 53 | 4 | number of retransmit requests, at most 30 |
//! | 57 | 16 each | requests: ring id, seq |
//!
//! If all members support it, evensong appends these extensions, in 32-bit words:
//!
//! - Where the token waits, in three words: the tag 0x45564831, the [`Token::holder`], and the [`Token::rested`] time.
//! - Congestion feedback, in four words: the tag 0x45564c31; the `node` of a [`Limit`] (0: no limit); its `bytes`; and
//!   a node with a light sender (0: none). A light sender is a client that sends little and needs low latency.
//! - An optional word of flags: 0x1 is set while frames are relayed from member to member, 0x2 if the next word is
//!   present, and 0x4 while visits [overlap](Token::overlaps).
//! - The [`Token::withholder`]. With fast membership, forwarding the token is a promise not to remove any member for a
//!   while, and this word names a member that has not made that promise. Such a token also has 1 in the header's
//!   `encapsulated` field, so that a receiver rejects it if this word is cut off, and does not take it for a promise.
//!
//! Other bytes after the requests are ignored, as in corosync. A frame above 1500 bytes is rejected, as in corosync's
//! later versions.

use evensong_proto::cursor::{DecodeError, Fault, Order, Reader, Writer};
use evensong_proto::ids::{NodeId, RingId};

use super::frame::{read_ring, write_ring, FrameHeader, FrameType, HEADER, RING_ID};
use crate::seq::Seq;

/// Most retransmit requests that a token carries.
pub const RTR_MAX: usize = 30;
/// Size of a token without requests.
pub const TOKEN: usize = 57;
/// Size of one request.
pub const RTR_ENTRY: usize = RING_ID + 4;
/// The longest frame that is accepted as a token.
pub const TOKEN_FRAME_MAX: usize = 1500;
const _: () = assert!(HEADER + RING_ID + 8 * 4 == TOKEN && TOKEN + RTR_MAX * RTR_ENTRY <= TOKEN_FRAME_MAX);

const WAIT_TAG: u32 = 0x4556_4831;
const FEEDBACK_TAG: u32 = 0x4556_4c31;
const RELAY: u32 = 1;
const WITHHELD: u32 = 2;
const OVERLAP: u32 = 4;

/// The window limit that a member requests because a network queue on the path to it overflows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limit {
    /// The member; only it raises the limit again.
    pub node: NodeId,
    /// Bytes per rotation.
    pub bytes: u32,
}

/// Reads the extensions into `token`. Returns `None` where they end early.
fn read_extensions(reader: &mut Reader<'_>, token: &mut Token) -> Option<()> {
    let mut field = || reader.u32("extension").ok();
    let mut tag = field()?;
    if tag == WAIT_TAG {
        (token.holder, token.rested) = (NodeId(field()?), field()?);
        tag = field()?;
    }
    (tag == FEEDBACK_TAG).then_some(())?;
    let (limit, light) = (Limit { node: NodeId(field()?), bytes: field()? }, NodeId(field()?));
    (token.limit, token.light) = ((limit.node != NodeId(0)).then_some(limit), light);
    let flags = field().filter(|flags| *flags <= RELAY | WITHHELD | OVERLAP)?;
    (token.relay, token.overlaps) = (flags & RELAY != 0, flags & OVERLAP != 0);
    token.withholder = NodeId(field().filter(|_| flags & WITHHELD != 0)?);
    Some(())
}

/// The regular token. Only the node that holds it may send new multicasts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Token {
    /// The highest sequence number assigned to a multicast frame of the ring.
    pub seq: Seq,
    /// Hops so far.
    pub token_seq: Seq,
    /// "All received up to": no member has reported in this rotation that it lacks a frame up to this number.
    pub aru: Seq,
    /// The member that lowered `aru`, or 0.
    pub aru_addr: NodeId,
    /// The ring.
    pub ring: RingId,
    /// The total of frames that are queued at the members.
    pub backlog: u32,
    /// Frames sent in the last rotation.
    pub fcc: u32,
    /// In recovery, not 0 while a member has old-ring frames left to retransmit.
    pub retrans: u32,
    /// The retransmit requests, which name frames that members lack; at most [`RTR_MAX`].
    pub rtr: Vec<(RingId, Seq)>,
    /// Extension: the lowest window limit of any member. corosync never receives this field or the following ones.
    pub limit: Option<Limit>,
    /// Extension: a member with a light sender, which asks for short rotations; 0 for none.
    pub light: NodeId,
    /// Extension: whether large batches of frames are relayed from member to member.
    pub relay: bool,
    /// Extension: whether each member forwards the token ahead of its new frames.
    pub overlaps: bool,
    /// Extension: the last member that made no promise when it last had the token; 0 if all members made one.
    pub withholder: NodeId,
    /// Extension: the member that holds the token while the ring is idle; 0 for the representative.
    pub holder: NodeId,
    /// Extension: the microseconds for which the token has rested at any member since the ring was last quiet. The
    /// count wraps around.
    pub rested: u32,
}

impl Token {
    /// The token that the representative creates for a new ring. Its first multicast gets the number after `start`.
    pub fn first(ring: RingId, start: Seq) -> Token {
        Token {
            seq: start,
            token_seq: start,
            aru: start.previous(),
            aru_addr: ring.rep,
            ring,
            backlog: 0,
            fcc: 0,
            retrans: 0,
            rtr: Vec::new(),
            limit: None,
            light: NodeId(0),
            relay: false,
            overlaps: false,
            withholder: NodeId(0),
            holder: NodeId(0),
            rested: 0,
        }
    }

    /// Appends the frame of this hop.
    pub fn encode(&self, from: NodeId, target: NodeId, order: Order, out: &mut Vec<u8>) {
        debug_assert!(self.rtr.len() <= RTR_MAX);
        out.reserve(TOKEN + RTR_ENTRY * self.rtr.len());
        let is_withheld = self.withholder != NodeId(0);
        FrameHeader { order, kind: FrameType::Token, encapsulated: is_withheld.into(), node: from, target }.encode(out);
        let mut writer = Writer::new(out, order);
        writer.u32(self.seq.0);
        writer.u32(self.token_seq.0);
        writer.u32(self.aru.0);
        writer.u32(self.aru_addr.0);
        write_ring(&mut writer, self.ring);
        writer.u32(self.backlog);
        writer.u32(self.fcc);
        writer.u32(self.retrans);
        writer.count(self.rtr.len());
        for (ring, seq) in &self.rtr {
            write_ring(&mut writer, *ring);
            writer.u32(seq.0);
        }
        if self.holder != NodeId(0) || self.rested != 0 {
            writer.u32(WAIT_TAG);
            writer.u32(self.holder.0);
            writer.u32(self.rested);
        }
        let flags =
            u32::from(self.relay) * RELAY + u32::from(is_withheld) * WITHHELD + u32::from(self.overlaps) * OVERLAP;
        if self.limit.is_some() || self.light != NodeId(0) || flags != 0 {
            let limit = self.limit.unwrap_or(Limit { node: NodeId(0), bytes: 0 });
            writer.u32(FEEDBACK_TAG);
            writer.u32(limit.node.0);
            writer.u32(limit.bytes);
            writer.u32(self.light.0);
        }
        if flags != 0 {
            writer.u32(flags);
        }
        if is_withheld {
            writer.u32(self.withholder.0);
        }
    }

    /// Reads a whole frame, in the byte order that its common header shows.
    pub fn decode(bytes: &[u8], order: Order) -> Result<Token, DecodeError> {
        if bytes.len() > TOKEN_FRAME_MAX {
            return Err(DecodeError { field: "token", offset: 0, fault: Fault::TooMany });
        }
        let mut reader = Reader::new(bytes, order);
        reader.skip(HEADER, "header")?;
        let seq = Seq(reader.u32("seq")?);
        let token_seq = Seq(reader.u32("token_seq")?);
        let aru = Seq(reader.u32("aru")?);
        let aru_addr = NodeId(reader.u32("aru_addr")?);
        let ring = read_ring(&mut reader)?;
        let backlog = reader.u32("backlog")?;
        let fcc = reader.u32("fcc")?;
        let retrans = reader.u32("retrans_flg")?;
        let count = reader.count(RTR_ENTRY, RTR_MAX, "rtr_list_entries")?;
        let mut rtr = Vec::with_capacity(count);
        for _ in 0..count {
            rtr.push((read_ring(&mut reader)?, Seq(reader.u32("rtr_list.seq")?)));
        }
        let mut token = Token { token_seq, aru, aru_addr, backlog, fcc, retrans, rtr, ..Token::first(ring, seq) };
        // All extensions are optional.
        let _ = read_extensions(&mut reader, &mut token);
        if token.withholder == NodeId(0) && FrameHeader::decode(bytes).is_ok_and(|header| header.encapsulated == 1) {
            return Err(reader.error("withholder", Fault::Short));
        }
        Ok(token)
    }
}
