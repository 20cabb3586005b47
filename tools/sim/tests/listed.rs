//! Runs the simulator with each line of `seeds.txt`.

use std::process::{Command, Output};

/// Runs every other line of `seeds.txt`, starting at index `first`, so that two tests share the work.
fn run_lines(first: usize) {
    let lines = include_str!("../seeds.txt").lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    let lines = Vec::from_iter(lines.skip(first).step_by(2));
    assert!(!lines.is_empty());
    let problems = Vec::from_iter(lines.into_iter().filter_map(problem));
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

/// Runs the simulator with `arguments`. It also passes `--keep-going`, unless the arguments begin with a subcommand.
fn simulate(arguments: &str) -> Output {
    let mut simulator = Command::new(env!("CARGO_BIN_EXE_evensong-sim"));
    simulator
        .args(arguments.trim_start().starts_with("--").then_some("--keep-going"))
        .args(arguments.split_whitespace())
        .output()
        .expect("the simulator starts")
}

/// Runs one line of the list, and describes its failure.
fn problem(line: &str) -> Option<String> {
    assert!(!line.contains("--time"), "a time limit makes the verdict depend on the machine: {line}");
    let done = simulate(line);
    if done.status.success() {
        return None;
    }
    let output = [done.stdout, done.stderr].concat();
    Some(format!("{line}: failed\n{}", String::from_utf8_lossy(&output)))
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn odd_lines_of_the_seed_list() {
    run_lines(0);
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn even_lines_of_the_seed_list() {
    run_lines(1);
}
