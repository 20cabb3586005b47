//! The replicated counters survive a join, a partition and a merge: the one of docs/programming/REPLICATED-STATE.md in
//! Rust, and `examples/counter.c` on plain cpg.

use std::path::Path;

use c_tests::compile::source;
use c_tests::lab::Lab;
use c_tests::{compile, Against, Running};

use crate::{cluster, read};

/// Types a line, and returns the answer.
fn ask(counter: &mut Running, line: &str) -> String {
    counter.say(line);
    loop {
        let answer = counter.line().unwrap_or_else(|| panic!("no answer: {}", counter.stderr_text()));
        if !answer.starts_with("synchronized") {
            return answer;
        }
    }
}

fn reaches(lab: &Lab, counter: &mut Running, answer: &str) {
    lab.wait_until(answer, || ask(counter, "").starts_with(answer));
}

/// Runs a counter program through a join, a partition and a merge. `refusal` is the start of the answer that the
/// program gives while it has no majority. `exits_at_next_line` says whether the program notices its daemon's death
/// only at the next input.
fn survives(program: &Path, refusal: &str, exits_at_next_line: bool) {
    let Some(lab) = cluster() else { return };
    let start = |node: usize| {
        let mut counter = lab.node(node).client(program).timeout(4 * crate::TIMEOUT).spawn();
        assert!(counter.line().is_some(), "{}", counter.stderr_text());
        counter
    };
    let mut first = start(1);
    assert!(ask(&mut first, "1").starts_with(refusal));
    let mut second = start(2);
    [&mut first, &mut second].into_iter().for_each(|counter| reaches(&lab, counter, "counter: 0"));
    assert_eq!([ask(&mut first, "5"), ask(&mut second, "-2")], ["counter: 5", "counter: 3"]);
    let mut third = start(3);
    reaches(&lab, &mut third, "counter: 3");

    lab.split(&[&[1], &[2, 3]]);
    [&[1][..], &[2, 3]].into_iter().for_each(|ring| _ = lab.wait_for_ring(ring));
    reaches(&lab, &mut first, refusal);
    reaches(&lab, &mut third, "counter: 3");
    assert!(ask(&mut first, "1000").starts_with(refusal));
    assert_eq!(ask(&mut third, "10"), "counter: 13");

    lab.heal();
    reaches(&lab, &mut first, "counter: 13");
    assert_eq!([ask(&mut first, "1"), ask(&mut second, ""), ask(&mut third, "")], ["counter: 14"; 3]);
    lab.node(1).kill();
    if exits_at_next_line {
        first.say("");
    }
    assert_eq!(first.wait_within(crate::TIMEOUT).and_then(|status| status.code()), Some(1));
    second.finish().expect_success();
}

#[test]
fn in_rust() {
    survives(Path::new(env!("CARGO_BIN_EXE_tutorial-counter")), "the replica waits for", true);
}

#[test]
fn in_c() {
    survives(&compile(&source("../../examples/counter.c"), Against::Staged), "no quorum", false);
}

#[test]
fn the_page_quotes_the_current_example() {
    let page = read("docs/programming/REPLICATED-STATE.md");
    let (code, _) = page.split_once("```rust\n").and_then(|(_, rest)| rest.split_once("```")).expect("a listing");
    assert!(code.contains("impl State for Counter"), "{code}");
    assert!(read("ipc/client/examples/counter.rs").contains(code), "{code}");
}
