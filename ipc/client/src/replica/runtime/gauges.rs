//! The measurements of a replica's directory. The disk's threads take them, and the reporter's thread reads them, so
//! that a disk that hangs does not hold up the report.

use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

/// The value of a gauge before its first measurement.
const UNKNOWN: u64 = u64::MAX;
/// The latest sync has this fraction of the weight in the moving average.
const SYNCS_AVERAGED: u64 = 8;
/// The unit of `st_blocks`.
const BLOCK: u64 = 512;

pub struct Gauges {
    path: PathBuf,
    bytes: AtomicU64,
    sync_us: AtomicU64,
    /// Whether a file may have changed since `bytes` was measured.
    is_changed: AtomicBool,
}

impl Gauges {
    pub fn new(path: &Path) -> Gauges {
        Gauges {
            // The program may change its working directory.
            path: std::path::absolute(path).unwrap_or_else(|_| path.to_owned()),
            bytes: AtomicU64::new(UNKNOWN),
            sync_us: AtomicU64::new(UNKNOWN),
            is_changed: AtomicBool::new(true),
        }
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    pub fn bytes(&self) -> Option<u64> {
        read(&self.bytes)
    }

    pub fn sync_us(&self) -> Option<u64> {
        read(&self.sync_us)
    }

    /// Records how long a batch took to write and sync. Only the log's thread may call it.
    pub fn note_sync(&self, duration: Duration) {
        let latest = duration.as_micros() as u64;
        let before = self.sync_us().unwrap_or(latest);
        self.sync_us.store((before * (SYNCS_AVERAGED - 1) + latest) / SYNCS_AVERAGED, Ordering::Relaxed);
        self.note_change();
    }

    pub fn note_change(&self) {
        self.is_changed.store(true, Ordering::Relaxed);
    }

    /// Measures the directory if it may have changed, so that an idle replica leaves its disk alone.
    pub fn measure_size(&self) {
        if self.is_changed.swap(false, Ordering::Relaxed) {
            self.bytes.store(size_of(&self.path, 1).unwrap_or(UNKNOWN), Ordering::Relaxed);
        }
    }
}

fn read(gauge: &AtomicU64) -> Option<u64> {
    match gauge.load(Ordering::Relaxed) {
        UNKNOWN => None,
        value => Some(value),
    }
}

/// The space that the files take, with those that are set aside up to `depth` levels below.
fn size_of(directory: &Path, depth: u8) -> io::Result<u64> {
    let mut bytes = 0;
    for entry in std::fs::read_dir(directory)? {
        let entry = entry?;
        // The file may just have been removed.
        let Ok(metadata) = entry.metadata() else { continue };
        bytes += metadata.blocks() * BLOCK;
        if metadata.is_dir() && depth > 0 {
            // A directory such as `lost+found` may be unreadable.
            bytes += size_of(&entry.path(), depth - 1).unwrap_or(0);
        }
    }
    Ok(bytes)
}
