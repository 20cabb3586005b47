//! A deterministic cluster simulator. It runs the protocol core of every node in one thread, on virtual time, with a
//! simulated network and clients. One seed determines the whole run.
//!
//! - [`options`], [`quorum_options`], `distant`: the parameters of a run, derived from its seed
//! - [`world`], [`queue`]: the simulator's state, event loop and event queue
//! - [`network`], [`host`], `lifecycle`, `nodelist`: the network, the machines, daemon starts and exits, and reloads
//! - [`faults`]: fault injection
//! - [`hard`], [`reached`]: faults that are aimed at the hard states of the protocol, and the counts of those states
//! - [`failover`], [`sentinel`]: runs with one bad node, and the process that reports a dead or hung daemon
//! - [`contract`]: scenarios and searches, checked against the membership contract and compared with corosync
//! - [`knet`]: the knet transport, its links and their faults
//! - [`clients`], [`payload`], [`quorum_device`]: clients and their messages
//! - [`submission`], [`recorder`]: the calls into a node, and their replay
//! - [`shaper`], [`workload`], [`measure`]: link bandwidth, clients with set rates, and their throughput and latency
//! - [`growth`]: the costs of large rings
//! - [`saf`]: clients of the SA Forum services, and their checks
//! - [`check`]: the invariants, with references to the papers
//! - `prompt`: checks that an idle ring delivers without delay
//! - [`run`]: a complete run and its outcome
//! - [`campaign`]: runs of new seeds from all profiles and searches
//! - [`trace`], [`describe`]: the hash and the readable log of a run
//! - `selftest`: shows that the checkers notice each disabled protocol rule (feature `mutation`)
//! - [`scenario`]: runs that a test scripts step by step
//!
//! A run has two phases. In the first, faults are injected and all safety invariants must hold. Then the faults end,
//! and the cluster must *settle* within a time limit: it forms one ring and delivers all messages.
//!
//! Conventions throughout the crate:
//!
//! - A *host* is a simulated machine. It is identified by its index from 0, which need not match its node id.
//! - A `life` is an *incarnation*: a number that tells the successive daemons of one host apart.
//! - A `plain` host, or *stand-in*, emulates corosync with evensong's code. No real corosync runs here.
//! - Times of type `u64` are in nanoseconds, unless their name or comment says otherwise.

pub mod campaign;
pub mod check;
pub mod clients;
pub mod contract;
pub mod describe;
mod distant;
pub mod failover;
pub mod faults;
pub mod growth;
pub mod hard;
pub mod host;
pub mod knet;
mod lifecycle;
pub mod measure;
pub mod network;
mod nodelist;
pub mod options;
pub mod payload;
mod prompt;
pub mod queue;
pub mod quorum_device;
pub mod quorum_options;
pub mod reached;
pub mod recorder;
pub mod run;
pub mod saf;
pub mod scenario;
#[cfg(feature = "mutation")]
pub mod selftest;
pub mod sentinel;
pub mod shaper;
pub mod submission;
pub mod trace;
pub mod workload;
pub mod world;

pub use evensong_contract::rng;

/// A time of the contract in the simulator's unit.
pub(crate) fn nanos(time: std::time::Duration) -> u64 {
    time.as_nanos() as u64
}
