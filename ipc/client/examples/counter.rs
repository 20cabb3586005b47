//! A counter that is the same on every node. Run it on each, and type a number to add, or an empty line to read.

use std::io;
use std::time::Duration;

use evensong_client::{Daemon, Error, OnLoss, Replica, ReplicaOptions, State};

struct Counter(i64);

impl State for Counter {
    type Output = i64;

    // Every replica runs this for every update, in the same order.
    fn apply(&mut self, update: &[u8]) -> i64 {
        self.0 = self.0.wrapping_add(update.try_into().map_or(0, i64::from_le_bytes));
        self.0
    }

    // These two bring a replica up to date after a join or a merge.
    fn snapshot(&self) -> io::Result<Vec<u8>> {
        Ok(self.0.to_le_bytes().to_vec())
    }

    fn restore(snapshot: Vec<u8>) -> io::Result<Counter> {
        snapshot[..].try_into().map(i64::from_le_bytes).map(Counter).map_err(io::Error::other)
    }
}

fn run() -> Result<(), Box<dyn std::error::Error>> {
    // The counter is only in memory. This is called at the first start, and whenever additions may have been lost.
    let options = ReplicaOptions::new(|loss| {
        eprintln!("note: {loss}");
        OnLoss::Continue
    });
    let counter = Replica::join_with(&Daemon::from_env(), "counter", Counter(0), options)?;
    match counter.wait_until_ready(Duration::from_secs(1)) {
        Ok(()) => println!("counter: {}", counter.read_local(|counter| counter.0)),
        Err(_) => println!("waiting: start a counter on more than half of the nodes"),
    }
    for line in io::stdin().lines() {
        let result = match line?.trim() {
            "" => counter.read(|counter| counter.0),
            text => {
                let Ok(step) = text.parse::<i64>() else {
                    println!("not a number: {text:?}");
                    continue;
                };
                counter.update(&step.to_le_bytes())
            }
        };
        match result {
            Ok(value) => println!("counter: {value}"),
            // These errors end when the cluster recovers. After `UnknownOutcome`, the number may have been added.
            Err(error @ (Error::Unavailable(_) | Error::UnknownOutcome)) => println!("{error}"),
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}

fn main() {
    if let Err(error) = run() {
        eprintln!("counter: {error}");
        std::process::exit(1);
    }
}
