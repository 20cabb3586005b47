//! Clients that use Debian's corosync libraries, and so libqb's IPC protocol, on the evensong daemon. That protocol's
//! abstract socket names are global to a network namespace, so every test runs in a lab, where each node has a
//! namespace of its own.

mod admission;
mod bad_input;
mod behaviour;

use std::ffi::OsStr;
use std::time::Duration;

use c_tests::compile::source;
use c_tests::lab::{Config, Engine, Group, Lab, Node};
use c_tests::{compile, Against, Program, Running};

fn lab(nodes: usize) -> Option<Lab> {
    Engine::Corosync.is_available().then(|| Lab::new(nodes))?
}

/// A running node with these lines in its `evensong` section.
fn single(settings: &str) -> Option<Lab> {
    let lab = lab(1)?;
    lab.configure(Config::default().section(&format!("evensong {{\n{settings}\n}}")));
    lab.form(&[Engine::Evensong]);
    Some(lab)
}

/// A program that uses the system's corosync libraries. Its `EVENSONG_RUN_DIR` does not exist, so that it finds no
/// daemon if it loads evensong's libraries by mistake.
fn debian(node: &Node, path: impl AsRef<OsStr>) -> Program {
    let program = node.program(path).corosync_peer().env("EVENSONG_RUN_DIR", "/nonexistent");
    program.timeout(Duration::from_secs(90))
}

/// A scenario of `qb/client.c`.
fn client(node: &Node, line: &str) -> Program {
    debian(node, compile(&source("qb/client.c"), Against::System)).args(line.split(' '))
}

/// Runs a scenario until it prints `ready` and waits for input.
fn paused(node: &Node, line: &str) -> Running {
    let mut running = client(node, line).spawn();
    running.expect_line("ready");
    running
}

/// Runs a scenario to its end and returns its status.
fn outcome(mut running: Running) -> String {
    running.close_stdin();
    running.expect_line("CS_")
}

fn add_member(group: &mut Group, node: &Node) -> usize {
    group.add_program(node, debian(node, compile(&source("lab/member.c"), Against::System)))
}
