//! Plays the scenarios of `evensong-contract`, with evensong or with the stand-in for corosync on all hosts.
//!
//! - `play`, `witness`: one run, and what its clients see
//! - `libknet`, `qnetd`: the parts of corosync's stack that decide when a reference run changes
//! - [`explorer`]: all faults at all moments of a small cluster
//! - [`suite`]: sets of scenarios, compared with the list of known faults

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
