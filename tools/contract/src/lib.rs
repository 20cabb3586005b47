//! The membership contract: the behaviour that cluster software needs from membership, as checks that are independent
//! of the protocol.
//!
//! A [`Scenario`] is a cluster and a list of timed faults. The simulator or the lab (real daemons in network
//! namespaces) plays it, and returns a [`History`] of what a client on each node saw: rings, quorum and deliveries.
//! [`judge`] checks that history against the five properties of the contract, and against the histories of corosync in
//! the same scenario.
//!
//! This crate does not depend on the core, so that the checks cannot take their limits from the implementation.
//! `docs/CONTRACT.md` describes the contract and the format of scenario files.
//!
//! Terms used throughout the crate:
//!
//! - An *engine* is the daemon under test: evensong, or corosync as the reference.
//! - *F* is the failure timeout, and *S* the timeout for a hung daemon.
//! - A *stall* is a period in which a ring delays a message by 0.6 s or more.
//! - A node has used up its *stall budget* once it has caused three or more stalls that total 20 s.
//! - A *promise* is a node's timed commitment to a peer not to be quorate in a ring that lacks that peer. A restarted
//!   daemon honours the promises of its predecessor, which can delay its quorum by up to *F*.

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
