//! The daemon's life cycle, tested with real processes: start and stop, killed or frozen daemons and clients, access
//! control, limits, the command line and the configuration check.
//!
//! The tests expect corosync's exit statuses (`daemon/src/error.rs`): 7 for an error in the `logging` section, 8 for
//! other configuration errors, 16 for an unusable directory, 17 for an unusable pid file, and 18 if another instance
//! runs.

#[path = "../life/mod.rs"]
mod life;

mod access;
mod command;
mod death;
mod environment;
mod exclusion;
mod failures;
mod fencing;
mod limits;
mod log_file;
mod mistakes;
mod resources;
mod start;
mod stop;
mod system_calls;
