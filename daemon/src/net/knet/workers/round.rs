//! A round: one list of encryption jobs, which the event loop and the send workers process together.

use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use super::buffers::Buffers;
use super::{Job, LOOKAHEAD};

/// How long the event loop spins for a worker's output before it runs that job itself. This is about the time that it
/// takes to encrypt and authenticate two bursts with aes256/sha256.
const STALL: Duration = Duration::from_micros(150);

/// Jobs are claimed in order. The counters only divide the work; the mutexes publish the outputs.
pub struct Round<J: Job> {
    jobs: Vec<J>,
    outputs: Vec<Mutex<Option<J::Output>>>,
    claimed: AtomicUsize,
    consumed: AtomicUsize,
}

impl<J: Job> Round<J> {
    pub fn new(jobs: Vec<J>) -> Round<J> {
        let outputs = jobs.iter().map(|_| Mutex::new(None)).collect();
        Round { jobs, outputs, claimed: AtomicUsize::new(0), consumed: AtomicUsize::new(0) }
    }

    /// Claims and runs a job. Returns false if there is no unclaimed job within the lookahead.
    pub fn run_next(&self, buffers: &mut Buffers) -> bool {
        let end = self.jobs.len().min(self.consumed.load(Relaxed) + LOOKAHEAD);
        let Ok(index) = self.claimed.fetch_update(Relaxed, Relaxed, |next| (next < end).then_some(next + 1)) else {
            return false;
        };
        let output = buffers.run(&self.jobs[index]);
        // The event loop calls this function too. It cannot block on this lock, because no worker touches the slot of a
        // job that the event loop has claimed.
        if let Ok(mut slot) = self.outputs[index].lock() {
            *slot = Some(output);
        }
        true
    }

    /// The event loop's part: consumes all outputs in order. Returns whether the workers saved time, which means that
    /// they ran at least a quarter of the jobs and none of them stalled.
    pub fn consume_in_order(
        &self,
        buffers: &mut Buffers,
        wake: impl Fn(),
        mut consume: impl FnMut(&J, J::Output),
    ) -> bool {
        let (mut own, mut stalled) = (0, false);
        for (index, (job, slot)) in self.jobs.iter().zip(&self.outputs).enumerate() {
            // A worker sleeps when all jobs within the lookahead are claimed. Wake the workers once fewer than half of
            // `LOOKAHEAD` jobs are claimed and not yet consumed, if any job is still unclaimed.
            if self.claimed.load(Relaxed) < self.jobs.len().min(index + LOOKAHEAD / 2) {
                wake();
            }
            let start = Instant::now();
            let output = loop {
                if let Some(output) = slot.try_lock().ok().and_then(|mut slot| slot.take()) {
                    break output;
                } else if self.run_next(buffers) {
                    own += 1;
                } else if start.elapsed() < STALL {
                    std::hint::spin_loop();
                } else {
                    stalled = true;
                    break buffers.run(job);
                }
            };
            consume(job, output);
            self.consumed.store(index + 1, Relaxed);
        }
        !stalled && 4 * own <= 3 * self.jobs.len()
    }
}
