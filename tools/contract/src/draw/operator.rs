//! Schedules in which an operator stops, boots, adds and removes nodes, reloads, and overrides quorum.
//!
//! A schedule is a random walk: each step is drawn from those that make sense in the state that the earlier ones leave.

use std::time::Duration;

use super::{between, draw_cluster};
use crate::nodes::Nodes;
use crate::rng::Rng;
use crate::scenario::{Action, Edit, Paths, Scenario, Step};
use crate::state::State;

const SECOND: Duration = Duration::from_secs(1);

/// The scenario of a seed.
pub fn draw(seed: u64) -> Scenario {
    let mut rng = Rng::new(seed, 48);
    let cluster = draw_cluster(&mut rng, &[2, 2, 2, 3, 3, 3, 3, 4, 4, 5, 7]);
    let timeout = cluster.corosync_timeout();
    let mut walk = Walk { rng, state: State::new(&cluster), timeout, now: Duration::ZERO, steps: Vec::new() };
    match walk.rng.below(6) {
        0 => walk.power_failure(),
        1 => walk.shut_down(cluster.nodes.div_ceil(2)),
        2 | 3 => walk.shut_down(1),
        _ => walk.silence(),
    }
    for _ in 0..walk.rng.between(1, 3) {
        walk.step();
    }
    Scenario::new(cluster, walk.steps, walk.now)
}

struct Walk {
    rng: Rng,
    state: State,
    /// The longest time that corosync has needed to remove a node, with any configuration so far.
    timeout: Duration,
    now: Duration,
    steps: Vec<Step>,
}

impl Walk {
    fn take(&mut self, action: Action, then_wait: Duration) {
        let step = Step { at: self.now, action };
        self.state.apply(step).expect("the walk must take only possible steps");
        self.steps.push(step);
        self.timeout = self.timeout.max(self.state.cluster().corosync_timeout());
        self.now += then_wait;
    }

    /// Waits until every timeout has expired, and every node has had time to return.
    fn settle(&mut self) {
        self.now += self.timeout + 5 * SECOND;
    }

    fn any(&mut self, nodes: Nodes) -> usize {
        self.rng.pick(&Vec::from_iter(nodes.iter()))
    }

    /// The listed nodes without a daemon.
    fn stopped(&self) -> Nodes {
        self.state.cluster().listed() - self.state.running()
    }

    fn step(&mut self) {
        let (running, cluster) = (self.state.running(), *self.state.cluster());
        let lacks_quorum = !self.state.has_quorum(running, false);
        match self.rng.below(8) {
            _ if running.is_empty() => self.start_some(),
            0..=4 if lacks_quorum => {
                let node = self.any(running);
                self.take(Action::Override { node, votes: cluster.quorum.votes_of(running) }, 2 * SECOND);
            }
            0..=2 if running.len() > 1 => self.reload(),
            3..=5 if running.len() > 1 => self.restart(),
            _ if !self.stopped().is_empty() => self.start_some(),
            _ => self.silence(),
        }
    }

    fn power_failure(&mut self) {
        self.state.running().iter().for_each(|node| self.take(Action::PowerOff(node), Duration::ZERO));
        self.settle();
    }

    /// Stops daemons one by one. Most of their hosts are then switched off.
    fn shut_down(&mut self, count: usize) {
        for _ in 0..count {
            let node = self.any(self.state.running());
            self.take(Action::Stop(node), 2 * SECOND);
            if !self.rng.one_in(4) {
                self.take(Action::PowerOff(node), Duration::ZERO);
            }
        }
        self.settle();
    }

    /// Starts some of the stopped nodes, together or one after another.
    fn start_some(&mut self) {
        for _ in 0..=self.rng.index(self.stopped().len()) {
            let (node, wait) = (self.any(self.stopped()), between(&mut self.rng, SECOND, self.timeout));
            let wait = self.rng.pick(&[Duration::ZERO, wait]);
            self.take(Action::Start(node), wait);
        }
        self.settle();
    }

    /// Ends a daemon, and soon starts it or another one.
    fn restart(&mut self) {
        let node = self.any(self.state.running());
        let (end, wait) = match self.rng.below(3) {
            0 => (Action::Stop(node), 2 * SECOND),
            1 => (Action::Kill(node), self.rng.pick(&[SECOND / 10, SECOND])),
            _ => (Action::PowerOff(node), self.rng.pick(&[SECOND, self.timeout / 2, 2 * self.timeout])),
        };
        self.take(end, wait);
        let next = self.any(self.stopped());
        self.take(Action::Start(next), Duration::ZERO);
        self.settle();
    }

    /// Changes the nodelist, the token timeout or both, and then shows with a silence which timeout applies.
    fn reload(&mut self) {
        let cluster = *self.state.cluster();
        let mut edit = Edit { add: cluster.unlisted, ..Edit::default() };
        // votequorum does not accept a tie-breaker with every number of nodes.
        if !self.stopped().is_empty() && !cluster.quorum.auto_tie_breaker && !self.rng.one_in(4) {
            edit.remove = Nodes::one(self.any(self.stopped()));
        }
        if !self.rng.one_in(3) {
            edit.token = Some(self.rng.pick(&[1, 3, 10, 30, 30]) * SECOND);
        }
        self.take(Action::Reload(edit), 5 * SECOND);
        match edit.add.is_empty() {
            true => self.silence(),
            false => self.start_some(),
        }
    }

    /// A pause or cut that is either much shorter or longer than the timeout.
    fn silence(&mut self) {
        let (node, cluster) = (self.any(self.state.running()), *self.state.cluster());
        let fault =
            self.rng.pick(&[Action::Pause(node), Action::Pause(node), Action::Loss(100, Paths::of(node, &cluster))]);
        let lasts = match self.rng.one_in(2) {
            true => self.timeout + 3 * SECOND,
            false => between(&mut self.rng, cluster.token_timeout() / 4, cluster.token_timeout() * 3 / 4),
        };
        self.take(fault, lasts);
        self.take(fault.repair().expect("a silence must be able to end"), Duration::ZERO);
        self.settle();
    }
}
