//! A simulator of whole clusters: every node of the core in one thread, on virtual time, with
//! a network and with clients, all determined by one seed.
//!
//! - [`options`], [`quorum_options`]: what a run is like, drawn from its seed
//! - [`world`], [`queue`], [`network`], [`host`], `lives`, `lists`: what there is and what happens
//! - [`faults`]: what goes wrong
//! - [`failover`], [`sentinel`]: one bad node of every kind, and the process that reports on a daemon
//! - [`contract`]: scenarios, the random search and the explorer, checked against the membership contract and corosync
//! - [`knet`]: the knet transport, its links and their faults
//! - [`clients`], [`payload`], [`quorum_device`]: programs and their messages
//! - [`submission`], [`recorder`]: the calls into a node, and their replay
//! - [`shaper`], [`workload`], [`measure`]: link bandwidth, programs with set rates, and what they achieve
//! - [`growth`]: the costs of large rings
//! - [`saf`]: programs that use the SA Forum services, and their checks
//! - [`check`]: what must hold, with references
//! - [`run`]: a run from beginning to end, and what became of it
//! - `selftest`: rules of the protocol switched off one by one (feature `mutation`)
//! - [`scenario`]: runs that follow a script instead of chance
//!
//! A run has two phases. In the first, anything may fail and nothing may be wrong. Then the
//! network heals, and all must settle within a bound.

pub mod check;
pub mod clients;
pub mod contract;
pub mod failover;
pub mod faults;
pub mod growth;
pub mod host;
pub mod knet;
mod lists;
mod lives;
pub mod measure;
pub mod network;
pub mod options;
pub mod payload;
mod prompt;
pub mod queue;
pub mod quorum_device;
pub mod quorum_options;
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
pub mod words;
pub mod workload;
pub mod world;

pub use evensong_contract::rng;
