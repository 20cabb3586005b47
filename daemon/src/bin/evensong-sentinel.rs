//! Entry point of the sentinel: the daemon's child process, which notifies the other nodes if the daemon crashes or
//! stalls.

use std::process::ExitCode;

fn main() -> ExitCode {
    evensong_daemon::sentinel_main()
}
