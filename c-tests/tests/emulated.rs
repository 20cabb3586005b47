//! Rings in which a node of another architecture, emulated by qemu-user, runs together with x86-64 nodes.
//! `c-tests/emulated/run.sh` builds the emulated node.

use std::path::PathBuf;

use c_tests::compile::{self, Against};
use c_tests::lab::{Config, Engine, Group, Lab};

fn variable(name: &str) -> PathBuf {
    std::env::var_os(name).expect("`make test-emulated` sets it").into()
}

/// The emulated node is the representative; it exchanges short and fragmented messages with two native nodes.
fn shares_a_ring(config: Config, peers: Engine) {
    let usr = variable("EVENSONG_EMULATED_STAGE");
    let Some(lab) = Lab::new(3).filter(|_| peers.is_available()) else { return };
    let directory = tempfile::tempdir().expect("a temporary directory");
    let (source, member) = (compile::source("lab/member.c"), directory.path().join("member"));
    let mut compiler = c_tests::Program::new(variable("EVENSONG_EMULATED_CC")).command();
    Against::Staged.arguments(&usr, compiler.arg("-o").arg(&member).arg(&source));
    compile::run(compiler, &source);

    lab.configure(config.token(3000).section("quorum {\n  provider: corosync_votequorum\n}"));
    lab.start(&[2, 3], peers);
    let mut group = Group::join(&lab, "emulated", &[2, 3]);
    let emulated = lab.node(1);
    emulated.launch_installation(&usr);
    emulated.ready();
    let quorum = || emulated.client(usr.join("sbin/corosync-quorumtool")).run().stdout;
    lab.wait_until("the emulated node counts all votes", || quorum().contains("Total votes:      3"));
    let members = [group.add_executable(emulated, &member), 0, 1];
    group.wait_for_members(&members);
    for (round, size) in (1..).zip([40, 1400, 70_000]) {
        group.talk(&members, 20, size);
        group.wait_for_messages(&members, round * 100);
    }
    group.settle(&members);
    group.check();
    assert!(lab.node(2).tool("corosync-quorumtool").contains("Total votes:      3"), "{}", lab.log_tails());
    if peers == Engine::Evensong {
        lab.wait_until("the cluster is healthy", || {
            emulated.client(usr.join("bin/evensong")).arg("status").run().code() == Some(0)
        });
    }

    lab.node(3).kill();
    group.wait_for_members(&members[..2]);
    assert!(quorum().contains("Total votes:      2"), "{}", lab.log_tails());
    assert!(emulated.stop().0.success(), "{}", emulated.log());
}

fn encrypted_knet() -> Config {
    Config::default().transport("knet").crypto("aes256", "sha256")
}

#[test]
#[ignore = "needs a cross build: make test-emulated"]
fn with_evensong_over_knet() {
    shares_a_ring(encrypted_knet(), Engine::Evensong);
}

#[test]
#[ignore = "needs a cross build: make test-emulated"]
fn with_corosync_over_knet() {
    shares_a_ring(encrypted_knet(), Engine::Corosync);
}

#[test]
#[ignore = "needs a cross build: make test-emulated"]
fn with_evensong_over_udpu() {
    shares_a_ring(Config::default(), Engine::Evensong);
}
