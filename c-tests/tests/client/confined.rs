//! The libraries need no system call but those that the manual lists, and keep their buffers out of core dumps.

use std::fs;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use c_tests::compile::{compile_as, source, Against};
use c_tests::{stage, Daemon};

/// The names in the table of the manual's section.
fn documented_calls() -> Vec<String> {
    let page = fs::read_to_string(stage::root().join("docs/reference/LIMITS.md")).expect("the manual");
    let (_, section) = page.split_once("## System calls of the libraries").expect("the section exists");
    let rows = section.lines().take_while(|line| !line.starts_with("## ")).filter(|line| line.starts_with("| `"));
    let cells = rows.filter_map(|row| row.split('|').nth(1));
    cells.flat_map(|cell| cell.split('`').skip(1).step_by(2)).map(String::from).collect()
}

#[test]
fn a_client_runs_under_a_filter_of_the_documented_system_calls_and_dumps_no_buffers() {
    let allow = |name: &String| format!("#ifdef SYS_{name}\nALLOW(SYS_{name})\n#endif\n");
    let rules = String::from_iter(documented_calls().iter().map(allow));
    let daemon = Daemon::start();
    let list = daemon.dir().join("allowed.h");
    fs::write(&list, &rules).expect("a temporary file");
    // Compiled programs are cached, and each list needs its own.
    let variant = format!("confined/{:x}", BuildHasherDefault::<DefaultHasher>::default().hash_one(&rules));
    let program = compile_as(&source("client/confined.c"), &variant, |cc| {
        Against::Staged.arguments(&stage::usr(), cc.arg(format!("-DALLOWED=\"{}\"", list.display())))
    });
    let done = daemon.client(&program).run();
    let lines = Vec::from_iter(done.expect_success().stdout.lines());
    assert_eq!(lines[..2], ["the buffers are left out of core dumps", "5 messages"]);
    assert!(lines.len() == 8 && lines[2..].iter().all(|line| line.ends_with(": CS_OK")), "{lines:?}");
}
