//! `--completions SHELL`, which every command accepts in place of its own arguments.

use std::process::ExitCode;

use clap::{Command, Parser};
use clap_complete::Shell;

/// Print a shell completion script
#[derive(Parser)]
pub struct Request {
    #[arg(long, value_name = "SHELL")]
    completions: Shell,
}

/// Prints the script for `command`.
pub fn run(request: Request, mut command: Command) -> ExitCode {
    let (name, mut script) = (command.get_name().to_owned(), Vec::new());
    clap_complete::generate(request.completions, &mut command, name, &mut script);
    crate::print(&String::from_utf8_lossy(&script));
    ExitCode::SUCCESS
}
