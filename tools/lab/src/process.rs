//! Runs one program for a test: sets its environment, reads its output line by line, and waits for its exit.
//!
//! The program leads its own process group, and the whole group is killed when the test is done with it.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::io::{BufRead, BufReader, Read, Write};
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, Command, ExitStatus, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::sync::{mpsc, Arc, Mutex, OnceLock};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use nix::sys::signal::{kill, killpg, Signal};
use nix::unistd::Pid;

use crate::decoys;
use crate::lab::Place;

/// How long a program may run by default.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(60);
/// The summary of `.ci/run` shows six lines of a failure, and the exit status takes the first.
const REASON_LINES: usize = 5;

/// A program to run.
#[derive(Clone, Debug)]
pub struct Program {
    line: Vec<OsString>,
    env: BTreeMap<OsString, Option<OsString>>,
    timeout: Duration,
    place: Option<Arc<Place>>,
    corosync_peer: bool,
}

/// The exit status and output of a program that has ended.
#[derive(Clone, Debug)]
pub struct Finished {
    /// How it ended; `None` if it was killed at its timeout.
    pub status: Option<ExitStatus>,
    /// Its standard output.
    pub stdout: String,
    /// Its standard error.
    pub stderr: String,
}

/// A program that runs; dropping it ends its whole process group.
pub struct Running {
    child: Child,
    name: String,
    deadline: Instant,
    lines: Receiver<String>,
    /// The lines of standard output that have been read so far.
    seen: String,
    stdin: Option<ChildStdin>,
    stderr: Arc<Mutex<String>>,
    readers: Vec<JoinHandle<()>>,
}

/// The first file of this name in the caller's `PATH`.
pub fn find_in_path(name: &str) -> Option<PathBuf> {
    let search = std::env::var_os("PATH")?;
    std::env::split_paths(&search).map(|directory| directory.join(name)).find(|path| path.is_file())
}

/// The full path of `setpriv`, looked up once. With a bare name and a changed `PATH`, std would fork the whole test
/// process for every program, instead of using `posix_spawn`.
fn setpriv() -> &'static Path {
    static FOUND: OnceLock<PathBuf> = OnceLock::new();
    FOUND.get_or_init(|| find_in_path("setpriv").expect("setpriv is not in PATH: install util-linux"))
}

impl Program {
    /// A program by its path, which inherits the test's environment.
    pub fn new(path: impl AsRef<OsStr>) -> Program {
        Program {
            line: vec![path.as_ref().to_owned()],
            env: BTreeMap::new(),
            timeout: DEFAULT_TIMEOUT,
            place: None,
            corosync_peer: false,
        }
    }

    /// One more argument.
    pub fn arg(mut self, arg: impl AsRef<OsStr>) -> Program {
        self.line.push(arg.as_ref().to_owned());
        self
    }

    /// More arguments.
    pub fn args(self, args: impl IntoIterator<Item = impl AsRef<OsStr>>) -> Program {
        args.into_iter().fold(self, |program, arg| program.arg(arg))
    }

    /// Sets a variable.
    pub fn env(mut self, name: impl AsRef<OsStr>, value: impl AsRef<OsStr>) -> Program {
        self.env.insert(name.as_ref().to_owned(), Some(value.as_ref().to_owned()));
        self
    }

    /// Removes a variable.
    pub fn env_remove(mut self, name: impl AsRef<OsStr>) -> Program {
        self.env.insert(name.as_ref().to_owned(), None);
        self
    }

    /// Lets it use the libraries and commands of the installed corosync, which [`decoys`] otherwise hide.
    pub fn corosync_peer(self) -> Program {
        Program { corosync_peer: true, ..self }.env_remove("LD_LIBRARY_PATH")
    }

    /// Starts it through a wrapper command, such as `prlimit`, `setpriv` or `unshare`.
    pub fn under(mut self, wrapper: &[&str]) -> Program {
        self.line.splice(0..0, wrapper.iter().map(OsString::from));
        self
    }

    /// Runs it in other namespaces.
    pub fn at(mut self, place: &Arc<Place>) -> Program {
        self.place = Some(place.clone());
        self
    }

    /// Sets its deadline, counted from its start. `Running::line` waits no longer than that, and `Running::finish`
    /// kills the program then.
    pub fn timeout(mut self, timeout: Duration) -> Program {
        self.timeout = timeout;
        self
    }

    /// The [`Command`] that starts it in its own process group, and kills it if its parent thread ends. The settings of
    /// `at` and `timeout` are not part of it.
    pub fn command(&self) -> Command {
        let mut command = Command::new(setpriv());
        command.args(["--pdeathsig", "KILL"]).args(&self.line).process_group(0);
        for (name, value) in &self.env {
            match value {
                Some(value) => command.env(name, value),
                None => command.env_remove(name),
            };
        }
        if !self.corosync_peer {
            decoys::guard(&mut command);
        }
        command
    }

    /// Starts it. Panics when it cannot be started.
    pub fn spawn(&self) -> Running {
        let mut command = self.command();
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let name = Path::new(&self.line[0]).file_name().unwrap_or_default().to_string_lossy().into_owned();
        let child = match &self.place {
            Some(place) => place.run(move || command.spawn()),
            None => command.spawn(),
        };
        let mut child = child.unwrap_or_else(|e| panic!("{name}: {e}"));
        let (stdin, stdout, stderr) = (child.stdin.take(), child.stdout.take(), child.stderr.take());
        let (sender, lines) = mpsc::channel();
        let out = std::thread::spawn(move || {
            let mut reader = BufReader::new(stdout.expect("stdout must be piped"));
            let mut line = Vec::new();
            while reader.read_until(b'\n', &mut line).is_ok_and(|count| count > 0) {
                if sender.send(String::from_utf8_lossy(&line).into_owned()).is_err() {
                    return;
                }
                line.clear();
            }
        });
        let stderr_text = Arc::new(Mutex::new(String::new()));
        let into = stderr_text.clone();
        let err = std::thread::spawn(move || {
            let (mut reader, mut part) = (stderr.expect("stderr must be piped"), [0; 4096]);
            while let Ok(count @ 1..) = reader.read(&mut part) {
                into.lock().expect("the mutex must not be poisoned").push_str(&String::from_utf8_lossy(&part[..count]));
            }
        });
        let deadline = Instant::now() + self.timeout;
        let readers = vec![out, err];
        Running { child, name, deadline, lines, seen: String::new(), stdin, stderr: stderr_text, readers }
    }

    /// Starts it and waits for its end, with nothing on its standard input.
    pub fn run(&self) -> Finished {
        self.spawn().finish()
    }
}

impl Running {
    /// Its process id.
    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Writes a line to its standard input.
    pub fn say(&mut self, line: &str) {
        let name = &self.name;
        let stdin = self.stdin.as_mut().expect("stdin must be open");
        writeln!(stdin, "{line}").unwrap_or_else(|e| panic!("{name}: {e}"));
    }

    /// Closes its standard input.
    pub fn close_stdin(&mut self) {
        self.stdin = None;
    }

    /// The next line of its standard output, without the newline. Returns `None` at the end of the output, or if the
    /// program's timeout expires before a line arrives.
    pub fn line(&mut self) -> Option<String> {
        self.line_within(self.deadline.saturating_duration_since(Instant::now()))
    }

    /// As `line`, but waits at most for `timeout`.
    pub fn line_within(&mut self, timeout: Duration) -> Option<String> {
        let line = self.lines.recv_timeout(timeout).ok()?;
        self.seen.push_str(&line);
        Some(line.trim_end_matches('\n').to_owned())
    }

    /// Reads lines until one begins with `start`, and returns that line. If none does, panics with all output of the
    /// program.
    pub fn expect_line(&mut self, start: &str) -> String {
        while let Some(line) = self.line() {
            if line.starts_with(start) {
                return line;
            }
        }
        panic!("{} did not print {start:?}:\n{}{}", self.name, self.seen, self.stderr_text());
    }

    /// Discards the lines read so far, which are otherwise kept for failure messages and for `Finished::stdout`.
    pub fn forget(&mut self) {
        self.seen.clear();
    }

    /// What it has printed on standard error so far.
    pub fn stderr_text(&self) -> String {
        self.stderr.lock().expect("the mutex must not be poisoned").clone()
    }

    /// How it ended, if it has.
    pub fn ended(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().ok().flatten()
    }

    /// Sends a signal to the program itself. False when it has ended.
    pub fn signal(&mut self, signal: Signal) -> bool {
        self.ended().is_none() && kill(Pid::from_raw(self.child.id() as i32), signal).is_ok()
    }

    /// Waits at most `timeout` for it to exit. `None` if it is still running.
    pub fn wait_within(&mut self, timeout: Duration) -> Option<ExitStatus> {
        let began = Instant::now();
        loop {
            if let Some(status) = self.ended() {
                self.await_output();
                return Some(status);
            }
            if began.elapsed() >= timeout {
                return None;
            }
            crate::poll::pause(began);
        }
    }

    /// Lets the reader threads collect the last output. The wait is bounded, because a surviving child may keep the
    /// pipes open.
    fn await_output(&self) {
        let deadline = Instant::now() + Duration::from_millis(250);
        while !self.readers.iter().all(JoinHandle::is_finished) && Instant::now() < deadline {
            std::thread::sleep(Duration::from_millis(1));
        }
    }

    /// Closes its standard input and waits for its end; it is killed when its time is up.
    pub fn finish(mut self) -> Finished {
        self.stdin = None;
        let mut status = self.wait_within(self.deadline.saturating_duration_since(Instant::now()));
        if status.is_none() {
            self.read_remaining_lines(Duration::ZERO);
            self.seen.push_str("(still running when its time was up)\n");
        }
        self.end_group();
        if status.is_some() {
            status = self.child.wait().ok();
            self.read_remaining_lines(Duration::from_secs(5));
        }
        self.wait_for_readers(Duration::from_secs(5));
        let (stdout, stderr) = (std::mem::take(&mut self.seen), self.stderr_text());
        Finished { status, stdout, stderr }
    }

    /// Appends the unread lines of standard output to `seen`, waiting at most `timeout` for each.
    fn read_remaining_lines(&mut self, timeout: Duration) {
        loop {
            match self.lines.recv_timeout(timeout) {
                Ok(line) => self.seen.push_str(&line),
                Err(RecvTimeoutError::Timeout | RecvTimeoutError::Disconnected) => return,
            }
        }
    }

    /// Waits for the threads that read its pipes. Those are closed once its group has ended,
    /// unless a grandchild left the group and keeps them.
    fn wait_for_readers(&self, timeout: Duration) {
        let deadline = Instant::now() + timeout;
        while Instant::now() < deadline && self.readers.iter().any(|reader| !reader.is_finished()) {
            std::thread::sleep(Duration::from_millis(1));
        }
    }

    /// Kills its whole process group. What it has printed until then can still be read.
    pub fn kill(&mut self) {
        self.end_group();
        self.wait_for_readers(Duration::from_secs(1));
    }

    /// Prints why it has failed, if it has. A test often fails because a program in its background did so first.
    fn report_failure(&mut self) {
        // A program's clients notice its end a moment before it has exited.
        let Some(status) = self.wait_within(Duration::from_millis(100)) else { return };
        if status.code().is_some_and(|code| code != 0) {
            eprintln!("{} had failed ({status}). It ended with:\n{}", self.name, last_lines(&self.stderr_text()));
        }
    }

    fn end_group(&mut self) {
        // A group that is gone needs no signal.
        let _gone = killpg(Pid::from_raw(self.child.id() as i32), Signal::SIGKILL);
        let _status = self.child.wait();
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.report_failure();
        }
        self.stdin = None;
        self.kill();
    }
}

impl Finished {
    /// Exit code; none when a signal ended it or time was up.
    pub fn code(&self) -> Option<i32> {
        self.status?.code()
    }

    /// The signal that ended it.
    pub fn signal(&self) -> Option<i32> {
        self.status?.signal()
    }

    /// Panics with everything it printed unless it ended with exit code 0. The likely reason comes first.
    #[track_caller]
    pub fn expect_success(&self) -> &Finished {
        if self.code() == Some(0) {
            return self;
        }
        let ending = match self.status {
            Some(status) => format!("The program failed ({status})"),
            None => "The program was killed at its timeout".to_owned(),
        };
        let reason = last_lines(if self.stderr.trim().is_empty() { &self.stdout } else { &self.stderr });
        panic!("{ending}. It ended with:\n{reason}\n-- stdout:\n{}-- stderr:\n{}", self.stdout, self.stderr);
    }
}

/// The end of a program's output, which usually says why it has failed.
fn last_lines(text: &str) -> String {
    let lines = Vec::from_iter(text.trim_end().lines());
    lines[lines.len().saturating_sub(REASON_LINES)..].join("\n")
}
