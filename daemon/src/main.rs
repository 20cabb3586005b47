//! Entry point of `evensongd`. The code is in the `evensong_daemon` library.

use std::process::ExitCode;

fn main() -> ExitCode {
    evensong_daemon::main(&evensong_daemon::version!())
}
