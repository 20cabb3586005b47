//! One run of evensong's replica, libraft or etcd on three nodes: it starts a new group, measures it, and ends it.

use std::path::{Path, PathBuf};
use std::time::Duration;

use evensong_lab::lab::address;
use evensong_lab::Program;

use super::cases::{Load, Outcome, Setting, Storage};
use super::cluster::{Cluster, NODES};
use super::group::Group;
use crate::client;
use crate::compile::{self, Headers};
use crate::directories::{Directories, TMPFS};
use crate::etcd::{self, Etcd};
use crate::session::Session;
use crate::target::Build;

const RAFT: &str = "raftbench";
const SLOW_SYNC: &str = "slowsync";
/// How long etcd's client may take beyond its measuring time.
const GRACE: Duration = Duration::from_secs(60);

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum System {
    /// The replica's protocol is in its library, so each build runs the C client with its own library and daemon.
    Evensong(Build),
    Libraft,
    Etcd,
}

impl System {
    pub fn name(self) -> &'static str {
        match self {
            System::Evensong(build) => build.name(),
            System::Libraft => "libraft",
            System::Etcd => "etcd",
        }
    }

    /// An error that names a Debian package which the system needs and this host lacks.
    pub fn check_installed(self) -> Result<(), String> {
        let packages: &[(&str, &str)] = match self {
            System::Evensong(_) => &[],
            System::Libraft => &[("/usr/include/raft/uv.h", "libraft-dev"), ("/usr/include/uv.h", "libuv1-dev")],
            System::Etcd => &[(etcd::PROGRAM, "etcd-server")],
        };
        for (file, package) in packages {
            if !Path::new(file).exists() {
                return Err(format!("{package} is not installed; `make deps COROSYNC=1` installs it"));
            }
        }
        Ok(())
    }

    /// Builds the program that sends the updates of an installed system.
    pub fn build_client(self, session: &Session) -> Result<PathBuf, String> {
        match self {
            System::Evensong(build) => Ok(session.programs_of(build).join(compile::REPLICA)),
            System::Etcd => compile::rust_client(),
            System::Libraft => {
                // The program needs only the error codes of evensong's headers, which `bench.h` includes.
                let usr = session.ours.usr().ok_or("no installation of evensong")?;
                let include = format!("-I{}", usr.join("include").display());
                compile_program(session, RAFT, &[&include, "-lraft", "-luv"])
            }
        }
    }

    /// Whether the system takes part in a case. etcd has no goal, and runs only at its leader, without delay.
    pub fn runs(self, setting: &Setting, load: Load) -> bool {
        self != System::Etcd || (setting.delay.is_zero() && load.writers() == [1])
    }
}

/// Builds the library that [`Storage::SlowSync`] needs.
pub fn build_slow_sync(session: &Session) -> Result<(), String> {
    compile_program(session, SLOW_SYNC, &["-shared", "-fPIC", "-ldl"])?;
    Ok(())
}

fn compile_program(session: &Session, name: &str, options: &[&str]) -> Result<PathBuf, String> {
    let sources = Path::new(env!("CARGO_MANIFEST_DIR")).join("c");
    compile::program(&sources, name, &session.programs, Headers::None(options))
}

/// What a run needs.
pub struct Run<'a> {
    pub session: &'a Session,
    pub system: System,
    /// The result of [`System::build_client`].
    pub client: &'a Path,
    pub cluster: &'a Cluster<'a>,
    pub storage: Storage,
    /// The parent of the directories of [`Storage::Disk`].
    pub disk: &'a Path,
    /// The duration of each load.
    pub seconds: f64,
}

impl Run<'_> {
    /// Returns one outcome for each load.
    pub fn measure(&self, loads: &[Load]) -> Result<Vec<Outcome>, String> {
        let parent = if self.storage == Storage::Disk { self.disk } else { Path::new(TMPFS) };
        let directories = Directories::create(self.cluster.lab(), parent)?;
        let mut group = match self.system {
            System::Evensong(_) => self.start_evensong(&directories)?,
            System::Libraft => self.start_libraft(&directories)?,
            System::Etcd => return self.measure_etcd(&directories, loads),
        };
        let mut outcomes = Vec::new();
        for &load in loads {
            outcomes.push(group.measure(load, self.seconds, self.cluster)?);
        }
        group.check()?;
        Ok(outcomes)
    }

    fn start_evensong(&self, directories: &Directories) -> Result<Group<'_>, String> {
        let name = self.session.new_group();
        let replica = |node: usize| {
            let mut program = self.cluster.lab().node(node).client(self.client);
            if self.storage != Storage::NoDirectory {
                program = program.arg("-d").arg(directories.of(node));
            }
            self.with_sync_time(program.arg(&name))
        };
        let mut group = Group::new(&self.session.interrupt);
        group.start(&NODES, replica)?;
        Ok(group)
    }

    fn start_libraft(&self, directories: &Directories) -> Result<Group<'_>, String> {
        let server = |node: usize| {
            let program = self.cluster.lab().node(node).program(self.client).arg(node.to_string());
            self.with_sync_time(program.args(NODES.map(address)).arg(directories.of(node)))
        };
        let mut group = Group::new(&self.session.interrupt);
        // libraft waits a second after a refused connection, so the followers must listen before the leader starts.
        group.start(&[2, 3], server)?;
        group.start(&[1], server)?;
        Ok(group)
    }

    fn with_sync_time(&self, program: Program) -> Program {
        let Storage::SlowSync(time) = self.storage else { return program };
        program.env("LD_PRELOAD", self.session.program(SLOW_SYNC)).env("SLOW_SYNC_US", time.as_micros().to_string())
    }

    fn measure_etcd(&self, directories: &Directories, loads: &[Load]) -> Result<Vec<Outcome>, String> {
        let etcd = Etcd::start(self.cluster.lab(), directories)?;
        let leader = etcd.leader()?;
        let mut outcomes = Vec::new();
        for load in loads {
            outcomes.push(self.put(leader, load.outstanding())?);
        }
        // The figures count only if the leader has not changed meanwhile.
        etcd.leader()?;
        Ok(outcomes)
    }

    fn put(&self, node: usize, outstanding: usize) -> Result<Outcome, String> {
        let address = etcd::client_address(node);
        let line = format!("etcd {address} --seconds {} --outstanding {outstanding}", self.seconds);
        let program = self.cluster.lab().node(node).program(self.client).args(line.split(' '));
        let limit = Duration::from_secs_f64(2.0 * self.seconds) + GRACE;
        let mut lines = client::run(program, limit, &self.session.interrupt, |text| self.session.screen.detail(text))?;
        let result = lines.pop().unwrap_or_default();
        let field = |name: &str| result[name].as_f64().ok_or_else(|| format!("etcd's client has printed no {name}"));
        Ok(Outcome { time_us: field("p50_us")?, per_second: field("per_second")?, packets_per_update: None })
    }
}
