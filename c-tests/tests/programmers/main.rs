//! Tests of what application programmers use: the Rust crate `evensong-client`, the sandbox, the tutorial and the
//! manual's examples.

mod asynchronous;
mod checkers;
mod counters;
mod directories;
mod election;
mod faults;
mod groups;
mod history;
mod home;
mod isolate;
mod leases;
mod ledger;
mod linearizability;
mod losses;
mod machine;
mod manual;
mod newcomer;
mod overviews;
mod replicas;
mod sandbox;
mod tutorial;
mod waits;

use std::time::Duration;

use c_tests::lab::{Config, Engine, Lab};
use evensong_client::{Daemon, Replica, StateMachine, Wait};

const TIMEOUT: Duration = Duration::from_secs(60);

/// A file of the source tree.
fn read(path: &str) -> String {
    std::fs::read_to_string(c_tests::stage::root().join(path)).expect(path)
}

/// A configuration that removes a silent node within a second.
fn config() -> Config {
    let sections = "quorum {\n  provider: corosync_votequorum\n}\nevensong {\n  failure_timeout_ms: 1000\n}";
    Config::default().token(1000).section(sections)
}

fn cluster() -> Option<Lab> {
    let lab = Lab::new(3)?;
    lab.configure(config());
    lab.form(&[Engine::Evensong; 3]);
    Some(lab)
}

/// A client handle for the daemon of a lab node.
fn on(lab: &Lab, node: usize) -> Daemon {
    Daemon::at(lab.node(node).path("/run/evensong"))
}

/// Holds the lock of a replica's state while `test` runs, which stops the replica's thread. `test` starts only once the
/// thread waits for the lock, because until then the replica can still take part in a new view.
fn while_stopped<S: StateMachine>(lab: &Lab, replica: &Replica<S>, test: impl FnOnce()) {
    replica.read_local(|_| {
        lab.wait_until("the replica's thread stops", || replica.status().waiting == Some(Wait::State));
        test();
    });
}

/// Starts a single daemon. Returns its process and a client handle for it.
fn single() -> (c_tests::Daemon, Daemon) {
    let running = c_tests::Daemon::start();
    let daemon = Daemon::at(running.run_dir());
    (running, daemon)
}
