//! A snapshot file, as a state loads it: the application's bytes, and the committed entries that follow them.
//!
//! A replica's own snapshot has no entries. A received one has those that the donor had logged after its snapshot. They
//! can be as large as the state, so they are decoded block by block.

use std::io;

use super::image;
use super::log::Entry;
use crate::replica::public::{SnapshotReader, Version};

const BLOCK: usize = 256 << 10;
/// No entry and no version is this long.
const UNDECODED_MAX: usize = 4 << 20;

/// A snapshot file that has been verified.
#[derive(Debug)]
pub struct Snapshot {
    /// The application's bytes.
    pub state: SnapshotReader,
    /// The version of those bytes, and the entries. `Sequel` decodes them.
    pub sequel: SnapshotReader,
    /// The version that the entries lead to.
    pub version: Version,
}

/// Decodes a version and the entries after it.
pub struct Sequel<'a> {
    input: &'a mut SnapshotReader,
    buffer: Vec<u8>,
    /// How many bytes of the buffer, and of the whole input, have been decoded.
    at: usize,
    decoded: u64,
    version: Version,
}

impl<'a> Sequel<'a> {
    pub fn new(input: &'a mut SnapshotReader) -> io::Result<Sequel<'a>> {
        let buffer = input.read_block(BLOCK)?;
        let mut rest = &buffer[..];
        let version = Version::take(&mut rest).ok_or_else(malformed)?;
        let at = buffer.len() - rest.len();
        Ok(Sequel { input, buffer, at, decoded: at as u64, version })
    }

    /// The version after the last entry that `next_entry` has returned.
    pub fn version(&self) -> &Version {
        &self.version
    }

    /// The bytes of the input up to the end of that entry.
    pub fn decoded(&self) -> u64 {
        self.decoded
    }

    pub fn next_entry(&mut self) -> io::Result<Option<Entry>> {
        while self.decoded < self.input.size() {
            let mut rest = &self.buffer[self.at..];
            if let Some(entry) = image::take_entry(&mut rest) {
                let len = self.buffer.len() - self.at - rest.len();
                self.at += len;
                self.decoded += len as u64;
                entry.advance(&mut self.version);
                return Ok(Some(entry));
            }
            self.buffer.drain(..self.at);
            self.at = 0;
            let block = self.input.read_block(BLOCK)?;
            if block.is_empty() || self.buffer.len() > UNDECODED_MAX {
                return Err(malformed());
            }
            self.buffer.extend(block);
        }
        Ok(None)
    }
}

fn malformed() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "the entries after a snapshot are malformed")
}
