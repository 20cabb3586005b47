//! Scripted runs, in which a test injects the faults and asserts the results step by step. All checkers are active, as
//! in a run with random faults.

use evensong_core::config::{TotemConfig, TotemOptions};
use evensong_proto::ids::NodeId;

use crate::check::Wrong;
use crate::options::{ClientLoad, Options, Profile};
use crate::run::{self, Outcome};
use crate::workload::{Program, Spec};
use crate::world::World;

const MILLI: u64 = 1_000_000;

/// How many rounds of a case to run: all in a release build, an eighth in a debug build.
pub fn rounds(all: u32) -> u32 {
    if cfg!(debug_assertions) {
        all.div_ceil(8)
    } else {
        all
    }
}

/// A simulated cluster under the control of a test. Hosts are numbered from 0, and a host's node id is its number plus
/// one unless the options set other ids. Any violation of an invariant panics.
#[derive(Debug)]
pub struct Scenario {
    /// The simulator's state.
    pub world: World,
}

impl Scenario {
    /// Hosts on a good network with a token timeout of a second, all started, under a moderate load
    /// of messages of all sizes.
    pub fn new(hosts: usize) -> Scenario {
        Scenario::with(Scenario::options(hosts))
    }

    /// The options that [`Scenario::new`] uses.
    pub fn options(hosts: usize) -> Options {
        let mut options = Options::quiet(1, Profile::Mixed, hosts);
        options.totem = TotemOptions { token: Some(1000), token_coefficient: Some(0), ..TotemOptions::default() };
        options.link.delay = MILLI / 10;
        options.link.jitter = MILLI / 10;
        options.load = ClientLoad {
            cpg: 2,
            evs: 1,
            groups: 2,
            think: 20 * MILLI,
            burst: 3,
            longest: 60_000,
            long: 20_000,
            safe: 200_000,
            partial: 10_000,
            life: 0,
        };
        options
    }

    /// Starts with these options, but without their random faults.
    pub fn with(options: Options) -> Scenario {
        let mut world = World::new(options, 0);
        world.calm = true;
        let mut scenario = Scenario { world };
        scenario.run(1);
        scenario
    }

    /// Starts with these options, and runs until the client programs that they define have been sending for `ms`.
    pub fn loaded(options: Options, ms: u64) -> Scenario {
        let mut scenario = Scenario::with(options);
        scenario.run((Spec::START - scenario.world.now) / MILLI + ms);
        scenario
    }

    /// A program, by its position in the options.
    pub fn program(&self, index: usize) -> &Program {
        &self.world.workload.programs[index]
    }

    /// Advances the simulation by `ms`.
    pub fn run(&mut self, ms: u64) {
        self.world.run_until(self.world.now + ms * MILLI);
        self.check();
    }

    fn check(&self) {
        if let Some(Wrong { property, text }) = self.world.wrong.as_deref() {
            panic!("at {} ms: {property:?}: {text}", self.world.now / MILLI);
        }
    }

    /// The ring's timeouts and other totem settings.
    pub fn totem(&self) -> TotemConfig {
        self.world.totem
    }

    /// The milliseconds in which a ring is expected to form: the token timeout, the consensus timeout and three
    /// seconds.
    pub fn settle_ms(&self) -> u64 {
        (self.world.totem.token.0 + self.world.totem.consensus.0) / MILLI + 3000
    }

    /// Node ids of the ring that a host is on; empty while it runs no daemon.
    pub fn members(&self, host: usize) -> Vec<u32> {
        let node = self.world.hosts[host].daemon.as_ref().map(|daemon| &daemon.node);
        node.map_or(Vec::new(), |node| node.members().iter().map(|NodeId(id)| *id).collect())
    }

    /// How many rings a host has installed since its daemon started.
    pub fn rings(&self, host: usize) -> u64 {
        let daemon = self.world.hosts[host].daemon.as_ref();
        daemon.map_or(0, |daemon| daemon.node.ring_counters().rings)
    }

    /// Waits until all running nodes are in one ring and have synchronized their services. Returns the milliseconds
    /// taken.
    pub fn wait_for_one_ring(&mut self, within_ms: u64) -> u64 {
        self.wait_for("one ring", within_ms, |scenario| scenario.world.missing_ring())
    }

    /// Waits until `missing` returns `None`, and returns the milliseconds taken. Panics with its text after
    /// `within_ms`.
    pub fn wait_for(&mut self, what: &str, within_ms: u64, missing: impl Fn(&Scenario) -> Option<String>) -> u64 {
        for ms in (0..=within_ms).step_by(5) {
            match missing(self) {
                None => return ms,
                Some(text) => assert!(ms + 5 <= within_ms, "waited {within_ms} ms in vain for {what}: {text}"),
            }
            self.run(5);
        }
        within_ms
    }

    /// Waits until a host is on the ring of these nodes.
    pub fn wait_for_members(&mut self, host: usize, members: &[u32], within_ms: u64) -> u64 {
        self.wait_for(&format!("ring {members:?}"), within_ms, |scenario| {
            let actual = scenario.members(host);
            (actual != members).then(|| format!("host {host} has the members {actual:?}"))
        })
    }

    /// Kills a daemon.
    pub fn kill(&mut self, host: usize) {
        assert!(self.world.crash(host), "host {host} has no daemon to kill");
    }

    /// Stops a daemon cleanly.
    pub fn stop(&mut self, host: usize) {
        assert!(self.world.stop(host), "host {host} has no daemon to stop");
    }

    /// Starts a daemon.
    pub fn start(&mut self, host: usize) {
        assert!(self.world.hosts[host].daemon.is_none(), "cannot start a second daemon on host {host}");
        self.world.start(host);
        self.check();
    }

    /// Pauses a daemon for `ms`.
    pub fn pause(&mut self, host: usize, ms: u64) {
        self.world.pause(host, ms * MILLI);
    }

    /// Cuts both directions between two hosts.
    pub fn cut(&mut self, one: usize, other: usize) {
        self.world.network.set_cut(one, other, true);
        self.world.network.set_cut(other, one, true);
    }

    /// Cuts one direction.
    pub fn cut_one_way(&mut self, from: usize, to: usize) {
        self.world.network.set_cut(from, to, true);
    }

    /// Partitions the network. The hosts that are not listed form one more partition.
    pub fn part(&mut self, parts: &[&[usize]]) {
        let part = |host: usize| parts.iter().position(|part| part.contains(&host));
        self.world.cut_where(|from, to| part(from) != part(to));
    }

    /// Removes all cuts.
    pub fn heal(&mut self) {
        self.world.network.heal();
    }

    /// Ends the test: heals the network, stops the clients, waits for one ring and all deliveries, and makes the final
    /// checks.
    pub fn end(mut self) {
        self.heal();
        let within = run::bound(&self.world);
        let mut outcome = run::settle(&mut self.world, within);
        if outcome == Outcome::Ok {
            outcome = run::finish(&mut self.world);
        }
        assert_eq!(outcome, Outcome::Ok);
    }
}
