//! Keeps I/O, clocks and randomness out of the replica's protocol, so that its simulation can repeat any run.
//!
//! The rule lists what those floors may name, so a new source of I/O needs no new entry here.

use std::collections::BTreeSet;

use crate::references::References;

/// The floors of `ipc/client/src/replica` to which the rule applies.
const PURE: [&str; 4] = ["fields", "model", "transfer", "protocol"];
/// What they may use from the rest of their crate.
const OWN_ITEMS: [&str; 4] = ["replica", "Error", "Member", "Result"];
/// What they may use from the standard library. An entry also allows all paths below it.
const STD_ITEMS: [&str; 15] = [
    "cmp",
    "collections::BTreeMap",
    "collections::BTreeSet",
    "collections::VecDeque",
    "fmt",
    "io::Error",
    "io::ErrorKind",
    "io::Result",
    "iter",
    "mem",
    "ops",
    "panic",
    "sync::Arc",
    "time::Duration",
    "time::Instant",
];
/// The crate's dependencies that do I/O or block, and the ways to the clock or the terminal that need no import.
const BANNED_NAMES: [&str; 10] =
    ["evensong_connection", "nix", "parking_lot", "tokio", "elapsed", "dbg", "print", "println", "eprint", "eprintln"];

/// The violations in the module with this `path` in the client crate.
pub fn check(path: &[&str], references: &References) -> Vec<String> {
    let ["replica", floor, ..] = path else { return Vec::new() };
    if !PURE.contains(floor) {
        return Vec::new();
    }
    let mut names = BTreeSet::new();
    for own in &references.paths {
        let item = own.first().map_or("self", String::as_str);
        if !OWN_ITEMS.contains(&item) {
            names.insert(format!("crate::{item}"));
        }
    }
    for relative in &references.relative_paths {
        let written = relative.get(path.len()..).unwrap_or_default().join("::");
        if !is_allowed(&written) {
            names.insert(written);
        }
    }
    for name in BANNED_NAMES {
        if references.identifiers.contains(name) {
            names.insert(name.to_owned());
        }
    }
    let problem = |name| format!("`{floor}` does no I/O and reads no clock, so it must not name `{name}`");
    names.into_iter().map(problem).collect()
}

/// Whether a pure floor may have this path, which begins with neither `crate` nor `super`.
fn is_allowed(path: &str) -> bool {
    if path.ends_with("Instant::now") {
        return false;
    }
    // The module `io` may be imported, because the use of each of its items is checked.
    if path == "std::io" {
        return true;
    }
    let item = match path.strip_prefix("std::") {
        Some(item) => item,
        None if path.starts_with("io::") => path,
        None => return true,
    };
    STD_ITEMS.iter().any(|allowed| item == *allowed || item.starts_with(&format!("{allowed}::")))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn problems(floor: &str, source: &str) -> Vec<String> {
        let path = ["replica", floor, "a"];
        check(&path, &References::of(source, &path).expect("valid tokens"))
    }

    #[test]
    fn io_clocks_and_randomness_are_found_in_the_pure_floors_only() {
        for source in [
            "fn f() { Instant::now(); }",
            "fn f() { std::time::Instant::now(); }",
            "fn f(start: Instant) { start.elapsed(); }",
            "use std::time::{Duration, SystemTime};",
            "use std::{fs, io};",
            "use std::io; fn f() { io::stdout(); }",
            "fn f() { std::thread::sleep(x); }",
            "use std::collections::HashMap;",
            "use nix::poll;",
            "use crate::{Error, Group};",
            "fn f() { println!(); }",
        ] {
            for floor in PURE {
                assert_eq!(problems(floor, source).len(), 1, "{floor}: {source}");
            }
            assert_eq!(problems("runtime", source), [""; 0], "{source}");
        }
    }

    #[test]
    fn times_and_errors_that_are_passed_in_and_tests_are_accepted() {
        let source = "use std::{io, time::{Duration, Instant}}; use crate::{replica::model, Member};
            fn f(now: Instant, result: io::Result<()>) { std::mem::take(x); Duration::from_secs(1); }
            #[cfg(test)] mod tests { fn f() { Instant::now(); } }";
        assert_eq!(problems("protocol", source), [""; 0]);
    }
}
