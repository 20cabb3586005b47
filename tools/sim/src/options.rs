//! The parameters of a run, all derived from the seed before the run begins.
//!
//! Each kind of fault is off in some runs and frequent in others. This is swarm testing: a fault that is always on
//! would hide the bugs that appear only without it.

use evensong_contract::Transport;
use evensong_core::config::{ReaderLimits, TotemOptions};
use evensong_core::ring::mutation::Mutation;
use evensong_core::seq::Seq;
use evensong_core::time::Span;

use crate::failover::Plan;
use crate::faults::Kind;
use crate::hard::HardOptions;
use crate::knet::KnetOptions;
use crate::network::Link;
use crate::quorum_options::Rule;
use crate::rng::Rng;
use crate::shaper::{Shape, Side};
use crate::workload::Spec;

const MICRO: u64 = 1_000;
const MILLI: u64 = 1_000_000;

/// The kinds of faults and load in a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Profile {
    /// All kinds of faults.
    Mixed,
    /// No faults, maximum throughput.
    Clean,
    /// Lost, delayed, duplicated and damaged frames.
    Lossy,
    /// Network partitions, including partial and asymmetric ones.
    Partition,
    /// Daemon crashes and restarts.
    Crash,
    /// Scheduling pauses of daemons and hosts.
    Pause,
    /// Rapid membership changes under light load.
    Membership,
    /// Like `membership`, with round trips of up to a tenth of the failure timeout.
    Distant,
    /// Faults that begin when a node enters a hard state, such as a recovery with frames to copy.
    Hard,
    /// A fault every few seconds for 30 simulated minutes, under light load.
    Storm,
    /// Nodes that emulate corosync, with constant traffic of two or three frames per message, so that most
    /// membership changes interrupt a fragmented message.
    Plain,
    /// Bit errors in frames; checks only that no node panics.
    Hostile,
    /// Heavy and light senders on links with limited, changing bandwidth and finite queues; no faults.
    Congestion,
    /// Slow and stalled readers under heavy load, with small reader limits; no faults.
    Readers,
    /// Like `readers`, with partitions, crashes and pauses.
    ReaderFaults,
    /// Heavy senders behind slow uplinks, so that frames are relayed, with loss, partitions, crashes and pauses.
    Relay,
    /// knet with 1 to 8 links that fail, flap, lose packets, change their MTU, and are added and removed.
    Links,
    /// Checkpoints, events, locks and messages under all kinds of faults.
    Saf,
    /// One faulty node of any kind among 64 to 256 with fast membership, and sometimes a second failure.
    Large,
}

/// Load of the clients.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientLoad {
    /// cpg clients on each host.
    pub cpg: usize,
    /// evs clients on each host.
    pub evs: usize,
    /// cpg groups.
    pub groups: usize,
    /// Mean time between two bursts of a client, in nanoseconds.
    pub think: u64,
    /// The maximum number of messages in a burst.
    pub burst: u64,
    /// The maximum length of a message.
    pub longest: u64,
    /// Long messages per million.
    pub long: u32,
    /// Safe messages per million.
    pub safe: u32,
    /// Messages per million that the client sends in fragments, as libcpg does with large messages.
    pub partial: u32,
    /// The mean lifetime of a client in nanoseconds. If it is 0, clients live as long as their daemon runs.
    pub life: u64,
}

/// Sets the capacity of links.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reshape {
    /// When, in nanoseconds.
    pub at: u64,
    /// The host whose link changes. If it is `None`, the links of all hosts change.
    pub host: Option<usize>,
    /// Which direction.
    pub side: Side,
    /// The new capacity.
    pub shape: Shape,
}

/// All parameters of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Options {
    /// Its seed.
    pub seed: u64,
    /// Its profile.
    pub profile: Profile,
    /// Node ids of the hosts, in their order.
    pub ids: Vec<u32>,
    /// Options of the ring.
    pub totem: TotemOptions,
    /// The maximum size of a frame.
    pub frame_size: u32,
    /// Whether the nodes implement safe delivery, instead of treating it as agreed.
    pub honour_safe: bool,
    /// Whether a single-node ring also builds frames, instead of delivering messages directly.
    pub always_frame: bool,
    /// The default behaviour of the network between any two hosts.
    pub link: Link,
    /// If set, the behaviour of the network for the acknowledgements of safe frames.
    pub acknowledgement_link: Option<Link>,
    /// The knet configuration; `None` if the run does not use the knet engine.
    pub knet: Option<KnetOptions>,
    /// Link capacities and their changes. Links start unlimited.
    pub shapes: Vec<Reshape>,
    /// Whether a frame for all nodes crosses the uplink once (udp) instead of once per peer (udpu).
    pub multicast: bool,
    /// Bytes of frames that a receive buffer holds.
    pub socket_buffer: usize,
    /// Programs with set rates, in addition to the random clients of `load`.
    pub programs: Vec<Spec>,
    /// The limits on a client's unread events.
    pub readers: ReaderLimits,
    /// A host that emulates an old evensong release, without backpressure and fast membership.
    pub incapable: Option<usize>,
    /// Whether the first ring of all nodes must last until the end of the run, because nothing fails.
    pub steady: bool,
    /// How many one-way paths between hosts are drawn at random to get the loss rate `bad_loss`.
    pub bad_links: usize,
    /// The loss rate on those paths, per million.
    pub bad_loss: u32,
    /// Mean time between random faults, in nanoseconds. If it is 0, none of the faults in `faults` are injected.
    pub fault_every: u64,
    /// The kinds of faults to inject. A kind that is listed twice is twice as likely.
    pub faults: Vec<Kind>,
    /// Longest time that a fault lasts, in nanoseconds.
    pub outage: u64,
    /// Latest start of a host, in nanoseconds.
    pub late_start: u64,
    /// How many hosts are slow, counted from the first.
    pub slow_hosts: usize,
    /// The time that a slow host needs per received frame, in nanoseconds.
    pub slow: u64,
    /// `(outputs, interval)`: the hosts 0, 2, 4 and so on pause their deliveries for `interval` each time that they
    /// have produced this many outputs.
    pub slow_delivery: Option<(usize, Span)>,
    /// The maximum clock drift, in parts per million.
    pub drift: u64,
    /// The longest time to store a ring sequence number, in nanoseconds.
    pub store: u64,
    /// The probability per million that a restarted host has lost its stored state. That happens only while all
    /// running nodes are in operational, synchronized rings that do not include the host.
    pub wiped: u32,
    /// How many hosts are drawn to emulate corosync; a host may be drawn twice, and `usize::MAX` selects all. With such
    /// a host in the ring, the other nodes use corosync's rules for the window, for packing messages into frames, and
    /// for fragmented messages that a membership change interrupts.
    pub plain_hosts: usize,
    /// Makes this a reference run: all hosts emulate corosync over this transport, including its token retransmit
    /// timing and libknet's link states.
    pub reference: Option<Transport>,
    /// The number of links in a reference run over knet.
    pub reference_links: usize,
    /// Every ring's sequence numbers and token hop counters start this far before they wrap; 0: they start at 0.
    pub wrap: u32,
    /// The clients that act at random.
    pub load: ClientLoad,
    /// How long faults go on, in nanoseconds.
    pub fault_time: u64,
    /// How long clients go on sending after that, in nanoseconds.
    pub calm_time: u64,
    /// The faults end early once the simulator has processed this many events; 0: no limit.
    pub events_max: u64,
    /// The faults of a [`Trial`](crate::failover::Trial), as in the profile `large`.
    pub plan: Option<Plan>,
    /// The faults of the profile `hard`.
    pub hard: Option<HardOptions>,
    /// The quorum provider and its options.
    pub quorum: Rule,
    /// A rule of the protocol that is switched off, for the self-test.
    pub rule_off: Option<Mutation>,
}

/// How many nodes emulate corosync.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Corosync {
    /// One node.
    One,
    /// All nodes, as a baseline.
    All,
}

impl Corosync {
    /// The value of [`Options::plain_hosts`].
    pub fn hosts(self) -> usize {
        match self {
            Corosync::One => 1,
            Corosync::All => usize::MAX,
        }
    }
}

impl Options {
    /// Draws the options of a run.
    pub fn draw(seed: u64, profile: Profile, nodes: Option<usize>) -> Options {
        match profile {
            Profile::Large => return crate::failover::draw_large(seed, nodes),
            Profile::Distant => return crate::distant::draw(seed, nodes),
            Profile::Hard => return crate::hard::draw(seed, nodes),
            _ => {}
        }
        let mut options = Options::draw_profile(seed, profile, nodes);
        match Rng::new(seed, 30).below(8) {
            0 | 1 => options.totem.fast_membership = Some(false),
            2 => options.totem.failure_timeout = Some(1000),
            3 => options.totem.failure_timeout = Some(Rng::new(seed, 33).pick(&[500, 2000, 5000])),
            _ => {}
        }
        options
    }

    /// The same run without fast membership.
    pub fn classic(mut self) -> Options {
        self.totem.fast_membership = Some(false);
        self
    }

    fn draw_profile(seed: u64, profile: Profile, nodes: Option<usize>) -> Options {
        if profile == Profile::Relay {
            return crate::workload::draw_relay(seed, nodes);
        }
        if matches!(profile, Profile::Congestion | Profile::Readers | Profile::ReaderFaults) {
            return crate::workload::draw(seed, profile, nodes);
        }
        if profile == Profile::Saf {
            return crate::saf::draw(seed, nodes);
        }
        if profile == Profile::Links {
            return crate::knet::draw(seed, nodes);
        }
        let rng = &mut Rng::new(seed, 1);
        let drawn = rng.pick(&[1, 2, 2, 2, 2, 3, 3, 3, 3, 3, 3, 3, 4, 4, 4, 5, 5, 5, 6, 7, 8, 9]);
        let nodes = nodes.unwrap_or(if profile == Profile::Clean { 5 } else { drawn });
        let ids = draw_ids(rng, nodes);
        let mut options = Options { ids, ..Options::quiet(seed, profile, nodes) };
        if profile == Profile::Clean {
            return options;
        }
        options.quorum = Rule::draw(seed);
        options.totem = draw_totem(rng);
        options.frame_size = rng.pick(&[1500, 1500, 1500, 576, 1000, 4000, 9000]);
        options.honour_safe = !rng.one_in(4);
        options.always_frame = rng.one_in(3);
        options.link.delay = rng.pick(&[20, 100, 200, 500, 1000, 3000]) * MICRO;
        options.link.jitter = rng.pick(&[0, 10, 100, 1000]) * MICRO;
        options.fault_time = rng.between(3, 25) * 1000 * MILLI;
        options.events_max = Rng::new(seed, 6).pick(&[20_000, 20_000, 50_000, 200_000]);
        options.calm_time = rng.pick(&[0, 200, 1000]) * MILLI;
        options.load = draw_load(rng, profile);
        let token = u64::from(options.totem.token.unwrap_or(1000)) * MILLI;
        draw_network(rng, &mut options);
        options.fault_every = rng.pick(&[token / 3, token, 2 * token, 5 * token]);
        options.outage = rng.pick(&[token / 2, 2 * token, 6 * token]);
        options.faults = draw_faults(rng, profile);
        if rng.one_in(3) {
            options.late_start = rng.pick(&[10 * MILLI, 200 * MILLI, 3 * token]);
        }
        if profile == Profile::Mixed || profile == Profile::Pause {
            options.slow_hosts = if rng.one_in(4) { 1 } else { 0 };
            options.slow = rng.pick(&[5, 20, 100]) * MICRO;
            options.drift = rng.pick(&[0, 0, 100, 10_000]);
        }
        if rng.one_in(5) {
            options.store = rng.pick(&[1, 20, 200]) * MILLI;
        }
        if matches!(profile, Profile::Mixed | Profile::Crash) && rng.one_in(4) {
            options.wiped = rng.pick(&[200_000, 800_000]);
        }
        draw_from_separate_streams(&mut options);
        if profile == Profile::Plain {
            draw_plain(&mut options);
        }
        if profile == Profile::Storm {
            options.totem.token = Some(1000);
            options.fault_every = 2000 * MILLI;
            options.outage = 4000 * MILLI;
            options.fault_time = 1_800_000 * MILLI;
            options.events_max = 0;
            options.load = ClientLoad { think: 200 * MILLI, burst: 2, longest: 20_000, ..options.load };
        }
        options
    }

    /// Makes half of the random clients' messages safe, and loses, delays and duplicates their acknowledgements. The
    /// delay carries many of them into a later ring, whose sequence numbers start again.
    pub fn with_safe_messages(mut self) -> Options {
        let held_up = 6 * u64::from(self.totem.token.unwrap_or(1000)) * MILLI;
        self.honour_safe = true;
        self.load.safe = 500_000;
        // Hosts that have lost their state could reuse the id of a ring whose acknowledgements are still on their way.
        self.wiped = 0;
        self.acknowledgement_link =
            Some(Link { loss: 50_000, reorder: 50_000, held_up, duplicate: 300_000, ..self.link });
        self
    }

    /// The hosts that emulate corosync. A host may be listed twice.
    pub fn corosync_hosts(&self) -> Vec<usize> {
        if self.plain_hosts == Corosync::All.hosts() {
            return (0..self.ids.len()).collect();
        }
        let rng = &mut Rng::new(self.seed, 8);
        (0..self.plain_hosts).map(|_| rng.index(self.ids.len())).collect()
    }

    /// The first sequence number of every ring.
    pub fn start(&self) -> Seq {
        Seq(self.wrap.wrapping_neg())
    }

    /// A run without faults in which only these programs send. The token timeout is one second.
    pub fn with_programs(nodes: usize, programs: Vec<Spec>) -> Options {
        let mut options = Options::quiet(1, Profile::Clean, nodes);
        options.totem.token_coefficient = Some(0);
        options.load.cpg = 0;
        options.load.groups = programs.iter().map(|spec| spec.group).max().unwrap_or(1);
        Options { programs, steady: true, ..options }
    }

    /// The base options, from which all others start: no faults, and a heavy load of small messages. "Quiet" refers
    /// only to the absence of faults, unlike `World::quiet`, which means that the clients have stopped.
    pub fn quiet(seed: u64, profile: Profile, nodes: usize) -> Options {
        Options {
            seed,
            profile,
            ids: (1..).take(nodes).collect(),
            totem: TotemOptions { token: Some(1000), ..TotemOptions::default() },
            frame_size: 1500,
            honour_safe: true,
            always_frame: false,
            link: Link { delay: 50 * MICRO, ..Link::default() },
            acknowledgement_link: None,
            knet: None,
            shapes: Vec::new(),
            multicast: false,
            socket_buffer: crate::host::INBOX,
            programs: Vec::new(),
            readers: ReaderLimits::default(),
            incapable: None,
            steady: false,
            bad_links: 0,
            bad_loss: 0,
            fault_every: 0,
            faults: Vec::new(),
            outage: 0,
            late_start: 0,
            slow_hosts: 0,
            slow: 0,
            slow_delivery: None,
            drift: 0,
            store: 0,
            wiped: 0,
            plain_hosts: 0,
            reference: None,
            reference_links: 1,
            wrap: 0,
            load: ClientLoad {
                cpg: 4,
                evs: 0,
                groups: 1,
                think: 20 * MICRO,
                burst: 32,
                longest: 100,
                long: 0,
                safe: 0,
                partial: 0,
                life: 0,
            },
            fault_time: 150 * MILLI,
            calm_time: 0,
            events_max: 0,
            plan: None,
            hard: None,
            quorum: Rule::None,
            rule_off: None,
        }
    }
}

/// Draws the options that have their own random streams. A separate stream lets an option be added without changing the
/// other options of recorded seeds.
fn draw_from_separate_streams(options: &mut Options) {
    let rng = &mut Rng::new(options.seed, 9);
    if options.profile != Profile::Hostile && rng.one_in(6) {
        options.plain_hosts = 1 + rng.index(2);
        options.load.partial = 0;
    }
    if matches!(options.profile, Profile::Mixed | Profile::Membership | Profile::Storm) && rng.one_in(4) {
        options.faults.push(Kind::Relist);
    }
    // In a third of the runs, the sequence numbers start just before they wrap. That must not change any behaviour.
    let rng = &mut Rng::new(options.seed, 11);
    if rng.one_in(3) {
        options.wrap = rng.pick(&[1, 10, 50, 200, 1000, 5000]);
    }
}

/// Sets up [`Profile::Plain`]. It aims at this case: a node is partitioned in the middle of a fragmented message, sends
/// further messages while it is away, and returns in the middle of another fragmented message. By chance, its next
/// fragment has the number that would continue the interrupted message.
fn draw_plain(options: &mut Options) {
    let rng = &mut Rng::new(options.seed, 10);
    options.plain_hosts = 2 + rng.index(3);
    options.totem.window_size = Some(10);
    options.totem.max_messages = Some(3);
    let longest = 3 * u64::from(options.frame_size);
    options.load = ClientLoad { partial: 0, longest, long: 800_000, think: 2 * MILLI, burst: 10, ..options.load };
}

/// Ids are mostly small, sometimes far apart, and not always in the order of the hosts.
fn draw_ids(rng: &mut Rng, nodes: usize) -> Vec<u32> {
    let mut ids: Vec<u32> = (1..).take(nodes).collect();
    match rng.below(4) {
        0 => ids.reverse(),
        1 => rng.shuffle(&mut ids),
        2 => {
            for id in &mut ids {
                *id = *id * 0x0101_0000 + 7;
            }
            rng.shuffle(&mut ids);
        }
        _ => {}
    }
    ids
}

fn draw_totem(rng: &mut Rng) -> TotemOptions {
    let sometimes = |rng: &mut Rng, values: &[u32]| rng.one_in(3).then(|| rng.pick(values));
    let options = TotemOptions {
        token: Some(rng.pick(&[200, 300, 500, 1000, 1000, 3000])),
        token_coefficient: Some(rng.pick(&[0, 100, 650])),
        join: sometimes(rng, &[30, 50, 100]),
        send_join: sometimes(rng, &[10, 40]),
        merge: sometimes(rng, &[50, 200, 500]),
        seqno_unchanged_const: sometimes(rng, &[3, 30]),
        miss_count_const: sometimes(rng, &[1, 2, 5]),
        window_size: sometimes(rng, &[10, 50, 300, 1000]),
        max_messages: sometimes(rng, &[3, 17, 100]),
        fail_recv_const: sometimes(rng, &[50, 2500]),
        cancel_token_hold_on_retransmit: sometimes(rng, &[0, 1]).map(|on| on == 1),
        ..TotemOptions::default()
    };
    // An unused draw, without which recorded seeds would give other scenarios.
    sometimes(rng, &[0; 3]);
    options
}

fn draw_load(rng: &mut Rng, profile: Profile) -> ClientLoad {
    let light = profile == Profile::Membership;
    ClientLoad {
        cpg: rng.pick(&[1, 2, 3]),
        evs: rng.pick(&[0, 1, 2]),
        groups: rng.pick(&[1, 2, 3]),
        think: if light { rng.pick(&[20, 100]) } else { rng.pick(&[2, 5, 20, 100]) } * MILLI,
        burst: if light { rng.pick(&[1, 4]) } else { rng.pick(&[1, 3, 10, 40]) },
        longest: rng.pick(&[3000, 20_000, 200_000]),
        long: rng.pick(&[0, 5_000, 50_000]),
        safe: rng.pick(&[0, 100_000, 500_000]),
        partial: rng.pick(&[0, 0, 20_000]),
        life: rng.pick(&[0, 0, 300, 2000]) * MILLI,
    }
}

/// Draws the network's loss, reordering, duplication and corruption.
fn draw_network(rng: &mut Rng, options: &mut Options) {
    let (profile, link) = (options.profile, &mut options.link);
    if matches!(profile, Profile::Mixed | Profile::Lossy) {
        let lossy = profile == Profile::Lossy;
        let mut drawn = |values: &[u32]| if rng.one_in(2) { rng.pick(values) } else { 0 };
        link.loss = drawn(&[1_000, 10_000, 50_000, 200_000]);
        link.reorder = drawn(&[10_000, 200_000]);
        link.duplicate = drawn(&[10_000, 200_000, 1_000_000]);
        link.damage = drawn(&[1_000, 30_000]);
        link.held_up = rng.pick(&[200 * MICRO, 3 * MILLI, 60 * MILLI, 900 * MILLI]);
        if lossy || rng.one_in(3) {
            options.bad_links = rng.index(options.ids.len() + 1);
            options.bad_loss = rng.pick(&[100_000, 400_000, 900_000]);
        }
    }
    if profile == Profile::Hostile {
        link.flip = rng.pick(&[1_000, 10_000, 100_000]);
        link.damage = 10_000;
    }
}

fn draw_faults(rng: &mut Rng, profile: Profile) -> Vec<Kind> {
    use Kind::{Crash, Isolate, OneWay, Pair, Partition, Pause, Stop, Storm, Trap};
    let of: &[Kind] = match profile {
        Profile::Clean
        | Profile::Lossy
        | Profile::Congestion
        | Profile::Readers
        | Profile::ReaderFaults
        | Profile::Relay
        | Profile::Large
        | Profile::Distant
        | Profile::Hard => &[],
        Profile::Partition | Profile::Plain => &[Partition, OneWay, Pair, Isolate],
        Profile::Crash => &[Crash, Stop, Trap],
        Profile::Pause => &[Pause],
        Profile::Mixed | Profile::Membership | Profile::Storm | Profile::Hostile | Profile::Links | Profile::Saf => {
            &[Partition, OneWay, Pair, Isolate, Crash, Stop, Pause, Trap, Storm]
        }
    };
    let mut faults: Vec<Kind> = of.iter().copied().filter(|_| rng.one_in(2)).collect();
    if faults.is_empty() {
        faults = of.to_vec();
    }
    faults
}
