//! The `resources` section: the watchdog, and the monitors of memory and load.
//!
//! A FIFO stands in for the watchdog device. It shows whether the daemon has opened it, and what the daemon wrote: a
//! zero byte is a keepalive, and `V` disarms the watchdog.

use std::fs::File;
use std::io::Read;
use std::os::fd::AsFd;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::time::Duration;

use c_tests::compile::{compile_as, source};
use c_tests::{daemon, stage, Daemon, Setup};
use nix::poll::{poll, PollFd, PollFlags, PollTimeout};

use crate::life::{logged, until};

/// The read end of the FIFO, which is in the daemon's directory.
struct Device(File);

impl Device {
    fn new(dir: &Path) -> Device {
        let path = dir.join("watchdog");
        nix::unistd::mkfifo(&path, nix::sys::stat::Mode::S_IRWXU).expect("a pipe");
        let reader = File::options().read(true).custom_flags(nix::libc::O_NONBLOCK).open(path).expect("a reader");
        Device(reader)
    }

    /// The bytes written since the last call.
    fn take_written(&mut self) -> Vec<u8> {
        let mut bytes = vec![0; 4096];
        // The read fails with `EAGAIN` if the FIFO is empty.
        let count = self.0.read(&mut bytes).unwrap_or(0);
        bytes.truncate(count);
        bytes
    }

    /// Whether the daemon has ever opened the write end. Call it after the daemon has exited, because `poll` detects a
    /// writer only if that writer has left unread bytes or has closed the FIFO.
    fn was_opened(&self) -> bool {
        let mut fds = [PollFd::new(self.0.as_fd(), PollFlags::POLLIN)];
        poll(&mut fds, PollTimeout::ZERO).expect("a descriptor") > 0
    }
}

fn config(resources: &str) -> String {
    format!("{}resources {{\n  watchdog_device: @DIR@/watchdog\n  watchdog_timeout: 2\n{resources}}}\n", daemon::CONFIG)
}

fn start() -> (Daemon, Device) {
    let mut daemon = Setup::default().config(&config("")).prepare();
    let mut device = Device::new(daemon.dir());
    daemon.restart();
    until("the first keepalive arrives", || device.take_written().starts_with(b"\0"));
    (daemon, device)
}

#[test]
fn keepalives_continue_until_an_orderly_stop_disarms_the_watchdog() {
    let (mut daemon, mut device) = start();
    until("another keepalive arrives", || !device.take_written().is_empty());
    daemon.stop();
    assert_eq!(device.take_written().last(), Some(&b'V'), "{}", daemon.log());
}

#[test]
fn a_daemon_that_is_killed_leaves_the_watchdog_armed() {
    let (mut daemon, mut device) = start();
    daemon.kill();
    assert!(!device.take_written().contains(&b'V'));
}

/// A FIFO cannot answer the ioctls for the timeout, so a preloaded library answers them. It imitates a driver whose
/// minimum timeout is 5 s.
#[test]
fn the_timeout_that_the_driver_reports_is_used() {
    let shim = compile_as(&source("life/watchdog.c"), "shared", |command| _ = command.args(["-shared", "-fPIC"]));
    let setup = Setup::default().config(&config("")).env("LD_PRELOAD", &shim);
    let mut daemon = setup.prepare();
    let _device = Device::new(daemon.dir());
    daemon.restart();
    logged(&daemon, "does not support a timeout of 2 s; using 5 s");
    logged(&daemon, "resets this host after 5 s without a keepalive");
}

/// Users of corosync reported that invalid configuration files caused watchdog resets.
#[test]
fn a_configuration_with_errors_never_arms_the_watchdog() {
    let daemon = Setup::default().config(&config("").replace("version: 2", "version: 3")).prepare();
    let device = Device::new(daemon.dir());
    for options in [&["-t"][..], &[]] {
        let done = daemon.program_line().args(options).run();
        assert_eq!(done.code(), Some(8), "{done:?}");
    }
    assert!(!device.was_opened());
}

#[test]
fn a_limit_that_is_exceeded_has_the_configured_consequence() {
    let limit =
        "  system {\n    memory_used {\n      max: 0\n      poll_period: 500\n      recovery: watchdog\n    }\n  }\n";
    let mut daemon = Setup::default().config(&config(limit)).prepare();
    let mut device = Device::new(daemon.dir());
    daemon.restart();
    logged(&daemon, "resources.system.memory_used is");
    logged(&daemon, "Watchdog keepalives stopped");
    let shown = daemon.client(&stage::usr().join("sbin/corosync-cmapctl")).args(["resources.system.memory_used"]).run();
    assert!(shown.stdout.contains("resources.system.memory_used.state (str) = failed\n"), "{}", shown.stdout);
    device.take_written();
    // Long enough for several keepalives, if the daemon still sent any.
    std::thread::sleep(Duration::from_secs(2));
    assert_eq!(device.take_written(), b"");
    daemon.stop();
    assert_eq!(device.take_written(), b"V");
}
