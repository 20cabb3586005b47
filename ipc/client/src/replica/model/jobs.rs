//! The jobs that the protocol has for a replica's directory, until the replica's thread collects them.

use std::collections::VecDeque;
use std::time::Instant;

use super::backoff::Backoff;
use super::work::Job;

pub struct Jobs {
    queue: VecDeque<Job>,
    /// The number of the latest snapshot file.
    last_file: u64,
    /// The files of the current view's transfers.
    transfers: Vec<u64>,
    /// The bytes that are yet to be written to snapshot files.
    backlog: usize,
    /// Why a removal has failed, and when to repeat it unless that is under way.
    removal_failure: Option<(String, Option<Instant>)>,
    backoff: Backoff,
}

impl Jobs {
    pub fn new(last_file: u64) -> Jobs {
        Jobs {
            queue: VecDeque::new(),
            last_file,
            transfers: Vec::new(),
            backlog: 0,
            removal_failure: None,
            backoff: Backoff::default(),
        }
    }

    pub fn push(&mut self, job: Job) {
        if let Job::Extend { bytes, .. } = &job {
            self.backlog += bytes.len();
        }
        self.queue.push_back(job);
    }

    pub fn pop(&mut self, now: Instant) -> Option<Job> {
        if let Some((_, retry_at)) = &mut self.removal_failure {
            if retry_at.is_some_and(|at| at <= now) {
                *retry_at = None;
                return Some(Job::Remove(Vec::new()));
            }
        }
        self.queue.pop_front()
    }

    pub fn on_removed(&mut self, failure: Option<&String>, now: Instant) {
        match failure {
            Some(reason) => self.removal_failure = Some((reason.clone(), Some(self.backoff.next_attempt(now)))),
            None => {
                self.removal_failure = None;
                self.backoff = Backoff::default();
            }
        }
    }

    pub fn removal_failure(&self) -> Option<&str> {
        self.removal_failure.as_ref().map(|(reason, _)| reason.as_str())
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
