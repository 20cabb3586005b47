//! Compares the output of `corosync-cpgtool` with corosync's (see `same.rs`).

use c_tests::compile::{compile, source, Against};
use c_tests::lab::{Config, Lab};
use c_tests::Running;

use crate::same::Twins;

/// Removes the group `lab.ring`, which the lab's helper clients join to observe the ring. Corosync sometimes still
/// lists it after they have exited.
fn without_watchers(text: &str) -> String {
    let mut is_watcher = false;
    let is_wanted = |line: &&str| {
        let is_list_of_names = line.ends_with(':');
        is_watcher = line.starts_with("lab.ring") && !is_list_of_names || is_watcher && line.starts_with("\t\t");
        !is_watcher
    };
    text.lines().filter(is_wanted).map(|line| line.replace("lab.ring:", "") + "\n").collect()
}

/// Like `without_watchers`, and also replaces the process ids: the first column of a table row, or the middle field of
/// a delimited row.
pub fn without_pids(text: &str) -> String {
    let line = |line: &str| match line.strip_prefix("\t\t") {
        Some(row) => row.trim_start().split_once('\t').map_or_else(String::new, |(_pid, rest)| format!("PID {rest}")),
        None => match line.split(':').collect::<Vec<_>>()[..] {
            [group, _pid, node] => format!("{group}:PID:{node}"),
            _ => line.to_owned(),
        },
    };
    without_watchers(text).lines().map(|text| line(text) + "\n").collect()
}

/// Starts a client on a node, and waits until it has joined `group`.
pub fn member(lab: &Lab, number: usize, group: &str) -> Running {
    let program = compile(&source("lab/member.c"), Against::Staged);
    let mut running = lab.node(number).client(&program).arg(group).spawn();
    // The client prints a line that begins with `v` for each membership change, the first being its own join.
    running.expect_line("v");
    running
}

#[test]
fn the_watchers_are_left_out_of_every_format() {
    let listings = ["lab.ring\n\t\t7\t1\none\n\t\t8\t2\n", "lab.ring:7:1\none:8:2\n", "lab.ring:one:\n"];
    assert_eq!(listings.map(without_watchers), ["one\n\t\t8\t2\n", "one:8:2\n", "one:\n"]);
}

#[test]
fn groups_are_listed_as_on_corosync() {
    let Some(mut twins) = Twins::new(2, &Config::default()) else { return };
    let lines = ["", "-n", "-e", "-d :", "-n -d :", "-d : -e", "-X"].map(|s| format!("corosync-cpgtool {s}"));
    for line in &lines {
        twins.compare("no groups", 1, line, without_pids);
    }
    let members = twins.both(|lab| {
        [(1, "one"), (2, "one"), (2, "b\\ck sl\u{1}sh"), (1, "one more")]
            .map(|(number, group)| member(lab, number, group))
    });
    for line in &lines {
        twins.compare("some groups", 2, line, without_pids);
    }
    drop(members);
    twins.both(|lab| lab.node(1).kill());
    twins.compare("no daemon", 1, "corosync-cpgtool", without_pids);
}
