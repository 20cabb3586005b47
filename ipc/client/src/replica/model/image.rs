//! The encoding of a state transfer. The donor is the member that sends its state to members that lack it.
//!
//! An image consists of a snapshot, its version, the log entries from there to the start of the view, and the snapshot's
//! length. The recipient collects later entries from the group itself. A donor in memory takes the snapshot of its
//! applied state, and one with a directory sends the snapshot file that it has (see `disk::export`).

use std::sync::Arc;

use super::log::{Content, Entry, Log, Roster};
use crate::replica::fields::{join_halves, put_bytes, put_u64s, take_bytes, take_halves, take_u64};
use crate::replica::public::{Epoch, ReplicaId, Version};

const UPDATE: u32 = 1;
const BARRIER: u32 = 2;
const ROSTER: u32 = 3;
/// A roster that counts as an update.
const WRITTEN_ROSTER: u32 = 4;

/// What follows a snapshot of `len` bytes in an image. `log` starts at the snapshot's state, and the view starts at log
/// index `base`.
pub fn suffix(len: u64, log: &Log, base: u64) -> Vec<u8> {
    let mut suffix = Vec::new();
    put_u64s(&mut suffix, log.start().fields());
    for entry in log.until(base) {
        put_entry(&mut suffix, entry);
    }
    put_u64s(&mut suffix, [len]);
    suffix
}

/// Decodes an image. Returns the length of the snapshot at its start, and the log that follows the snapshot.
pub fn parse(image: &[u8]) -> Option<(usize, Log)> {
    let (body, len) = image.split_last_chunk()?;
    let (snapshot, rest) = body.split_at_checked(usize::try_from(u64::from_le_bytes(*len)).ok()?)?;
    Some((snapshot.len(), parse_log(rest)?))
}

/// Decodes the part of an image between the snapshot and its length.
fn parse_log(mut rest: &[u8]) -> Option<Log> {
    let mut log = Log::new(Version::take(&mut rest)?);
    while !rest.is_empty() {
        log.push(take_entry(&mut rest)?);
    }
    Some(log)
}

/// Encodes an entry as its id, its kind and the fields of that kind. A roster has its program version in the upper half of
/// the kind. The log on disk has the same encoding.
pub fn put_entry(image: &mut Vec<u8>, Entry { id, content }: &Entry) {
    match content {
        Content::Update { sender, data } => {
            put_u64s(image, [*id, UPDATE.into()].into_iter().chain(id_fields(sender)));
            put_bytes(image, data);
        }
        Content::Barrier => put_u64s(image, [*id, BARRIER.into()]),
        Content::Roster(roster) => {
            let Roster { history, epoch, members, counts_as_update, program } = &**roster;
            let kind = if *counts_as_update { WRITTEN_ROSTER } else { ROSTER };
            put_u64s(
                image,
                [*id, join_halves(*program, kind), *history, epoch.ring, epoch.count, members.len() as u64],
            );
            put_u64s(image, members.iter().flat_map(id_fields));
        }
    }
}

pub fn take_entry(rest: &mut &[u8]) -> Option<Entry> {
    let id = take_u64(rest)?;
    let (program, kind) = take_halves(rest)?;
    let content = match kind {
        UPDATE => Content::Update { sender: take_id(rest)?, data: take_bytes(rest)?.to_vec() },
        BARRIER => Content::Barrier,
        ROSTER | WRITTEN_ROSTER => {
            let history = take_u64(rest)?;
            let epoch = Epoch::take(rest)?;
            let members = (0..take_u64(rest)?).map(|_| take_id(rest)).collect::<Option<_>>()?;
            Content::Roster(Arc::new(Roster {
                history,
                epoch,
                members,
                counts_as_update: kind == WRITTEN_ROSTER,
                program,
            }))
        }
        _ => return None,
    };
    Some(Entry { id, content })
}

fn id_fields(id: &ReplicaId) -> [u64; 3] {
    [id.node.into(), id.pid.into(), id.incarnation]
}

fn take_id(rest: &mut &[u8]) -> Option<ReplicaId> {
    let node = take_u64(rest)?.try_into().ok()?;
    let pid = take_u64(rest)?.try_into().ok()?;
    Some(ReplicaId { node, pid, incarnation: take_u64(rest)? })
}
