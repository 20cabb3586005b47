//! The daemon's life cycle, tested with real processes: start and stop, killed or frozen daemons and clients, access
//! control, limits, the command line and the configuration check.
//!
//! A test name such as `case_b01_…` refers to a reported fault in `docs/CASES.md`.

#[path = "../life/mod.rs"]
mod life;

mod access;
mod cases;
mod command;
mod death;
mod environment;
mod exclusion;
mod fencing;
mod limits;
mod mistakes;
mod resources;
mod start;
mod stop;
