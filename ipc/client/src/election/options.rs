//! How a candidate joins an election.

use std::path::PathBuf;
use std::time::Duration;

use crate::{Error, Loss, OnLoss, ReplicaOptions, Result};

const DEFAULT_LEASE: Duration = Duration::from_secs(10);
/// A shorter lease would end during ordinary changes of the group, which can take a second.
const SHORTEST_LEASE: Duration = Duration::from_secs(2);
/// Longer than the pause in which the replicas leave out a stopped member.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(2);
/// A call ends this long before the lease would, so that the replica's thread gets the renewal in time.
const RENEWAL_MARGIN: Duration = Duration::from_millis(500);
/// The longest wait between two campaigns. Each campaign adds a log entry, by which the others notice a stopped leader,
/// and lets a leader notice that its daemon is frozen.
pub const CAMPAIGN_PERIOD: Duration = Duration::from_millis(500);

/// The options of [`Election::join`](crate::Election::join).
#[derive(Debug)]
#[must_use]
pub struct ElectionOptions {
    replica: ReplicaOptions,
    lease: Duration,
}

impl ElectionOptions {
    /// `on_loss` is called as for [`ReplicaOptions::new`]: at the first start, and whenever the candidates may have
    /// forgotten the last token. If it continues, they elect again. The next token is then greater under the conditions
    /// of [`Stamp::history`](crate::Stamp::history).
    pub fn new(on_loss: impl FnMut(&Loss) -> OnLoss + Send + 'static) -> ElectionOptions {
        ElectionOptions { replica: ReplicaOptions::new(on_loss).timeout(DEFAULT_TIMEOUT), lease: DEFAULT_LEASE }
    }

    /// Keeps the last token in this directory, so that no restart or power failure makes the candidates forget it. The
    /// rules are those of [`ReplicaOptions::directory`].
    pub fn directory(self, path: impl Into<PathBuf>) -> ElectionOptions {
        ElectionOptions { replica: self.replica.directory(path), ..self }
    }

    /// How long a leader may take from the return of one campaign to the next. The default is 10 s, and the minimum 2
    /// s. Use the same lease for every candidate, because each also applies its own to a candidate whose process is
    /// stopped.
    pub fn lease(self, lease: Duration) -> ElectionOptions {
        ElectionOptions { lease, ..self }
    }

    /// How long a call waits for each answer of a majority. The default is 2 s. It is limited to 0.5 s less
    /// than the lease, so that the lease does not end while a campaign waits.
    pub fn timeout(self, timeout: Duration) -> ElectionOptions {
        ElectionOptions { replica: self.replica.timeout(timeout), ..self }
    }

    /// As [`ReplicaOptions::embedded`].
    #[doc(hidden)]
    pub fn embedded(self, observer: crate::embedding::Observer, spawn: crate::embedding::Spawn) -> ElectionOptions {
        ElectionOptions { replica: self.replica.embedded(observer, spawn), ..self }
    }

    pub(crate) fn into_replica_options(self) -> Result<ReplicaOptions> {
        if self.lease < SHORTEST_LEASE {
            return Err(Error::Invalid("a lease lasts at least 2 s"));
        }
        let timeout = self.replica.timeout.min(self.lease - RENEWAL_MARGIN);
        Ok(self.replica.lease(self.lease).timeout(timeout))
    }
}
