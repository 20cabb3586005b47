//! The problems of whole groups of replicas: a durable group that lacks a working replica, and states that differ.

use std::collections::BTreeSet;

use evensong_proto::replica::{Activity, GROUP_PREFIX};

use super::advice::{Advice, Remedy};
use super::groups::{Group, Seat, State};
use super::{Cluster, Problem};
use crate::health::summary::Kind;

/// Most groups with a problem of their own. The others are counted, so that they do not fill the screen.
const GROUPS_MAX: usize = 8;
/// Most replicas of a group whose condition is spelled out.
const DESCRIBED_MAX: usize = 4;

/// One problem for each group that has any, the most endangered first.
pub fn problems(cluster: &Cluster<'_>, groups: &[Group<'_>]) -> Vec<Problem> {
    let mut groups = Vec::from_iter(groups);
    groups.sort_by_cached_key(|group| group.spare());
    let mut all = groups.into_iter().filter_map(|group| problem(cluster, group));
    let mut problems = Vec::from_iter(all.by_ref().take(GROUPS_MAX));
    let further = all.count();
    if further > 0 {
        let what = format!("Further groups of replicas with a problem, which evensong replica status lists: {further}");
        problems.push(Problem::new(Kind::ReplicaGroup, &[], what, Advice::none()));
    }
    problems
}

/// The problem of one group, if it has one.
pub fn problem(cluster: &Cluster<'_>, group: &Group<'_>) -> Option<Problem> {
    let faulty = faulty_seats(group);
    let differing = differing_nodes(group);
    if faulty.is_empty() && differing.is_empty() {
        return None;
    }
    let mut clauses = describe(cluster, &faulty);
    let advice = if differing.is_empty() {
        advice(group)
    } else {
        let names = cluster.layout.names(&differing);
        if is_undecided(group) {
            clauses.insert(0, format!("the states on {names} differ, and none has a majority"));
        } else {
            clauses.insert(0, format!("the state on {names} differed from the majority's, so its replica has stopped"));
        }
        Advice::new(Remedy::CorrectDivergence)
    };
    let mut what = format!("Group {}: {}", group.name, clauses.join("; "));
    if let Some(margin) = margin(group) {
        what += &format!(". {margin}");
    }
    let nodes = BTreeSet::from_iter(faulty.iter().map(|seat| seat.node).chain(differing));
    let problem = Problem::new(Kind::ReplicaGroup, &Vec::from_iter(nodes), what, advice);
    Some(Problem { group: Some(group.name.to_owned()), ..problem })
}

/// The replicas that a durable group should have, and that do not work.
fn faulty_seats<'a>(group: &'a Group<'_>) -> Vec<&'a Seat<'a>> {
    if !group.has_directories {
        return Vec::new();
    }
    let working = group.nodes_with(State::is_working);
    let mut faulty = Vec::new();
    for seat in &group.seats {
        let is_expected = group.expected().is_empty() || group.expected().binary_search(&seat.node).is_ok();
        if is_expected && seat.can_count(group.is_protected()) && !working.contains(&seat.node) {
            faulty.push(seat);
        }
    }
    faulty
}

/// Whether the states differ, and none has a majority.
fn is_undecided(group: &Group<'_>) -> bool {
    let running = group.seats.iter().filter(|seat| seat.state.is_running());
    running.filter_map(|seat| seat.report).any(|report| report.is_diverged)
}

/// The nodes with differing states that no failure names. The failure of a replica without a directory ends with it.
fn differing_nodes(group: &Group<'_>) -> Vec<u32> {
    if is_undecided(group) {
        return Vec::from_iter(group.nodes_with(State::is_running));
    }
    let Some(best) = group.best else { return Vec::new() };
    if group.has_directories || best.activity != Activity::Serving {
        return Vec::new();
    }
    let running = group.nodes_with(State::is_running);
    best.differing().iter().copied().filter(|node| !running.contains(node)).collect()
}

fn describe(cluster: &Cluster<'_>, faulty: &[&Seat<'_>]) -> Vec<String> {
    let nodes_in = |state: State| {
        let seats = faulty.iter().filter(|seat| seat.state == state);
        Vec::from_iter(BTreeSet::from_iter(seats.map(|seat| seat.node)))
    };
    let mut clauses = Vec::new();
    for seat in faulty.iter().filter(|seat| matches!(seat.state, State::Stopped | State::Behind)) {
        clauses.push(describe_replica(cluster, seat));
    }
    if clauses.len() > DESCRIBED_MAX {
        let further = clauses.split_off(DESCRIBED_MAX).len();
        clauses.push(format!("{further} more have stopped or are behind"));
    }
    let missing = nodes_in(State::Missing);
    if !missing.is_empty() {
        clauses.push(format!("the replica is missing on {}", cluster.layout.names(&missing)));
    }
    let waiting = nodes_in(State::Waiting);
    if !waiting.is_empty() {
        clauses.push(format!("the replica is not ready on {}", cluster.layout.names(&waiting)));
    }
    clauses
}

fn describe_replica(cluster: &Cluster<'_>, seat: &Seat<'_>) -> String {
    let mut text = format!("the replica on {} (process {})", cluster.layout.title(seat.node), seat.pid.unwrap_or(0));
    match (seat.state, seat.lag) {
        (State::Stopped, _) => text += " has stopped",
        (_, Some(lag @ 2..)) => text += &format!(" is behind by {lag} entries"),
        _ => text += " is behind",
    }
    let reason = seat.report.map_or("", |report| &report.reason);
    if !reason.is_empty() {
        text += &format!(" ({reason})");
    }
    text
}

/// The sentence that says how many more failures the group survives.
pub fn margin(group: &Group<'_>) -> Option<String> {
    let consequence = match group.spare()? {
        ..0 => "the group lacks its majority".to_owned(),
        0 => "one more failure would stop the group".to_owned(),
        1 => "the group would survive one more failure".to_owned(),
        spare => format!("the group would survive {spare} more failures"),
    };
    let working = group.voters_with(State::is_working);
    let mut text = format!("Working replicas: {working} of {}, so {consequence}", group.voters().len());
    let learners = group.expected().iter().filter(|node| !group.voters().contains(node)).count();
    if learners > 0 {
        text += &format!(". Further nodes, which count once their replicas have caught up: {learners}");
    }
    Some(text)
}

fn advice(group: &Group<'_>) -> Advice {
    let name = shell_word(group.name.strip_prefix(GROUP_PREFIX).unwrap_or(group.name));
    let running = group.voters_with(State::is_running);
    let mut advice = Advice::new(Remedy::RestartReplicas { name: &name });
    if !group.voters().is_empty() && running < group.majority() {
        advice = advice.and(Advice::new(Remedy::RecoverGroup));
    }
    if group.nodes_with(State::is_running).is_empty() {
        advice = advice.and(Advice::new(Remedy::RetireGroup { name: &name }));
    }
    advice
}

/// Any client can choose a group's name, so one that a shell would interpret stays out of an advised command.
fn shell_word(name: &str) -> &str {
    let is_plain = name.chars().all(|c| c.is_ascii_alphanumeric() || "._-:/".contains(c));
    if is_plain && name.starts_with(|c: char| c.is_ascii_alphanumeric()) {
        return name;
    }
    "GROUP"
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use evensong_proto::replica::Report;

    use super::*;
    use crate::health::diagnosis::groups::survey;
    use crate::health::diagnosis::{Layout, Member};
    use crate::health::summary::Summary;

    const VOTER: &str = "is=serving\tdir=/d\tprotected=1\tvoters=1,2,3\texpected=1,2,3";

    /// The text of the problem, if the nodes from 1 on send reports with these fields. An empty text stands for a
    /// member of the cpg group that sends none.
    fn problem_with(fields: &[&str]) -> Option<String> {
        let mut summaries = vec![Summary::default(); fields.len()];
        for (summary, fields) in summaries.iter_mut().zip(fields) {
            summary.roster.reports.extend(Report::decode(&format!("group=g\tpid=7\t{fields}")));
        }
        let members = (1..).zip(&summaries).map(|(node, it)| Member { node, summary: Some(it), ..Member::default() });
        let members = Vec::from_iter(members);
        let cluster = Cluster {
            layout: &Layout { discovery: true, ..Layout::default() },
            ring: 0,
            replica_groups: BTreeMap::from([("g".to_owned(), members.iter().map(|it| (it.node, 7)).collect())]),
            members,
            votes: None,
            tracked_votes: 0,
            awaited_tie_breaker: None,
            withheld: None,
            has_device: false,
            observed: Vec::new(),
        };
        problems(&cluster, &survey(&cluster)).pop().map(|problem| problem.what)
    }

    #[test]
    fn a_replica_without_reports_is_not_missed_but_can_be_behind() {
        assert_eq!(problem_with(&[VOTER, "", ""]), None);
        let expected = "Group g: the replica on node 3 (process 7) is behind by 9 entries. Working replicas: 2 of 3, \
                        so one more failure would stop the group";
        assert_eq!(problem_with(&[&format!("{VOTER}\tbehind=3,9"), "", ""]).as_deref(), Some(expected));
    }

    #[test]
    fn a_follower_does_not_stand_in_for_a_replica_with_a_directory() {
        let text = problem_with(&[VOTER, VOTER, "is=serving\tprotected=1"]).expect("a problem");
        assert!(text.contains("the replica is missing on node 3"), "{text}");
    }

    #[test]
    fn a_missing_learner_does_not_lower_the_margin() {
        let voter = format!("{VOTER},4");
        let text = problem_with(&[&voter, &voter, &voter]).expect("a problem");
        let end = "on node 4. Working replicas: 3 of 3, so the group would survive one more failure. Further nodes, \
                   which count once their replicas have caught up: 1";
        assert!(text.ends_with(end), "{text}");
    }

    #[test]
    fn a_group_without_directories_has_a_problem_only_if_its_states_differ() {
        let plain = "is=serving\tvoters=1,2,3\texpected=1,2,3\tremark=old";
        assert_eq!(problem_with(&[plain, plain]), None);
        let text = problem_with(&[plain, &format!("{plain}\tdiverged=1")]).expect("a problem");
        assert!(text.contains("the states on node 1, node 2 differ"), "{text}");
        let overruling = format!("{plain}\tcompared=1,1,1,2,1\tdiffering=3");
        let text = problem_with(&[&overruling, &overruling]).expect("a problem");
        assert!(text.contains("the state on node 3 differed"), "{text}");
        assert_eq!(problem_with(&[&overruling, &overruling, ""]), None);
    }

    #[test]
    fn no_advised_command_has_a_name_that_a_shell_would_interpret() {
        assert_eq!(["jobs-2", "a;b", "$(x)", "-y", ""].map(shell_word), ["jobs-2", "GROUP", "GROUP", "GROUP", "GROUP"]);
    }
}
