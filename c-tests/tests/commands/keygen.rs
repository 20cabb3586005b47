//! Tests `corosync-keygen`, which needs no daemon.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use c_tests::{stage, Program};

#[test]
fn writes_the_same_key_as_corosync_from_the_same_random_source() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let source = directory.path().join("random");
    std::fs::write(&source, (0..5000_u32).map(|n| (n * 7 % 251) as u8).collect::<Vec<_>>())
        .expect("a writable directory");
    let make = |program: &Path, name: &str, options: &[&str]| {
        let file = directory.path().join(name);
        let done = Program::new(program).args(options).arg("-r").arg(&source).arg("-k").arg(&file).run();
        let mode = std::fs::metadata(&file).map(|about| about.permissions().mode() & 0o777).ok();
        let text = done.stdout.replace(name, "FILE");
        // Corosync reports invalid options on standard output, so the text of a failed run is not compared.
        let text = if done.code() == Some(0) { text } else { String::new() };
        (text, done.code(), mode, std::fs::read(&file).unwrap_or_default())
    };
    let evensong = stage::usr().join("sbin/corosync-keygen");
    let corosync = Path::new("/usr/sbin/corosync-keygen");
    if !corosync.exists() {
        c_tests::corosync::skip_without_corosync("corosync's corosync-keygen is not installed");
    }
    for (n, options) in [&[][..], &["-s", "1024", "-l"], &["--size", "127"], &["-s", "x"], &["-X"]].iter().enumerate() {
        let got = make(&evensong, &format!("evensong{n}"), options);
        // Only the first two option lists are valid.
        if n < 2 {
            assert_eq!((got.1, got.2, got.3.len()), (Some(0), Some(0o400), [256, 1024][n]));
        }
        if corosync.exists() {
            assert_eq!(got, make(corosync, &format!("reference{n}"), options), "{options:?}");
        }
    }
}
