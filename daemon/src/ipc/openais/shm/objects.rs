//! System V objects that a client creates and names. The daemon uses and removes them with its own privileges, so it
//! accepts only objects like those that the client libraries create, and leaves any other object untouched.
//!
//! The daemon marks a segment for removal at once, and the kernel frees it when the last process detaches. A semaphore
//! set has no such deferred removal, so an empty file in the run directory records it. The next daemon uses these files
//! to remove the sets that a killed daemon has left behind.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use nix::sys::socket::UnixCredentials;

use crate::sys::mapping::Mapping;
use crate::sys::sysv::{Segment, SemaphoreSet};

/// The prefix of the file name that records a semaphore set. The set's key and id follow.
const RECORD: &str = "sem-";

/// Maps a segment of `size` bytes that the peer has created.
pub fn claim_segment(key: u32, size: u32, peer: &UnixCredentials) -> io::Result<Mapping> {
    let claim = || {
        let segment = Segment::find(key)?;
        let status = segment.status()?;
        if (status.shm_perm.cuid, status.shm_cpid, status.shm_segsz) != (peer.uid(), peer.pid(), size as usize) {
            return Err(io::Error::other(format!("expected {size} bytes that this process created")));
        }
        let mapping = Mapping::attach(segment, size);
        segment.remove()?;
        mapping
    };
    claim().map_err(|error| describe("segment", key, &error))
}

fn describe(kind: &str, key: u32, error: &io::Error) -> io::Error {
    let hint = if error.kind() == io::ErrorKind::NotFound { "; run it in the daemon's IPC namespace" } else { "" };
    io::Error::other(format!("System V {kind} {key:#x}: {error}{hint}"))
}

/// The records of the semaphore sets in use.
#[derive(Clone, Debug)]
pub struct Registry(PathBuf);

impl Registry {
    /// Removes the sets that are recorded in `run_dir`, which the daemon has locked.
    pub fn recover(run_dir: &Path) -> Registry {
        for entry in fs::read_dir(run_dir).into_iter().flatten().flatten() {
            let Some((key, id)) = entry.file_name().to_str().and_then(parse) else { continue };
            // The id must match too: a key can be reused at once, whereas an id contains a sequence number.
            if let Some(set) = SemaphoreSet::find(key).ok().filter(|set| set.0 == id) {
                let _may_be_gone = set.remove();
            }
            let _retried_at_next_start = fs::remove_file(entry.path());
        }
        Registry(run_dir.to_owned())
    }

    /// Takes over an unused semaphore set that the peer has created, and records it in the run directory. That file
    /// also keeps a second connection from claiming the set.
    pub fn claim(&self, key: u32, peer: &UnixCredentials) -> io::Result<ClaimedSet> {
        let claim = || {
            let set = SemaphoreSet::find(key)?;
            let status = set.status()?;
            if (status.sem_perm.cuid, status.sem_nsems, status.sem_otime) != (peer.uid(), 3, 0) {
                return Err(io::Error::other(format!("expected 3 unused semaphores of uid {}", peer.uid())));
            }
            // Setting the owner needs the same permission as removing the set, so setting it to its current value tests
            // that permission. The daemon must be able to remove the set, or the thread that waits on it would never
            // end.
            set.set_owner(status.sem_perm.uid, status.sem_perm.gid)?;
            let record = self.0.join(format!("{RECORD}{key}-{}", set.0));
            File::options().write(true).create_new(true).mode(0o600).open(&record)?;
            Ok(ClaimedSet { set, record })
        };
        claim().map_err(|error| describe("semaphore set", key, &error))
    }
}

fn parse(name: &str) -> Option<(u32, i32)> {
    let (key, id) = name.strip_prefix(RECORD)?.split_once('-')?;
    key.parse().ok().zip(id.parse().ok())
}

/// A semaphore set that is removed on drop.
#[derive(Debug)]
pub struct ClaimedSet {
    pub set: SemaphoreSet,
    record: PathBuf,
}

impl Drop for ClaimedSet {
    fn drop(&mut self) {
        let _may_be_gone = self.set.remove();
        let _retried_at_next_start = fs::remove_file(&self.record);
    }
}
