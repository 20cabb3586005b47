//! The messages between replicas: a version byte, a type byte, and little-endian 64-bit fields.
//!
//! Replicas of all releases ignore any bytes after the fields that they know, so extensions are appended.

use super::nodes::{id_fields, set_fields, take_ids, take_sets};
use super::report::{Configuration, Extension, Features, Rank, Report};
use super::version::{Epoch, Position, Version};
use crate::Member;

const VERSION: u8 = 1;
/// Bytes in front of an update.
pub const UPDATE_HEADER: usize = 10;
/// Stands for `Report::witnessed == None`, since the field cannot be omitted if an extension follows. A witnessed rank
/// is evidence that a log is complete only if the log has reached that rank. No log reaches this one, so a replica of
/// release 0.3.0 never counts it as evidence.
const NOT_WITNESSED: Rank =
    Rank { epoch: Epoch { ring: u64::MAX, count: u64::MAX }, position: Position { index: u64::MAX, digest: 0 } };

/// What a replica needs to get the base of a view. It is sent as three fields: 0, 0 and 0, or 1 and the position.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Need {
    Snapshot,
    /// The entries from this position to the base.
    Entries(Position),
}

/// A part of an `image`, or of the entries that a replica has missed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Chunk<'a> {
    pub total: u64,
    pub offset: u64,
    pub data: &'a [u8],
}

/// One message between replicas, which travels as one cpg message. It is unrelated to the frames of Totem.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Frame<'a> {
    /// Type 1: the number of nodes, the rank, the witnessed rank, and the extension in the order of its fields. A rank
    /// is the ring number and count of its epoch, its index and its digest.
    ///
    /// The report of release 0.3.0 ends before the extension, and that of 0.4.0 before the extension's configuration.
    /// The configuration is the number of listed nodes, their ids, the number of the log's sets, and those sets. A set
    /// is its size, the number of its named nodes, and their ids. The report of 0.6.0 ends before the features: 1 for a
    /// directory or else 0, 1 for a waiver or else 0, the number of waived nodes, and their ids.
    Report(Box<Report>),
    /// Type 2: the id and the update. Type 3, a barrier: the id.
    Entry { id: u64, update: Option<&'a [u8]> },
    /// Type 4: the sender holds the view's log up to this index.
    Ack(u64),
    /// Type 5: the sender needs a snapshot.
    Request,
    /// Type 6: a part of the snapshot of the view's donor.
    Chunk(Chunk<'a>),
    /// Type 7: why the donor, the member that is to send its state, has no snapshot.
    Failure(&'a [u8]),
    /// Type 8: starts a view.
    Restart,
    /// Type 8 with the field 1: forms the view from the reports so far. Release 0.3.0 reads it as `Restart`. So if a
    /// replica of that release was left out as silent, it does not form a view of its own when it resumes.
    Close,
    /// Type 9: the node and pid of the member that is to answer, and the need. This type and the next two serve every
    /// transfer but a snapshot of the view's donor. Earlier releases ignore them, and so cannot mix up two transfers.
    Ask { donor: Member, need: Need },
    /// Type 10: the need, and a chunk as in type 6.
    Answer { need: Need, chunk: Chunk<'a> },
    /// Type 11: the need, and why the sender cannot meet it.
    Refusal { need: Need, reason: &'a [u8] },
    /// Type 12: the sender is writing a snapshot, and makes progress.
    Preparing,
    /// Type 13: the sender has entered the view, and will not forget its epoch.
    Promise,
}

impl Need {
    fn fields(self) -> [u64; 3] {
        match self {
            Need::Snapshot => [0; 3],
            Need::Entries(from) => [1, from.index, from.digest],
        }
    }

    fn take(bytes: &mut &[u8]) -> Option<Need> {
        match (take_u64(bytes)?, take_position(bytes)?) {
            (0, _) => Some(Need::Snapshot),
            (1, from) => Some(Need::Entries(from)),
            _ => None,
        }
    }
}

impl<'a> Frame<'a> {
    pub fn encode(&self, out: &mut Vec<u8>) {
        let mut put = |kind: u8, fields: &[u64], rest: &[u8]| {
            out.extend([VERSION, kind]);
            put_u64s(out, fields.iter().copied());
            out.extend_from_slice(rest);
        };
        match *self {
            Frame::Report(ref report) => put(1, &report_fields(report), &[]),
            Frame::Entry { id, update: Some(update) } => put(2, &[id], update),
            Frame::Entry { id, update: None } => put(3, &[id], &[]),
            Frame::Ack(index) => put(4, &[index], &[]),
            Frame::Request => put(5, &[], &[]),
            Frame::Chunk(Chunk { total, offset, data }) => put(6, &[total, offset], data),
            Frame::Failure(text) => put(7, &[], text),
            Frame::Restart => put(8, &[], &[]),
            Frame::Close => put(8, &[1], &[]),
            Frame::Ask { donor, need } => {
                let [kind, index, digest] = need.fields();
                put(9, &[donor.node.into(), donor.pid.into(), kind, index, digest], &[]);
            }
            Frame::Answer { need, chunk } => {
                let [kind, index, digest] = need.fields();
                put(10, &[kind, index, digest, chunk.total, chunk.offset], chunk.data);
            }
            Frame::Refusal { need, reason } => put(11, &need.fields(), reason),
            Frame::Preparing => put(12, &[], &[]),
            Frame::Promise => put(13, &[], &[]),
        }
    }

    /// `None` if the version or the type is unknown, or a required field is missing.
    pub fn decode(bytes: &'a [u8]) -> Option<Frame<'a>> {
        let ([VERSION, kind], mut rest) = bytes.split_first_chunk()? else { return None };
        let mut field = || take_u64(&mut rest);
        Some(match kind {
            1 => Frame::Report(Box::new(take_report(&mut rest)?)),
            2 => Frame::Entry { id: field()?, update: Some(rest) },
            3 => Frame::Entry { id: field()?, update: None },
            4 => Frame::Ack(field()?),
            5 => Frame::Request,
            6 => Frame::Chunk(take_chunk(rest)?),
            7 => Frame::Failure(rest),
            8 if field() == Some(1) => Frame::Close,
            8 => Frame::Restart,
            9 => {
                let donor = Member { node: field()?.try_into().ok()?, pid: field()?.try_into().ok()? };
                Frame::Ask { donor, need: Need::take(&mut rest)? }
            }
            10 => Frame::Answer { need: Need::take(&mut rest)?, chunk: take_chunk(rest)? },
            11 => Frame::Refusal { need: Need::take(&mut rest)?, reason: rest },
            12 => Frame::Preparing,
            13 => Frame::Promise,
            _ => return None,
        })
    }
}

fn take_chunk(mut bytes: &[u8]) -> Option<Chunk<'_>> {
    Some(Chunk { total: take_u64(&mut bytes)?, offset: take_u64(&mut bytes)?, data: bytes })
}

fn report_fields(report: &Report) -> Vec<u64> {
    let ranks = [report.rank, report.witnessed.unwrap_or(NOT_WITNESSED)];
    let mut fields = vec![report.nodes];
    fields.extend(ranks.iter().flat_map(|it| [it.epoch.ring, it.epoch.count, it.position.index, it.position.digest]));
    if let Some(it) = &report.extension {
        fields.extend([it.incarnation, it.started, it.waits_for_all.into()]);
        fields.extend([it.last_epoch.ring, it.last_epoch.count, it.last_history]);
        fields.extend(it.version.fields());
        if let Some(Configuration { listed, log_sets }) = &it.configuration {
            fields.extend(id_fields(listed));
            fields.extend(set_fields(log_sets));
            if let Some(Features { has_directory, waived }) = &it.features {
                fields.extend([u64::from(*has_directory), waived.is_some().into()]);
                fields.extend(id_fields(&waived.clone().unwrap_or_default()));
            }
        }
    }
    fields
}

fn take_report(bytes: &mut &[u8]) -> Option<Report> {
    let (nodes, rank) = (take_u64(bytes)?, take_rank(bytes)?);
    let witnessed = take_rank(bytes).filter(|rank| *rank != NOT_WITNESSED);
    Some(Report { nodes, rank, witnessed, extension: take_extension(bytes) })
}

fn take_extension(bytes: &mut &[u8]) -> Option<Extension> {
    Some(Extension {
        incarnation: take_u64(bytes)?,
        started: take_u64(bytes)?,
        waits_for_all: take_u64(bytes)? != 0,
        last_epoch: take_epoch(bytes)?,
        last_history: take_u64(bytes)?,
        version: Version::take(bytes)?,
        configuration: take_configuration(bytes),
        features: take_features(bytes),
    })
}

fn take_configuration(bytes: &mut &[u8]) -> Option<Configuration> {
    Some(Configuration { listed: take_ids(bytes)?, log_sets: take_sets(bytes)? })
}

fn take_features(bytes: &mut &[u8]) -> Option<Features> {
    let has_directory = take_u64(bytes)? != 0;
    let has_waiver = take_u64(bytes)? != 0;
    let nodes = take_ids(bytes)?;
    Some(Features { has_directory, waived: has_waiver.then_some(nodes) })
}

fn take_rank(bytes: &mut &[u8]) -> Option<Rank> {
    Some(Rank { epoch: take_epoch(bytes)?, position: take_position(bytes)? })
}

pub fn take_epoch(bytes: &mut &[u8]) -> Option<Epoch> {
    Some(Epoch { ring: take_u64(bytes)?, count: take_u64(bytes)? })
}

pub fn take_position(bytes: &mut &[u8]) -> Option<Position> {
    Some(Position { index: take_u64(bytes)?, digest: take_u64(bytes)? })
}

pub fn take_u64(bytes: &mut &[u8]) -> Option<u64> {
    let (field, rest) = bytes.split_first_chunk()?;
    *bytes = rest;
    Some(u64::from_le_bytes(*field))
}

pub fn put_u64s(out: &mut Vec<u8>, fields: impl IntoIterator<Item = u64>) {
    fields.into_iter().for_each(|field| out.extend(field.to_le_bytes()));
}
