//! The evensong daemon.
//!
//! `args` parses the command line and `config` the configuration file. `log` writes messages, `process` handles
//! daemonizing and persistent state, `ipc` serves local clients, and `net` talks to other nodes. `event_loop` connects
//! all of them to the protocol core. `sentinel` is the child process that reports a crash or stall. `health` diagnoses
//! faults, `failures` lists the daemon's own errors for it, and `history` records both. `compare` predicts what a reload
//! would change.

mod args;
pub mod compare;
mod config;
mod effects;
mod error;
mod event_loop;
mod failures;
pub mod health;
pub mod history;
mod ipc;
mod log;
pub mod net;
mod process;
mod readings;
mod sentinel;
mod start;
mod stats;
mod sys;
mod tasks;
mod version;
mod wakeup;
mod watchdog;

use std::io::Write;
use std::process::ExitCode;

pub use config::{generated, upgrade, FILE_ENV as CONFIG_FILE_ENV};
pub use sentinel::main as sentinel_main;
pub use stats::{HEALTH_CHECKING, HEALTH_PROBLEMS, REPLICA_GROUPS, REPLICA_MEMBERS, REPLICA_UNLISTED};

/// Runs the daemon and returns its exit status. `version` identifies the build.
pub fn main(version: &str) -> ExitCode {
    match args::parse(std::env::args_os(), version) {
        args::Command::Run(args) if args.test => start::test(&args),
        args::Command::Run(args) => match start::run(&args, version) {
            Ok(status) => ExitCode::from(status),
            Err(error) => {
                start::log_error(&args, &error);
                log::write_stderr_with_timeout(format!("{error}\n"));
                ExitCode::from(error.exit_code())
            }
        },
        args::Command::Show(text) => {
            // A write error, such as a closed pipe, is ignored.
            let _shown = std::io::stdout().write_all(text.as_bytes());
            ExitCode::SUCCESS
        }
        args::Command::Refuse(text, status) => {
            log::write_stderr(&text);
            ExitCode::from(status)
        }
    }
}
