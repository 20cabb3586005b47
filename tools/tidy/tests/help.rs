//! `make help` fits on one screen, and `make help-all` lists exactly the targets that exist.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

fn make(arguments: &[&str]) -> String {
    let mut command = Command::new("make");
    command.current_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")).env_remove("MAKEFLAGS");
    let done = command.arg("--no-print-directory").args(arguments).output().expect("make runs");
    assert!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
    String::from_utf8_lossy(&done.stdout).into_owned()
}

#[test]
fn the_short_help_fits_on_one_screen() {
    let help = make(&["help"]);
    assert!(help.lines().count() <= 24, "{help}");
    assert_eq!(help.lines().find(|line| line.len() > 100), None);
    assert!(help.contains("make help-all"), "{help}");
}

#[test]
fn the_long_help_lists_every_target() {
    let database = make(&["--print-data-base", "help"]);
    let phony = database.lines().find_map(|line| line.strip_prefix(".PHONY:")).expect("the phony targets");
    let targets = BTreeSet::from_iter(phony.split_whitespace());

    let help = make(&["help-all"]);
    let mut listed = BTreeSet::new();
    for entry in help.lines().filter_map(|line| line.strip_prefix("  make ")) {
        match entry.split(' ').next() {
            // The entry for a plain `make` names no target.
            Some("") | None => listed.insert("all"),
            Some(target) => listed.insert(target),
        };
    }
    assert_eq!(Vec::from_iter(targets.difference(&listed)), [&""; 0], "these targets are not listed");
    assert_eq!(Vec::from_iter(listed.difference(&targets)), [&""; 0], "these targets do not exist");
}
