//! Access control: root and the daemon's own user may connect, and so may the users and groups that `uidgid` adds, at
//! the start or at run time.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use c_tests::compile::{compile, source, Against};
use c_tests::{skip, stage, Daemon, Finished, Setup};
use nix::sys::signal::Signal;

use crate::life::{logged, until};

/// Runs a program as the user `nobody`, which has no access by default.
const NOBODY: [&str; 4] = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"];

/// Copies the client `life/idle.c` into the daemon's directory, and makes both accessible to every user.
fn public(daemon: &Daemon) -> PathBuf {
    let copy = daemon.dir().join("idle");
    install(&compile(&source("life/idle.c"), Against::Archives), &copy, "0755");
    std::fs::set_permissions(daemon.dir(), PermissionsExt::from_mode(0o755))
        .expect("write access to the test's own files");
    copy
}

/// Copies a program by running `install`. If this process wrote the copy itself, a child forked by another test could
/// inherit the open descriptor for a moment, and running the copy would then fail with `ETXTBSY`.
fn install(program: &Path, copy: &Path, mode: &str) {
    if !copy.exists() {
        c_tests::Program::new("install").args(["-m", mode]).arg(program).arg(copy).run().expect_success();
    }
}

/// Tries one connection, under `wrapper`. If that fails, the client prints `initialize ERROR`. It always ends with
/// `open N`, the number of its connections.
fn connect(daemon: &Daemon, wrapper: &[&str]) -> Finished {
    daemon.client(&public(daemon)).under(wrapper).run()
}

fn is_root() -> bool {
    nix::unistd::geteuid().is_root()
}

#[test]
fn other_users_get_err_access_and_a_missing_daemon_gives_err_library() {
    if !is_root() {
        skip!("switching users needs root");
    }
    let mut daemon = Daemon::start();
    let socket = std::fs::metadata(daemon.run_dir().join("ipc.sock")).expect("the socket is there");
    assert_eq!(socket.permissions().mode() & 0o777, 0o666);
    assert_eq!(connect(&daemon, &[]).stdout, "open 1\n");
    // 11 is CS_ERR_ACCESS, 2 is CS_ERR_LIBRARY
    assert_eq!(connect(&daemon, &NOBODY).stdout, "initialize 11\nopen 0\n");
    logged(&daemon, "65534:65534");
    daemon.kill();
    assert_eq!(connect(&daemon, &NOBODY).stdout, "initialize 2\nopen 0\n");
}

/// The daemon logs at most five refusals per second, and only counts the rest.
#[test]
fn repeated_refusals_do_not_flood_the_log() {
    if !is_root() {
        skip!("switching users needs root");
    }
    let daemon = Daemon::start();
    let began = Instant::now();
    let tried = daemon.client(&public(&daemon)).arg("1000").under(&NOBODY).run();
    assert_eq!(tried.stdout.matches("initialize 11\n").count(), 1000);
    let limit = 5 * (began.elapsed().as_secs() as usize + 2);
    let logged_lines = daemon.log().matches("Denied connection attempt").count();
    assert!((1..=limit).contains(&logged_lines), "{logged_lines} lines, {limit} at most");
    // The count of suppressed refusals is logged with the first refusal that the limit allows again.
    std::thread::sleep(Duration::from_secs(1));
    connect(&daemon, &NOBODY);
    logged(&daemon, "further connections were refused");
}

#[test]
fn the_umask_of_the_daemon_does_not_lock_clients_out() {
    if !is_root() {
        skip!("switching users needs root");
    }
    let with = format!("{}uidgid {{\n  uid: 65534\n}}\n", c_tests::daemon::CONFIG);
    let daemon = Setup::default().config(&with).under(&["sh", "-c", "umask 077; exec \"$@\"", "sh"]).start();
    assert_eq!(connect(&daemon, &NOBODY).stdout, "open 1\n");
}

#[test]
fn uidgid_admits_a_user_or_a_group_at_start_and_after_a_reload() {
    if !is_root() {
        skip!("switching users needs root");
    }
    let with = |section: &str| format!("{}uidgid {{\n  {section}\n}}\n", c_tests::daemon::CONFIG);
    let daemon = Setup::default().config(&with("uid: 65534")).start();
    assert_eq!(connect(&daemon, &NOBODY).stdout, "open 1\n");
    let mut daemon = Setup::default().config(&with("gid: 65534")).start();
    assert_eq!(connect(&daemon, &NOBODY).stdout, "open 1\n");
    let other = ["setpriv", "--reuid=65533", "--regid=65533", "--clear-groups"];
    assert_eq!(connect(&daemon, &other).stdout, "initialize 11\nopen 0\n");
    let text = std::fs::read_to_string(daemon.config_path()).expect("the test wrote the file");
    std::fs::write(daemon.config_path(), text.replace("gid: 65534", "uid: 65533"))
        .expect("write access to the test's own files");
    daemon.signal(Signal::SIGHUP);
    until("the other user is admitted", || connect(&daemon, &other).stdout == "open 1\n");
    assert_eq!(connect(&daemon, &NOBODY).stdout, "initialize 11\nopen 0\n");
}

/// Pacemaker admits its own group in this way.
#[test]
fn a_uidgid_key_in_cmap_admits_a_group_until_it_is_deleted() {
    if !is_root() {
        skip!("switching users needs root");
    }
    let daemon = Daemon::start();
    let map = |arguments: &[&str]| {
        let tool = stage::usr().join("sbin/corosync-cmapctl");
        daemon.client(&tool).args(arguments).run().expect_success();
    };
    assert_eq!(connect(&daemon, &NOBODY).stdout, "initialize 11\nopen 0\n");
    map(&["-s", "uidgid.gid.65534", "u8", "1"]);
    assert_eq!(connect(&daemon, &NOBODY).stdout, "open 1\n");
    map(&["-d", "uidgid.gid.65534"]);
    assert_eq!(connect(&daemon, &NOBODY).stdout, "initialize 11\nopen 0\n");
}

/// Users of corosync reported predictable names in a world-writable directory.
#[test]
fn ring_buffers_have_no_name_in_the_file_system() {
    let daemon = Daemon::start();
    let mut idle = daemon.client(&public(&daemon)).arg("3").spawn();
    idle.expect_line("open 3");
    let names: Vec<String> = std::fs::read_dir(daemon.run_dir())
        .expect("the file exists")
        .flatten()
        .map(|entry| entry.file_name().to_string_lossy().into_owned())
        .collect();
    assert!(
        names.iter().all(|name| ["ipc.sock", "evensongd.pid", "promises", "state"].contains(&name.as_str())),
        "{names:?}"
    );
}

#[test]
fn set_uid_programs_ignore_the_environment() {
    if !is_root() {
        skip!("only root can make a set-uid program of another user");
    }
    if Path::new("/run/evensong/ipc.sock").exists() {
        skip!("a daemon uses the default run directory");
    }
    let daemon = Setup::default().config(&format!("{}uidgid {{\n  uid: 65534\n}}\n", c_tests::daemon::CONFIG)).start();
    let program = public(&daemon);
    assert_eq!(connect(&daemon, &NOBODY).stdout, "open 1\n", "a normal client must use EVENSONG_RUN_DIR");
    let setuid = daemon.dir().join("setuid");
    install(&program, &setuid, "4755");
    let done = daemon.client(&setuid).under(&NOBODY).run();
    if done.stdout == "open 1\n" && nosuid(daemon.dir()) {
        skip!("set-uid programs do not work on this file system");
    }
    // The client uses the default run directory, which has no daemon; 2 is `CS_ERR_LIBRARY`.
    assert_eq!(done.stdout, "initialize 2\nopen 0\n", "a set-uid client must ignore EVENSONG_RUN_DIR");
}

/// Whether the file system of a directory ignores the set-uid bit.
fn nosuid(dir: &Path) -> bool {
    use nix::sys::statvfs::{statvfs, FsFlags};
    statvfs(dir).is_ok_and(|data| data.flags().contains(FsFlags::ST_NOSUID))
}
