//! `corosync-blackbox`, and libqb's program on the same file.

use std::path::Path;

use c_tests::lab::{Engine, Lab};
use c_tests::{skip, stage};

#[test]
fn the_record_has_what_the_log_does_not_show() {
    let Some(lab) = Lab::new(2) else { return };
    lab.start(&[1, 2], Engine::Evensong);
    lab.wait_for_ring(&[1, 2]);
    let program = stage::usr().join("bin/corosync-blackbox");
    let done = lab.node(1).program(&program).run();
    assert_eq!(done.code(), Some(0), "{}", done.stderr);
    for part in ["starting up", "join to all", "join from 2", "token to 2", "FRAME(0)"] {
        assert!(done.stdout.contains(part), "{part}:\n{}", done.stdout);
    }
    assert!(!lab.node(1).log().contains("join from 2"));
    // The link is there as soon as a program that asked for a dump has its answer.
    lab.node(1).shell("ls /var/lib/corosync/fdata || ls /var/lib/evensong/fdata");
    lab.node(1).kill();
    let done = lab.node(1).program(&program).run();
    assert_eq!((done.stdout.as_str(), done.code()), ("", Some(1)));
    assert!(done.stderr.contains("is evensongd running?"), "{}", done.stderr);
}

#[test]
fn libqb_reads_the_file() {
    if !Path::new("/usr/sbin/qb-blackbox").exists() {
        skip!("qb-blackbox is not installed (package libqb-tools)");
    }
    let Some(lab) = Lab::new(1) else { return };
    lab.start(&[1], Engine::Evensong);
    let program = stage::usr().join("bin/corosync-blackbox");
    let ours = lab.node(1).program(&program).run();
    let file = lab.node(1).shell("readlink -f /var/lib/corosync/fdata || readlink -f /var/lib/evensong/fdata");
    let theirs = lab.node(1).program("/usr/sbin/qb-blackbox").arg(file.trim()).run();
    assert!(
        !ours.stdout.is_empty() && theirs.stdout.contains(ours.stdout.trim_end()),
        "{}\n{}",
        ours.stdout,
        theirs.stdout
    );
}
