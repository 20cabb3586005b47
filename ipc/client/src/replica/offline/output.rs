//! The file of a backup while it is written. It has a temporary name until it is complete, and replaces no other file.

use std::fs::{self, OpenOptions};
use std::hash::{BuildHasher, RandomState};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use crate::replica::disk::{failure, sync_directory};

pub struct Output {
    path: PathBuf,
    temporary: PathBuf,
    file: fs::File,
}

impl Output {
    pub fn create(path: &Path) -> io::Result<Output> {
        let path = std::path::absolute(path).map_err(failure("find", path))?;
        if path.symlink_metadata().is_ok() {
            return Err(taken(&path));
        }
        let mut temporary = path.clone().into_os_string();
        temporary.push(format!(".partial-{:08x}", RandomState::new().hash_one(&path) as u32));
        let temporary = PathBuf::from(temporary);
        let file = create_private(&temporary).map_err(failure("create", &path))?;
        Ok(Output { path, temporary, file })
    }

    /// Syncs the file, and gives it its name.
    pub fn publish(self) -> io::Result<()> {
        self.file.sync_all().map_err(failure("sync", &self.path))?;
        match self.take_name() {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => return Err(taken(&self.path)),
            named => named.map_err(failure("create", &self.path))?,
        }
        sync_directory(self.path.parent().unwrap_or(&self.path))
    }

    /// A rename alone would replace a file that has appeared meanwhile.
    fn take_name(&self) -> io::Result<()> {
        if fs::hard_link(&self.temporary, &self.path).is_ok() {
            return fs::remove_file(&self.temporary);
        }
        // Either the name is taken, or the file system has no links. An empty file then reserves the name.
        create_private(&self.path)?;
        fs::rename(&self.temporary, &self.path)
    }
}

fn create_private(path: &Path) -> io::Result<fs::File> {
    OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)
}

fn taken(path: &Path) -> io::Error {
    io::Error::new(ErrorKind::AlreadyExists, format!("{path:?} exists: choose another name, or remove that file"))
}

impl Write for Output {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write(bytes).map_err(failure("write", &self.path))
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Drop for Output {
    fn drop(&mut self) {
        // The temporary name is gone already if the file was published.
        let _ = fs::remove_file(&self.temporary);
    }
}
