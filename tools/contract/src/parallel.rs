//! Runs independent jobs on several threads, and reports their results in the order of the jobs. The output of a search
//! is therefore the same with any number of threads.

use std::ops::ControlFlow;
use std::sync::mpsc::{channel, sync_channel, Receiver};
use std::sync::Mutex;

/// How many finished jobs may wait for an earlier, slow one.
const LOOKAHEAD: usize = 4096;

/// The number of threads that keeps every available CPU busy.
pub fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

/// Passes each result of `work` to `report`. Once that breaks, no further job starts.
pub fn in_order<J, R: Send>(
    threads: usize,
    jobs: impl Iterator<Item = J> + Send,
    work: impl Fn(J) -> R + Sync,
    report: impl FnMut(R) -> ControlFlow<()>,
) {
    assert!(threads > 0, "the jobs need a thread");
    let (jobs, work) = (&Mutex::new(jobs), &work);
    let (announce, started) = sync_channel::<Receiver<R>>(LOOKAHEAD);
    std::thread::scope(|scope| {
        for announce in vec![announce; threads] {
            scope.spawn(move || -> Option<()> {
                loop {
                    let (finish, result) = channel();
                    // The lock makes the announcements follow the order of the jobs.
                    let mut jobs = jobs.lock().ok()?;
                    let job = jobs.next()?;
                    announce.send(result).ok()?;
                    drop(jobs);
                    finish.send(work(job)).ok()?;
                }
            });
        }
        // A job that panics has no result. The scope passes its panic on.
        let _stopped = started.into_iter().filter_map(|result| result.recv().ok()).try_for_each(report);
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn jobs_overlap_and_results_keep_their_order_until_the_report_breaks() {
        let (meeting, mut seen) = (std::sync::Barrier::new(2), Vec::new());
        let work = |job: u64| {
            if job == 0 || job == 5 {
                meeting.wait();
            }
            job
        };
        in_order(2, 0.., work, |result| {
            seen.push(result);
            match result {
                9 => ControlFlow::Break(()),
                _ => ControlFlow::Continue(()),
            }
        });
        assert_eq!(seen, Vec::from_iter(0..10));
    }
}
