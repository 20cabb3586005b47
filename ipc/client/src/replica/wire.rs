//! The messages between replicas: a version byte, a type byte, and little-endian 64-bit fields.

use super::log::Position;
use super::view::{Epoch, Rank, Report};

const VERSION: u8 = 1;
/// Bytes in front of an update.
pub const UPDATE_HEADER: usize = 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Frame<'a> {
    /// Type 1: the number of nodes, the rank, and the witnessed rank, if any. A rank is the ring number and count of
    /// its epoch, its index and its digest.
    Report(Report),
    /// Type 2: the id and the update. Type 3, a barrier: the id.
    Entry { id: u64, update: Option<&'a [u8]> },
    /// Type 4: the sender holds the view's log up to this index.
    Ack(u64),
    /// Type 5: the sender needs a snapshot.
    Request,
    /// Type 6: a part of the snapshot.
    Chunk { total: u64, offset: u64, data: &'a [u8] },
    /// Type 7: why the donor has no snapshot.
    Failure(&'a [u8]),
    /// Type 8: starts a view.
    Restart,
}

impl<'a> Frame<'a> {
    pub fn encode(self, out: &mut Vec<u8>) {
        let mut put = |kind: u8, fields: &[u64], rest: &[u8]| {
            out.extend([VERSION, kind]);
            fields.iter().for_each(|field| out.extend(field.to_le_bytes()));
            out.extend_from_slice(rest);
        };
        match self {
            Frame::Report(Report { rank, witnessed, nodes }) => {
                let fields = |Rank { epoch, position }| [epoch.ring, epoch.count, position.index, position.digest];
                let ranks = [rank].into_iter().chain(witnessed).flat_map(fields);
                put(1, &Vec::from_iter([nodes].into_iter().chain(ranks)), &[]);
            }
            Frame::Entry { id, update: Some(update) } => put(2, &[id], update),
            Frame::Entry { id, update: None } => put(3, &[id], &[]),
            Frame::Ack(index) => put(4, &[index], &[]),
            Frame::Request => put(5, &[], &[]),
            Frame::Chunk { total, offset, data } => put(6, &[total, offset], data),
            Frame::Failure(text) => put(7, &[], text),
            Frame::Restart => put(8, &[], &[]),
        }
    }

    /// `None` for anything that no replica of this version sends.
    pub fn decode(bytes: &'a [u8]) -> Option<Frame<'a>> {
        let ([VERSION, kind], mut rest) = bytes.split_first_chunk()? else { return None };
        let mut field = || take_u64(&mut rest);
        Some(match kind {
            1 => {
                Frame::Report(Report { nodes: field()?, rank: take_rank(&mut rest)?, witnessed: take_rank(&mut rest) })
            }
            2 => Frame::Entry { id: field()?, update: Some(rest) },
            3 => Frame::Entry { id: field()?, update: None },
            4 => Frame::Ack(field()?),
            5 => Frame::Request,
            6 => Frame::Chunk { total: field()?, offset: field()?, data: rest },
            7 => Frame::Failure(rest),
            8 => Frame::Restart,
            _ => return None,
        })
    }
}

fn take_rank(bytes: &mut &[u8]) -> Option<Rank> {
    let epoch = Epoch { ring: take_u64(bytes)?, count: take_u64(bytes)? };
    Some(Rank { epoch, position: Position { index: take_u64(bytes)?, digest: take_u64(bytes)? } })
}

pub fn take_u64(bytes: &mut &[u8]) -> Option<u64> {
    let (field, rest) = bytes.split_first_chunk()?;
    *bytes = rest;
    Some(u64::from_le_bytes(*field))
}
