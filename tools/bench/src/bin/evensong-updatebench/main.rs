//! The Rust client of the benchmark's sections `replica` and `crate`. It sends updates to evensong's `Replica` or to
//! etcd, transfers a state, or floods a group.
//!
//! `tools/bench/c/updates.h` has the same loop for the C library and for libraft.
//!
//! To profile single updates, run this client in a sandbox, which needs no root. Without `--directory`, the state is
//! in memory.
//!
//! ```text
//! cargo build --release -p evensong-bench --bin evensong-updatebench
//! target/stage/usr/bin/evensong sandbox -- sh -c '
//!     client=target/release/evensong-updatebench data=$(mktemp -d -p target)
//!     for node in 2 3; do
//!         target/stage/usr/bin/evensong sandbox run $node $client hold demo --directory $data/$node &
//!     done
//!     $client replica demo --directory $data/1 --outstanding 1 --seconds 10
//!     rm -r $data'
//! ```

mod etcd;
mod flood;

use std::collections::VecDeque;
use std::io;
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use clap::{Args, Parser};
use evensong_client::{Daemon, OnLoss, Pending, Replica, ReplicaOptions, State};

type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

const UPDATE: [u8; 100] = [7; 100];
const WARM_UP: Duration = Duration::from_millis(100);
const POLL: Duration = Duration::from_millis(200);
const TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Parser)]
#[command(name = "evensong-updatebench", about = "Measures the Rust crate, and replicated updates of 100 bytes")]
enum Cli {
    /// Run a replica that sends nothing, until it is killed or its daemon stops
    Hold {
        #[command(flatten)]
        group: Group,
        /// Start with a state of this size, and without waiting for a replica on every node
        #[arg(long, value_name = "BYTES")]
        state: Option<usize>,
    },
    /// Run a new replica until it is ready, and print the bytes of state per second that it has received
    Join(Group),
    /// Run a replica, wait for one on every other node, and send updates
    Replica {
        #[command(flatten)]
        group: Group,
        #[command(flatten)]
        load: Load,
    },
    /// Send puts to etcd
    Etcd {
        /// The client address of a member, as HOST:PORT
        address: String,
        #[command(flatten)]
        load: Load,
    },
    /// Send to a process group in one thread, and receive in another, as cpgbench does
    Flood {
        /// The duration of the measurement
        #[arg(value_parser = parse_seconds)]
        seconds: Duration,
        /// The bytes of each message
        size: NonZeroUsize,
    },
}

#[derive(Args)]
struct Group {
    /// The name of the replicated state
    name: String,
    /// Keep the state in this directory, and not only in memory
    #[arg(long)]
    directory: Option<PathBuf>,
}

#[derive(Args)]
struct Load {
    /// The duration of each measurement
    #[arg(long, default_value = "1", value_parser = parse_seconds)]
    seconds: Duration,
    /// The updates in flight; each number gets a measurement and a line of JSON
    #[arg(long, value_delimiter = ',', default_value = "1,64")]
    outstanding: Vec<NonZeroUsize>,
}

fn parse_seconds(text: &str) -> Result<Duration> {
    Ok(Duration::try_from_secs_f64(text.parse()?)?)
}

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

/// A system that accepts an update before the earlier ones have succeeded.
trait Store {
    type Pending;

    fn start(&self) -> Result<Self::Pending>;

    fn finish(&self, pending: Self::Pending) -> Result<()>;
}

impl Store for Replica<Value> {
    type Pending = Pending<()>;

    fn start(&self) -> Result<Self::Pending> {
        Ok(self.submit(&UPDATE)?)
    }

    fn finish(&self, pending: Self::Pending) -> Result<()> {
        Ok(pending.wait()?)
    }
}

impl Store for etcd::Client {
    type Pending = h2::client::ResponseFuture;

    fn start(&self) -> Result<Self::Pending> {
        self.put(&UPDATE)
    }

    fn finish(&self, pending: Self::Pending) -> Result<()> {
        self.wait(pending)
    }
}

fn main() -> std::process::ExitCode {
    if let Err(error) = run(Cli::parse()) {
        eprintln!("evensong-updatebench: {error}");
        return std::process::ExitCode::FAILURE;
    }
    std::process::ExitCode::SUCCESS
}

fn run(cli: Cli) -> Result<()> {
    match cli {
        Cli::Hold { group, state: None } => hold(&join_all(group)?),
        Cli::Hold { group, state: Some(bytes) } => hold(&join(group, options(), vec![1; bytes])?),
        Cli::Join(group) => print_transfer(group),
        Cli::Replica { group, load } => print_results(&join_all(group)?, &load),
        Cli::Etcd { address, load } => print_results(&etcd::Client::connect(&address)?, &load),
        Cli::Flood { seconds, size } => flood::print_rate(seconds, size),
    }
}

fn options() -> ReplicaOptions {
    ReplicaOptions::new(|_| OnLoss::Continue)
}

/// Returns a replica that is ready. It waits for all nodes, so that no replica joins during a measurement.
fn join_all(group: Group) -> Result<Replica<Value>> {
    join(group, options().wait_for_all(true), Vec::new())
}

/// Returns a replica that is ready.
fn join(group: Group, mut options: ReplicaOptions, initial: Vec<u8>) -> Result<Replica<Value>> {
    if let Some(directory) = group.directory {
        options = options.directory(directory);
    }
    let replica = Replica::join_with(&Daemon::from_env(), &group.name, Value(initial), options)?;
    replica.wait_until_ready(TIMEOUT)?;
    Ok(replica)
}

fn print_transfer(group: Group) -> Result<()> {
    let start = Instant::now();
    let replica = join(group, options(), Vec::new())?;
    let seconds = start.elapsed().as_secs_f64();
    let bytes = replica.read_local(|value| value.0.len());
    println!(r#"{{"bytes_per_second": {}}}"#, bytes as f64 / seconds);
    Ok(())
}

/// Returns the error that stops the replica. It polls, because a wait for changes would wake up for every update.
fn hold(replica: &Replica<Value>) -> Result<()> {
    println!("ready");
    loop {
        if let Some(failure) = replica.status().failure {
            return Err(failure.into());
        }
        std::thread::sleep(POLL);
    }
}

fn print_results(store: &impl Store, load: &Load) -> Result<()> {
    for &outstanding in &load.outstanding {
        send(store, outstanding, WARM_UP)?;
        let start = Instant::now();
        let mut times = send(store, outstanding, load.seconds)?;
        let per_second = times.len() as f64 / start.elapsed().as_secs_f64();
        times.sort_unstable();
        let p50_us = times[times.len() / 2].as_secs_f64() * 1e6;
        println!(r#"{{"outstanding": {outstanding}, "p50_us": {p50_us:.1}, "per_second": {per_second:.1}}}"#);
    }
    Ok(())
}

/// Starts `outstanding` updates, and until `time` is over, another for each that succeeds. Returns the time of each.
fn send(store: &impl Store, outstanding: NonZeroUsize, time: Duration) -> Result<Vec<Duration>> {
    let start = Instant::now();
    let mut in_flight = VecDeque::new();
    for _ in 0..outstanding.get() {
        in_flight.push_back((Instant::now(), store.start()?));
    }
    let mut times = Vec::new();
    while let Some((started, pending)) = in_flight.pop_front() {
        store.finish(pending)?;
        let now = Instant::now();
        times.push(now - started);
        if now - start < time {
            in_flight.push_back((now, store.start()?));
        }
    }
    Ok(times)
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use super::*;

    /// Records the number of updates in flight after each start and each success.
    #[derive(Default)]
    struct Recorder(RefCell<Vec<i32>>);

    impl Recorder {
        fn record(&self, change: i32) -> Result<()> {
            let mut counts = self.0.borrow_mut();
            let last = counts.last().copied().unwrap_or_default();
            counts.push(last + change);
            Ok(())
        }
    }

    impl Store for Recorder {
        type Pending = ();

        fn start(&self) -> Result<()> {
            self.record(1)
        }

        fn finish(&self, (): ()) -> Result<()> {
            self.record(-1)
        }
    }

    #[test]
    fn each_success_is_replaced_at_once_and_every_update_is_awaited() {
        let store = Recorder::default();
        let outstanding = NonZeroUsize::new(3).expect("not zero");
        let times = send(&store, outstanding, Duration::from_millis(2)).expect("no update fails");
        let mut expected = vec![1, 2, 3];
        expected.extend([2, 3].repeat(times.len() - 3));
        expected.extend([2, 1, 0]);
        assert_eq!(store.0.into_inner(), expected);
    }
}
