//! Tests of libevensong_replica, the C interface to replicated state and leader election. Their C programs are in
//! `c-tests/c/replica` and `examples`.

mod backups;
mod calls;
mod copies;
mod damage;
mod descriptor;
mod directories;
mod disk;
mod examples;
mod faults;
mod files;
mod housekeeping;
mod large;
mod lineages;
mod mistakes;
mod notes;
mod operation;
mod recorded;
mod release;
mod restarts;
mod store;
mod transfer;
mod waits;

use std::path::PathBuf;
use std::time::Duration;

use c_tests::compile::{compile_as, source};
use c_tests::lab::{Config, Engine, Lab};
use c_tests::{stage, Program, Running};

const TIMEOUT: Duration = Duration::from_secs(60);
/// The nodes of `cluster`.
const ALL: [usize; 3] = [1, 2, 3];

/// Compiles a file below `c-tests/c` with only the flags of pkg-config, as a shared or a fully static program.
fn build(name: &str, is_static: bool) -> PathBuf {
    compile_as(&source(name), if is_static { "replica-static" } else { "replica" }, |cc| {
        let query = Program::new("pkg-config").args(["--cflags", "--libs", "libevensong_replica"]);
        let query = query.args(is_static.then_some("--static")).env("PKG_CONFIG_PATH", stage::lib().join("pkgconfig"));
        cc.args(query.run().expect_success().stdout.split_whitespace()).arg("-pthread");
        cc.args(is_static.then_some("-static"));
    })
}

/// A configuration that removes a silent node within a second.
fn config() -> Config {
    let sections = "quorum {\n  provider: corosync_votequorum\n}\nevensong {\n  failure_timeout_ms: 1000\n}";
    Config::default().token(1000).section(sections)
}

/// Three nodes with that configuration.
fn cluster() -> Option<Lab> {
    let lab = Lab::new(3)?;
    lab.configure(config());
    lab.form(&[Engine::Evensong; 3]);
    Some(lab)
}

/// The daemon of a lab node, for a Rust client.
fn on(lab: &Lab, node: usize) -> evensong_client::Daemon {
    evensong_client::Daemon::at(lab.node(node).path("/run/evensong"))
}

/// Types a line, and returns the answer.
fn ask(program: &mut Running, line: &str) -> String {
    program.say(line);
    program.line().unwrap_or_else(|| panic!("no answer to {line:?}: {}", program.stderr_text()))
}

/// The numbers after the first word.
fn numbers(line: &str) -> Vec<u64> {
    line.split(' ').skip(1).map(|word| word.parse().unwrap_or_else(|_| panic!("{line:?}"))).collect()
}
