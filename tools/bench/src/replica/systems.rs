//! One run of evensong's replica, libraft or etcd on three nodes: it starts a new group, measures it, and ends it.

use std::path::{Path, PathBuf};
use std::time::Duration;

use evensong_lab::lab::{address, Lab};
use evensong_lab::{Program, Running};

use super::cases::{Load, System};
use crate::compile::{self, Headers};
use crate::directories::Directories;
use crate::etcd::{self, Etcd};
use crate::session::Session;
use crate::target::Target;

const RAFT: &str = "raftbench";
const RAFT_PORT: u16 = 9000;
const START_TIMEOUT: Duration = Duration::from_secs(30);

/// A file of each Debian package that a system needs, and the name of that package.
fn packages(system: System) -> &'static [(&'static str, &'static str)] {
    match system {
        System::Evensong => &[],
        System::Libraft => &[("/usr/include/raft/uv.h", "libraft-dev"), ("/usr/include/uv.h", "libuv1-dev")],
        System::Etcd => &[(etcd::PROGRAM, "etcd-server")],
    }
}

/// An error that names a package which the system needs and this host lacks.
pub fn check_installed(system: System) -> Result<(), String> {
    for (file, package) in packages(system) {
        if !Path::new(file).exists() {
            return Err(format!("{package} is not installed; `make deps COROSYNC=1` installs it"));
        }
    }
    Ok(())
}

/// Builds the program that sends the updates of an installed system.
pub fn build_client(session: &Session, system: System) -> Result<PathBuf, String> {
    match system {
        System::Evensong | System::Etcd => compile::rust_client(),
        System::Libraft => {
            let sources = Path::new(env!("CARGO_MANIFEST_DIR")).join("c");
            // The program needs only the error codes of evensong's headers, which `bench.h` includes.
            let usr = session.ours.usr().ok_or("no installation of evensong")?;
            let include = format!("-I{}", usr.join("include").display());
            compile::program(&sources, RAFT, &session.programs, Headers::None(&[&include, "-lraft", "-luv"]))
        }
    }
}

/// What a run needs. Each run returns one figure for each of [`Load::ALL`].
pub struct Run<'a> {
    pub session: &'a Session,
    pub target: &'a Target<'a>,
    pub lab: &'a Lab,
    /// The result of [`build_client`].
    pub client: &'a Path,
    /// The duration of each load.
    pub seconds: f64,
}

impl Run<'_> {
    /// Keeps the data below `parent`. Only evensong can run without one.
    pub fn measure(&self, system: System, parent: Option<&Path>) -> Result<Vec<f64>, String> {
        let Some(parent) = parent else { return self.evensong(None) };
        let directories = Directories::create(self.lab, parent)?;
        match system {
            System::Evensong => self.evensong(Some(&directories)),
            System::Libraft => self.libraft(&directories),
            System::Etcd => self.etcd(&directories),
        }
    }

    fn evensong(&self, directories: Option<&Directories>) -> Result<Vec<f64>, String> {
        let name = self.session.new_group();
        let replica = |node: usize, command: &str| {
            let program = self.lab.node(node).client(self.client).args([command, &name]);
            match directories {
                Some(directories) => program.arg("--directory").arg(directories.of(node)),
                None => program,
            }
        };
        let others = [2, 3].map(|node| replica(node, "hold").spawn());
        self.figures(self.with_loads(replica(1, "replica")), &others)
    }

    fn libraft(&self, directories: &Directories) -> Result<Vec<f64>, String> {
        let addresses = [1, 2, 3].map(|node| format!("{}:{RAFT_PORT}", address(node)));
        let server = |node: usize| {
            let program = self.lab.node(node).program(self.client).arg(node.to_string());
            program.args(&addresses).arg(directories.of(node))
        };
        let mut followers = [2, 3].map(|node| server(node).spawn());
        for follower in &mut followers {
            if follower.line_within(START_TIMEOUT).is_none() {
                return Err(format!("no follower: {}", follower.stderr_text().trim()));
            }
        }
        self.figures(server(1).arg(self.seconds.to_string()).args(outstanding()), &followers)
    }

    fn etcd(&self, directories: &Directories) -> Result<Vec<f64>, String> {
        let cluster = Etcd::start(self.lab, directories)?;
        let leader = cluster.leader()?;
        let client = self.lab.node(leader).program(self.client).arg("etcd").arg(etcd::client_address(leader));
        let figures = self.figures(self.with_loads(client), &[])?;
        // The figures count only if the leader has not changed meanwhile.
        cluster.leader()?;
        Ok(figures)
    }

    fn with_loads(&self, client: Program) -> Program {
        client.args(["--seconds", &self.seconds.to_string(), "--outstanding", &outstanding().join(",")])
    }

    /// Runs the sender. An error of the `others` fails the run, which the sender alone could finish with a majority.
    fn figures(&self, sender: Program, others: &[Running]) -> Result<Vec<f64>, String> {
        let outcome = self.target.run_program("replica", sender, self.seconds * Load::ALL.len() as f64);
        for other in others {
            if let Some(error) = other.stderr_text().lines().next() {
                return Err(format!("on another node: {error}"));
            }
        }
        let lines = outcome?;
        let mut figures = Vec::new();
        for load in Load::ALL {
            let line = lines.iter().find(|line| line["outstanding"] == load.outstanding());
            let figure = line.and_then(|line| line[load.field()].as_f64());
            figures.push(figure.ok_or_else(|| format!("no result for {}", load.name()))?);
        }
        Ok(figures)
    }
}

fn outstanding() -> [String; 2] {
    Load::ALL.map(|load| load.outstanding().to_string())
}
