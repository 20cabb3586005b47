//! Tests `corosync-blackbox`, and compares it with libqb's `qb-blackbox` on the same file.

use std::path::Path;

use c_tests::lab::{Config, Engine, Lab};
use c_tests::{skip, stage};

#[test]
fn the_blackbox_has_records_that_the_log_omits() {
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
    // The symbolic link `fdata` exists as soon as the request for a dump has been answered.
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
    let evensong = lab.node(1).program(&program).run();
    let file = lab.node(1).shell("readlink -f /var/lib/corosync/fdata || readlink -f /var/lib/evensong/fdata");
    let libqb = lab.node(1).program("/usr/sbin/qb-blackbox").arg(file.trim()).run();
    assert!(
        !evensong.stdout.is_empty() && libqb.stdout.contains(evensong.stdout.trim_end()),
        "{}\n{}",
        evensong.stdout,
        libqb.stdout
    );
}

/// Guards against showing the raw format strings of corosync's records.
#[test]
fn a_file_of_corosync_reads_as_with_libqb() {
    if !Path::new("/usr/sbin/qb-blackbox").exists() {
        skip!("qb-blackbox is not installed (package libqb-tools)");
    }
    let Some(lab) = Lab::new(2).filter(|_| Engine::Corosync.is_available()) else { return };
    lab.configure(Config::default().section("quorum {\n  provider: corosync_votequorum\n}"));
    lab.form(&[Engine::Corosync; 2]);
    let node = lab.node(1);
    node.shell("corosync-cmapctl -s runtime.blackbox.dump_flight_data str yes");
    node.stop();
    let show = |program: &Path| node.program(program).arg("/var/lib/corosync/fdata").run();
    let (evensong, libqb) =
        (show(&stage::usr().join("bin/corosync-blackbox")), show(Path::new("/usr/sbin/qb-blackbox")));
    assert!(evensong.stdout.contains("A new membership (1."), "{evensong:?}");
    // qb-blackbox prints a description of the ring buffer before the records.
    let records: Vec<&str> = libqb.stdout.lines().skip_while(|line| !line.contains("):")).collect();
    // qb-blackbox prints stale text after a percent sign, so the record that has one is not compared.
    let percent = " ms (75% of Token Timeout)";
    assert!(evensong.stdout.contains(percent), "{evensong:?}");
    evensong
        .stdout
        .lines()
        .zip(&records)
        .filter(|(evensong, _)| !evensong.ends_with(percent))
        .for_each(|(evensong, libqb)| assert_eq!(evensong, *libqb));
    assert_eq!(evensong.stdout.lines().count(), records.len());
}
