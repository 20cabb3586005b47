//! The directory in `/dev/shm` through which a client opens its ring buffers.
//!
//! Its name is random and only the daemon can write to it, so no file in it can be planted or replaced. It is removed
//! at the client's first request. Until then, the daemon holds a `flock` on it, which distinguishes it from a directory
//! that a killed daemon left behind.

use std::fs::{self, DirBuilder, File, Permissions};
use std::io;
use std::os::unix::fs::{fchown, DirBuilderExt, MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::Path;

use nix::fcntl::{Flock, FlockArg};
use nix::sys::statvfs::statvfs;
use nix::unistd::geteuid;

const PARENT: &str = "/dev/shm";
const PREFIX: &str = "qb-evensong-";

/// The directory of one connection; dropping it removes it.
#[derive(Debug)]
pub struct Directory {
    path: String,
    /// The client's uid, which will own the files; `None` for root and the daemon's own user, who have access anyway.
    owner: Option<u32>,
    /// The paths of its files. They are kept for the removal, because listing the directory would need a free
    /// descriptor.
    files: Vec<String>,
    lock: Option<Flock<File>>,
}

impl Directory {
    /// Creates a directory for files with a total size of `bytes`. Fails if `/dev/shm` lacks that much free space,
    /// which the client will allocate when it opens the files.
    pub fn create(uid: u32, gid: u32, bytes: u64) -> io::Result<Directory> {
        let space = statvfs(PARENT)?;
        // A tmpfs without a size limit reports no blocks.
        if space.blocks() > 0 && u128::from(space.blocks_available()) * u128::from(space.fragment_size()) < bytes.into()
        {
            return Err(nix::Error::ENOSPC.into());
        }
        let random = getrandom::u64().map_err(|error| io::Error::other(error.to_string()))?;
        let path = format!("{PARENT}/{PREFIX}{random:016x}");
        DirBuilder::new().mode(0o700).create(&path)?;
        let owner = (uid != 0 && uid != geteuid().as_raw()).then_some(uid);
        let mut directory = Directory { path, owner, files: Vec::new(), lock: None };
        let handle = directory.lock.insert(lock(Path::new(&directory.path))?);
        if owner.is_some() {
            fchown(&**handle, None, Some(gid))?;
            handle.set_permissions(Permissions::from_mode(0o710))?;
        }
        Ok(directory)
    }

    /// The path of the file `name` in this directory.
    pub fn path(&self, name: &str) -> String {
        format!("{}/{name}", self.path)
    }

    /// Creates a sparse file for the client.
    pub fn file(&mut self, name: &str, len: u32) -> io::Result<File> {
        let file = File::options().read(true).write(true).create_new(true).mode(0o600).open(self.path(name))?;
        self.files.push(self.path(name));
        file.set_len(len.into())?;
        self.owner.map_or(Ok(()), |owner| fchown(&file, Some(owner), None))?;
        Ok(file)
    }
}

impl Drop for Directory {
    fn drop(&mut self) {
        // Errors are ignored. A file may be gone already, because libqb removes those that it fails to allocate. If
        // anything is left behind, the daemon removes it at its next start.
        self.files.iter().for_each(|file| drop(fs::remove_file(file)));
        let _removed = fs::remove_dir(&self.path);
    }
}

fn lock(path: &Path) -> io::Result<Flock<File>> {
    let directory = File::options().read(true).custom_flags(libc::O_DIRECTORY | libc::O_NOFOLLOW).open(path)?;
    Flock::lock(directory, FlockArg::LockExclusiveNonblock).map_err(|(_, error)| error.into())
}

/// Removes the directories of dead daemons. A locked directory stays, because a running daemon in another network
/// namespace may share `/dev/shm`.
pub fn remove_stale() {
    for entry in fs::read_dir(PARENT).into_iter().flatten().flatten() {
        let is_evensong = entry.file_name().to_string_lossy().starts_with(PREFIX)
            && entry.metadata().is_ok_and(|found| found.uid() == geteuid().as_raw());
        if is_evensong && lock(&entry.path()).is_ok() {
            // A failure only wastes space.
            let _removed = fs::remove_dir_all(entry.path());
        }
    }
}
