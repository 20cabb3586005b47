//! Plays a scenario of `evensong-contract` on real daemons, and records what a client on each node sees.

mod steps;

use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use evensong_contract::{Action, Health, History, Nodes, Packet, Passage, Record, Scenario, View, Wire};

pub use self::steps::{config, Injector};
use crate::lab::{Engine, Lab, Switch};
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
/// `number` varies the timing between the runs of a scenario.
pub fn play(scenario: &Scenario, engine: evensong_contract::Engine, number: u32) -> History {
    play_with(scenario, engine, Variation { number, is_idle: false })
}

/// The same without messages. The history then shows no gaps, but many more clusters can run at once.
pub fn play_idle(scenario: &Scenario, engine: evensong_contract::Engine, number: u32) -> History {
    play_with(scenario, engine, Variation { number, is_idle: true })
}

/// How the runs of one scenario differ.
#[derive(Clone, Copy)]
struct Variation {
    number: u32,
    is_idle: bool,
}

fn play_with(scenario: &Scenario, engine: evensong_contract::Engine, variation: Variation) -> History {
    let engine = match engine {
        evensong_contract::Engine::Evensong => Engine::Evensong,
        evensong_contract::Engine::Corosync => Engine::Corosync,
    };
    let mut reasons = Vec::new();
    for _ in 0..ATTEMPTS {
        let lab = Lab::build(scenario.cluster.hosts(), 1500).unwrap_or_else(|why| panic!("{why}"));
        steps::configure(&lab, &scenario.cluster);
        lab.disable_gso();
        lab.pin_neighbours();
        let start = Arc::new(OnceLock::new());
        let _switch = switch(&lab, scenario, variation.number, start.clone());
        let reason = match Playback::settled(&lab, scenario, engine, variation).map(|playback| playback.play(&start)) {
            Some(Ok(history)) => return history,
            Some(Err(late)) => format!("the host has delayed a step by {late:?}"),
            None => "corosync has crashed before the first step".to_owned(),
        };
        crate::note(&format!("{reason}, so the scenario starts again"));
        reasons.push(reason);
    }
    panic!("no attempt has kept to this scenario ({}):\n{scenario}", reasons.join("; "))
}

/// Whether a lab can carry out all steps. Its nodes share the host's clock, which it cannot stop.
pub fn can_play(scenario: &Scenario) -> bool {
    !scenario.steps().iter().any(|step| matches!(step.action, Action::Suspend(_)))
}

/// Inserts a switch if the scenario delays packets. Its steps apply once `start` is set.
fn switch(lab: &Lab, scenario: &Scenario, number: u32, start: Arc<OnceLock<Instant>>) -> Option<Switch> {
    let (cluster, mut wire) = (scenario.cluster, Wire::new(scenario, number.into()));
    let route = move |packet: Packet, now: Instant| {
        let passage = start.get().map_or(Some(Passage::default()), |start| wire.carry(packet, now - *start))?;
        Some(Passage { wait: passage.wait + cluster.distance(packet.from, packet.to), ..passage })
    };
    let is_needed = cluster.distant.is_some() || scenario.steps().iter().any(|step| step.action.needs_wire());
    is_needed.then(|| lab.insert_switch(route))
}

/// A scenario under way.
struct Playback<'a> {
    lab: &'a Lab,
    scenario: &'a Scenario,
    injector: Injector,
    variation: Variation,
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
    fn settled(lab: &'a Lab, scenario: &'a Scenario, engine: Engine, variation: Variation) -> Option<Playback<'a>> {
        let (cluster, all) = (&scenario.cluster, Vec::from_iter(scenario.cluster.all().iter()));
        let (injector, observers) = (Injector::new(cluster, engine), all.iter().map(|_| Vec::new()).collect());
        let mut it =
            Playback { lab, scenario, injector, variation, observers, starting: cluster.all(), helpers: Vec::new() };
        if let Some(arbiter) = cluster.arbiter() {
            it.serve(arbiter, "install -d -o coroqnetd /run/corosync-qnetd; exec corosync-qnetd -f -s off");
        }
        all.iter().for_each(|node| lab.node(*node).launch(it.injector.engine_of(*node)));
        all.iter().for_each(|node| lab.node(*node).ready());
        it.connect_clients();
        let has_crashed = || engine == Engine::Corosync && all.iter().any(|node| !lab.node(*node).is_running());
        // Daemons that start together can miss each other's joins, which costs corosync a timeout or two.
        lab.wait_longer_until(2 * cluster.corosync_timeout(), "all nodes have one quorate ring", || {
            let mut histories = it.observers.iter_mut().flatten().map(Observer::history);
            has_crashed()
                || histories
                    .all(|history| history.has_members(&all) && history.views.last().is_some_and(|view| view.quorate))
        });
        // A quorum device notices a cut at its next heartbeat, and those are 8 s apart. Successive runs spread their
        // faults over that period, so that its phase cannot favour one engine.
        let phase = cluster.arbiter().map_or(0, |_| u64::from(variation.number) * 3 % 8);
        std::thread::sleep(WARM_UP + Duration::from_secs(phase));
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
            if self.injector.state().health(node) != Health::Running || !self.lab.node(node).is_ready() {
                continue;
            }
            self.starting = self.starting.without(node);
            let mut observer = Observer::start(self.lab.node(node));
            if !self.variation.is_idle {
                observer.send((self.lifetime().as_secs_f64() * PROBES_PER_SECOND) as usize);
            }
            self.observers[node - 1].push(observer);
            if self.scenario.cluster.quorum.device.is_some() {
                self.serve(node, "mkdir -p /run/corosync-qdevice; exec corosync-qdevice -f");
            }
        }
    }

    /// Returns the history, or the delay of a step that came too late.
    fn play(mut self, start: &OnceLock<Instant>) -> Result<History, Duration> {
        let mut logged = Vec::from_iter(self.lab.nodes().iter().map(|node| node.log().len()));
        let (start, start_time) = (*start.get_or_init(Instant::now), observer::now());
        for steps in self.scenario.steps().chunk_by(|one, next| one.at == next.at) {
            self.wait_until(start + steps[0].at);
            self.injector.take(self.lab, steps);
            for step in steps {
                if let Action::Start(node) = step.action {
                    (self.starting, logged[node - 1]) = (self.starting | Nodes::one(node), 0);
                }
            }
            let late = start.elapsed().saturating_sub(steps[0].at);
            if late > TOO_LATE {
                return Err(late);
            }
        }
        self.wait_until(start + self.scenario.end());
        let has_daemon = |node: &usize| self.injector.state().has_daemon(*node);
        let ended =
            self.scenario.cluster.all().iter().filter(has_daemon).find(|node| !self.lab.node(*node).is_running());
        let broken = ended.map(|node| format!("the daemon of node {node} has ended\n{}", self.lab.log_tails()));
        let mut records = Vec::from_iter(
            self.observers.iter_mut().map(|it| record(it.iter_mut().map(Observer::history), start_time)),
        );
        for ((record, node), skipped) in records.iter_mut().zip(self.lab.nodes()).zip(logged) {
            let log = node.log();
            let is_lost = |peer: &usize| log[skipped..].contains(&format!("host: {peer} has no active links"));
            record.lost_links = self.scenario.cluster.all().iter().filter(is_lost).collect();
        }
        Ok(History { records, resolution: RESOLUTION, broken, apart: None })
    }

    /// Reports each time that the host holds up this thread. The daemons may have been held up too, which adds to every
    /// time that the checks measure.
    fn wait_until(&mut self, time: Instant) {
        while let Some(left) = time.checked_duration_since(Instant::now()) {
            let (began, nap) = (Instant::now(), left.min(if self.starting.is_empty() { TOO_LATE } else { POLL }));
            std::thread::sleep(nap);
            let late = began.elapsed().saturating_sub(nap);
            if late > TOO_LATE {
                crate::note(&format!("the host has held up the lab for {late:?}, which may distort this run"));
            }
            self.connect_clients();
        }
    }
}

/// Merges the histories of one node's observers since `start`, which is a time of [`observer::now`].
pub fn record<'a>(histories: impl IntoIterator<Item = &'a observer::History>, start: f64) -> Record {
    let since_start = |time: f64| Duration::from_secs_f64((time - start).max(0.0));
    let timed = |events: &[(f64, usize)]| {
        Vec::from_iter(events.iter().filter(|(time, _)| *time > start).map(|(time, node)| (since_start(*time), *node)))
    };
    let mut record = Record::default();
    for history in histories {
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
