//! Carries out the steps of a scenario in a lab.

use evensong_contract::{Action, Cluster, Health, State, Step, Transport};
use nix::sys::signal::Signal;

use crate::lab::{Config, Engine, Lab};

/// The configuration of a cluster.
pub fn config(cluster: &Cluster) -> Config {
    let mut quorum: String = cluster.quorum.flags().map(|flag| format!("  {flag}: 1\n")).collect();
    if let Some((sync_timeout, arbiter)) = cluster.quorum.device.zip(cluster.arbiter()) {
        let net = format!("    net {{\n      host: node{arbiter}\n      tls: off\n      algorithm: ffsplit\n    }}\n");
        let sync_timeout = sync_timeout.as_millis();
        quorum += &format!("  device {{\n    model: net\n    votes: 1\n    sync_timeout: {sync_timeout}\n{net}  }}\n");
    }
    let mut config = Config::default()
        .members(&Vec::from_iter(cluster.listed().iter()))
        .links(&Vec::from_iter(0..cluster.links))
        .totem(&format!("token_coefficient: {}", cluster.token_coefficient.as_millis()))
        .token(cluster.token.as_millis() as u32)
        .section(&format!("quorum {{\n  provider: corosync_votequorum\n{quorum}}}"));
    if cluster.transport == Transport::Knet {
        config = config.transport("knet").crypto("aes256", "sha256");
    }
    if let Some(node) = cluster.quorum.heavy {
        config = config.votes(node, cluster.quorum.votes(node));
    }
    let mut own =
        String::from_iter(cluster.failure_timeout.map(|it| format!("  failure_timeout_ms: {}\n", it.as_millis())));
    own.extend(cluster.budget().map(|it| format!("  stall_budget_ms: {}\n", it.as_millis())));
    if !cluster.fast_membership {
        own += "  fast_membership: no\n";
    }
    match own.is_empty() {
        true => config,
        false => config.section(&format!("evensong {{\n{own}}}")),
    }
}

/// Writes the configuration of each node.
pub(super) fn configure(lab: &Lab, cluster: &Cluster) {
    lab.configure(config(cluster));
    if let Some((node, timeout)) = cluster.own_timeout {
        lab.configure_node(node, &config(&Cluster { failure_timeout: Some(timeout), ..*cluster }));
    }
}

/// Applies steps to a lab, and keeps the state that they leave. Steps that delay packets take a
/// [switch](Lab::insert_switch) instead.
pub struct Injector {
    engine: Engine,
    state: State,
}

impl Injector {
    /// `engine` is the daemon that a step starts.
    pub fn new(cluster: &Cluster, engine: Engine) -> Injector {
        Injector { engine, state: State::new(cluster) }
    }

    pub(super) fn state(&self) -> &State {
        &self.state
    }

    pub(super) fn engine_of(&self, node: usize) -> Engine {
        match self.state.cluster().corosync == Some(node) {
            true => Engine::Corosync,
            false => self.engine,
        }
    }

    /// Carries out steps that have the same time. The network changes first, and atomically.
    pub fn take(&mut self, lab: &Lab, steps: &[Step]) {
        let before = self.losses();
        steps.iter().for_each(|step| self.state.apply(*step).expect("a scenario must have only possible steps"));
        let losses = self.losses();
        if losses != before {
            lab.set_path_losses(&losses);
        }
        steps.iter().for_each(|step| self.act(lab, step.action));
    }

    fn act(&self, lab: &Lab, action: Action) {
        match action {
            Action::Loss(..) | Action::Delay(..) | Action::Duplicate(..) | Action::Queue(..) | Action::Limit(..) => {}
            Action::Kill(node) => lab.node(node).signal(Signal::SIGKILL),
            Action::PowerOff(node) => lab.node(node).signal_all(Signal::SIGKILL),
            Action::Stop(node) => lab.node(node).signal(Signal::SIGTERM),
            Action::Start(node) => {
                let run_directory = lab.node(node).path("/run/evensong");
                if self.state.booted(node).is_some() && run_directory.exists() {
                    std::fs::remove_dir_all(run_directory).expect("the run directory must be removable");
                }
                lab.node(node).launch(self.engine_of(node));
            }
            Action::Hang(node) => lab.node(node).pause(),
            Action::Pause(node) => lab.node(node).signal_all(Signal::SIGSTOP),
            Action::Suspend(_) => panic!("a lab cannot stop a node's clock: play \"{action}\" in the simulator"),
            Action::Resume(node) => lab.node(node).signal_all(Signal::SIGCONT),
            Action::Reload(_) => {
                configure(lab, self.state.cluster());
                let node = self.state.running().iter().next().expect("a reload must have a running daemon");
                lab.node(node).tool("corosync-cfgtool -R");
            }
            // The daemon may refuse the value. The history then shows that the override had no effect.
            Action::Override { node, votes } => {
                _ = lab.node(node).client("corosync-quorumtool").args(["-e", &votes.to_string()]).run();
            }
        }
    }

    /// The paths that lose packets, as [`Lab::set_path_losses`] takes them. All paths of a host that is off lose every
    /// packet, because such a host answers nothing, not even with an ICMP error.
    fn losses(&self) -> Vec<(usize, usize, u8, u8)> {
        let is_off = |host: usize| self.state.health(host) == Health::Off;
        let mut losses = Vec::new();
        for (from, to) in self.state.hosts().pairs().filter(|(from, to)| from != to) {
            for link in 0..self.state.cluster().links {
                let percent = if is_off(from) || is_off(to) { 100 } else { self.state.path(from, to, link).loss };
                losses.extend((percent > 0).then_some((from, to, link, percent)));
            }
        }
        losses
    }
}
