//! One side of a comparison, which is a build of evensong or corosync: its daemon, its libraries and its configuration.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use evensong_lab::corosync::DAEMON as COROSYNC;
use evensong_lab::lab::{Engine, Node};
use evensong_lab::{CorosyncDaemon, Program, Setup};

use crate::process;

/// A daemon and its client libraries.
#[derive(Clone)]
pub struct Side {
    /// `evensong`, `baseline` or `corosync`.
    pub name: &'static str,
    program: PathBuf,
    /// The directory of an evensong build's libraries. `None` for corosync, which uses the system's.
    libraries: Option<PathBuf>,
    /// The configuration for a daemon that runs directly on this host, without namespaces.
    config: String,
    /// Additional environment variables for a daemon without namespaces and its clients.
    pub environment: Vec<(&'static str, OsString)>,
    /// By how much a daemon of evensong without namespaces raises its nice value.
    nice: usize,
}

impl Side {
    /// An evensong build that `make stage` installed under `usr`. Without namespaces it runs as one node on built-in
    /// defaults.
    pub fn evensong(name: &'static str, usr: &Path, realtime: bool) -> Result<Side, String> {
        let program = usr.join("sbin/evensongd");
        if !program.exists() {
            return Err(format!("{} does not exist: run `make stage` first", program.display()));
        }
        // Without a configuration file of its own, the daemon would read that of an installed corosync.
        let config = format!(
            "totem {{\n  version: 2\n}}\nsystem {{\n  sched_rr: {}\n}}\nevensong {{\n  single_node: yes\n}}\n",
            if realtime { "yes" } else { "no" }
        );
        Ok(Side { name, program, libraries: Some(usr.join("lib")), config, environment: Vec::new(), nice: 0 })
    }

    /// Corosync, or the reason why it cannot run here. Without namespaces it runs as one node on the loopback address.
    pub fn corosync(realtime: bool) -> Result<Side, String> {
        CorosyncDaemon::possible()?;
        if let Some(pid) = process::running(COROSYNC).first() {
            return Err(format!(
                "{COROSYNC} already runs as process {pid}, and a host can run only one: stop it first"
            ));
        }
        let config = format!(
            "totem {{\n  version: 2\n  cluster_name: bench\n  transport: udpu\n}}\n\
             system {{\n  state_dir: @DIR@\n  sched_rr: {}\n}}\n\
             logging {{\n  to_stderr: yes\n  to_logfile: no\n  to_syslog: no\n}}\n\
             nodelist {{\n  node {{\n    name: bench\n    nodeid: 1\n    ring0_addr: 127.0.0.1\n  }}\n}}\n",
            if realtime { "yes" } else { "no" }
        );
        Ok(Side {
            name: "corosync",
            program: COROSYNC.into(),
            libraries: None,
            config,
            environment: Vec::new(),
            nice: 0,
        })
    }

    /// The same side, with a daemon whose nice value is higher by `nice`.
    pub fn niced(self, nice: usize) -> Side {
        Side { nice, ..self }
    }

    /// A program with this side's libraries.
    pub fn client(&self, path: &Path) -> Program {
        let program =
            self.environment.iter().fold(Program::new(path), |program, (name, value)| program.env(name, value));
        match &self.libraries {
            Some(directory) => program.env("LD_LIBRARY_PATH", directory),
            None => program.corosync_peer(),
        }
    }

    /// The installation prefix of an evensong build.
    pub fn usr(&self) -> Option<&Path> {
        self.libraries.as_deref()?.parent()
    }

    /// Starts this side's daemon on a node of a lab, and does not wait for it.
    pub fn launch_on(&self, node: &Node) {
        match self.usr() {
            Some(usr) => node.launch_installation(usr),
            None => node.launch(Engine::Corosync),
        }
    }

    /// A daemon without namespaces that has not started yet.
    pub fn prepare(&self) -> Daemon {
        let process = if self.libraries.is_some() {
            let setup = Setup::default().executable(self.program.clone()).config(&self.config);
            let setup = self.environment.iter().fold(setup, |setup, (name, value)| setup.env(name, value));
            let setup = if self.nice == 0 { setup } else { setup.under(&["nice", "-n", &self.nice.to_string()]) };
            Process::Evensong(setup.prepare())
        } else {
            Process::Corosync(CorosyncDaemon::prepare(&self.config))
        };
        Daemon { side: self.clone(), process }
    }

    /// Starts a daemon without namespaces, and waits until clients can connect.
    pub fn start(&self) -> Daemon {
        let mut daemon = self.prepare();
        daemon.start();
        daemon
    }

    /// The version that the daemon prints for `-v`.
    pub fn version(&self) -> String {
        let text = Program::new(&self.program).corosync_peer().arg("-v").run().stdout;
        // Evensong first prints the corosync version that it emulates, and then its own.
        let own = text.lines().find(|line| line.contains("evensong"));
        own.or(text.lines().next()).unwrap_or("unknown").trim().to_owned()
    }

    /// The path of the libcpg that the dynamic loader chooses for a program on this side. Returns an error if the
    /// loader finds none, or if an evensong build would get one from outside its own directory.
    pub fn library(&self, program: &Path) -> Result<String, String> {
        // The command `env` sets the variable, so that the loader traces only this program and not its launcher.
        let text = self.client(program).under(&["env", "LD_TRACE_LOADED_OBJECTS=1"]).run().stdout;
        let path = text.lines().find_map(|line| {
            let (name, rest) = line.trim().split_once(" => ")?;
            name.starts_with("libcpg.so").then(|| rest.split(" (").next().unwrap_or(rest).to_owned())
        });
        let path = path.ok_or_else(|| format!("{} does not use libcpg:\n{text}", program.display()))?;
        let staged = self.libraries.as_ref().is_some_and(|directory| Path::new(&path).starts_with(directory));
        if staged == self.libraries.is_some() && path != "not found" {
            Ok(path)
        } else {
            Err(format!("{}: {} would use {path}", self.name, program.display()))
        }
    }
}

/// The daemon of one side on this host, without namespaces. Dropping it ends the daemon.
pub struct Daemon {
    side: Side,
    process: Process,
}

enum Process {
    Evensong(evensong_lab::Daemon),
    Corosync(CorosyncDaemon),
}

impl Daemon {
    /// Starts it, and waits until clients can connect. Panics if it fails to start.
    pub fn start(&mut self) {
        match &mut self.process {
            Process::Evensong(daemon) => daemon.restart(),
            Process::Corosync(daemon) => daemon.ensure_running(),
        }
    }

    pub fn side(&self) -> &Side {
        &self.side
    }

    pub fn pid(&self) -> u32 {
        match &self.process {
            Process::Evensong(daemon) => daemon.pid(),
            Process::Corosync(daemon) => daemon.pid(),
        }
    }

    pub fn is_running(&mut self) -> bool {
        match &mut self.process {
            Process::Evensong(daemon) => daemon.is_running(),
            Process::Corosync(daemon) => daemon.is_running(),
        }
    }

    /// A program that connects to this daemon.
    pub fn client(&self, path: &Path) -> Program {
        match &self.process {
            Process::Evensong(daemon) => self.side.client(path).env("EVENSONG_RUN_DIR", daemon.run_dir()),
            Process::Corosync(_) => self.side.client(path),
        }
    }

    /// The last lines of its log, each indented on a new line.
    pub fn log_tail(&self) -> String {
        let text = match &self.process {
            Process::Evensong(daemon) => daemon.log(),
            Process::Corosync(daemon) => daemon.log(),
        };
        let lines: Vec<&str> = text.lines().collect();
        lines[lines.len().saturating_sub(5)..].iter().map(|line| format!("\n    {line}")).collect()
    }
}
