//! Tells this instance of the daemon from others on its host, by the environment.

use std::path::{Path, PathBuf};

use evensong_proto::{DEFAULT_RUN_DIR, RUN_DIR_ENV, SANDBOX_ENV};

/// The run directory of this instance: `EVENSONG_RUN_DIR`, or the usual one.
pub fn run_dir() -> PathBuf {
    let named = std::env::var_os(RUN_DIR_ENV).filter(|name| !name.is_empty());
    let dir = named.map_or_else(|| PathBuf::from(DEFAULT_RUN_DIR), PathBuf::from);
    // The path must be absolute, because the daemon changes its working directory later.
    std::path::absolute(&dir).unwrap_or(dir)
}

/// Whether this instance is a node of `evensong sandbox`.
pub fn is_in_sandbox() -> bool {
    std::env::var_os(SANDBOX_ENV).is_some_and(|sandbox| run_dir().parent() == Some(Path::new(&sandbox)))
}
