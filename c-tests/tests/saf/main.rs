//! The SA Forum libraries, used by the C clients of `c/saf` on three nodes.

mod client;
mod consumers;
mod failures;
mod functions;
mod memory;

use c_tests::lab::{Config, Engine, Lab};

/// Three nodes with votequorum, in one ring.
fn cluster(config: Config, engines: [Engine; 3]) -> Option<Lab> {
    let lab = Lab::new(3)?;
    lab.configure(config.section("quorum {\n  provider: corosync_votequorum\n}"));
    lab.form(&engines);
    Some(lab)
}

/// Like `cluster`, with evensong on all nodes and a token timeout that is long enough for a loaded machine.
fn stable_cluster() -> Option<Lab> {
    cluster(Config::default().token(5000), [Engine::Evensong; 3])
}
