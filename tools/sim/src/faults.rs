//! Injects faults: crashes, pauses, network cuts and packet loss.
//!
//! Most faults begin at random times. A *trap* instead hits a critical moment: it waits until a host produces a certain
//! output, such as storing a ring sequence number or sending a commit token, and injects its fault between two outputs.

use evensong_core::output::Output;
use evensong_proto::ids::NodeId;

use crate::queue::Event;
use crate::rng::mix;
use crate::world::World;

/// Kinds of faults that a run may draw.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// The network splits into two or three partitions.
    Partition,
    /// One direction between two hosts is cut, or all directions out of or into one host.
    OneWay,
    /// Two hosts do not reach each other; others reach both.
    Pair,
    /// One host is cut off from all others.
    Isolate,
    /// A daemon is killed, or its host loses power. The daemon is started again later.
    Crash,
    /// A daemon is shut down cleanly and started again.
    Stop,
    /// A daemon or its whole host is paused.
    Pause,
    /// A [`Trap`] is set on a host.
    Trap,
    /// All links lose half of their packets for a while.
    Storm,
    /// A host is removed from the nodelist, or added back.
    Relist,
}

/// Beginning or end of a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// Injects a fault of a random kind and schedules the next one, unless the fault phase is over.
    Random,
    /// Ends all network cuts, unless another cut has begun since the one with this number.
    Heal(u32),
    /// Ends the packet loss of [`Kind::Storm`].
    StormEnds,
}

/// The output that triggers a trap.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Moment {
    /// A frame of this type is sent: 0 token, 1 multicast, 2 merge-detect, 3 join, 4 commit token, 5 hold cancel or
    /// status. A multicast counts only if it is retransmitted for recovery.
    Frame(u8),
    /// Any multicast is sent.
    Data,
    /// A ring sequence number is about to be stored.
    BeforeStore,
    /// A ring sequence number was stored.
    AfterStore,
    /// A client receives a configuration change.
    Config,
    /// Any output except `Sentinel`, `Observed`, `StorePromises`, `StoreQuorumMemory` and the log lines in `UNCOUNTED`.
    /// The value is unused; [`Trap::passes`] sets the count.
    Outputs(u32),
}

/// The fault that a trap injects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Strike {
    /// The daemon crashes, or its host loses power.
    Crash,
    /// The host is cut off from all others.
    Isolate,
    /// The daemon or its whole host pauses after the current input.
    Pause,
}

/// A fault that waits for a certain output of a host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Trap {
    /// The output that triggers it.
    pub moment: Moment,
    /// How many matching outputs are skipped first.
    pub passes: u32,
    /// The fault.
    pub strike: Strike,
}

/// Log lines that a trap does not count as outputs. When you add a log line to the core, list it here. Otherwise
/// `Moment::Outputs` traps would count it and trigger earlier, and recorded seeds would no longer reproduce their runs.
const UNCOUNTED: [&str; 3] = ["Completed service synchronization", "Retransmit List", "Failed to receive the leave"];

impl Trap {
    /// Examines an output before it is executed, and returns whether it triggers the trap.
    pub fn is_triggered_by(&mut self, output: &Output) -> bool {
        let met = match (self.moment, output) {
            (Moment::Frame(kind), Output::Send { frames, .. }) => {
                let frame = frames.frame(0);
                frame.get(3) == Some(&kind) && (kind != 1 || frame.get(4) == Some(&1))
            }
            (Moment::Data, Output::Send { frames, .. }) => frames.frame(0).get(3) == Some(&1),
            (Moment::BeforeStore | Moment::AfterStore, Output::StoreRingSeq { .. }) => true,
            (Moment::Config, Output::EvsConfchg { .. } | Output::CpgConfchg { .. }) => true,
            (Moment::Outputs(_), Output::Log(line)) => !UNCOUNTED.iter().any(|start| line.text.starts_with(start)),
            (Moment::Outputs(_), Output::StoreQuorumMemory(_)) => false,
            (Moment::Outputs(_), output) => {
                !matches!(output, Output::Sentinel(_) | Output::Observed(_) | Output::StorePromises(_))
            }
            _ => false,
        };
        if !met {
            return false;
        }
        let done = self.passes == 0;
        self.passes = self.passes.saturating_sub(1);
        done
    }
}

impl World {
    /// Handles the beginning or end of a fault.
    pub fn on_fault(&mut self, fault: Fault) {
        match fault {
            Fault::Random => {
                if self.calm {
                    return;
                }
                let kind = self.faults_rng.pick(&self.options.faults);
                self.begin(kind);
                let next = self.faults_rng.around(self.options.fault_every) + 1_000_000;
                self.queue.push(self.now + next, Event::Fault(Fault::Random));
            }
            Fault::Heal(number) => {
                if number == self.cut_number {
                    self.note("all network partitions are healed");
                    self.network.heal();
                }
            }
            Fault::StormEnds => self.storm(false),
        }
    }

    fn begin(&mut self, kind: Kind) {
        let hosts = self.hosts.len();
        let host = self.faults_rng.index(hosts);
        let lasts = self.faults_rng.below(self.options.outage) + 1_000_000;
        match kind {
            Kind::Partition | Kind::OneWay | Kind::Pair | Kind::Isolate => {
                // One time in four, the new cut adds to the existing ones.
                if !self.faults_rng.one_in(4) {
                    self.network.heal();
                }
                self.cut_at_random(kind, host);
                self.cut_number += 1;
                self.queue.push(self.now + lasts, Event::Fault(Fault::Heal(self.cut_number)));
            }
            Kind::Crash => self.crash_daemon_or_host(host, lasts),
            Kind::Stop => {
                if self.stop(host) {
                    self.start_later(host, lasts);
                }
            }
            Kind::Pause => self.pause_daemon_or_host(host, lasts),
            Kind::Relist => self.relist(host),
            Kind::Trap => {
                let rng = &mut self.faults_rng;
                let moment = match rng.below(8) {
                    0 => Moment::BeforeStore,
                    1 => Moment::AfterStore,
                    2 => Moment::Config,
                    3 => Moment::Frame(1),
                    4 => Moment::Frame(4),
                    5 => Moment::Frame(0),
                    6 => Moment::Frame(3),
                    _ => Moment::Outputs(0),
                };
                let passes = match moment {
                    Moment::Outputs(_) | Moment::Frame(0) => rng.below(300) as u32,
                    _ => rng.below(4) as u32,
                };
                let strike = rng.pick(&[Strike::Crash, Strike::Isolate, Strike::Pause]);
                self.set_trap(host, Trap { moment, passes, strike });
            }
            Kind::Storm => {
                self.storm(true);
                self.queue.push(self.now + lasts, Event::Fault(Fault::StormEnds));
            }
        }
    }

    /// Injects the fault of a trap that was triggered.
    pub(crate) fn strike(&mut self, at: usize, trap: Trap) {
        let lasts = self.faults_rng.below(self.options.outage.max(1)) + 1_000_000;
        self.note(&format!("fault triggered on node {}: {trap:?}", self.hosts[at].id.0));
        match trap.strike {
            Strike::Crash => self.crash_daemon_or_host(at, lasts),
            Strike::Isolate => self.isolate(at, lasts),
            Strike::Pause => self.pause_daemon_or_host(at, lasts),
        }
    }

    /// Whether a crash or pause hits the whole host, including the [sentinel](crate::sentinel). It uses a hash instead
    /// of a random number, so it does not affect the run's other random decisions.
    fn hits_whole_host(&self) -> bool {
        mix(self.options.seed ^ self.now).is_multiple_of(2)
    }

    fn crash_daemon_or_host(&mut self, at: usize, lasts: u64) {
        let was_running = if self.hits_whole_host() { self.power_off(at) } else { self.crash(at) };
        if was_running {
            self.start_later(at, lasts);
        }
    }

    fn pause_daemon_or_host(&mut self, at: usize, lasts: u64) {
        match self.hits_whole_host() {
            true => self.freeze(at, lasts),
            false => self.pause(at, lasts),
        }
    }

    fn cut_at_random(&mut self, kind: Kind, host: usize) {
        let hosts = self.hosts.len();
        let other = self.faults_rng.index(hosts);
        match kind {
            Kind::Partition => {
                let parts = if hosts > 3 && self.faults_rng.one_in(3) { 3 } else { 2 };
                let part: Vec<usize> = (0..hosts).map(|_| self.faults_rng.index(parts)).collect();
                self.note(&format!("network split; partition of each host: {part:?}"));
                self.cut_where(|a, b| part[a] != part[b]);
            }
            Kind::OneWay => match self.faults_rng.below(3) {
                0 => self.cut_where(|a, b| (a, b) == (host, other)),
                1 => self.cut_where(|a, _| a == host),
                _ => self.cut_where(|_, b| b == host),
            },
            Kind::Pair => self.cut_where(|a, b| (a, b) == (host, other) || (b, a) == (host, other)),
            _ => self.cut_where(|a, b| a == host || b == host),
        }
    }

    /// Cuts every direction for which `cut(from, to)` is true, in addition to the existing cuts.
    pub fn cut_where(&mut self, cut: impl Fn(usize, usize) -> bool) {
        for a in 0..self.hosts.len() {
            for b in 0..self.hosts.len() {
                if a != b && cut(a, b) {
                    self.note(&format!("cut {} -> {}", self.hosts[a].id.0, self.hosts[b].id.0));
                    self.network.set_cut(a, b, true);
                }
            }
        }
    }

    fn storm(&mut self, is_active: bool) {
        let loss = match is_active {
            true => 500_000,
            // The end of the fault phase has already removed all loss.
            false if self.calm => return,
            false => self.options.link.loss,
        };
        self.note(&format!("packet loss is now {loss} ppm"));
        self.network.for_all(|link| link.loss = loss);
    }

    /// Cuts a host off from all others. After `lasts` nanoseconds all cuts end, unless another has begun meanwhile.
    pub fn isolate(&mut self, host: usize, lasts: u64) {
        self.cut_where(|a, b| a == host || b == host);
        self.cut_number += 1;
        self.queue.push(self.now + lasts, Event::Fault(Fault::Heal(self.cut_number)));
    }

    /// Which host has this node id.
    pub fn host_of(&self, node: NodeId) -> Option<usize> {
        self.hosts.iter().position(|host| host.id == node)
    }
}
