//! The crate's errors.

use std::path::PathBuf;

use evensong_proto::Status;

use crate::{Loss, Stamp, Wait};

/// The result of this crate's calls.
pub type Result<T> = std::result::Result<T, Error>;

/// Why a call has failed. A replica's failed update can still take effect only if the error is
/// [`Error::UnknownOutcome`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// No daemon listens on this socket. This crate cannot connect to corosync.
    #[error("cannot connect to {0:?}: start evensongd, or set EVENSONG_RUN_DIR to its run directory")]
    NoDaemon(PathBuf),
    /// The daemon is too old or too new for this crate. A replica with a directory needs a daemon later than 0.6.0.
    #[error("the daemon does not support this client's protocol: upgrade the older of the two")]
    Incompatible,
    /// The user may not connect.
    #[error("permission denied: only root and the users and groups in uidgid of corosync.conf may connect")]
    PermissionDenied,
    /// The daemon has stopped or restarted, or has disconnected this client because it did not read its events.
    #[error("the connection to the daemon has ended: see its log, and connect again")]
    Disconnected,
    /// The local daemon has not answered a call or accepted a message in time. No message was sent. But if the call was
    /// to set or remove a key, a frozen daemon may still do that when it resumes. A replica from
    /// [`Replica::join`](crate::Replica::join) also returns this error instead of `Unavailable`, for any [`Wait`] that
    /// `NoQuorum` does not cover.
    #[error(
        "timed out waiting for the local daemon or its ring: check `evensong status`; \
         for a replica, Replica::status names what it waits for"
    )]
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
    /// The message was not sent, because the group is under backpressure.
    #[error("the send queue is full: receive, and try again in a millisecond")]
    Full,
    /// The replica cannot serve the call, because it waits for the given condition. An update was not applied, and
    /// never will be.
    #[error("the replica waits for {0}")]
    Unavailable(Wait),
    /// As [`Error::Unavailable`], for a replica from [`Replica::join`](crate::Replica::join) that waits for
    /// `Wait::Quorum`, `Wait::MoreReplicas` or `Wait::AbsentNodes`.
    #[error(
        "no quorum: the replica waits for a quorate partition, for replicas on more than half of all nodes, or for a \
         node that may have newer updates; Replica::status says which. Do not restart the running replicas"
    )]
    NoQuorum,
    /// The application has refused to accept this loss of updates, and the replica has left its group. The replica's
    /// state is unchanged.
    #[error("the replica has stopped, because {0}")]
    Lost(Box<Loss>),
    /// The configuration does not say how many nodes there are, so a replica cannot recognize a majority.
    #[error("the number of nodes is unknown: set quorum.expected_votes to it in corosync.conf, or add a nodelist")]
    UnknownSize,
    /// The update was sent, but this replica cannot tell whether it takes effect. The update takes effect at most once.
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
    /// A replica cannot start with this directory, because it is in use, belongs to another group or node, has a newer
    /// format, or cannot be accessed.
    #[error("cannot use the directory {0}")]
    Directory(String),
    /// A replica could not read, write or sync its files, and has stopped. It has acknowledged nothing that was not
    /// synced. In [`Status::retrying`](crate::Status::retrying), a snapshot or a removal has failed instead, and is repeated.
    #[error("the replica cannot keep its state on disk: {0}")]
    Storage(String),
    /// A replica's directory has a history that does not belong to that of its group, as when it comes from another
    /// cluster. The replica has stopped, and has kept its files.
    #[error("the replica has stopped, because {0}")]
    Foreign(String),
    /// A replica has stopped, because its group or its directory has a higher
    /// [program version](crate::ReplicaOptions::program_version) than it has declared. It has applied nothing of that
    /// version.
    #[error(
        "the replica has stopped, because its group has version {group} of the program, and this program is of version \
         {own}: upgrade it, and keep any directory as it is"
    )]
    TooOld {
        /// The group's version.
        group: u32,
        /// The declared version.
        own: u32,
    },
    /// A replica has stopped, because the [digest](crate::State::digest) of its state at this position differs from that
    /// of a majority.
    #[error(
        "the replica has stopped, because its state differs from that of a majority at position {0}: find out why the \
         program is not deterministic. At its next start, the replica sets the files of any directory aside, and gets \
         the state from the others"
    )]
    Diverged(Stamp),
}

impl Error {
    /// The less detailed error that callers of the deprecated [`Replica::join`](crate::Replica::join) expect instead.
    pub(crate) fn without_details(self) -> Error {
        match self {
            Error::Unavailable(Wait::Quorum | Wait::MoreReplicas { .. } | Wait::AbsentNodes(_)) => Error::NoQuorum,
            Error::Unavailable(_) => Error::Timeout,
            error => error,
        }
    }
}

/// The default mapping from a status to an error.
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
