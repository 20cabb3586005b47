//! The token gate, which the hosts' stacks run against the queues of their uplinks.

use evensong_sim::knet::{over_knet, KnetOptions};
use evensong_sim::measure::Totals;
use evensong_sim::options::{Options, Reshape};
use evensong_sim::scenario::Scenario;
use evensong_sim::shaper::{Discipline, Shape, Side};
use evensong_sim::workload::{Spec, FLOOD};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Transport {
    Udp,
    Udpu,
    Knet,
}

impl Transport {
    pub const ALL: [Transport; 3] = [Transport::Udp, Transport::Udpu, Transport::Knet];

    /// The options for a ring on this transport, with corosync's default token timeout.
    pub fn options(self, nodes: usize, programs: Vec<Spec>) -> Options {
        let mut options = Options::with_programs(nodes, programs);
        options.totem.token = Some(3000);
        // A relayed frame is in the token's flow, and so cannot be overtaken.
        options.totem.relay = Some(false);
        match self {
            Transport::Udp => Options { multicast: true, ..options },
            Transport::Udpu => options,
            Transport::Knet => over_knet(options, KnetOptions::new(1)),
        }
    }
}

/// Links with a queue that is deep enough to drop nothing.
fn links(side: Side, mbit: u64) -> Reshape {
    Reshape { at: 0, host: None, side, shape: Shape { mbit, queue: 20_000 << 10, burst: 0 } }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Gate {
    Present,
    Absent,
}

/// Host 0 of three sends 1 MB through an uplink of 30 Mbit/s. Returns the number of retransmitted frames.
fn retransmissions(transport: Transport, discipline: Discipline, gate: Gate) -> u64 {
    let programs = vec![Spec { count: 50, ..Spec::sender(0, 1, FLOOD, 20_000) }, Spec::reader(2, 1)];
    let options = Options { shapes: vec![links(Side::Uplink, 30)], ..transport.options(3, programs) };
    let mut scenario = Scenario::with(options);
    scenario.world.hosts[0].uplink.discipline = discipline;
    if gate == Gate::Present {
        scenario.world.model_stacks();
    }
    scenario.run(2000);
    let totals = Totals::of(&scenario.world);
    assert_eq!(totals.dropped, 0, "{transport:?}: no frame may really be lost");
    if gate == Gate::Present {
        assert_eq!(scenario.program(1).stats.received, 1_000_000, "{transport:?}");
        scenario.end();
    }
    totals.retransmits
}

/// With udpu and knet, the token shares its flow with the successor's copy of the frames. It overtakes the other copies
/// by much only if that flow is served first. The burst has about 700 frames, and `evensong status` reports a
/// retransmission rate of 2 %.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn the_token_does_not_circle_while_frames_wait_in_the_host() {
    for (transport, discipline) in [
        (Transport::Udp, Discipline::Fair),
        (Transport::Udpu, Discipline::Priority { host: 1 }),
        (Transport::Knet, Discipline::Priority { host: 1 }),
    ] {
        let gated = retransmissions(transport, discipline, Gate::Present);
        let ungated = retransmissions(transport, discipline, Gate::Absent);
        assert!(gated < 14, "{transport:?}: {gated} retransmissions");
        assert!(ungated > 100, "{transport:?}: only {ungated} retransmissions without the gate");
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Failure {
    /// The kernel still answers for its address, so packets for it leave their senders.
    DaemonCrashes,
    HostLosesPower,
}

/// The last of four nodes fails. Returns the bytes that the ring of the other three delivers in its first 3 s. Host 0
/// floods that ring, and 1 % of the data frames are lost, so that the gate often has reason to query the sockets.
fn delivered_after(failure: Failure, transport: Transport) -> u64 {
    let programs = vec![Spec::sender(0, 1, FLOOD, 20_000), Spec::reader(2, 1)];
    // The switch limits the rate. Nothing waits in an uplink, so every wait of the token is needless.
    let mut options = Options { shapes: vec![links(Side::Port, 100)], steady: false, ..transport.options(4, programs) };
    options.link.long_loss = 10_000;
    let mut scenario = Scenario::with(options);
    scenario.world.model_stacks();
    scenario.run(1200);
    match failure {
        Failure::DaemonCrashes => scenario.kill(3),
        Failure::HostLosesPower => assert!(scenario.world.power_off(3)),
    }
    scenario.wait_for_members(0, &[1, 2, 3], scenario.settle_ms());

    let before = scenario.program(1).stats.received;
    scenario.run(3000);
    let delivered = scenario.program(1).stats.received - before;
    let held = scenario.world.hosts[0].stack().expect("the stacks are modelled").neighbours.held;
    assert_eq!(held > 0, failure == Failure::HostLosesPower, "{transport:?}: {held} packets waited for an address");
    scenario.end();
    delivered
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_host_that_is_off_does_not_slow_a_lossy_ring() {
    for transport in Transport::ALL {
        let expected = delivered_after(Failure::DaemonCrashes, transport);
        let delivered = delivered_after(Failure::HostLosesPower, transport);
        assert!(expected > 10_000_000, "{transport:?}: only {expected} bytes although no host is off");
        assert!(delivered * 100 > expected * 95, "{transport:?}: {delivered} bytes instead of {expected}");
    }
}
