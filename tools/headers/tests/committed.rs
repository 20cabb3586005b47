//! The committed headers are what the libraries' sources produce, and those that are links work like files.

use std::path::Path;
use std::process::Command;

#[test]
fn the_committed_files_are_up_to_date() {
    let done = Command::new(env!("CARGO_BIN_EXE_evensong-headers")).arg("--check").output().expect("the tool runs");
    assert!(done.status.success(), "{}: {}", done.status, String::from_utf8_lossy(&done.stderr));
}

/// `saClm.h` is the same in these generations, but the `saAis.h` that it includes is not.
#[test]
fn a_linked_header_includes_the_headers_of_its_own_generation() {
    let include = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../include").canonicalize().expect("the directory");
    let generations =
        [("", 100), ("legacy/openais-0.74", 29), ("legacy/openais-0.78", 29), ("legacy/openais-0.80", 29)];
    for (directory, code) in generations {
        for option in ["-I", "-isystem"] {
            let mut cc = Command::new("cc");
            cc.arg(option).arg(include.join(directory)).args(["-E", "-xc", "-include", "openais/saClm.h", "/dev/null"]);
            let done = cc.output().expect("the compiler runs");
            assert!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
            let expected = format!("SA_AIS_ERR_SECURITY = {code},");
            assert!(String::from_utf8_lossy(&done.stdout).contains(&expected), "{option} include/{directory}");
        }
    }
}
