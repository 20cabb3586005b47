//! Connects the protocol to the group and to the disk. None of this needs the application's state, so it also runs
//! while the state writes a snapshot.

use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::time::Instant;

use evensong_connection::cpg;
use nix::errno::Errno;
use nix::poll::{poll, PollFd, PollFlags};

use super::disk::DiskThreads;
use super::journal::Urgency;
use super::protocol::Protocol;
use super::surroundings::Surroundings;
use crate::{event, Error, Event, Group, Result};

/// The maximum number of events, and of message bytes, that the thread receives before it acknowledges and applies
/// their entries.
const BATCH: usize = 1024;
const BATCH_BYTES: usize = 8 << 20;
/// How often timeouts are checked.
pub const TICK_MS: u8 = 100;
/// The pause before a send is retried under backpressure.
const BACKPRESSURE_MS: u8 = 1;
/// A snapshot goes to the disk's thread in blocks of this size, and the group is served after each.
const SNAPSHOT_BLOCK: usize = 256 << 10;
/// The state's write waits while this many bytes of its snapshot are not written yet.
const SNAPSHOT_BACKLOG_MAX: usize = 8 << 20;

pub struct Link<T> {
    pub protocol: Protocol<T>,
    pub group: Group,
    pub surroundings: Surroundings,
    /// `None` without a directory.
    disk: Option<DiskThreads>,
    /// The size of the current ring; 0 until that is known.
    ring_nodes: u64,
    /// Whether the daemon has sent a transitional configuration. One that can do so sends it before the first ring.
    has_seen_transitional: bool,
    /// Whether the daemon has refused the last message.
    has_backpressure: bool,
}

impl<T> Link<T> {
    pub fn new(protocol: Protocol<T>, group: Group, surroundings: Surroundings, disk: Option<DiskThreads>) -> Link<T> {
        Link {
            protocol,
            group,
            surroundings,
            disk,
            ring_nodes: 0,
            has_seen_transitional: false,
            has_backpressure: false,
        }
    }

    /// Passes the disk's results and at most one batch of events to the protocol. Returns true if it can pass no more.
    pub fn receive(&mut self, now: Instant) -> Result<bool> {
        if let Some(disk) = &self.disk {
            while let Some(done) = disk.try_recv()? {
                self.protocol.on_done(done, now);
            }
        }
        let mut bytes = 0;
        for _ in 0..BATCH {
            if !self.protocol.can_receive() {
                return Ok(true);
            }
            let Some(event) = self.group.try_recv_raw()? else { return Ok(true) };
            if matches!(&event, cpg::Event::RingChange(change) if change.transitional) {
                self.has_seen_transitional = true;
                self.protocol.on_change(|cluster| cluster.is_transitional = true)?;
                continue;
            }
            match event::convert(event) {
                Event::Message(message) => {
                    self.protocol.on_message(message.sender, &message.data, now)?;
                    bytes += message.data.len();
                    if bytes >= BATCH_BYTES {
                        break;
                    }
                }
                Event::Membership(change) => {
                    self.surroundings.invalidate(now);
                    self.protocol.on_change(|cluster| cluster.members = change.members)?;
                }
                Event::Ring(ring) => self.on_ring(ring.id.sequence, ring.nodes.len() as u64)?,
            }
        }
        Ok(false)
    }

    fn on_ring(&mut self, sequence: u64, size: u64) -> Result<()> {
        if self.disk.is_some() && !self.has_seen_transitional {
            return Err(Error::Incompatible);
        }
        self.ring_nodes = size;
        let nodes = self.nodes();
        self.protocol.on_change(|cluster| {
            cluster.ring = sequence;
            cluster.nodes = nodes;
            cluster.is_transitional = false;
        })
    }

    /// The size of the cluster: the configured size, or that of the ring if the ring is larger. It is 0 until the first
    /// ring event.
    pub fn nodes(&self) -> u64 {
        match self.ring_nodes {
            0 => 0,
            ring_nodes => ring_nodes.max(self.surroundings.size().nodes),
        }
    }

    /// Hands the protocol's messages to the daemon, and its batch and jobs to the disk.
    pub fn flush(&mut self, now: Instant) -> Result<()> {
        self.has_backpressure = !self.protocol.flush(now, |frame| self.group.sender.offer(frame))?;
        let Some(disk) = &self.disk else { return Ok(()) };
        if let Some(batch) = self.protocol.take_batch(Urgency::Normal, now) {
            disk.append(batch);
        }
        while let Some(job) = self.protocol.take_job() {
            disk.perform(job);
        }
        Ok(())
    }

    /// Records what the replica has applied, so that its next start applies that at once.
    pub fn write_last_batch(&mut self) {
        if let (Some(disk), Some(batch)) = (&self.disk, self.protocol.take_batch(Urgency::Closing, Instant::now())) {
            disk.append(batch);
        }
    }

    /// Waits for the disk's threads, and unlocks the directory.
    pub fn close_directory(&mut self) {
        self.disk = None;
    }

    /// Waits for an event, a result of the disk, the `wakeup`, or a tick. Returns whether `wakeup` is readable.
    pub fn sleep(&mut self, wakeup: Option<BorrowedFd<'_>>) -> Result<bool> {
        let quorum = self.surroundings.quorum_fd();
        let group = self.protocol.can_receive().then(|| self.group.as_fd());
        let disk = self.disk.as_ref().map(AsFd::as_fd);
        let mut fds = [Some(quorum), wakeup, disk, group].map(|source| match source {
            Some(fd) => PollFd::new(fd, PollFlags::POLLIN),
            // This entry keeps the others in their places.
            None => PollFd::new(quorum, PollFlags::empty()),
        });
        match poll(&mut fds, if self.has_backpressure { BACKPRESSURE_MS } else { TICK_MS }) {
            // A signal only shortens the wait. Any other error would repeat at once, and the thread would spin.
            Ok(_) | Err(Errno::EINTR) => {}
            Err(error) => return Err(Error::Refused(format!("cannot poll: {error}"))),
        }
        // An unknown event counts as readable, so that the read reports what it means.
        let [has_quorum_event, is_woken, has_result, _] = fds.map(|fd| fd.any().unwrap_or(true));
        if let (true, Some(disk)) = (has_result, &self.disk) {
            disk.reset_wakeup();
        }
        if has_quorum_event {
            self.protocol.set_quorate(self.surroundings.is_quorate()?);
        }
        Ok(is_woken)
    }

    /// Serves the group and the disk until the disk can take more of a snapshot.
    fn serve_during_snapshot(&mut self, check_open: &dyn Fn() -> Result<()>) -> Result<()> {
        loop {
            check_open()?;
            let now = Instant::now();
            let is_drained = self.receive(now)?;
            self.flush(now)?;
            if self.protocol.snapshot_backlog() < SNAPSHOT_BACKLOG_MAX {
                return Ok(());
            }
            if is_drained {
                self.sleep(None)?;
            }
        }
    }
}

/// Takes the snapshot that the protocol has begun. The replica logs and acknowledges entries after each block, so the
/// other replicas' updates go on.
pub struct SnapshotWriter<'a, T> {
    link: &'a mut Link<T>,
    /// Fails once the application has closed the replica.
    check_open: &'a dyn Fn() -> Result<()>,
    block: Vec<u8>,
    /// The error with which the replica must stop.
    failure: Option<Error>,
}

impl<'a, T> SnapshotWriter<'a, T> {
    pub fn new(link: &'a mut Link<T>, check_open: &'a dyn Fn() -> Result<()>) -> SnapshotWriter<'a, T> {
        SnapshotWriter { link, check_open, block: Vec::new(), failure: None }
    }

    /// Ends the snapshot with the result of the state's method.
    pub fn finish(mut self, mut result: io::Result<()>) -> Result<()> {
        if result.is_ok() {
            result = self.pass_block();
        }
        match self.failure {
            Some(error) => Err(error),
            None => self.link.protocol.end_snapshot(result, Instant::now()),
        }
    }

    fn pass_block(&mut self) -> io::Result<()> {
        let block = std::mem::take(&mut self.block);
        if self.failure.is_none() {
            if !self.link.protocol.extend_snapshot(block) {
                return Err(io::Error::other("the snapshot is no longer needed"));
            }
            self.failure = self.link.serve_during_snapshot(self.check_open).err();
        }
        match &self.failure {
            Some(error) => Err(io::Error::other(error.clone())),
            None => Ok(()),
        }
    }
}

impl<T> io::Write for SnapshotWriter<'_, T> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.block.len() == SNAPSHOT_BLOCK {
            self.pass_block()?;
            self.block.reserve_exact(SNAPSHOT_BLOCK);
        }
        let len = bytes.len().min(SNAPSHOT_BLOCK - self.block.len());
        self.block.extend_from_slice(&bytes[..len]);
        Ok(len)
    }

    /// The replica syncs the file when the snapshot is complete.
    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
