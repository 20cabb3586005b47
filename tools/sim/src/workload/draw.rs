//! Derives the options of the load profiles from a seed: link capacities, sending and reading programs, and backlog
//! limits.

use evensong_core::config::ReaderLimits;
use evensong_core::time::Span;

use super::{End, Spec};
use crate::faults::Kind;
use crate::knet::{over_knet, KnetOptions};
use crate::options::{Options, Profile, Reshape};
use crate::rng::Rng;
use crate::shaper::{Shape, Side};

const MILLI: u64 = 1_000_000;
const KIB: u64 = 1024;
/// How long programs send.
const DURATION: u64 = 6000 * MILLI;

/// The options of a run of [`Profile::Congestion`], [`Profile::Readers`] or [`Profile::ReaderFaults`].
pub(crate) fn draw(seed: u64, profile: Profile, nodes: Option<usize>) -> Options {
    let rng = &mut Rng::new(seed, 13);
    let nodes = nodes.unwrap_or(rng.pick(&[1, 2, 2, 2, 3, 3, 3, 3, 3, 4, 5, 5, 7]));
    let congestion = profile == Profile::Congestion;
    let mbit = rng.pick(if congestion { &[10, 10, 30, 100, 100, 1000] } else { &[30, 100, 100, 100, 100, 1000] });
    let mut programs = senders(rng, nodes, mbit);
    if !congestion {
        add_readers(rng, &mut programs, nodes, mbit);
    }
    rng.shuffle(&mut programs);
    let mut options = Options { seed, profile, ..Options::with_programs(nodes, programs) };
    (options.fault_time, options.events_max) = (Spec::START + DURATION, 300_000);
    options.totem.token = Some(rng.pick(&[1000, 3000]));
    options.totem.max_messages = rng.one_in(4).then(|| rng.pick(&[5, 20, 100]));
    options.totem.window_size = rng.one_in(6).then(|| rng.pick(&[50, 300]));
    options.plain_hosts = rng.one_in(5).into();
    options.incapable = rng.one_in(6).then(|| rng.index(nodes));
    options.multicast = rng.one_in(4);
    options.link.delay = rng.pick(&[50, 100, 200, 1000]) * 1000;
    options.link.jitter = rng.pick(&[0, 10, 100]) * 1000;
    add_shapes(rng, &mut options, mbit);
    // Small backlog limits do not reduce the data that is in flight when the senders are blocked. `slack`, by which a
    // backlog may exceed the hard limit, must cover that data.
    let senders = options.programs.iter().filter(|spec| spec.rate > 0);
    let slack = 4 * KIB * mbit + senders.map(|spec| 4 * (u64::from(spec.size) + 32 * KIB)).sum::<u64>();
    let soft = rng.pick(&[128, 512, 2048]) * KIB;
    options.readers = ReaderLimits {
        soft,
        hard: 4 * soft,
        slack,
        timeout: Span::from_millis(rng.pick(&[500, 1500])),
        ..ReaderLimits::DEFAULT
    };
    if profile == Profile::ReaderFaults {
        let kinds = [Kind::Partition, Kind::Isolate, Kind::OneWay, Kind::Crash, Kind::Stop, Kind::Pause, Kind::Trap];
        options.faults = (0..3).map(|_| rng.pick(&kinds)).collect();
        options.totem.token = Some(500);
        options.fault_every = rng.pick(&[700, 2000]) * MILLI;
        options.outage = rng.pick(&[50, 1000, 3000]) * MILLI;
        options.link.loss = rng.pick(&[0, 0, 2000]);
        options.calm_time = 2000 * MILLI;
        options.steady = false;
    }
    options
}

/// The options of a run of [`Profile::Relay`]. The faults follow each other quickly, so that a run needs few simulator
/// events.
pub(crate) fn draw_relay(seed: u64, nodes: Option<usize>) -> Options {
    let rng = &mut Rng::new(seed, 14);
    let (nodes, mbit) = (nodes.unwrap_or(rng.pick(&[3, 3, 3, 4, 4, 5, 6, 8])), rng.pick(&[10u64, 30, 30, 100]));
    let (safe, size) = (rng.one_in(4), rng.pick(&[1000, 5000, 20_000, 100_000]));
    // A heavy sender offers 1.2 times the link's rate.
    let heavy = |host| Spec { safe, ..Spec::sender(host, 1, (mbit * 150_000).div_ceil(size), size as u32) };
    let mut programs = Vec::from_iter((0..rng.pick(&[1, 1, 2, 3])).map(|_| heavy(rng.index(nodes))));
    programs.extend((0..nodes).map(|host| Spec::reader(host, 1)));
    programs.extend(rng.one_in(3).then(|| Spec::sender(rng.index(nodes), 2, 20, 100)));
    let mut options =
        Options { seed, profile: Profile::Relay, steady: false, ..Options::with_programs(nodes, programs) };
    (options.fault_time, options.events_max) = (Spec::START + DURATION, 25_000);
    let shape = Shape { mbit, queue: rng.pick(&[256, 20_000]) * KIB, burst: rng.pick(&[0, 16]) * KIB };
    options.shapes.push(Reshape { at: 0, host: None, side: Side::Uplink, shape });
    options.link.delay = rng.pick(&[50, 200, 1000]) * 1000;
    options.link.jitter = rng.pick(&[0, 100]) * 1000;
    options.link.loss = rng.pick(&[0, 0, 300, 2000]);
    if rng.one_in(4) {
        (options.link.duplicate, options.link.reorder, options.link.held_up) = (10_000, 2000, 3 * MILLI);
    }
    options.totem.seqno_unchanged_const = Some(3);
    options.wrap = rng.pick(&[0, 0, 200, 1000]);
    let kinds = [Kind::Partition, Kind::Isolate, Kind::OneWay, Kind::Crash, Kind::Stop, Kind::Pause, Kind::Trap];
    options.faults = (0..3).map(|_| rng.pick(&kinds)).collect();
    (options.fault_every, options.outage) = (rng.pick(&[500, 1500]) * MILLI, rng.pick(&[50, 50, 500, 3000]) * MILLI);
    match rng.one_in(4) {
        true => over_knet(options, KnetOptions::new(rng.pick(&[1, 2]))),
        false => options,
    }
}

/// Heavy senders, each of which offers up to twice the link's rate, and light ones.
fn senders(rng: &mut Rng, nodes: usize, mbit: u64) -> Vec<Spec> {
    let evs = [(); 3].map(|()| rng.one_in(3));
    let (heavy, light) = (rng.between(1, nodes as u64 + 1), rng.between(1, 3));
    let largest = rng.pick(&[1000, 20_000, 60_000, 60_000, 1_000_000]);
    let sender = |number| {
        let (group, size, rate) = if number < heavy {
            let size = rng.pick(&[400, 1000, largest / 3, largest, largest]);
            (rng.index(2), size, (mbit * rng.pick(&[40_000, 250_000, 250_000])).div_ceil(size))
        } else {
            (rng.index(3), rng.pick(&[8, 100, 3000]), rng.pick(&[5, 20]))
        };
        Spec {
            evs: evs[group],
            safe: rng.one_in(4),
            start: Spec::START + rng.pick(&[0, 0, 300, 2000]) * MILLI,
            ..Spec::sender(rng.index(nodes), group + 1, rate, size as u32)
        }
    };
    (0..heavy + light).map(sender).collect()
}

/// Adds group members that fall behind in reading, or makes existing senders do so.
fn add_readers(rng: &mut Rng, programs: &mut Vec<Spec>, nodes: usize, mbit: u64) {
    let senders = programs.len();
    for number in 0..rng.between(1, 4) {
        let mut index = if number == 0 { 0 } else { rng.index(senders) };
        let sender = programs[index];
        if !rng.one_in(3) {
            index = programs.len();
            programs.push(Spec { evs: sender.evs, ..Spec::reader(rng.index(nodes), sender.group) });
        }
        let spec = &mut programs[index];
        let at = Spec::START + rng.below(DURATION / 2);
        match rng.below(if spec.rate > 0 { 3 } else { 2 }) {
            0 => spec.read_time = u64::from(sender.size) * 8000 / mbit * rng.pick(&[2, 5, 10, 50]),
            1 => spec.stall = (at, at + rng.pick(&[300, 1200, 60_000]) * MILLI),
            _ => (spec.in_callback, spec.count) = (true, (rng.pick(&[400, 3000]) * KIB).div_ceil(spec.size.into())),
        }
        if rng.one_in(4) {
            let end = if spec.evs || rng.one_in(2) { End::Exit } else { End::Leave };
            spec.end = Some((at + rng.below(DURATION / 4), end));
        }
    }
}

fn add_shapes(rng: &mut Rng, options: &mut Options, mbit: u64) {
    let side = rng.pick(&[Side::Uplink, Side::Port]);
    let queue = rng.pick(if side == Side::Port { &[64, 128, 256, 20_000] } else { &[256, 1500, 20_000, 20_000] });
    let shape = Shape { mbit, queue: queue * KIB, burst: rng.pick(&[0, 16, 80]) * KIB };
    options.shapes.push(Reshape { at: 0, host: None, side, shape });
    if options.profile != Profile::Congestion {
        return;
    }
    let nodes = options.ids.len();
    for _ in 0..rng.pick(&[0, 0, 1, 3]) {
        // A run with fast links reaches `events_max` sooner, so the link's rate must change earlier in it.
        let at = Spec::START + rng.below(DURATION * 50 / mbit.max(50));
        let shape = Shape { mbit: rng.pick(&[10, 100, mbit]), ..shape };
        options.shapes.push(Reshape { at, host: rng.one_in(2).then(|| rng.index(nodes)), side, shape });
    }
    if rng.one_in(4) {
        (options.slow_hosts, options.slow) = (1 + rng.index(nodes), rng.pick(&[5, 20, 200]) * 1000);
        options.socket_buffer = rng.pick(&[128 << 10, 2 << 20]);
    }
}
