//! The evensong daemon.
//!
//! `args` is the command line, `config` the file, `log` where messages go, `process` what
//! concerns the process, `ipc` the local clients, `net` the other nodes, `event_loop` drives the
//! core with all of them. `sentinel` is the child process that reports a crash or stall.
//! `compare` shows a tool what a file would change.

mod args;
pub mod compare;
mod config;
mod effects;
mod errands;
mod error;
mod event_loop;
mod ipc;
mod log;
pub mod net;
mod process;
mod readings;
mod sentinel;
mod start;
mod stats;
mod sys;
mod watchdog;

use std::io::Write;
use std::process::ExitCode;

pub use config::upgrade;
pub use sentinel::main as sentinel_main;

/// The program: its exit status.
pub fn main() -> ExitCode {
    match args::parse(std::env::args_os()) {
        args::Command::Run(args) if args.test => start::test(&args),
        args::Command::Run(args) => match start::run(&args) {
            Ok(status) => ExitCode::from(status),
            Err(error) => {
                log::last_words(&start::ident(), &error.to_string());
                log::tell_in_time(format!("{error}\n"));
                ExitCode::from(error.exit_code())
            }
        },
        args::Command::Show(text) => {
            // Nothing is left to do when the reader is gone.
            let _shown = std::io::stdout().write_all(text.as_bytes());
            ExitCode::SUCCESS
        }
        args::Command::Refuse(text, status) => {
            log::tell(&text);
            ExitCode::from(status)
        }
    }
}
