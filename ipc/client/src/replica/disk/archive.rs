//! The format of a backup file, which is written and read in one pass.
//!
//! | part | content |
//! |---|---|
//! | head | a label (see `label`) with the length and the CRC-32 of the description |
//! | description | the fields of `Description`, in their order |
//! | body | what a snapshot file has before its label: the application's bytes, their version, and committed entries |
//! | tail | a label with the CRC-32 of the description and the body |

use std::io::{self, ErrorKind, Read, Write};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use crc32fast::Hasher;

use super::files::damage;
use super::label::{self, Tag};
use super::progress::Progress;
use super::summary::{lineage_of, Summary};
use crate::replica::fields::{put_bytes, put_option, put_u64s, take_bytes, take_option, take_u64};
use crate::replica::model::charter::Charter;
use crate::replica::public::Version;

const HEAD_TAG: Tag = *b"evrb";
const TAIL_TAG: Tag = *b"evre";
/// The version in the head, which is that of the whole file.
const FORMAT: u32 = 1;
const HEAD: usize = label::OVERHEAD + 16;
const TAIL: usize = label::OVERHEAD + 8;
/// A backup belongs to no directory.
const SALT: u64 = 0;
/// No description is this long.
const DESCRIPTION_MAX: u64 = 1 << 20;
/// How many bytes are read at once.
const BLOCK: u64 = 1 << 20;

pub struct Description {
    pub node: u32,
    /// When the backup was taken, in nanoseconds since 1970.
    pub clock_ns: u64,
    /// The sizes of the application's bytes, and of the rest of the body.
    pub state_size: u64,
    pub sequel_size: u64,
    /// How many entries were left out, because they were not known to be committed.
    pub omitted: u64,
    pub last_history: u64,
    /// The version that the body leads to.
    pub version: Version,
    pub charter: Option<Arc<Charter>>,
    pub group: String,
}

impl Description {
    fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        put_u64s(&mut bytes, [self.node.into(), self.clock_ns, self.state_size, self.sequel_size]);
        put_u64s(&mut bytes, [self.omitted, self.last_history]);
        put_u64s(&mut bytes, self.version.fields());
        put_option(&mut bytes, self.charter.as_deref(), Charter::put);
        put_bytes(&mut bytes, self.group.as_bytes());
        bytes
    }

    fn decode(mut bytes: &[u8]) -> Option<Description> {
        let rest = &mut bytes;
        Some(Description {
            node: take_u64(rest)?.try_into().ok()?,
            clock_ns: take_u64(rest)?,
            state_size: take_u64(rest)?,
            sequel_size: take_u64(rest)?,
            omitted: take_u64(rest)?,
            last_history: take_u64(rest)?,
            version: Version::take(rest)?,
            charter: take_option(rest, Charter::take)?.map(Arc::new),
            group: String::from_utf8(take_bytes(rest)?.to_vec()).ok()?,
        })
    }

    pub fn body_size(&self) -> u64 {
        self.state_size.saturating_add(self.sequel_size)
    }

    pub fn summary(&self) -> Summary {
        Summary {
            group: self.group.clone(),
            node: self.node,
            taken: SystemTime::UNIX_EPOCH.checked_add(Duration::from_nanos(self.clock_ns)),
            applied: self.version.stamp(),
            log_end: self.version.stamp(),
            rank: None,
            pending: None,
            uncommitted: self.omitted,
            lineage: lineage_of(self.charter.as_deref(), &self.version),
            program_version: self.version.program_version(),
            snapshot_bytes: self.state_size,
            log_bytes: self.sequel_size,
        }
    }
}

/// Writes a backup.
pub struct ArchiveWriter<W> {
    output: W,
    written: Hasher,
    /// The size of the body so far, and according to the description.
    size: u64,
    body_size: u64,
}

impl<W: Write> ArchiveWriter<W> {
    pub fn new(mut output: W, description: &Description) -> io::Result<ArchiveWriter<W>> {
        let bytes = description.encode();
        let mut written = Hasher::new();
        written.update(&bytes);
        let mut fields = Vec::new();
        put_u64s(&mut fields, [bytes.len() as u64, written.clone().finalize().into()]);
        output.write_all(&label::encode(HEAD_TAG, FORMAT, SALT, &fields))?;
        output.write_all(&bytes)?;
        Ok(ArchiveWriter { output, written, size: 0, body_size: description.body_size() })
    }

    /// Appends bytes to the body.
    pub fn extend(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.written.update(bytes);
        self.size += bytes.len() as u64;
        self.output.write_all(bytes)
    }

    pub fn finish(mut self) -> io::Result<()> {
        if self.size != self.body_size {
            return Err(io::Error::other("the directory has changed since it was verified"));
        }
        self.output.write_all(&label::encode_numbers(TAIL_TAG, SALT, [self.written.finalize().into()]))?;
        self.output.flush()
    }
}

/// A backup whose description has been read and verified.
pub struct Archive<R> {
    input: R,
    description: Description,
    read: Hasher,
}

impl<R: Read> Archive<R> {
    pub fn open(mut input: R) -> io::Result<Archive<R>> {
        let [len, checksum] = read_head(&mut input)?;
        let mut bytes = vec![0; len.min(DESCRIPTION_MAX) as usize];
        fill(&mut input, &mut bytes)?;
        let mut read = Hasher::new();
        read.update(&bytes);
        if u64::from(read.clone().finalize()) != checksum {
            return Err(damaged("its description does not match its checksum"));
        }
        let description = Description::decode(&bytes).ok_or_else(|| damaged("its description is malformed"))?;
        Ok(Archive { input, description, read })
    }

    pub(super) fn description(&self) -> &Description {
        &self.description
    }

    pub fn summary(&self) -> Summary {
        self.description.summary()
    }

    /// Passes the body to `visit` in blocks. They count only if this call succeeds, which proves that they are intact.
    pub(super) fn read_body(
        mut self,
        progress: &Progress,
        mut visit: impl FnMut(&[u8]) -> io::Result<()>,
    ) -> io::Result<Description> {
        let mut left = self.description.body_size();
        let mut buffer = vec![0; left.min(BLOCK) as usize];
        while left > 0 {
            let block = &mut buffer[..left.min(BLOCK) as usize];
            progress.advance(block.len())?;
            fill(&mut self.input, block)?;
            self.read.update(block);
            visit(block)?;
            left -= block.len() as u64;
        }
        let mut tail = [0; TAIL];
        fill(&mut self.input, &mut tail)?;
        if label::decode_numbers(TAIL_TAG, SALT, &tail) != Some([self.read.finalize().into()]) {
            return Err(damaged("it does not match its checksum"));
        }
        if self.input.take(1).read_to_end(&mut Vec::new())? > 0 {
            return Err(damaged("further bytes follow its end"));
        }
        Ok(self.description)
    }
}

/// Returns the length and the checksum of the description.
fn read_head(input: &mut impl Read) -> io::Result<[u64; 2]> {
    let mut head = Vec::new();
    input.take(HEAD as u64).read_to_end(&mut head)?;
    if !head.starts_with(&HEAD_TAG) {
        let text = "the file is no backup of a replica: name a file that `evensong replica backup` has written";
        return Err(io::Error::new(ErrorKind::InvalidInput, text));
    }
    let invalid = || damaged("its head does not match its checksum");
    let label = label::decode(HEAD_TAG, &head).ok_or_else(invalid)?;
    if label.format > FORMAT {
        return Err(io::Error::other(format!(
            "the backup has the newer format {}, and this release reads format {FORMAT}: run the release that has \
             written it",
            label.format
        )));
    }
    let mut fields = label.body;
    let len = take_u64(&mut fields).ok_or_else(invalid)?;
    let checksum = take_u64(&mut fields).ok_or_else(invalid)?;
    Ok([len, checksum])
}

fn fill(input: &mut impl Read, buffer: &mut [u8]) -> io::Result<()> {
    match input.read_exact(buffer) {
        Err(error) if error.kind() == ErrorKind::UnexpectedEof => Err(damaged("it ends too early")),
        filled => filled,
    }
}

pub fn damaged(reason: &str) -> io::Error {
    damage(format!("the backup is damaged, because {reason}: use another copy"))
}
