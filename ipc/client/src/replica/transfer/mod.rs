//! How a member that lacks the base of its view gets it from another. It does no I/O and reads no clock.
//!
//! A `Donation` sends a snapshot or the missed entries in chunks, and a `Reception` asks for them and collects them.
//! Neither changes the replica's log: the protocol decides when it adopts what has arrived.

mod donation;
mod reception;

pub use self::donation::{Donation, Role};
pub use self::reception::{Donors, Reception, Refusal};
