//! The `growth` command, which measures how costs grow with the size of a ring: the virtual time and the datagrams
//! needed to form the ring, to keep it idle, and to remove a member.

use crate::failover::options;
use crate::knet::{over_knet, KnetOptions};
use crate::scenario::Scenario;

const MILLI: u64 = 1_000_000;
/// How long idle traffic is counted. This is longer than knet's ping interval, even in the largest ring measured.
const IDLE_SECONDS: u64 = 60;

/// The ring sizes to compare.
#[derive(Debug, clap::Args)]
pub struct Growth {
    /// Numbers of nodes.
    #[arg(long, value_delimiter = ',', default_value = "16,32,64,128,256", value_parser = clap::value_parser!(u16).range(5..=384))]
    nodes: Vec<u16>,
}

impl Growth {
    /// Prints the costs of each size.
    pub fn run(&self) {
        println!("Encrypted knet, default timeouts, 100 us per hop. Datagrams are per node; idle ones per second.");
        println!("nodes  cold start  datagrams  idle  one absent  crash  to install  to finish  restart  datagrams  silent host");
        for nodes in self.nodes.iter().copied().map(usize::from) {
            let Costs { start, idle, idle_incomplete, crash, before_sync, restart, silence_ms } = Costs::of(nodes);
            println!(
                "{nodes:5} {:8} ms {:10} {idle:5} {idle_incomplete:11} {:3} ms {before_sync:11} {:10} {:5} ms {:10} {silence_ms:9} ms",
                start.ms, start.datagrams, crash.ms, crash.datagrams, restart.ms, restart.datagrams
            );
        }
    }
}

/// The cost of one membership change, measured until all services have synchronized.
#[derive(Clone, Copy, Debug)]
pub struct Change {
    /// Its duration.
    pub ms: u64,
    /// The mean number of datagrams that each node sent.
    pub datagrams: u64,
}

/// The costs of one ring size.
#[derive(Clone, Copy, Debug)]
pub struct Costs {
    /// All daemons start at once.
    pub start: Change,
    /// Datagrams per second of the busiest node of the idle ring.
    pub idle: u64,
    /// Like `idle`, while one node is absent.
    pub idle_incomplete: u64,
    /// A daemon is killed.
    pub crash: Change,
    /// The datagrams per node from that crash until the first node installs the new ring.
    pub before_sync: u64,
    /// The killed daemon starts again.
    pub restart: Change,
    /// The time from the power loss of a host until the others have synchronized in a ring without it.
    pub silence_ms: u64,
}

impl Costs {
    /// Measures a ring of `nodes`.
    pub fn of(nodes: usize) -> Costs {
        let scenario = &mut Scenario::with(over_knet(options(nodes, None), KnetOptions::new(1)));
        let start = change(scenario, |scenario| scenario.wait_for_one_ring(60_000));
        let idle = idle_rate(scenario);
        let mut before_sync = 0;
        let crash = change(scenario, |scenario| {
            scenario.kill(nodes / 2);
            let is_installed = |scenario: &Scenario| (0..nodes).any(|host| scenario.members(host).len() == nodes - 1);
            before_sync = change(scenario, |scenario| {
                let end = scenario.world.now + 60_000 * MILLI;
                while !is_installed(scenario) && scenario.world.now < end {
                    scenario.run(1);
                }
            })
            .datagrams;
            scenario.wait_for_one_ring(60_000)
        });
        let idle_incomplete = idle_rate(scenario);
        let restart = change(scenario, |scenario| {
            scenario.start(nodes / 2);
            scenario.wait_for_one_ring(60_000)
        });
        scenario.run(5000);
        scenario.world.power_off(nodes / 2);
        let silence_ms = scenario.wait_for_one_ring(60_000);
        Costs { start, idle, idle_incomplete, crash, before_sync, restart, silence_ms }
    }
}

fn change<T>(scenario: &mut Scenario, play: impl FnOnce(&mut Scenario) -> T) -> Change {
    let (start, sent) = (scenario.world.now, scenario.world.network.counters.sent);
    play(scenario);
    let world = &scenario.world;
    Change {
        ms: (world.now - start) / MILLI,
        datagrams: (world.network.counters.sent - sent) / world.hosts.len() as u64,
    }
}

fn idle_rate(scenario: &mut Scenario) -> u64 {
    scenario.run(10_000);
    let before = scenario.world.network.sent_by.clone();
    scenario.run(IDLE_SECONDS * 1000);
    let sent = scenario.world.network.sent_by.iter().zip(before).map(|(now, before)| now - before);
    sent.max().unwrap_or(0) / IDLE_SECONDS
}
