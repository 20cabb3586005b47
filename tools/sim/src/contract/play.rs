//! Plays one scenario of the membership contract (`docs/internals/CONTRACT.md`) in a simulated cluster, and returns the
//! events that its clients received.

use std::panic::{catch_unwind, AssertUnwindSafe};
use std::time::Duration;

use evensong_contract::{Action, Cluster, Engine, History, Scenario, State, Step, Transport, Wire, PROBE_INTERVAL};
use evensong_core::config::TotemOptions;
use evensong_core::input::Input;
use evensong_core::ring::mutation::Mutation;
use evensong_proto::{votequorum, Guarantee, Request, Service};

use super::{Qnetd, Witness};
use crate::check::membership::Membership;
use crate::check::quorum::OPERATOR;
use crate::failover::{Replays, DRIFT};
use crate::knet::{over_knet, KnetOptions};
use crate::nanos;
use crate::options::{Corosync, Options};
use crate::payload::NUMBERED;
use crate::quorum_options::Rule;
use crate::reached::Reached;
use crate::rng::{mix, Rng};
use crate::run::{self, bound, last_panic, Outcome};
use crate::world::World;

const MILLI: u64 = 1_000_000;
const SECOND: u64 = 1000 * MILLI;
/// How soon a client repeats a message that its daemon has refused.
const RETRY: u64 = 25 * MILLI;
/// The longest time for the first ring to form, beside a few token timeouts.
const FORMATION: u64 = 120 * SECOND;
/// One seed in this many has safe messages. The others keep to agreed ones, which corosync's clients mostly send.
const SAFE_SEEDS: u64 = 4;
/// With such a seed, one message in this many is safe.
const SAFE_MESSAGES: usize = 3;
/// With [`Player::has_replays_and_drift`], one seed in this many has replays, and the next two have drift.
const REPLAY_SEEDS: u64 = 5;

/// How scenarios are played.
#[derive(Clone, Copy, Debug, Default)]
pub struct Player {
    /// The seed. Together with the run number, it determines the timing and which packets are lost.
    pub seed: u64,
    /// A protocol rule to disable, for the self-test.
    pub rule_off: Option<Mutation>,
    /// Whether the representative holds the token after three idle rotations instead of 30. The simulator then has far
    /// fewer events to process.
    pub holds_token_early: bool,
    /// Whether the clients send no messages, as in a run of the frontier.
    pub is_idle: bool,
    /// If this is n, the clients of an idle run still send every n-th message, in turn. These stand in for the health
    /// summaries of real daemons.
    pub trickle: u64,
    /// Whether some seeds replay old status frames, and others have clocks that drift. A scenario can describe neither.
    pub has_replays_and_drift: bool,
    /// How many lines from the end of the trace to print.
    pub trace_lines: usize,
}

/// All results of one run of a scenario.
struct Played {
    history: History,
    sends: Vec<Duration>,
    reached: Reached,
}

impl Player {
    /// Plays a scenario. `number` is the run number, which varies the timing between runs with the same seed.
    pub fn play(self, scenario: &Scenario, engine: Engine, number: u32) -> History {
        self.play_fully(scenario, engine, number).history
    }

    /// The same, and also returns the times at which nodes sent frames.
    pub fn play_with_sends(self, scenario: &Scenario, engine: Engine, number: u32) -> (History, Vec<Duration>) {
        let Played { history, sends, .. } = self.play_fully(scenario, engine, number);
        (history, sends)
    }

    /// Like [`Player::play`], and also returns the hard states that the nodes have entered.
    pub fn play_with_reach(self, scenario: &Scenario, engine: Engine, number: u32) -> (History, Reached) {
        let Played { history, reached, .. } = self.play_fully(scenario, engine, number);
        (history, reached)
    }

    /// Whether some of the clients' messages are safe. None is in a classic or mixed ring, whose gaps are compared with
    /// corosync's: a safe message stops all deliveries while any member lacks it.
    fn sends_safe_messages(self, cluster: &Cluster) -> bool {
        let is_fast = cluster.fast_membership && cluster.corosync.is_none();
        is_fast && !self.is_idle && self.seed % SAFE_SEEDS == SAFE_SEEDS - 1
    }

    fn has_replays(self) -> bool {
        self.has_replays_and_drift && self.seed.is_multiple_of(REPLAY_SEEDS)
    }

    fn has_drift(self) -> bool {
        self.has_replays_and_drift && matches!(self.seed % REPLAY_SEEDS, 1 | 2)
    }

    fn play_fully(self, scenario: &Scenario, engine: Engine, number: u32) -> Played {
        let mut world = self.world(scenario, engine, number);
        let (mut finished, mut apart) = (None, None);
        let played = catch_unwind(AssertUnwindSafe(|| {
            settle(&mut world, engine)?;
            Playback::new(&mut world, scenario, self).play();
            if witness(&mut world).is_storm() {
                return Err(format!("in run {number}, the membership never stops changing"));
            }
            world.trace.lines().for_each(|line| println!("{line}"));
            finished = world.witness.take();
            if engine == Engine::Corosync {
                return Ok(());
            }
            apart = converge(&mut world, scenario);
            if apart.is_none() {
                apart = check_deliveries(&mut world);
            }
            Ok(())
        }));
        let wrong = world.wrong.map(|wrong| format!("{}: {}", wrong.property, wrong.text));
        let broken = wrong.or(played.unwrap_or_else(|_| Err(last_panic())).err());
        if broken.is_some() || apart.is_some() {
            world.trace.lines().for_each(|line| println!("{line}"));
        }
        let (records, sends) = finished.or(world.witness).expect("the world must have a witness").finish();
        let history = History { records, resolution: Duration::ZERO, broken, apart };
        Played { history, sends, reached: world.reached }
    }

    fn world(self, scenario: &Scenario, engine: Engine, number: u32) -> World {
        let cluster = scenario.cluster;
        let mut options = crate::failover::options(cluster.nodes, None);
        options.totem = TotemOptions {
            token: Some(millis(cluster.token)),
            failure_timeout: cluster.failure_timeout.map(millis),
            stall_budget: cluster.budget().map(millis),
            token_coefficient: Some(millis(cluster.token_coefficient)),
            fast_membership: (!cluster.fast_membership).then_some(false),
            seqno_unchanged_const: self.holds_token_early.then_some(3),
            ..options.totem
        };
        (options.seed, options.quorum) = (mix(self.seed) ^ u64::from(number), Rule::Given(cluster.quorum));
        (options.link.jitter, options.late_start) = (options.link.delay / 2, 200 * MILLI);
        if self.has_drift() {
            options.drift = DRIFT;
        }
        let options = match (engine, cluster.transport) {
            (Engine::Corosync, transport) => Options {
                reference: Some(transport),
                reference_links: cluster.links.into(),
                plain_hosts: Corosync::All.hosts(),
                ..options
            },
            (Engine::Evensong, Transport::Knet) => {
                over_knet(Options { rule_off: self.rule_off, ..options }, KnetOptions::new(cluster.links.into()))
            }
            (Engine::Evensong, Transport::Udpu) => Options { rule_off: self.rule_off, ..options },
        };
        let mut world = World::new(options, self.trace_lines);
        // A clock that stands still falls behind, and must not read less than zero.
        world.hosts.iter_mut().for_each(|host| host.clock.offset += nanos(scenario.end()));
        if self.has_replays() {
            world.replays.start_recording();
        }
        world.membership = Membership::default();
        world.witness = Some(Witness::new(cluster.nodes, true));
        world.qnetd = cluster.quorum.device.map(|_| Qnetd::new(cluster.nodes));
        for (from, to) in cluster.all().pairs() {
            world.network.link_mut(from - 1, to - 1).delay += nanos(cluster.distance(from, to));
        }
        if let Some((node, timeout)) = cluster.own_timeout {
            world.hosts[node - 1].failure_timeout = Some(millis(timeout));
        }
        if let Some(node) = cluster.corosync {
            (world.hosts[node - 1].plain, world.checker.plain) = (true, true);
        }
        world
    }
}

fn millis(time: Duration) -> u32 {
    time.as_millis() as u32
}

fn witness(world: &mut World) -> &mut Witness {
    world.witness.as_mut().expect("the world must have a witness")
}

/// Waits for the ring of all nodes, and then for a random time, so that faults hit its timers at a random phase.
fn settle(world: &mut World, engine: Engine) -> Result<(), String> {
    while !witness(world).is_settled() {
        if world.now > FORMATION + 4 * world.totem.token.0 || world.wrong.is_some() {
            return Err("the nodes formed no complete quorate ring before the scenario's first step".to_owned());
        }
        world.run_until(world.now + 100 * MILLI);
    }
    // libknet uses a longer timeout during a link's first ten seconds, so a corosync run waits until they are over.
    let rest = if engine == Engine::Corosync { 10 * SECOND } else { SECOND };
    // The random wait covers one period of the quorum device's heartbeat, which is 8 s.
    let phase = if world.qnetd.is_some() { 8 * SECOND } else { SECOND };
    world.run_until(world.now + rest + Rng::new(world.options.seed, 41).below(phase));
    Ok(())
}

/// Ends all faults after a scenario, and describes the rings if the running nodes do not form one in time.
fn converge(world: &mut World, scenario: &Scenario) -> Option<String> {
    let repaired = Scenario::new(scenario.cluster, Vec::new(), Duration::ZERO);
    world.network.follow(Wire::new(&repaired, 0), world.now);
    world.qnetd.iter_mut().for_each(Qnetd::repair);
    // A pause that lasts until the end of the scenario ends one interval later.
    world.run_until(world.now + nanos(PROBE_INTERVAL));
    let (start, limit) = (world.now, bound(world).0);
    while world.wrong.is_none() {
        let rings = world.missing_ring()?;
        if world.now > start + limit {
            return Some(format!("{} ms after the end of all faults: {rings}", limit / MILLI));
        }
        world.run_until(world.now + 50 * MILLI);
    }
    None
}

/// Waits until the ring has delivered all messages, and then makes the checks that need the whole history: safe
/// delivery, and the order in the partitions of a ring. Describes what is missing if the deliveries do not end in time.
fn check_deliveries(world: &mut World) -> Option<String> {
    match run::settle(world, bound(world)) {
        Outcome::Ok => world.wrong = world.checker.at_end().err(),
        Outcome::Stuck(text) => return Some(format!("after the end of all faults: {text}")),
        // The world has recorded the violation.
        Outcome::Wrong(_) | Outcome::Crash(_) => {}
    }
    None
}

/// A scenario that is being played. It advances the simulated time.
struct Playback<'a> {
    world: &'a mut World,
    scenario: &'a Scenario,
    state: State,
    start: u64,
    next_probe: u64,
    player: Player,
    /// By host: whether its client has a message to send.
    is_due: Vec<bool>,
}

impl<'a> Playback<'a> {
    fn new(world: &'a mut World, scenario: &'a Scenario, player: Player) -> Playback<'a> {
        let (start, is_due) = (world.now, vec![false; world.hosts.len()]);
        let next_probe = start + 1 + Rng::new(world.options.seed, 42).below(nanos(PROBE_INTERVAL));
        Playback { world, scenario, state: State::new(&scenario.cluster), start, next_probe, player, is_due }
    }

    fn play(mut self) {
        // The clients start to send before the first fault. Otherwise the ring would be idle, and the timeouts that
        // detect the fault would start while the representative holds the token.
        self.run_until(PROBE_INTERVAL);
        self.start = self.world.now;
        witness(self.world).begin(self.start);
        self.world.network.follow(Wire::new(self.scenario, self.world.options.seed), self.start);
        for (index, step) in self.scenario.steps().iter().enumerate() {
            self.run_until(step.at);
            self.take(*step, &self.scenario.steps()[index + 1..]);
        }
        self.run_until(self.scenario.end());
    }

    fn run_until(&mut self, time: Duration) {
        let end = self.start + nanos(time);
        while self.world.now < end && self.world.wrong.is_none() && !witness(self.world).is_storm() {
            // Retries are `RETRY` apart, counted back from the next probe.
            let next_retry = self.next_probe - (self.next_probe - self.world.now - 1) / RETRY * RETRY;
            let next = if self.is_due.contains(&true) { next_retry } else { self.next_probe };
            self.world.run_until(next.min(end));
            if self.world.now == self.next_probe {
                if self.player.has_replays() {
                    Replays::replay(self.world, nanos(PROBE_INTERVAL));
                }
                self.next_probe += nanos(PROBE_INTERVAL);
                let (Player { is_idle, trickle, .. }, probe) = (self.player, self.next_probe / nanos(PROBE_INTERVAL));
                for (host, is_due) in (0..).zip(&mut self.is_due) {
                    *is_due = !is_idle || (probe + 5 * host).checked_rem(trickle) == Some(0);
                }
            }
            if self.world.now == next {
                for host in 0..self.is_due.len() {
                    self.is_due[host] = self.is_due[host] && self.send_or_must_retry(host);
                }
            }
        }
    }

    /// Sends a host's pending message. Returns true if the send queue is full, so that the client must retry. If the
    /// daemon is down or paused, the message is dropped.
    fn send_or_must_retry(&mut self, at: usize) -> bool {
        let world = &mut *self.world;
        let host = &world.hosts[at];
        let Some(daemon) = host.daemon.as_ref().filter(|_| host.busy_until <= world.now) else { return false };
        if !daemon.node.has_room() {
            return true;
        }
        let client = world.checker.views[at].observer as usize;
        let may_be_safe = self.player.sends_safe_messages(&self.scenario.cluster);
        let is_safe = may_be_safe && world.checker.messages.len().is_multiple_of(SAFE_MESSAGES);
        let guarantee = if is_safe { Guarantee::Safe } else { Guarantee::Agreed };
        let request = |payload| Request::EvsMcastJoined { guarantee, payload };
        world.put(client, NUMBERED as u32, world.clients[client].groups, is_safe, request);
        false
    }

    fn take(&mut self, step: Step, later: &[Step]) {
        let world = &mut *self.world;
        self.state.apply(step).expect("a scenario must have only possible steps");
        world.note(&step.action.to_string());
        world.qnetd.iter_mut().for_each(|qnetd| qnetd.follow(&self.state));
        let resumes = later.iter().find(|later| Some(later.action) == step.action.repair());
        let lasts = nanos(resumes.map_or(self.scenario.end() + PROBE_INTERVAL, |later| later.at) - step.at);
        match step.action {
            // The network follows the scenario by itself.
            Action::Loss(..) | Action::Delay(..) | Action::Duplicate(..) | Action::Queue(..) | Action::Limit(..) => {}
            Action::Kill(node) => _ = world.crash(node - 1),
            Action::PowerOff(node) => {
                world.power_off(node - 1);
                world.hosts[node - 1].saved_promises = None;
            }
            Action::Stop(node) => _ = world.stop(node - 1),
            Action::Start(node) => world.start(node - 1),
            Action::Hang(node) => world.pause(node - 1, lasts),
            Action::Pause(node) => world.freeze(node - 1, lasts),
            Action::Resume(_) => {}
            Action::Suspend(node) => {
                world.freeze(node - 1, lasts);
                world.hosts[node - 1].clock.offset -= lasts;
            }
            Action::Reload(_) => reload(world, self.state.cluster()),
            Action::Override { node, votes } => {
                let request = Request::Control(Box::new(votequorum::Request::SetExpected { votes }.into()));
                world.feed(node - 1, Input::Connect { client: OPERATOR, service: Service::Votequorum, pid: 3 });
                world.request(node - 1, OPERATOR, request);
                world.feed(node - 1, Input::Disconnect { client: OPERATOR });
            }
        }
    }
}

fn reload(world: &mut World, cluster: &Cluster) {
    (world.options.quorum, world.options.totem.token) = (Rule::Given(cluster.quorum), Some(millis(cluster.token)));
    world.listed = cluster.all().iter().map(|node| cluster.listed().contains(node)).collect();
    for host in 0..cluster.nodes {
        world.hosts[host].is_file_edited = true;
        world.reread(host);
    }
}
