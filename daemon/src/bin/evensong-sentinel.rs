//! The sentinel's program, which the daemon starts.

use std::process::ExitCode;

fn main() -> ExitCode {
    evensong_daemon::sentinel_main()
}
