//! One run of a scenario: the recorded history together with the scenario's faults. It derives the facts that several
//! checks need, such as stalls, removals and losses of quorum.

use std::ops::Range;
use std::time::Duration;

use crate::cluster::Cluster;
use crate::conditions::{Conditions, Faults, State};
use crate::history::{History, Record, View, PROBE_INTERVAL};
use crate::nodes::Nodes;
use crate::properties::GAP_MARGIN;
use crate::scenario::{Action, Scenario};

/// A delay of a message by at least this much is a stall of the ring.
const STALL: Duration = Duration::from_millis(600);
/// The shortest time between two deliveries that counts as a stall: the normal interval of the messages, plus `STALL`.
pub const SHORTEST_STALL: Duration = STALL.saturating_add(PROBE_INTERVAL);

/// A period of time.
pub type Period = Range<Duration>;

pub fn length(period: &Period) -> Duration {
    period.end - period.start
}

pub fn overlap(one: &Period, other: &Period) -> Duration {
    one.end.min(other.end).saturating_sub(one.start.max(other.start))
}

/// Formats a time for a violation message.
pub fn seconds(time: Duration) -> String {
    format!("{:.3} s", time.as_secs_f64())
}

/// One run of a scenario.
pub struct Run<'a> {
    pub scenario: &'a Scenario,
    pub cluster: Cluster,
    pub conditions: Conditions,
    history: &'a History,
}

impl<'a> Run<'a> {
    pub fn new(scenario: &'a Scenario, history: &'a History) -> Run<'a> {
        assert_eq!(history.records.len(), scenario.cluster.nodes, "each node must have a record");
        Run { scenario, cluster: scenario.cluster, conditions: Conditions::of(scenario), history }
    }

    pub fn record(&self, node: usize) -> &'a Record {
        &self.history.records[node - 1]
    }

    pub fn resolution(&self) -> Duration {
        self.history.resolution
    }

    pub fn whole(&self) -> Period {
        Duration::ZERO..self.scenario.end()
    }

    /// The node's latest view at this time. `None` if it has no daemon then, or that daemon has not reported a view
    /// yet.
    pub fn view_at(&self, node: usize, time: Duration) -> Option<&'a View> {
        let started = self.conditions.at(time).started(node)?;
        self.record(node).views.iter().rfind(|view| view.at <= time).filter(|view| view.at >= started)
    }

    /// The periods in which neither the conditions nor any view changed.
    pub fn periods(&self) -> Vec<Period> {
        let views = self.history.records.iter().flat_map(|record| &record.views).map(|view| view.at);
        let steps = self.scenario.steps().iter().map(|step| step.at);
        let mut times = Vec::from_iter(views.chain(steps).filter(|time| *time < self.scenario.end()));
        times.push(self.scenario.end());
        times.sort_unstable();
        times.dedup();
        times.windows(2).map(|pair| pair[0]..pair[1]).collect()
    }

    /// The faults that can have caused what happened in a period. A fault can have effects for up to *S* + 2 s, where
    /// *S* is the timeout for a hung daemon, so faults up to that long before the period count too.
    pub fn causes(&self, period: &Period) -> Faults {
        self.conditions.faults(period.start.saturating_sub(self.cluster.stall_limit() + GAP_MARGIN)..period.end)
    }

    /// The periods of at least `SHORTEST_STALL` in which `receiver` got no message from `sender`. A period ends early
    /// if the daemon of either node exits.
    pub fn gaps(&self, sender: usize, receiver: usize) -> Vec<Period> {
        let deliveries = self.record(receiver).deliveries.iter().filter(|(_, from)| *from == sender);
        let mut times = vec![Duration::ZERO];
        times.extend(deliveries.map(|(at, _)| *at).filter(|at| *at < self.scenario.end()));
        times.push(self.scenario.end());
        let is_stall = |period: &Period| length(period) >= SHORTEST_STALL;
        let while_both_live = |Range { start, end }: Period| {
            start
                ..end
                    .min(self.conditions.daemon_end_time(sender, start))
                    .min(self.conditions.daemon_end_time(receiver, start))
        };
        times.windows(2).map(|pair| pair[0]..pair[1]).filter(is_stall).map(while_both_live).filter(is_stall).collect()
    }

    /// The periods in which a node's ring delivered nothing, not even the node's own messages.
    pub fn stalls(&self, node: usize) -> Vec<Period> {
        self.gaps(node, node)
    }

    /// The longest stall of any node. The time for which that node itself was not running is deducted, by moving the
    /// start of the returned period.
    pub fn longest_stall(&self) -> Period {
        self.longest_stall_where(|_, _| true)
    }

    /// The longest of the stalls that end in a quorate ring. A node that is being removed ends its stall in a ring
    /// without quorum, so that stall does not count.
    pub fn longest_gap(&self) -> Period {
        let is_quorate = |node: usize, time: Duration| self.view_at(node, time).is_some_and(|view| view.quorate);
        self.longest_stall_where(|node, stall| is_quorate(node, stall.end + self.resolution()))
    }

    fn longest_stall_where(&self, counts: impl Fn(usize, &Period) -> bool) -> Period {
        let mut stalls = Vec::new();
        for node in self.cluster.all().iter() {
            for stall in self.stalls(node).into_iter().filter(|stall| counts(node, stall)) {
                let not_running = self.conditions.spans(stall.clone(), |state| !state.runs(node));
                stalls.push(stall.start + not_running.iter().map(length).sum::<Duration>()..stall.end);
            }
        }
        stalls.into_iter().max_by_key(length).unwrap_or_default()
    }

    /// Whether a ring has removed one end of a bad link, and the scenario has another fault after the link went bad.
    /// The effect of that later fault depends on which end was kept, and neither evensong nor corosync can know in
    /// advance which end is the better one.
    pub fn has_fault_after_link_choice(&self) -> bool {
        let mut departures = self.history.records.iter().flat_map(|record| &record.departures);
        let is_choice = |at: Duration| {
            self.conditions
                .during(at.saturating_sub(self.cluster.corosync_timeout())..at)
                .iter()
                .any(State::could_keep_either_end)
        };
        self.conditions.has_fault_after_choice() && departures.any(|(at, _)| is_choice(*at))
    }

    /// The time until which a restarted daemon among `nodes` may withhold quorum; zero if none may. A node that is now
    /// unreachable may still report quorum because it counts on a promise that the daemon made before its restart (see
    /// "Quorum after a restart" in docs/FAILOVER.md).
    pub fn promises_end(&self, nodes: Nodes, time: Duration) -> Duration {
        let state = self.conditions.at(time);
        let is_partitioned = (self.cluster.all() - nodes).iter().any(|it| !state.in_contact(nodes | Nodes::one(it)));
        let restarted = nodes.iter().filter_map(|node| state.started(node)).filter(|at| !at.is_zero()).max();
        restarted.filter(|_| is_partitioned).map_or(Duration::ZERO, |at| at + self.cluster.failure())
    }

    /// The times at which quorate rings removed this node while its daemon still existed. Pacemaker would have fenced
    /// it each time.
    pub fn removals(&self, node: usize) -> Vec<Duration> {
        let mut removals = Vec::new();
        for witness in self.cluster.all().without(node).iter() {
            let record = self.record(witness);
            for (at, _) in record.departures.iter().filter(|(_, left)| *left == node) {
                // The view that results from a departure can be reported just before or after that departure, so the
                // search starts slightly earlier.
                let next = record.views.iter().find(|view| view.at + self.resolution() >= *at);
                let last_seen = record.deliveries.iter().rfind(|(time, from)| *from == node && time < at);
                let has_same_daemon =
                    self.conditions.daemon_end_time(node, last_seen.map_or(Duration::ZERO, |it| it.0)) > *at;
                if has_same_daemon && next.is_some_and(|view| view.quorate) {
                    removals.push(*at);
                }
            }
        }
        removals.sort_unstable();
        removals
    }

    /// The periods from each loss of quorum, and from each start of a daemon, until the node has quorum or its daemon
    /// ends.
    pub fn losses_of_quorum(&self, node: usize) -> Vec<Period> {
        let views = &self.record(node).views;
        let is_loss = |next: &usize| {
            let (before, after) = (views[next - 1], views[*next]);
            before.quorate && !after.quorate && self.conditions.daemon_end_time(node, before.at) >= after.at
        };
        // Each loss or start is a pair: its time, and the index of the first view that can end it.
        let losses = (1..views.len()).filter(is_loss).map(|next| (views[next].at, next));
        let starts = self.scenario.steps().iter().filter(|step| step.action == Action::Start(node));
        let starts = starts.map(|step| (step.at, views.partition_point(|view| view.at < step.at).max(1)));
        let period = |(start, next): (Duration, usize)| {
            let regained = views.iter().skip(next).find(|view| view.quorate);
            start..regained.map_or(Duration::MAX, |view| view.at).min(self.conditions.daemon_end_time(node, start))
        };
        losses.chain(starts).map(period).collect()
    }
}
