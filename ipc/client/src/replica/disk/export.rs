//! Reads an `image` out of a directory: its snapshot file, and the log from there to a position.
//!
//! The state takes no part in that, and nothing is written. The protocol starts no compaction meanwhile, so the files
//! stay.

use std::io;
use std::sync::Arc;

use super::reading::LogReader;
use super::snapshot::Scan;
use super::Home;
use crate::replica::fields::put_u64s;
use crate::replica::model::work::ExportPlan;
use crate::replica::public::Version;

pub struct Export {
    scan: Scan,
    /// `None` once it has read the entries, or if the snapshot file has them all.
    log: Option<LogReader>,
    plan: Arc<ExportPlan>,
    /// The bytes that are ready, and how many of them have been returned.
    buffer: Vec<u8>,
    at: usize,
    /// How many bytes of the image precede the buffer.
    passed: u64,
    estimate: u64,
    is_complete: bool,
}

impl Export {
    pub fn new(home: &Home, plan: Arc<ExportPlan>) -> io::Result<Export> {
        let ExportPlan { root, until, rest } = &*plan;
        let scan = Scan::open(home, root.file)?;
        let mut log = None;
        if root.position.index < until.index {
            log = Some(LogReader::new(home, Version::at(root.position))?);
        }
        let estimate = scan.len() + log.as_ref().map_or(0, LogReader::unread) + rest.len() as u64 + 8;
        Ok(Export { scan, log, plan, buffer: Vec::new(), at: 0, passed: 0, estimate, is_complete: false })
    }

    /// The next `len` bytes, or fewer at the end. The image ends only if all that was read has matched its checksums.
    pub fn read(&mut self, len: usize) -> io::Result<Vec<u8>> {
        while !self.is_complete && self.buffer.len() - self.at <= len {
            self.buffer.drain(..self.at);
            self.passed += self.at as u64;
            self.at = 0;
            self.fill()?;
        }
        let end = self.buffer.len().min(self.at + len);
        let bytes = self.buffer[self.at..end].to_vec();
        self.at = end;
        Ok(bytes)
    }

    fn fill(&mut self) -> io::Result<()> {
        if let Some(block) = self.scan.next_block()? {
            self.buffer.extend(block);
        } else if let Some(log) = &mut self.log {
            let is_last = log.encode_some(self.plan.until, &mut self.buffer)?;
            if is_last {
                self.log = None;
            }
        } else {
            self.buffer.extend(&self.plan.rest);
            put_u64s(&mut self.buffer, [self.scan.state_size()]);
            self.is_complete = true;
        }
        Ok(())
    }

    /// The size of the image. Until `read` has returned the last bytes, it may be too large.
    pub fn total(&self) -> u64 {
        let known = self.passed + self.buffer.len() as u64;
        if self.is_complete {
            return known;
        }
        known.max(self.estimate)
    }
}
