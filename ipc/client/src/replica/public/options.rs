//! How a replica starts, and what it does when updates are lost.

use std::collections::BTreeSet;
use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

use super::hooks::{Observer, Spawn};
use super::loss::{Loss, LossHandler, OnLoss};
use super::version::Version;

/// How long a call waits by default: longer than the ring takes to remove a silent node with default settings.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(60);

/// The options of [`Replica::join_with`](crate::Replica::join_with).
#[must_use]
pub struct ReplicaOptions {
    pub(crate) on_loss: LossHandler,
    pub(crate) directory: Option<PathBuf>,
    pub(crate) saved: Option<Version>,
    pub(crate) initial_state_counts: bool,
    pub(crate) waits_for_all: Option<bool>,
    pub(crate) timeout: Duration,
    pub(crate) program_version: u32,
    /// Empty for all nodes.
    pub(crate) nodes: BTreeSet<u32>,
    /// Set only for the replica of an `Election`.
    pub(crate) lease: Option<Duration>,
    /// Whether errors report what the replica waits for. False for the deprecated `Replica::join`.
    pub(crate) has_details: bool,
    /// Set only by the C library.
    pub(crate) observer: Option<Observer>,
    /// Starts the replica's threads. Only the C library changes it.
    pub(crate) spawn: Spawn,
}

impl ReplicaOptions {
    /// `on_loss` is called on the replica's thread before the replica accepts a [`Loss`]. It may be called again for
    /// the same loss if the group changes meanwhile. Each replica decides for itself, so use the same rule in every
    /// replica.
    pub fn new(on_loss: impl FnMut(&Loss) -> OnLoss + Send + 'static) -> ReplicaOptions {
        let on_loss = Box::new(on_loss);
        ReplicaOptions {
            on_loss,
            directory: None,
            saved: None,
            initial_state_counts: false,
            waits_for_all: None,
            timeout: DEFAULT_TIMEOUT,
            program_version: 0,
            nodes: BTreeSet::new(),
            lease: None,
            has_details: true,
            observer: None,
            spawn: |name, run| std::thread::Builder::new().name(name.to_owned()).spawn(run),
        }
    }

    /// Keeps the state in this directory, so that it survives restarts and power failures. The directory is created if
    /// it is missing. [`Replica`](crate::Replica#with-a-directory) has the guarantee.
    ///
    /// If the directory has a state, that replaces the initial one, also one that is [resumed](ReplicaOptions::resume),
    /// which [`Status::remarks`](crate::Status::remarks) then says.
    /// The replica loads its last snapshot, and applies the later updates again. So `apply` must not change anything
    /// that outlives the process.
    pub fn directory(self, path: impl Into<PathBuf>) -> ReplicaOptions {
        ReplicaOptions { directory: Some(path.into()), ..self }
    }

    /// Declares that this replica's initial state has data from which the group is to start. At a first start, the
    /// group otherwise takes the initial state of the member with the lowest node id and pid.
    ///
    /// Set it on one node only, and start that node first. If several replicas set it, the group waits with
    /// [`Wait::InitialStates`](crate::Wait::InitialStates). It never replaces a state that has had an update, so it can
    /// stay set at later starts.
    pub fn initial_state_counts(self) -> ReplicaOptions {
        ReplicaOptions { initial_state_counts: true, ..self }
    }

    /// Declares that the initial state is a saved copy with this version, as obtained from
    /// [`Replica::read_with_version`](crate::Replica::read_with_version). The state must match the version exactly,
    /// because replicas with equal versions exchange no snapshot.
    ///
    /// A copy from a group with directories gets [`Loss::Discards`] unless the group can prove
    /// that it has the copy's updates. That can fail after 256 changes of the group, or if all directories are lost.
    pub fn resume(self, version: Version) -> ReplicaOptions {
        ReplicaOptions { saved: Some(version), ..self }
    }

    /// Whether the group waits for a replica on every node, and not just for a majority, after at least half of the
    /// nodes have lost their state. The group is certain to find the newest copy only if it waits for every node. The
    /// whole group waits if any replica has set this option.
    ///
    /// The default is `true` with a [directory](ReplicaOptions::directory) or a [saved state](ReplicaOptions::resume),
    /// and otherwise `false`. With directories, the first start therefore needs every node, because it cannot be told
    /// from the loss of the disks. If a node is gone for good, call
    /// [`Replica::stop_waiting`](crate::Replica::stop_waiting).
    pub fn wait_for_all(self, wait: bool) -> ReplicaOptions {
        ReplicaOptions { waits_for_all: Some(wait), ..self }
    }

    /// Declares the version of the program. Raise it whenever an update gets a new or different effect. The default is 0.
    ///
    /// The group's version rises to the lowest declared one once every voting node has a replica, and never falls. Each
    /// [`Update`](crate::Update) has the group's version at its position, and the state must treat it as that version of
    /// the program did. A replica with a lower version than its group or its directory stops with
    /// [`Error::TooOld`](crate::Error::TooOld).
    pub fn program_version(self, version: u32) -> ReplicaOptions {
        ReplicaOptions { program_version: version, ..self }
    }

    /// Runs the group on the nodes with these ids only, so that majorities count only them. Give every replica the same
    /// list, and change it by one node at a time with a rolling restart. The default, or an empty list, is all nodes.
    pub fn nodes(self, nodes: impl IntoIterator<Item = u32>) -> ReplicaOptions {
        ReplicaOptions { nodes: nodes.into_iter().collect(), ..self }
    }

    /// How long an update or read waits for its result. The default is 60 s.
    pub fn timeout(self, timeout: Duration) -> ReplicaOptions {
        ReplicaOptions { timeout, ..self }
    }

    pub(crate) fn lease(self, lease: Duration) -> ReplicaOptions {
        ReplicaOptions { lease: Some(lease), ..self }
    }
}

impl fmt::Debug for ReplicaOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ReplicaOptions")
            .field("directory", &self.directory)
            .field("saved", &self.saved)
            .field("timeout", &self.timeout)
            .finish_non_exhaustive()
    }
}
