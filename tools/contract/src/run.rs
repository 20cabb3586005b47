//! One run of a scenario: the recorded history together with the scenario's faults. It derives the facts that several
//! checks need, such as stalls, removals and losses of quorum.

use std::ops::Range;
use std::time::Duration;

use crate::bounds::{Bounds, Cause, AT_ONCE};
use crate::cluster::Cluster;
use crate::conditions::{Conditions, Faults};
use crate::history::{History, Record, View, PROBE_INTERVAL};
use crate::scenario::{Action, Scenario};
use crate::verdict::Severity;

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
    pub history: &'a History,
    /// What a violation of a time or of the members means in this run.
    pub severity: Severity,
    /// The bounds that the steps lead to, each with the period in which it applies.
    bounds: Vec<(Period, Bounds)>,
}

impl<'a> Run<'a> {
    pub fn new(scenario: &'a Scenario, history: &'a History) -> Run<'a> {
        assert_eq!(history.records.len(), scenario.cluster.nodes, "each node must have a record");
        let (cluster, conditions) = (scenario.cluster, Conditions::of(scenario));
        let (mut next, mut bounds) = (cluster.bounds(), vec![(Duration::ZERO..Duration::MAX, cluster.bounds())]);
        for state in conditions.during(Duration::ZERO..scenario.end()) {
            next.failure = next.failure.max(state.cluster().failure());
            next.stall_limit = next.stall_limit.max(state.cluster().stall_limit());
            next.rotation = cluster.rotation(|from, to| state.delay(from, to));
            if let Some((period, last)) = bounds.last_mut().filter(|(_, last)| *last != next) {
                period.end = state.since() + last.gap(Cause::Hang);
                bounds.push((state.since()..Duration::MAX, next));
            }
        }
        Run { scenario, cluster, conditions, history, severity: Severity::NoPromise, bounds }
    }

    /// This run, in which a violation of a time or of the members has this `severity`.
    pub fn judged_as(self, severity: Severity) -> Run<'a> {
        Run { severity, ..self }
    }

    /// The time within which a node that has contact again at `time` must be back.
    pub fn return_time(&self, time: Duration) -> Duration {
        let bounds = self.bounds(time);
        if self.severity == Severity::BrokenPromise {
            return bounds.promised_return();
        }
        bounds.back()
    }

    pub fn record(&self, node: usize) -> &'a Record {
        &self.history.records[node - 1]
    }

    pub fn resolution(&self) -> Duration {
        self.history.resolution
    }

    /// The bounds at a time. A ring can keep an old timeout after a reload, so they follow the longest timeouts so far.
    /// A delay that has ended counts for as long as any fault can have effects.
    pub fn bounds(&self, time: Duration) -> Bounds {
        let valid = self.bounds.iter().filter(|(period, _)| period.contains(&time)).map(|(_, bounds)| *bounds);
        valid
            .reduce(|earlier, later| Bounds { rotation: earlier.rotation.max(later.rotation), ..later })
            .expect("the periods must cover all times")
    }

    /// The loosest of the bounds during a period.
    pub fn longest_bounds(&self, period: &Period) -> Bounds {
        let valid = self.bounds.iter().filter(|(valid, _)| valid.start <= period.end && period.start < valid.end);
        let rotation = valid.map(|(_, bounds)| bounds.rotation).max().unwrap_or_default();
        Bounds { rotation, ..self.bounds(period.end) }
    }

    /// The time and the node of each override that lowers the expected votes. votequorum refuses a value below the
    /// votes that are present.
    pub fn overrides(&self) -> impl Iterator<Item = (Duration, usize)> + '_ {
        self.scenario.steps().iter().filter_map(|step| {
            let Action::Override { node, votes } = step.action else { return None };
            let (present, listed) =
                (self.view_at(node, step.at)?.members, self.conditions.at(step.at).cluster().listed());
            let [present, listed] = [present, listed].map(|nodes| self.cluster.quorum.votes_of(nodes));
            (present..listed).contains(&votes).then_some((step.at, node))
        })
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

    /// The view that results from a departure at this time. It can be reported just before or after that departure.
    pub fn view_after(&self, node: usize, departure: Duration) -> Option<&'a View> {
        self.record(node).views.iter().skip(1).find(|view| view.at + self.resolution() >= departure)
    }

    /// The node's last view before it entered the ring of `view`.
    pub fn view_before(&self, node: usize, view: &View) -> Option<&'a View> {
        self.record(node).views.iter().rfind(|earlier| earlier.ring < view.ring)
    }

    /// When `node` last had `other` in its ring and could exchange a packet with it, up to `time`.
    pub fn last_contact(&self, node: usize, other: usize, time: Duration) -> Duration {
        let had_contact = |period: &Period| {
            let state = self.conditions.at(period.start);
            period.start < time
                && state.runs(other)
                && state.loss_between(node, other) < 100
                && self.view_at(node, period.start).is_some_and(|view| view.members.contains(other))
        };
        self.periods().into_iter().rfind(had_contact).map_or(Duration::ZERO, |period| period.end.min(time))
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

    /// The period in which faults can have caused what happened in `period`. A fault can have effects for as long as
    /// the longest gap.
    pub fn with_lead(&self, period: &Period) -> Period {
        period.start.saturating_sub(self.bounds(period.end).gap(Cause::Hang))..period.end
    }

    /// The faults that can have caused what happened in a period.
    pub fn causes(&self, period: &Period) -> Faults {
        self.conditions.faults(self.with_lead(period))
    }

    /// The periods of at least `SHORTEST_STALL` in which `receiver` got no message from `sender`. A period ends early
    /// if the daemon of either node exits.
    pub fn gaps(&self, sender: usize, receiver: usize) -> Vec<Period> {
        let is_stall = |period: &Period| length(period) >= SHORTEST_STALL;
        let while_both_live = |Range { start, end }: Period| {
            start
                ..end
                    .min(self.conditions.daemon_end_time(sender, start))
                    .min(self.conditions.daemon_end_time(receiver, start))
        };
        let gaps = self.history.gaps(sender, receiver, &self.whole());
        gaps.into_iter().filter(is_stall).map(while_both_live).filter(is_stall).collect()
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

    /// The times at which quorate rings removed this node while its daemon still existed. Pacemaker would have fenced
    /// it each time.
    pub fn removals(&self, node: usize) -> Vec<Duration> {
        let mut removals = Vec::new();
        for witness in self.cluster.all().without(node).iter() {
            let record = self.record(witness);
            for (at, _) in record.departures.iter().filter(|(_, left)| *left == node) {
                // A witness that was itself removed, and merges without forming a ring of its own, also reports the
                // others as left and joined. It was removed if they had quorum without it, or if its timeout expired.
                let pauses = self.conditions.spans(Duration::ZERO..*at, |state| state.is_frozen(witness));
                let has_timed_out = pauses.last().is_some_and(|pause| {
                    length(pause) >= self.cluster.failure() && pause.end >= self.with_lead(&(*at..*at)).start
                });
                let lacks_witness = |it: &View| (it.quorate || has_timed_out) && !it.members.contains(witness);
                let is_own_return = |view: &&View| {
                    view.members.contains(node) && self.view_before(node, view).is_some_and(lacks_witness)
                };
                let next = self.view_after(witness, *at).filter(|view| !is_own_return(view));
                // The membership change itself can deliver messages of a daemon that has long ended.
                let delivered = record.deliveries.iter().rfind(|(time, from)| *from == node && *time + AT_ONCE < *at);
                let joined = record.views.iter().rfind(|view| view.at < *at && view.members.contains(node));
                let last_seen = delivered.map(|it| it.0).max(joined.map(|view| view.at)).unwrap_or_default();
                let has_same_daemon = self.conditions.daemon_end_time(node, last_seen) > *at;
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
