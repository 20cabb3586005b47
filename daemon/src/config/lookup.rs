//! Resolves host names concurrently and with a timeout, and keeps the reason of each failure for the messages.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, ToSocketAddrs};
use std::sync::mpsc;
use std::time::{Duration, Instant};

/// Maximum number of concurrent lookups.
const THREADS_MAX: usize = 64;

/// Finds the addresses of a name.
pub type LookUp = fn(&str) -> io::Result<Vec<IpAddr>>;

/// Asks the system's resolver.
pub fn system(name: &str) -> io::Result<Vec<IpAddr>> {
    Ok((name, 0u16).to_socket_addrs()?.map(|address| address.ip()).collect())
}

/// The results of a batch of lookups: the addresses of each name, or the reason why it has none.
#[derive(Debug, Default)]
pub struct Lookups(BTreeMap<String, Result<Vec<IpAddr>, String>>);

impl Lookups {
    /// Resolves `names`, until `enough` accepts the results so far or `timeout` has passed.
    pub fn run(look_up: LookUp, names: &[String], timeout: Duration, enough: impl Fn(&Lookups) -> bool) -> Lookups {
        let unanswered = format!("no answer within {} s", timeout.as_secs());
        let mut results = Lookups(names.iter().map(|name| (name.clone(), Err(unanswered.clone()))).collect());
        let (sender, receiver) = mpsc::channel();
        for first in 0..names.len().min(THREADS_MAX) {
            let batch: Vec<String> = names[first..].iter().step_by(THREADS_MAX).cloned().collect();
            let (sender, names) = (sender.clone(), batch.clone());
            // A lookup cannot be cancelled. If the receiver has stopped waiting, the thread ends after its current
            // lookup.
            let work = move || names.iter().all(|name| sender.send((name.clone(), look_up(name))).is_ok());
            if let Err(error) = std::thread::Builder::new().name("lookup".to_owned()).spawn(work) {
                let reason = format!("cannot start a thread for the lookup: {error}");
                results.0.extend(batch.into_iter().map(|name| (name, Err(reason.clone()))));
            }
        }
        drop(sender);
        let deadline = Instant::now() + timeout;
        while !enough(&results) {
            // The error means that all threads have ended, or that the time is up.
            let Ok((name, result)) = receiver.recv_timeout(deadline.saturating_duration_since(Instant::now())) else {
                break;
            };
            results.0.insert(name, result.map_err(|error| error.to_string()));
        }
        results
    }

    /// The addresses of a name that has resolved.
    pub fn get(&self, name: &str) -> Option<&Vec<IpAddr>> {
        self.0.get(name)?.as_ref().ok()
    }

    /// The addresses of all names.
    pub fn addresses(&self) -> impl Iterator<Item = &IpAddr> {
        self.0.values().flatten().flatten()
    }

    /// Why the lookup of a name has failed, if it has.
    pub fn failure(&self, name: &str) -> Option<&str> {
        self.0.get(name)?.as_ref().err().map(String::as_str)
    }

    /// A phrase that lists the names that have not resolved, grouped by reason; `None` if all have.
    pub fn failures(&self) -> Option<String> {
        let mut by_reason: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for (name, result) in &self.0 {
            if let Err(reason) = result {
                by_reason.entry(reason).or_default().push(name);
            }
        }
        let phrase = |(reason, names): (&str, Vec<&str>)| format!("cannot resolve {}: {reason}", names.join(", "));
        let phrases: Vec<String> = by_reason.into_iter().map(phrase).collect();
        (!phrases.is_empty()).then(|| phrases.join("; "))
    }
}
