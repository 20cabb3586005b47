//! A replica's directory: the formats of its files, and all I/O on them.
//!
//! The protocol decides what is written, and hands it over as a batch for the log or as a job (see `model::work`).
//! `docs/internals/REPLICATION.md` has the argument why no acknowledged update is lost, and `docs/reference/FORMATS.md`
//! lists the files. Their formats are permanent.

mod aside;
mod batch;
mod catalog;
mod export;
mod files;
mod identity;
mod jobs;
mod label;
mod opening;
mod reading;
mod replay;
mod segments;
mod snapshot;
mod verification;
mod writer;

use std::hash::{BuildHasher, RandomState};
use std::path::Path;
use std::sync::Arc;

use self::catalog::Catalog;
#[cfg(test)]
pub use self::files::File;
pub use self::files::Files;
use self::files::LockedDirectory;
pub use self::identity::Owner;
pub use self::jobs::JobRunner;
pub use self::opening::{open, Opened};
pub use self::replay::Contents;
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

/// Locks and opens the directory at `path`. This reads all its files.
pub fn open_path(path: &Path, owner: Owner<'_>) -> Result<Opened> {
    let refusal = |reason: String| Error::Directory(format!("{path:?}: {reason}"));
    let locked = LockedDirectory::open(path).map_err(|error| refusal(error.to_string()))?;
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
