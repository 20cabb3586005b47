//! The kinds of faults of the profile `hard`. Each is drawn as a few [`Step`]s, which include its end.

use evensong_core::marks::HardState;

use super::step::{Exit, Paths, Step};
use super::MILLI;
use crate::queue::Event;
use crate::rng::Rng;
use crate::world::World;

/// The loss rate at which no frame passes.
const ALL: u32 = 1_000_000;

/// A kind of fault. Each is aimed at one host, its *victim*.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Blow {
    /// The daemon ends, and starts again at once.
    Restart,
    /// That happens several times in a row.
    CrashLoop,
    /// The daemons that the victim reaches restart one after another. The victim is mostly down meanwhile.
    RollingRestart,
    /// The daemon ends, and stays away for a while.
    Outage,
    /// The daemon or the whole host pauses.
    Pause,
    /// The victim is cut off from all others, in one or both directions.
    CutNode,
    /// One link of the victim is cut, in one or both directions.
    CutLink,
    /// The cluster splits in two, mostly into halves.
    Split,
    /// The victim changes to another side of a split. Its daemon often restarts meanwhile.
    ChangeOfSides,
    /// One broken link is repaired, so that an outsider reaches only one member.
    PartialHeal,
    /// The victim's paths lose many frames.
    Loss,
    /// They lose most long frames, so that the token passes but little data.
    LongLoss,
}

impl Blow {
    /// All of them.
    pub const ALL: [Blow; 12] = [
        Blow::Restart,
        Blow::CrashLoop,
        Blow::RollingRestart,
        Blow::Outage,
        Blow::Pause,
        Blow::CutNode,
        Blow::CutLink,
        Blow::Split,
        Blow::ChangeOfSides,
        Blow::PartialHeal,
        Blow::Loss,
        Blow::LongLoss,
    ];
}

/// Schedules the steps of faults that follow each other.
pub struct Script<'a> {
    world: &'a mut World,
    /// When the next fault begins.
    at: u64,
    /// The time after which a silent node is removed.
    timeout: u64,
    /// The time of one rotation of the token.
    rotation: u64,
}

impl<'a> Script<'a> {
    pub fn new(world: &'a mut World) -> Script<'a> {
        let detour = world.options.hard.as_ref().map_or(0, |hard| hard.detour());
        let rotation = (world.options.link.delay + world.options.link.jitter) * world.hosts.len() as u64 + detour;
        Script { at: world.now, timeout: super::draw::removal_time(&world.totem), rotation, world }
    }

    fn rng(&mut self) -> &mut Rng {
        &mut self.world.faults_rng
    }

    fn schedule(&mut self, wait: u64, step: Step) {
        self.world.queue.push(self.at + wait, Event::Hard(Box::new(step)));
    }

    /// A random time of up to this many rotations.
    fn rotations(&mut self, most: u64) -> u64 {
        let most = most * self.rotation;
        self.rng().below(most + 1)
    }

    /// The duration of a fault: shorter than the timeout, near it, or long enough to last into later episodes.
    fn duration(&mut self) -> u64 {
        let timeout = self.timeout;
        let (least, most) = self.rng().pick(&[(0, 5), (8, 14), (15, 30), (15, 50)]);
        self.rng().between(timeout * least / 10 + MILLI, timeout * most / 10)
    }

    fn duration_of_cut(&mut self) -> u64 {
        let shortest = self.world.options.hard.as_ref().map_or(0, |hard| hard.shortest_cut);
        shortest + self.duration()
    }

    fn any_host(&mut self) -> usize {
        self.world.faults_rng.index(self.world.hosts.len())
    }

    fn others(&self, host: usize) -> Vec<usize> {
        (0..self.world.hosts.len()).filter(|other| *other != host).collect()
    }

    fn are_connected(&self, one: usize, other: usize) -> bool {
        !self.world.network.is_cut(one, other) && !self.world.network.is_cut(other, one)
    }

    /// The other hosts that `host` reaches, and those that it does not reach, each in random order.
    fn neighbours_and_strangers(&mut self, host: usize) -> (Vec<usize>, Vec<usize>) {
        let mut others = self.others(host);
        self.rng().shuffle(&mut others);
        others.into_iter().partition(|other| self.are_connected(host, *other))
    }

    /// The paths between two groups of hosts: mostly both directions, and sometimes one.
    fn some_directions(&mut self, one: &[usize], other: &[usize]) -> Paths {
        match self.rng().below(8) {
            0 => one_way(one, other),
            1 => one_way(other, one),
            _ => both_ways(one, other),
        }
    }

    /// How many faults an ambush causes.
    pub fn number_of_follow_ups(&mut self) -> u32 {
        self.rng().pick(&[1, 1, 2, 2, 3])
    }

    /// Lets two hosts send bursts that a third one partly misses, and waits for a few rotations. If a fault of the `victim`
    /// then stops the token, the other members differ in their frames, and the recovery has to copy some.
    pub fn lossy_burst(&mut self, victim: usize) {
        let (neighbours, _) = self.neighbours_and_strangers(victim);
        let [sender, receiver, ..] = neighbours[..] else { return };
        let paths = one_way(&self.others(receiver), &[receiver]);
        let loss = self.rng().pick(&[500_000, 900_000, 900_000, ALL]);
        let count = self.rng().pick(&[2, 4, 10, 30]);
        self.schedule(0, Step::LongLoss(paths.clone(), loss));
        self.schedule(0, Step::Burst(sender, count));
        self.schedule(0, Step::Burst(victim, count));

        self.at += self.rotation + self.rotations(8);
        // A partial loss mostly goes on through the recovery. A total one would keep that from ending.
        let lingers = loss < ALL && !self.rng().one_in(3);
        let lasts = if lingers { self.timeout * 3 / 2 } else { self.rotation };
        self.schedule(lasts, Step::LongLoss(paths, 0));
    }

    /// Adds a fault for a `host` that has entered a `state`.
    pub fn follow_up(&mut self, host: usize, state: HardState) {
        let options = self.world.options.hard.as_ref().expect("only the profile `hard` has ambushes");
        let rng = &mut self.world.faults_rng;
        let blows = if rng.one_in(2) { threats(state) } else { &options.follow_ups };
        let blow = rng.pick(blows);
        let victim = if self.rng().one_in(2) { host } else { self.any_host() };
        self.at += self.delay_in(state);
        self.strike(blow, victim);
    }

    /// A random time for which a node is likely to stay in a state that it has just entered.
    fn delay_in(&mut self, state: HardState) -> u64 {
        let most = match state {
            HardState::Commit | HardState::RecoveryWithCopies | HardState::Merge => 3 * self.rotation,
            HardState::Synchronization | HardState::InterruptedRecovery => 10 * self.rotation,
            HardState::Gather | HardState::PendingAdmission => self.timeout / 4,
            HardState::RestartWithPromises | HardState::WithheldQuorum => self.timeout / 8,
        };
        if self.rng().one_in(4) {
            return 0;
        }
        self.rng().below(most + 1)
    }

    /// Adds a fault.
    pub fn strike(&mut self, blow: Blow, victim: usize) {
        match blow {
            Blow::Restart => self.restart_in_turn(&[victim]),
            Blow::CrashLoop => {
                let times = 2 + self.rng().index(3);
                self.restart_in_turn(&vec![victim; times]);
            }
            Blow::RollingRestart => self.rolling_restart(victim),
            Blow::Outage => self.outage(victim),
            Blow::Pause => self.pause(victim),
            Blow::CutNode => self.cut(&[victim], &self.others(victim)),
            Blow::CutLink => {
                let (neighbours, _) = self.neighbours_and_strangers(victim);
                self.cut(&[victim], &neighbours[..neighbours.len().min(1)]);
            }
            Blow::Split => self.split(),
            Blow::ChangeOfSides => self.change_sides(victim),
            Blow::PartialHeal => {
                let (_, strangers) = self.neighbours_and_strangers(victim);
                self.schedule(0, Step::Heal(both_ways(&[victim], &strangers[..strangers.len().min(1)])));
            }
            Blow::Loss => self.lose(victim, Step::Loss, &[100_000, 300_000, 600_000]),
            Blow::LongLoss => self.lose(victim, Step::LongLoss, &[600_000, 900_000, 900_000, ALL]),
        }
    }

    fn any_exit(&mut self) -> Exit {
        self.rng().pick(&[Exit::Crash, Exit::Crash, Exit::Stop, Exit::PowerCut])
    }

    /// Restarts daemons. The time between two restarts sometimes suffices for a merge, and sometimes does not.
    fn restart_in_turn(&mut self, hosts: &[usize]) {
        let interval = self.rng().pick(&[50, 500, 1000]) * MILLI;
        self.restart_at_intervals(hosts, interval);
    }

    /// Restarts daemons, with between half of `interval` and all of it from one start to the next exit.
    fn restart_at_intervals(&mut self, hosts: &[usize], interval: u64) {
        let exit = self.any_exit();
        let mut wait = 0;
        for host in hosts {
            self.schedule(wait, Step::Exit(*host, exit));
            wait += self.rng().between(MILLI, 100 * MILLI);
            self.schedule(wait, Step::Start(*host));
            wait += self.rng().between(interval / 2, interval);
        }
    }

    fn rolling_restart(&mut self, victim: usize) {
        let (neighbours, _) = self.neighbours_and_strangers(victim);
        if !self.rng().one_in(3) {
            self.outage(victim);
        }
        // The longer interval lets each daemon join before the next one ends, so that the ring outlives all its members.
        let interval = self.rng().pick(&[500, 2400, 2400]) * MILLI;
        self.restart_at_intervals(&neighbours, interval);
    }

    fn outage(&mut self, host: usize) {
        let exit = self.any_exit();
        let lasts = self.duration();
        self.schedule(0, Step::Exit(host, exit));
        self.schedule(lasts, Step::Start(host));
    }

    fn pause(&mut self, host: usize) {
        let lasts = self.duration() / 2;
        let step = if self.rng().one_in(2) { Step::Hang(host, lasts) } else { Step::Freeze(host, lasts) };
        self.schedule(0, step);
    }

    fn cut(&mut self, one: &[usize], other: &[usize]) {
        let paths = self.some_directions(one, other);
        let lasts = self.duration_of_cut();
        self.schedule(0, Step::Cut(paths.clone()));
        self.schedule(lasts, Step::Heal(paths));
    }

    fn split(&mut self) {
        let mut hosts = Vec::from_iter(0..self.world.hosts.len());
        self.rng().shuffle(&mut hosts);
        let size = if self.rng().one_in(4) { self.rng().index(hosts.len()) } else { hosts.len() / 2 };
        let (one, other) = hosts.split_at(size);
        self.cut(one, other);
    }

    /// Moves a host to the side of a host that it does not reach. If there is none, the cluster is divided first.
    fn change_sides(&mut self, host: usize) {
        let (_, strangers) = self.neighbours_and_strangers(host);
        let Some(&stranger) = strangers.first() else {
            let division = self.rng().pick(&[Blow::CutNode, Blow::Split]);
            return self.strike(division, host);
        };
        let others = self.others(host).into_iter();
        let (new_side, rest): (Vec<usize>, Vec<usize>) = others.partition(|other| self.are_connected(stranger, *other));

        let lasts = self.duration_of_cut();
        self.schedule(0, Step::Cut(both_ways(&[host], &rest)));
        self.schedule(lasts, Step::Heal(both_ways(&[host], &rest)));
        self.schedule(0, Step::Heal(both_ways(&[host], &new_side)));
        if !self.rng().one_in(3) {
            self.restart_in_turn(&[host]);
        }
    }

    fn lose(&mut self, host: usize, step: fn(Paths, u32) -> Step, rates: &[u32]) {
        let paths = self.some_directions(&[host], &self.others(host));
        let loss = self.rng().pick(rates);
        // A ring that keeps retransmitting takes many events to simulate, so the loss is limited in rotations too.
        let most_rotations = self.rng().pick(&[50, 150, 500]);
        let lasts = self.duration().min(self.rotations(most_rotations));
        self.schedule(0, step(paths.clone(), loss));
        self.schedule(lasts, step(paths, 0));
    }
}

/// The faults that attack what a state relies on: the copies of a recovery, the contact with a candidate, or the
/// promises and memories that the daemons have to hand on.
fn threats(state: HardState) -> &'static [Blow] {
    use Blow::{CrashLoop, CutLink, CutNode, LongLoss, Loss, PartialHeal, Pause, Restart, RollingRestart};
    match state {
        HardState::Gather | HardState::Commit | HardState::Synchronization => &[Restart, Pause, CutNode, CutLink],
        HardState::RecoveryWithCopies | HardState::InterruptedRecovery => &[LongLoss, LongLoss, Loss, Restart, CutNode],
        HardState::PendingAdmission | HardState::Merge => &[CutNode, CutLink, PartialHeal, Restart],
        HardState::RestartWithPromises => &[CrashLoop, CutNode, PartialHeal],
        HardState::WithheldQuorum => &[RollingRestart, RollingRestart, CutNode],
    }
}

fn one_way(senders: &[usize], receivers: &[usize]) -> Paths {
    senders.iter().flat_map(|from| receivers.iter().map(|to| (*from, *to))).collect()
}

fn both_ways(one: &[usize], other: &[usize]) -> Paths {
    [one_way(one, other), one_way(other, one)].concat()
}
