//! A read-only view of a directory at one moment, while a replica may go on writing there.
//!
//! A replica only appends batches, raises marks, and removes whole files. So the view keeps each file open, and fixes
//! its size and the mark at its start. A mark is read before the batches that it vouches for.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::files::{File, Files};
use super::progress::Progress;
use super::segments::{self, MARK_FILE, MARK_SIZE};
use super::{identity, snapshot};
use crate::replica::public::Source;

pub struct Pinned {
    path: PathBuf,
    files: BTreeMap<String, Arc<PinnedFile>>,
}

struct PinnedFile {
    file: Arc<dyn File>,
    /// Its first bytes, where a segment has its mark.
    head: Vec<u8>,
    size: u64,
    progress: Progress,
}

impl Pinned {
    /// All reads through the view count as `progress`.
    pub fn new(files: &dyn Files, progress: &Progress) -> io::Result<Pinned> {
        let mut pinned = Pinned { path: files.path().to_owned(), files: BTreeMap::new() };
        // A file that one of these refers to must have existed before. So a list follows the mark of the last segment
        // as a whole, and a second list follows the batch that names the snapshot.
        for name in files.list()? {
            if name == identity::NAME || name == MARK_FILE {
                pinned.add(files, name, progress)?;
            }
        }
        for segment in segments::among(&files.list()?) {
            pinned.add(files, segment.name(), progress)?;
        }
        for name in files.list()? {
            if snapshot::number_of(&name).is_some() {
                pinned.add(files, name, progress)?;
            }
        }
        Ok(pinned)
    }

    fn add(&mut self, files: &dyn Files, name: String, progress: &Progress) -> io::Result<()> {
        let file = match files.open(&name) {
            // The replica has just removed it. If the view needs it, the verification says so.
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
            file => file?,
        };
        let mut head = Vec::new();
        // The replica can empty an unfinished snapshot at any time, and no snapshot has a mark.
        if snapshot::number_of(&name).is_none() {
            head = file.read_range(0, file.size()?.min(MARK_SIZE as u64))?;
        }
        let size = file.size()?;
        self.files.insert(name, Arc::new(PinnedFile { file, head, size, progress: progress.clone() }));
        Ok(())
    }

    /// The size of all its files.
    pub fn size(&self) -> u64 {
        self.files.values().map(|file| file.size).sum()
    }

    /// The size of its segments.
    pub fn log_size(&self) -> u64 {
        let segments = self.files.iter().filter(|(name, _)| name.starts_with(segments::PREFIX));
        segments.map(|(_, file)| file.size).sum()
    }

    /// Whether both views have the same files, sizes and marks.
    pub fn is_same_as(&self, other: &Pinned) -> bool {
        self.outline().eq(other.outline())
    }

    fn outline(&self) -> impl Iterator<Item = (&String, u64, &Vec<u8>)> {
        self.files.iter().map(|(name, file)| (name, file.size, &file.head))
    }
}

fn read_only<T>() -> io::Result<T> {
    Err(ErrorKind::ReadOnlyFilesystem.into())
}

impl Files for Pinned {
    fn list(&self) -> io::Result<Vec<String>> {
        Ok(self.files.keys().cloned().collect())
    }

    fn open(&self, name: &str) -> io::Result<Arc<dyn File>> {
        let file = self.files.get(name).ok_or(ErrorKind::NotFound)?;
        Ok(file.clone())
    }

    fn path(&self) -> &Path {
        &self.path
    }

    fn create(&self, _name: &str) -> io::Result<Arc<dyn File>> {
        read_only()
    }

    fn remove(&self, _name: &str) -> io::Result<()> {
        read_only()
    }

    fn rename(&self, _from: &str, _to: &str) -> io::Result<()> {
        read_only()
    }

    fn move_into(&self, _name: &str, _subdirectory: &str) -> io::Result<()> {
        read_only()
    }

    fn link_into(&self, _names: &[String], _subdirectory: &str) -> io::Result<()> {
        read_only()
    }

    fn sync(&self) -> io::Result<()> {
        read_only()
    }
}

impl Source for PinnedFile {
    fn read(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        self.progress.advance(buffer.len())?;
        self.file.read(offset, buffer)?;
        if offset < self.head.len() as u64 {
            let head = &self.head[offset as usize..];
            let len = head.len().min(buffer.len());
            buffer[..len].copy_from_slice(&head[..len]);
        }
        Ok(())
    }

    fn as_std(&self) -> Option<&fs::File> {
        None
    }
}

impl File for PinnedFile {
    fn size(&self) -> io::Result<u64> {
        Ok(self.size)
    }

    fn is_in_place(&self) -> io::Result<bool> {
        self.file.is_in_place()
    }

    fn write(&self, _offset: u64, _bytes: &[u8]) -> io::Result<()> {
        read_only()
    }

    fn truncate(&self, _size: u64) -> io::Result<()> {
        read_only()
    }

    fn sync(&self) -> io::Result<()> {
        read_only()
    }
}
