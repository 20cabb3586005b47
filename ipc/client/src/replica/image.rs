//! The encoding of a state transfer. The donor is the member that sends its state to members that lack it.
//!
//! An image consists of a snapshot of the donor's applied state, that state's version, the log entries from there to
//! the start of the view, and the snapshot's length. The recipient collects later entries from the group itself.

use std::sync::Arc;

use super::log::{Content, Entry, Log, Roster};
use super::version::Version;
use super::wire::{put_u64s, take_epoch, take_position, take_u64, Frame};
use super::ReplicaId;

const UPDATE: u64 = 1;
const BARRIER: u64 = 2;
const ROSTER: u64 = 3;

/// How the version and the entries are encoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// For a view that includes a replica of release 0.3.0. The version is reduced to its log position, and each entry
    /// is a length followed by an encoded `Frame::Entry`.
    Plain,
    /// The state's complete version, and each entry as its id, its kind and the fields of that kind.
    Extended,
}

/// Extends a `snapshot` to an image. `log` starts at the snapshot's state, and the view starts at log index `base`.
pub fn build(mut snapshot: Vec<u8>, log: &Log, base: u64, format: Format) -> Vec<u8> {
    let (len, image) = (snapshot.len() as u64, &mut snapshot);
    match format {
        Format::Plain => {
            put_u64s(image, [log.start().position.index, log.start().position.digest]);
            log.until(base).for_each(|entry| put_plain(image, entry));
        }
        Format::Extended => {
            put_u64s(image, log.start().fields());
            log.until(base).for_each(|entry| put_extended(image, entry));
        }
    }
    put_u64s(image, [len]);
    snapshot
}

/// Decodes an image. Returns the length of the snapshot at its start, and the log that follows the snapshot.
pub fn parse(image: &[u8], format: Format) -> Option<(usize, Log)> {
    let (body, len) = image.split_last_chunk()?;
    let (snapshot, mut rest) = body.split_at_checked(usize::try_from(u64::from_le_bytes(*len)).ok()?)?;
    let is_plain = format == Format::Plain;
    let mut log = Log::new(if is_plain { Version::at(take_position(&mut rest)?) } else { Version::take(&mut rest)? });
    while !rest.is_empty() {
        log.push(if is_plain { take_plain(&mut rest)? } else { take_extended(&mut rest)? });
    }
    Some((snapshot.len(), log))
}

fn put_plain(image: &mut Vec<u8>, entry: &Entry) {
    let mut frame = Vec::new();
    Frame::Entry { id: entry.id, update: entry.update() }.encode(&mut frame);
    put_bytes(image, &frame);
}

fn take_plain(rest: &mut &[u8]) -> Option<Entry> {
    let Frame::Entry { id, update } = Frame::decode(take_bytes(rest)?)? else { return None };
    Some(Entry::new(id, ReplicaId::default(), update))
}

fn put_extended(image: &mut Vec<u8>, Entry { id, content }: &Entry) {
    match content {
        Content::Update { sender, data } => {
            put_u64s(image, [*id, UPDATE].into_iter().chain(id_fields(sender)));
            put_bytes(image, data);
        }
        Content::Barrier => put_u64s(image, [*id, BARRIER]),
        Content::Roster(roster) => {
            let Roster { history, epoch, members } = &**roster;
            put_u64s(image, [*id, ROSTER, *history, epoch.ring, epoch.count, members.len() as u64]);
            put_u64s(image, members.iter().flat_map(id_fields));
        }
    }
}

fn take_extended(rest: &mut &[u8]) -> Option<Entry> {
    let id = take_u64(rest)?;
    let content = match take_u64(rest)? {
        UPDATE => Content::Update { sender: take_id(rest)?, data: take_bytes(rest)?.to_vec() },
        BARRIER => Content::Barrier,
        ROSTER => {
            let (history, epoch) = (take_u64(rest)?, take_epoch(rest)?);
            let members = (0..take_u64(rest)?).map(|_| take_id(rest)).collect::<Option<_>>()?;
            Content::Roster(Arc::new(Roster { history, epoch, members }))
        }
        _ => return None,
    };
    Some(Entry { id, content })
}

fn id_fields(id: &ReplicaId) -> [u64; 3] {
    [id.node.into(), id.pid.into(), id.incarnation]
}

fn take_id(rest: &mut &[u8]) -> Option<ReplicaId> {
    let (node, pid) = (take_u64(rest)?.try_into().ok()?, take_u64(rest)?.try_into().ok()?);
    Some(ReplicaId { node, pid, incarnation: take_u64(rest)? })
}

fn put_bytes(image: &mut Vec<u8>, bytes: &[u8]) {
    put_u64s(image, [bytes.len() as u64]);
    image.extend_from_slice(bytes);
}

fn take_bytes<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let len = usize::try_from(take_u64(rest)?).ok()?;
    rest.split_off(..len)
}
