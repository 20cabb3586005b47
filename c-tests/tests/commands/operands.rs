//! Tests arguments that belong to no option, which corosync's daemon and commands ignore.

use c_tests::lab::{Config, Engine, Lab};
use c_tests::{corosync, stage, Daemon, Setup};

const WARNING: &str = "Ignoring the argument 'start'";

#[test]
fn the_daemon_and_the_queries_ignore_operands() {
    for engine in [Engine::Evensong, Engine::Corosync].into_iter().filter(|engine| engine.is_available()) {
        let Some(lab) = Lab::new(1) else { return };
        lab.configure(Config::default().section("quorum {\n provider: corosync_votequorum\n}"));
        let (node, warns) = (lab.node(1), engine == Engine::Evensong);
        node.launch_program(engine, node.program(engine.path()).arg("start"));
        node.ready();
        lab.wait_for_ring(&[1]);
        assert_eq!(node.log().contains(WARNING), warns, "{}", node.log());
        let command = |name: &str| match engine {
            Engine::Evensong => node.client(stage::usr().join("sbin").join(name)),
            Engine::Corosync => node.client(corosync::command(name)),
        };
        for (name, option) in [("corosync-cfgtool", "-s"), ("corosync-quorumtool", "-l"), ("corosync-cpgtool", "-n")] {
            let (plain, done) = (command(name).arg(option).run(), command(name).args([option, "start"]).run());
            assert_eq!(done.expect_success().stdout, plain.stdout, "{engine:?} {name}");
            assert_eq!(done.stderr.contains(WARNING), warns, "{done:?}");
        }
        if warns {
            let running = command("corosync-notifyd").args(["-f", "-o", "start"]).spawn();
            lab.wait_until("corosync-notifyd warns", || running.stderr_text().contains(WARNING));
        }
    }
}

#[test]
fn an_operand_that_may_be_meant_as_the_target_is_an_error() {
    let mut daemon = Daemon::start();
    for (name, options) in [
        ("corosync-cfgtool", &["-H"][..]),
        ("corosync-cfgtool", &["-k", "1"]),
        ("corosync-quorumtool", &["-v", "2"]),
        ("corosync-quorumtool", &["-e", "2"]),
        ("corosync-quorumtool", &["-f"]),
    ] {
        let done = daemon.client(&stage::usr().join("sbin").join(name)).args(options).arg("2").run();
        assert!(done.code() == Some(1) && done.stderr.contains("OPERAND"), "{done:?}");
    }
    assert!(daemon.is_running());
    let done = Setup::default().prepare().program_line().args(["-t", "other.conf"]).run();
    assert!(done.code() == Some(1) && done.stderr.contains("'other.conf'") && done.stderr.contains("-c"), "{done:?}");
}
