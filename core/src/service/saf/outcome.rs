//! The results of SA Forum calls, and their effects on local clients.

use evensong_proto::saf::{Answer, Event};
use evensong_proto::Status;

use super::parts::Parts;

/// The result of a call.
pub type Reply = Result<Option<Answer>, Status>;

/// The outcome of applying a valid call.
#[derive(Debug)]
pub enum Progress {
    Done,
    Answer(Answer),
    /// An answer that may be large.
    Parts(Parts),
    /// The call waits, and will be finished by `Local::complete`.
    Blocked,
}

pub type Applied = Result<Progress, Status>;

/// Fails with `error` unless the condition holds.
pub fn require(condition: bool, error: Status) -> Result<(), Status> {
    condition.then_some(()).ok_or(error)
}

/// A reply or event for a local client.
#[derive(Debug)]
pub enum Effect {
    Complete {
        call: u64,
        reply: Reply,
    },
    CompleteInParts {
        call: u64,
        parts: Parts,
    },
    Event {
        session: u64,
        event: Event,
    },
    /// The call is to time out now; see `Local::withdraw`.
    Withdraw {
        call: u64,
    },
}
