//! Tells the overload that frames of 64 KiB in a fixed window cause from a fault of evensong, with two control runs.
//!
//! The controls use the stand-in for corosync, which is evensong with corosync's window and frame size. They show what
//! those two cause, not what corosync itself does.

use crate::check::Property;
use crate::options::{Corosync, Options};
use crate::run::{run, Outcome};

/// A failure that overload can cause, without the nodes, times and counts that differ between runs.
#[derive(Debug, PartialEq, Eq)]
enum Symptom<'a> {
    Violated(Property),
    /// The words of the reason. A frame that is larger than a queue never arrives.
    Stuck(Vec<&'a str>),
}

fn symptom(outcome: &Outcome) -> Option<Symptom<'_>> {
    match outcome {
        Outcome::Wrong(wrong) if matches!(wrong.property, Property::Starvation | Property::StableMembership) => {
            Some(Symptom::Violated(wrong.property))
        }
        Outcome::Stuck(text) => {
            Some(Symptom::Stuck(text.split(' ').filter(|word| !word.contains(char::is_numeric)).collect()))
        }
        Outcome::Wrong(_) | Outcome::Ok | Outcome::Crash(_) => None,
    }
}

/// Whether a mixed ring was overloaded, a ring of only stand-ins fails in the same way, and the run passes if the
/// stand-ins send nothing.
pub fn overloaded_by_corosync(options: &Options, outcome: &Outcome) -> bool {
    let (corosync, seen) = (options.corosync_hosts(), symptom(outcome));
    let mixed = !corosync.is_empty() && options.plain_hosts != Corosync::All.hosts();
    if options.knet.is_none() || options.shapes.is_empty() || !mixed || seen.is_none() {
        return false;
    }
    let mut silent = options.clone();
    silent.programs.iter_mut().filter(|spec| corosync.contains(&spec.host)).for_each(|spec| spec.rate = 0);
    let baseline = Options { plain_hosts: Corosync::All.hosts(), ..options.clone() };
    symptom(&run(baseline, 0).outcome) == seen && run(silent, 0).outcome == Outcome::Ok
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::Wrong;

    #[test]
    fn failures_are_the_same_only_if_they_differ_in_nothing_but_numbers() {
        let outcomes = |node: u32| {
            let wrong = |property| Outcome::Wrong(Box::new(Wrong { property, text: format!("node {node}") }));
            let stuck = |reason| Outcome::Stuck(format!("node {node} {reason}"));
            [wrong(Property::Starvation), wrong(Property::StableMembership), stuck("is alone"), stuck("lacks messages")]
        };
        for (a, mixed) in outcomes(1).iter().enumerate() {
            for (b, baseline) in outcomes(20).iter().enumerate() {
                assert_eq!(symptom(mixed) == symptom(baseline), a == b, "{mixed:?}, {baseline:?}");
            }
        }
    }
}
