//! Snapshot files.
//!
//! A snapshot file has the bytes of the application's snapshot, the fields of their `Version`, any committed entries
//! that follow (see `model::stored`), and a label with the length of the application's bytes and the CRC-32 of all that
//! precedes the label. The application's bytes come first, so that the C library can map them. A file counts only once a
//! batch of the log names it.

use std::io;
use std::ops::Range;
use std::sync::Arc;

use crc32fast::Hasher;

use super::files::{damage, is_damage, File};
use super::label::{self, Tag};
use super::Home;
use crate::replica::fields::put_u64s;
use crate::replica::model::log::Log;
use crate::replica::model::stored::{Sequel, Snapshot};
use crate::replica::public::{SnapshotReader, Version};

const PREFIX: &str = "snapshot-";
const TAG: Tag = *b"evrs";
const LABEL: u64 = label::OVERHEAD as u64 + 16;
/// How many bytes are read at once.
const BLOCK: u64 = 1 << 20;

pub fn name(number: u64) -> String {
    super::numbered(PREFIX, number)
}

pub fn number_of(name: &str) -> Option<u64> {
    super::number_of(PREFIX, name)
}

/// Opens a snapshot file, and verifies all of it.
pub fn open(home: &Home, number: u64) -> io::Result<Snapshot> {
    let scan = Scan::open(home, number)?;
    let parts = Parts::read(&scan.file, scan.state_size, scan.end)?;
    if u64::from(parts.whole().finalize()) != scan.checksum {
        return Err(invalid(&scan.name));
    }
    let version = last_version(parts.sequel_reader())?;
    Ok(parts.into_snapshot(version))
}

/// Decodes a version and its entries, and returns the version that they lead to.
fn last_version(mut reader: SnapshotReader) -> io::Result<Version> {
    let mut sequel = Sequel::new(&mut reader)?;
    while sequel.next_entry()?.is_some() {}
    Ok(sequel.version().clone())
}

fn invalid(name: &str) -> io::Error {
    damage(format!("{name} does not match its checksum"))
}

/// The two parts of a file, with their checksums: the application's bytes, and their version with the entries.
struct Parts {
    file: Arc<dyn File>,
    state: (Range<u64>, Hasher),
    sequel: (Range<u64>, Hasher),
}

impl Parts {
    fn read(file: &Arc<dyn File>, state_size: u64, end: u64) -> io::Result<Parts> {
        let state = (0..state_size, checksum_of(&**file, 0..state_size)?);
        let sequel = (state_size..end, checksum_of(&**file, state_size..end)?);
        Ok(Parts { file: Arc::clone(file), state, sequel })
    }

    fn whole(&self) -> Hasher {
        let mut whole = self.state.1.clone();
        whole.combine(&self.sequel.1);
        whole
    }

    fn sequel_reader(&self) -> SnapshotReader {
        SnapshotReader::new(self.file.clone(), self.sequel.0.clone(), &self.sequel.1)
    }

    fn into_snapshot(self, version: Version) -> Snapshot {
        let sequel = self.sequel_reader();
        Snapshot { state: SnapshotReader::new(self.file, self.state.0, &self.state.1), sequel, version }
    }
}

fn checksum_of(file: &dyn File, range: Range<u64>) -> io::Result<Hasher> {
    let mut hasher = Hasher::new();
    let mut block = vec![0; BLOCK.min(range.end - range.start) as usize];
    for offset in range.clone().step_by(BLOCK as usize) {
        let block = &mut block[..BLOCK.min(range.end - offset) as usize];
        file.read(offset, block)?;
        hasher.update(block);
    }
    Ok(hasher)
}

/// Reads all that precedes the label of a snapshot file, and verifies it on the way.
pub struct Scan {
    name: String,
    file: Arc<dyn File>,
    state_size: u64,
    /// Where the label begins.
    end: u64,
    checksum: u64,
    offset: u64,
    read: Hasher,
}

impl Scan {
    pub fn open(home: &Home, number: u64) -> io::Result<Scan> {
        let name = name(number);
        let file = home.files.open(&name)?;
        let end = file.size()?.checked_sub(LABEL).ok_or_else(|| invalid(&name))?;
        let label = file.read_range(end, end + LABEL)?;
        let [state_size, checksum] = label::decode_numbers(TAG, home.salt, &label).ok_or_else(|| invalid(&name))?;
        if state_size > end {
            return Err(invalid(&name));
        }
        Ok(Scan { name, file, state_size, end, checksum, offset: 0, read: Hasher::new() })
    }

    /// How many bytes it returns in all.
    pub fn len(&self) -> u64 {
        self.end
    }

    /// How many of them are the application's.
    pub fn state_size(&self) -> u64 {
        self.state_size
    }

    /// The next bytes. The call that would return `None` fails instead if the checksum does not match.
    pub fn next_block(&mut self) -> io::Result<Option<Vec<u8>>> {
        if self.offset < self.end {
            let block = self.file.read_range(self.offset, self.end.min(self.offset + BLOCK))?;
            self.offset += block.len() as u64;
            self.read.update(&block);
            return Ok(Some(block));
        }
        if u64::from(self.read.clone().finalize()) != self.checksum {
            return Err(invalid(&self.name));
        }
        Ok(None)
    }
}

/// A file that is being written: the replica's own snapshot, or the `image` that it receives. The log can empty it at any
/// time before it is synced (see `catalog`).
pub struct Draft {
    home: Home,
    number: u64,
    file: Arc<dyn File>,
    size: u64,
    written: Hasher,
}

impl Draft {
    pub fn create(home: &Home, number: u64) -> io::Result<Draft> {
        let file = home.files.create(&name(number))?;
        home.catalog.add_draft(number, Arc::clone(&file));
        Ok(Draft { home: home.clone(), number, file, size: 0, written: Hasher::new() })
    }

    pub fn extend(&mut self, bytes: &[u8]) -> io::Result<()> {
        if !self.home.catalog.has_draft(self.number) {
            return Err(self.emptied());
        }
        self.file.write(self.size, bytes)?;
        self.size += bytes.len() as u64;
        self.written.update(bytes);
        Ok(())
    }

    fn emptied(&self) -> io::Error {
        let path = self.home.files.path().join(name(self.number));
        io::Error::other(format!("the disk has no room for both {path:?} and the log"))
    }

    /// Makes it a synced snapshot file. Its bytes so far are the snapshot of the state with this version. Returns their
    /// number.
    pub fn seal(mut self, version: &Version) -> io::Result<u64> {
        let state_size = self.size;
        let mut fields = Vec::new();
        put_u64s(&mut fields, version.fields());
        self.extend(&fields)?;
        self.finish(state_size)?;
        Ok(state_size)
    }

    /// Makes it a synced snapshot file. Its bytes so far are `state_size` bytes of a snapshot, their version, and
    /// committed entries. Returns the version that those lead to.
    pub fn seal_with_entries(self, state_size: u64) -> io::Result<Version> {
        let range = state_size..self.size;
        let checksum = checksum_of(&*self.file, range.clone())?;
        let version = last_version(SnapshotReader::new(self.file.clone(), range, &checksum))?;
        self.finish(state_size)?;
        Ok(version)
    }

    fn finish(mut self, state_size: u64) -> io::Result<()> {
        let label = label::encode_numbers(TAG, self.home.salt, [state_size, self.written.clone().finalize().into()]);
        self.extend(&label)?;
        self.file.sync()?;
        self.home.files.sync()?;
        if !self.home.catalog.take_draft(self.number) {
            return Err(self.emptied());
        }
        Ok(())
    }

    /// Turns a received image into a synced snapshot file with its entries up to the index `committed`. Also returns the
    /// further entries.
    pub fn unpack(mut self, committed: u64) -> io::Result<(Snapshot, Log)> {
        let mut parts = match self.verify_image() {
            Err(_) if !self.home.catalog.has_draft(self.number) => return Err(self.emptied()),
            parts => parts?,
        };
        let (kept, log) = match split_entries(&parts, committed) {
            Err(error) if is_damage(&error) => return Err(no_image()),
            split => split?,
        };
        let state_size = parts.state.0.end;
        let range = state_size..state_size + kept;
        // The disk must not have changed the bytes that this new checksum covers.
        let checksum = checksum_of(&*self.file, range.clone())?;
        let mut all = checksum.clone();
        all.combine(&checksum_of(&*self.file, range.end..parts.sequel.0.end)?);
        if all.finalize() != parts.sequel.1.clone().finalize() {
            return Err(self.changed());
        }
        self.file.truncate(range.end)?;
        self.size = range.end;
        parts.sequel = (range, checksum);
        self.written = parts.whole();
        self.finish(state_size)?;
        Ok((parts.into_snapshot(log.start().clone()), log))
    }

    /// Checks that the disk has kept what was written, and that it ends with the size of the application's bytes.
    fn verify_image(&self) -> io::Result<Parts> {
        let end = self.size.checked_sub(8).ok_or_else(no_image)?;
        let mut length = [0; 8];
        self.file.read(end, &mut length)?;
        let state_size = u64::from_le_bytes(length);
        if state_size > end {
            return Err(no_image());
        }
        let parts = Parts::read(&self.file, state_size, end)?;
        let mut whole = parts.whole();
        whole.update(&length);
        if whole.finalize() != self.written.clone().finalize() {
            return Err(self.changed());
        }
        Ok(parts)
    }

    fn changed(&self) -> io::Error {
        damage(format!("{} has changed on the disk since it was written", name(self.number)))
    }
}

impl Drop for Draft {
    fn drop(&mut self) {
        // The log must find either the draft in the catalog, or its room free. A removal frees nothing while the file
        // is open, and follows in any case.
        if self.home.catalog.has_draft(self.number) {
            let _ = self.file.truncate(0);
        }
        self.home.catalog.take_draft(self.number);
    }
}

/// Returns the size of an image's version with its entries up to the index `committed`, and the further entries.
fn split_entries(parts: &Parts, committed: u64) -> io::Result<(u64, Log)> {
    let mut reader = parts.sequel_reader();
    let mut sequel = Sequel::new(&mut reader)?;
    while sequel.version().position.index < committed {
        if sequel.next_entry()?.is_none() {
            break;
        }
    }
    let kept = sequel.decoded();
    let mut log = Log::new(sequel.version().clone());
    while let Some(entry) = sequel.next_entry()? {
        log.push(entry);
    }
    reader.confirm()?;
    Ok((kept, log))
}

fn no_image() -> io::Error {
    io::Error::other("the received snapshot is malformed")
}
