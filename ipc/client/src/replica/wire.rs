//! The messages between replicas: a version byte, a type byte, and little-endian 64-bit fields.
//!
//! Replicas of all releases ignore any bytes after the fields that they know, so extensions are appended.

use super::nodes::{id_fields, take_ids, NodeSet, SETS_MAX};
use super::report::{Configuration, Extension, Rank, Report};
use super::version::{Epoch, Position, Version};

const VERSION: u8 = 1;
/// Bytes in front of an update.
pub const UPDATE_HEADER: usize = 10;
/// Stands for `Report::witnessed == None`, since the field cannot be omitted if an extension follows. A witnessed rank
/// is evidence that a log is complete only if the log has reached that rank. No log reaches this one, so a replica of
/// release 0.3.0 never counts it as evidence.
const NOT_WITNESSED: Rank =
    Rank { epoch: Epoch { ring: u64::MAX, count: u64::MAX }, position: Position { index: u64::MAX, digest: 0 } };

/// One message between replicas, which travels as one cpg message. It is unrelated to the frames of Totem.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Frame<'a> {
    /// Type 1: the number of nodes, the rank, the witnessed rank, and the extension in the order of its fields. A rank
    /// is the ring number and count of its epoch, its index and its digest.
    ///
    /// The report of release 0.3.0 ends before the extension, and that of 0.4.0 before the extension's configuration.
    /// The configuration is the number of listed nodes, their ids, the number of the log's sets, and those sets. A set
    /// is its size, the number of its named nodes, and their ids.
    Report(Box<Report>),
    /// Type 2: the id and the update. Type 3, a barrier: the id.
    Entry { id: u64, update: Option<&'a [u8]> },
    /// Type 4: the sender holds the view's log up to this index.
    Ack(u64),
    /// Type 5: the sender needs a snapshot.
    Request,
    /// Type 6: a part of the snapshot.
    Chunk { total: u64, offset: u64, data: &'a [u8] },
    /// Type 7: why the donor, the member that is to send its state, has no snapshot.
    Failure(&'a [u8]),
    /// Type 8: starts a view.
    Restart,
    /// Type 8 with the field 1: forms the view from the reports so far. Release 0.3.0 reads it as `Restart`. So if a
    /// replica of that release was left out as silent, it does not form a view of its own when it resumes.
    Close,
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
            Frame::Chunk { total, offset, data } => put(6, &[total, offset], data),
            Frame::Failure(text) => put(7, &[], text),
            Frame::Restart => put(8, &[], &[]),
            Frame::Close => put(8, &[1], &[]),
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
            6 => Frame::Chunk { total: field()?, offset: field()?, data: rest },
            7 => Frame::Failure(rest),
            8 if field() == Some(1) => Frame::Close,
            8 => Frame::Restart,
            _ => return None,
        })
    }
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
            fields.extend(id_fields(listed).chain([log_sets.len() as u64]));
            fields.extend(log_sets.iter().flat_map(NodeSet::fields));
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
    })
}

fn take_configuration(bytes: &mut &[u8]) -> Option<Configuration> {
    let listed = take_ids(bytes)?;
    let count = take_u64(bytes).filter(|count| *count <= SETS_MAX as u64)?;
    let log_sets = (0..count).map(|_| NodeSet::take(bytes)).collect::<Option<_>>()?;
    Some(Configuration { listed, log_sets })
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
