//! A daemon that refuses or drops work says so in `evensong status`, and an operator can still reach it.

use std::fs::OpenOptions;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;

use c_tests::{stage, Daemon, Finished, Setup};
use nix::sys::signal::Signal;
use nix::sys::stat::Mode;

use crate::life::{config, program, until};

fn command(daemon: &Daemon, path: &str, arguments: &[&str]) -> Finished {
    daemon.client(&stage::usr().join(path)).args(arguments).run()
}

fn status(daemon: &Daemon) -> String {
    let done = command(daemon, "bin/evensong", &["status", "--json"]);
    done.stdout + &done.stderr
}

fn with_log_file(path: &std::path::Path) -> Daemon {
    let logging = format!("to_logfile: yes\n  logfile: {}", path.display());
    Setup::default().config(&c_tests::daemon::CONFIG.replace("to_logfile: no", &logging)).start()
}

#[test]
fn an_operator_can_examine_and_stop_a_daemon_that_has_reached_a_limit() {
    for (setting, value) in [("ipc_clients_max", "4"), ("ipc_memory_max", "48M")] {
        let mut daemon = Setup::default().config(&config(&format!("{setting}: {value}"))).start();
        let mut leak = daemon.client(&program("life/idle.c")).arg("6").spawn();
        leak.expect_line("open");
        let shown = status(&daemon);
        assert!(shown.contains(&format!("evensong.{setting} is reached")), "{shown}");
        command(&daemon, "sbin/corosync-cfgtool", &["-H", "--force"]).expect_success();
        assert!(daemon.wait().success());
    }
}

#[test]
fn status_names_a_log_file_that_hangs_until_it_takes_lines_again() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("fifo");
    nix::unistd::mkfifo(&path, Mode::S_IRWXU).expect("the directory is writable");
    let mut pipe =
        OpenOptions::new().read(true).write(true).custom_flags(nix::libc::O_NONBLOCK).open(&path).expect("a FIFO");
    let mut daemon = with_log_file(&path);
    while pipe.write(b"\n").is_ok() {}
    daemon.signal(Signal::SIGUSR1);
    let words = format!("cannot write its log ({} does not respond)", path.display());
    until_status(&daemon, |shown| shown.contains(&words));
    std::io::copy(&mut pipe, &mut std::io::sink()).expect_err("an empty FIFO would block");
    until_status(&daemon, |shown| !shown.contains("daemon_error"));
}

#[test]
fn status_names_a_log_file_that_cannot_be_opened_until_it_is_reopened() {
    let dir = tempfile::tempdir().expect("a directory");
    let daemon = with_log_file(&dir.path().join("cluster/log"));
    let shown = status(&daemon);
    assert!(shown.contains("daemon_error") && shown.contains("cluster/log: No such file"), "{shown}");
    std::fs::create_dir(dir.path().join("cluster")).expect("the directory is writable");
    command(&daemon, "sbin/corosync-cfgtool", &["-L"]).expect_success();
    until_status(&daemon, |shown| !shown.contains("daemon_error"));
}

fn until_status(daemon: &Daemon, holds: impl Fn(&str) -> bool) {
    until("status changes", || {
        std::thread::sleep(std::time::Duration::from_millis(200));
        holds(&status(daemon))
    });
}
