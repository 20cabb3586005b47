//! The operations on a directory that a replica needs. The simulation replaces them with a disk that has faults.

use std::fs::{self, DirBuilder, OpenOptions, TryLockError};
use std::io;
use std::os::unix::fs::{DirBuilderExt, FileExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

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

/// A directory of the operating system, which this process has locked.
pub struct LockedDirectory {
    path: PathBuf,
    handle: fs::File,
}

impl LockedDirectory {
    /// Creates the directory if it is missing, and locks it. Returns `None` if it stays locked by another replica.
    pub fn open(path: &Path) -> io::Result<Option<LockedDirectory>> {
        // The program may change its working directory later.
        let path = std::path::absolute(path).map_err(failure("find", path))?;
        create_directory(&path)?;
        let handle = fs::File::open(&path).map_err(failure("open", &path))?;
        let start = Instant::now();
        loop {
            match handle.try_lock() {
                Ok(()) => return Ok(Some(LockedDirectory { path, handle })),
                Err(TryLockError::Error(error)) => return Err(failure("lock", &path)(error)),
                Err(TryLockError::WouldBlock) if start.elapsed() >= LOCK_TIMEOUT => return Ok(None),
                Err(TryLockError::WouldBlock) => std::thread::sleep(LOCK_RETRY),
            }
        }
    }

    fn open_with(&self, name: &str, options: &mut OpenOptions) -> io::Result<Arc<dyn File>> {
        let path = self.path.join(name);
        let file = options.read(true).write(true).mode(0o600).open(&path).map_err(failure("open", &path))?;
        Ok(Arc::new(OpenFile { path, file }))
    }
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

fn sync_directory(path: &Path) -> io::Result<()> {
    let directory = fs::File::open(path).map_err(failure("open", path))?;
    directory.sync_all().map_err(failure("sync", path))
}

/// Adds the operation and the path to an error.
fn failure<'a>(operation: &'a str, path: &'a Path) -> impl Fn(io::Error) -> io::Error + 'a {
    move |error| io::Error::new(error.kind(), format!("cannot {operation} {path:?}: {error}"))
}

impl Files for LockedDirectory {
    fn list(&self) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in fs::read_dir(&self.path).map_err(failure("list", &self.path))? {
            let entry = entry.map_err(failure("list", &self.path))?;
            names.push(entry.file_name().to_string_lossy().into_owned());
        }
        Ok(names)
    }

    fn create(&self, name: &str) -> io::Result<Arc<dyn File>> {
        self.open_with(name, OpenOptions::new().create(true).truncate(true))
    }

    fn open(&self, name: &str) -> io::Result<Arc<dyn File>> {
        self.open_with(name, &mut OpenOptions::new())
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

impl Drop for LockedDirectory {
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
