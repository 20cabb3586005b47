//! Writes a problem to the log and the history once it has lasted for a grace period, and again when it ends.
//!
//! The diagnosis of an incident can change while it lasts: a stalled ring waits first for one node and then for
//! another, or an absent node is first frozen and then silent. The end of each incident must nevertheless be reported
//! only once. A ring-wide problem is therefore identified by its kind alone, and an absence by the absent node.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use super::diagnosis::Problem;
use super::summary::Kind;
use crate::history::{event, Record};
use crate::log::{self, Subsystem};

/// Problems that end sooner than this are a normal part of starts, reloads and membership changes, and are not
/// reported.
const GRACE: Duration = Duration::from_secs(3);
/// A delivery stall may lead to fencing, so it is recorded sooner.
const DELIVERY_GRACE: Duration = Duration::from_millis(500);
/// The kinds of problem that concern the whole ring. The nodes that they name are not part of their identity.
const RING_WIDE: [Kind; 3] = [Kind::Delivery, Kind::Unstable, Kind::Overloaded];

#[derive(Debug)]
struct Alarm {
    /// When `update` first saw the problem. The grace period counts from here.
    noticed: Instant,
    /// The start of its reported duration: `Circumstances::progress` for a stall, and otherwise `noticed`.
    began: Instant,
    /// The problem as it was reported; `None` during the grace period.
    reported: Option<Problem>,
}

/// The state of the ring that `Alarms::update` needs in addition to the problems.
#[derive(Clone, Copy, Debug)]
pub struct Circumstances<'a> {
    /// The members of the ring.
    pub members: &'a [u32],
    /// The nodes that are expected but are not members.
    pub absent: &'a [u32],
    /// When a token last showed that all members had every frame, or had received more than before.
    pub progress: Instant,
    pub now: Instant,
}

/// What stays the same while a problem lasts.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Identity {
    kind: Kind,
    link: Option<u8>,
    nodes: Vec<u32>,
    /// The group and the process of a replica.
    replica: Option<(String, u32)>,
    /// The name of a group of replicas.
    group: Option<String>,
}

impl Identity {
    fn of(problem: &Problem) -> Identity {
        let nodes = if RING_WIDE.contains(&problem.kind) { Vec::new() } else { problem.nodes.clone() };
        let replica = problem.replica.as_ref().map(|replica| (replica.group.clone(), replica.pid));
        Identity { kind: problem.kind, link: problem.link, nodes, replica, group: problem.group.clone() }
    }
}

/// The current problems.
#[derive(Debug, Default)]
pub struct Alarms {
    current: BTreeMap<Identity, Alarm>,
    /// For each absent node: when its absence began, and the cause that was last reported.
    absences: BTreeMap<u32, (Instant, Option<Problem>)>,
    /// The members at the last update.
    members: Vec<u32>,
}

/// Why a problem is no longer listed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Ending {
    Ended,
    /// A node that it concerns has left the ring. The fault may last, and may be the reason for that.
    NodeLeft,
}

impl Alarms {
    /// Logs the problems that have begun or ended, and returns their history records.
    pub fn update(
        &mut self,
        problems: &[Problem],
        Circumstances { members, absent, progress, now }: Circumstances<'_>,
    ) -> Vec<Record> {
        let (mut before, mut raised) = (std::mem::take(&mut self.current), Vec::new());
        for problem in problems {
            let (began, grace) = if problem.kind == Kind::Delivery { (progress, DELIVERY_GRACE) } else { (now, GRACE) };
            let key = Identity::of(problem);
            let earlier = before.remove(&key).unwrap_or(Alarm { noticed: now, began, reported: None });
            let alarm = self.current.entry(key).or_insert(earlier);
            if alarm.reported.is_none() && now - alarm.noticed >= grace {
                alarm.reported = Some(problem.clone());
                raised.push(problem);
            }
        }
        let ended = before.into_values().filter_map(|alarm| Some((alarm.began, alarm.reported?)));
        // A problem that explains an absence ends with that absence, not when its diagnosis changes.
        let mut ended = Vec::from_iter(ended.filter(|(_, problem)| problem.absent.is_empty()));
        ended.extend(self.follow_absences(absent, &raised, now));
        let mut records = Vec::new();
        for (began, problem) in &ended {
            records.push(resolve(problem, self.ending(problem, members), now - *began));
        }
        records.extend(raised.into_iter().map(raise));
        self.members = members.to_vec();
        records
    }

    /// Why `problem` is no longer listed on a ring of these `members`.
    fn ending(&self, problem: &Problem, members: &[u32]) -> Ending {
        // These two sorts of problems are followed whichever nodes are members.
        if !problem.absent.is_empty() || RING_WIDE.contains(&problem.kind) {
            return Ending::Ended;
        }
        let is_outside = |node: &u32| !members.contains(node);
        let names_former_member = problem.nodes.iter().any(is_outside);
        // The problem of a link may name only the end that has stayed.
        let is_between_nodes = problem.link.is_some() && problem.kind != Kind::LocalLink;
        let has_lost_member = self.members.iter().any(is_outside);
        if names_former_member || (is_between_nodes && has_lost_member) {
            Ending::NodeLeft
        } else {
            Ending::Ended
        }
    }

    /// Updates `absences`, and returns the start time and last cause of each absence that has ended.
    fn follow_absences(&mut self, absent: &[u32], raised: &[&Problem], now: Instant) -> Vec<(Instant, Problem)> {
        let mut before = std::mem::take(&mut self.absences);
        for node in absent {
            let (since, cause) = before.remove(node).unwrap_or((now, None));
            let new = raised.iter().find(|problem| problem.absent.contains(node));
            self.absences.insert(*node, (since, new.map(|problem| (*problem).clone()).or(cause)));
        }
        let mut ended: Vec<(Instant, Problem)> = Vec::new();
        for (since, cause) in before.into_values().filter_map(|(since, cause)| Some((since, cause?))) {
            // If several nodes are absent for the same cause, that cause ends only when none of them is absent any
            // more.
            let lasts = self.absences.values().any(|(_, other)| other.as_ref() == Some(&cause));
            if !lasts && !ended.iter().any(|(_, other)| *other == cause) {
                ended.push((since, cause));
            }
        }
        ended
    }
}

fn raise(problem: &Problem) -> Record {
    if is_logged_here(problem) {
        let separator = if problem.advice.is_empty() { "" } else { ". " };
        log::warning!(Subsystem::Main, "{}{separator}{}", problem.what, problem.advice);
    }
    record(event::PROBLEM, problem)
}

fn resolve(problem: &Problem, ending: Ending, duration: Duration) -> Record {
    let (seconds, what) = (duration.as_secs(), &problem.what);
    let mut record = record(event::RESOLVED, problem).lasting(duration);
    let line = match ending {
        Ending::Ended => format!("Ended after {seconds} s: {what}"),
        Ending::NodeLeft => {
            record.text = format!("No longer observed, because a node has left the ring: {what}");
            format!("No longer observed after {seconds} s, because a node has left the ring: {what}")
        }
    };
    if is_logged_here(problem) {
        log::notice!(Subsystem::Main, "{line}");
    }
    record
}

/// Whether this module logs the problem. The core logs the three excluded kinds itself, with reminders.
fn is_logged_here(problem: &Problem) -> bool {
    !matches!(problem.kind, Kind::Delivery | Kind::Unstable | Kind::BlockedGroup)
}

fn record(event: &str, Problem { kind, nodes, link, what, .. }: &Problem) -> Record {
    Record { cause: Some(kind.name()), charged: nodes.clone(), link: *link, ..Record::new(event, what) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::health::diagnosis::Advice;

    /// Calls `update` once per second for 40 s, and returns the records. `state` gives the problem and the absent nodes
    /// for each second.
    fn play(state: impl Fn(u64) -> (Option<(Kind, &'static [u32])>, &'static [u32])) -> Vec<String> {
        let (mut alarms, start, mut recorded) = (Alarms::default(), Instant::now(), Vec::new());
        for second in 0..40 {
            let (problem, absent) = state(second);
            let problem = problem.map(|(kind, nodes)| Problem {
                absent: absent.to_vec(),
                ..Problem::new(kind, nodes, "", Advice::passed_on(""))
            });
            let now = start + Duration::from_secs(second);
            let circumstances = Circumstances { members: &[1, 2], absent, progress: start, now };
            for Record { event, cause, duration_ms, .. } in alarms.update(problem.as_slice(), circumstances) {
                recorded.push(format!("{second} {event} {} {}", cause.unwrap_or_default(), duration_ms.unwrap_or(0)));
            }
        }
        recorded
    }

    #[test]
    fn a_stall_has_one_begin_and_one_end_with_its_whole_duration() {
        let waits_for: [&[u32]; 3] = [&[], &[3], &[2, 3]];
        let recorded = play(|at| ((2..17).contains(&at).then(|| (Kind::Delivery, waits_for[at as usize / 6])), &[]));
        // The stall is noticed at second 2 and recorded at the next update. Its duration counts from
        // `Circumstances::progress`, which is second 0.
        assert_eq!(recorded, ["3 problem delivery 0", "17 resolved delivery 17000"]);
    }

    /// The text with which the problem of a link to the `blamed` nodes ends, on a ring that then has these `members`.
    fn end_of_link_problem(blamed: &[u32], members: &[u32]) -> String {
        let (mut alarms, start) = (Alarms::default(), Instant::now());
        let down = Problem { link: Some(0), ..Problem::new(Kind::LinkDown, blamed, "Down", Advice::passed_on("")) };
        let before = Circumstances { members: &[1, 2, 3], absent: &[], progress: start, now: start };
        alarms.update(std::slice::from_ref(&down), before);
        assert_eq!(alarms.update(&[down], Circumstances { now: start + GRACE, ..before }).len(), 1);
        let mut records = alarms.update(&[], Circumstances { members, now: start + 2 * GRACE, ..before });
        assert_eq!(records.len(), 1);
        records.remove(0).text
    }

    #[test]
    fn the_fault_of_a_link_is_not_said_to_end_when_a_node_at_its_end_is_removed() {
        assert_eq!(end_of_link_problem(&[3], &[1, 2, 3]), "Down");
        let hidden = "No longer observed, because a node has left the ring: Down";
        assert_eq!(end_of_link_problem(&[3], &[1, 2]), hidden);
        assert_eq!(end_of_link_problem(&[3], &[3]), hidden, "as seen by the removed node");
    }

    #[test]
    fn an_absence_ends_when_the_node_is_back() {
        let recorded = play(|at| match at {
            0..10 => (Some((Kind::Frozen, &[3])), &[3]),
            10..20 => (Some((Kind::Silent, &[3])), &[3]),
            20..22 => (Some((Kind::Apart, &[3])), &[3]),
            _ => (None, &[]),
        });
        assert_eq!(recorded, ["3 problem frozen 0", "13 problem silent 0", "22 resolved silent 22000"]);
    }
}
