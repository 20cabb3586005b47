//! Fatal errors of the daemon, with the messages that an operator sees and the exit status that corosync uses for the
//! same failure.

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;

use evensong_proto::RUN_DIR_ENV;

use crate::config::Rejected;
use crate::log;

/// Exit statuses. They have corosync's values, because scripts may check them.
pub mod exit {
    /// Wrong use of the command line.
    pub const USAGE: u8 = 1;
    /// Could not go into the background.
    pub const FORK: u8 = 4;
    /// The `logging` section is wrong.
    pub const LOG_CONFIG: u8 = 7;
    /// The configuration is wrong or cannot be read.
    pub const CONFIG: u8 = 8;
    /// Any failure without a status of its own.
    pub const FATAL: u8 = 15;
    /// A required directory is missing or unusable.
    pub const DIRECTORY: u8 = 16;
    /// The pid file could not be locked, for a reason other than a second instance.
    pub const LOCK: u8 = 17;
    /// Another instance runs.
    pub const ALREADY_RUNNING: u8 = 18;
    /// Standard streams could not be closed.
    pub const DETACH: u8 = 19;
}

/// Why the daemon cannot start or continue.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The configuration has errors; all of them are listed.
    #[error(transparent)]
    Config(#[from] Rejected),
    /// The logger did not start.
    #[error(transparent)]
    Log(#[from] log::StartError),
    /// A directory cannot be made or must not be trusted.
    #[error("directory {path}: {reason}")]
    Directory {
        /// The directory.
        path: PathBuf,
        /// What is wrong with it.
        reason: String,
    },
    /// A daemon with the same run directory or pid file is running.
    #[error(
        "another instance is already running: {} holds {path}; stop it first, or give the second instance its own \
         pid file and run directory (set {RUN_DIR_ENV} for the daemon and its clients)",
        describe_process(*.pid)
    )]
    AlreadyRunning {
        /// Its process id, if known.
        pid: Option<i32>,
        /// Its pid file.
        path: PathBuf,
    },
    /// Another daemon runs as this node.
    #[error(
        "another instance is already running: {} is bound to this node's address {address}; stop it first \
         (see ss -uanp), or configure another port",
        describe_process(*.pid)
    )]
    EndpointInUse {
        /// Its process id, if visible.
        pid: Option<i32>,
        /// The address and port.
        address: SocketAddr,
    },
    /// The pid file cannot be opened, locked or written.
    #[error("cannot lock {path}: {source}")]
    Lock {
        /// The pid file.
        path: PathBuf,
        /// The operating system's error.
        source: io::Error,
    },
    /// Going into the background failed.
    #[error("cannot fork into the background: {0}")]
    Fork(#[source] io::Error),
    /// Closing the standard streams failed.
    #[error("cannot detach from the terminal: {0}")]
    Detach(#[source] io::Error),
    /// Any other failed system operation.
    #[error("cannot {what}: {source}")]
    System {
        /// The operation that failed; completes "cannot ...".
        what: &'static str,
        /// The operating system's error.
        source: io::Error,
    },
}

fn describe_process(pid: Option<i32>) -> String {
    let Some(pid) = pid else { return "an unknown process".to_owned() };
    match std::fs::read_to_string(format!("/proc/{pid}/comm")) {
        Ok(name) => format!("process {pid} ({})", name.trim_end().escape_debug()),
        Err(_) => format!("process {pid}"),
    }
}

impl Error {
    /// The exit status of a daemon that ends because of this.
    pub fn exit_code(&self) -> u8 {
        match self {
            Error::Config(rejected) if rejected.only_logging() => exit::LOG_CONFIG,
            Error::Config(_) => exit::CONFIG,
            Error::Directory { .. } => exit::DIRECTORY,
            Error::AlreadyRunning { .. } | Error::EndpointInUse { .. } => exit::ALREADY_RUNNING,
            Error::Lock { .. } => exit::LOCK,
            Error::Fork(_) => exit::FORK,
            Error::Detach(_) => exit::DETACH,
            Error::Log(_) | Error::System { .. } => exit::FATAL,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{Problems, Severity};

    #[test]
    fn exit_statuses_match_corosync() {
        assert_eq!(Error::AlreadyRunning { pid: Some(7), path: "/x".into() }.exit_code(), 18);
        for (keys, status) in [(&[][..], 8), (&["nodelist"], 8), (&["logging.logfile"], 7), (&["logging", "totem"], 8)]
        {
            let mut problems = Problems::default();
            for key in keys {
                problems.add(Severity::Error, None, key, "invalid");
            }
            assert_eq!(Error::from(Rejected(problems.into_sorted())).exit_code(), status, "{keys:?}");
        }
        let text = Error::AlreadyRunning { pid: Some(7_000_000), path: "/x".into() }.to_string();
        assert!(text.starts_with("another instance is already running: process 7000000 holds /x; stop it first"));
    }
}
