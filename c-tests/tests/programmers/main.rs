//! What programmers use: the crate `evensong-client`, the sandbox, the tutorial and the manual's examples.

mod asynchronous;
mod election;
mod groups;
mod linearizability;
mod losses;
mod machine;
mod manual;
mod replicas;
mod sandbox;
mod tutorial;
mod waits;

use std::time::Duration;

use c_tests::lab::{Config, Engine, Lab};
use evensong_client::{Daemon, Replica, State, Wait};

const TIMEOUT: Duration = Duration::from_secs(60);

/// A silent node is removed within a second.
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

fn on(lab: &Lab, node: usize) -> Daemon {
    Daemon::at(lab.node(node).path("/run/evensong"))
}

/// Stops a replica's thread at the lock of its state while `test` runs. Until the thread has reached that lock, it can
/// still take part in a new view.
fn while_stopped<S: State>(lab: &Lab, replica: &Replica<S>, test: impl FnOnce()) {
    replica.read_local(|_| {
        lab.wait_until("the replica's thread stops", || replica.status().waiting == Some(Wait::State));
        test();
    });
}

fn single() -> (c_tests::Daemon, Daemon) {
    let running = c_tests::Daemon::start();
    let daemon = Daemon::at(running.run_dir());
    (running, daemon)
}
