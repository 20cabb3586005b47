//! A cluster on loopback addresses, from `evensong sandbox`. Unlike a lab, it needs no root.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use evensong_lab::{Program, Running};
use nix::sys::signal::Signal;

use crate::interrupt::Interrupt;

const POLL: Duration = Duration::from_millis(20);
const STOP_TIMEOUT: Duration = Duration::from_secs(20);

/// A running sandbox. Dropping it ends the daemons and removes their files.
pub struct Sandbox {
    running: Running,
    directory: PathBuf,
}

impl Sandbox {
    /// Starts the sandbox of the installation `usr` in a new `directory`, and waits for its ring.
    pub fn start(
        usr: &Path,
        directory: PathBuf,
        nodes: usize,
        settings: &[String],
        interrupt: &Interrupt,
    ) -> Result<Sandbox, String> {
        let program = Program::new(usr.join("bin/evensong")).args(["sandbox", "--nodes", &nodes.to_string()]);
        let program = program.args(settings.iter().flat_map(|setting| ["--set", setting]));
        let mut sandbox = Sandbox { running: program.env("EVENSONG_SANDBOX", &directory).spawn(), directory };
        // The sandbox prints nothing before it is ready, and has its own timeout.
        while sandbox.running.line_within(POLL).is_none() {
            interrupt.check()?;
            if sandbox.running.wait_within(Duration::ZERO).is_some() {
                return Err(format!("evensong sandbox: {}", sandbox.running.stderr_text().trim()));
            }
        }
        Ok(sandbox)
    }

    pub fn run_dir(&self, node: usize) -> PathBuf {
        self.directory.join(node.to_string())
    }

    /// The process id of a node's daemon.
    pub fn pid(&self, node: usize) -> Result<u32, String> {
        let path = self.run_dir(node).join("evensongd.pid");
        let text = fs::read_to_string(&path).unwrap_or_default();
        text.trim().parse().map_err(|_| format!("{} names no process", path.display()))
    }
}

impl Drop for Sandbox {
    fn drop(&mut self) {
        // SIGKILL would leave the cleanup to run beside the next measurement.
        self.running.signal(Signal::SIGTERM);
        self.running.wait_within(STOP_TIMEOUT);
    }
}
