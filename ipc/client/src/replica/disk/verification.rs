//! Reads all files of a directory without changing any, and tells a torn end of the log from damage.
//!
//! A start needs the snapshot that the last batch names, and all batches from the last one that reaches back to that
//! snapshot. Damage anywhere else is ignored. `docs/internals/REPLICATION.md` explains the signs of a torn end.

use std::io;
use std::ops::Range;

use super::batch::{self, StoredBatch};
use super::files::damage;
use super::segments::{self, Segment, MARK_SIZE};
use super::{snapshot, Home};
use crate::replica::model::register::Register;
use crate::replica::model::stored::Snapshot;
use crate::replica::model::work::Standing;

/// The valid batches at the end of a log.
pub struct VerifiedLog {
    /// The segments with the consecutive batches that end with the newest one. A power failure during the removal of
    /// obsolete segments can leave some of those behind, with others missing in between.
    pub segments: Vec<Segment>,
    pub next_serial: u64,
    /// The standing and the register of the last batch.
    pub standing: Standing,
    pub register: Option<Register>,
    /// Whether that batch has them, and its charter is known.
    has_standing: bool,
    /// The bytes of the last batch in the last segment, if that batch may never have been synced.
    pub unconfirmed: Option<Range<u64>>,
    /// Whether the last segment has room for a mark.
    pub has_mark: bool,
    /// Why there are no earlier batches.
    gap: Option<io::Error>,
}

impl VerifiedLog {
    /// `names` are those in the directory.
    pub fn read(home: &Home, names: &[String]) -> io::Result<VerifiedLog> {
        let mark_file = segments::read_mark_file(home, names)?;
        let mut synced = mark_file.unwrap_or(0);
        let mut log = VerifiedLog {
            segments: Vec::new(),
            next_serial: 1,
            standing: Standing::default(),
            register: None,
            has_standing: true,
            unconfirmed: None,
            has_mark: false,
            gap: None,
        };
        let all = segments::among(names);
        for (place, segment) in all.iter().enumerate() {
            let is_last = place + 1 == all.len();
            let bytes = match home.files.open(&segment.name()).and_then(|file| file.read_all()) {
                Ok(bytes) => bytes,
                Err(error) if is_last => return Err(error),
                Err(error) => {
                    log.restart_at(all[place + 1].first, error);
                    continue;
                }
            };
            check_origin(home, segment, &bytes)?;
            let end = log.add_segment(*segment, &segment.batches(home, &bytes));
            synced = synced.max(segments::decode_mark(home, &bytes).unwrap_or(0));
            // A batch is synced before the next one is written.
            if is_last && batch::has_header_after(&bytes[end..], home.salt, log.next_serial) {
                return Err(damage(format!("batch {} in {} is invalid", log.next_serial, segment.name())));
            }
        }
        if log.next_serial <= synced {
            return Err(damage(format!("batch {} of the log is invalid or missing", log.next_serial)));
        }
        if log.next_serial - 1 == synced {
            log.unconfirmed = None;
        }
        let has_snapshot = names.iter().any(|name| snapshot::number_of(name).is_some());
        if has_snapshot && log.segments.is_empty() && mark_file.is_none() {
            return Err(damage("the log is missing".to_owned()));
        }
        Ok(log)
    }

    /// Takes the `batches` of the next segment, and returns where they end.
    fn add_segment(&mut self, mut segment: Segment, batches: &[StoredBatch<'_>]) -> usize {
        let first = batches.first().map_or(segment.first, |batch| batch.serial);
        if first != self.next_serial {
            let reason = format!("batch {} of the log is invalid or missing", first.saturating_sub(1));
            self.restart_at(first.max(1), damage(reason));
        }
        self.unconfirmed = None;
        let Some(last) = batches.last() else { return 0 };
        for batch in batches {
            segment.add(batch.end() as u64, batch.lowest());
            let decoded = batch.standing(self.standing.charter.take());
            self.has_standing = decoded.is_some();
            if let Some((standing, register)) = decoded {
                self.standing = standing;
                self.register = register;
            }
        }
        self.unconfirmed = Some(last.offset as u64..segment.size);
        self.has_mark = batches[0].offset >= MARK_SIZE;
        self.next_serial = last.serial.saturating_add(1);
        self.segments.push(segment);
        last.end()
    }

    /// Forgets the batches so far, because the one before `serial` cannot be used.
    fn restart_at(&mut self, serial: u64, reason: io::Error) {
        self.segments.clear();
        self.standing = Standing::default();
        self.next_serial = serial;
        self.gap = Some(reason);
    }

    /// Verifies the snapshot that the log names, and that the log reaches back to it. `names` are those in the
    /// directory.
    pub fn find_state(&mut self, home: &Home, names: &[String]) -> io::Result<Option<Snapshot>> {
        let gap = self.gap.take();
        if !self.has_standing {
            return Err(gap.unwrap_or_else(|| damage("the last batch of the log is malformed".to_owned())));
        }
        if self.standing.has_diverged {
            return Err(damage("its state has differed from that of a majority".to_owned()));
        }
        if self.standing.snapshot == 0 {
            // Without any batch after a gap, nothing says that the directory had no state.
            return match gap {
                Some(gap) if self.segments.is_empty() => Err(gap),
                _ => Ok(None),
            };
        }
        let name = snapshot::name(self.standing.snapshot);
        if !names.contains(&name) {
            return Err(damage(format!("{name} is missing")));
        }
        let snapshot = snapshot::open(home, self.standing.snapshot)?;
        if segments::first_needed(&self.segments, snapshot.version.position.index).is_none() {
            return Err(gap.unwrap_or_else(|| damage("a part of the log is missing".to_owned())));
        }
        Ok(Some(snapshot))
    }
}

/// Refuses the segment of another directory, which would otherwise pass for a torn or an obsolete one.
fn check_origin(home: &Home, segment: &Segment, bytes: &[u8]) -> io::Result<()> {
    let after_mark = bytes.get(MARK_SIZE..).unwrap_or_default();
    if batch::is_foreign(bytes, home.salt) || batch::is_foreign(after_mark, home.salt) {
        return Err(damage(format!("{} comes from another directory", segment.name())));
    }
    Ok(())
}
