//! Random scenarios: mostly the clusters that users run, with faults that change over time, repeat, and hit a ring that
//! is already degraded. Most of them are inside the fault model.

use std::time::Duration;

use super::draw_quorum;
use crate::cluster::{Cluster, Transport};
use crate::nodes::Nodes;
use crate::rng::Rng;
use crate::scenario::{Action, Edit, Paths, Scenario, Step};

/// The milliseconds from the end of the last fault to the end of the scenario. They cover the longest time that the
/// contract allows for a node's return, 15 s.
const AFTERMATH: u64 = 18_000;

/// The milliseconds after which the ring has settled, so that a node which was off may start.
const SETTLING: u64 = 5000;

/// The scenario of a seed.
pub fn draw(seed: u64) -> Scenario {
    // 40 is the generator's `purpose`, which separates its numbers from those of other generators with this seed.
    let mut rng = Rng::new(seed, 40);
    let cluster = Cluster { stall_budget: seed.is_multiple_of(3), ..draw_cluster(&mut rng) };
    let timeout = cluster.failure().min(cluster.corosync_timeout()).as_millis() as u64;
    let mut script = Script { rng, cluster, timeout, steps: Vec::new() };
    let start = if cluster.nodes > 2 && script.rng.one_in(3) { script.degrade() } else { 0 };
    // If the ring was degraded, `repair` is the action that undoes that.
    let repair = script.steps.first().and_then(|step| step.action.repair());
    let end = script.fault(start);
    if repair.is_some() || script.rng.one_in(3) {
        let offset = script.rng.below(timeout);
        script.second_event(start + offset, repair);
    }
    script.finish(end, repair)
}

fn draw_cluster(rng: &mut Rng) -> Cluster {
    let nodes = rng.pick(&[2, 2, 2, 2, 3, 3, 3, 3, 3, 4, 5, 5]);
    let mut cluster = Cluster { quorum: draw_quorum(rng, nodes), ..Cluster::new(nodes) };
    // These token timeouts are the defaults of corosync 2 and of pcs, and the values that cloud vendors recommend.
    if rng.one_in(5) {
        cluster.token = Duration::from_secs(rng.pick(&[1, 5, 10, 10, 30]));
    }
    if rng.one_in(6) {
        cluster.failure_timeout = Some(Duration::from_secs(rng.pick(&[1, 1, 2, 30])));
    }
    if rng.one_in(8) {
        cluster.transport = Transport::Udpu;
    }
    if rng.one_in(if nodes > 3 { 2 } else { 6 }) {
        cluster.distant = Some((1 + rng.index(nodes), Duration::from_millis(rng.pick(&[2, 5, 20]))));
    }
    cluster
}

/// A scenario under construction. Times are in milliseconds.
struct Script {
    rng: Rng,
    cluster: Cluster,
    /// The shorter of the times after which evensong and corosync remove a silent node.
    timeout: u64,
    steps: Vec<Step>,
}

impl Script {
    fn at(&mut self, at: u64, action: Action) {
        self.steps.push(Step { at: Duration::from_millis(at), action });
    }

    fn lasting(&mut self, at: u64, lasts: u64, action: Action) {
        self.steps.extend(action.lasting(Duration::from_millis(at), Duration::from_millis(lasts)));
    }

    fn node(&mut self) -> usize {
        1 + self.rng.index(self.cluster.nodes)
    }

    fn hosts(&self) -> Nodes {
        Nodes::up_to(self.cluster.hosts())
    }

    /// Two different nodes.
    fn pair(&mut self) -> (Nodes, Nodes) {
        let one = self.node();
        let other = (one + self.rng.index(self.cluster.nodes - 1)) % self.cluster.nodes + 1;
        (Nodes::one(one), Nodes::one(other))
    }

    /// The two sides of a network fault: a node and the rest, the ends of a link, or two nodes and the rest.
    fn sides(&mut self) -> (Nodes, Nodes) {
        let (one, other) = self.pair();
        match self.rng.below(6) {
            0 => (one, other),
            1..=3 if self.cluster.nodes > 3 => (one | other, self.hosts() - one - other),
            _ => (one, self.hosts() - one),
        }
    }

    /// Takes a node out of the ring, by stopping it, isolating it or cutting one link. Returns a time by which the
    /// other nodes have settled.
    fn degrade(&mut self) -> u64 {
        let (node, (one, other)) = (self.node(), self.pair());
        let isolated = Paths::between(Nodes::one(node), self.hosts().without(node));
        let link = Paths::between(one, other);
        let cut = Action::Loss(100, self.rng.pick(&[isolated, link]));
        let action = if self.rng.one_in(4) { cut } else { Action::Stop(node) };
        self.at(0, action);
        match action {
            // After the longer wait, the next fault is the only one, and has the promises for one fault.
            Action::Stop(_) => self.rng.pick(&[SETTLING, self.cluster.failure().as_millis() as u64 + SETTLING]),
            _ => self.cluster.failure().max(self.cluster.corosync_timeout()).as_millis() as u64 + 5000,
        }
    }

    /// The random duration of a short fault. Its upper limit is drawn first: 1.5 s, half of `timeout`, or `timeout`.
    fn short_time(&mut self) -> u64 {
        let most = self.rng.pick(&[1500, 1500, self.timeout / 2, self.timeout]);
        self.rng.between(most / 4, most)
    }

    fn long_time(&mut self) -> u64 {
        self.rng.between(self.timeout + 1000, 3 * self.timeout + 1000)
    }

    /// Total or partial packet loss between two sides, in one direction or both.
    fn impairment(&mut self, (one, other): (Nodes, Nodes)) -> Action {
        let both = Paths::between(one, other);
        let paths = self.rng.pick(&[both, both, Paths::one_way(one, other), Paths::one_way(other, one)]);
        let percents: &[u8] =
            if self.rng.one_in(8) { &[95, 80, 50] } else { &[100, 100, 100, 100, 100, 20, 20, 10, 5] };
        Action::Loss(self.rng.pick(percents), paths)
    }

    /// Adds the main fault, and returns when it ends.
    fn fault(&mut self, start: u64) -> u64 {
        let (node, sides) = (self.node(), self.sides());
        let (impairment, cut) = (self.impairment(sides), Action::Loss(100, Paths::between(sides.0, sides.1)));
        let pause = self.rng.pick(&[Action::Pause(node), Action::Pause(node), Action::Hang(node)]);
        let outage = self.rng.pick(&[Action::Kill(node), Action::PowerOff(node), Action::Stop(node), pause]);
        let (short, long) = (self.short_time(), self.long_time());
        let (action, lasts, times) = match self.rng.below(18) {
            0..=3 => return self.changing(start, sides),
            4..=6 => (cut, long, 1),
            7..=9 => (impairment, long + self.timeout, 1),
            16 => (Action::Loss(self.rng.pick(&[20, 20, 5]), Paths::between(self.hosts(), self.hosts())), long, 1),
            10 | 17 => (outage, self.rng.pick(&[short, long]), self.rng.between(1, 2)),
            11 => (cut, self.timeout + 2000, self.rng.between(2, 4)),
            12 => (impairment, short, self.rng.between(1, 6)),
            13 | 14 => (pause, short, self.rng.between(2, 6)),
            // The fault is active half of the time for about 100 s, which is long enough to show whether a node that
            // keeps stalling the ring is removed.
            _ => {
                let action = self.rng.pick(&[pause, cut]);
                return self.repeated(start, action, (short, short), 50_000 / short + 1);
            }
        };
        let calm = if lasts > self.timeout { self.rng.between(4000, 12_000) } else { self.rng.between(500, 4000) };
        self.repeated(start, action, (lasts, calm), times)
    }

    /// Adds a fault `times` times, each for `lasts` and with `calm` in between. Returns when the last one ends.
    fn repeated(&mut self, start: u64, action: Action, (lasts, calm): (u64, u64), times: u64) -> u64 {
        for time in 0..times {
            self.lasting(start + time * (lasts + calm), lasts, action);
        }
        start + times * (lasts + calm) - calm
    }

    /// Adds a series of short network faults between the two sides, each followed by up to 0.7 s without a fault, and
    /// then a long cut. Returns when that cut ends.
    fn changing(&mut self, start: u64, sides: (Nodes, Nodes)) -> u64 {
        let mut now = start;
        for _ in 0..self.rng.between(1, 4) {
            let (lasts, action) = (self.short_time(), self.impairment(sides));
            self.lasting(now, lasts, action);
            now += lasts + self.rng.pick(&[0, 0, 300, 700]);
        }
        let lasts = self.long_time();
        self.lasting(now, lasts, Action::Loss(100, Paths::between(sides.0, sides.1)));
        now + lasts
    }

    /// Adds a second event, which can overlap the main fault. It is an operator's step, another fault or `repair`, which
    /// undoes what `degrade` has done.
    fn second_event(&mut self, at: u64, repair: Option<Action>) {
        let (node, (one, other), lasts) = (self.node(), self.pair(), self.short_time());
        match (repair.filter(|_| self.rng.one_in(2)), self.rng.below(9)) {
            (Some(repair), _) => self.at(at, repair),
            (None, 0) => self.lasting(at, 100, Action::Kill(node)),
            (None, 1) => self.lasting(at, lasts, Action::Pause(node)),
            (None, 2) => self.lasting(at, lasts, Action::Loss(100, Paths::between(one, other))),
            (None, 3) => self.at(at, Action::Reload(Edit::default())),
            (None, _) => self.lasting(at, lasts.max(1000), Action::Stop(node)),
        }
    }

    /// Repairs what is still broken, and leaves time for all nodes to return.
    fn finish(mut self, end: u64, repair: Option<Action>) -> Scenario {
        let last = self.steps.iter().map(|step| step.at.as_millis() as u64).fold(end, u64::max);
        if let Some(repair) = repair {
            self.at(last + SETTLING, repair);
        }
        Scenario::new(self.cluster, self.steps, Duration::from_millis(last + AFTERMATH))
    }
}
