//! Tests `corosync-keygen`, which needs no daemon.

use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::Path;

use c_tests::lab::Lab;
use c_tests::{corosync, stage, Program};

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
        corosync::skip_without_corosync("corosync's corosync-keygen is not installed");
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

/// A container gets its key as a bind mount, often in a read-only directory, and its daemon may run as another user.
#[test]
fn a_mounted_key_and_that_of_another_user_are_written_and_keep_their_owner() {
    let Some(lab) = Lab::new(1) else { return };
    let node = lab.node(1);
    let mut programs = vec![stage::usr().join("sbin/corosync-keygen")];
    match corosync::command("corosync-keygen") {
        reference if reference.exists() => programs.push(reference),
        _ => corosync::skip_without_corosync("corosync's corosync-keygen is not installed"),
    }
    let cases = [
        ("chown 1234:4321 key", "key", (1234, 4321)),
        ("chgrp 4321 key", "key", (0, 4321)),
        ("touch mounted; mount --bind key mounted", "mounted", (0, 0)),
        ("mkdir d; mount -t tmpfs none d; touch d/key; mount --bind key d/key; mount -o remount,ro d", "d/key", (0, 0)),
    ];
    for (number, program) in programs.iter().enumerate() {
        for (case, (prepare, name, owner)) in cases.iter().enumerate() {
            let directory = format!("/run/keys{number}.{case}");
            node.shell(&format!("set -e; mkdir {directory}; cd {directory}; yes | head -c 300 > key; {prepare}"));
            let files = node.shell(&format!("ls -R {directory}"));
            node.program(program)
                .args(["-r", "/dev/zero", "-k", &format!("{directory}/{name}")])
                .run()
                .expect_success();
            let key = node.path(&format!("{directory}/key"));
            let about = std::fs::metadata(&key).expect("the key exists");
            assert_eq!(((about.uid(), about.gid()), about.mode() & 0o777), (*owner, 0o400), "{program:?}: {prepare}");
            assert_eq!(std::fs::read(key).expect("the key exists"), [0; 256], "{program:?}: {prepare}");
            assert_eq!(node.shell(&format!("ls -R {directory}")), files, "a temporary file was left behind");
        }
    }
}
