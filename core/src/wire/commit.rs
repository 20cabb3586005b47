//! The commit token (type 4), offsets from the start of the frame.
//!
//! | offset | width | field |
//! |---|---|---|
//! | 0 | 13 | header; its node is the sender of this hop |
//! | 13 | 4 | token seq: the number of hops |
//! | 17 | 12 | id of the new ring |
//! | 29 | 4 | retransmit flag, not used |
//! | 33 | 4 | number of members that have had their turn to fill in an entry |
//! | 37 | 4 | number n of members, 1 to 384 |
//! | 41 | 4n | the members, ascending |
//! | 41+4n | 24n | their entries: previous ring id 12, aru 4, high delivered 4, received flag 4 |
//! | 41+28n | 17+4n | optional [`LeaseOffer`]: `evl3`, three durations in ms, a flag byte, the incarnations |
//!
//! The offer is an evensong extension that negotiates fast membership (see `ring::membership`). The decoder ignores
//! unknown bytes after the entries, but a truncated offer is an error: a member that ignored it would wrongly fall back
//! to corosync's rules.
//!
//! The compact token is another extension. It has 1 in the header's `encapsulated` field, or 2 if it has an offer. In
//! place of the members and their entries, it has:
//!
//! | width | field |
//! |---|---|
//! | 2 | number s of distinct entries that are not empty |
//! | 24s | these entries |
//! | 8 each | ranges of consecutive ids that share an entry: first id u32, count u16, entry number u16 (0: empty) |
//!
//! An entry whose previous ring has the representative 0 is not filled in yet. Like corosync, the decoder does not
//! convert the byte order of such an entry.

use std::ops::RangeInclusive;

use evensong_proto::cursor::{DecodeError, Fault, Order, Reader, Writer};
use evensong_proto::ids::{NodeId, RingId, NODES_MAX};

use super::frame::{read_nodes, read_ring, write_nodes, write_ring, FrameHeader, FrameType, HEADER, RING_ID};
use super::status::Incarnation;
use crate::seq::Seq;

/// The range of a ring's failure timeout, and so of `evensong.failure_timeout_ms`.
pub const FAILURE_TIMEOUT_MS: RangeInclusive<u32> = 500..=3_600_000;
const COMPACT: u8 = 1;
const COMPACT_WITH_OFFER: u8 = 2;
const LEASE_MAGIC: [u8; 4] = *b"evl3";

/// Size of a commit token without members.
pub const COMMIT: usize = 41;
/// Size of an entry.
pub const COMMIT_ENTRY: usize = RING_ID + 3 * 4;
const _: () = assert!(HEADER + RING_ID + 4 * 4 == COMMIT);

/// A commit token: the id and members of a new ring, and each member's state on its previous ring.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommitToken {
    /// Hops so far.
    pub token_seq: Seq,
    /// The new ring.
    pub ring: RingId,
    /// Not used.
    pub retrans: u32,
    /// How many members have had their turn to fill in an entry.
    pub memb_index: u32,
    /// Members, 1 to [`NODES_MAX`] of them.
    pub addrs: Vec<NodeId>,
    /// One entry for each member. In a compact token, members from the same previous ring share a summary of their
    /// states, and a member that is the only one from its previous ring leaves its entry empty.
    pub entries: Vec<CommitEntry>,
    /// The offer of fast membership. It is present while every member that has forwarded the token uses fast
    /// membership.
    pub lease: Option<LeaseOffer>,
    /// Whether the token uses the compact encoding, which only members with fast membership can read.
    pub compact: bool,
}

/// The proposal to run a ring with fast membership. Each of its durations is the highest among the members that have
/// forwarded the token.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LeaseOffer {
    /// The failure timeout.
    pub timeout_ms: u32,
    /// How long a single member may stop the ring from delivering.
    pub stall_limit_ms: u32,
    /// How long the ring must withhold quorum, because a member, or an earlier run of its daemon, has promised an
    /// absent node that it will not be quorate without that node.
    pub owed_ms: u32,
    /// Whether the new ring includes all members of a quorate ring, so that no absent node can be quorate.
    pub extends_quorum: bool,
    /// For each member, the random number that identifies this run of its daemon.
    pub incarnations: Vec<Incarnation>,
}

impl LeaseOffer {
    fn size(members: usize) -> usize {
        LEASE_MAGIC.len() + 3 * 4 + 1 + 4 * members
    }

    /// Whether the `rest` of a frame is only the beginning of an offer.
    fn is_truncated(rest: &[u8], members: usize) -> bool {
        (1..LeaseOffer::size(members)).contains(&rest.len()) && rest.iter().zip(&LEASE_MAGIC).all(|(a, b)| a == b)
    }

    fn decode(mut reader: Reader<'_>, members: usize) -> Option<LeaseOffer> {
        reader.array("lease magic").ok().filter(|magic| *magic == LEASE_MAGIC)?;
        let timeout_ms = reader.u32("timeout").ok().filter(|ms| FAILURE_TIMEOUT_MS.contains(ms))?;
        let stall_limit_ms = reader.u32("stall limit").ok().filter(|ms| *ms >= timeout_ms)?;
        let owed_ms = reader.u32("owed time").ok()?;
        let extends_quorum = reader.u8("extends quorum").ok()? != 0;
        let incarnations =
            (0..members).map(|_| reader.u32("incarnation").ok().map(Incarnation)).collect::<Option<_>>()?;
        Some(LeaseOffer { timeout_ms, stall_limit_ms, owed_ms, extends_quorum, incarnations })
    }
}

/// A member's state on its previous ring.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CommitEntry {
    /// The previous ring.
    pub ring: RingId,
    /// The member has all frames of that ring up to here.
    pub aru: Seq,
    /// The member has delivered all frames up to here.
    pub high_delivered: Seq,
    /// Not 0 if the member lacks no frame that other members of that ring have.
    pub received: u32,
}

impl CommitToken {
    /// The token that a representative creates.
    pub fn new(ring: RingId, addrs: Vec<NodeId>, compact: bool) -> CommitToken {
        let entries = vec![CommitEntry::default(); addrs.len()];
        CommitToken { token_seq: Seq(0), ring, retrans: 0, memb_index: 0, addrs, entries, lease: None, compact }
    }

    /// The size of a token in corosync's encoding for this many members, with its [`LeaseOffer`].
    pub fn size_with_lease_offer(members: usize) -> usize {
        COMMIT + (4 + COMMIT_ENTRY) * members + LeaseOffer::size(members)
    }

    /// Appends the frame of this hop.
    pub fn encode(&self, from: NodeId, target: NodeId, order: Order, out: &mut Vec<u8>) {
        debug_assert!(self.addrs.len() == self.entries.len() && self.addrs.len() <= NODES_MAX);
        out.reserve(COMMIT + (4 + COMMIT_ENTRY) * self.addrs.len());
        let encapsulated = match (self.compact, &self.lease) {
            (false, _) => 0,
            (true, None) => COMPACT,
            (true, Some(_)) => COMPACT_WITH_OFFER,
        };
        FrameHeader { order, kind: FrameType::CommitToken, encapsulated, node: from, target }.encode(out);
        let mut writer = Writer::new(out, order);
        writer.u32(self.token_seq.0);
        write_ring(&mut writer, self.ring);
        writer.u32(self.retrans);
        writer.u32(self.memb_index);
        writer.count(self.addrs.len());
        if self.compact {
            write_compact(&mut writer, &self.addrs, &self.entries);
        } else {
            write_nodes(&mut writer, &self.addrs);
            self.entries.iter().for_each(|entry| entry.encode(&mut writer));
        }
        if let Some(offer) = &self.lease {
            writer.bytes(&LEASE_MAGIC);
            writer.u32(offer.timeout_ms);
            writer.u32(offer.stall_limit_ms);
            writer.u32(offer.owed_ms);
            writer.u8(offer.extends_quorum.into());
            offer.incarnations.iter().for_each(|incarnation| writer.u32(incarnation.0));
        }
    }

    /// Reads a whole frame, in the byte order that its common header shows. An offer with impossible timeouts is
    /// ignored.
    pub fn decode(bytes: &[u8], order: Order) -> Result<CommitToken, DecodeError> {
        let mut reader = Reader::new(bytes, order);
        reader.skip(HEADER, "header")?;
        let token_seq = Seq(reader.u32("token_seq")?);
        let ring = read_ring(&mut reader)?;
        let retrans = reader.u32("retrans_flg")?;
        let at_index = reader.clone();
        let memb_index = reader.u32("memb_index")?;
        let at_count = reader.clone();
        let form = FrameHeader::decode(bytes).map_or(0, |header| header.encapsulated);
        let compact = matches!(form, COMPACT | COMPACT_WITH_OFFER);
        let count = reader.count(if compact { 0 } else { 4 + COMMIT_ENTRY }, NODES_MAX, "addr_entries")?;
        if count == 0 {
            return Err(at_count.error("addr_entries", Fault::Value));
        }
        if memb_index as usize > count {
            return Err(at_index.error("memb_index", Fault::TooMany));
        }
        let (addrs, entries) = match compact {
            true => read_compact(&mut reader, count, order)?,
            false => (read_nodes(&mut reader, count, "addr")?, read_entries(&mut reader, count, order)?),
        };
        let rest = &bytes[reader.position()..];
        if LeaseOffer::is_truncated(rest, count) || form == COMPACT_WITH_OFFER && rest.is_empty() {
            return Err(reader.error("lease offer", Fault::Short));
        }
        let lease = LeaseOffer::decode(reader, count);
        Ok(CommitToken { token_seq, ring, retrans, memb_index, addrs, entries, lease, compact })
    }
}

fn read_entries(reader: &mut Reader<'_>, count: usize, order: Order) -> Result<Vec<CommitEntry>, DecodeError> {
    let bytes = reader.take(count * COMMIT_ENTRY, "memb_list")?;
    let mut entries = Vec::with_capacity(count);
    for entry in bytes.chunks(COMMIT_ENTRY) {
        entries.push(CommitEntry::decode(entry, order)?);
    }
    Ok(entries)
}

fn write_compact(writer: &mut Writer<'_>, addrs: &[NodeId], entries: &[CommitEntry]) {
    let (mut distinct, mut runs) = (vec![CommitEntry::default()], Vec::<(u32, u16, u16)>::new());
    for (node, entry) in addrs.iter().zip(entries) {
        let number = distinct.iter().position(|other| other == entry).unwrap_or_else(|| {
            distinct.push(*entry);
            distinct.len() - 1
        }) as u16;
        match runs.last_mut() {
            Some((first, count, of)) if *of == number && first.checked_add((*count).into()) == Some(node.0) => {
                *count += 1
            }
            _ => runs.push((node.0, 1, number)),
        }
    }
    writer.u16(distinct.len() as u16 - 1);
    distinct[1..].iter().for_each(|entry| entry.encode(writer));
    for (first, count, number) in runs {
        writer.u32(first);
        writer.u16(count);
        writer.u16(number);
    }
}

fn read_compact(
    reader: &mut Reader<'_>,
    members: usize,
    order: Order,
) -> Result<(Vec<NodeId>, Vec<CommitEntry>), DecodeError> {
    let count = reader.u16("distinct entries")?.into();
    let distinct = [vec![CommitEntry::default()], read_entries(reader, count, order)?].concat();
    let (mut addrs, mut entries) = (Vec::new(), Vec::new());
    while addrs.len() < members {
        let invalid = reader.error("run of members", Fault::Value);
        let (first, count, number) = (reader.u32("first id")?, reader.u16("count")?, reader.u16("entry number")?);
        let fits = (1..=members - addrs.len()).contains(&count.into());
        let last = fits.then(|| first.checked_add(u32::from(count) - 1)).flatten();
        let (last, entry) = last.zip(distinct.get(usize::from(number))).ok_or(invalid)?;
        addrs.extend((first..=last).map(NodeId));
        entries.resize(addrs.len(), *entry);
    }
    Ok((addrs, entries))
}

impl CommitEntry {
    fn encode(&self, writer: &mut Writer<'_>) {
        write_ring(writer, self.ring);
        writer.u32(self.aru.0);
        writer.u32(self.high_delivered.0);
        writer.u32(self.received);
    }

    fn decode(bytes: &[u8], order: Order) -> Result<CommitEntry, DecodeError> {
        let is_empty = Reader::new(bytes, order).u32("memb_list.ring_id")? == 0;
        let mut reader = Reader::new(bytes, if is_empty { Order::NATIVE } else { order });
        let ring = read_ring(&mut reader)?;
        let aru = Seq(reader.u32("memb_list.aru")?);
        let high_delivered = Seq(reader.u32("memb_list.high_delivered")?);
        Ok(CommitEntry { ring, aru, high_delivered, received: reader.u32("memb_list.received_flg")? })
    }
}
