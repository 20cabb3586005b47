//! The messages between replicas: a version byte, a type byte, and little-endian 64-bit fields.
//!
//! Replicas of all releases ignore any bytes after the fields that they know, so extensions are appended.

use std::sync::Arc;

use super::charter::Charter;
use super::nodes::{id_fields, set_fields, take_ids, take_sets};
use super::register::Register;
use super::report::{Account, Highest, Rank, Report};
use crate::replica::fields::{put_option, put_u64s, take_option, take_u64};
use crate::replica::public::{Epoch, Position, Version};
use crate::Member;

/// The version byte, which decides who reads a message. Both versions have the same types and fields.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Audience {
    All = 1,
    /// Release 0.7.0 ignores the message, so it cannot count it in a view that it has formed by other rules.
    Later = 2,
}

/// Bytes in front of an update.
pub const UPDATE_HEADER: usize = 10;
/// Stands for `Report::witnessed == None`. No log reaches this rank.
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

/// Says that its sender holds the log of its view up to an index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ack {
    pub index: u64,
    /// The tag of the sender's notes in this view; `None` if it takes no part in notes.
    pub tag: Option<u64>,
}

/// An acknowledgement that travels outside the group's order: the tag and the index, without a version or a type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Note {
    pub tag: u64,
    pub index: u64,
}

/// An entry as its author sends it. A barrier has no update.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Proposal<'a> {
    pub id: u64,
    pub update: Option<&'a [u8]>,
}

/// One message between replicas, which travels as one cpg message. It is unrelated to the frames of Totem.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Frame<'a> {
    /// Type 1: the number of nodes, the rank, the witnessed rank, and the other fields of `Report` in their order.
    ///
    /// A rank is the ring number and count of its epoch, its index and its digest. A list of nodes is their number and
    /// their ids. The log's sets are their number, and the size and the named nodes of each. The waiver is 1 or 0, and
    /// a list of nodes. The `Account` follows with its fields in their order, unless the sender is of release 0.7.0.
    ///
    /// A type 1 that ends early is reserved: it marks a replica of release 0.6.0 or earlier (see `older_report`).
    Report(Box<Report>),
    /// Type 2: the id and the update. Type 3, a barrier: the id.
    Entry(Proposal<'a>),
    /// Type 4: the index, and the tag if there is one. Release 0.7.0 neither sends nor reads a tag.
    Ack(Ack),
    /// Type 5: the sender needs a snapshot from the view's donor.
    Request,
    /// Type 6: a part of the snapshot of the view's donor.
    Chunk(Chunk<'a>),
    /// Type 7: why the donor, the member that is to send its state, has no snapshot.
    Failure(&'a [u8]),
    /// Type 8: starts a view.
    Restart,
    /// Type 8 with the field 1: forms the view from the reports so far.
    Close,
    /// Type 9: the node and pid of the member that is to answer, and the need. This type and the next two serve every
    /// transfer but a snapshot of the view's donor.
    Ask { donor: Member, need: Need },
    /// Type 10: the need, and a chunk as in type 6.
    Answer { need: Need, chunk: Chunk<'a> },
    /// Type 11: the need, and why the sender cannot meet it.
    Refusal { need: Need, reason: &'a [u8] },
    /// Type 12: the sender is writing a snapshot, and makes progress.
    Preparing,
    /// Type 13: the sender has entered the view, and will not forget its epoch.
    Promise,
    /// Type 14: all are to take the digest of their states at the present end of the log.
    Compare,
    /// Type 15: the index of that end, and 0, or 1 and the sender's digest.
    Digest { index: u64, digest: Option<u64> },
    /// Type 16: the number of participants, and the index that each is known to hold, in the order of their ids.
    /// Type 17 appends the fields of type 2, and type 18 those of type 3. They are sent only if all have a tag.
    News { held: Vec<u64>, entry: Option<Proposal<'a>> },
}

impl Note {
    pub fn encode(self) -> Vec<u8> {
        let mut bytes = Vec::new();
        put_u64s(&mut bytes, [self.tag, self.index]);
        bytes
    }

    pub fn decode(mut bytes: &[u8]) -> Option<Note> {
        Some(Note { tag: take_u64(&mut bytes)?, index: take_u64(&mut bytes)? })
    }
}

impl Need {
    fn fields(self) -> [u64; 3] {
        match self {
            Need::Snapshot => [0; 3],
            Need::Entries(from) => [1, from.index, from.digest],
        }
    }

    fn take(bytes: &mut &[u8]) -> Option<Need> {
        match (take_u64(bytes)?, Position::take(bytes)?) {
            (0, _) => Some(Need::Snapshot),
            (1, from) => Some(Need::Entries(from)),
            _ => None,
        }
    }
}

impl<'a> Frame<'a> {
    pub fn encode(&self, audience: Audience, out: &mut Vec<u8>) {
        let mut put = |kind: u8, fields: &[u64], rest: &[u8]| {
            out.extend([audience as u8, kind]);
            put_u64s(out, fields.iter().copied());
            out.extend_from_slice(rest);
        };
        match *self {
            Frame::Report(ref report) => put(1, &report_fields(report), &account_bytes(report.account.as_ref())),
            Frame::Entry(Proposal { id, update: Some(update) }) => put(2, &[id], update),
            Frame::Entry(Proposal { id, update: None }) => put(3, &[id], &[]),
            Frame::Ack(Ack { index, tag: None }) => put(4, &[index], &[]),
            Frame::Ack(Ack { index, tag: Some(tag) }) => put(4, &[index, tag], &[]),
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
            Frame::Compare => put(14, &[], &[]),
            Frame::Digest { index, digest: None } => put(15, &[index, 0], &[]),
            Frame::Digest { index, digest: Some(digest) } => put(15, &[index, 1, digest], &[]),
            Frame::News { ref held, entry } => {
                let mut fields = vec![held.len() as u64];
                fields.extend(held);
                fields.extend(entry.map(|entry| entry.id));
                match entry {
                    None => put(16, &fields, &[]),
                    Some(Proposal { update: Some(update), .. }) => put(17, &fields, update),
                    Some(Proposal { update: None, .. }) => put(18, &fields, &[]),
                }
            }
        }
    }

    /// `None` if the version or the type is unknown, or a required field is missing.
    pub fn decode(bytes: &'a [u8]) -> Option<Frame<'a>> {
        let ([1 | 2, kind], mut rest) = bytes.split_first_chunk()? else { return None };
        let mut field = || take_u64(&mut rest);
        Some(match kind {
            1 => Frame::Report(Box::new(take_report(&mut rest)?)),
            2 => Frame::Entry(take_update(rest)?),
            3 => Frame::Entry(take_barrier(rest)?),
            4 => Frame::Ack(Ack { index: field()?, tag: field() }),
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
            14 => Frame::Compare,
            15 => Frame::Digest { index: field()?, digest: take_option(&mut rest, take_u64)? },
            16 => Frame::News { held: take_indexes(&mut rest)?, entry: None },
            17 => Frame::News { held: take_indexes(&mut rest)?, entry: Some(take_update(rest)?) },
            18 => Frame::News { held: take_indexes(&mut rest)?, entry: Some(take_barrier(rest)?) },
            _ => return None,
        })
    }
}

fn take_update(mut bytes: &[u8]) -> Option<Proposal<'_>> {
    Some(Proposal { id: take_u64(&mut bytes)?, update: Some(bytes) })
}

fn take_barrier(mut bytes: &[u8]) -> Option<Proposal<'_>> {
    Some(Proposal { id: take_u64(&mut bytes)?, update: None })
}

/// It stops at the end of the bytes, so a false count allocates nothing.
fn take_indexes(bytes: &mut &[u8]) -> Option<Vec<u64>> {
    (0..take_u64(bytes)?).map(|_| take_u64(bytes)).collect()
}

fn take_chunk(mut bytes: &[u8]) -> Option<Chunk<'_>> {
    Some(Chunk { total: take_u64(&mut bytes)?, offset: take_u64(&mut bytes)?, data: bytes })
}

fn report_fields(report: &Report) -> Vec<u64> {
    let mut fields = vec![report.nodes];
    for rank in [report.rank, report.witnessed.unwrap_or(NOT_WITNESSED)] {
        fields.extend([rank.epoch.ring, rank.epoch.count, rank.position.index, rank.position.digest]);
    }
    fields.extend([report.incarnation, report.started, report.waits_for_all.into()]);
    fields.extend([report.last_epoch.ring, report.last_epoch.count, report.last_history]);
    fields.extend(report.version.fields());
    fields.extend(id_fields(&report.listed));
    fields.extend(set_fields(&report.log_sets));
    fields.extend([u64::from(report.has_directory), report.waived.is_some().into()]);
    fields.extend(id_fields(&report.waived.clone().unwrap_or_default()));
    fields
}

fn take_report(bytes: &mut &[u8]) -> Option<Report> {
    Some(Report {
        nodes: take_u64(bytes)?,
        rank: take_rank(bytes)?,
        witnessed: match take_rank(bytes)? {
            NOT_WITNESSED => None,
            rank => Some(rank),
        },
        incarnation: take_u64(bytes)?,
        started: take_u64(bytes)?,
        waits_for_all: take_u64(bytes)? != 0,
        last_epoch: Epoch::take(bytes)?,
        last_history: take_u64(bytes)?,
        version: Version::take(bytes)?,
        listed: take_ids(bytes)?,
        log_sets: take_sets(bytes)?,
        has_directory: take_u64(bytes)? != 0,
        waived: {
            let has_waiver = take_u64(bytes)? != 0;
            let nodes = take_ids(bytes)?;
            if has_waiver {
                Some(nodes)
            } else {
                None
            }
        },
        account: if bytes.is_empty() { None } else { Some(take_account(bytes)?) },
    })
}

fn account_bytes(account: Option<&Account>) -> Vec<u8> {
    let mut bytes = Vec::new();
    let Some(account) = account else { return bytes };
    put_u64s(&mut bytes, account.applied.fields());
    put_option(&mut bytes, account.charter.as_deref(), Charter::put);
    put_option(&mut bytes, account.register.as_ref(), Register::put);
    put_u64s(&mut bytes, [account.is_bystander.into(), account.has_copies.into(), account.program.into()]);
    // No history has the id 0.
    put_u64s(&mut bytes, [account.last_restart.unwrap_or(0)]);
    bytes
}

fn take_account(bytes: &mut &[u8]) -> Option<Account> {
    Some(Account {
        applied: Version::take(bytes)?,
        charter: take_option(bytes, Charter::take)?.map(Arc::new),
        register: take_option(bytes, Register::take)?,
        is_bystander: take_u64(bytes)? != 0,
        has_copies: take_u64(bytes)? != 0,
        program: take_u64(bytes)?.try_into().ok()?,
        last_restart: Some(take_u64(bytes)?).filter(|history| *history != 0),
    })
}

/// Recognizes the report of a replica of release 0.6.0 or earlier in bytes that are no `Frame`, and returns the highest
/// numbers in it. Such a report is a prefix of the current one, and reaches at least to the end of the rank.
pub fn older_report(bytes: &[u8]) -> Option<Highest> {
    let mut rest = bytes.strip_prefix(&[Audience::All as u8, 1])?;
    let _nodes = take_u64(&mut rest)?;
    let rank = take_rank(&mut rest)?;
    let of_rank = Highest { epoch: rank.epoch, history: 0 };
    match highest_after_rank(&mut rest) {
        Some(of_rest) => Some(of_rank.max(of_rest)),
        None => Some(of_rank),
    }
}

/// Reads the fields that a report has since release 0.4.0.
fn highest_after_rank(bytes: &mut &[u8]) -> Option<Highest> {
    let _witnessed = take_rank(bytes)?;
    let _incarnation = take_u64(bytes)?;
    let started = take_u64(bytes)?;
    let _waits_for_all = take_u64(bytes)?;
    let epoch = Epoch::take(bytes)?;
    let last_history = take_u64(bytes)?;
    let version = Version::take(bytes)?;
    Some(Highest { epoch, history: last_history.max(version.history()).max(started) })
}

fn take_rank(bytes: &mut &[u8]) -> Option<Rank> {
    Some(Rank { epoch: Epoch::take(bytes)?, position: Position::take(bytes)? })
}
