//! Opens a directory at a replica's start: verifies every file, cuts off a torn end, and sets damaged files aside.
//!
//! Nothing is changed before all files are verified. `docs/internals/REPLICATION.md` explains how a torn end is told
//! from damage, and why a damaged directory must be given up as a whole.

use std::io;
use std::ops::Range;
use std::sync::Arc;

use super::files::{damage, is_damage, Files};
use super::identity::{self, Owner};
use super::replay::{Contents, Stored};
use super::segments::{self, LogWriter, Segment};
use super::{batch, snapshot, Home};
use crate::replica::model::work::{Limits, Standing};
use crate::replica::public::Found;

/// A directory that is ready for use.
pub struct Opened {
    pub found: Found,
    /// What was damaged, and where the files are now.
    pub damage: Option<String>,
    pub contents: Contents,
    pub writer: LogWriter,
}

/// Opens a directory. `new_salt` must be random. The error says why the directory cannot be used.
pub fn open(files: Arc<dyn Files>, owner: Owner<'_>, new_salt: u64, limits: Limits) -> io::Result<Opened> {
    let names = files.list()?;
    let fresh = Home { files, salt: new_salt, limits };
    if !names.iter().any(|name| name == identity::NAME || has_data(name)) {
        return initialize(&fresh, owner);
    }
    let reason = match open_existing(&fresh, owner, &names) {
        Err(error) if is_damage(&error) => error,
        opened => return opened,
    };
    let subdirectory = set_aside(&*fresh.files, &names)?;
    let damage = Some(format!("{reason}, so the files were moved to {subdirectory}"));
    Ok(Opened { found: Found::Damaged, damage, ..initialize(&fresh, owner)? })
}

fn has_data(name: &str) -> bool {
    super::number_of(segments::PREFIX, name).is_some() || super::number_of(snapshot::PREFIX, name).is_some()
}

fn initialize(home: &Home, owner: Owner<'_>) -> io::Result<Opened> {
    let writer = LogWriter::new(home, Vec::new(), 1)?;
    identity::write(&*home.files, owner, home.salt)?;
    let contents = Contents { home: home.clone(), standing: Standing::default(), stored: None };
    Ok(Opened { found: Found::Empty, damage: None, contents, writer })
}

/// Moves the replica's files into a new subdirectory, and returns its name.
fn set_aside(files: &dyn Files, names: &[String]) -> io::Result<String> {
    let taken = names.iter().filter_map(|name| name.strip_prefix("damaged-")?.parse::<u32>().ok());
    let subdirectory = format!("damaged-{}", u64::from(taken.max().unwrap_or(0)) + 1);
    // The identity goes first. If the power fails halfway, the remaining files cannot pass for an intact directory.
    if names.iter().any(|name| name == identity::NAME) {
        files.move_into(identity::NAME, &subdirectory)?;
        files.sync()?;
    }
    for name in names {
        if has_data(name) || name == segments::MARK {
            files.move_into(name, &subdirectory)?;
        }
    }
    files.sync()?;
    Ok(subdirectory)
}

fn open_existing(fresh: &Home, owner: Owner<'_>, names: &[String]) -> io::Result<Opened> {
    if !names.iter().any(|name| name == identity::NAME) {
        return Err(damage(format!("{} is missing", identity::NAME)));
    }
    let home = Home { salt: identity::check(&*fresh.files, owner)?, ..fresh.clone() };
    let log = VerifiedLog::read(&home, names)?;
    let stored = log.find_state(&home)?;

    log.repair_end(&home)?;
    let mut needed = Vec::from_iter(log.segments.iter().map(Segment::name));
    needed.push(snapshot::name(log.standing.snapshot));
    for name in names {
        if has_data(name) && !needed.contains(name) {
            home.files.remove(name)?;
        }
    }
    let writer = LogWriter::new(&home, log.segments, log.next_serial)?;
    let found = if stored.is_some() { Found::Intact } else { Found::Empty };
    Ok(Opened { found, damage: None, contents: Contents { home, standing: log.standing, stored }, writer })
}

/// The valid batches of a log.
struct VerifiedLog {
    /// The consecutive segments that end with the newest one. A power failure during the removal of obsolete segments
    /// can leave some of those behind, with others missing in between.
    segments: Vec<Segment>,
    next_serial: u64,
    /// The standing of the last batch.
    standing: Standing,
    /// The bytes of the last batch in the last segment, if that batch may never have been synced.
    unconfirmed: Option<Range<u64>>,
}

impl VerifiedLog {
    fn read(home: &Home, names: &[String]) -> io::Result<VerifiedLog> {
        let synced = segments::read_mark(home)?;
        let mut log =
            VerifiedLog { segments: Vec::new(), next_serial: 1, standing: Standing::default(), unconfirmed: None };
        let all = segments::among(names);
        for (place, segment) in all.iter().enumerate() {
            let rest = log.add_segment(home, *segment)?;
            // A segment is synced before the next one begins, and a batch before the next one is written.
            let is_last = place + 1 == all.len();
            let was_synced = if is_last {
                batch::has_header_after(&rest, home.salt, log.next_serial)
            } else {
                rest.iter().any(|byte| *byte != 0)
            };
            if was_synced {
                return Err(damage(format!("batch {} in {} is invalid", log.next_serial, segment.name())));
            }
        }
        if log.next_serial <= synced {
            return Err(damage(format!("batch {} of the log is invalid or missing", log.next_serial)));
        }
        if log.next_serial - 1 == synced {
            log.unconfirmed = None;
        }
        Ok(log)
    }

    /// Reads the next segment, and returns its bytes after the last valid batch.
    fn add_segment(&mut self, home: &Home, mut segment: Segment) -> io::Result<Vec<u8>> {
        if segment.first != self.next_serial {
            self.segments.clear();
        }
        let bytes = segment.read(home)?;
        let batches = segment.batches(home, &bytes);
        for batch in &batches {
            segment.add(batch.bytes.len(), batch.lowest());
        }
        self.unconfirmed = None;
        if let Some(last) = batches.last() {
            self.standing = last.standing().ok_or_else(|| damage(format!("{} has no standing", segment.name())))?;
            self.unconfirmed = Some(segment.size - last.bytes.len() as u64..segment.size);
        }
        self.next_serial = segment.first.saturating_add(batches.len() as u64).max(1);
        self.segments.push(segment);
        Ok(bytes[segment.size as usize..].to_vec())
    }

    /// Verifies the snapshot that the log names, and that the log reaches back to it.
    fn find_state(&self, home: &Home) -> io::Result<Option<Stored>> {
        let incomplete = || damage("a part of the log is missing".to_owned());
        if self.standing.snapshot == 0 {
            // Only a snapshot lets a replica remove the first segment.
            if self.segments.first().is_some_and(|segment| segment.first != 1) {
                return Err(incomplete());
            }
            return Ok(None);
        }
        let (snapshot, version) = snapshot::open(home, self.standing.snapshot)?;
        let first = segments::first_needed(&self.segments, version.position.index).ok_or_else(incomplete)?;
        Ok(Some(Stored { snapshot, version, segments: self.segments[first..].to_vec() }))
    }

    /// Cuts off what follows the last valid batch, and makes sure that this batch is on the disk.
    fn repair_end(&self, home: &Home) -> io::Result<()> {
        let Some(last) = self.segments.last() else { return Ok(()) };
        let file = home.files.open(&last.name())?;
        if let Some(range) = &self.unconfirmed {
            // A sync alone is not enough: after a failed sync, Linux keeps the bytes in its cache as if they were
            // written.
            file.write(range.start, &file.read_range(range.start, range.end)?)?;
        }
        file.truncate(last.size)?;
        file.sync()
    }
}
