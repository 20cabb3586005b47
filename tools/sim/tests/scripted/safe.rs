//! Safe messages, which members acknowledge directly. The checker of safe delivery is active in every run.

use evensong_sim::network::Link;
use evensong_sim::options::{Options, Profile, Reshape};
use evensong_sim::run::{run, Outcome};
use evensong_sim::scenario::{rounds, Scenario};
use evensong_sim::shaper::{Shape, Side};
use evensong_sim::workload::{Spec, FLOOD};

const MILLI: u64 = 1_000_000;
const ALWAYS: u32 = 1_000_000;
const SIZES: [usize; 4] = [3, 8, 16, 32];

/// Nodes with the default timers, whose links have 1 Gbit/s and a one-way delay of 1 ms.
fn network(nodes: usize, programs: Vec<Spec>) -> Options {
    let mut options = Options::with_programs(nodes, programs);
    let shape = Shape { mbit: 1000, queue: 20 << 20, burst: 0 };
    options.shapes = vec![Reshape { at: 0, host: None, side: Side::Uplink, shape }];
    options.totem.token = None;
    options.totem.token_coefficient = None;
    options.link.delay = MILLI;
    options
}

/// A program that begins to send after the largest ring has formed.
fn safe_sender(host: usize, rate: u64, size: u32) -> Spec {
    Spec { safe: true, start: Spec::START + 1000 * MILLI, ..Spec::sender(host, 1, rate, size) }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_lone_sender_gets_its_safe_message_in_one_round_trip_and_the_others_one_hop_later() {
    for nodes in SIZES {
        let alone = Scenario::loaded(network(nodes, vec![safe_sender(1, 5, 100)]), 5000);
        let own = alone.program(0).stats.latency_ms(50);
        assert!((2.0..2.2).contains(&own), "{nodes} nodes: {own} ms");

        let with_reader = Scenario::loaded(network(nodes, vec![safe_sender(1, 5, 100), Spec::reader(0, 1)]), 5000);
        let remote = with_reader.program(0).stats.latency_ms(75);
        assert!((3.0..3.3).contains(&remote), "{nodes} nodes: {remote} ms");
    }
}

/// Each sender must first wait for the token, which takes half a rotation on average.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn safe_messages_of_several_senders_take_less_than_a_rotation_on_large_rings() {
    for nodes in [8, 16, 32] {
        let senders = (1..=3).map(|host| safe_sender(host, 50 + host as u64, 100)).collect();
        let scenario = Scenario::loaded(network(nodes, senders), 3000);
        let median = scenario.program(0).stats.latency_ms(50);
        assert!(median < nodes as f64, "{nodes} nodes: {median} ms");
    }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn agreed_messages_and_rings_with_corosync_or_an_earlier_release_have_no_acknowledgements() {
    let safe = network(4, vec![safe_sender(1, 50, 100)]);
    let agreed = network(4, vec![Spec { safe: false, ..safe_sender(1, 50, 100) }]);
    let with_earlier_release = Options { incapable: Some(3), ..safe.clone() };
    let with_corosync = Options { plain_hosts: 1, ..safe };
    for options in [agreed, with_earlier_release, with_corosync] {
        let scenario = Scenario::loaded(options, 2000);
        assert!(scenario.program(0).stats.received > 4000);
        assert_eq!(scenario.world.network.acknowledgements, 0);
        scenario.end();
    }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_flood_of_safe_messages_is_as_fast_as_by_the_token_alone_and_adds_few_packets() {
    for nodes in SIZES {
        for senders in [1, 3] {
            let flood = |acknowledgement_link| {
                let programs = (0..senders).map(|host| safe_sender(host, FLOOD, 4000)).collect();
                Scenario::loaded(Options { acknowledgement_link, ..network(nodes, programs) }, 1800)
            };
            let with = flood(None);
            let without = flood(Some(Link { loss: ALWAYS, ..Link::default() }));
            let [bytes, by_token] = [&with, &without].map(|scenario| scenario.program(0).stats.received);
            let network = &with.world.network;
            assert!(by_token > 0 && bytes >= by_token / 20 * 19, "{nodes} nodes: {bytes} and {by_token} bytes");
            assert!(network.acknowledgements * 20 < network.counters.sent, "{nodes}: {}", network.acknowledgements);
        }
    }
}

/// One request costs two acknowledgements for each other member.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn acknowledgements_do_not_double_the_packets_if_all_members_of_a_large_ring_send() {
    for nodes in [16, 32] {
        let senders = (0..nodes).map(|host| safe_sender(host, 200, 100)).collect();
        let mut options = network(nodes, senders);
        options.totem.relay = Some(false);
        let scenario = Scenario::loaded(options, 2000);
        let network = &scenario.world.network;
        assert!(network.acknowledgements > 0);
        assert!(2 * network.acknowledgements < network.counters.sent, "{nodes}: {}", network.acknowledgements);
    }
}

/// The ring must not become idle meanwhile, because the message would then wait for the end of a hold.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn the_token_delivers_a_safe_message_whose_acknowledgements_are_lost() {
    for nodes in SIZES {
        for rate in [2, 50, 1000] {
            let mut scenario = Scenario::loaded(network(nodes, vec![safe_sender(1, rate, 100)]), 0);
            scenario.world.network.acknowledgement_link = Some(Link { loss: ALWAYS, ..Link::default() });
            scenario.run(3000);
            let longest = scenario.program(0).stats.latency_ms(100);
            let hold = (scenario.totem().hold.0 / MILLI) as f64;
            assert!(longest < hold, "{nodes} nodes, {rate} messages per second: {longest} ms");
            scenario.end();
        }
    }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn lost_late_and_duplicated_acknowledgements_deliver_no_message_early() {
    for seed in 1..=u64::from(rounds(240)) {
        let profile = [Profile::Partition, Profile::Lossy, Profile::Crash][seed as usize % 3];
        let options = Options::draw(seed, profile, None).with_safe_messages();
        assert_eq!(run(options, 0).outcome, Outcome::Ok, "{profile:?}, seed {seed}");
    }
}
