//! Variations of the host: address labels, systemd's variables, and the type of the syslog socket.

use std::fs;
use std::io::Read;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram, UnixListener};
use std::path::Path;
use std::time::Duration;

use c_tests::daemon::CONFIG;
use c_tests::lab::{Config, Engine, Lab};
use c_tests::{skip, stage, Daemon, Setup};

use crate::start::{may_unshare, OTHER_SYSTEM_LOG};

#[test]
fn labelled_and_point_to_point_addresses_are_found() {
    let Some(lab) = Lab::new(2) else { return };
    lab.node(1).shell("ip -4 addr flush dev eth0 && ip addr add 10.88.0.1/24 dev eth0 label eth0ring");
    lab.node(2).shell("ip -4 addr flush dev eth0 && ip addr add 10.88.0.2 peer 10.88.0.1 dev eth0 label eth0:1");
    for transport in ["udpu", "udp"] {
        lab.configure(Config::default().transport(transport));
        lab.form(&[Engine::Evensong; 2]);
        lab.nodes().iter().for_each(|node| node.kill());
    }
}

#[test]
fn state_directory_is_used_and_earlier_state_is_imported_once() {
    let dir = tempfile::tempdir().expect("a directory");
    let new = dir.path();
    let setup = Setup::default().env("STATE_DIRECTORY", format!("{0}:{0}/second", new.display()));
    setup.clone().start().stop();
    assert!(!new.join("ringid_1").exists(), "system.state_dir must override STATE_DIRECTORY");

    let config =
        CONFIG.replace("  state_dir: @DIR@\n", "").replace("  provider:", "  expected_votes_tracking: 1\n  provider:");
    let mut daemon = setup.config(&config).prepare();
    let old = daemon.run_dir().join("state");
    fs::create_dir_all(&old).expect("mkdir");
    // The earlier state is a ring sequence number of 5000, and 7 expected votes.
    fs::write(old.join("ringid_1"), 5000u64.to_ne_bytes()).expect("write");
    fs::write(old.join("ev_tracking"), 7u32.to_ne_bytes()).expect("write");
    let is_quorate_after_restart = |daemon: &mut Daemon| {
        daemon.restart();
        let shown = daemon.client(&stage::usr().join("sbin/corosync-quorumtool")).arg("-s").run();
        daemon.stop();
        assert!(shown.stdout.contains("Quorate:"), "{shown:?}");
        shown.code() == Some(0)
    };
    let seq =
        |dir: &Path| u64::from_ne_bytes(*fs::read(dir.join("ringid_1")).expect("read").first_chunk().expect("8 bytes"));
    for _ in 0..2 {
        assert!(!is_quorate_after_restart(&mut daemon), "quorate despite 7 imported expected votes");
        assert!(seq(new) > 5000 && seq(&old) == 5000);
    }
    fs::remove_file(new.join("expected_votes")).expect("the imported file");
    assert!(is_quorate_after_restart(&mut daemon), "deleted state must not be imported again");
}

#[test]
fn readiness_reaches_an_abstract_socket() {
    let daemon = Setup::default().prepare();
    let name = daemon.dir().display().to_string();
    let socket = UnixDatagram::bind_addr(&SocketAddr::from_abstract_name(&name).expect("a name")).expect("bind");
    socket.set_read_timeout(Some(Duration::from_secs(60))).expect("a timeout");
    let notifyd = daemon.client(&stage::usr().join("sbin/corosync-notifyd")).args(["-f", "-o", "-n"]);
    let _running = [daemon.program_line(), notifyd].map(|program| {
        let running = program.env("NOTIFY_SOCKET", format!("@{name}")).spawn();
        let mut message = [0; 64];
        let len = socket.recv(&mut message).unwrap_or_else(|error| panic!("{error}: {}", running.stderr_text()));
        assert_eq!(&message[..len], b"READY=1\n");
        running
    });
}

#[test]
fn the_log_reaches_a_stream_syslog() {
    if !may_unshare() {
        skip!("mount namespaces need root");
    }
    let config = CONFIG.replace("to_syslog: no", "to_syslog: yes");
    let mut daemon = Setup::default().config(&config).under(&OTHER_SYSTEM_LOG).prepare();
    let listener = UnixListener::bind(daemon.dir().join("syslog")).expect("bind");
    listener.set_nonblocking(true).expect("non-blocking mode");
    daemon.restart();
    daemon.stop();
    let mut text = String::new();
    listener.accept().expect("a connection").0.read_to_string(&mut text).expect("read");
    assert!(text.contains("starting up\0<") && text.contains("Ready for clients\0<"), "{text:?}");
}

#[test]
fn a_deleted_run_directory_comes_back() {
    let Some(lab) = Lab::new(1) else { return };
    let node = lab.node(1);
    node.start(Engine::Evensong);
    let restored = || node.log().matches("was deleted, and is restored").count();
    let damages = ["rm -r /run/evensong", "rm /run/evensong/ipc.sock", "mv /run/evensong /run/old"];
    for (before, damage) in damages.into_iter().enumerate() {
        node.shell(damage);
        lab.wait_until(damage, || restored() > before);
        node.shell("corosync-cfgtool -s && test -s /run/evensong/evensongd.pid");
    }
    node.tool("corosync-cfgtool -H --force");
    assert!(node.ends().success());
}
