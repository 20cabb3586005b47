//! Drives `c/replica/store.c`, a replica or a candidate that obeys one command per line.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use c_tests::compile::{compile_as, source};
use c_tests::lab::Lab;
use c_tests::{Daemon, Program, Running};
use evensong_types::cs_error_t;
use tempfile::TempDir;

use crate::{ask, build, TIMEOUT};

// These values of `evensong/replica.h` are permanent.
pub const START_WITH_ALL: u64 = 1;
pub const START_WITH_MAJORITY: u64 = 2;
pub const INITIAL_STATE_COUNTS: u64 = 4;
pub const DIRECTORY_NONE: u64 = 0;
pub const DIRECTORY_INTACT: u64 = 1;
pub const DIRECTORY_EMPTY: u64 = 2;
pub const DIRECTORY_DAMAGED: u64 = 3;
pub const WAIT_MORE_REPLICAS: u64 = 2;
pub const WAIT_ABSENT_NODES: u64 = 3;
pub const WAIT_INITIAL_STATES: u64 = 8;
pub const WAIT_LINEAGES: u64 = 12;
pub const WAIT_SET_ASIDE: u64 = 13;

// The values of the counter `losses`, which has a bit for each kind.
pub const NO_LOSS: u64 = 0;
pub const STARTS_EMPTY: u64 = 1 << 1;
pub const RESTARTS: u64 = 1 << 2;
pub const DISCARDS: u64 = 1 << 3;

/// The program for a lab node, with its state in memory.
pub fn in_memory(lab: &Lab, node: usize) -> Program {
    lab.node(node).client(build("replica/store.c", false)).timeout(10 * TIMEOUT)
}

/// The program for a single daemon, with this directory.
pub fn alone(daemon: &Daemon, directory: &Path) -> Program {
    daemon.client(&build("replica/store.c", false)).arg("-d").arg(directory).timeout(2 * TIMEOUT)
}

/// Adds the `flags` of the options.
pub fn with_flags(program: Program, flags: u64) -> Program {
    program.arg("-f").arg(flags.to_string())
}

/// Gives a program the `fault` of `c/replica/bad_disk.c`, from the moment at which the file `trigger` exists.
pub fn with_bad_disk(program: Program, fault: &str, trigger: &Path) -> Program {
    let shim = compile_as(&source("replica/bad_disk.c"), "shared", |cc| {
        cc.args(["-shared", "-fPIC", "-ldl"]);
    });
    program.env("LD_PRELOAD", shim).env("BAD_DISK", fault).env("BAD_DISK_TRIGGER", trigger)
}

/// The start of the program's answer for this error.
pub fn error(code: cs_error_t) -> String {
    format!("error {} ", code as u32)
}

/// A directory for each node of a lab, on the host's disk.
pub struct Directories(TempDir);

impl Directories {
    pub fn new() -> Directories {
        Directories(tempfile::tempdir().expect("a temporary directory"))
    }

    pub fn of(&self, node: usize) -> PathBuf {
        self.beside(&format!("node{node}"))
    }

    /// A path for another file of the test.
    pub fn beside(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// The program for a lab node, with that node's directory.
    pub fn program(&self, lab: &Lab, node: usize) -> Program {
        in_memory(lab, node).arg("-d").arg(self.of(node))
    }
}

/// The answer to the command `status`.
#[derive(Debug)]
pub struct Status(BTreeMap<String, String>);

impl Status {
    pub fn text(&self, name: &str) -> &str {
        &self.0[name]
    }

    pub fn number(&self, name: &str) -> u64 {
        self.text(name).parse().expect("a number")
    }

    /// The history and the position of the state.
    pub fn stamp(&self) -> (u64, u64) {
        (self.number("history"), self.number("position"))
    }

    /// The field `text` has these words.
    #[track_caller]
    pub fn expect_words(&self, words: &str) {
        assert!(self.text("text").contains(words), "{words:?} is missing: {self:?}");
    }
}

pub struct Store(pub Running);

impl Store {
    /// Starts the program, and waits until it has its handle.
    #[track_caller]
    pub fn start(program: Program) -> Store {
        let mut running = program.spawn();
        assert_eq!(running.line().as_deref(), Some("started"), "{}", running.stderr_text());
        Store(running)
    }

    /// Starts the program, and waits until its replica is ready.
    #[track_caller]
    pub fn ready(program: Program) -> Store {
        let mut store = Store::start(program);
        store.run("ready");
        store
    }

    /// Starts all programs, and then waits until each is ready.
    #[track_caller]
    pub fn group<const N: usize>(programs: [Program; N]) -> [Store; N] {
        let mut stores = programs.map(Store::start);
        for store in &mut stores {
            store.run("ready");
        }
        stores
    }

    pub fn ask(&mut self, command: &str) -> String {
        ask(&mut self.0, command)
    }

    /// Gives a command that must succeed.
    #[track_caller]
    pub fn run(&mut self, command: &str) {
        assert_eq!(self.ask(command), "ok", "{command}");
    }

    #[track_caller]
    pub fn add(&mut self, rows: impl IntoIterator<Item = u64>) {
        for row in rows {
            self.run(&format!("add {row}"));
        }
    }

    #[track_caller]
    pub fn rows(&mut self) -> Vec<u64> {
        let answer = self.ask("rows");
        assert!(answer.starts_with("rows"), "{answer}");
        crate::numbers(&answer)
    }

    pub fn status(&mut self) -> Status {
        let answer = self.ask("status");
        let mut fields = BTreeMap::new();
        for field in answer.split('\t') {
            let (name, value) = field.split_once('=').unwrap_or_else(|| panic!("not a status: {answer}"));
            fields.insert(name.to_owned(), value.to_owned());
        }
        Status(fields)
    }

    /// One number of the status.
    pub fn number(&mut self, name: &str) -> u64 {
        self.status().number(name)
    }

    /// Waits until a number of the status has this value, and returns that status.
    #[track_caller]
    pub fn await_status(&mut self, name: &str, value: u64) -> Status {
        self.await_that(&format!("{name} is {value}"), |status| status.number(name) == value)
    }

    /// Waits until the status satisfies a condition, and returns that status.
    #[track_caller]
    pub fn await_that(&mut self, what: &str, holds: impl Fn(&Status) -> bool) -> Status {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let status = self.status();
            if holds(&status) {
                return status;
            }
            assert!(Instant::now() < deadline, "timeout while waiting until {what}: {status:?}");
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    /// Waits until the replica has stopped with `CS_ERR_FAILED_OPERATION`, and returns its status.
    #[track_caller]
    pub fn await_stop(&mut self) -> Status {
        self.await_status("error", cs_error_t::CS_ERR_FAILED_OPERATION as u64)
    }

    /// Ends the updates of the command `write`, and returns their number and the longest time.
    pub fn rest(&mut self) -> (u64, Duration) {
        let answer = self.ask("rest");
        let (count, longest) = answer.split_once(' ').expect("two numbers");
        (count.parse().expect("a number"), Duration::from_micros(longest.parse().expect("a number")))
    }

    /// Ends the program cleanly. The library must not have printed anything.
    #[track_caller]
    pub fn stop(self) {
        assert_eq!(self.0.finish().expect_success().stderr, "");
    }
}

/// Each replica has exactly these rows, and has not been told of a loss.
#[track_caller]
pub fn expect_no_loss(stores: &mut [Store], rows: &[u64]) {
    for store in stores {
        assert_eq!(store.rows(), rows);
        assert_eq!(store.number("losses"), NO_LOSS);
    }
}

/// The program cannot initialize, and its error names the directory and has these `words`.
#[track_caller]
pub fn expect_refusal(program: Program, directory: &Path, words: &str) {
    let answer = program.run().stdout;
    assert!(answer.starts_with(&error(cs_error_t::CS_ERR_ACCESS)), "{answer}");
    assert!(answer.contains(&*directory.to_string_lossy()), "{answer}");
    assert!(answer.contains(words), "{answer}");
}

/// Waits until the replica has stopped. Its status must name the directory and the `cause`.
#[track_caller]
pub fn expect_stop(store: &mut Store, directory: &Path, cause: &str) {
    let status = store.await_stop();
    status.expect_words(&directory.to_string_lossy());
    status.expect_words(cause);
}
