//! The log file: who may read it after a rotation, the errors of reopening it, and the reason for a refused start.

use std::fs::{self, Permissions};
use std::os::unix::fs::{chown, MetadataExt, PermissionsExt};
use std::path::Path;

use c_tests::lab::{Config, Engine, Lab, Node, AUTHKEY};
use c_tests::{daemon, stage, Setup};
use nix::sys::signal::Signal;

use crate::life::until;

const DIRECTORY: &str = "/run/logs";
const FILE: &str = "/run/logs/corosync.log";
const CS_ERR_LIBRARY: i32 = 2;
const CS_ERR_NOT_EXIST: i32 = 12;

fn with_log_file(config: &str, path: &str) -> String {
    config.replace("to_logfile: no", &format!("to_logfile: yes\n  logfile: {path}"))
}

/// Runs `test` for each daemon, on a node that is configured to log to [`FILE`]. The daemon is not started yet.
fn on_both(config: Config, test: impl Fn(&Node, Engine)) {
    for engine in [Engine::Evensong, Engine::Corosync] {
        if !engine.is_available() {
            return;
        }
        let Some(lab) = Lab::new(1) else { return };
        lab.configure(config.clone());
        let node = lab.node(1);
        node.write("/etc/corosync/corosync.conf", with_log_file(&config.text(1), FILE));
        fs::create_dir(node.path(DIRECTORY)).expect("a writable directory");
        test(node, engine);
    }
}

fn umask_wrapper(umask: &str) -> [&str; 4] {
    ["sh", "-c", r#"umask "$0" && exec "$@""#, umask]
}

fn mode(path: &Path) -> u32 {
    fs::metadata(path).expect("the log file").mode() & 0o777
}

fn rotate(path: &Path) {
    fs::rename(path, path.with_extension("1")).expect("a writable directory");
}

#[test]
fn the_file_after_a_rotation_has_mode_644_less_the_umask() {
    for (umask, expected) in [("022", 0o644), ("077", 0o600)] {
        on_both(Config::default(), |node, engine| {
            node.launch_program(engine, node.program(engine.path()).under(&umask_wrapper(umask)));
            node.ready();
            rotate(&node.path(FILE));
            node.tool("corosync-cfgtool -L");
            assert_eq!(mode(&node.path(FILE)), expected, "{engine:?} with umask {umask}");
        });
    }
}

#[test]
fn a_rotation_keeps_the_owner_and_mode_unless_it_creates_the_file() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("log");
    let mut daemon = Setup::default().config(&with_log_file(daemon::CONFIG, &path.to_string_lossy())).start();
    let access = || {
        let metadata = fs::metadata(&path).expect("the log file");
        (metadata.uid(), metadata.gid(), mode(&path))
    };
    if nix::unistd::geteuid().is_root() {
        chown(&path, Some(4001), Some(4002)).expect("root may give a file away");
    }
    fs::set_permissions(&path, Permissions::from_mode(0o660)).expect("the log file");
    let granted = access();

    rotate(&path);
    daemon.signal(Signal::SIGHUP);
    until("the new file has a line", || fs::metadata(&path).is_ok_and(|metadata| metadata.len() > 0));
    assert_eq!(access(), granted);

    rotate(&path);
    fs::write(&path, "").expect("a writable directory");
    let created = access();
    daemon.client(&stage::usr().join("sbin/corosync-cfgtool")).arg("-L").run().expect_success();
    assert_eq!(access(), created);
}

#[test]
fn reopening_fails_with_the_code_of_its_cause() {
    on_both(Config::default(), |node, engine| {
        node.start(engine);
        let reopen = || node.client(engine.path().with_file_name("corosync-cfgtool")).arg("-L").run();
        fs::remove_dir_all(node.path(DIRECTORY)).expect("the directory");
        let done = reopen();
        assert_eq!(done.code(), Some(CS_ERR_NOT_EXIST), "{engine:?}");
        assert!(done.stderr.contains("CS_ERR_NOT_EXIST"), "{engine:?}: {}", done.stderr);

        node.write(DIRECTORY, "no directory");
        assert_eq!(reopen().code(), Some(CS_ERR_LIBRARY), "{engine:?}");
    });
}

#[test]
fn the_file_names_a_missing_key_that_prevents_the_start() {
    on_both(Config::default().knet().crypto("aes256", "sha256"), |node, engine| {
        fs::remove_file(node.path(AUTHKEY)).expect("the key");
        node.launch(engine);
        assert_eq!(node.ends().code(), Some(8), "{engine:?}");
        let log = fs::read_to_string(node.path(FILE)).unwrap_or_default();
        assert!(log.lines().any(|line| line.contains("error") && line.contains(AUTHKEY)), "{engine:?}: {log}");
    });
}

#[test]
fn the_file_has_each_reason_for_a_refused_start_once() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("log");
    let config = with_log_file(daemon::CONFIG, &path.to_string_lossy());
    let daemon = Setup::default().config(&config).start();
    let wrong_version = Setup::default().config(&config.replace("version: 2", "version: 3")).prepare();
    let unclosed = Setup::default().config(&format!("{config}resources {{\n")).prepare();
    let no_run_dir = daemon.program_line().env("EVENSONG_RUN_DIR", path.join("run"));

    for start in [daemon.program_line(), wrong_version.program_line(), unclosed.program_line(), no_run_dir] {
        let done = start.run();
        assert!(done.code() != Some(0) && !done.stderr.is_empty(), "{}", done.stderr);
        let log = fs::read_to_string(&path).expect("the log file");
        for reason in done.stderr.lines() {
            assert_eq!(log.matches(reason).count(), 1, "{reason}\n{log}");
        }
    }
}

#[test]
fn with_fileline_every_line_has_a_source_location() {
    let Some(lab) = Lab::new(2) else { return };
    let config = Config::default().knet().debug();
    lab.configure(config.clone());
    let text = config.text(2).replace("to_logfile: no", "to_logfile: no\nfileline: on\nfunction_name: on");
    lab.node(1).write("/etc/corosync/corosync.conf", text);
    lab.form(&[Engine::Evensong; 2]);
    lab.node(1).wait_for_log("core/src/");
    let log = lab.node(1).log();
    for line in log.lines().filter(|line| line.contains("] ")) {
        let location = line.split("] ").nth(1).and_then(|rest| rest.split(' ').next()).unwrap_or_default();
        let (file, number) = (location.split(':').next(), location.rsplit(':').next());
        let is_file = file.is_some_and(|file| file.ends_with(".rs") && stage::root().join(file).is_file());
        assert!(is_file && number.is_some_and(|number| number.parse::<u32>().is_ok_and(|it| it > 0)), "{line}");
    }
}
