//! Shared code of the `evensong` and `corosync-*` commands: argument parsing, connections to the daemon, cmap access,
//! output and errors.
//!
//! A command is a function that returns an exit status or a [`Failure`], and its `main` is one call of [`main`].
//! Results go to standard output, and errors to standard error.

mod completions;
mod failure;
pub mod groups;
mod maps;
mod operands;
pub mod output;
pub mod progress;
pub mod quorum;
mod sockets;
pub mod value;

use std::ffi::OsString;
use std::io::Write;
use std::process::ExitCode;

use clap::error::ErrorKind;
use clap::Parser;
pub use evensong_connection::{Service, Session};
use evensong_proto::text::is_unprintable;
pub use evensong_proto::text::printable;
use serde::Serialize;

pub use failure::{code_name, corosync_is_running, instance, sandbox_node, Failure};
pub use maps::Maps;
pub use operands::Operands;
pub use sockets::listening_socket_names;

/// Runs a command: parses its arguments, and turns its result into an exit status. Invalid arguments exit with status
/// 1, as in corosync's commands.
pub fn main<A: Parser>(run: impl FnOnce(A) -> Result<u8, Failure>) -> ExitCode {
    if std::env::args_os().nth(1).is_some_and(|first| first == "--completions") {
        return read(std::env::args_os())
            .map_or_else(|status| status, |request| completions::run(request, A::command()));
    }
    let arguments = match read(std::env::args_os()) {
        Ok(arguments) => arguments,
        Err(status) => return status,
    };
    match run(arguments) {
        Ok(status) => ExitCode::from(status),
        Err(failure) => {
            complain(&failure.text);
            ExitCode::from(failure.status)
        }
    }
}

fn read<A: Parser>(line: impl IntoIterator<Item = OsString>) -> Result<A, ExitCode> {
    A::try_parse_from(line).map_err(|error| match error.kind() {
        ErrorKind::DisplayHelp | ErrorKind::DisplayVersion => {
            print(&error.to_string());
            ExitCode::SUCCESS
        }
        _ => {
            complain(error.to_string().trim_end());
            ExitCode::FAILURE
        }
    })
}

/// Writes to standard output. Errors are ignored, because the reader may have closed the pipe.
pub fn print(text: &str) {
    let mut out = std::io::stdout();
    let _ignored = out.write_all(text.as_bytes()).and_then(|()| out.flush());
}

/// Writes lines to standard error, with unprintable characters escaped.
pub fn complain(text: &str) {
    let text = text.split('\n').map(printable).collect::<Vec<_>>().join("\n");
    let _ignored = writeln!(std::io::stderr(), "{text}");
}

/// Prints a value as JSON, for `--json`.
pub fn print_json(value: &impl Serialize) -> Result<(), Failure> {
    let text = serde_json::to_string_pretty(value).map_err(|error| Failure::new(error.to_string()))?;
    print(&format!("{}\n", printable_json(&text)));
    Ok(())
}

/// Escapes the unprintable characters that JSON allows in strings. The decoded value does not change.
pub fn printable_json(json: &str) -> String {
    let mut out = String::with_capacity(json.len());
    for c in json.chars() {
        if c != '\n' && is_unprintable(c) {
            out += &format!("\\u{:04x}", u32::from(c));
        } else {
            out.push(c);
        }
    }
    out
}
