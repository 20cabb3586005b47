//! Why the daemon closes a client's connection.

/// The class of a [`Fault`], for statistics.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FaultKind {
    /// The client's events cannot be delivered or queued.
    Slow,
    /// The client violated the protocol.
    Invalid,
}

/// A reason to disconnect one client. Boxed, so that results on the message path stay small.
#[derive(Debug, thiserror::Error)]
#[error("{}", .0.1)]
pub struct Fault(Box<(FaultKind, String)>);

impl Fault {
    /// The client's events cannot be delivered. `reason` completes "Connection of process N closed: ".
    #[cold]
    pub fn slow(reason: impl Into<String>) -> Fault {
        Fault(Box::new((FaultKind::Slow, reason.into())))
    }

    /// The client violated the protocol.
    #[cold]
    pub fn invalid(reason: impl Into<String>) -> Fault {
        Fault(Box::new((FaultKind::Invalid, reason.into())))
    }

    /// Its class.
    pub fn kind(&self) -> FaultKind {
        self.0 .0
    }
}
