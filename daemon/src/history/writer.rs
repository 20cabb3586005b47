//! Appends records on a thread of its own, so that a slow or full disk never delays the ring.
//!
//! Each batch is synchronized to disk at once, because the node may be fenced next.

use std::collections::VecDeque;
use std::fs::{DirBuilder, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{channel, sync_channel, Receiver, RecvTimeoutError, SyncSender};
use std::time::Duration;

use super::{event, Record, FILE_MAX, FILE_PREFIX};
use crate::failures::{self, Operation};
use crate::log::{self, Subsystem};

/// The capacity of the queue to the writer thread, and of the thread's own buffer while writes fail.
pub(super) const QUEUE: usize = 1024;
/// The interval of attempts while writes fail.
const RETRY: Duration = Duration::from_secs(2);
/// How long a shutdown waits for the disk.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_millis(500);

/// An entry of the queue: the number of records that were dropped since the previous entry, and a record.
type Queued = (u64, Box<Record>);

/// The writer of the running daemon's history. Only `close` and `drop` block.
#[derive(Debug)]
pub struct History {
    node: u32,
    queue: Option<SyncSender<Queued>>,
    /// A channel without messages, which disconnects when the writer thread ends.
    ended: Receiver<()>,
    /// The number of records dropped since the last one was queued, because the queue was full.
    lost: u64,
}

impl History {
    /// Appends to the file of `node` in `dir`.
    pub fn open(dir: &Path, node: u32) -> History {
        let ((queue, records), (alive, ended)) = (sync_channel(QUEUE), channel());
        let path = dir.join(format!("{FILE_PREFIX}{node}"));
        let appender = Appender { node, path, pending: VecDeque::new(), lost: 0, failing: false };
        let work = move || {
            appender.run(&records);
            drop(alive);
        };
        if let Err(error) = std::thread::Builder::new().name("history".to_owned()).spawn(work) {
            failures::set(Operation::History, &error);
            log::warning!(Subsystem::Main, "Cannot start a thread to write the history: {error}");
        }
        History { node, queue: Some(queue), ended, lost: 0 }
    }

    /// Queues a record, or counts it as lost.
    pub fn add(&mut self, record: Record) {
        let (node, Some(queue)) = (self.node, &self.queue) else { return };
        let is_queued = queue.try_send((self.lost, Box::new(Record { node, ..record }))).is_ok();
        self.lost = if is_queued { 0 } else { self.lost + 1 };
    }

    /// Waits until all records are on the disk, for at most `timeout`.
    pub fn close(mut self, timeout: Duration) {
        self.wait(timeout);
    }

    fn wait(&mut self, timeout: Duration) {
        if self.queue.take().is_some() {
            let _late = self.ended.recv_timeout(timeout);
        }
    }
}

impl Drop for History {
    fn drop(&mut self) {
        self.wait(SHUTDOWN_TIMEOUT);
    }
}

fn gap(lost: u64) -> Record {
    Record::new(event::GAP, format!("{lost} events were lost because the history could not be written"))
}

/// The thread's state.
struct Appender {
    node: u32,
    path: PathBuf,
    /// Encoded records that are not written yet. When it is full, new records are dropped and the oldest are kept,
    /// since they show how an incident began.
    pending: VecDeque<Vec<u8>>,
    /// The number of dropped records that the next successful write reports in a `gap` event.
    lost: u64,
    failing: bool,
}

impl Appender {
    fn run(mut self, records: &Receiver<Queued>) {
        loop {
            let first = match self.failing {
                true => records.recv_timeout(RETRY),
                false => records.recv().map_err(RecvTimeoutError::from),
            };
            let is_last = first == Err(RecvTimeoutError::Disconnected);
            for (lost, record) in first.into_iter().chain(records.try_iter().take(QUEUE - 1)) {
                if self.pending.len() >= QUEUE {
                    self.lost += lost + 1;
                    continue;
                }
                self.pending.extend((lost > 0).then(|| Record { node: self.node, ..gap(lost) }.encode()));
                self.pending.push_back(record.encode());
            }
            if self.flush() && self.lost > 0 {
                self.pending.push_back(Record { node: self.node, ..gap(std::mem::take(&mut self.lost)) }.encode());
                self.flush();
            }
            if is_last {
                return;
            }
        }
    }

    /// Writes the pending records, and returns true if that succeeded.
    fn flush(&mut self) -> bool {
        let path = self.path.display().to_string();
        let result = failures::watch(Operation::History, &path, || self.write());
        match &result {
            Ok(()) => failures::clear(Operation::History),
            Err(error) => failures::set(Operation::History, format!("{path}: {error}")),
        }
        match (&result, self.failing) {
            (Err(error), false) => log::warning!(Subsystem::Main, "Cannot write the history {path}: {error}; retrying"),
            (Ok(()), true) => log::notice!(Subsystem::Main, "The history {path} is being written again"),
            _ => {}
        }
        self.failing = result.is_err();
        result.is_ok()
    }

    fn write(&mut self) -> io::Result<()> {
        while !self.pending.is_empty() {
            let (mut file, mut size) = self.open()?;
            while let Some(line) = self.pending.front().filter(|line| size == 0 || size + line.len() as u64 <= FILE_MAX)
            {
                if let Err(error) = file.write_all(line) {
                    // Removes the partial line. Otherwise each attempt on a full disk would leave one behind. If
                    // that fails too, `open` ends the line, and readers skip it.
                    let _damaged = file.set_len(size);
                    return Err(error);
                }
                size += line.len() as u64;
                self.pending.pop_front();
            }
            file.sync_data()?;
            if !self.pending.is_empty() {
                std::fs::rename(&self.path, self.path.with_extension("1"))?;
            }
        }
        Ok(())
    }

    /// Opens the file, and returns it with its size. It is reopened for each batch, since an operator may have removed
    /// it.
    fn open(&self) -> io::Result<(File, u64)> {
        let dir = self.path.parent().unwrap_or(Path::new("."));
        DirBuilder::new().recursive(true).mode(0o755).create(dir)?;
        let mut options = OpenOptions::new();
        options.read(true).append(true).create(true).mode(0o600).custom_flags(libc::O_NOFOLLOW);
        let mut file = options.open(&self.path)?;
        let (size, mut last) = (file.metadata()?.len(), [0]);
        if size == 0 {
            File::open(dir)?.sync_all()?;
            return Ok((file, 0));
        }
        // A crash may have cut the last line short. In that case, end the line, so that the next record starts its own.
        file.read_exact_at(&mut last, size - 1)?;
        let missing: &[u8] = if last == *b"\n" { b"" } else { b"\n" };
        file.write_all(missing)?;
        Ok((file, size + missing.len() as u64))
    }
}
