//! Tests the send workers' output order, stall handling and memory bounds, with jobs whose timing the test controls.

use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::SeqCst;
use std::time::{Duration, Instant};

use super::*;

/// A test job with a number and a hook. It passes the number to the hook, and returns the number as its output.
struct Numbered(usize, Arc<dyn Fn(usize) + Send + Sync>);

impl Job for Numbered {
    type Output = usize;

    fn size(&self) -> usize {
        0
    }

    fn run(&self, _: &mut BytesMut) -> usize {
        self.1(self.0);
        self.0
    }
}

fn jobs(count: usize, hook: impl Fn(usize) + Send + Sync + 'static) -> Vec<Numbered> {
    let hook = Arc::new(hook);
    (0..count).map(|number| Numbered(number, hook.clone())).collect()
}

fn assert_in_order(workers: &mut Workers<Numbered>, mut jobs: Vec<Numbered>) {
    let (count, mut outputs) = (jobs.len(), Vec::new());
    workers.run(&mut jobs, |job, output| outputs.push((job.0, output)));
    assert_eq!(outputs, (0..count).zip(0..count).collect::<Vec<_>>());
    assert!(jobs.is_empty());
}

fn wait_until(done: impl Fn() -> bool) {
    let start = Instant::now();
    while !done() {
        assert!(start.elapsed() < Duration::from_secs(60), "timed out");
        thread::sleep(Duration::from_millis(1));
    }
}

#[test]
fn outputs_keep_their_order_when_jobs_finish_out_of_order() {
    for threads in [0, 1, 2, 16] {
        let mut workers = Workers::new(threads).expect("threads");
        for count in [0, 1, PARALLEL_MIN, LOOKAHEAD + 1, 100] {
            workers.skip = 0;
            assert_in_order(&mut workers, jobs(count, |n| thread::sleep(Duration::from_micros(n as u64 * 170 % 400))));
        }
    }
}

#[test]
fn a_stalled_worker_holds_nothing_up_and_is_then_bypassed() {
    static STALLED: AtomicUsize = AtomicUsize::new(0);
    static GATE: Mutex<()> = Mutex::new(());
    let (mut workers, caller) = (Workers::new(1).expect("a thread"), thread::current().id());
    let closed = GATE.lock();
    let hook = move |_| {
        if thread::current().id() != caller {
            STALLED.fetch_add(1, SeqCst);
            drop(GATE.lock());
        }
        wait_until(|| STALLED.load(SeqCst) > 0);
    };
    for _ in 0..1000 {
        assert_in_order(&mut workers, jobs(20, hook));
    }
    assert_eq!((STALLED.load(SeqCst), workers.backoff), (1, BACKOFF_MAX));
    drop(closed);
    wait_until_used(&mut workers);
}

/// Runs rounds until a worker takes part.
fn wait_until_used(workers: &mut Workers<Numbered>) {
    let (used, caller, start) = (Arc::new(AtomicUsize::new(0)), thread::current().id(), Instant::now());
    while used.load(SeqCst) == 0 {
        assert!(start.elapsed() < Duration::from_secs(60), "no worker ran a job");
        let used = used.clone();
        let hook = move |_| {
            used.fetch_add(usize::from(thread::current().id() != caller), SeqCst);
            thread::sleep(Duration::from_micros(200));
        };
        assert_in_order(workers, jobs(PARALLEL_MIN, hook));
    }
}

#[test]
fn jobs_run_no_further_ahead_than_the_lookahead() {
    let (round, mut buffers) = (Round::new(jobs(100, |_| {})), Buffers::default());
    let mut run_ahead = || (0..100).take_while(|_| round.run_next(&mut buffers)).count();
    let mut started = run_ahead();
    let helped = round.consume_in_order(
        &mut Buffers::default(),
        || {},
        |_, number| {
            started += run_ahead();
            assert_eq!(started, (number + LOOKAHEAD).min(100));
        },
    );
    assert!(helped);
}
