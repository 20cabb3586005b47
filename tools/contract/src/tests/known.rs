//! Reading and recording the list of known faults.

use crate::known::Findings;
use crate::{Property, Violation};

const LIST: &str = "# A comment.\nsearch bounded-gap: 1-3 9\nsearch-2 bounded-gap: 4\n";

fn found(runs: impl IntoIterator<Item = u64>) -> Findings {
    let mut found = Findings::new("search");
    let violations = [Violation { property: Property::BoundedGap, text: String::new() }];
    runs.into_iter().for_each(|run| found.add(run, &violations));
    found
}

#[test]
fn new_and_fixed_faults_both_differ_from_the_list() {
    let (listed, found) = (Findings::listed("search", LIST), found([1, 3, 4, 9]));
    assert_eq!(found.beyond(&listed), [("bounded-gap", 4)]);
    assert_eq!(listed.beyond(&found), [("bounded-gap", 2)]);
}

#[test]
fn recording_replaces_only_the_runs_that_were_played() {
    let recorded = found([3, 4, 5]).recorded_in(LIST, |run| run <= 5);
    assert_eq!(recorded, LIST.replace("1-3 9", "3-5 9"));
}

#[test]
fn a_long_list_is_wrapped_and_read_again() {
    let many = found((0..500).step_by(2));
    let recorded = many.recorded_in("", |_| true);
    assert!(recorded.lines().count() > 1);
    assert_eq!(Findings::listed("search", &recorded), many);
}
