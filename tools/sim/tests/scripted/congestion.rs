//! Load on slow links. The flow-control checker also requires that all senders make progress and, unless a test clears
//! `steady`, that the membership does not change. A *visit* is the frames that a node sends while it has the token.

use evensong_sim::knet::{over_knet, KnetOptions};
use evensong_sim::measure::Totals;
use evensong_sim::options::{Corosync, Options, Reshape};
use evensong_sim::scenario::Scenario;
use evensong_sim::shaper::{Shape, Side};
use evensong_sim::workload::{Spec, FLOOD};

/// The size in KiB of a deep queue, which delays frames instead of dropping them.
const DEEP_KB: u64 = 20_000;

fn all_links(side: Side, mbit: u64, queue_kb: u64) -> Reshape {
    Reshape { at: 0, host: None, side, shape: Shape { mbit, queue: queue_kb << 10, burst: 32 << 10 } }
}

fn shaped(nodes: usize, programs: Vec<Spec>, links: Reshape) -> Options {
    Options { shapes: vec![links], ..Options::with_programs(nodes, programs) }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_burst_on_slow_links_keeps_the_ring() {
    for (nodes, mbit, token, plain_hosts) in [(5, 10, 3000, 0), (5, 10, 1000, 0), (5, 100, 1000, 0), (3, 10, 1000, 1)] {
        let programs = (0..nodes).map(|host| Spec { count: 1, ..Spec::sender(host, 1, 1, 1_000_000) }).collect();
        let mut options = Options { plain_hosts, ..shaped(nodes, programs, all_links(Side::Uplink, mbit, DEEP_KB)) };
        options.totem.token = Some(token);
        let scenario = Scenario::loaded(options, 250_000 / mbit);
        assert_eq!(Totals::of(&scenario.world).token_losses, 0);
        (0..nodes).for_each(|host| assert_eq!(scenario.program(host).stats.received, nodes as u64 * 1_000_000));
        scenario.end();
    }
}

/// With corosync in the ring, frames may have 64 KiB. Sending 17 of them (corosync's `max_messages`) to both peers in
/// one token visit would take 1.8 s at 10 Mbit/s, longer than the token timeout of 1 s.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_burst_of_large_knet_frames_on_slow_links_keeps_the_ring() {
    let programs = vec![Spec { count: 30, ..Spec::sender(1, 1, FLOOD, 100_000) }, Spec::reader(0, 1)];
    let options = Options { plain_hosts: 1, ..shaped(3, programs, all_links(Side::Uplink, 10, DEEP_KB)) };
    assert_eq!(options.corosync_hosts(), [0]);
    let scenario = Scenario::loaded(over_knet(options, KnetOptions::new(1)), 7000);
    assert_eq!((Totals::of(&scenario.world).token_losses, scenario.program(1).stats.received), (0, 3_000_000));
    scenario.end();
}

/// A knet ring in which host 0 emulates corosync and runs a reader. Host 1 floods that reader's group with messages of
/// `size` bytes, and host 2 sends 20 small messages per second to another group.
fn beside_corosync(size: u32, links: Reshape) -> Options {
    let programs = vec![Spec::sender(1, 1, FLOOD, size), Spec::reader(0, 1), Spec::sender(2, 2, 20, 100)];
    over_knet(Options { plain_hosts: 1, ..shaped(3, programs, links) }, KnetOptions::new(1))
}

/// Each run lasts as long as the link needs for 5 MB, and must deliver more than half of that.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn knet_frames_beside_corosync_shrink_on_slow_and_lossy_paths() {
    for (size, mbit, queue_kb, loss) in [(1000, 10, 256, 0), (500_000, 10, 64, 0), (60_000, 100, DEEP_KB, 10_000)] {
        let mut options = beside_corosync(size, all_links(Side::Port, mbit, queue_kb));
        options.link.loss = loss;
        let scenario = Scenario::loaded(options, 40_000 / mbit);
        let (bytes, latency) = (scenario.program(1).stats.received, scenario.program(2).stats.latency_ms(99));
        assert!(bytes > 2_500_000 && latency < 250.0, "size {size}: {bytes} of 5 MB, {latency} ms");
        scenario.end();
    }
}

/// The socket buffers hold only one frame of 64 KiB, and the switch queue holds none.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn small_socket_buffers_beside_corosync_do_not_enlarge_frames() {
    let mut links = all_links(Side::Port, 100, 64);
    links.shape.burst = 0;
    let scenario = Scenario::loaded(Options { socket_buffer: 128 << 10, ..beside_corosync(1000, links) }, 200);
    let (totals, bytes) = (Totals::of(&scenario.world), scenario.program(1).stats.received);
    assert!(totals.dropped * 100 < totals.frames && bytes > 1_250_000, "{bytes} bytes, {totals:?}");
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_mixed_knet_ring_keeps_corosyncs_rate_without_its_drops() {
    for queue_kb in [128, DEEP_KB] {
        let options = beside_corosync(60_000, all_links(Side::Port, 100, queue_kb));
        let [mixed, corosync] = [Corosync::One, Corosync::All]
            .map(|nodes| Scenario::loaded(Options { plain_hosts: nodes.hosts(), ..options.clone() }, 1000));
        let totals = Totals::of(&mixed.world);
        assert!(totals.dropped * 10 < totals.frames, "{totals:?}");
        let [bytes, baseline] = [&mixed, &corosync].map(|scenario| scenario.program(1).stats.received);
        assert!(bytes * 100 > baseline * 95, "{queue_kb} KiB: {bytes} bytes, {baseline} with only corosync");
    }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_shallow_switch_queue_is_not_overrun() {
    for (mbit, queue_kb, size) in [(100, 128, 60_000), (10, 64, 1000), (1000, 256, 20_000)] {
        let programs = vec![Spec::sender(0, 1, FLOOD, size), Spec::reader(2, 1), Spec::sender(2, 2, 20, 100)];
        let mut options = shaped(3, programs, all_links(Side::Port, mbit, queue_kb));
        let adaptive = Scenario::loaded(options.clone(), 150_000 / mbit);
        (options.totem.window_size, options.totem.max_messages) = (Some(50), Some(17));
        let fixed = Scenario::loaded(options, 150_000 / mbit);
        let totals = Totals::of(&adaptive.world);
        assert!(totals.dropped * 10 < totals.frames, "{mbit} Mbit/s: {totals:?}");
        let [bytes, corosync] = [&adaptive, &fixed].map(|scenario| scenario.program(1).stats.received);
        assert!(bytes * 100 > corosync * 95, "{mbit} Mbit/s: {bytes} bytes, {corosync} with corosync's window");
        let latency = adaptive.program(2).stats.latency_ms(99);
        assert!(latency < 100.0, "{mbit} Mbit/s: the light sender waited {latency} ms");
        adaptive.end();
    }
}

/// The first `senders` of three nodes flood, at first over links of 10 Gbit/s. After 50 ms, the capacity changes to
/// that of `links`.
fn slowing_down(senders: usize, links: Reshape) -> Options {
    let programs = (0..senders).map(|host| Spec::sender(host, 1, FLOOD, 10_000)).collect();
    let mut options = shaped(3, programs, all_links(links.side, 10_000, DEEP_KB));
    options.shapes.push(Reshape { at: Spec::START + 50_000_000, ..links });
    options
}

/// Sets a failure timeout that is longer than the queueing delay. Lease renewals wait in the same queues as the data,
/// and a node that receives only old frames cannot tell whether the others have removed it.
fn outlasting_the_queues(mut options: Options) -> Options {
    options.totem.failure_timeout = Some(120_000);
    options
}

/// Postpones the change of `slowing_down` until the longest queue on that side has this `percent` of its peak. What a
/// slower link does depends on the part of a visit that is still queued, and any part may be at a fixed time.
fn with_queued(percent: u64, mut options: Options) -> Options {
    let change = options.shapes.pop().expect("a change");
    let mut world = Scenario::loaded(options.clone(), 50).world;
    let mut queued = |at: u64| {
        world.run_until(at);
        let shapers =
            world.hosts.iter().map(|host| if change.side == Side::Uplink { &host.uplink } else { &host.port });
        (at, shapers.map(|shaper| shaper.queued_bytes()).max().expect("a host"))
    };
    let samples = Vec::from_iter((1..1000).map(|step| queued(change.at + step * 10_000)));
    let (peak_at, peak) = *samples[..500].iter().max_by_key(|(_, bytes)| *bytes).expect("samples");
    let (at, _) =
        *samples.iter().find(|(at, bytes)| *at >= peak_at && 100 * bytes <= percent * peak).expect("the queue drains");
    options.shapes.push(Reshape { at, ..change });
    options
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn default_timeouts_survive_a_sudden_drop_to_ten_megabits() {
    for side in [Side::Uplink, Side::Port] {
        let mut options = slowing_down(3, all_links(side, 10, DEEP_KB));
        (options.totem.token, options.totem.token_coefficient) = (None, None);
        let scenario = Scenario::loaded(options, 15_000);
        assert_eq!(Totals::of(&scenario.world).token_losses, 0, "{side:?}");
    }
}

/// The sender's status frames are queued behind its data, so the other members renew its lease from its data frames.
/// That keeps it in the ring despite the short failure timeout, but only until the stall limit, which is 2.2 times the
/// token timeout. Each run lasts 0.5 s longer than that limit, so the sender stays only if its queue has drained by
/// then.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_short_failure_timeout_survives_a_sender_whose_link_slows_down_until_the_stall_limit() {
    for (mbit, knet, token, stays) in
        [(4, false, 3000, true), (1, false, 3000, true), (2, true, 3000, true), (1, false, 1000, false)]
    {
        let mut options = slowing_down(1, Reshape { host: Some(0), ..all_links(Side::Uplink, mbit, DEEP_KB) });
        (options.totem.token, options.totem.token_coefficient) = (Some(token), Some(0));
        (options.totem.failure_timeout, options.steady) = (Some(1000), stays);
        let options = if knet { over_knet(options, KnetOptions::new(1)) } else { options };
        let scenario = Scenario::loaded(with_queued(67, options), u64::from(token) * 22 / 10 + 500);
        assert_eq!(scenario.world.checker.most_removals() == 0, stays, "{mbit} Mbit/s");
        assert_eq!(scenario.members(1).len(), if stays { 3 } else { 2 }, "{mbit} Mbit/s");
    }
}

/// The visits of three senders are too small to fill a port's queue for that long.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_queue_that_outlasts_the_lease_breaks_the_ring_safely() {
    for (side, senders) in [(Side::Uplink, 3), (Side::Port, 2)] {
        let options = Options { steady: false, ..slowing_down(senders, all_links(side, 1, DEEP_KB)) };
        let mut scenario = Scenario::loaded(with_queued(100, options), 30_000);
        assert!(scenario.world.checker.most_removals() > 0, "{side:?}");
        scenario.world.quiet = true;
        scenario.wait_for_one_ring(120_000);
    }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_link_that_suddenly_slows_down_keeps_the_ring() {
    for side in [Side::Uplink, Side::Port] {
        for (senders, mbit, host) in [(3, 10, None), (3, 1, None), (1, 2, None), (2, 1, Some(0)), (3, 1, Some(2))] {
            let options = slowing_down(senders, Reshape { host, ..all_links(side, mbit, DEEP_KB) });
            let options = outlasting_the_queues(options);
            let scenario = Scenario::loaded(options, 40_000 / mbit);
            assert_eq!(Totals::of(&scenario.world).token_losses, 0, "{side:?}, {mbit} Mbit/s, host {host:?}");
            scenario.end();
        }
    }
}

/// Pings wait behind the data, so the knet links time out. The ring must survive that too.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_knet_link_that_suddenly_slows_down_keeps_the_ring() {
    for side in [Side::Uplink, Side::Port] {
        for (senders, mbit, host, links) in
            [(3, 10, None, 2), (3, 1, None, 1), (1, 2, None, 1), (2, 1, Some(0), 2), (3, 1, Some(2), 1)]
        {
            let options = slowing_down(senders, Reshape { host, ..all_links(side, mbit, DEEP_KB) });
            let options = outlasting_the_queues(options);
            let scenario = Scenario::loaded(over_knet(options, KnetOptions::new(links)), 40_000 / mbit);
            assert_eq!(Totals::of(&scenario.world).token_losses, 0, "{side:?}, {mbit} Mbit/s, host {host:?}");
            scenario.end();
        }
    }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_node_that_is_cut_off_while_a_visit_drains_notices_within_the_failure_timeout() {
    let mut options = Options { steady: false, ..slowing_down(1, all_links(Side::Uplink, 1, DEEP_KB)) };
    (options.totem.token, options.totem.failure_timeout) = (Some(1000), Some(4000));
    let mut scenario = Scenario::loaded(with_queued(67, options), 2500);
    assert_eq!(Totals::of(&scenario.world).token_losses, 0);
    scenario.part(&[&[0], &[1, 2]]);
    scenario.run(1600);
    assert_eq!(scenario.members(0), [1]);
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_small_receive_buffer_is_not_overrun() {
    let mut options = Options::with_programs(3, vec![Spec::sender(2, 1, FLOOD, 1000), Spec::reader(0, 1)]);
    (options.slow_hosts, options.slow, options.socket_buffer) = (2, 5000, 128 << 10);
    let scenario = Scenario::loaded(options, 200);
    let totals = Totals::of(&scenario.world);
    assert!(totals.frames > 20_000 && totals.dropped == 0, "{totals:?}");
    scenario.end();
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_busy_sender_does_not_starve_a_light_sender_on_its_node() {
    for (max_messages, plain_hosts, evs) in [(Some(20), 0, false), (None, 1, false), (None, 0, true)] {
        let pair = |host| [Spec::sender(host, 1, 1000, 20_000), Spec { evs, ..Spec::sender(host, 2, 20, 100) }];
        let mut options = shaped(2, (0..2).flat_map(pair).collect(), all_links(Side::Uplink, 100, DEEP_KB));
        (options.totem.max_messages, options.plain_hosts) = (max_messages, plain_hosts);
        let scenario = Scenario::loaded(options, 1990);
        for light in [1, 3].map(|index| &scenario.program(index).stats) {
            assert_eq!(light.sent, 40);
            assert!(light.latency_ms(100) < 50.0, "{} ms", light.latency_ms(100));
        }
        scenario.end();
    }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn flooding_clients_and_nodes_share_the_link() {
    for hosts in [[0, 0, 0], [0, 1, 2]] {
        let sizes = [100_000, 20_000, 3000];
        let programs = (0..3).map(|at| Spec::sender(hosts[at], at + 1, FLOOD, sizes[at])).collect();
        let scenario = Scenario::loaded(shaped(3, programs, all_links(Side::Port, 100, DEEP_KB)), 1000);
        let bytes = [0, 1, 2].map(|index| scenario.program(index).stats.received);
        assert!(bytes.iter().all(|share| share * 4 > bytes.iter().sum()), "hosts {hosts:?}: {bytes:?}");
        scenario.end();
    }
}

const MILLI: u64 = 1_000_000;

/// The second of three nodes sends `count` messages of 1 MB, `rate` per second, beginning at 3 s. The links have 1
/// Gbit/s and a one-way delay of `delay_ms`.
fn bursts(rate: u64, count: u64, delay_ms: u64) -> Options {
    let sender = Spec { count, start: 3 * Spec::START, ..Spec::sender(1, 1, rate, 1_000_000) };
    let mut options = shaped(3, vec![sender, Spec::reader(2, 1)], all_links(Side::Uplink, 1000, DEEP_KB));
    options.totem.token = Some(3650);
    options.link.delay = options.link.delay.max(delay_ms * MILLI);
    options
}

/// The mean latency of the sender's messages after the first, in milliseconds. Each message has two latencies, because
/// the sender and the reader both receive it.
fn repeated_burst_ms(scenario: &Scenario) -> u64 {
    let sender = scenario.program(0);
    assert_eq!(sender.stats.latencies.len() as u64, 2 * sender.spec.count, "every message must arrive");
    sender.stats.latencies[2..].iter().sum::<u64>() / (2 * sender.spec.count - 2) / MILLI
}

/// A burst may take at most 1.5 times as long as with corosync's window. In the case with a `seqno_unchanged_const` of
/// 5, the representative holds the token between the bursts. The first burst of a ring is not counted: it takes several
/// times as long, because the window has yet to grow.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn repeated_bursts_on_a_long_path_keep_up_with_corosync() {
    for (unchanged, token) in [(30, 3650), (5, 3650), (30, 1650), (30, 1000)] {
        let mut udpu = bursts(1, 5, 20);
        (udpu.totem.seqno_unchanged_const, udpu.totem.token) = (Some(unchanged), Some(token));
        let knet = |nodes: usize| over_knet(Options { plain_hosts: nodes, ..udpu.clone() }, KnetOptions::new(1));
        let [corosync, times @ ..] = [knet(Corosync::All.hosts()), knet(1), knet(0), udpu.clone()]
            .map(|options| repeated_burst_ms(&Scenario::loaded(options, 7000)));
        // The baseline is corosync over knet. A short token timeout limits the size of a visit, and the udpu run then
        // need not match that baseline, because corosync itself needs 2 s per burst over udpu.
        let compared = &times[..if token < 3000 { 2 } else { 3 }];
        assert!(compared.iter().all(|ms| 2 * ms <= 3 * corosync), "{token}: {times:?} ms, corosync {corosync} ms");
    }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn an_idle_ring_notices_a_longer_path() {
    let mut options = bursts(1, 3, 0);
    options.programs[0].start = 6 * Spec::START;
    let mut scenario = Scenario::loaded(options, 1000);
    scenario.world.network.for_all(|link| link.delay = 20 * MILLI);
    scenario.run(7000);
    let (first, later) = (scenario.program(0).stats.latencies[0] / MILLI, repeated_burst_ms(&scenario));
    assert!(first < 500 && later < 150, "{first} ms, then {later} ms");
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_loaded_ring_notices_a_longer_path() {
    for (senders, plain_hosts) in [(1, 0), (3, 0), (1, 1)] {
        let programs = (0..senders).map(|nth| Spec::sender(2 - nth, 1, FLOOD, 200_000)).collect();
        let mut options = Options { plain_hosts, ..shaped(3, programs, all_links(Side::Uplink, 100, DEEP_KB)) };
        options.totem.token = Some(3650);
        let mut scenario = Scenario::loaded(over_knet(options, KnetOptions::new(1)), 100);
        scenario.world.network.for_all(|link| link.delay = 20 * MILLI);
        scenario.run(3000);
        let before = scenario.program(0).stats.received;
        scenario.run(1000);
        // An uplink of 100 Mbit/s carries about 6 MB/s to each of the two peers. Half of that rate must arrive.
        let bytes = scenario.program(0).stats.received - before;
        assert!(bytes > 3_000_000, "{senders} senders, {plain_hosts} corosync nodes: {bytes} bytes per second");
    }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_remembered_window_keeps_the_ring_on_a_link_that_has_slowed_down() {
    for mbit in [10, 1] {
        let mut options = bursts(1, 3, 20);
        options.shapes.push(Reshape { at: 4800 * MILLI, ..all_links(Side::Uplink, mbit, DEEP_KB) });
        let options = outlasting_the_queues(options);
        let scenario = Scenario::loaded(options, 5000 + 20_000 / mbit);
        assert_eq!((Totals::of(&scenario.world).token_losses, scenario.program(1).stats.received), (0, 3_000_000));
    }
}

/// A flood opens the congestion window at 1 Gbit/s. The links drop to 10 Mbit/s while the ring is nearly idle, and a
/// burst follows.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_window_from_before_a_pause_is_not_used_on_a_slower_link() {
    for (beside_corosync, most_ms) in [(false, 70.0), (true, 200.0)] {
        let (flood, burst) = (Spec::sender(1, 1, FLOOD, 100_000), Spec::sender(1, 2, FLOOD, 100_000));
        let programs = vec![
            Spec { count: 100, ..flood },
            Spec { count: 15, start: 2 * Spec::START, ..burst },
            Spec::sender(2, 3, 5, 100),
        ];
        let mut options = shaped(3, programs, all_links(Side::Uplink, 1000, DEEP_KB));
        options.shapes.push(Reshape { at: Spec::START + 500 * MILLI, ..all_links(Side::Uplink, 10, DEEP_KB) });
        (options.totem.token, options.steady) = (Some(3650), false);
        if beside_corosync {
            options = over_knet(Options { plain_hosts: 1, ..options }, KnetOptions::new(1));
        }
        let latency = Scenario::loaded(options, 5000).program(2).stats.latency_ms(100);
        assert!(latency < most_ms, "mixed ring: {beside_corosync}, the light sender waited {latency} ms");
    }
}
