//! The clients that `evensong-bench` runs in its `crate` section, which measures `evensong-client`. Each prints its
//! results as one line of JSON.
//!
//! | arguments | measures |
//! |---|---|
//! | `flood SECONDS SIZE` | messages per second while one thread sends and one receives, as in `cpgbench` |
//! | `hold NAME BYTES` | nothing; it runs a replica with this much state until its standard input ends |
//! | `join NAME` | the bytes of state per second that a new replica receives, timed until it is ready |
//! | `update NAME SECONDS` | the latency of one update, then the rate of pipelined ones |
//! | `etcd ADDRESS SECONDS` | the same as `update`, with puts to etcd |

mod etcd;

use std::collections::VecDeque;
use std::io::{self, Read};
use std::time::{Duration, Instant};

use evensong_client::{Daemon, Event, Group, OnLoss, Replica, ReplicaOptions, State};

type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

const UPDATE: [u8; 100] = [7; 100];
/// Updates in flight while pipelining.
const WINDOW: usize = 512;
/// The same warm-up time as in the benchmark's C clients.
const WARM_UP: Duration = Duration::from_millis(250);
const TIMEOUT: Duration = Duration::from_secs(60);

/// A value that each update replaces.
struct Value(Vec<u8>);

impl State for Value {
    type Output = ();

    fn apply(&mut self, update: &[u8]) {
        update.clone_into(&mut self.0);
    }

    fn snapshot(&self) -> io::Result<Vec<u8>> {
        Ok(self.0.clone())
    }

    fn restore(snapshot: Vec<u8>) -> io::Result<Value> {
        Ok(Value(snapshot))
    }
}

fn main() -> Result<()> {
    let arguments = Vec::from_iter(std::env::args().skip(1));
    let seconds = |text: &str| -> Result<Duration> { Ok(Duration::try_from_secs_f64(text.parse()?)?) };
    match Vec::from_iter(arguments.iter().map(String::as_str))[..] {
        ["flood", time, size] => {
            let (mut group, size) = (Group::join(&Daemon::from_env(), "flood")?, size.parse()?);
            flood(&mut group, WARM_UP, size)?;
            println!(r#"{{"per_second": {}}}"#, flood(&mut group, seconds(time)?, size)?);
            Ok(())
        }
        ["hold", name, bytes] => {
            let _replica = ready(name, bytes.parse()?)?;
            println!("ready");
            Ok(io::stdin().read_to_end(&mut Vec::new()).map(drop)?)
        }
        ["join", name] => {
            let (start, replica) = (Instant::now(), ready(name, 0)?);
            let (seconds, bytes) = (start.elapsed().as_secs_f64(), replica.read_local(|value| value.0.len()));
            println!(r#"{{"bytes_per_second": {}}}"#, bytes as f64 / seconds);
            Ok(())
        }
        ["update", name, time] => {
            let replica = ready(name, 0)?;
            updates(seconds(time)?, || Ok(replica.submit(&UPDATE)?), |pending| Ok(pending.wait()?))
        }
        ["etcd", address, time] => {
            let client = etcd::Client::connect(address)?;
            updates(seconds(time)?, || client.put(&UPDATE), |pending| client.wait(pending))
        }
        _ => Err("unknown arguments: see the head of tools/clientbench/src/main.rs".into()),
    }
}

/// Joins the replicated state `name` with an initial value of `bytes` bytes, and waits until the replica is ready.
fn ready(name: &str, bytes: usize) -> Result<Replica<Value>> {
    let options = ReplicaOptions::new(|_| OnLoss::Continue);
    let replica = Replica::join_with(&Daemon::from_env(), name, Value(vec![1; bytes]), options)?;
    replica.wait_until_ready(TIMEOUT)?;
    Ok(replica)
}

/// Sends for `time`, and returns the messages per second, counted until the last one has been delivered.
fn flood(group: &mut Group, time: Duration, size: usize) -> Result<f64> {
    let (sender, message, start) = (group.sender(), vec![0; size.max(1)], Instant::now());
    let thread = std::thread::spawn(move || {
        while start.elapsed() < time {
            (0..256).try_for_each(|_| sender.send(&message))?;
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

/// Submits updates one by one for `time`, and then pipelined for `time`. Prints the median latency of the first phase
/// and the rate of the second.
fn updates<P>(time: Duration, submit: impl Fn() -> Result<P>, wait: impl Fn(P) -> Result<()>) -> Result<()> {
    wait(submit()?)?;
    let (start, mut latencies) = (Instant::now(), Vec::new());
    while latencies.is_empty() || start.elapsed() < time {
        let before = Instant::now();
        wait(submit()?)?;
        latencies.push(before.elapsed());
    }
    latencies.sort_unstable();
    let (start, mut pending, mut count) = (Instant::now(), VecDeque::new(), 0u64);
    while start.elapsed() < time {
        pending.push_back(submit()?);
        count += 1;
        if pending.len() == WINDOW {
            pending.drain(..WINDOW / 4).try_for_each(&wait)?;
        }
    }
    pending.into_iter().try_for_each(&wait)?;
    let (median, rate) = (latencies[latencies.len() / 2], count as f64 / start.elapsed().as_secs_f64());
    println!(r#"{{"p50_us": {}, "per_second": {rate}}}"#, median.as_secs_f64() * 1e6);
    Ok(())
}
