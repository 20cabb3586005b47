//! The crate's errors.

use std::path::PathBuf;

use evensong_proto::Status;

/// The result of this crate's calls.
pub type Result<T> = std::result::Result<T, Error>;

/// Why a call has failed. Only after [`Error::UnknownOutcome`] may a replica's update still take effect.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// No daemon listens on this socket. Corosync does not serve this crate.
    #[error("cannot connect to {0:?}: start evensongd, or set EVENSONG_RUN_DIR to its run directory")]
    NoDaemon(PathBuf),
    /// The daemon is too old or too new for this crate.
    #[error("the daemon does not support this client's protocol: upgrade the older of the two")]
    Incompatible,
    /// The user may not connect.
    #[error("permission denied: only root and the users and groups in uidgid of corosync.conf may connect")]
    PermissionDenied,
    /// The daemon has stopped or restarted, or has dropped a client that did not receive.
    #[error("the connection to the daemon has ended: see its log, and connect again")]
    Disconnected,
    /// The daemon or the other replicas did not answer in time. The call had no effect.
    #[error("timed out: check the cluster with `evensong status`, and that no replica is stopped")]
    Timeout,
    /// A name, key or value is not valid, for this reason.
    #[error("invalid argument: {0}")]
    Invalid(&'static str),
    /// A message, update or value is too large. Nothing was sent.
    #[error("{len} bytes exceed the limit of {max}: split the data")]
    TooBig {
        /// Its size in bytes.
        len: usize,
        /// The largest size that is allowed.
        max: usize,
    },
    /// This process is already a member of the group on this node.
    #[error("this process has already joined the group: share that handle")]
    AlreadyJoined,
    /// The key cannot be changed while the daemon runs.
    #[error("the key is read-only: change corosync.conf instead")]
    ReadOnly,
    /// [`Group::send`](crate::Group::send) would wait for ever, because the group's own unread events block it.
    #[error("too many unread events: receive before sending more, or send from another thread")]
    Unread,
    /// The partition has no quorum or too few replicas. The update was not applied, and never will be.
    #[error("no quorum: the partition must be quorate and have replicas on more than half of all nodes")]
    NoQuorum,
    /// The update was sent, but this replica cannot tell whether it takes effect. It does so at most once.
    #[error("the outcome of the update is unknown: read the state before repeating it")]
    UnknownOutcome,
    /// The replica has no current state, because a snapshot or restore has failed. It keeps retrying.
    #[error("state transfer failed: {0:?}")]
    Transfer(String),
    /// The replica has left its group for this reason. Drop it and join again.
    #[error("the replica has stopped: {0}")]
    Stopped(&'static str),
    /// The daemon or the operating system has refused the call, as when it has reached a limit.
    #[error("the call was refused: {0}")]
    Refused(String),
}

/// The error for a status that the caller has no better meaning for.
#[cold]
pub(crate) fn from_status(status: Status) -> Error {
    match status {
        Status::Library | Status::BadHandle => Error::Disconnected,
        Status::Version | Status::NotSupported => Error::Incompatible,
        Status::Access | Status::Security => Error::PermissionDenied,
        Status::Timeout | Status::TryAgain => Error::Timeout,
        Status::NoResources | Status::NoMemory => {
            Error::Refused(format!("{status}; see the daemon's log for the limit"))
        }
        _ => Error::Refused(status.to_string()),
    }
}
