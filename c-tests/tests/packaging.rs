//! Checks of the Debian and RPM packaging that need no package build. `make test-packages` and `make test-rpm` do the
//! rest.

use std::fs;

use c_tests::{stage, Program};

fn read(name: &str) -> String {
    fs::read_to_string(stage::root().join(name)).unwrap_or_else(|error| panic!("{name}: {error}"))
}

/// The rest of the first line that starts with `prefix`.
fn field(name: &str, prefix: &str) -> String {
    let found = read(name).lines().find_map(|line| Some(line.strip_prefix(prefix)?.trim().to_owned()));
    found.unwrap_or_else(|| panic!("{name} has no line with {prefix:?}"))
}

#[test]
fn packages_and_changelog_have_the_version_of_the_programs() {
    let version = env!("CARGO_PKG_VERSION");
    assert!(field("debian/changelog", "evensong (").starts_with(&format!("{version})")));
    assert_eq!(field("rpm/evensong.spec", "Version:"), version);
    assert!(read("CHANGELOG.md").contains(&format!("\n## {version} - ")));
}

/// The pkg-config file and the RPM spec state corosync's version as 3.1.10. On Debian 13, pacemaker, dlm and sbd depend
/// on corosync 3.1.9, and Debian's own corosync packages must stay installed to satisfy that dependency. So evensong's
/// packages must not conflict with them or replace them.
#[test]
fn the_packages_satisfy_clients_of_corosync_3_1_10() {
    assert_eq!(field("pkgconfig/corosync.pc", "Version:"), "3.1.10");
    assert_eq!(field("rpm/evensong.spec", "%global corosync_version"), "3.1.10");
    let control = read("debian/control");
    for name in ["evensong", "libevensong"] {
        let stanza = control.split("\n\n").find(|stanza| stanza.contains(&format!("Package: {name}\n"))).expect(name);
        assert!(["Conflicts:", "Replaces:", "Breaks:"].iter().all(|key| !stanza.contains(key)), "{stanza}");
    }
}

#[test]
fn the_commands_and_pkg_config_name_one_version_of_corosync() {
    let version = field("pkgconfig/libcpg.pc", "Version:");
    for (command, option) in [("corosync", "-v"), ("corosync-quorumtool", "-V")] {
        let done = Program::new(stage::usr().join("sbin").join(command)).arg(option).run();
        let first = done.expect_success().stdout.lines().next().unwrap_or_default();
        assert!(first.trim_end_matches('\'').ends_with(&version), "{first}");
    }
}

#[test]
fn every_linked_crate_has_its_licence_notice() {
    let notices = fs::read_to_string(stage::usr().join("share/doc/evensong/licences/THIRD-PARTY")).expect("notices");
    let (commands, libraries) = (read("cmd/commands.tsv"), read("ffi/abi/libraries.tsv"));
    let rows = commands.lines().chain(libraries.lines()).filter(|row| !row.starts_with('#'));
    let shipped = rows.filter_map(|row| Some(row.split_once('\t')?.0)).chain(["evensongd"]);
    let tree =
        Program::new(env!("CARGO")).args(["tree", "--locked", "--edges=normal", "--prefix=none", "--manifest-path"]);
    let tree = tree.arg(stage::root().join("Cargo.toml")).args(shipped.flat_map(|package| ["-p", package])).run();
    let crates = tree.expect_success().stdout.lines().filter(|line| !line.contains("(/"));
    let crates = Vec::from_iter(crates.filter_map(|line| line.split_once(" v")));
    assert!(crates.len() > 100, "{}", tree.stdout);
    for (name, rest) in crates {
        let version = rest.split(' ').next().expect("a version");
        assert!(notices.contains(&format!("\n{name} {version} (")), "{name} {version}");
    }
}

/// Runs a shell script in a directory of its own, which `$root` names.
fn shell(script: &str) -> String {
    let root = tempfile::tempdir().expect("a directory");
    let script = format!("set -e; root=$1; cd $root; {script}");
    Program::new("sh").args(["-c", &script, "sh"]).arg(root.path()).run().expect_success().stdout.clone()
}

/// The hook's entry in apt's configuration can outlive the package.
#[test]
fn a_missing_apt_hook_is_tolerated_but_a_failing_one_is_not() {
    let line = field("debian/apt/apt.conf", "DPkg::Pre-Install-Pkgs");
    let command = line.split('"').nth(1).expect("a command").replace("/usr/share/evensong", "$root");
    let status = format!("if {command}; then echo 0; else echo 1; fi");
    assert_eq!(shell(&format!("{status}; echo 'exit 1' >apt-hook; chmod +x apt-hook; {status}")), "0\n1\n");
}

/// `hold_unit` in `debian/shared.sh` installs a temporary `policy-rc.d`. Its exit status 101 forbids an action. That
/// file can outlive the package.
#[test]
fn the_policy_denies_only_starts_by_the_scripts_of_corosync() {
    let hold = format!("{}\npolicy=$root/policy keep_disabled=$root/disabled; hold_unit", read("debian/shared.sh"));
    for (package, action, status) in [("corosync", "start", 101), ("corosync", "stop", 0), ("", "start", 0)] {
        let ask = format!("DPKG_MAINTSCRIPT_PACKAGE={package} ./policy corosync.service {action} && echo 0 || echo $?");
        assert_eq!(shell(&format!("\n{hold}; {ask}")), format!("{status}\n"), "{package} {action}");
    }
}

/// Runs the preinst script with the real dpkg programs, on a database in which the package corosync owns two of the
/// three files to divert. Wrappers count the calls of dpkg-query and dpkg-divert. Starting three programs for each file
/// would make the installation slow.
#[test]
fn the_preinst_searches_once_and_renames_what_others_own() {
    let preinst = read("debian/evensong.preinst").replace("#DIVERTED#", "/usr/sbin/a /usr/sbin/ab /usr/lib/systemd/c");
    let preinst = preinst.replace("#SHARED#", "runs_corosync() { false; }; is_installed() { true; }");
    let output = shell(&format!(
        r#"mkdir -p db/info db/updates bin usr/sbin lib/systemd usr/lib/systemd
        printf 'Package: corosync\nStatus: install ok installed\nVersion: 3\nArchitecture: all\nMaintainer: m\nDescription: d\n' >db/status
        printf '/usr/sbin/ab\n/lib/systemd/c\n' >db/info/corosync.list
        touch usr/sbin/a usr/sbin/ab lib/systemd/c
        for program in dpkg-query dpkg-divert; do
            printf '#!/bin/sh\necho %s >>%s/calls\nexec %s "$@"\n' $program $root "$(command -v $program)" >bin/$program
        done
        chmod +x bin/*
        export PATH=$root/bin:$PATH DPKG_ROOT=$root DPKG_ADMINDIR=$root/db
        preinst() (
        {preinst}
        )
        for action in install upgrade; do preinst $action; wc -l <calls; rm calls; done
        find usr lib -type f | LC_ALL=C sort"#
    ));
    // The numbers of dpkg calls in the installation and in the upgrade, followed by the files afterwards.
    let expected = ["6", "2", "lib/systemd/c.distrib.usr-is-merged", "usr/sbin/a", "usr/sbin/ab.distrib"];
    assert_eq!(Vec::from_iter(output.lines()), expected);
}

/// The script of the daemon's package has the check as its first command, and is run only as far as a refusal.
#[test]
fn every_package_refuses_an_upgrade_from_a_release_before_0_7_0() {
    let run = |package: &str, arguments: &str| {
        let preinst = read(&format!("debian/{package}.preinst"));
        let preinst = preinst.replace("#CHECK_UPGRADE#", &read("debian/check-upgrade.sh")).replace("#SHARED#", "exit");
        shell(&format!("preinst() (\n{preinst}\n)\npreinst {arguments} 2>&1 && echo passes || echo fails"))
    };
    for package in ["evensong", "libevensong", "libevensong-legacy", "libevensong-dev"] {
        for version in ["0.1.0+git.8b19d55", "0.6.0"] {
            let output = run(package, &format!("upgrade {version}"));
            assert!(output.contains("upgrade to 0.7.0 first") && output.ends_with("fails\n"), "{package}: {output}");
        }
        // The second version is that of a package which has been removed, but not purged.
        for arguments in ["install", "install 0.6.0", "upgrade 0.7.0", "upgrade 0.7.0+git1", "upgrade 0.10.0"] {
            assert_eq!(run(package, arguments), "passes\n", "{package} {arguments}");
        }
    }
}

#[test]
fn active_proxmox_ha_prevents_the_removal_but_not_an_upgrade() {
    let shared = read("debian/shared.sh") + "has_systemd() { false; }";
    let prerm = read("debian/evensong.prerm").replace("#SHARED#", &shared);
    let output = shell(&format!(
        r#"export DPKG_ROOT=$root
        prerm() (
        {prerm}
        )
        try() {{ prerm $1 2>&1 && echo $1 passes || echo $1 fails; }}
        try remove; mkdir -p run/watchdog-mux.active; try upgrade; try remove"#
    ));
    let lines = Vec::from_iter(output.lines());
    let ["remove passes", "upgrade passes", message, "remove fails"] = lines[..] else { panic!("{output}") };
    assert!(message.contains("systemctl stop pve-ha-lrm") && message.contains("pve-cluster"), "{message}");
}

/// Applies the commands of the spec that edit the unit.
#[test]
fn the_unit_of_the_rpm_creates_the_log_directory() {
    let spec = read("rpm/evensong.spec");
    let edits = spec.lines().filter(|line| line.ends_with("%{_unitdir}/corosync.service"));
    let edits = Vec::from_iter(edits).join("\n").replace("%{buildroot}%{_unitdir}", "$root");
    let template = stage::root().join("dist/corosync.service.in");
    let unit = shell(&format!("cp '{}' corosync.service\n{edits}\ncat corosync.service", template.display()));
    let service = unit.split("\n\n").find(|section| section.starts_with("[Service]")).expect("a section");
    assert!(service.lines().any(|line| line == "LogsDirectory=cluster"), "{unit}");
}
