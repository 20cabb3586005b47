//! A bounded, systematic search for violations of the membership contract. It applies each *change* (a fault or a
//! repair) from a list just before each frame that a node sends. The *depth* is the number of changes in a schedule.
//!
//! A run is determined by its scenario, so the explorer branches by playing the scenario again with one more step. A
//! change can affect the protocol only through the frames that follow it, so the send times of the run without that
//! step are the only times worth trying. At depth one they come from one interval between the clients' messages on the
//! settled ring. At depth two they come from the period in which the ring handles the first change. A failing branch is
//! an ordinary scenario, which can be printed and replayed.

use std::time::Duration;

use evensong_contract::{
    Action, Cause, Cluster, Engine, Nodes, Paths, Quorum, Scenario, Step, Transport, PROBE_INTERVAL,
};

use super::Player;

/// The failure timeout. The contract allows a gap of 2 s more, so with 2 s or less a second timeout would go unnoticed.
const TIMEOUT: Duration = Duration::from_secs(3);
/// The token timeout. It makes the limit for a hung daemon 4.4 s, and so different from the failure timeout.
const TOKEN: Duration = Duration::from_secs(2);
/// How long a restart takes.
const RESTART: Duration = Duration::from_millis(10);
/// How long a run continues after the last repair: a little longer than the contract allows a node to take to rejoin.
const AFTERMATH: Duration = Duration::from_millis(3250);
/// The most schedules for one cluster at depth one and two. If there are more, an evenly spaced sample is played.
const BUDGETS: [usize; 2] = [400, 12_000];

/// The clusters that are explored, by name.
pub fn clusters() -> Vec<(&'static str, Cluster)> {
    let majority = Quorum::default();
    let tie_breaker = Quorum { auto_tie_breaker: true, ..majority };
    let device = Quorum { device: Some(Duration::from_secs(5)), ..majority };
    let cluster = |nodes: usize, quorum: Quorum, transport: Transport| Cluster {
        quorum,
        transport,
        token: TOKEN,
        token_coefficient: Duration::ZERO,
        failure_timeout: Some(TIMEOUT),
        ..Cluster::new(nodes)
    };
    vec![
        ("2-two_node", cluster(2, Quorum { two_node: true, ..majority }, Transport::Knet)),
        ("2-auto_tie_breaker", cluster(2, tie_breaker, Transport::Knet)),
        ("2-device", cluster(2, device, Transport::Knet)),
        ("3-majority", cluster(3, majority, Transport::Knet)),
        ("3-wait_for_all", cluster(3, Quorum { wait_for_all: true, ..majority }, Transport::Udpu)),
        ("4-auto_tie_breaker", cluster(4, tie_breaker, Transport::Udpu)),
        ("5-majority", cluster(5, majority, Transport::Udpu)),
    ]
}

/// Actions that happen at once, and how long they last. If `lasts` is `None`, they last until the schedule's final
/// repair.
#[derive(Clone, Debug)]
struct Change {
    actions: Vec<Action>,
    lasts: Option<Duration>,
}

/// The schedules for one cluster, and how they were chosen.
#[derive(Debug)]
pub struct Exploration {
    /// The schedules.
    pub schedules: Vec<Scenario>,
    /// How many there would be without the budget.
    pub unbounded: usize,
    /// How many different changes are tried as the last change of a schedule.
    pub changes: usize,
}

/// Lists the schedules with exactly `depth` changes, which is 1 or 2.
pub fn explore(cluster: Cluster, depth: usize, player: Player) -> Exploration {
    let moments = |steps: &[Step], period: std::ops::Range<Duration>| {
        let parent = Scenario::new(cluster, steps.to_vec(), period.end);
        let sends = player.play_with_sends(&parent, Engine::Evensong, 0).1;
        let before = sends.into_iter().map(|at| at.saturating_sub(Duration::from_nanos(1)));
        Vec::from_iter(before.filter(|at| period.start < *at))
    };
    let settled = moments(&[], Duration::ZERO..PROBE_INTERVAL);
    let (parents, changes) = match depth {
        1 => (vec![(Vec::new(), settled)], all_changes(&cluster)),
        _ => {
            let parent = |first: &Change| {
                let (at, steps) = (settled[0], first.steps(settled[0]));
                let moments = moments(&steps, at..at + first.lasts.unwrap_or_default() + 2 * TIMEOUT);
                (steps, moments)
            };
            (all_changes(&cluster).iter().map(parent).collect(), second_changes(&cluster))
        }
    };
    let mut branches = Vec::new();
    for (steps, moments) in &parents {
        branches.extend(changes.iter().flat_map(|change| moments.iter().map(move |at| (steps, change, *at))));
    }
    let (unbounded, count) = (branches.len(), branches.len().min(BUDGETS[depth - 1]));
    let schedule = |number: usize| {
        let (steps, change, at) = branches[number * unbounded / count];
        finished(cluster, [steps.clone(), change.steps(at)].concat())
    };
    Exploration { schedules: (0..count).map(schedule).collect(), unbounded, changes: changes.len() }
}

impl Change {
    fn of(action: Action, lasts: Option<Duration>) -> Change {
        Change { actions: vec![action], lasts }
    }

    fn steps(&self, at: Duration) -> Vec<Step> {
        let repair = |action: &Action| Some(Step { at: at + self.lasts?, action: action.repair()? });
        self.actions
            .iter()
            .map(|action| Step { at, action: *action })
            .chain(self.actions.iter().filter_map(repair))
            .collect()
    }
}

/// Completes a schedule. Its faults last longer than the longest gap in delivery that the contract allows. They are
/// then repaired, and all nodes get time to rejoin.
fn finished(cluster: Cluster, mut steps: Vec<Step>) -> Scenario {
    let last = steps.iter().map(|step| step.at).max().unwrap_or_default();
    let has_hang = steps.iter().any(|step| matches!(step.action, Action::Hang(_)));
    let at = last + cluster.bounds().gap(if has_hang { Cause::Hang } else { Cause::Silence }) + PROBE_INTERVAL;
    let mut repairs = Vec::from_iter(steps.iter().filter_map(|step| step.action.repair()));
    repairs.dedup();
    steps.extend(repairs.into_iter().map(|action| Step { at, action }));
    Scenario::new(cluster, steps, at + AFTERMATH)
}

fn cut(from: Nodes, to: Nodes) -> Action {
    Action::Loss(100, Paths::one_way(from, to))
}

/// The directed links between the nodes.
fn links(cluster: &Cluster) -> impl Iterator<Item = (Nodes, Nodes)> {
    cluster.all().pairs().filter(|(from, to)| from != to).map(|(from, to)| (Nodes::one(from), Nodes::one(to)))
}

/// For each node: a restart, a crash that its sentinel process reports, a power failure, a hang, and pauses shorter and
/// longer than the failure timeout.
fn host_changes(cluster: &Cluster) -> Vec<Change> {
    let of_node = |node: usize| {
        [
            Change::of(Action::Kill(node), Some(RESTART)),
            Change::of(Action::Kill(node), None),
            Change::of(Action::PowerOff(node), None),
            Change::of(Action::Hang(node), None),
            Change::of(Action::Pause(node), Some(TIMEOUT * 9 / 10)),
            Change::of(Action::Pause(node), Some(TIMEOUT * 2)),
        ]
    };
    cluster.all().iter().flat_map(of_node).collect()
}

/// The candidates for the first change of a schedule: the faults of each node, and network cuts. With up to three
/// nodes, every set of directed links is cut. With more, each single link and each split into two sides is cut, in one
/// direction and in both. With a quorum device, each node is also cut off from the arbiter only, and from both the
/// arbiter and the other nodes.
fn all_changes(cluster: &Cluster) -> Vec<Change> {
    let links = Vec::from_iter(links(cluster));
    let mut cuts: Vec<Vec<Action>> = Vec::new();
    if cluster.nodes <= 3 {
        let chosen = |set: usize| links.iter().enumerate().filter(move |(bit, _)| set >> bit & 1 == 1);
        cuts.extend((1..1 << links.len()).map(|set| chosen(set).map(|(_, (from, to))| cut(*from, *to)).collect()));
    } else {
        let splits = Nodes::subsets(cluster.nodes).map(|side| (side, cluster.all() - side));
        for (from, to) in links.into_iter().chain(splits.filter(|(from, to)| !from.is_empty() && !to.is_empty())) {
            cuts.push(vec![cut(from, to)]);
            if from.iter().lt(to.iter()) {
                cuts.push(vec![Action::Loss(100, Paths::between(from, to))]);
            }
        }
    }
    for (node, arbiter) in cluster.all().iter().filter_map(|node| Some((node, Nodes::one(cluster.arbiter()?)))) {
        let others = [arbiter, arbiter | cluster.all().without(node)];
        cuts.extend(others.map(|others| vec![Action::Loss(100, Paths::between(Nodes::one(node), others))]));
    }
    cuts.into_iter().map(|actions| Change { actions, lasts: None }).chain(host_changes(cluster)).collect()
}

/// The candidates for the second change of a schedule: one directed link is cut, the network heals, or a node fails.
fn second_changes(cluster: &Cluster) -> Vec<Change> {
    let hosts = Nodes::up_to(cluster.hosts());
    let network = links(cluster).map(|(from, to)| cut(from, to)).chain([Action::Loss(0, Paths::between(hosts, hosts))]);
    network.map(|action| Change::of(action, None)).chain(host_changes(cluster)).collect()
}
