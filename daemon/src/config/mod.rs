//! Reads `corosync.conf` into validated settings. Reading does not stop at the first error, so that one run reports all
//! problems.
//!
//! The stages are `text`, `keys`, `settings`, `checks` and `reload`. Each imports only from earlier ones, and adds what
//! it finds to [`problem::Problems`]. `load` takes a file through each of them once, in that order.

mod checks;
pub mod generated;
mod host;
mod instance;
mod keys;
mod links;
mod load;
mod lookup;
mod problem;
mod reload;
mod settings;
#[cfg(test)]
mod tests;
mod text;
pub mod upgrade;

pub use host::{Host, DEFAULT_KEY_FILE};
pub use instance::{is_in_sandbox, run_dir};
pub use links::standalone_links;
pub use load::{load, log_settings, reload, state_dir, verify, DaemonConfig};
pub use problem::{Concern, Place, Problem, Problems, Rejected, Severity};
pub use reload::active_keys;
pub use settings::logging::from_map as log;
pub use settings::map::{edits, Keys};
pub use settings::system::{RootCgroup, SystemConfig};
pub use text::source::{Source, DEFAULT_FILE, FILE_ENV};
