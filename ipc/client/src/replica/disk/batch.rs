//! The batch: what a replica adds to its log on disk with one write and one sync. A batch takes effect as a whole.
//!
//! A batch is a label (see `label`) with its serial number, the length of its payload and the payload's CRC-32,
//! followed by that payload. The payload consists of 64-bit fields: the index of the applied state, the number of runs,
//! the runs, the standing in the order of its fields, and the register. A run is the index and digest that it follows,
//! its length in bytes, and its entries, which are encoded as in an `image`. A batch of release 0.7.0 ends after the sets.

use std::sync::Arc;

use super::label::{self, Tag};
use crate::replica::fields::{put_bytes, put_option, put_u64s, take_bytes, take_option, take_u64};
use crate::replica::model::charter::Charter;
use crate::replica::model::image;
use crate::replica::model::log::Log;
use crate::replica::model::nodes::{set_fields, take_sets};
use crate::replica::model::register::Register;
use crate::replica::model::work::{Batch, Run, Standing};
use crate::replica::public::{Epoch, Position, Version};

const TAG: Tag = *b"evrl";
pub const HEADER: usize = label::OVERHEAD + 24;

/// The field before a charter. A charter is large and changes only with the view, so most batches do not repeat it.
const NO_CHARTER: u64 = 0;
const SAME_CHARTER: u64 = 1;
const CHARTER_FOLLOWS: u64 = 2;

/// `known` is the charter that every start which needs this batch has read in an earlier one.
pub fn encode(batch: &Batch, known: Option<&Arc<Charter>>, salt: u64, serial: u64) -> Vec<u8> {
    let mut bytes = vec![0; HEADER];
    put_u64s(&mut bytes, [batch.applied, batch.runs.len() as u64]);
    for run in &batch.runs {
        put_u64s(&mut bytes, [run.after.index, run.after.digest]);
        put_bytes(&mut bytes, &run.entries);
    }
    let Standing { snapshot, promised, last_history, epoch, sets, charter, has_diverged } = &batch.standing;
    put_u64s(&mut bytes, [*snapshot, promised.ring, promised.count, *last_history, epoch.ring, epoch.count]);
    put_u64s(&mut bytes, set_fields(sets));
    match charter {
        None => put_u64s(&mut bytes, [NO_CHARTER]),
        Some(charter) if Some(charter) == known => put_u64s(&mut bytes, [SAME_CHARTER]),
        Some(charter) => {
            put_u64s(&mut bytes, [CHARTER_FOLLOWS]);
            charter.put(&mut bytes);
        }
    }
    put_u64s(&mut bytes, [u64::from(*has_diverged)]);
    put_option(&mut bytes, batch.register.as_ref(), Register::put);

    let (header, payload) = bytes.split_at_mut(HEADER);
    let numbers = [serial, payload.len() as u64, crc32fast::hash(payload).into()];
    header.copy_from_slice(&label::encode_numbers(TAG, salt, numbers));
    bytes
}

/// A batch that has been read, and whose checksums are right.
pub struct StoredBatch<'a> {
    pub serial: u64,
    /// Where it begins in its segment.
    pub offset: usize,
    /// Its header and payload.
    pub bytes: &'a [u8],
    pub applied: u64,
    pub runs: Vec<Run<&'a [u8]>>,
    standing: &'a [u8],
}

impl<'a> StoredBatch<'a> {
    /// The first whole batch in `segment` from `offset` on whose serial number is at least `least`.
    pub fn find(segment: &'a [u8], offset: usize, salt: u64, least: u64) -> Option<StoredBatch<'a>> {
        let starts = (offset..segment.len()).filter(|at| segment[*at] == TAG[0]);
        starts.filter_map(|at| StoredBatch::decode(segment, at, salt)).find(|batch| batch.serial >= least)
    }

    fn decode(segment: &'a [u8], offset: usize, salt: u64) -> Option<StoredBatch<'a>> {
        let bytes = &segment[offset..];
        let [serial, len, checksum] = label::decode_numbers(TAG, salt, bytes.get(..HEADER)?)?;
        let end = usize::try_from(len).ok()?.checked_add(HEADER)?;
        let mut payload = bytes.get(HEADER..end)?;
        if u64::from(crc32fast::hash(payload)) != checksum {
            return None;
        }
        let applied = take_u64(&mut payload)?;
        let mut runs = Vec::new();
        for _ in 0..take_u64(&mut payload)? {
            let after = Position::take(&mut payload)?;
            runs.push(Run { after, entries: take_bytes(&mut payload)? });
        }
        Some(StoredBatch { serial, offset, bytes: &bytes[..end], applied, runs, standing: payload })
    }

    pub fn end(&self) -> usize {
        self.offset + self.bytes.len()
    }

    pub fn lowest(&self) -> Option<u64> {
        self.runs.iter().map(|run| run.after.index).min()
    }

    /// Whether it replaces the log from `index`, or from an earlier index on.
    pub fn reaches_back_to(&self, index: u64) -> bool {
        self.lowest().is_some_and(|lowest| lowest <= index)
    }

    /// Its standing and its register. `known` is the charter of the previous batch. `None` if the batch is malformed,
    /// or refers to a charter that is not known.
    pub fn standing(&self, known: Option<Arc<Charter>>) -> Option<(Standing, Option<Register>)> {
        let rest = &mut &self.standing[..];
        let mut standing = Standing {
            snapshot: take_u64(rest)?,
            promised: Epoch::take(rest)?,
            last_history: take_u64(rest)?,
            epoch: Epoch::take(rest)?,
            sets: take_sets(rest)?,
            charter: None,
            has_diverged: false,
        };
        if rest.is_empty() {
            return Some((standing, None));
        }
        standing.charter = match take_u64(rest)? {
            NO_CHARTER => None,
            SAME_CHARTER => Some(known?),
            _ => Some(Arc::new(Charter::take(rest)?)),
        };
        standing.has_diverged = take_u64(rest)? != 0;
        Some((standing, take_option(rest, Register::take)?))
    }
}

/// Whether `bytes` contain, at any offset, the header of a batch with a higher serial number.
pub fn has_header_after(bytes: &[u8], salt: u64, serial: u64) -> bool {
    let mut headers = bytes.windows(HEADER).filter_map(|window| label::decode_numbers(TAG, salt, window));
    headers.any(|[found, _, _]| found > serial)
}

/// Whether `bytes` begin with the header of a batch that another directory has written.
pub fn is_foreign(bytes: &[u8], salt: u64) -> bool {
    let label = bytes.get(..HEADER).and_then(|header| label::decode(TAG, header));
    label.is_some_and(|label| label.salt != salt)
}

/// Rebuilds the log after a version from the runs of consecutive batches.
pub struct Chain {
    start: Version,
    /// `None` while the runs so far do not pass through the start.
    log: Option<Log>,
}

impl Chain {
    pub fn new(start: Version) -> Chain {
        Chain { start, log: None }
    }

    /// Applies the runs of the next batch, and returns the log if they pass through the start.
    pub fn follow(&mut self, batch: &StoredBatch<'_>) -> Option<&mut Log> {
        for run in &batch.runs {
            let log = self.log.take();
            self.log = self.continue_with(log, run);
        }
        self.log.as_mut()
    }

    fn continue_with(&self, log: Option<Log>, run: &Run<&[u8]>) -> Option<Log> {
        let start = self.start.position;
        let mut entries = run.entries;
        let mut position = run.after;
        let mut log = if position.index <= start.index { Log::new(self.start.clone()) } else { log? };
        while position.index < start.index {
            position = position.after(image::take_entry(&mut entries)?.id);
        }
        if !log.contains(position) {
            return None;
        }
        log.truncate(position.index);
        while !entries.is_empty() {
            log.push(image::take_entry(&mut entries)?);
        }
        Some(log)
    }

    pub fn log(&self) -> Option<&Log> {
        self.log.as_ref()
    }

    pub fn into_log(self) -> Option<Log> {
        self.log
    }
}
