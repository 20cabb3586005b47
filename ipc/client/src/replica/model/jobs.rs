//! The jobs that the protocol has for a replica's directory, until the replica's thread collects them.

use std::collections::VecDeque;

use super::work::Job;

pub struct Jobs {
    queue: VecDeque<Job>,
    /// The number of the latest snapshot file.
    last_file: u64,
    /// The files of the current view's transfers.
    transfers: Vec<u64>,
    /// The bytes that are yet to be written to snapshot files.
    backlog: usize,
}

impl Jobs {
    pub fn new(last_file: u64) -> Jobs {
        Jobs { queue: VecDeque::new(), last_file, transfers: Vec::new(), backlog: 0 }
    }

    pub fn push(&mut self, job: Job) {
        if let Job::Extend { bytes, .. } = &job {
            self.backlog += bytes.len();
        }
        self.queue.push_back(job);
    }

    pub fn pop(&mut self) -> Option<Job> {
        self.queue.pop_front()
    }

    pub fn on_extended(&mut self, len: usize) {
        self.backlog -= len;
    }

    pub fn backlog(&self) -> usize {
        self.backlog
    }

    pub fn new_file(&mut self) -> u64 {
        self.last_file += 1;
        self.last_file
    }

    /// A file that is removed at the end of the view, unless `keep` is called for it.
    pub fn new_transfer_file(&mut self) -> u64 {
        let file = self.new_file();
        self.transfers.push(file);
        file
    }

    pub fn keep(&mut self, file: u64) {
        self.transfers.retain(|other| *other != file);
    }

    pub fn discard(&mut self, file: u64) {
        self.keep(file);
        self.push(Job::Discard { file });
    }

    pub fn discard_transfers(&mut self) {
        for file in std::mem::take(&mut self.transfers) {
            self.push(Job::Discard { file });
        }
    }
}
