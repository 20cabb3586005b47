//! The committed headers are what the libraries' sources produce.

use std::process::Command;

#[test]
fn the_committed_files_are_up_to_date() {
    let done = Command::new(env!("CARGO_BIN_EXE_evensong-headers")).arg("--check").output().expect("the tool runs");
    assert!(done.status.success(), "{}: {}", done.status, String::from_utf8_lossy(&done.stderr));
}
