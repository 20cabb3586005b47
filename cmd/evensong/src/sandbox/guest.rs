//! The user's command in a sandbox, and the processes that it starts.
//!
//! The command shares the sandbox's process group, so that it can use the terminal, and Ctrl-C reaches it directly. The
//! sandbox adopts the command's orphans. If a wrapper script exits at once on Ctrl-C, the program that it has
//! started can therefore still shut down in order, for up to `GRACE`.

use std::fs;
use std::io;
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use nix::sys::signal::{kill, Signal};
use nix::sys::wait::{waitpid, WaitPidFlag};
use nix::unistd::{getpgid, getpgrp, getpid, Pid};

use super::signals::Signals;
use super::{end_with_sandbox, not_run, SIGNALLED};

/// How long the command's processes get to end after each signal. CI runners and container engines wait 7 to 10 s
/// between their own SIGTERM and SIGKILL.
const GRACE: Duration = Duration::from_secs(5);

pub struct Guest {
    child: Child,
    signals: Signals,
    /// A shell in the sandbox's process group, which only waits. The kernel does not say whether a signal went to one
    /// process or to its group, but this process dies only in the second case.
    witness: Option<Child>,
    /// The children that the sandbox had before the command. Some may stem from the shell that it replaced, such as the
    /// reader of its output.
    earlier: Vec<Pid>,
    was_interrupted: bool,
    exited_at: Option<Instant>,
}

impl Guest {
    pub fn start(mut program: Command, signals: Signals) -> Result<Guest, String> {
        // If this fails, orphans go to the init process as usual.
        let _ = nix::sys::prctl::set_child_subreaper(true);
        signals.leave_interrupts_to_command();
        let earlier = Vec::from_iter(parents().into_iter().filter(|(_, of)| *of == getpid()).map(|(child, _)| child));
        // The witness comes first. If it missed a Ctrl-C that has reached the command, the command would get a second.
        let witness = start_witness().ok();
        let child = end_with_sandbox(&mut program, Signal::SIGTERM).spawn();
        let child = child.map_err(|error| not_run(&program, &error))?;
        Ok(Guest { child, signals, witness, earlier, was_interrupted: false, exited_at: None })
    }

    /// Returns the command's exit status, as a shell reports it, once it has ended. It never blocks. `helpers` are the
    /// sandbox's other child processes.
    pub fn poll(&mut self, helpers: &[u32]) -> Option<u8> {
        let status: Option<ExitStatus> = self.child.try_wait().ok().flatten();
        if self.signals.take_interrupt() {
            self.was_interrupted = true;
            if !self.has_received_interrupt() && status.is_none() {
                let _ = kill(pid_of(self.child.id()), Signal::SIGINT);
            }
        }
        if self.signals.take_child_exit() {
            self.reap_and_list(helpers);
        }
        let status = status?;
        let exited_at = *self.exited_at.get_or_insert_with(Instant::now);
        if self.was_interrupted && exited_at.elapsed() < GRACE && !self.reap_and_list(helpers).is_empty() {
            return None;
        }
        let code = status.code().or(status.signal().map(|signal| i32::from(SIGNALLED) + signal));
        Some(code.and_then(|code| u8::try_from(code).ok()).unwrap_or(1))
    }

    pub fn was_interrupted(&self) -> bool {
        self.was_interrupted
    }

    /// Ends the command and all its processes, first with SIGTERM and then with SIGKILL.
    pub fn terminate(&mut self, helpers: &[u32]) {
        for process in self.reap_and_list(helpers) {
            let _ = kill(process, Signal::SIGTERM);
        }
        self.wait_for_all(None, helpers);
        self.wait_for_all(Some(Signal::SIGKILL), helpers);
    }

    /// Whether the SIGINT that the sandbox has received went to the command too. A second one would make many programs
    /// abandon their orderly shutdown.
    fn has_received_interrupt(&mut self) -> bool {
        // `wait` closes the shell's standard input, after which it succeeds unless it has had a signal.
        let witness = std::mem::replace(&mut self.witness, start_witness().ok());
        let went_to_group = witness.is_none_or(|mut shell| !shell.wait().is_ok_and(|status| status.success()));
        went_to_group && getpgid(Some(pid_of(self.child.id()))) == Ok(getpgrp())
    }

    /// Waits up to `GRACE` until no process of the command is left. Meanwhile it repeats `signal`, so that new
    /// processes get it too. The sandbox adopts the orphans, so the last process to end is its child, and causes a
    /// SIGCHLD.
    fn wait_for_all(&mut self, signal: Option<Signal>, helpers: &[u32]) {
        let start = Instant::now();
        loop {
            let processes = self.reap_and_list(helpers);
            let time_left = GRACE.saturating_sub(start.elapsed());
            if processes.is_empty() || time_left.is_zero() {
                return;
            }
            processes.into_iter().for_each(|process| _ = kill(process, signal));
            self.signals.wait(None, time_left);
        }
    }

    /// Reaps the orphans that have exited, and lists the command and all processes that descend from it.
    fn reap_and_list(&mut self, helpers: &[u32]) -> Vec<Pid> {
        let own = [self.child.id()].into_iter().chain(self.witness.as_ref().map(Child::id));
        let known = Vec::from_iter(own.chain(helpers.iter().copied()).map(pid_of).chain(self.earlier.clone()));
        let parents = parents();
        let children_of = |parent: Pid| parents.iter().filter(move |(_, of)| *of == parent).map(|(child, _)| *child);
        let is_running = |orphan: &Pid| waitpid(*orphan, Some(WaitPidFlag::WNOHANG)).is_ok_and(|it| it.pid().is_none());
        let mut found = Vec::from_iter(children_of(getpid()).filter(|it| !known.contains(it)).filter(is_running));
        if matches!(self.child.try_wait(), Ok(None)) {
            found.push(pid_of(self.child.id()));
        }
        let mut next: usize = 0;
        while let Some(&parent) = found.get(next) {
            found.extend(children_of(parent));
            next += 1;
        }
        found
    }
}

impl Drop for Guest {
    fn drop(&mut self) {
        let _ = self.witness.as_mut().map(Child::wait);
    }
}

fn start_witness() -> io::Result<Child> {
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", "read -r _; exit 0", "sandbox-signals"]);
    shell.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn()
}

fn pid_of(id: u32) -> Pid {
    Pid::from_raw(id.cast_signed())
}

/// Each process with its parent. The list is empty if `/proc` shows another PID namespace, whose ids mean nothing here.
fn parents() -> Vec<(Pid, Pid)> {
    if !fs::read_link("/proc/self").is_ok_and(|own| own == Path::new(&getpid().to_string())) {
        return Vec::new();
    }
    let read = |entry: fs::DirEntry| {
        let process = Pid::from_raw(entry.file_name().to_str()?.parse().ok()?);
        // The program's name is in parentheses and may contain any byte. The state and the parent follow it.
        let stat = fs::read(entry.path().join("stat")).ok()?;
        let fields = std::str::from_utf8(stat.rsplit(|byte| *byte == b')').next()?).ok()?;
        Some((process, Pid::from_raw(fields.split_whitespace().nth(1)?.parse().ok()?)))
    };
    fs::read_dir("/proc").into_iter().flatten().flatten().filter_map(read).collect()
}
