//! The frontier: the worst disturbance of each kind that an engine tolerates.
//!
//! Each kind has a *ladder* of intensities. A run on one rung disturbs the last node, which should stay. It then cuts
//! that node off until it is removed, and lets it return under the same disturbance. The search bisects the ladder, so
//! it assumes that an engine which fails on a rung also fails above it. A link that flaps in step with the pings can
//! break that assumption, and make a result too low.

use std::fmt;
use std::time::Duration;

use crate::cluster::{Cluster, Quorum};
use crate::history::History;
use crate::nodes::Nodes;
use crate::run::{Period, Run};
use crate::scenario::{Action, Limit, Paths, Scenario, Step};
use crate::verdict::Engine;

/// The number of intensities of each kind.
const RUNGS: usize = 7;
/// A difference between the engines counts if it shows in these runs of each.
const REPEATS: [u32; 3] = [0, 1, 2];
const ENGINES: [Engine; 2] = [Engine::Evensong, Engine::Corosync];

/// A kind of disturbance.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Axis {
    Delay,
    Jitter,
    Queueing,
    Loss,
    Bandwidth,
    PacketRate,
    Pauses,
    Flapping,
}

/// Each axis with its name and its rungs. Times are percentages of the token timeout.
const AXES: [(Axis, &str, [u32; RUNGS]); 8] = [
    (Axis::Delay, "delay", [2, 5, 10, 20, 30, 50, 100]),
    (Axis::Jitter, "jitter", [2, 5, 10, 20, 40, 70, 140]),
    (Axis::Queueing, "queueing", [7, 14, 25, 40, 70, 120, 200]),
    (Axis::Loss, "loss", [2, 5, 10, 20, 30, 45, 60]),
    (Axis::Bandwidth, "bandwidth", [1024, 256, 128, 64, 32, 16, 8]),
    (Axis::PacketRate, "packet rate", [1000, 300, 100, 50, 25, 12, 6]),
    (Axis::Pauses, "pauses", [7, 14, 25, 50, 90, 140, 200]),
    (Axis::Flapping, "flapping", [3, 7, 14, 25, 50, 110, 180]),
];

/// What a run has shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Outcome {
    /// No member was lost before the cut.
    pub stays: bool,
    /// All nodes were in one quorate ring after the cut.
    pub returns: bool,
}

/// One kind of disturbance in one cluster.
#[derive(Clone, Copy, Debug)]
pub struct Ladder {
    axis: Axis,
    name: &'static str,
    rungs: [u32; RUNGS],
    cluster: Cluster,
}

/// How far both engines get on a ladder, by one criterion.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Frontier {
    /// The highest intensity that evensong tolerates, with its unit.
    pub evensong: String,
    /// The same for corosync.
    pub corosync: String,
    /// The engine that tolerates more, if that has repeated.
    pub better: Option<Engine>,
}

/// A path so narrow that chance decides a single run. The engines are compared by how often the node stays.
#[derive(Clone, Copy, Debug)]
pub struct NarrowPath(Ladder);

impl NarrowPath {
    /// The runs of each engine.
    pub const RUNS: u32 = 32;

    /// The limits around the frontier of three nodes with the default timers.
    pub fn all() -> Vec<NarrowPath> {
        let limits = [(Axis::Bandwidth, 16)].into_iter().chain([12, 8, 7, 6].map(|rate| (Axis::PacketRate, rate)));
        Vec::from_iter(limits.map(|(axis, limit)| {
            NarrowPath(Ladder { axis, name: "narrow path", rungs: [limit; RUNGS], cluster: Cluster::new(3) })
        }))
    }

    /// A ladder whose rungs all have this limit.
    pub fn ladder(&self) -> Ladder {
        self.0
    }

    /// The first part of the ladder's scenario, in which the node should stay.
    pub fn scenario(&self) -> Scenario {
        let end = self.0.cut().start;
        Scenario::new(self.0.cluster, self.0.disturbance(0, Duration::ZERO..end), end)
    }
}

impl fmt::Display for NarrowPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.intensity(1))
    }
}

impl Ladder {
    /// Every kind of disturbance, with default and cloud timers, and with two and three nodes.
    pub fn all() -> Vec<Ladder> {
        let clusters = [(3, 2), (3, 3), (30, 2), (30, 3)].map(|(token, nodes): (u64, usize)| Cluster {
            quorum: Quorum { two_node: nodes == 2, ..Quorum::default() },
            token: Duration::from_secs(token),
            ..Cluster::new(nodes)
        });
        clusters
            .iter()
            .flat_map(|&cluster| AXES.map(|(axis, name, rungs)| Ladder { axis, name, rungs, cluster }))
            .collect()
    }

    fn time(&self, rung: usize) -> Duration {
        self.cluster.token_timeout() * self.rungs[rung] / 100
    }

    /// The intensity of the highest of the first `passed` rungs.
    fn intensity(&self, passed: usize) -> String {
        let Some(rung) = passed.checked_sub(1) else { return "none".to_owned() };
        let intensity = match self.axis {
            Axis::Loss => format!("{} %", self.rungs[rung]),
            Axis::Bandwidth => format!("{} kbit/s", self.rungs[rung]),
            Axis::PacketRate => format!("{} packets/s", self.rungs[rung]),
            _ => format!("{:.2} s", self.time(rung).as_secs_f64()),
        };
        intensity + if passed == RUNGS { " (last rung)" } else { "" }
    }

    fn disturbance(&self, rung: usize, period: Period) -> Vec<Step> {
        let (node, time, value) = (self.cluster.nodes, self.time(rung), self.rungs[rung]);
        let paths = Paths::of(node, &self.cluster);
        let steady = match self.axis {
            Axis::Delay => Action::Delay(time, time, paths),
            Axis::Jitter => Action::Delay(Duration::ZERO, time, paths),
            Axis::Loss => Action::Loss(value as u8, paths),
            Axis::Bandwidth => Action::Limit(node, Some(Limit::Kilobits(value))),
            Axis::PacketRate => Action::Limit(node, Some(Limit::Packets(value))),
            Axis::Queueing => {
                return Action::Queue(true, Paths::one_way(paths.to, Nodes::one(node))).recurring(
                    period,
                    time,
                    time / 3,
                )
            }
            Axis::Pauses => return Action::Pause(node).recurring(period, time, time),
            Axis::Flapping => return Action::Loss(100, paths).recurring(period, time, time),
        };
        steady.lasting(period.start, period.end - period.start).to_vec()
    }

    /// When the node is cut off. The disturbance runs equally long before and after that.
    fn cut(&self) -> Period {
        let timeout = self.cluster.corosync_timeout();
        let start = (3 * timeout).max(Duration::from_secs(60));
        start..start + 2 * timeout
    }

    fn scenario(&self, rung: usize) -> Scenario {
        let (cut, paths) = (self.cut(), Paths::of(self.cluster.nodes, &self.cluster));
        let end = cut.end + cut.start;
        let mut steps = self.disturbance(rung, Duration::ZERO..cut.start);
        steps.extend(Action::Loss(100, paths).lasting(cut.start, cut.end - cut.start));
        steps.extend(self.disturbance(rung, cut.end..end));
        Scenario::new(self.cluster, steps, end)
    }

    /// Evaluates a run of one of this ladder's scenarios. If a daemon has crashed, the run fails both criteria.
    pub fn outcome(&self, scenario: &Scenario, history: &History) -> Outcome {
        let (run, all, cut) = (Run::new(scenario, history), self.cluster.all(), self.cut());
        let is_back = |node: usize, time: Duration| {
            run.view_at(node, time).is_some_and(|view| view.at > cut.end && view.quorate && view.members == all)
        };
        let is_valid = history.broken.is_none();
        Outcome {
            stays: is_valid && history.first_departure().is_none_or(|(at, ..)| at > cut.start),
            returns: is_valid && run.periods().iter().any(|period| all.iter().all(|node| is_back(node, period.start))),
        }
    }

    /// Finds the frontiers for staying and for returning. `play` gets a scenario, an engine and a run number. It is
    /// asked for some runs twice, also at the same time, and should remember their outcomes. A run takes minutes, so
    /// only those that depend on each other are played in turn.
    pub fn climb(&self, play: impl Fn(&Scenario, Engine, u32) -> Outcome + Sync) -> [Frontier; 2] {
        let criteria: [fn(Outcome) -> bool; 2] = [|it| it.stays, |it| it.returns];
        side_by_side(criteria, |criterion| {
            let passes =
                |engine: Engine, rung: usize, number: u32| criterion(play(&self.scenario(rung), engine, number));
            let [evensong, corosync] = side_by_side(ENGINES, |engine| bisect(|rung| passes(engine, rung, 0)));
            let leader = if evensong > corosync { Engine::Evensong } else { Engine::Corosync };
            let repeats = |rung: usize| {
                let agrees =
                    |number: u32| side_by_side(ENGINES, |it| passes(it, rung, number) == (it == leader)) == [true; 2];
                side_by_side(REPEATS, agrees).iter().all(|agrees| *agrees)
            };
            let better = (evensong.min(corosync)..evensong.max(corosync)).any(repeats).then_some(leader);
            Frontier { evensong: self.intensity(evensong), corosync: self.intensity(corosync), better }
        })
    }
}

/// The number of rungs that pass. Each try takes minutes, and `partition_point` would make one more.
fn bisect(passes: impl Fn(usize) -> bool) -> usize {
    let mut open = 0..RUNGS;
    while !open.is_empty() {
        let rung = open.start.midpoint(open.end);
        open = if passes(rung) { rung + 1..open.end } else { open.start..rung };
    }
    open.start
}

/// Does the work for all items at the same time.
fn side_by_side<I: Send, T: Send, const N: usize>(items: [I; N], work: impl Fn(I) -> T + Sync) -> [T; N] {
    let work = &work;
    std::thread::scope(|scope| {
        items.map(|item| scope.spawn(move || work(item))).map(|thread| thread.join().expect("a run must not panic"))
    })
}

impl fmt::Display for Ladder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let timers = if self.cluster.token == Cluster::new(self.cluster.nodes).token { "default" } else { "cloud" };
        write!(f, "{}, {} nodes, {timers} timers", self.name, self.cluster.nodes)
    }
}
