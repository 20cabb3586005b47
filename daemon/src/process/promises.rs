//! Passes a daemon's outstanding promises on to the next daemon on this host.
//!
//! A *promise* is a time-limited guarantee to another node that this node will not be quorate in a ring without it
//! (`docs/internals/PROTOCOL.md`, "The safety rule"). Promises stay binding across a restart of the daemon, and end
//! with a reboot.
//!
//! A file in the run directory names the holders and their times. The daemon updates it before it makes a promise, so
//! the file is also right after a crash. No file means a boot. An empty or damaged file means that any node may hold a
//! promise of full length.
//!
//! Those updates come several times per second, which is harmless only in memory. If the run directory is on a disk,
//! the running daemon records just the holders and the length of a promise, which rarely change.

use std::fs::File;
use std::io::{self, ErrorKind, Read};
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::time::Duration;

use evensong_core::config::{Inherited, NodeConfig};
use evensong_core::time::Span;
use evensong_proto::ids::NodeId;
use nix::sys::statfs::{statfs, TMPFS_MAGIC};
use serde::{Deserialize, Serialize};

use crate::failures::{self, Operation};
use crate::log::{self, Subsystem};
use crate::sys::clock::time_since_boot;

const FILE: &str = "promises";
/// More bytes than the record of the largest cluster has.
const SIZE_MAX: u64 = 64 * 1024;

/// The contents of the file: this as JSON, after its CRC-32 in eight hexadecimal digits.
#[derive(Debug, Default, Deserialize, Serialize)]
struct Record {
    /// The kernel's boot id, if it is known.
    boot: Option<String>,
    /// The time since boot from which the promises count. `None` stands for the exit of the daemon.
    since: Option<Duration>,
    /// Each holder, with the length of its promise in nanoseconds.
    promises: Vec<(u32, u64)>,
}

/// The JSON that release 0.4.0 writes at a clean shutdown.
#[derive(Debug, Deserialize)]
struct ShutdownRecord {
    boot: String,
    /// The ring sequence number in the state directory. If that has changed, another daemon has run since.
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
    file: Option<File>,
    is_in_memory: bool,
    written: Record,
    /// The size of the file. A shorter record is padded, so that one write replaces the previous one.
    size: usize,
    /// The latest promises, and their time since boot.
    latest: (Inherited, Duration),
    has_failed: bool,
}

impl PromiseRecord {
    /// Opens the record in `run_dir`, and returns the promises of the previous daemon with it.
    pub fn open(run_dir: &Path, config: &NodeConfig) -> (PromiseRecord, Inherited) {
        let (path, now, mut bytes) = (run_dir.join(FILE), time_since_boot(), Vec::new());
        let is_boot = path.symlink_metadata().is_err_and(|error| error.kind() == ErrorKind::NotFound);
        let known = match open(&path).and_then(|file| file.take(SIZE_MAX).read_to_end(&mut bytes)) {
            Ok(_) if is_boot => Some(Inherited::default()),
            Ok(_) => decode(&bytes, now).or_else(|| decode_shutdown(&bytes, config.last_ring_seq, now)),
            Err(_) => None,
        };
        let inherited = known.unwrap_or_else(|| {
            let path = path.display();
            log::notice!(Subsystem::Totem, "{path} has no valid record, so quorum may wait for absent nodes");
            Inherited::unknown(config)
        });
        let mut record = PromiseRecord {
            path,
            file: None,
            is_in_memory: statfs(run_dir).is_ok_and(|it| it.filesystem_type() == TMPFS_MAGIC),
            written: Record { boot: boot_id(), ..Record::default() },
            size: bytes.len(),
            latest: (inherited.clone(), now),
            has_failed: false,
        };
        record.write_latest();
        (record, inherited)
    }

    /// Records the promises as of now.
    pub fn store(&mut self, promises: Inherited) {
        self.latest = (promises, time_since_boot());
        // A file that someone has deleted must be created again, or the next daemon would assume a boot.
        self.file.take_if(|file| file.metadata().is_ok_and(|it| it.nlink() == 0));
        if self.is_in_memory {
            return self.write_latest();
        }
        let (Inherited(promises), written) = (&self.latest.0, &self.written.promises);
        let is_covered = self.file.is_some()
            && self.written.since.is_none()
            && promises.len() == written.len()
            && promises.iter().zip(written).all(|((node, left), (holder, most))| node.0 == *holder && left.0 <= *most);
        if !is_covered {
            let longest = promises.iter().map(|(_, left)| left.0).max().unwrap_or_default();
            self.write(None, promises.iter().map(|(node, _)| (node.0, longest)).collect());
        }
    }

    fn write_latest(&mut self) {
        let (Inherited(promises), since) = &self.latest;
        self.write(Some(*since), promises.iter().map(|(node, left)| (node.0, left.0)).collect());
    }

    fn write(&mut self, since: Option<Duration>, promises: Vec<(u32, u64)>) {
        (self.written.since, self.written.promises) = (since, promises);
        let json = serde_json::to_string(&self.written).expect("the record has only numbers and text");
        let mut bytes = format!("{:08x} {json}\n", crc32fast::hash(json.as_bytes())).into_bytes();
        self.size = self.size.max(bytes.len());
        bytes.resize(self.size, b' ');
        let result = self.replace(&bytes);
        match &result {
            Ok(()) if self.has_failed => failures::clear(Operation::Promises),
            Ok(()) => {}
            Err(error) => failures::set(Operation::Promises, format!("{}: {error}", self.path.display())),
        }
        if let (false, Err(error)) = (std::mem::replace(&mut self.has_failed, result.is_err()), result) {
            let (path, consequence) = (self.path.display(), "after a restart, quorum may wait for absent nodes");
            log::warning!(Subsystem::Totem, "Cannot write {path}: {error}; {consequence}");
        }
    }

    /// Writes the file, or else empties it: an outdated record must not stay valid.
    fn replace(&mut self, bytes: &[u8]) -> io::Result<()> {
        let file = self.file.take().map_or_else(|| open(&self.path), Ok)?;
        let file = self.file.insert(file);
        file.write_all_at(bytes, 0).or_else(|error| file.set_len(0).and(Err(error)))
    }
}

impl Drop for PromiseRecord {
    fn drop(&mut self) {
        self.write_latest();
    }
}

fn open(path: &Path) -> io::Result<File> {
    let flags = libc::O_NOFOLLOW | libc::O_NONBLOCK;
    File::options().read(true).write(true).create(true).truncate(false).mode(0o644).custom_flags(flags).open(path)
}

fn decode(bytes: &[u8], now: Duration) -> Option<Inherited> {
    let (checksum, json) = std::str::from_utf8(bytes).ok()?.trim_end().split_once(' ')?;
    let is_intact = checksum == format!("{:08x}", crc32fast::hash(json.as_bytes()));
    let Record { boot, since, promises } = serde_json::from_str(json).ok().filter(|_| is_intact)?;
    if boot.zip(boot_id()).is_some_and(|(then, now)| then != now) {
        return Some(Inherited::default());
    }
    let promises = Inherited(promises.into_iter().map(|(node, left)| (NodeId(node), Span(left))).collect());
    Some(promises.after(span(now.saturating_sub(since.unwrap_or(now)))))
}

fn decode_shutdown(bytes: &[u8], last_ring_seq: u64, now: Duration) -> Option<Inherited> {
    let ShutdownRecord { boot, ring_seq, until, holders } = serde_json::from_slice(bytes).ok()?;
    let holders = holders.unwrap_or(vec![Inherited::ANYONE.0]).into_iter().map(|node| (NodeId(node), span(until)));
    (Some(boot) == boot_id() && ring_seq == last_ring_seq).then(|| Inherited(holders.collect()).after(span(now)))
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

    const LONG: Span = Span::from_millis(600_000);

    fn start(dir: &Path) -> (PromiseRecord, Inherited) {
        let totem = TotemConfig::derive(&TotemOptions::default(), 3);
        PromiseRecord::open(dir, &NodeConfig { last_ring_seq: 260, totem, ..NodeConfig::default() })
    }

    /// A full promise with the default timeouts of three nodes.
    fn worst_case() -> Inherited {
        Inherited(vec![(Inherited::ANYONE, Span::from_millis(8280))])
    }

    fn holders(Inherited(promises): Inherited) -> Vec<u32> {
        assert!(promises.iter().all(|(_, left)| (LONG / 2..=LONG).contains(left)), "{promises:?}");
        promises.iter().map(|(node, _)| node.0).collect()
    }

    /// The promise to node 3 expires at once. Only a crash with the record on a disk hides that.
    #[test]
    fn the_record_names_the_holders_after_a_stop_and_after_a_crash() {
        for (is_in_memory, crashes, expected) in [(true, true, &[2][..]), (false, false, &[2]), (false, true, &[2, 3])]
        {
            let dir = tempfile::tempdir().expect("a temporary directory");
            let (mut record, _) = start(dir.path());
            record.is_in_memory = is_in_memory;
            std::fs::remove_file(&record.path).expect("it was created");
            record.store(Inherited((2..9).map(|node| (NodeId(node), LONG)).collect()));
            record.store(Inherited(vec![(NodeId(2), LONG), (NodeId(3), Span(1))]));
            match crashes {
                true => std::mem::forget(record),
                false => drop(record),
            }
            assert_eq!([(); 2].map(|()| holders(start(dir.path()).1)), [expected; 2]);
        }
    }

    #[test]
    fn promises_end_with_a_reboot_even_if_the_run_directory_survives_it() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let (mut record, inherited) = start(dir.path());
        record.written.boot = Some("earlier".to_owned());
        record.store(Inherited(vec![(NodeId(2), LONG)]));
        drop(record);
        assert_eq!([inherited, start(dir.path()).1], [Inherited::default(), Inherited::default()]);
    }

    #[test]
    fn any_damage_means_that_all_nodes_may_hold_a_promise() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let path = dir.path().join(FILE);
        start(dir.path()).0.store(Inherited(vec![(NodeId(2), LONG)]));
        let intact = std::fs::read(&path).expect("it was written");
        for at in 0..intact.trim_ascii_end().len() {
            let mut flipped = intact.clone();
            flipped[at] ^= 1;
            for damaged in [&flipped, &intact[..at]] {
                std::fs::write(&path, damaged).expect("it is writable");
                assert_eq!(start(dir.path()).1, worst_case(), "{}", damaged.escape_ascii());
            }
        }
        assert_eq!(start(&dir.path().join("missing")).1, worst_case());
    }

    #[test]
    fn the_record_of_releases_0_5_0_to_0_7_0_opens() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let boot = boot_id().expect("procfs");
        let since = format!(r#"{{"secs":{},"nanos":0}}"#, time_since_boot().as_secs());
        for since in [since.as_str(), "null"] {
            let json = format!(r#"{{"boot":"{boot}","since":{since},"promises":[[2,600000000000],[3,600000000000]]}}"#);
            let text = format!("{:08x} {json}\n   ", crc32fast::hash(json.as_bytes()));
            std::fs::write(dir.path().join(FILE), text).expect("it is writable");
            assert_eq!(holders(start(dir.path()).1), [2, 3]);
        }
    }

    #[test]
    fn the_record_of_release_0_4_0_opens() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let read = |ring_seq: u64, holders: &str| {
            let (boot, secs) = (boot_id().expect("procfs"), time_since_boot().as_secs() + 600);
            let until = format!(r#"{{"secs":{secs},"nanos":0}}"#);
            let text = format!(r#"{{"boot":"{boot}","ring_seq":{ring_seq},"until":{until},"holders":{holders}}}"#);
            std::fs::write(dir.path().join(FILE), text).expect("it is writable");
            start(dir.path()).1
        };
        assert_eq!(["[2,3]", "null"].map(|listed| holders(read(260, listed))), [vec![2, 3], vec![0]]);
        assert_eq!(read(4, "[]"), worst_case());
    }
}
