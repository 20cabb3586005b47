//! Opens a directory at a replica's start: verifies it, migrates it, cuts off a torn end, and sets damaged files aside.
//!
//! Nothing is changed before all files are verified. An operation that fails is no damage: the start fails, and the
//! files stay. `docs/internals/REPLICATION.md` explains why a damaged directory must be given up as a whole.

use std::io;
use std::sync::Arc;

use super::files::{is_damage, Files};
use super::identity::{self, Identity, Owner};
use super::replay::Contents;
use super::segments::{self, Segment, MARK_FILE};
use super::verification::VerifiedLog;
use super::writer::{End, LogWriter};
use super::{aside, snapshot, Home};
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
    let fresh = Home { files, salt: new_salt, limits, catalog: Arc::default() };
    if !is_used(&names) {
        return initialize(&fresh, owner);
    }
    let reason = match open_existing(&fresh, owner, &names) {
        Err(error) if is_damage(&error) => error,
        opened => return opened,
    };
    let damaged = Vec::from_iter(names.iter().filter(|name| has_data(name) || *name == MARK_FILE).cloned());
    let moved = aside::move_damaged(&*fresh.files, &damaged, &names);
    let subdirectory = moved.map_err(|error| io::Error::other(format!("{reason}, and {error}")))?;
    let damage = Some(format!("{reason}, so the files were moved to {subdirectory}"));
    Ok(Opened { found: Found::Damaged, damage, ..initialize(&fresh, owner)? })
}

/// Whether a replica has used a directory with these names.
pub fn is_used(names: &[String]) -> bool {
    names.iter().any(|name| name == identity::NAME || has_data(name))
}

pub fn has_data(name: &str) -> bool {
    super::number_of(segments::PREFIX, name).is_some() || snapshot::number_of(name).is_some()
}

fn initialize(home: &Home, owner: Owner<'_>) -> io::Result<Opened> {
    let names = home.files.list()?;
    let writer = LogWriter::new(home, End::OF_EMPTY_LOG, &names)?;
    identity::write(&*home.files, owner, home.salt)?;
    let contents = Contents {
        home: home.clone(),
        standing: Standing::default(),
        register: None,
        snapshot: None,
        leftovers: Vec::new(),
        has_copies: aside::has_copies(&names),
    };
    Ok(Opened { found: Found::Empty, damage: None, contents, writer })
}

fn open_existing(fresh: &Home, owner: Owner<'_>, names: &[String]) -> io::Result<Opened> {
    let identity = Identity::read_among(&*fresh.files, names)?;
    identity.check(owner)?;
    let home = Home { salt: identity.salt, catalog: Arc::default(), ..fresh.clone() };
    let mut log = VerifiedLog::read(&home, names)?;
    let snapshot = log.find_state(&home, names)?;

    repair_end(&home, &log, names)?;
    let leftovers = remove_unneeded(&home, &log, names);
    if identity.needs_migration() {
        identity::write(&*home.files, owner, home.salt)?;
    }
    let named = snapshot.as_ref().map(|snapshot| (log.standing.snapshot, snapshot.version.position.index));
    let end = End { next_serial: log.next_serial, has_mark: log.has_mark, snapshot: named };
    *home.catalog.segments() = log.segments;
    let writer = LogWriter::new(&home, end, names)?;
    let found = if snapshot.is_some() { Found::Intact } else { Found::Empty };
    let contents = Contents {
        home,
        standing: log.standing,
        register: log.register,
        snapshot,
        leftovers,
        has_copies: aside::has_copies(names),
    };
    Ok(Opened { found, damage: None, contents, writer })
}

/// Cuts off what follows the last valid batch, and makes sure that this batch is on the disk.
pub fn repair_end(home: &Home, log: &VerifiedLog, names: &[String]) -> io::Result<()> {
    // The next batch may go into the previous segment, so a segment without a valid batch must not come back.
    let torn = Segment::new(log.next_serial).name();
    if names.contains(&torn) {
        home.files.remove(&torn)?;
        home.files.sync()?;
    }
    let Some(last) = log.segments.last() else { return Ok(()) };
    let file = home.files.open(&last.name())?;
    if let Some(range) = &log.unconfirmed {
        // A sync alone is not enough: after a failed sync, Linux keeps the bytes in its cache as if they were written.
        file.write(range.start, &file.read_range(range.start, range.end)?)?;
    }
    file.truncate(last.size)?;
    file.sync()
}

/// Removes unfinished and obsolete files, and returns those whose removal has failed.
fn remove_unneeded(home: &Home, log: &VerifiedLog, names: &[String]) -> Vec<String> {
    let mut kept = Vec::from_iter(log.segments.iter().map(Segment::name));
    kept.extend([snapshot::name(log.standing.snapshot), Segment::new(log.next_serial).name()]);
    let mut leftovers = Vec::new();
    for name in names.iter().filter(|name| has_data(name) && !kept.contains(name)) {
        let removed = home.files.remove(name);
        if removed.is_err() {
            leftovers.push(name.clone());
        }
    }
    leftovers
}
