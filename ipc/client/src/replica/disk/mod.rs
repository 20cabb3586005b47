//! A replica's directory: the formats of its files, and all I/O on them.
//!
//! The protocol decides what is written, and hands it over as a batch for the log or as a job (see `model::work`).
//! `docs/internals/REPLICATION.md` has the argument why no acknowledged update is lost, and `docs/reference/FORMATS.md`
//! lists the files. Their formats are permanent.
//!
//! For that reason the log uses no storage crate, whose format would follow that crate's releases. The log must also
//! tell a torn end from damage, where a storage engine rolls back to its last valid commit, and it must run on the
//! simulation's disk. We know no crate that offers all three.

mod archive;
mod aside;
mod backup;
mod batch;
mod catalog;
mod export;
mod files;
mod identity;
mod inspection;
mod jobs;
mod label;
mod opening;
mod pinned;
mod progress;
mod reading;
mod recovery;
mod replay;
mod restore;
mod segments;
mod settling;
mod snapshot;
mod summary;
mod survey;
mod verification;
mod writer;

use std::hash::{BuildHasher, RandomState};
use std::path::Path;
use std::sync::Arc;

pub use self::archive::Archive;
pub use self::backup::backup;
use self::catalog::Catalog;
#[cfg(test)]
pub use self::files::File;
pub use self::files::Files;
pub use self::files::{create_directory_for, failure, sync_directory, Ownership, SystemDirectory};
pub use self::identity::{Identity, Owner, NAME as IDENTITY};
pub use self::inspection::{inspect_backup, inspect_directory, Inspection};
pub use self::jobs::JobRunner;
pub use self::opening::{open, Opened};
pub use self::progress::{Phase, Progress};
pub use self::recovery::Recovery;
pub use self::replay::Contents;
pub use self::restore::{check_vacant, restore};
pub use self::settling::recorded_index;
pub use self::summary::Summary;
pub use self::writer::LogWriter;
use crate::replica::model::work::Limits;
use crate::{Error, Result};

const LIMITS: Limits = Limits { segment: 4 << 20, log: 8 << 20, catch_up: 32 << 20, chunk: 256 << 10 };

/// A directory whose identity is known.
#[derive(Clone)]
pub struct Home {
    files: Arc<dyn Files>,
    salt: u64,
    limits: Limits,
    catalog: Arc<Catalog>,
}

impl Home {
    /// A directory that an operator works on. It gets one batch at most, so the limits play no part.
    fn new(files: Arc<dyn Files>, salt: u64) -> Home {
        Home { files, salt, limits: LIMITS, catalog: Arc::default() }
    }
}

/// Locks and opens the directory at `path`. This reads all its files.
pub fn open_path(path: &Path, owner: Owner<'_>) -> Result<Opened> {
    let refusal = |reason: String| Error::Directory(format!("{path:?}: {reason}"));
    let locked = SystemDirectory::for_replica(path).map_err(|error| refusal(error.to_string()))?;
    let Some(directory) = locked else {
        return Err(refusal("it is in use by another replica: stop that one, or use another directory".to_owned()));
    };
    let salt = RandomState::new().hash_one(path);
    let mut opened = open(Arc::new(directory), owner, salt, LIMITS).map_err(|error| refusal(error.to_string()))?;
    opened.damage = opened.damage.map(|damage| format!("the directory {path:?} was damaged: {damage}"));
    Ok(opened)
}

fn numbered(prefix: &str, number: u64) -> String {
    format!("{prefix}{number:016x}")
}

/// Decodes the output of `numbered`, and nothing else.
fn number_of(prefix: &str, name: &str) -> Option<u64> {
    let number = u64::from_str_radix(name.strip_prefix(prefix)?, 16).ok()?;
    if numbered(prefix, number) != name {
        return None;
    }
    Some(number)
}
