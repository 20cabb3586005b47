//! The operations on a directory that a replica needs. The simulation replaces them with a disk that has faults.

use std::fs::{self, DirBuilder, OpenOptions, TryLockError};
use std::io;
use std::os::unix::fs::{DirBuilderExt, FileExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use nix::libc::{O_DIRECTORY, O_NOFOLLOW, O_NONBLOCK};

use crate::replica::public::Source;

/// How long a start waits for the lock. A replica that has just been dropped or killed may still be closing its files.
const LOCK_TIMEOUT: Duration = Duration::from_secs(1);
const LOCK_RETRY: Duration = Duration::from_millis(10);
/// How often a failed read is repeated, and after which pause. A path to a disk can fail for a moment.
const READ_RETRIES: u32 = 3;
const READ_RETRY: Duration = Duration::from_millis(50);

/// A directory. A change of its names is permanent only after `sync`.
pub trait Files: Send + Sync {
    fn list(&self) -> io::Result<Vec<String>>;
    /// Creates an empty file, in place of any other with this name.
    fn create(&self, name: &str) -> io::Result<Arc<dyn File>>;
    fn open(&self, name: &str) -> io::Result<Arc<dyn File>>;
    fn remove(&self, name: &str) -> io::Result<()>;
    fn rename(&self, from: &str, to: &str) -> io::Result<()>;
    /// Moves a file into a subdirectory, which it creates if necessary.
    fn move_into(&self, name: &str, subdirectory: &str) -> io::Result<()>;
    /// Gives files a second name in such a subdirectory, unless they have it.
    fn link_into(&self, names: &[String], subdirectory: &str) -> io::Result<()>;
    /// Where the directory is, for messages.
    fn path(&self) -> &Path;
    fn sync(&self) -> io::Result<()>;
}

/// An open file. A change of its bytes is permanent only after `sync`.
pub trait File: Source {
    fn size(&self) -> io::Result<u64>;
    fn write(&self, offset: u64, bytes: &[u8]) -> io::Result<()>;
    fn truncate(&self, size: u64) -> io::Result<()>;
    fn sync(&self) -> io::Result<()>;
    /// Whether the path by which it was opened still leads to it.
    fn is_in_place(&self) -> io::Result<bool>;

    fn read_all(&self) -> io::Result<Vec<u8>> {
        self.read_range(0, self.size()?)
    }
}

/// An error that stands for damaged files, as opposed to an operation that has failed.
pub fn damage(description: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, description)
}

pub fn is_damage(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::InvalidData
}

/// The user and the group that own a file.
#[derive(Clone, Copy, Debug)]
pub struct Ownership {
    user: u32,
    group: u32,
}

impl Ownership {
    pub fn of(path: &Path) -> io::Result<Ownership> {
        let metadata = fs::metadata(path).map_err(failure("examine", path))?;
        Ok(Ownership { user: metadata.uid(), group: metadata.gid() })
    }

    /// Hands a new file over. Only root can do that, and any other user works on its own behalf.
    fn apply(self, file: &fs::File, path: &Path) -> io::Result<()> {
        if !nix::unistd::geteuid().is_root() {
            return Ok(());
        }
        match std::os::unix::fs::fchown(file, Some(self.user), Some(self.group)) {
            // The owner has no id in this user namespace, so no replica here runs as that user.
            Err(error) if error.kind() == io::ErrorKind::InvalidInput => Ok(()),
            changed => changed.map_err(failure("change the owner of", path)),
        }
    }
}

/// On whose behalf a directory is open.
#[derive(Clone, Copy, Debug)]
enum Access {
    Replica,
    /// An operator reads it, while a replica may hold the lock.
    Reader,
    /// An operator changes it for the user who runs the replica. The operator may be root, so no symbolic link of that
    /// user is followed.
    Operator(Ownership),
}

/// A directory of the operating system. This process has locked it, unless it only reads.
pub struct SystemDirectory {
    path: PathBuf,
    handle: fs::File,
    access: Access,
}

impl SystemDirectory {
    /// Creates the directory if it is missing, and locks it. Returns `None` if it stays locked by another replica.
    pub fn for_replica(path: &Path) -> io::Result<Option<SystemDirectory>> {
        create_directory(&std::path::absolute(path).map_err(failure("find", path))?)?;
        SystemDirectory::open(path, Access::Replica)?.lock()
    }

    pub fn for_reading(path: &Path) -> io::Result<SystemDirectory> {
        SystemDirectory::open(path, Access::Reader)
    }

    /// Locks an existing directory, whose new files get this ownership.
    pub fn for_operator(path: &Path, ownership: Ownership) -> io::Result<SystemDirectory> {
        let locked = SystemDirectory::open(path, Access::Operator(ownership))?.lock()?;
        let text = "it is in use by a replica: stop that replica first";
        locked.ok_or_else(|| io::Error::new(io::ErrorKind::ResourceBusy, text))
    }

    fn open(path: &Path, access: Access) -> io::Result<SystemDirectory> {
        // The program may change its working directory later.
        let path = std::path::absolute(path).map_err(failure("find", path))?;
        let handle = OpenOptions::new().read(true).custom_flags(O_DIRECTORY).open(&path);
        let handle = handle.map_err(failure("open", &path))?;
        Ok(SystemDirectory { path, handle, access })
    }

    fn lock(self) -> io::Result<Option<SystemDirectory>> {
        let start = Instant::now();
        loop {
            match self.handle.try_lock() {
                Ok(()) => return Ok(Some(self)),
                Err(TryLockError::Error(error)) => return Err(failure("lock", &self.path)(error)),
                Err(TryLockError::WouldBlock) if start.elapsed() >= LOCK_TIMEOUT => return Ok(None),
                Err(TryLockError::WouldBlock) => std::thread::sleep(LOCK_RETRY),
            }
        }
    }

    /// Whether a replica holds the lock, or that cannot be known. A replica that starts meanwhile retries its lock.
    pub fn may_be_in_use(&self) -> bool {
        assert!(matches!(self.access, Access::Reader), "the test would release this process's own lock");
        if self.handle.try_lock_shared().is_err() {
            return true;
        }
        // If the call fails, the lock ends with the descriptor.
        let _ = self.handle.unlock();
        false
    }

    fn open_with(&self, name: &str, options: &mut OpenOptions) -> io::Result<OpenFile> {
        match self.access {
            Access::Replica => options.write(true),
            // Without the flag, a pipe in place of a file would block the call.
            Access::Reader => options.custom_flags(O_NONBLOCK),
            Access::Operator(_) => options.write(true).custom_flags(O_NOFOLLOW),
        };
        let path = self.path.join(name);
        let file = options.read(true).mode(0o600).open(&path).map_err(failure("open", &path))?;
        Ok(OpenFile { path, file })
    }
}

/// Creates a directory with this ownership, whose parent exists. Fails if the name is taken.
pub fn create_directory_for(path: &Path, ownership: Ownership) -> io::Result<()> {
    DirBuilder::new().mode(0o700).create(path).map_err(failure("create", path))?;
    let handle = OpenOptions::new().read(true).custom_flags(O_DIRECTORY | O_NOFOLLOW).open(path);
    ownership.apply(&handle.map_err(failure("open", path))?, path)?;
    sync_directory(&path.join(".."))
}

/// Creates a directory and its missing parents, and syncs each new name.
fn create_directory(path: &Path) -> io::Result<()> {
    let Some(parent) = path.parent() else { return Ok(()) };
    if path.is_dir() {
        return Ok(());
    }
    create_directory(parent)?;
    // With `recursive`, it is no error that another process has just created the directory.
    DirBuilder::new().recursive(true).mode(0o700).create(path).map_err(failure("create", path))?;
    sync_directory(parent)
}

pub fn sync_directory(path: &Path) -> io::Result<()> {
    let directory = fs::File::open(path).map_err(failure("open", path))?;
    directory.sync_all().map_err(failure("sync", path))
}

/// Adds the operation and the path to an error.
pub fn failure<'a>(operation: &'a str, path: &'a Path) -> impl Fn(io::Error) -> io::Error + 'a {
    move |error| io::Error::new(error.kind(), format!("cannot {operation} {path:?}: {error}"))
}

impl Files for SystemDirectory {
    fn list(&self) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in fs::read_dir(&self.path).map_err(failure("list", &self.path))? {
            let entry = entry.map_err(failure("list", &self.path))?;
            names.push(entry.file_name().to_string_lossy().into_owned());
        }
        Ok(names)
    }

    fn create(&self, name: &str) -> io::Result<Arc<dyn File>> {
        let created = self.open_with(name, OpenOptions::new().create(true).truncate(true))?;
        if let Access::Operator(ownership) = self.access {
            ownership.apply(&created.file, &created.path)?;
            // A later sync of the data need not make the owner permanent.
            created.file.sync_all().map_err(failure("sync", &created.path))?;
        }
        Ok(Arc::new(created))
    }

    fn open(&self, name: &str) -> io::Result<Arc<dyn File>> {
        Ok(Arc::new(self.open_with(name, &mut OpenOptions::new())?))
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        let path = self.path.join(name);
        fs::remove_file(&path).map_err(failure("remove", &path))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        let from = self.path.join(from);
        fs::rename(&from, self.path.join(to)).map_err(failure("rename", &from))
    }

    fn move_into(&self, name: &str, subdirectory: &str) -> io::Result<()> {
        let target = self.path.join(subdirectory);
        create_directory(&target)?;
        self.rename(name, &format!("{subdirectory}/{name}"))?;
        sync_directory(&target)
    }

    fn link_into(&self, names: &[String], subdirectory: &str) -> io::Result<()> {
        let target = self.path.join(subdirectory);
        create_directory(&target)?;
        for name in names {
            let from = self.path.join(name);
            match fs::hard_link(&from, target.join(name)) {
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
                linked => linked.map_err(failure("keep a link to", &from))?,
            }
        }
        sync_directory(&target)
    }

    fn path(&self) -> &Path {
        &self.path
    }

    fn sync(&self) -> io::Result<()> {
        self.handle.sync_all().map_err(failure("sync", &self.path))
    }
}

impl Drop for SystemDirectory {
    fn drop(&mut self) {
        // A forked child shares the descriptor, so closing it may not release the lock. If the call fails, the lock
        // still ends with the last descriptor.
        let _ = self.handle.unlock();
    }
}

struct OpenFile {
    path: PathBuf,
    file: fs::File,
}

impl Source for OpenFile {
    fn read(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        for _ in 0..READ_RETRIES {
            match self.file.read_exact_at(buffer, offset) {
                Ok(()) => return Ok(()),
                Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => break,
                Err(_) => std::thread::sleep(READ_RETRY),
            }
        }
        self.file.read_exact_at(buffer, offset).map_err(failure("read", &self.path))
    }

    fn as_std(&self) -> Option<&fs::File> {
        Some(&self.file)
    }
}

impl File for OpenFile {
    fn size(&self) -> io::Result<u64> {
        let metadata = self.file.metadata().map_err(failure("examine", &self.path))?;
        Ok(metadata.len())
    }

    fn write(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.file.write_all_at(bytes, offset).map_err(failure("write", &self.path))
    }

    fn truncate(&self, size: u64) -> io::Result<()> {
        self.file.set_len(size).map_err(failure("truncate", &self.path))
    }

    fn sync(&self) -> io::Result<()> {
        self.file.sync_data().map_err(failure("sync", &self.path))
    }

    fn is_in_place(&self) -> io::Result<bool> {
        let named = match fs::metadata(&self.path) {
            Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => {
                return Ok(false);
            }
            named => named?,
        };
        let own = self.file.metadata()?;
        Ok(own.dev() == named.dev() && own.ino() == named.ino())
    }
}
