//! The Debian packages that ours replace, as `debian/relations.sh` derives them from the staged tree.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;

use c_tests::{original, stage, Program};

/// Pacemaker, dlm-controld and sbd of Debian 13 need 3.1.9; apt removes them if less is provided.
#[test]
fn case_c03_the_packages_provide_corosync_3_1_10() {
    if !Path::new("/usr/bin/dpkg").exists() {
        return original::not_here("dpkg is not installed");
    }
    let directory = tempfile::tempdir().expect("a temporary directory");
    let debian = directory.path().join("debian");
    fs::create_dir(&debian).expect("a writable directory");
    for package in ["tmp", "libevensong", "libevensong-legacy", "libevensong-dev"] {
        symlink(stage::usr(), debian.join(package)).expect("a writable directory");
    }
    let script = Program::new("env").arg("-C").arg(directory.path()).arg("sh");
    script.arg(stage::root().join("debian/relations.sh")).arg("lib").run().expect_success();
    for (package, names) in [
        ("evensong", "corosync corosync-notifyd"),
        ("libevensong", "libcpg4 libcmap4 libcfg7 libquorum5 libvotequorum8 libcorosync-common4"),
    ] {
        let variables = fs::read_to_string(debian.join(format!("{package}.substvars"))).expect("the script's output");
        let provides = variables.lines().find_map(|line| line.strip_prefix("corosync:Provides=")).expect("Provides");
        for name in names.split(' ') {
            let version =
                provides.split(',').find_map(|one| one.strip_prefix(&format!("{name} (= "))?.strip_suffix(')'));
            let version = version.unwrap_or_else(|| panic!("{package} does not provide {name}: {provides}"));
            let compared = Program::new("dpkg").args(["--compare-versions", version, "ge", "3.1.10"]).run();
            assert_eq!(compared.code(), Some(0), "{package} provides {name} {version}");
        }
    }
}
