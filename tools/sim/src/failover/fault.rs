//! The faults that a trial injects into its one bad node.

use crate::network::Link;
use crate::world::World;

/// Which packets of the bad node are affected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    /// Those that it receives.
    In,
    /// Those that it sends.
    Out,
    /// All.
    Both,
}

/// The fault of a node. Times are in nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeFault {
    /// Nothing: only replayed frames disturb the ring.
    None,
    /// This percentage of its packets is lost at random.
    Loss(u32, Direction),
    /// On each path, the first `lost` of every `period` packets are lost.
    #[allow(missing_docs)]
    PeriodicLoss { lost: u32, period: u32, direction: Direction },
    /// Its links are alternately down for `off` and up for `on`.
    #[allow(missing_docs)]
    Flap { off: u64, on: u64, direction: Direction },
    /// All its packets in this direction are lost.
    Cut(Direction),
    /// Like `Cut`, but only on the paths between it and the hosts in the bit set `peers`.
    #[allow(missing_docs)]
    Partial { peers: u32, direction: Direction },
    /// Its packets are delayed by between half of this time and all of it.
    Latency(u64, Direction),
    /// Its daemon alternately hangs for `stalls` and runs for `runs`.
    #[allow(missing_docs)]
    Overload { stalls: u64, runs: u64 },
    /// Its daemon is killed, and the [sentinel](crate::sentinel) reports that to the peers.
    Crash,
    /// The host stops without notifying its peers.
    PowerOff,
    /// Its daemon hangs, and the sentinel reports that to the peers.
    Stall,
    /// The whole host is paused.
    Freeze,
    /// The whole network is down.
    Blackout,
}

impl NodeFault {
    /// For how long an intermittent fault is present and absent.
    pub fn period(self) -> Option<(u64, u64)> {
        match self {
            NodeFault::Flap { off, on, .. } | NodeFault::Overload { stalls: off, runs: on } => Some((off, on)),
            _ => None,
        }
    }

    /// Starts the fault on a host. `Stall`, `Overload` and `Freeze` pause it, and that pause ends after `lasts`.
    pub fn begin(self, world: &mut World, bad: usize, lasts: u64) {
        match self {
            NodeFault::Crash => drop(world.crash(bad)),
            NodeFault::PowerOff => drop(world.power_off(bad)),
            NodeFault::Stall | NodeFault::Overload { .. } => world.pause(bad, lasts),
            NodeFault::Freeze => world.freeze(bad, lasts),
            _ => {
                world.note(&format!("node {}: {self:?} begins", world.hosts[bad].id.0));
                self.set_links(world, bad, |link| self.impair(link));
            }
        }
    }

    /// Ends the fault.
    pub fn end(self, world: &mut World, bad: usize) {
        world.note(&format!("node {}: {self:?} ends", world.hosts[bad].id.0));
        match self {
            NodeFault::Crash | NodeFault::PowerOff => world.start(bad),
            _ => self.set_links(world, bad, |link| link),
        }
    }

    fn impair(self, link: Link) -> Link {
        match self {
            NodeFault::Loss(percent, _) => Link { loss: percent * 10_000, ..link },
            NodeFault::PeriodicLoss { lost, period, .. } => Link { periodic_loss: Some((lost, period)), ..link },
            NodeFault::Latency(most, _) => Link { delay: most / 2, jitter: most / 2, ..link },
            _ => Link { loss: 1_000_000, ..link },
        }
    }

    /// Whether the fault affects the packets from one host to another.
    fn affects(self, bad: usize, from: usize, to: usize) -> bool {
        let direction = match self {
            NodeFault::Partial { peers, .. }
                if [from, to].iter().all(|host| peers.checked_shr(*host as u32).unwrap_or(0) & 1 == 0) =>
            {
                return false
            }
            NodeFault::Loss(_, direction)
            | NodeFault::PeriodicLoss { direction, .. }
            | NodeFault::Flap { direction, .. }
            | NodeFault::Cut(direction)
            | NodeFault::Partial { direction, .. }
            | NodeFault::Latency(_, direction) => direction,
            _ => return self == NodeFault::Blackout,
        };
        to == bad && direction != Direction::Out || from == bad && direction != Direction::In
    }

    fn set_links(self, world: &mut World, bad: usize, change: impl Fn(Link) -> Link) {
        for from in 0..world.hosts.len() {
            for to in (0..world.hosts.len()).filter(|to| self.affects(bad, from, *to)) {
                *world.network.link_mut(from, to) = change(world.options.link);
            }
        }
    }
}
