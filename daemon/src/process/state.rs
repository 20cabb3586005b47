//! The state that must survive a restart: the last ring sequence number, so that no ring id repeats; with
//! `expected_votes_tracking`, the highest expected votes seen so far; and with a tie-breaker or `last_man_standing`,
//! the memory of the latest quorate ring (see `quorum_memory`).
//!
//! Each number has a file, in host byte order. `ringid_NODE` is shared with corosync. The votes are in the file
//! `expected_votes`, and not in corosync's `ev_tracking`. corosync lets a value in `ev_tracking` replace the nodelist's
//! total, and never updates that value. A stale value left there could therefore make a minority quorate after a switch
//! to corosync.
//!
//! A file that is missing, unreadable or damaged counts as no value, and never prevents a start. Once the
//! event loop runs, a thread does the writing (see `writer`), because a disk can stall.

use std::fs::{DirBuilder, File, OpenOptions};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use evensong_core::config::{NodeConfig, QuorumMemory};
use evensong_core::ring::number;
use evensong_proto::ids::NodeId;

use super::QuorumRecord;
use crate::failures::{self, Operation};
use crate::log::{self, Subsystem};

/// Where corosync and evensong 0.1.0 keep the expected votes.
const LEGACY_VOTES: &str = "ev_tracking";
/// The consequence of a quorum memory that cannot be restored.
const MEMORY_IS_LOST: &str = "until this node has been quorate, it does not know the latest quorate ring, and can \
                              help a second partition to quorum. Make sure that it reaches all running nodes";

/// The directory with the files.
#[derive(Clone, Debug)]
pub struct State {
    dir: PathBuf,
    ring: PathBuf,
    votes: PathBuf,
    quorum: PathBuf,
    /// Whether writes are synced to disk. A node with peers must not lose a value in a power failure; a lone node may.
    durable: bool,
}

impl State {
    /// The files of a node in `dir`. `alone` says whether the node is configured without peers.
    pub fn new(dir: &Path, node: NodeId, alone: bool) -> State {
        let ring = dir.join(format!("ringid_{}", node.0));
        let quorum = dir.join(format!("quorum_{}", node.0));
        State { dir: dir.to_owned(), ring, votes: dir.join("expected_votes"), quorum, durable: !alone }
    }

    /// The directory.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// The last ring sequence number, or 0 if none is stored or the stored one is too high to be valid.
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

    /// Stores a ring sequence number. On failure it logs an error and returns false; the ring continues.
    pub fn store_ring_seq(&self, seq: u64) -> bool {
        self.store(&self.ring, &seq.to_ne_bytes(), "after a restart ring ids may repeat")
    }

    /// The highest expected votes seen so far, or 0 if unknown. A value that is still in `ev_tracking` counts too.
    pub fn expected_votes(&self) -> u32 {
        read_votes(&self.votes).max(read_votes(&self.dir.join(LEGACY_VOTES)))
    }

    /// Moves the value out of `ev_tracking`. That file is removed only after the value is safely on disk.
    pub fn migrate_expected_votes(&self) {
        let legacy = self.dir.join(LEGACY_VOTES);
        if read_votes(&legacy) == 0 {
            return;
        }
        let votes = self.expected_votes();
        let written = State { durable: true, ..self.clone() }.write(&self.votes, &votes.to_ne_bytes());
        let (from, to) = (legacy.display(), self.votes.display());
        match written.and_then(|()| std::fs::remove_file(&legacy)) {
            Ok(()) => log::notice!(Subsystem::Main, "Moved the tracked expected votes ({votes}) from {from} to {to}"),
            Err(error) => log::warning!(
                Subsystem::Main,
                "Cannot move {from} to {to}: {error}; delete it before running corosync on this node"
            ),
        }
    }

    /// Stores the highest expected votes seen so far.
    pub fn store_expected_votes(&self, votes: u32) {
        self.store(&self.votes, &votes.to_ne_bytes(), "after a restart expected_votes may be too low");
    }

    /// The quorum memory for a node that starts with `config`, which must have the last ring sequence number. Returns
    /// `None` if no option needs the memory, or if it is lost. A loss is logged.
    pub fn quorum_memory(&self, config: &NodeConfig) -> Option<QuorumMemory> {
        if !config.quorum.needs_memory() {
            return None;
        }
        match self.read_quorum_memory(config) {
            Ok(memory) => memory,
            Err(fault) => {
                log::warning!(Subsystem::Main, "{} {fault}; {MEMORY_IS_LOST}", self.quorum.display());
                None
            }
        }
    }

    /// Returns `None` at the first start of a node. An error says what is wrong with the file.
    fn read_quorum_memory(&self, config: &NodeConfig) -> Result<Option<QuorumMemory>, String> {
        let has_run = config.last_ring_seq > 0;
        let bytes = match std::fs::read(&self.quorum) {
            Ok(bytes) => bytes,
            Err(error) if error.kind() != ErrorKind::NotFound => return Err(format!("cannot be read: {error}")),
            Err(_) if has_run => return Err("is missing, as it is after an upgrade or a switch".to_owned()),
            Err(_) => return Ok(None),
        };
        let Some(record) = QuorumRecord::decode(&bytes) else { return Err("is damaged".to_owned()) };
        if record.cluster() != config.cluster_name {
            return Err(format!("belongs to the cluster {:?}", record.cluster()));
        }
        Ok(Some(record.memory()))
    }

    /// Stores the quorum memory.
    pub fn store_quorum_memory(&self, record: &QuorumRecord) {
        let consequence = "after a restart this node can help a second partition to quorum";
        self.store(&self.quorum, record.encode().as_bytes(), consequence);
    }

    fn store(&self, path: &Path, bytes: &[u8], consequence: &str) -> bool {
        let written = failures::watch(Operation::State, self.dir.display(), || self.write(path, bytes));
        failures::clear(Operation::State);
        if let Err(error) = &written {
            failures::set(Operation::State, format!("{}: {error}", path.display()));
            log::error!(Subsystem::Totem, "Cannot write {}: {error}; {consequence}", path.display());
        }
        written.is_ok()
    }

    fn write(&self, path: &Path, bytes: &[u8]) -> io::Result<()> {
        DirBuilder::new().recursive(true).mode(0o755).create(&self.dir)?;
        let fresh = path.with_extension("new");
        let mut file = OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(&fresh)?;
        file.write_all(bytes)?;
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

fn read_votes(path: &Path) -> u32 {
    read(path).map_or(0, u32::from_ne_bytes)
}

/// Reads a file that must have exactly `N` bytes.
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
    fn stored_values_are_read_back_and_corrupt_files_ignored() {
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
    fn migration_keeps_the_higher_value_even_if_it_fails() {
        for (old, new, blocked) in [(5_u32, 0, false), (5, 3, false), (3, 5, false), (5, 3, true)] {
            let dir = tempfile::tempdir().expect("a temporary directory");
            let (state, legacy) = (State::new(dir.path(), NodeId(7), true), dir.path().join(LEGACY_VOTES));
            state.store_expected_votes(new);
            std::fs::write(&legacy, old.to_ne_bytes()).expect("it can be written");
            if blocked {
                std::fs::create_dir(state.votes.with_extension("new")).expect("it can be created");
            }
            state.migrate_expected_votes();
            assert_eq!((state.expected_votes(), legacy.exists()), (5, blocked));
        }
    }

    fn with_tie_breaker(last_ring_seq: u64) -> NodeConfig {
        let mut config = NodeConfig { last_ring_seq, ..NodeConfig::default() };
        config.quorum.votequorum = true;
        config.quorum.auto_tie_breaker = true;
        config
    }

    #[test]
    fn the_quorum_memory_is_restored_only_for_its_node_its_cluster_and_options_that_need_it() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let state = State::new(dir.path(), NodeId(7), false);
        let config = with_tie_breaker(300);
        let memory = QuorumMemory { lowered_votes: Some(3), ..QuorumMemory::default() };
        state.store_quorum_memory(&QuorumRecord::new(&config.cluster_name, &memory));
        assert_eq!(state.quorum_memory(&config), Some(memory));

        assert_eq!(State::new(dir.path(), NodeId(8), false).quorum_memory(&config), None);
        assert_eq!(state.quorum_memory(&NodeConfig { cluster_name: "other".to_owned(), ..config }), None);
        assert_eq!(state.quorum_memory(&NodeConfig::default()), None);
    }

    #[test]
    fn a_missing_quorum_memory_is_a_fault_only_on_a_node_that_has_run() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let state = State::new(dir.path(), NodeId(7), false);
        assert_eq!(state.read_quorum_memory(&with_tie_breaker(0)), Ok(None));
        assert!(state.read_quorum_memory(&with_tie_breaker(300)).is_err_and(|fault| fault.contains("missing")));
        std::fs::write(&state.quorum, "").expect("it can be written");
        assert_eq!(state.read_quorum_memory(&with_tie_breaker(0)), Err("is damaged".to_owned()));
    }

    #[test]
    fn an_unusable_directory_is_not_fatal() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        std::fs::write(dir.path().join("file"), "").expect("it can be written");
        let state = State::new(&dir.path().join("file/below"), NodeId(7), true);
        state.store_ring_seq(5);
        assert_eq!(state.ring_seq(), 0);
    }
}
