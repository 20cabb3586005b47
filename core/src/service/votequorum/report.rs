//! The *report*: a trailer that evensong appends to its nodeinfo messages. It carries all local state that affects
//! quorum, so that every member can make the same decision. [`history`](super::history) explains primaries, epochs and
//! objections.
//!
//! corosync and evensong 0.1.0 ignore the trailer. It consists of the tag `0x4556_5131` (u32) and the fields of
//! [`Report`] in order. The last field takes eight bytes, the node id (u32) and four zeros, and is left out if it is
//! `None`. Bytes after the fields are ignored, and so is a trailer with another tag.
//!
//! Releases up to 0.7.0 ignore the last field and the claims from [`claim::FRESH`] on. To reach the same verdicts as
//! they do, a ballot heeds those claims only if all members claim `TELLS_FRESH`.

use evensong_proto::cursor::{DecodeError, Reader, Writer};
use evensong_proto::ids::NodeId;

use super::history::{Epoch, Objections};

const TAG: u32 = 0x4556_5131;
/// The encoded size of [`Report::absent_holder`].
const HOLDER_SIZE: usize = 8;

/// Bits of [`Report::flags`].
pub mod claim {
    /// `two_node` is in effect.
    pub const TWO_NODE: u32 = 1;
    /// A ring had more than two members although `two_node` is set.
    pub const OUTGROWN: u32 = 2;
    /// `wait_for_all` is in effect.
    pub const WAIT_FOR_ALL: u32 = 4;
    /// `auto_tie_breaker` is in effect.
    pub const TIE_BREAKER: u32 = 8;
    /// The tie-breaker also applies to an odd number of expected votes.
    pub const ODD_TIES: u32 = 16;
    /// If this ring becomes quorate, the node that decides the next tie is one of its members.
    pub const KEEPS_HOLDER: u32 = 32;
    /// `last_man_standing` has lowered the expected votes.
    pub const LOWERED: u32 = 64;
    /// `last_man_standing_window` has just expired.
    pub const WINDOW_EXPIRED: u32 = 128;
    /// The sender has not been quorate since its start.
    pub const FRESH: u32 = 256;
    /// The ring has the first node of the list in `auto_tie_breaker_node`.
    pub const HAS_FIRST_LISTED: u32 = 512;
    /// The sender's basis and expected votes are the lowered ones that it had before its restart.
    pub const RESTORED_BASIS: u32 = 1024;
    /// The sender would set `FRESH` if that were true, and heeds it in the reports of others.
    pub const TELLS_FRESH: u32 = 2048;
    /// The claims that end when the sender is quorate.
    pub const OF_RESTART: u32 = FRESH | RESTORED_BASIS;
}

/// The trailer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Report {
    /// Bits of [`claim`].
    pub flags: u32,
    /// Sequence number of the ring that the report describes. It is needed because a queued message can be delivered in
    /// a later ring.
    pub ring: u64,
    /// The latest ring in which the sender was quorate (its primary).
    pub epoch: Epoch,
    /// The sender's objections to the ring.
    pub objections: Objections,
    /// The total votes of the members of the sender's primary.
    pub primary_votes: u32,
    /// The number of votes of which quorum needs a majority. It exceeds the expected votes only with `allow_downscale`.
    pub basis: u32,
    /// The expected votes of the configuration.
    pub configured: u32,
    /// The lowest basis that `allow_downscale` permits; 0 without that option.
    pub floor: u32,
    /// The highest expected votes that `expected_votes_tracking` has recorded; 0 without tracking.
    pub tracked: u32,
    /// The votes of the quorum device, cast or not.
    pub device_votes: u32,
    /// The tie-breaker node whose absence causes the sender's objection to a tie. It only informs the operator.
    pub absent_holder: Option<NodeId>,
}

impl Report {
    /// Encoded size in bytes, without `absent_holder`.
    pub const SIZE: usize = 72;

    /// Encoded size in bytes.
    pub fn size(&self) -> usize {
        if self.absent_holder.is_some() {
            Report::SIZE + HOLDER_SIZE
        } else {
            Report::SIZE
        }
    }

    /// Whether a bit of [`claim`] is set.
    pub fn claims(&self, bit: u32) -> bool {
        self.flags & bit != 0
    }

    pub(super) fn encode(&self, writer: &mut Writer<'_>) {
        writer.u32(TAG);
        writer.u32(self.flags);
        let Objections { tie, minority, rival } = self.objections;
        for value in [self.ring, self.epoch.0, tie.0, minority.0, rival.0] {
            writer.u64(value);
        }
        for value in [self.primary_votes, self.basis, self.configured, self.floor, self.tracked, self.device_votes] {
            writer.u32(value);
        }
        if let Some(holder) = self.absent_holder {
            writer.u32(holder.0);
            writer.u32(0);
        }
    }

    pub(super) fn decode(reader: &mut Reader<'_>) -> Result<Option<Report>, DecodeError> {
        if reader.left() < Report::SIZE || reader.u32("tag")? != TAG {
            return Ok(None);
        }
        Ok(Some(Report {
            flags: reader.u32("claims")?,
            ring: reader.u64("ring")?,
            epoch: Epoch(reader.u64("epoch")?),
            objections: Objections {
                tie: Epoch(reader.u64("tie objection")?),
                minority: Epoch(reader.u64("minority objection")?),
                rival: Epoch(reader.u64("rival objection")?),
            },
            primary_votes: reader.u32("primary votes")?,
            basis: reader.u32("basis")?,
            configured: reader.u32("configured votes")?,
            floor: reader.u32("floor")?,
            tracked: reader.u32("tracked votes")?,
            device_votes: reader.u32("device votes")?,
            absent_holder: decode_holder(reader)?,
        }))
    }
}

fn decode_holder(reader: &mut Reader<'_>) -> Result<Option<NodeId>, DecodeError> {
    if reader.left() < HOLDER_SIZE {
        return Ok(None);
    }
    let holder = reader.u32("absent tie-breaker node")?;
    reader.skip(4, "padding")?;
    // No node has the id 0, so a later release can append fields without naming a node.
    if holder == 0 {
        return Ok(None);
    }
    Ok(Some(NodeId(holder)))
}
