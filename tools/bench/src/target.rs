//! The running daemons of one build, on one node or several, and the client programs that run against them. Several
//! nodes form a *lab*, a cluster in network namespaces.

use std::time::Duration;

use evensong_lab::lab::{Config, Lab, Node};
use evensong_lab::{Program, Running};
use serde_json::Value;

use crate::client;
use crate::sandbox::Sandbox;
use crate::session::Session;
use crate::side::{Daemon, Side};

/// How long a client may take beyond its measuring time.
const GRACE_SECONDS: f64 = 60.0;

const WARM_UP_SECONDS: f64 = 0.25;

/// The options of `bench.h` for a run of `seconds`. A run of a second or more gets a warm-up.
pub fn duration(seconds: f64) -> String {
    format!("-t {seconds} -u {}", if seconds >= 1.0 { WARM_UP_SECONDS } else { 0.0 })
}

/// The implementation whose daemon and libraries are measured.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Build {
    Evensong,
    Corosync,
    /// The evensong of `--baseline`.
    Baseline,
}

impl Build {
    pub fn name(self) -> &'static str {
        match self {
            Build::Evensong => "evensong",
            Build::Corosync => "corosync",
            Build::Baseline => "baseline",
        }
    }
}

/// Where the daemons run. All variants are on this machine.
enum Host {
    Lab(Box<Lab>),
    /// One node without namespaces, which needs no privileges.
    Local(Box<Daemon>),
    /// Several nodes on loopback addresses, which need no privileges either.
    Sandbox(Box<Sandbox>),
}

/// The daemons of one build. Dropping it stops them.
pub struct Target<'a> {
    pub build: Build,
    session: &'a Session,
    side: &'a Side,
    host: Host,
}

impl<'a> Target<'a> {
    /// Forms a ring for each build. A host without namespaces can run only a single node, and then ignores `config`.
    /// A baseline of release 0.1.0 is left out if `config` selects knet, which that release lacks.
    pub fn form(session: &'a Session, builds: &[Build], nodes: usize, config: &Config) -> Result<Vec<Self>, String> {
        let mut targets = Vec::new();
        for &build in builds {
            if build == Build::Baseline
                && session.baseline_is_first_release()
                && config.text(nodes).contains("transport: knet")
            {
                continue;
            }
            let target = if nodes == 1 && session.namespaces.is_err() {
                let side = session.side(build)?;
                Target { build, session, side, host: Host::Local(Box::new(side.start())) }
            } else {
                let lab = Lab::build(nodes, 1500)?;
                lab.configure(if session.realtime { config.clone().realtime() } else { config.clone() });
                Target::launch(session, build, lab)?
            };
            targets.push(target);
        }
        for target in &targets {
            if let Some(lab) = target.lab() {
                lab.nodes().iter().for_each(|node| node.ready());
                lab.wait_for_ring(&Vec::from_iter(1..=nodes));
            }
            session.record_daemon(target.side, target.pid()?)?;
        }
        Ok(targets)
    }

    /// Starts one node of a variant of evensong, without namespaces.
    pub fn local(session: &'a Session, side: &'a Side) -> Result<Self, String> {
        let daemon = Box::new(side.start());
        session.record_daemon(side, daemon.pid())?;
        Ok(Target { build: Build::Evensong, session, side, host: Host::Local(daemon) })
    }

    /// Forms an encrypted ring of evensong without namespaces. Each setting has the form `KEY=VALUE`.
    pub fn sandbox(session: &'a Session, nodes: usize, settings: &[String]) -> Result<Self, String> {
        let side = &session.ours;
        let usr = side.usr().ok_or("a sandbox needs an installation of evensong")?;
        let sandbox =
            Sandbox::start(usr, session.programs.with_file_name("sandbox"), nodes, settings, &session.interrupt)?;
        Ok(Target { build: Build::Evensong, session, side, host: Host::Sandbox(Box::new(sandbox)) })
    }

    /// The process id of the daemon of node 1.
    pub fn pid(&self) -> Result<u32, String> {
        match &self.host {
            Host::Lab(lab) => Ok(lab.node(1).pid()),
            Host::Local(daemon) => Ok(daemon.pid()),
            Host::Sandbox(sandbox) => sandbox.pid(1),
        }
    }

    /// Starts the daemons of a configured lab, and does not wait for them.
    pub fn launch(session: &'a Session, build: Build, lab: Lab) -> Result<Self, String> {
        let side = session.side(build)?;
        let target = Target { build, session, side, host: Host::Lab(Box::new(lab)) };
        target.lab().into_iter().flat_map(Lab::nodes).for_each(|node| target.launch_node(node));
        Ok(target)
    }

    pub fn launch_node(&self, node: &Node) {
        self.side.launch_on(node);
    }

    pub fn lab(&self) -> Option<&Lab> {
        match &self.host {
            Host::Lab(lab) => Some(lab),
            Host::Local(_) | Host::Sandbox(_) => None,
        }
    }

    /// Prepares a benchmark program to run on `node` with this build's libraries. `line` is the program's name and its
    /// arguments, separated by spaces.
    pub fn client(&self, node: usize, line: &str) -> Program {
        let mut words = line.split_whitespace();
        let path = self.session.programs_of(self.build).join(words.next().unwrap_or_default());
        match &self.host {
            Host::Lab(lab) => lab.node(node).client(&path).args(words),
            Host::Local(daemon) => daemon.client(&path).args(words),
            Host::Sandbox(sandbox) => {
                self.side.client(&path).env("EVENSONG_RUN_DIR", sandbox.run_dir(node)).args(words)
            }
        }
    }

    /// Runs a program that measures for `seconds` on node 1. Prints its text lines and returns its JSON lines.
    pub fn run(&self, label: &str, line: &str, seconds: f64) -> Result<Vec<Value>, String> {
        self.run_program(label, self.client(1, line), seconds).map_err(|why| format!("{line}: {why}"))
    }

    /// The same for a program that the caller has prepared, on any node.
    pub fn run_program(&self, label: &str, program: Program, seconds: f64) -> Result<Vec<Value>, String> {
        let limit = Duration::from_secs_f64(seconds * 2.0 + GRACE_SECONDS);
        let show = |line: &str| self.session.screen.detail(&format!("{label:<8} {line}"));
        client::run(program, limit, &self.session.interrupt, show)
    }

    /// Messages per second at each size, from a program with the options of `bench.h`.
    pub fn rates(&self, label: &str, line: &str, sizes: &[usize], seconds: f64) -> Result<Vec<f64>, String> {
        let list = Vec::from_iter(sizes.iter().map(usize::to_string)).join(",");
        let line = &format!("{line} -d -J {} -s {list}", duration(seconds));
        let values = self.run(label, line, (seconds + WARM_UP_SECONDS) * sizes.len() as f64)?;
        let rates: Vec<f64> = values.iter().filter_map(|value| value["per_second"].as_f64()).collect();
        if rates.len() != sizes.len() {
            return Err(format!("{line}: {} results for {} sizes", rates.len(), sizes.len()));
        }
        Ok(rates)
    }

    /// Starts all `ringbench` members except the sender, spread over the nodes. Returns them and the sender's command
    /// line.
    pub fn receivers(&self, members: usize, options: &str, seconds: f64) -> (Vec<Running>, String) {
        let nodes = self.lab().map_or(1, |lab| lab.nodes().len());
        let line = format!("ringbench -n {members} -g {} {options}", self.session.new_group());
        let spawn = |index| self.client(index % nodes + 1, &format!("{line} -i {index} -t {seconds} -s 64")).spawn();
        ((1..members).map(spawn).collect(), line)
    }
}
