//! `corosync-keygen`, which needs no daemon.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use c_tests::{stage, Program};

#[test]
fn makes_the_same_key_as_the_original_from_the_same_source() {
    let folder = tempfile::tempdir().expect("a folder");
    let source = folder.path().join("random");
    std::fs::write(&source, (0..5000_u32).map(|n| (n * 7 % 251) as u8).collect::<Vec<_>>()).expect("room");
    let make = |program: &Path, name: &str, switches: &[&str]| {
        let file = folder.path().join(name);
        let done = Program::new(program).args(switches).arg("-r").arg(&source).arg("-k").arg(&file).run();
        let mode = std::fs::metadata(&file).map(|about| about.permissions().mode() & 0o777).ok();
        let text = done.stdout.replace(name, "FILE");
        // The original tells of wrong switches on standard output.
        let text = if done.code() == Some(0) { text } else { String::new() };
        (text, done.code(), mode, std::fs::read(&file).unwrap_or_default())
    };
    let ours = stage::usr().join("sbin/corosync-keygen");
    let original = Path::new("/usr/sbin/corosync-keygen");
    if !original.exists() {
        c_tests::original::not_here("corosync's corosync-keygen is not installed");
    }
    for (n, switches) in [&[][..], &["-s", "1024", "-l"], &["--size", "127"], &["-s", "x"], &["-X"]].iter().enumerate()
    {
        let got = make(&ours, &format!("ours{n}"), switches);
        if n < 2 {
            assert_eq!((got.1, got.2, got.3.len()), (Some(0), Some(0o400), [256, 1024][n]));
        }
        if original.exists() {
            assert_eq!(got, make(original, &format!("orig{n}"), switches), "{switches:?}");
        }
    }
}
