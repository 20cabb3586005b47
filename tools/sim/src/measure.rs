//! The `measure` command: floods a shaped network and prints throughput, drops and latency, all in virtual time.

use clap::value_parser;

use crate::knet::{over_knet, KnetOptions};
use crate::options::{Corosync, Options, Reshape};
use crate::payload::{LONGEST, NUMBERED};
use crate::shaper::{Shape, Side};
use crate::workload::{Spec, FLOOD};
use crate::world::World;

const MILLI: u64 = 1_000_000;

/// The conditions of a measurement.
#[derive(Debug, clap::Args)]
pub struct Measurement {
    /// Number of nodes.
    #[arg(long, default_value_t = 3, value_parser = value_parser!(u8).range(1..))]
    nodes: u8,
    /// The first node that floods.
    #[arg(long, default_value_t = 1)]
    first: usize,
    /// Number of nodes that flood.
    #[arg(long, default_value_t = 1)]
    senders: usize,
    /// Bytes per message of the flood.
    #[arg(long, default_value_t = 1000, value_parser = value_parser!(u32).range(NUMBERED as i64..=LONGEST as i64))]
    size: u32,
    /// Messages per sender (default: unlimited).
    #[arg(long)]
    count: Option<u64>,
    /// Each node's uplink, as `MBIT,QUEUE_KB[,BURST_KB]`.
    #[arg(long, value_parser = shape)]
    uplink: Option<Shape>,
    /// Each switch port, as `MBIT,QUEUE_KB[,BURST_KB]`.
    #[arg(long, value_parser = shape)]
    port: Option<Shape>,
    /// Replaces --uplink in the second half of the run.
    #[arg(long, value_parser = shape)]
    uplink_later: Option<Shape>,
    /// Replaces --port in the second half of the run.
    #[arg(long, value_parser = shape)]
    port_later: Option<Shape>,
    /// Send each frame once (udp) instead of once per peer (udpu).
    #[arg(long)]
    multicast: bool,
    /// Send all frames directly, and never relay them along the ring.
    #[arg(long)]
    direct: bool,
    /// Use knet, with one encrypted link.
    #[arg(long, conflicts_with = "multicast")]
    knet: bool,
    /// Bytes of frames that a receive buffer holds.
    #[arg(long, default_value_t = crate::host::INBOX)]
    socket_buffer: usize,
    /// Nanoseconds that a daemon spends on a received frame. With 0 its receive buffer never fills.
    #[arg(long, default_value_t = 0)]
    frame_ns: u32,
    /// One-way delay in microseconds.
    #[arg(long, default_value_t = 50, value_parser = value_parser!(u32).range(1..))]
    delay_us: u32,
    /// Maximum additional delay in microseconds.
    #[arg(long, default_value_t = 0)]
    jitter_us: u32,
    /// Random loss per million frames.
    #[arg(long, default_value_t = 0)]
    loss: u32,
    /// Token timeout in milliseconds.
    #[arg(long, default_value_t = 3000)]
    token: u32,
    /// totem.window_size.
    #[arg(long)]
    window_size: Option<u32>,
    /// totem.max_messages.
    #[arg(long)]
    max_messages: Option<u32>,
    /// Nodes that emulate corosync.
    #[arg(long, value_enum, num_args = 0..=1, default_missing_value = "one")]
    mixed: Option<Corosync>,
    /// Nodes on which a second group sends 50 messages of 100 bytes per second (default: the last; 0: none).
    #[arg(long, value_delimiter = ',')]
    light: Option<Vec<usize>>,
    /// Duration in milliseconds.
    #[arg(long, default_value_t = 4000, value_parser = value_parser!(u32).range(1..))]
    ms: u32,
    /// Lines of output, each for an equal part of the duration.
    #[arg(long, default_value_t = 4, value_parser = value_parser!(u16).range(1..))]
    lines: u16,
}

fn shape(text: &str) -> Result<Shape, &'static str> {
    let numbers: Result<Vec<u64>, _> = text.split(',').map(|part| part.parse::<u32>().map(u64::from)).collect();
    match numbers.as_deref() {
        Ok(&[mbit @ 1..=u64::MAX, queue]) => Ok(Shape { mbit, queue: queue << 10, burst: 0 }),
        Ok(&[mbit @ 1..=u64::MAX, queue, burst]) => Ok(Shape { mbit, queue: queue << 10, burst: burst << 10 }),
        _ => Err("expected MBIT,QUEUE_KB[,BURST_KB] with a rate above 0, such as 100,128,32"),
    }
}

impl Measurement {
    /// The options of the run. Its first programs, one per node, form the flooded group, and the rest form the group
    /// with the light traffic.
    fn options(&self) -> Options {
        let nodes = usize::from(self.nodes);
        let floods = |node: usize| node.checked_sub(self.first).is_some_and(|nth| nth < self.senders);
        let bulk = (0..nodes).map(|host| Spec {
            count: self.count.unwrap_or(u64::MAX),
            ..Spec::sender(host, 1, if floods(host + 1) { FLOOD } else { 0 }, self.size)
        });
        let light = self.light.clone().unwrap_or(vec![nodes]);
        let light = (0..nodes).map(|host| Spec::sender(host, 2, if light.contains(&(host + 1)) { 50 } else { 0 }, 100));
        let mut options = Options::with_programs(nodes, bulk.chain(light).collect());
        let half = Spec::START + u64::from(self.ms) * MILLI / 2;
        for (at, side, shape) in [
            (0, Side::Uplink, self.uplink),
            (0, Side::Port, self.port),
            (half, Side::Uplink, self.uplink_later),
            (half, Side::Port, self.port_later),
        ] {
            options.shapes.extend(shape.map(|shape| Reshape { at, host: None, side, shape }));
        }
        (options.multicast, options.socket_buffer) = (self.multicast, self.socket_buffer);
        (options.slow_hosts, options.slow) = (nodes, self.frame_ns.into());
        options.link.delay = u64::from(self.delay_us) * 1000;
        options.link.jitter = u64::from(self.jitter_us) * 1000;
        options.link.loss = self.loss;
        (options.totem.token, options.totem.relay) = (Some(self.token), Some(!self.direct));
        (options.totem.window_size, options.totem.max_messages) = (self.window_size, self.max_messages);
        // Token losses are counted, not fatal.
        options.steady = false;
        options.plain_hosts = self.mixed.map_or(0, Corosync::hosts);
        match self.knet {
            true => over_knet(options, KnetOptions::new(1)),
            false => options,
        }
    }

    /// Runs and prints the measurement; false if a check failed.
    pub fn run(&self) -> bool {
        let nodes = usize::from(self.nodes);
        let mut world = World::new(self.options(), 0);
        world.run_until(Spec::START - 1);
        let step = u64::from(self.ms) * MILLI / u64::from(self.lines);
        let mut before = Totals::of(&world);
        println!("     ms   Mbit/s  dropped %  retransmits  token losses  light p50/p99 ms");
        for line in 1..=u64::from(self.lines) {
            world.run_until(world.now + step);
            let (totals, (bulk, light)) = (Totals::of(&world), world.workload.programs.split_at_mut(nodes));
            let slowest = bulk.iter_mut().map(|program| std::mem::take(&mut program.stats.received)).min();
            print!(
                "{:7} {:8.2} {:10.2} {:12} {:13}",
                line * step / MILLI,
                // One byte per nanosecond is 8000 Mbit/s.
                slowest.unwrap_or(0) as f64 * 8000.0 / step as f64,
                (totals.dropped - before.dropped) as f64 * 100.0 / (totals.frames - before.frames).max(1) as f64,
                totals.retransmits - before.retransmits,
                totals.token_losses - before.token_losses,
            );
            for program in light.iter_mut().filter(|program| program.spec.rate > 0) {
                let stats = std::mem::take(&mut program.stats);
                print!("  node {}: {:.2}/{:.2}", program.spec.host + 1, stats.latency_ms(50), stats.latency_ms(99));
            }
            println!();
            if let Some(wrong) = &world.wrong {
                println!("WRONG: {:?}: {}", wrong.property, wrong.text);
                return false;
            }
            before = totals;
        }
        true
    }
}

/// Network counters, summed over all hosts.
#[derive(Clone, Copy, Debug, Default)]
pub struct Totals {
    /// Frames sent, one per receiver.
    pub frames: u64,
    /// Frames dropped by full queues and receive buffers.
    pub dropped: u64,
    /// Frames that running daemons have retransmitted.
    pub retransmits: u64,
    /// Token timeouts of running daemons.
    pub token_losses: u64,
}

impl Totals {
    /// The counters of a world.
    pub fn of(world: &World) -> Totals {
        let mut totals = Totals { frames: world.network.counters.sent, ..Totals::default() };
        for host in &world.hosts {
            let ring = host.daemon.as_ref().map(|daemon| daemon.node.ring_counters()).unwrap_or_default();
            // A frame that the uplink dropped has not reached the network's counter.
            totals.frames += host.uplink.dropped;
            totals.dropped += host.uplink.dropped + host.port.dropped + host.overruns;
            totals.retransmits += ring.resent;
            totals.token_losses += ring.token_lost;
        }
        totals
    }
}
