//! Passes a daemon's outstanding promises on to the next daemon on this host.
//!
//! A *promise* is a time-limited guarantee to another node that this node will not be quorate in a ring without it
//! (`docs/PROTOCOL.md`, "The safety rule"). Promises stay binding across a restart.
//!
//! A daemon that shuts down cleanly records which nodes hold its promises, and until when. Without a valid record, the
//! next daemon assumes that its predecessor crashed a moment ago. The record is in the run directory, for two reasons:
//! a stalled disk cannot delay it, and it shows that a daemon has run here even if the ring sequence number in the
//! state directory is missing.

use std::path::{Path, PathBuf};
use std::time::Duration;

use evensong_core::config::{Inherited, NodeConfig};
use evensong_core::time::Span;
use evensong_proto::ids::NodeId;
use serde::{Deserialize, Serialize};

use crate::log::{self, Subsystem};
use crate::sys::clock::time_since_boot;

const FILE: &str = "promises";

/// The contents of the file after a clean shutdown. While a daemon runs, the file is empty.
#[derive(Debug, Deserialize, Serialize)]
struct Record {
    /// The kernel's boot id. A record from an earlier boot is invalid.
    boot: String,
    /// The ring sequence number in the state directory at shutdown. If the next daemon finds another number there, a
    /// daemon that writes no such record has run in between, and the record is invalid.
    ring_seq: u64,
    /// The time since boot at which the last promise expires.
    until: Duration,
    /// The nodes that hold the promises; `None` if that could be any node.
    holders: Option<Vec<u32>>,
}

/// The record of one run directory.
#[derive(Debug)]
pub struct PromiseRecord {
    path: PathBuf,
}

impl PromiseRecord {
    /// The record in `run_dir`.
    pub fn new(run_dir: &Path) -> PromiseRecord {
        PromiseRecord { path: run_dir.join(FILE) }
    }

    /// Reads and empties the record. `has_state` says whether the state directory shows that a daemon has run here.
    ///
    /// Returns the recorded promises, or no promises if neither directory shows an earlier daemon. A crash is assumed
    /// in every other case, and always if the record cannot be emptied.
    pub fn take(&self, config: &NodeConfig, has_state: bool) -> Inherited {
        let (now, has_record) = (time_since_boot(), self.path.symlink_metadata().is_ok());
        let record = std::fs::read(&self.path).ok().and_then(|bytes| serde_json::from_slice::<Record>(&bytes).ok());
        let is_current = |it: &Record| Some(&it.boot) == boot_id().as_ref() && it.ring_seq == config.last_ring_seq;
        match (self.write(&[]), record.filter(is_current)) {
            (true, Some(Record { until, holders, .. })) => Inherited {
                left: span(until.saturating_sub(now)),
                holders: holders.map(|holders| holders.into_iter().map(NodeId).collect()),
            },
            (true, None) if !has_record && !has_state => Inherited::default(),
            _ => Inherited::unknown(config),
        }
    }

    /// Writes the record at shutdown. `ring_seq` is the ring sequence number in the state directory.
    pub fn leave(&self, promises: Inherited, ring_seq: u64) {
        let Some(boot) = boot_id() else { return };
        let holders = promises.holders.map(|holders| holders.into_iter().map(|node| node.0).collect());
        let record =
            Record { boot, ring_seq, until: time_since_boot() + Duration::from_nanos(promises.left.0), holders };
        self.write(&serde_json::to_vec(&record).expect("the record has only numbers and text"));
    }

    fn write(&self, contents: &[u8]) -> bool {
        let written = std::fs::write(&self.path, contents);
        if let Err(error) = &written {
            let (path, consequence) = (self.path.display(), "after a restart, quorum may wait for absent nodes");
            log::warning!(Subsystem::Totem, "Cannot write {path}: {error}; {consequence}");
        }
        written.is_ok()
    }
}

fn boot_id() -> Option<String> {
    std::fs::read_to_string("/proc/sys/kernel/random/boot_id").ok().map(|id| id.trim().to_owned())
}

fn span(time: Duration) -> Span {
    Span(u64::try_from(time.as_nanos()).unwrap_or(u64::MAX))
}

#[cfg(test)]
mod tests {
    use evensong_core::config::{TotemConfig, TotemOptions};

    use super::*;

    fn config(last_ring_seq: u64) -> NodeConfig {
        let totem = TotemConfig::derive(&TotemOptions::default(), 3);
        NodeConfig { last_ring_seq, totem, ..NodeConfig::default() }
    }

    fn assumes_crash(inherited: Inherited) -> bool {
        // After a crash, the holders are unknown and a promise is assumed to have its full length left. That length is
        // a little more than the failure timeout of 8 s (with three nodes), and so well above this bound.
        inherited.holders.is_none() && inherited.left > Span::from_millis(2500)
    }

    #[test]
    fn only_the_next_daemon_gets_the_record_of_an_orderly_stop() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let record = PromiseRecord::new(dir.path());
        assert_eq!(record.take(&config(0), false), Inherited::default());
        let promises = Inherited { left: Span::from_millis(600_000), holders: Some(vec![NodeId(2)]) };
        record.leave(promises.clone(), 260);
        let taken = record.take(&config(260), true);
        assert_eq!(taken.holders, promises.holders);
        assert!((Span::from_millis(300_000)..=promises.left).contains(&taken.left), "{taken:?}");
        assert!(assumes_crash(record.take(&config(260), true)), "a record must be valid only once");
    }

    #[test]
    fn a_missing_old_or_corrupt_record_counts_as_a_crash() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let (record, path) = (PromiseRecord::new(dir.path()), dir.path().join(FILE));
        let leave = || record.leave(Inherited { left: Span::ZERO, holders: Some(Vec::new()) }, 260);
        assert!(assumes_crash(record.take(&config(260), true)), "a missing record must count as a crash");
        leave();
        assert!(assumes_crash(record.take(&config(0), false)), "a lost ring number must count as a crash");
        leave();
        assert!(assumes_crash(record.take(&config(516), true)), "a changed ring number must count as a crash");
        leave();
        let text = std::fs::read_to_string(&path).expect("it was written");
        for damaged in [text.replace(&boot_id().expect("procfs"), "earlier"), text[..text.len() - 1].to_owned()] {
            std::fs::write(&path, &damaged).expect("it is writable");
            assert!(assumes_crash(record.take(&config(260), true)), "{damaged}");
        }
    }
}
