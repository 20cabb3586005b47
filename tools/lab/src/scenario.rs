//! Plays a scenario of `evensong-contract` on real daemons, and records what a client on each node sees.

use std::time::{Duration, Instant};

use evensong_contract::{
    Action, Cluster, Health, History, Nodes, Quorum, Record, Scenario, State, Step, Transport, View,
};
use nix::sys::signal::Signal;

use crate::lab::{Config, Engine, Lab};
use crate::observer::{self, Observer, PROBES_PER_SECOND};
use crate::process::Running;

/// How far the timestamps that clients on different nodes record may differ from each other.
const RESOLUTION: Duration = Duration::from_millis(100);
/// How long after its scheduled time a step may finish. A longer delay would change the scenario, so the run starts
/// again.
const TOO_LATE: Duration = Duration::from_millis(400);
/// The most attempts at a scenario. It is tried again if a step is too late or corosync crashes at the start, and the
/// test fails if that happens in every attempt.
const ATTEMPTS: usize = 3;
/// The wait before the first step, because libknet uses a longer ping timeout for a link during its first ten seconds.
const WARM_UP: Duration = Duration::from_secs(10);
/// How often a new daemon is checked for being ready.
const POLL: Duration = Duration::from_millis(5);

/// Plays a scenario with one engine on all nodes. Needs root, and for a quorum device Debian's qdevice and qnetd.
pub fn play(scenario: &Scenario, engine: evensong_contract::Engine) -> History {
    let engine = match engine {
        evensong_contract::Engine::Evensong => Engine::Evensong,
        evensong_contract::Engine::Corosync => Engine::Corosync,
    };
    let mut reasons = Vec::new();
    for _ in 0..ATTEMPTS {
        let lab = Lab::build(scenario.cluster.hosts(), 1500).unwrap_or_else(|why| panic!("{why}"));
        lab.disable_gso();
        lab.pin_neighbours();
        let _cable = scenario.cluster.distant.map(|(node, delay)| lab.delay(node, delay));
        let reason = match Playback::settled(&lab, scenario, engine).map(Playback::play) {
            Some(Ok(history)) => return history,
            Some(Err(late)) => format!("the host has delayed a step by {late:?}"),
            None => "corosync has crashed before the first step".to_owned(),
        };
        crate::note(&format!("{reason}, so the scenario starts again"));
        reasons.push(reason);
    }
    panic!("no attempt has kept to this scenario ({}):\n{scenario}", reasons.join("; "))
}

/// The configuration of a cluster, with the nodes that are `listed`.
fn config(cluster: &Cluster, listed: Nodes) -> Config {
    let mut quorum: String = cluster.quorum.flags().map(|flag| format!("  {flag}: 1\n")).collect();
    if let Some((sync_timeout, arbiter)) = cluster.quorum.device.zip(cluster.arbiter()) {
        let net = format!("    net {{\n      host: node{arbiter}\n      tls: off\n      algorithm: ffsplit\n    }}\n");
        let sync_timeout = sync_timeout.as_millis();
        quorum += &format!("  device {{\n    model: net\n    votes: 1\n    sync_timeout: {sync_timeout}\n{net}  }}\n");
    }
    let mut config = Config::default()
        .members(&Vec::from_iter(listed.iter()))
        .token(cluster.token.as_millis() as u32)
        .section(&format!("quorum {{\n  provider: corosync_votequorum\n{quorum}}}"));
    if cluster.transport == Transport::Knet {
        config = config.transport("knet").crypto("aes256", "sha256");
    }
    if let Some(node) = cluster.quorum.heavy {
        config = config.votes(node, cluster.quorum.votes(node));
    }
    match cluster.failure_timeout {
        Some(timeout) => config.section(&format!("evensong {{\n  failure_timeout_ms: {}\n}}", timeout.as_millis())),
        None => config,
    }
}

/// A scenario under way.
struct Playback<'a> {
    lab: &'a Lab,
    scenario: &'a Scenario,
    engine: Engine,
    state: State,
    /// For each node, one observer for every start of its daemon so far.
    observers: Vec<Vec<Observer>>,
    /// The nodes whose daemon has been started, but whose observer has not.
    starting: Nodes,
    /// The processes of the quorum device: corosync-qnetd and each node's corosync-qdevice.
    helpers: Vec<Running>,
}

impl<'a> Playback<'a> {
    /// Starts all daemons and waits for one quorate ring. Returns `None` if corosync crashes: at a cold start with a
    /// quorum device, corosync can fail an assertion.
    fn settled(lab: &'a Lab, scenario: &'a Scenario, engine: Engine) -> Option<Playback<'a>> {
        let (cluster, all) = (&scenario.cluster, Vec::from_iter(scenario.cluster.all().iter()));
        let (state, observers) = (State::new(cluster), all.iter().map(|_| Vec::new()).collect());
        let mut it = Playback { lab, scenario, engine, state, observers, starting: cluster.all(), helpers: Vec::new() };
        lab.configure(config(cluster, cluster.all()));
        if let Some(arbiter) = cluster.arbiter() {
            it.serve(arbiter, "install -d -o coroqnetd /run/corosync-qnetd; exec corosync-qnetd -f -s off");
        }
        lab.start(&all, engine);
        it.connect_clients();
        let has_crashed = || engine == Engine::Corosync && all.iter().any(|node| !lab.node(*node).is_running());
        // Daemons that start together can miss each other's joins, which costs corosync a timeout or two.
        lab.wait_longer_until(2 * cluster.corosync_timeout(), "all nodes have one quorate ring", || {
            let mut histories = it.observers.iter_mut().flatten().map(Observer::history);
            has_crashed()
                || histories
                    .all(|history| history.has_members(&all) && history.views.last().is_some_and(|view| view.quorate))
        });
        std::thread::sleep(WARM_UP);
        (!has_crashed()).then_some(it)
    }

    /// Starts a shell command line on a host, and keeps its process in `helpers`.
    fn serve(&mut self, host: usize, line: &str) {
        let program = self.lab.node(host).client("sh").args(["-c", line]);
        self.helpers.push(program.timeout(self.lifetime()).spawn());
    }

    fn lifetime(&self) -> Duration {
        self.scenario.end() + Duration::from_secs(600)
    }

    /// Starts the clients of each new daemon that is ready for them.
    fn connect_clients(&mut self) {
        for node in self.starting.iter() {
            if self.state.health(node) != Health::Running || !self.lab.node(node).is_ready() {
                continue;
            }
            self.starting = self.starting.without(node);
            let mut observer = Observer::start(self.lab.node(node));
            observer.send((self.lifetime().as_secs_f64() * PROBES_PER_SECOND) as usize);
            self.observers[node - 1].push(observer);
            if self.scenario.cluster.quorum.device.is_some() {
                self.serve(node, "mkdir -p /run/corosync-qdevice; exec corosync-qdevice -f");
            }
        }
    }

    /// Returns the history, or the delay of a step that came too late.
    fn play(mut self) -> Result<History, Duration> {
        let (start, start_time) = (Instant::now(), observer::now());
        for step in self.scenario.steps() {
            self.wait_until(start + step.at);
            self.take(*step);
            let late = start.elapsed().saturating_sub(step.at);
            if late > TOO_LATE {
                return Err(late);
            }
        }
        self.wait_until(start + self.scenario.end());
        let has_daemon = |node: &usize| !matches!(self.state.health(*node), Health::Down | Health::Off);
        let ended =
            self.scenario.cluster.all().iter().filter(has_daemon).find(|node| !self.lab.node(*node).is_running());
        let broken = ended.map(|node| format!("the daemon of node {node} has ended\n{}", self.lab.log_tails()));
        let records = self.observers.iter_mut().map(|observers| record(observers, start_time)).collect();
        Ok(History { records, resolution: RESOLUTION, broken })
    }

    fn wait_until(&mut self, time: Instant) {
        while let Some(left) = time.checked_duration_since(Instant::now()) {
            std::thread::sleep(if self.starting.is_empty() { left } else { left.min(POLL) });
            self.connect_clients();
        }
    }

    fn take(&mut self, step: Step) {
        let (lab, before) = (self.lab, self.losses());
        self.state.apply(step).expect("a scenario must have only possible steps");
        let losses = self.losses();
        if losses != before {
            lab.set_path_losses(&losses);
        }
        match step.action {
            Action::Loss(..) => {}
            Action::Kill(node) => lab.node(node).signal(Signal::SIGKILL),
            Action::PowerOff(node) => lab.node(node).signal_all(Signal::SIGKILL),
            Action::Stop(node) => lab.node(node).signal(Signal::SIGTERM),
            Action::Start(node) => {
                lab.node(node).launch(self.engine);
                self.starting = self.starting | Nodes::one(node);
            }
            Action::Hang(node) => lab.node(node).pause(),
            Action::Pause(node) => lab.node(node).signal_all(Signal::SIGSTOP),
            Action::Resume(node) => lab.node(node).signal_all(Signal::SIGCONT),
            Action::Remove(node) => {
                let cluster = self.scenario.cluster;
                let cluster = Cluster { quorum: Quorum { two_node: false, ..cluster.quorum }, ..cluster };
                lab.reload(config(&cluster, cluster.all().without(node)));
            }
        }
    }

    /// The paths that lose packets, each as sending host, receiving host and loss in percent. All paths of a host that
    /// is off lose every packet, because such a host answers nothing, not even with an ICMP error.
    fn losses(&self) -> Vec<(usize, usize, u8)> {
        let is_off = |host: usize| self.state.health(host) == Health::Off;
        let loss = |from: usize, to: usize| if is_off(from) || is_off(to) { 100 } else { self.state.loss(from, to) };
        let paths = self.state.hosts().pairs().map(|(from, to)| (from, to, loss(from, to)));
        paths.filter(|(from, to, percent)| from != to && *percent > 0).collect()
    }
}

/// Merges the histories of one node's observers since `start`, which is a time of [`observer::now`].
fn record(observers: &mut [Observer], start: f64) -> Record {
    let since_start = |time: f64| Duration::from_secs_f64((time - start).max(0.0));
    let timed = |events: &[(f64, usize)]| {
        Vec::from_iter(events.iter().filter(|(time, _)| *time > start).map(|(time, node)| (since_start(*time), *node)))
    };
    let mut record = Record::default();
    for history in observers.iter_mut().map(Observer::history) {
        let current = history.views.iter().rposition(|view| view.time <= start).unwrap_or(0);
        record.views.extend(history.views[current..].iter().map(|view| View {
            at: since_start(view.time),
            ring: view.ring,
            members: view.members.iter().copied().collect(),
            quorate: view.quorate,
        }));
        record.deliveries.extend(timed(&history.deliveries));
        record.departures.extend(timed(&history.departures));
    }
    record
}
