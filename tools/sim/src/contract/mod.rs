//! Checks the membership contract (`docs/internals/CONTRACT.md`) in the simulator.
//!
//! Each scenario of `evensong-contract` is played with evensong on all hosts. For comparison it is also played in a
//! *reference run*, in which all hosts emulate corosync.
//!
//! - `play`, `witness`: one run, and the record of the events that its clients receive
//! - `libknet`, `qnetd`: models of the link states and the quorum arbiter, which affect the timing of corosync's
//!   membership
//! - [`explorer`]: a systematic search over the faults of a small cluster and their timing
//! - [`suite`]: sets of scenarios

pub mod explorer;
mod libknet;
mod play;
mod qnetd;
pub mod suite;
mod witness;

pub use libknet::Libknet;
pub use play::Player;
pub use qnetd::Qnetd;
pub use witness::Witness;
