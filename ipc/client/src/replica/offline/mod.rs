//! Backs up, inspects, restores and recovers the directory of a [`Replica`](crate::Replica).
//!
//! These are the operations of `evensong replica backup`, `inspect`, `restore` and `recover`. They need no code in
//! the program, and only a backup uses the daemon. They stream, so their memory does not grow with the state. They keep
//! a descriptor for each file of the directory, which is about one for each 8 MB of state.
//!
//! An error has the kind [`InvalidData`](io::ErrorKind::InvalidData) for damaged files,
//! [`AlreadyExists`](io::ErrorKind::AlreadyExists) if a file would be overwritten, and
//! [`ResourceBusy`](io::ErrorKind::ResourceBusy) for a directory that a replica uses.
//!
//! ```no_run
//! use std::time::Duration;
//!
//! use evensong_client::offline::{self, Progress, Restore};
//! use evensong_client::Daemon;
//!
//! let progress = Progress::default();
//! let timeout = Duration::from_secs(60);
//! let backup = offline::backup(&Daemon::from_env(), "/var/lib/jobs/state", "/srv/jobs.backup", timeout, &progress)?;
//! if let Some(doubt) = backup.doubt {
//!     eprintln!("the backup may lack updates: {doubt}");
//! }
//!
//! // All replicas are stopped, and their directories are gone.
//! Restore::prepare("/srv/jobs.backup", "/var/lib/jobs/state", 1)?.commit(&progress)?;
//! # Ok::<(), std::io::Error>(())
//! ```

mod currency;
mod output;

use std::hash::{BuildHasher, RandomState};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use std::{fmt, fs, io};

use self::currency::Currency;
use self::output::Output;
use super::disk::{self, failure, Archive, Files, Ownership, SystemDirectory};
pub use super::disk::{Inspection, Phase, Progress, Summary};
pub use super::model::charter::Purpose;
use crate::Daemon;

/// A backup that was written.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[must_use = "the backup may lack updates"]
pub struct Backup {
    /// What the file has.
    pub summary: Summary,
    /// `None` if the file has every update that had succeeded on any node before the call. Otherwise, this is the
    /// reason why that is not known. The file is valid in both cases.
    pub doubt: Option<String>,
}

/// Writes the state in the directory of a running or stopped replica to a new file, which only its owner can read.
///
/// The call first has the replica confirm, through its `daemon`, that the directory is current. That takes a majority
/// of the group, like a read. If it fails, or takes longer than `timeout`, the result has a [`Backup::doubt`]. The call
/// does not change the directory. The file gets its name only when it is complete and synced.
pub fn backup(
    daemon: &Daemon,
    directory: impl AsRef<Path>,
    file: impl AsRef<Path>,
    timeout: Duration,
    progress: &Progress,
) -> io::Result<Backup> {
    let directory = Arc::new(SystemDirectory::for_reading(directory.as_ref())?);
    check_outside(file.as_ref(), directory.path())?;
    let mut output = Output::create(file.as_ref())?;
    let confirmed = Currency::new(&directory, timeout, progress).establish(daemon);
    let due = confirmed.as_ref().map_or(u64::MAX, |stamp| stamp.position);
    let summary = disk::backup(&*directory, &mut output, due, clock_ns(), progress)?;
    progress.begin(Phase::Syncing, 0);
    output.publish()?;
    let applied = summary.applied;
    let doubt = match confirmed {
        Ok(stamp) if applied.history == stamp.history && applied.position >= stamp.position => None,
        Ok(stamp) => Some(format!("the group was at {stamp}, and the directory is at {applied}")),
        Err(doubt) => Some(doubt),
    };
    Ok(Backup { summary, doubt })
}

/// A backup inside the directory would be lost with it, and a restore begins by renaming or deleting that.
fn check_outside(file: &Path, directory: &Path) -> io::Result<()> {
    let file = std::path::absolute(file).map_err(failure("find", file))?;
    // The creation of the file reports a parent that is missing.
    let Some(Ok(parent)) = file.parent().map(fs::canonicalize) else { return Ok(()) };
    if parent.starts_with(fs::canonicalize(directory).map_err(failure("find", directory))?) {
        let text = format!("{file:?} is inside the directory, and would be lost with it: choose another place");
        return Err(io::Error::new(io::ErrorKind::InvalidInput, text));
    }
    Ok(())
}

/// Verifies and describes a backup, a replica's directory, or a subdirectory that a replica has set aside. It changes
/// nothing, and the replica may be running.
pub fn inspect(path: impl AsRef<Path>, progress: &Progress) -> io::Result<Inspection> {
    let path = path.as_ref();
    if path.is_dir() {
        return disk::inspect_directory(&SystemDirectory::for_reading(path)?, progress);
    }
    disk::inspect_backup(fs::File::open(path).map_err(failure("open", path))?, progress)
}

/// Makes a replica's directory from a backup. All updates after the backup are lost.
///
/// Restore on one node or on all, while all replicas are stopped. The directories of the other nodes must be empty or
/// missing. The group starts a new history once every node has a replica. Absent nodes must stay off or be wiped,
/// because out of reach they could form a majority of their own.
///
/// The id of the new history exceeds that of the backup, and is at least the time of this node's clock. So stamps keep
/// rising if that clock is later than every earlier start of a replica.
pub struct Restore {
    archive: Archive<fs::File>,
    path: PathBuf,
    node: u32,
    ownership: Ownership,
    /// The locked directory, if it exists.
    existing: Option<SystemDirectory>,
}

impl Restore {
    /// Reads the description of the backup, and checks that the directory has no files of a replica. Nothing is changed
    /// yet. The directory or its parent must exist. If the caller is root, the new files get the owner of that one.
    pub fn prepare(file: impl AsRef<Path>, directory: impl AsRef<Path>, node: u32) -> io::Result<Restore> {
        let file = file.as_ref();
        let archive = Archive::open(fs::File::open(file).map_err(failure("open", file))?)?;
        let path = std::path::absolute(&directory).map_err(failure("find", directory.as_ref()))?;
        if !path.try_exists().map_err(failure("examine", &path))? {
            let ownership = Ownership::of(path.parent().unwrap_or(&path))?;
            return Ok(Restore { archive, path, node, ownership, existing: None });
        }
        let ownership = Ownership::of(&path)?;
        let existing = SystemDirectory::for_operator(&path, ownership)?;
        disk::check_vacant(&existing)?;
        Ok(Restore { archive, path, node, ownership, existing: Some(existing) })
    }

    /// What the backup has.
    pub fn summary(&self) -> Summary {
        self.archive.summary()
    }

    /// Verifies the backup while it writes the directory. After a failure, it removes what it has written.
    pub fn commit(self, progress: &Progress) -> io::Result<()> {
        let Restore { archive, path, node, ownership, existing } = self;
        let salt = RandomState::new().hash_one(&path);
        let fill = |directory| disk::restore(archive, Arc::new(directory), node, salt, clock_ns(), progress);
        if let Some(directory) = existing {
            return fill(directory);
        }
        disk::create_directory_for(&path, ownership)?;
        let filled = SystemDirectory::for_operator(&path, ownership).and_then(fill);
        if filled.is_err() {
            // The first error is the one to report, and a directory that stays has no state.
            let _ = fs::remove_dir(&path);
        }
        filled
    }
}

impl fmt::Debug for Restore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Restore").field("directory", &self.path).field("node", &self.node).finish_non_exhaustive()
    }
}

/// Lets one stopped replica go on alone, when a majority of the nodes is gone for good.
///
/// Recover only the survivor with the greatest [`Summary::rank`]. It keeps every entry of its log, and starts a new
/// history, even without quorum. Updates that only other nodes have are lost. Other replicas count once they have
/// caught up, and one that has such updates stops and keeps its files. Absent nodes must stay off or be wiped, because
/// out of reach they could form a majority of their own.
pub struct Recovery(disk::Recovery);

impl Recovery {
    /// Locks and verifies the directory. Nothing is changed yet.
    pub fn prepare(directory: impl AsRef<Path>, progress: &Progress) -> io::Result<Recovery> {
        let path = directory.as_ref();
        // The replica's user need not own the directory itself. Without an identity, the verification fails.
        let ownership = Ownership::of(&path.join(disk::IDENTITY)).or_else(|_| Ownership::of(path))?;
        let files = SystemDirectory::for_operator(path, ownership)?;
        Ok(Recovery(disk::Recovery::prepare(Arc::new(files), progress)?))
    }

    /// What the directory has.
    pub fn summary(&self) -> Summary {
        self.0.summary()
    }

    /// Records the recovery, which takes effect at the replica's next start. If the caller is root, new files get the
    /// owner of the existing ones.
    pub fn commit(self) -> io::Result<()> {
        self.0.commit(clock_ns())
    }
}

impl fmt::Debug for Recovery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Recovery").field(&self.summary()).finish()
    }
}

/// A clock before 1970 or after 2554 counts as 0. A new history still exceeds all that the files remember.
fn clock_ns() -> u64 {
    let elapsed = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    elapsed.as_nanos().try_into().unwrap_or(0)
}
