//! Injects knet faults: failures of single links, replayed traffic, quick restarts, reloads and key rotations.

use evensong_core::knet::wire::{Body, Packet};
use evensong_core::knet::LINKS_MAX;

use super::draw::{OVERHEADS, PRIORITIES};
use super::fabric::{Congestion, Lane};
use super::{Datagram, Fabric, Knet, KnetOptions, Rollout, SimKey};
use crate::nodelist::READS_WITHIN;
use crate::queue::Event;
use crate::rng::Rng;
use crate::world::World;

const MILLI: u64 = 1_000_000;
/// Datagrams kept for replay.
const RECORDED: usize = 256;

/// The kinds of link faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LinkFault {
    /// A link is cut in one direction or both: between two hosts, at one host, or everywhere.
    Cut,
    /// The same several times in quick succession.
    Flap,
    /// A link loses 5 to 90 % of its datagrams.
    Loss,
    /// Other traffic fills a link's queue, gradually or at once, until the delay is up to one token timeout.
    Congestion,
    /// A link silently drops packets above some size, which may be less than the minimum MTU.
    BlackHole,
    /// The MTU of one interface changes.
    Mtu,
    /// A reload adds or removes a link.
    Relink,
    /// A reload changes a priority.
    Retune,
    /// All hosts get a new key file, or encryption is switched on or off, and one node requests a reload.
    Rekey,
    /// Like `Rekey`, but the hosts get the file one at a time, up to 28 s apart, and each then starts a reload.
    RekeyEach,
    /// Earlier datagrams arrive again, also those of earlier rings and daemons, and those for other hosts.
    Replay,
    /// A daemon is killed, and is back before its links time out.
    Restart,
}

/// The directions that a fault affects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Scope {
    link: u8,
    /// The sending host; `None`: every host.
    from: Option<u16>,
    /// The receiving host; `None`: every host.
    to: Option<u16>,
    both_ways: bool,
}

impl Scope {
    fn directions(self, hosts: usize) -> impl Iterator<Item = (usize, usize)> {
        let is = |end: Option<u16>, host: usize| end.is_none_or(|end| usize::from(end) == host);
        let has = move |from, to| is(self.from, from) && is(self.to, to);
        let all = pairs(hosts).flat_map(|(a, b)| [(a, b), (b, a)]);
        all.filter(move |&(from, to)| has(from, to) || (self.both_ways && has(to, from)))
    }
}

/// A planned link fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LinkEvent {
    /// Injects a fault of a random kind, and schedules the next one.
    Random,
    /// A cut for this many nanoseconds.
    Cut(Scope, u64),
}

/// Draws link faults.
#[derive(Debug)]
pub struct Injector {
    /// Faults so far.
    pub faults: u64,
    rng: Rng,
    /// When each link was last added to the configuration file or removed from it.
    added: [u64; LINKS_MAX],
    /// A sample of past datagrams and their receivers.
    recorded: Vec<(usize, Datagram)>,
}

fn pairs(hosts: usize) -> impl Iterator<Item = (usize, usize)> {
    (0..hosts).flat_map(|a| (0..a).map(move |b| (a, b)))
}

impl Injector {
    pub(super) fn new(seed: u64) -> Injector {
        Injector { faults: 0, rng: Rng::new(seed, 22), added: [0; LINKS_MAX], recorded: Vec::new() }
    }

    /// Adds a datagram to the sample for replays, one time in eight.
    pub(crate) fn record(&mut self, to: usize, datagram: &Datagram) {
        if self.rng.one_in(8) {
            if self.recorded.len() == RECORDED {
                self.recorded.swap_remove(self.rng.index(RECORDED));
            }
            self.recorded.push((to, datagram.clone()));
        }
    }

    /// Discards a restarted host's recorded fragments that use knet's own packet format. Its sequence numbers start
    /// again, and in that format a receiver cannot tell old fragments from new ones with the same number. Fragments
    /// sealed with session keys are still replayed.
    pub(crate) fn on_start(&mut self, host: usize) {
        self.recorded.retain(|(_, datagram)| {
            let body = Packet::decode(SimKey::peek(datagram.sealed())).map(|packet| packet.body);
            datagram.sender() != host || !matches!(body, Ok(Body::Data(data, _)) if data.count > 1)
        });
    }

    /// Carries out an event, unless the fault phase is over. A redundant run, in which every pair of hosts keeps a
    /// working link, gets no faults until its ring has formed.
    pub(crate) fn run(world: &mut World, event: LinkEvent) {
        let Some(mut knet) = world.knet.take_if(|_| !world.calm) else { return };
        let Knet { file, fabric, injector, rollout, failover, .. } = &mut *knet;
        if event == LinkEvent::Random {
            world.queue.push(world.now + injector.rng.around(file.fault_every), Event::Link(event));
        }
        if file.redundant {
            world.wrong = failover.check(world).err();
        }
        if !file.redundant || failover.is_armed() {
            let mut injection = Injection { world, file, fabric, injector, rollout };
            match event {
                LinkEvent::Random => injection.draw(),
                LinkEvent::Cut(scope, lasts) => injection.cut(scope, lasts),
            }
        }
        world.knet = Some(knet);
    }

    /// Ends the faults. Each pair of hosts gets one working link. On the other links, loss and congestion end, but cuts
    /// and MTU black holes stay.
    pub(crate) fn end(&self, file: &KnetOptions, fabric: &mut Fabric, now: u64) {
        for (a, b) in pairs(fabric.interfaces.len()) {
            let best = file.configured().min_by_key(|link| fabric.impaired_until(a, b, *link).max(self.added[*link]));
            file.configured().for_each(|link| fabric.end_transient_faults(a, b, link, Some(link) == best, now));
        }
    }
}

/// The state that a fault can change.
struct Injection<'a> {
    world: &'a mut World,
    file: &'a mut KnetOptions,
    fabric: &'a mut Fabric,
    injector: &'a mut Injector,
    rollout: &'a mut Rollout,
}

impl Injection<'_> {
    fn draw(&mut self) {
        self.injector.faults += 1;
        let (rng, hosts, now) = (&mut self.injector.rng, self.world.hosts.len(), self.world.now);
        let mut links: Vec<usize> = self.file.configured().collect();
        links.sort_by_key(|link| std::cmp::Reverse(self.file.links[*link].priority));
        // Choose links of high priority more often, since they carry the data.
        let link = links[rng.index(links.len()).min(rng.index(links.len()))];
        let (kind, host) = (rng.pick(&self.file.faults), rng.index(hosts));
        let other = (host + 1 + rng.index(hosts.max(2) - 1)) % hosts;
        let [from, to] = [host, other].map(|end| rng.one_in(2).then_some(end as u16));
        let scope = Scope { link: link as u8, from, to, both_ways: rng.one_in(2) };
        let lasts = MILLI + rng.below(self.world.options.outage);
        let minimum = self.file.links[link].minimum_mtu();
        self.world.note(&format!("link fault {kind:?}: host {host}, {scope:?}, {} ms", lasts / MILLI));
        match kind {
            LinkFault::Cut => self.cut(scope, lasts),
            LinkFault::Flap => {
                let period = self.world.totem.token.0 / rng.pick(&[1, 3, 10]);
                for at in (0..rng.between(3, 10)).map(|round| now + round * period) {
                    self.world.queue.push(at, Event::Link(LinkEvent::Cut(scope, rng.below(period))));
                }
            }
            LinkFault::Loss => {
                let loss = rng.pick(&[50_000, 300_000, 600_000, 900_000]);
                self.impair(scope, |lane| (lane.loss, lane.loss_until) = (loss, now + lasts));
            }
            LinkFault::Congestion => {
                let (ramp, delay) = (rng.pick(&[0, lasts / 2]), self.world.totem.token.0 / rng.pick(&[1, 3, 10]));
                self.impair(scope, |lane| lane.congestion = Congestion { from: now, ramp, delay, until: now + lasts });
            }
            LinkFault::BlackHole => {
                let any = rng.between(minimum.into(), 1500) as u32;
                let mtu = rng.pick(&[400, minimum, any, any, 1496]);
                self.impair(scope, |lane| (lane.mtu, lane.mtu_until) = (mtu, now + lasts));
            }
            LinkFault::Mtu => {
                self.fabric.interfaces[host][link] = rng.pick(&[minimum, 1400, 1500, 9000]);
                // A daemon that watches its interfaces checks the links and applies its settings again.
                let (local, watches) =
                    (self.world.local(host), rng.one_in(2) && self.world.hosts[host].busy_until <= now);
                if let Some(endpoint) = self.world.hosts[host].endpoint().filter(|_| watches) {
                    endpoint.engine.recheck(local);
                    self.world.queue.push(now, Event::Reread { host });
                }
            }
            LinkFault::Relink => {
                let link = if rng.one_in(2) { link } else { rng.index(LINKS_MAX) };
                self.relink(link);
            }
            LinkFault::Retune => {
                self.file.links[link].priority = rng.pick(&PRIORITIES);
                self.reload();
            }
            LinkFault::Rekey | LinkFault::RekeyEach => self.rekey(kind),
            LinkFault::Replay => {
                let (share, redirect) = (rng.pick(&[1, 4, 32]), rng.one_in(3).then_some(host));
                for (host, datagram) in self.injector.recorded.iter().filter(|_| rng.one_in(share)) {
                    self.world
                        .queue
                        .push(now, Event::Packet { host: redirect.unwrap_or(*host), frame: datagram.0.clone() });
                }
            }
            LinkFault::Restart => {
                if self.world.crash(host) {
                    let life = self.world.hosts[host].life;
                    self.world.queue.push(now + rng.between(MILLI, 100 * MILLI), Event::Start { host, life });
                }
            }
        }
    }

    fn cut(&mut self, scope: Scope, lasts: u64) {
        let until = self.world.now + lasts;
        self.impair(scope, |lane| lane.cut_until = lane.cut_until.max(until));
    }

    fn impair(&mut self, scope: Scope, change: impl Fn(&mut Lane)) {
        let link = usize::from(scope.link);
        for (from, to) in scope.directions(self.world.hosts.len()) {
            if self.may_fail(from, to, link) {
                let lane = &mut self.fabric.lanes[from][to][link];
                change(lane);
                if self.world.trace.is_enabled() {
                    let ids = &self.world.options.ids;
                    self.world.note(&format!("link {link} from {} to {}: {lane:?}", ids[from], ids[to]));
                }
            }
        }
    }

    /// Whether `link` may fail between the hosts `a` and `b`. In a redundant run (`KnetOptions::redundant`), another
    /// link between them must have been free of faults for a token timeout, so that knet has had time to bring it up.
    fn may_fail(&self, a: usize, b: usize, link: usize) -> bool {
        let works = |other: usize| {
            let since = self.fabric.impaired_until(a, b, other).max(self.injector.added[other]);
            since == 0 || since + self.world.totem.token.0 <= self.world.now
        };
        !self.file.redundant || self.file.configured().any(|other| other != link && works(other))
    }

    /// Starts a key rotation. In a redundant run, whose membership must not change, the previous rotation must be over.
    fn rekey(&mut self, kind: LinkFault) {
        if self.file.redundant
            && (self.world.now <= self.rollout.ends_at() || self.rollout.unfinished(self.world).is_some())
        {
            return;
        }
        let rng = &mut self.injector.rng;
        self.rollout.generate(rng.pick(&OVERHEADS));
        match kind {
            LinkFault::Rekey => self.rollout.all_at_once(self.world),
            // Each node must reload within the documented 30 s of the one before; 28 s leaves a margin for fast clocks.
            _ => self.rollout.one_by_one(self.world, rng.pick(&[1, 1, 3, 3, 10, 28]) * 1000 * MILLI),
        }
    }

    fn relink(&mut self, link: usize) {
        let dispensable = pairs(self.world.hosts.len()).all(|(a, b)| self.may_fail(a, b, link));
        if !self.file.links[link].configured || (dispensable && self.file.configured().count() > 1) {
            self.file.links[link].configured ^= true;
            self.injector.added[link] = self.world.now;
            self.reload();
        }
    }

    fn reload(&mut self) {
        self.world.note(&format!("reload with links {:?}", self.file.configured().collect::<Vec<_>>()));
        for host in 0..self.world.hosts.len() {
            self.world.queue.push(self.world.now + self.injector.rng.below(READS_WITHIN), Event::Reread { host });
        }
    }
}
