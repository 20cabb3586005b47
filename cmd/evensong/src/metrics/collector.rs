//! Queries the daemon for scrapes: one query at a time, at a limited rate, with a timeout.

use std::sync::Arc;
use std::time::Duration;

use evensong_command::Failure;
use evensong_proto::Status;
use tokio::sync::Mutex;
use tokio::time::{sleep_until, timeout, Instant};

use super::exposition;
use crate::source::Source;

/// Pause between queries. It limits the load that HTTP clients can put on the daemon.
const QUERY_PAUSE: Duration = Duration::from_millis(100);

/// The result of a scrape.
#[derive(Clone)]
pub struct Scrape {
    /// Metrics in the Prometheus text format.
    pub text: Arc<str>,
    /// Why the daemon is reported as down.
    pub failure: Option<Failure>,
}

impl Scrape {
    fn down(failure: Failure) -> Scrape {
        Scrape { text: exposition::down().into(), failure: Some(failure) }
    }
}

/// Shares the connections to the daemon among scrapes.
pub struct Collector {
    /// A query holds the lock even after its scrape has timed out. No other query can start meanwhile, so a frozen
    /// daemon blocks only one thread.
    state: Arc<Mutex<State>>,
    timeout: Duration,
}

#[derive(Default)]
struct State {
    source: Option<Source>,
    last: Option<Query>,
}

struct Query {
    started: Instant,
    ended: Instant,
    scrape: Scrape,
}

impl Collector {
    /// Creates a collector, which does not connect to the daemon until the first scrape.
    pub fn new(timeout: Duration) -> Collector {
        Collector { state: Arc::default(), timeout }
    }

    /// The longest time that a scrape takes.
    pub fn time_limit(&self) -> Duration {
        self.timeout + QUERY_PAUSE
    }

    /// Returns the result of a query that starts after this call has begun. Concurrent scrapes can share one query.
    pub async fn scrape(&self) -> Scrape {
        let requested = Instant::now();
        let query = async {
            let mut state = Arc::clone(&self.state).lock_owned().await;
            match &state.last {
                Some(last) if last.started > requested => return Ok(last.scrape.clone()),
                Some(last) => sleep_until(last.ended + QUERY_PAUSE).await,
                None => {}
            }
            tokio::task::spawn_blocking(move || state.query()).await
        };
        match timeout(self.time_limit(), query).await {
            Ok(Ok(scrape)) => scrape,
            Ok(Err(panic)) => Scrape::down(Failure::new(format!("Cannot get the cluster status: {panic}"))),
            Err(_) => Scrape::down(Failure::connect("Cannot get the cluster status", Status::Timeout)),
        }
    }
}

impl State {
    fn query(&mut self) -> Scrape {
        let started = Instant::now();
        // If the open connections fail, retry with new ones, because the daemon may have been restarted.
        let reused = self.source.take().and_then(|source| self.read(source).ok());
        let scrape = reused.map_or_else(|| self.read(Source::open()?), Ok).unwrap_or_else(Scrape::down);
        self.last = Some(Query { started, ended: Instant::now(), scrape: scrape.clone() });
        scrape
    }

    /// Queries the daemon through `source`. If that succeeds, `source` is kept for the next query.
    fn read(&mut self, mut source: Source) -> Result<Scrape, Failure> {
        let (status, stats) = source.snapshot()?;
        self.source = Some(source);
        Ok(Scrape { text: exposition::up(&status, &stats).into(), failure: None })
    }
}
