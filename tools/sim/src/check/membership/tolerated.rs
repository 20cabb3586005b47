//! The known kinds of violations that do not end a run of a fault profile (a profile that injects faults).
//!
//! The profiles have too many seeds to list each failing one, and a run that ended at a known violation would check
//! nothing after it. So `known-faults.txt` lists kinds of violations, each with a seed that must fail with `--strict`,
//! which tolerates none.

use std::sync::LazyLock;

use evensong_contract::known;

use crate::check::{wrong, Checked, Property};

static KINDS: LazyLock<Vec<String>> = LazyLock::new(|| {
    let list = known::read();
    list.lines().filter_map(|line| known::entry("tolerated", line)).map(|(kind, _)| kind.to_owned()).collect()
});

#[derive(Debug, Default)]
pub struct Tolerated(&'static [String]);

impl Tolerated {
    pub fn new(strict: bool) -> Tolerated {
        Tolerated(if strict { &[] } else { &KINDS })
    }

    /// Returns a violation of `property`, unless its `kind` is tolerated.
    pub fn or_wrong(&self, kind: &str, property: Property, text: impl FnOnce() -> String) -> Checked {
        match self.0.iter().any(|listed| listed == kind) {
            true => Ok(()),
            false => wrong(property, format!("{} ({kind})", text())),
        }
    }
}
