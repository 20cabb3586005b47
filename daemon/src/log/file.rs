//! Opens a log file, and decides who may read a new one.

use std::fs::{File, Metadata, OpenOptions, Permissions};
use std::io;
use std::os::unix::fs::{fchown, MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::Path;
use std::sync::atomic::{AtomicU32, Ordering};

use evensong_proto::Status;
use nix::fcntl::{fcntl, FcntlArg, OFlag};
use nix::sys::stat::Mode;

use super::level::Subsystem;
use crate::failures::{self, Operation};

/// The mode of a file that has no predecessor. As with corosync, a log shipper needs no privilege to read it.
const MODE: u32 = 0o644;
const PERMISSION_BITS: u32 = 0o777;

static INHERITED_UMASK: AtomicU32 = AtomicU32::new(0);

/// Makes new log files respect the umask that the daemon was started with, which it has replaced since.
pub fn keep_umask(inherited: Mode) {
    INHERITED_UMASK.store(inherited.bits(), Ordering::Relaxed);
}

/// Opens a log file for appending. If a rotation has moved the `previous` file away and left no other, the new one gets
/// its owner, group and mode, so that the same users can read the log.
pub fn open(path: &Path, previous: Option<&File>) -> io::Result<File> {
    failures::watch(Operation::Log, path.display(), || {
        let previous = previous.map(File::metadata).transpose()?;
        let Some(previous) = previous.filter(Metadata::is_file) else {
            return open_or_create(path);
        };
        match create_like(path, &previous) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => open_or_create(path),
            created => created,
        }
    })
}

/// The code with which corosync reports this error of opening a log file.
pub fn status_of(error: &io::Error) -> Status {
    match error.raw_os_error() {
        Some(libc::ENOENT | libc::ENODEV) => Status::NotExist,
        Some(libc::EACCES) => Status::Access,
        Some(libc::ENOSPC) => Status::NoSpace,
        Some(libc::ENOMEM) => Status::NoMemory,
        _ => Status::Library,
    }
}

/// Does not wait for the reader of a FIFO. One without a reader is opened for reading too and stays non-blocking, so it
/// buffers what fits and drops the rest.
fn open_or_create(path: &Path) -> io::Result<File> {
    let mode = MODE & !INHERITED_UMASK.load(Ordering::Relaxed);
    let mut options = OpenOptions::new();
    options.append(true).create(true).mode(mode).custom_flags(libc::O_NONBLOCK);
    match options.open(path) {
        Err(error) if error.raw_os_error() == Some(libc::ENXIO) => options.read(true).open(path),
        file => {
            let file = file?;
            // This clears `O_NONBLOCK`, which was needed only for opening.
            fcntl(&file, FcntlArg::F_SETFL(OFlag::O_APPEND))?;
            Ok(file)
        }
    }
}

/// Creates a file that does not exist yet. It is private until it has its owner and group.
fn create_like(path: &Path, previous: &Metadata) -> io::Result<File> {
    let file = OpenOptions::new().append(true).create_new(true).mode(0o600).open(path)?;
    let owned = fchown(&file, Some(previous.uid()), Some(previous.gid()));
    let permitted = file.set_permissions(Permissions::from_mode(previous.mode() & PERMISSION_BITS));
    if let Err(error) = owned.and(permitted) {
        let path = path.display();
        super::warning!(Subsystem::Main, "Cannot give {path} the owner and mode of the previous log file: {error}");
    }
    Ok(file)
}
