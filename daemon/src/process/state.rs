//! What must survive a restart: the number of the last ring, so that no ring id comes twice, and
//! the most votes that were ever expected, where the configuration asks for it.
//!
//! The files have the original's names and formats (`ringid_NODE` and `ev_tracking`, a number
//! each in the machine's order), so a node keeps its state when it changes from one to the other.
//! A file that is missing, short or unreadable counts as no number, with a message: it never stops
//! a start. Once the loop runs, a thread does the writing (see `writer`): a disk may take any time.

use std::fs::{DirBuilder, File, OpenOptions};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use evensong_core::ring::number;
use evensong_proto::ids::NodeId;

use crate::log::{self, Subsystem};

/// The directory with the files.
#[derive(Clone, Debug)]
pub struct State {
    dir: PathBuf,
    ring: PathBuf,
    votes: PathBuf,
    /// A node with others must not lose a number to a power failure; one alone may.
    durable: bool,
}

impl State {
    /// The files of a node in `dir`.
    pub fn new(dir: &Path, node: NodeId, alone: bool) -> State {
        let ring = dir.join(format!("ringid_{}", node.0));
        State { dir: dir.to_owned(), ring, votes: dir.join("ev_tracking"), durable: !alone }
    }

    /// The directory.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// The number of the last ring, 0 when there is none.
    pub fn ring_seq(&self) -> u64 {
        match read(&self.ring).map(u64::from_ne_bytes) {
            Some(seq) if number::may_be_stored(seq) => seq,
            Some(_) => {
                let text = "contains an invalid ring sequence number; the sequence restarts";
                log::warning!(Subsystem::Totem, "{} {text}", self.ring.display());
                0
            }
            None => 0,
        }
    }

    /// Stores the number of a ring. A failure is a message and false, and the ring goes on.
    pub fn store_ring_seq(&self, seq: u64) -> bool {
        self.store(&self.ring, &seq.to_ne_bytes(), "after a restart ring ids may repeat")
    }

    /// The most votes that were ever expected, 0 when that is not known.
    pub fn expected_votes(&self) -> u32 {
        read(&self.votes).map_or(0, u32::from_ne_bytes)
    }

    /// Stores the most votes that were ever expected.
    pub fn store_expected_votes(&self, votes: u32) {
        self.store(&self.votes, &votes.to_ne_bytes(), "after a restart expected_votes may be too low");
    }

    fn store(&self, path: &Path, number: &[u8], consequence: &str) -> bool {
        let written = self.write(path, number);
        if let Err(error) = &written {
            log::error!(Subsystem::Totem, "Cannot write {}: {error}; {consequence}", path.display());
        }
        written.is_ok()
    }

    fn write(&self, path: &Path, number: &[u8]) -> io::Result<()> {
        DirBuilder::new().recursive(true).mode(0o755).create(&self.dir)?;
        let fresh = path.with_extension("new");
        let mut file = OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(&fresh)?;
        file.write_all(number)?;
        if self.durable {
            file.sync_all()?;
        }
        std::fs::rename(&fresh, path)?;
        if self.durable {
            File::open(&self.dir)?.sync_all()?;
        }
        Ok(())
    }
}

/// The bytes of a number, if they can be read and are as many as they should be.
fn read<const N: usize>(path: &Path) -> Option<[u8; N]> {
    match std::fs::read(path) {
        Ok(bytes) => {
            let number = <[u8; N]>::try_from(bytes.as_slice()).ok();
            if number.is_none() {
                log::warning!(Subsystem::Totem, "{} is corrupt; ignoring it", path.display());
            }
            number
        }
        Err(error) if error.kind() == ErrorKind::NotFound => None,
        Err(error) => {
            log::warning!(Subsystem::Totem, "Cannot read {}: {error}; ignoring it", path.display());
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_come_back_and_rubbish_does_not() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        for alone in [true, false] {
            let state = State::new(&dir.path().join(alone.to_string()), NodeId(7), alone);
            assert_eq!((state.ring_seq(), state.expected_votes()), (0, 0));
            state.store_ring_seq(12345);
            state.store_expected_votes(13);
            assert_eq!((state.ring_seq(), state.expected_votes()), (12345, 13));
            let far = (1_u64 << 56).to_ne_bytes();
            for rubbish in [&b"short"[..], b"", b"nine bytes", &far, &[255; 8]] {
                std::fs::write(&state.ring, rubbish).expect("it can be written");
                std::fs::write(&state.votes, rubbish).expect("it can be written");
                assert_eq!((state.ring_seq(), state.expected_votes()), (0, 0));
            }
        }
    }

    #[test]
    fn a_directory_that_cannot_be_is_a_message() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        std::fs::write(dir.path().join("file"), "").expect("it can be written");
        let state = State::new(&dir.path().join("file/below"), NodeId(7), true);
        state.store_ring_seq(5);
        assert_eq!(state.ring_seq(), 0);
    }
}
