//! What membership must do, as checks that know nothing of the protocol.
//!
//! A [`Scenario`] is a cluster and a list of timed faults. The simulator or the lab plays it, and returns a [`History`]
//! of what a client on each node saw: rings, quorum and deliveries. [`judge`] checks that history against the five
//! properties of the contract, and against the histories of corosync in the same scenario.
//!
//! This crate does not depend on the core, so that no bound can follow from the implementation. `docs/CONTRACT.md`
//! describes the contract and the format of scenario files.

mod cluster;
mod comparison;
mod conditions;
mod draw;
mod expectation;
mod history;
pub mod known;
mod nodes;
mod parse;
mod properties;
pub mod rng;
mod run;
mod scenario;
#[cfg(test)]
mod tests;
mod verdict;

pub use cluster::{Cluster, Quorum, Transport};
pub use comparison::{summary, Repeats};
pub use conditions::{Conditions, Health, State};
pub use draw::draw;
pub use history::{History, Record, View, PROBE_INTERVAL};
pub use nodes::Nodes;
pub use parse::{parse, scenario_files, ParseError};
pub use properties::{GAP_MARGIN, OUT_AFTER_CRASH};
pub use scenario::{Action, Paths, Scenario, Step};
pub use verdict::{judge, judge_once, judge_reference, Engine, Property, Violation};
