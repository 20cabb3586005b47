//! Limits for memory and load, and the watchdog: a pipe stands in for its device, and shows who has opened
//! it and what was written.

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

/// The reader's end of a device that was made in the daemon's directory.
struct Device(File);

impl Device {
    fn new(dir: &Path) -> Device {
        let path = dir.join("watchdog");
        nix::unistd::mkfifo(&path, nix::sys::stat::Mode::S_IRWXU).expect("a pipe");
        let reader = File::options().read(true).custom_flags(nix::libc::O_NONBLOCK).open(path).expect("a reader");
        Device(reader)
    }

    /// What was written since this was last asked.
    fn eaten(&mut self) -> Vec<u8> {
        let mut food = vec![0; 4096];
        // It fails while nothing is there.
        let count = self.0.read(&mut food).unwrap_or(0);
        food.truncate(count);
        food
    }

    /// Whether anybody has ever opened the other end.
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
    until("the watchdog is fed", || device.eaten().starts_with(b"\0"));
    (daemon, device)
}

#[test]
fn the_watchdog_is_fed_until_an_orderly_stop_disarms_it() {
    let (mut daemon, mut device) = start();
    until("it is fed again", || !device.eaten().is_empty());
    daemon.stop();
    assert_eq!(device.eaten().last(), Some(&b'V'), "{}", daemon.log());
}

#[test]
fn a_daemon_that_is_killed_leaves_the_watchdog_armed() {
    let (mut daemon, mut device) = start();
    daemon.kill();
    assert!(!device.eaten().contains(&b'V'));
}

/// The pipe cannot answer what drivers are asked for times, so a library does, as one that knows none below 5 s.
#[test]
fn a_watchdog_that_knows_other_times_is_taken_at_its_word() {
    let answers = compile_as(&source("life/watchdog.c"), "shared", |command| _ = command.args(["-shared", "-fPIC"]));
    let setup = Setup::default().config(&config("")).env("LD_PRELOAD", &answers);
    let mut daemon = setup.prepare();
    let _device = Device::new(daemon.dir());
    daemon.restart();
    logged(&daemon, "does not support a timeout of 2 s; using 5 s");
    logged(&daemon, "resets this host after 5 s without a keepalive");
}

/// Case F23.
#[test]
fn case_f23_a_file_with_errors_never_arms_the_watchdog() {
    let daemon = Setup::default().config(&config("").replace("version: 2", "version: 3")).prepare();
    let device = Device::new(daemon.dir());
    for switches in [&["-t"][..], &[]] {
        let done = daemon.program_line().args(switches).run();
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
    device.eaten();
    // Several probe intervals.
    std::thread::sleep(Duration::from_secs(2));
    assert_eq!(device.eaten(), b"");
    daemon.stop();
    assert_eq!(device.eaten(), b"V");
}
