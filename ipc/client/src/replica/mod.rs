//! Replicated state, in floors. A floor imports only from those below it, which `evensong-tidy` enforces.
//!
//! | floor | contents |
//! |---|---|
//! | `runtime` | [`Replica`] and its threads, which connect the floors below to the daemon and the clock |
//! | `offline` | an operator's functions on a directory, which connect `disk` to paths, the clock and the daemon |
//! | `protocol`, `disk` | the algorithm, and the files of a directory; neither imports the other |
//! | `transfer` | how a member gets the state or the entries that it lacks |
//! | `model` | the data that the floors above exchange: logs, reports, messages, and work for the disk |
//! | `public` | the traits and values that an application names |
//! | `fields` | the encoding of numbers |
//!
//! `protocol`, `transfer` and `model` do no I/O and read no clock, so the simulation in `tests` runs them unchanged.
//! `docs/internals/ARCHITECTURE.md` follows one update through the floors.

mod disk;
mod fields;
mod model;
pub mod offline;
mod protocol;
mod public;
mod runtime;
#[cfg(test)]
mod tests;
mod transfer;

#[cfg(feature = "tokio")]
pub(crate) use self::model::current::Current;
pub(crate) use self::protocol::LeaseRequest;
pub use self::public::{
    Found, Loss, OnLoss, Remark, ReplicaId, ReplicaOptions, SnapshotReader, Stamp, State, StateMachine, Status, Update,
    Version, Wait,
};
pub use self::runtime::{embedding, Pending, Replica};
#[cfg(feature = "tokio")]
pub(crate) use self::runtime::{Inbox, Request, Shared, Start};
