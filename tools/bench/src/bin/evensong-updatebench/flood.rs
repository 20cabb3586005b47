//! Measures the messages per second of a process group, while one thread sends and one receives.

use std::num::NonZeroUsize;
use std::time::{Duration, Instant};

use evensong_client::{Daemon, Event, Group};

use crate::Result;

/// The same warm-up time as in the benchmark's C clients.
const WARM_UP: Duration = Duration::from_millis(250);
/// The messages between two readings of the clock.
const BURST: usize = 256;

/// Prints the rate as a line of JSON.
pub fn print_rate(time: Duration, size: NonZeroUsize) -> Result<()> {
    let mut group = Group::join(&Daemon::from_env(), "flood")?;
    flood(&mut group, WARM_UP, size)?;
    println!(r#"{{"per_second": {}}}"#, flood(&mut group, time, size)?);
    Ok(())
}

/// Sends for `time`, and returns the messages per second, counted until the last one has been delivered.
fn flood(group: &mut Group, time: Duration, size: NonZeroUsize) -> Result<f64> {
    let sender = group.sender();
    let message = vec![0; size.get()];
    let start = Instant::now();
    let thread = std::thread::spawn(move || {
        while start.elapsed() < time {
            for _ in 0..BURST {
                sender.send(&message)?;
            }
        }
        // An empty message marks the end.
        sender.send(&[])
    });
    let mut count = 0u64;
    loop {
        match group.recv()? {
            Event::Message(message) if message.data.is_empty() => break,
            Event::Message(_) => count += 1,
            _ => {}
        }
    }
    thread.join().map_err(|_| "the sender has panicked")??;
    Ok(count as f64 / start.elapsed().as_secs_f64())
}
