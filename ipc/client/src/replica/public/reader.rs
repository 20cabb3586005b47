//! The reader through which a state loads a snapshot file. `disk` opens and verifies that file.

use std::fs;
use std::io::{self, Read};
use std::ops::Range;
use std::sync::Arc;

use crc32fast::Hasher;

/// How many bytes are read at once for a checksum.
const BLOCK: u64 = 1 << 20;

/// A file that can be read at any offset.
pub trait Source: Send + Sync {
    /// Fills the whole buffer.
    fn read(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()>;
    /// The operating system's file, if there is one.
    fn as_std(&self) -> Option<&fs::File>;

    /// The bytes from `start` to `end`.
    fn read_range(&self, start: u64, end: u64) -> io::Result<Vec<u8>> {
        let len = usize::try_from(end - start).map_err(io::Error::other)?;
        let mut bytes = Vec::new();
        bytes.try_reserve_exact(len)?;
        bytes.resize(len, 0);
        self.read(start, &mut bytes)?;
        Ok(bytes)
    }
}

/// The bytes of a snapshot in a replica's directory, as the state has written them. Each read is a system call, so use
/// a [`BufReader`](std::io::BufReader) for small ones.
pub struct SnapshotReader {
    file: Arc<dyn Source>,
    /// Where its bytes begin in the file.
    start: u64,
    size: u64,
    /// The CRC-32 that those bytes had when the file was verified or written.
    checksum: u32,
    offset: u64,
    /// The checksum of the bytes before `offset`, as the state has got them.
    read: Hasher,
}

impl SnapshotReader {
    pub(crate) fn new(file: Arc<dyn Source>, range: Range<u64>, checksum: &Hasher) -> SnapshotReader {
        let checksum = checksum.clone().finalize();
        let size = range.end - range.start;
        SnapshotReader { file, start: range.start, size, checksum, offset: 0, read: Hasher::new() }
    }

    /// The length of the whole snapshot in bytes.
    pub fn size(&self) -> u64 {
        self.size
    }

    /// The file, which begins with the snapshot.
    #[doc(hidden)]
    pub fn file(&self) -> Option<&fs::File> {
        self.file.as_std()
    }

    pub(crate) fn read_rest(&mut self) -> io::Result<Vec<u8>> {
        let bytes = self.file.read_range(self.start + self.offset, self.start + self.size)?;
        self.offset = self.size;
        self.read.update(&bytes);
        Ok(bytes)
    }

    /// The next bytes, of which there are at most `len`. They are empty at the end.
    pub(crate) fn read_block(&mut self, len: usize) -> io::Result<Vec<u8>> {
        let mut block = vec![0; (self.size - self.offset).min(len as u64) as usize];
        self.read_exact(&mut block)?;
        Ok(block)
    }

    /// Checks, after the state has loaded the snapshot, that the disk had not changed it since its verification. Bytes
    /// that the state has skipped or mapped are read now.
    pub(crate) fn confirm(&mut self) -> io::Result<()> {
        let mut block = vec![0; BLOCK.min(self.size - self.offset) as usize];
        loop {
            let len = self.read(&mut block)?;
            if len == 0 {
                break;
            }
        }
        if self.read.clone().finalize() != self.checksum {
            let text = "a snapshot has changed on the disk since it was verified";
            return Err(io::Error::new(io::ErrorKind::InvalidData, text));
        }
        Ok(())
    }
}

impl Read for SnapshotReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let len = (self.size - self.offset).min(buffer.len() as u64);
        self.file.read(self.start + self.offset, &mut buffer[..len as usize])?;
        self.offset += len;
        self.read.update(&buffer[..len as usize]);
        Ok(len as usize)
    }
}

impl std::fmt::Debug for SnapshotReader {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SnapshotReader").field("size", &self.size).field("offset", &self.offset).finish()
    }
}
