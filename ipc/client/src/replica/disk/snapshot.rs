//! Snapshot files.
//!
//! A snapshot file has the bytes of the application's snapshot, the fields of their `Version`, and a label with the
//! length of those bytes and the CRC-32 of all that precedes the label. The application's bytes come first, so that the
//! C library can map them. A file counts only once a batch of the log names it.

use std::io;
use std::sync::Arc;

use crc32fast::Hasher;

use super::files::{damage, File};
use super::label::{self, Tag};
use super::Home;
use crate::replica::fields::put_u64s;
use crate::replica::model::image;
use crate::replica::model::log::Log;
use crate::replica::public::{SnapshotReader, Version};

pub const PREFIX: &str = "snapshot-";
const TAG: Tag = *b"evrs";
const LABEL: u64 = label::OVERHEAD as u64 + 16;
/// How many bytes are read at once for a checksum.
const BLOCK: u64 = 1 << 20;

pub fn name(number: u64) -> String {
    super::numbered(PREFIX, number)
}

/// Opens a snapshot file, and verifies all of it.
pub fn open(home: &Home, number: u64) -> io::Result<(SnapshotReader, Version)> {
    let name = name(number);
    let file = match home.files.open(&name) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Err(damage(format!("{name} is missing"))),
        opened => opened?,
    };
    let invalid = || damage(format!("{name} does not match its checksum"));
    let end = file.size()?.checked_sub(LABEL).ok_or_else(invalid)?;
    let label = file.read_range(end, end + LABEL)?;
    let [size, checksum] = label::decode_numbers(TAG, home.salt, &label).ok_or_else(invalid)?;
    if size > end {
        return Err(invalid());
    }
    let snapshot_checksum = checksum_of(&*file, size)?;
    let fields = file.read_range(size, end)?;
    let mut file_checksum = snapshot_checksum.clone();
    file_checksum.update(&fields);
    if u64::from(file_checksum.finalize()) != checksum {
        return Err(invalid());
    }
    let version = Version::take(&mut &fields[..]).ok_or_else(invalid)?;
    Ok((SnapshotReader::new(file, size, snapshot_checksum), version))
}

/// The checksum of the first `end` bytes of a file.
fn checksum_of(file: &dyn File, end: u64) -> io::Result<Hasher> {
    let mut hasher = Hasher::new();
    let mut block = vec![0; BLOCK.min(end) as usize];
    for offset in (0..end).step_by(BLOCK as usize) {
        let block = &mut block[..BLOCK.min(end - offset) as usize];
        file.read(offset, block)?;
        hasher.update(block);
    }
    Ok(hasher)
}

/// A file that is being written: the replica's own snapshot, or the `image` of a transfer in either direction.
pub struct Draft {
    name: String,
    file: Arc<dyn File>,
    size: u64,
    written: Hasher,
    /// How much of it `read_next` has returned, and the checksum of that.
    read: (u64, Hasher),
}

impl Draft {
    pub fn create(home: &Home, number: u64) -> io::Result<Draft> {
        let name = name(number);
        let file = home.files.create(&name)?;
        Ok(Draft { name, file, size: 0, written: Hasher::new(), read: (0, Hasher::new()) })
    }

    pub fn extend(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.file.write(self.size, bytes)?;
        self.size += bytes.len() as u64;
        self.written.update(bytes);
        Ok(())
    }

    /// Reads up to `len` further bytes. The last read fails if the disk has changed any of them.
    pub fn read_next(&mut self, len: usize) -> io::Result<Vec<u8>> {
        let (offset, hasher) = &mut self.read;
        let bytes = self.file.read_range(*offset, self.size.min(*offset + len as u64))?;
        *offset += bytes.len() as u64;
        hasher.update(&bytes);
        if *offset == self.size {
            self.verify(self.read.1.clone())?;
        }
        Ok(bytes)
    }

    fn verify(&self, read: Hasher) -> io::Result<()> {
        if read.finalize() != self.written.clone().finalize() {
            return Err(damage(format!("{} has changed on the disk since it was written", self.name)));
        }
        Ok(())
    }

    /// Makes it a synced snapshot file. Its bytes so far are the snapshot of the state with this version.
    pub fn seal(mut self, home: &Home, version: &Version) -> io::Result<SnapshotReader> {
        let size = self.size;
        let checksum = self.written.clone();
        let mut fields = Vec::new();
        put_u64s(&mut fields, version.fields());
        self.extend(&fields)?;
        let label = label::encode_numbers(TAG, home.salt, [size, self.written.clone().finalize().into()]);
        self.extend(&label)?;
        self.file.sync()?;
        home.files.sync()?;
        Ok(SnapshotReader::new(self.file, size, checksum))
    }

    /// Turns a received image into a synced snapshot file, and returns that with the image's log. Returns `None` if the
    /// bytes are no image.
    pub fn unpack(mut self, home: &Home) -> io::Result<Option<(SnapshotReader, Log)>> {
        let Some(length_at) = self.size.checked_sub(8) else { return Ok(None) };
        let mut length = [0; 8];
        self.file.read(length_at, &mut length)?;
        let size = u64::from_le_bytes(length);
        if size > length_at {
            return Ok(None);
        }
        let suffix = self.file.read_range(size, self.size)?;
        let snapshot_checksum = checksum_of(&*self.file, size)?;
        let mut image_checksum = snapshot_checksum.clone();
        image_checksum.update(&suffix);
        self.verify(image_checksum)?;
        let Some(log) = image::parse_log(&suffix[..suffix.len() - 8]) else { return Ok(None) };

        self.file.truncate(size)?;
        self.size = size;
        self.written = snapshot_checksum;
        let snapshot = self.seal(home, log.start())?;
        Ok(Some((snapshot, log)))
    }
}
