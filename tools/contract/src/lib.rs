//! The membership contract: the behaviour that cluster software needs from membership, as checks that are independent
//! of the protocol.
//!
//! A [`Scenario`] is a cluster and a list of timed faults. The simulator or the lab (real daemons in network
//! namespaces) plays it, and returns a [`History`] of what a client on each node saw: rings, quorum and deliveries.
//! [`judge`] checks that history. Most properties hold only if the scenario is inside the fault model, which [`place`]
//! decides. They are promised only for one fault, and each [`Violation`] has the [`Severity`] that follows from that.
//!
//! This crate does not depend on the core, so that the checks cannot take their limits from the implementation.
//! `docs/internals/CONTRACT.md` describes the contract, and `docs/reference/SCENARIOS.md` the format of scenario files.
//!
//! Terms used throughout the crate:
//!
//! - An *engine* is the daemon under test: evensong, or corosync as the reference.
//! - *F* is the failure timeout, and *S* the timeout for a hung daemon.
//! - A *stall* is a period in which a ring delays a message by 0.6 s or more.
//! - If a cluster has a *stall budget*, a node has used it up after three or more stalls that total 20 s.
//! - A *promise* is a node's timed commitment to a peer not to be quorate in a ring that lacks that peer. A restarted
//!   daemon honours the promises of its predecessor, which can delay its quorum by up to *F*.

mod bounds;
mod cluster;
mod comparison;
mod conditions;
mod draw;
pub mod exceptions;
mod expectation;
pub mod frontier;
mod history;
mod incident;
mod measures;
mod model;
mod nodes;
mod one_fault;
pub mod parallel;
mod parse;
mod properties;
pub mod rng;
mod run;
mod scenario;
mod search;
mod state;
#[cfg(test)]
mod tests;
mod verdict;
mod wire;

pub use bounds::{Bounds, Cause};
pub use cluster::{Cluster, Quorum, Transport};
pub use comparison::Repeats;
pub use history::{History, Record, View, PROBE_INTERVAL};
pub use incident::{Group, Incident};
pub use measures::summary;
pub use model::{place, Outside, MOST_LOSS};
pub use nodes::Nodes;
pub use one_fault::{promised_part, PROMISED_LOSS, PROMISED_ROUND_TRIP};
pub use parse::{parse, scenario_files, ParseError};
pub use properties::quorum::removed_while_quorate;
pub use scenario::{Action, Edit, Limit, Paths, Scenario, Step};
pub use search::Search;
pub use state::{Health, Path, State};
pub use verdict::{judge, judge_alone, judge_reference, measure, Engine, Property, Severity, Violation};
pub use wire::{Packet, Passage, Wire};
