//! Makes a replica's directory from a backup.
//!
//! The backup's body becomes the snapshot file, and one batch names it with a charter that begins a new history. The
//! file `identity` comes last, so a start takes whatever a power failure leaves for damaged files, and sets them aside.

use std::io::{self, Read};
use std::sync::Arc;

use super::archive::{damaged, Archive, Description};
use super::files::Files;
use super::identity::{self, Owner};
use super::progress::{Phase, Progress};
use super::segments::{Segment, MARK_FILE};
use super::snapshot::{self, Draft};
use super::writer::{End, LogWriter};
use super::{aside, opening, Home};
use crate::replica::model::charter::{Charter, Purpose};
use crate::replica::model::work::{Batch, Run, Standing};

/// The number of the snapshot file.
const SNAPSHOT: u64 = 1;

/// Fails if the directory has files of a replica.
pub fn check_vacant(files: &dyn Files) -> io::Result<()> {
    let names = files.list()?;
    if opening::is_used(&names) || aside::has_copies(&names) {
        let text = "the directory has files of a replica: rename it, and remove it once the restored group is sound";
        return Err(io::Error::new(io::ErrorKind::AlreadyExists, text));
    }
    Ok(())
}

/// Fills a directory for the replica of `node`. `salt` must be random, and `clock_ns` is the time since 1970.
pub fn restore(
    archive: Archive<impl Read>,
    files: Arc<dyn Files>,
    node: u32,
    salt: u64,
    clock_ns: u64,
    progress: &Progress,
) -> io::Result<()> {
    check_vacant(&*files)?;
    let home = Home::new(files, salt);
    let filled = fill(&home, archive, node, clock_ns, progress);
    if filled.is_err() {
        // The first error is the one to report. Files that stay are complete, or have no identity.
        let _ = remove_files(&*home.files);
    }
    filled
}

fn fill(home: &Home, archive: Archive<impl Read>, node: u32, clock_ns: u64, progress: &Progress) -> io::Result<()> {
    progress.begin(Phase::Copying, archive.description().body_size());
    let mut draft = Draft::create(home, SNAPSHOT)?;
    let description = archive.read_body(progress, |block| draft.extend(block))?;
    progress.begin(Phase::Syncing, 0);
    if draft.seal_with_entries(description.state_size)? != description.version {
        return Err(damaged("its entries do not lead to its version"));
    }
    let mut writer = LogWriter::new(home, End::OF_EMPTY_LOG, &[])?;
    writer.append(&first_batch(&description, clock_ns))?;
    identity::write(&*home.files, Owner { group: &description.group, node }, home.salt)
}

fn first_batch(description: &Description, clock_ns: u64) -> Batch {
    let Description { version, charter, last_history, .. } = description;
    let charter = Charter::mandate(charter.as_deref(), version, *last_history, Purpose::Restore, clock_ns);
    let standing = Standing {
        snapshot: SNAPSHOT,
        last_history: charter.generation(),
        charter: Some(Arc::new(charter)),
        ..Standing::default()
    };
    Batch {
        applied: version.position.index,
        runs: vec![Run { after: version.position, entries: Vec::new() }],
        standing,
        register: None,
        snapshot_index: Some(version.position.index),
        retained: 0,
        overruled: None,
    }
}

/// Removes all that `fill` may have written, beginning with the identity.
fn remove_files(files: &dyn Files) -> io::Result<()> {
    let segment = Segment::new(End::OF_EMPTY_LOG.next_serial).name();
    for name in [identity::NAME, identity::UNFINISHED, MARK_FILE, &segment, &snapshot::name(SNAPSHOT)] {
        match files.remove(name) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            removed => removed?,
        }
    }
    files.sync()
}
