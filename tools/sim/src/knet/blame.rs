//! Decides whether a failed run of a mixed ring is due to corosync's traffic or to a bug in evensong.
//!
//! Over knet, corosync sends frames of up to 64 KiB with a fixed window, which can overload a slow network. Two control
//! runs separate that case from others. They use the *stand-in* for corosync, which is evensong with corosync's window
//! and frame size. They therefore show the effect of those two settings, and not the behaviour of real corosync.

use evensong_core::config::TotemConfig;

use crate::check::Property;
use crate::options::{Corosync, Options};
use crate::run::{run, Outcome};
use crate::shaper::Side;

/// A kind of failure that overload can cause. It omits node ids, times and counts, which differ between runs.
#[derive(Debug, PartialEq, Eq)]
enum Symptom<'a> {
    Violated(Property),
    /// The run did not settle in time, for example because a frame is larger than a queue and never arrives. Holds the words of
    /// the reason that contain no digits.
    Stuck(Vec<&'a str>),
}

fn symptom(outcome: &Outcome) -> Option<Symptom<'_>> {
    match outcome {
        Outcome::Wrong(wrong) if matches!(wrong.property, Property::Starvation | Property::StableMembership) => {
            Some(Symptom::Violated(wrong.property))
        }
        Outcome::Wrong(wrong) if wrong.property == Property::SlowConvergence => Some(stuck(&wrong.text)),
        Outcome::Stuck(text) => Some(stuck(text)),
        Outcome::Wrong(_) | Outcome::Ok | Outcome::Crash(_) => None,
    }
}

fn stuck(reason: &str) -> Symptom<'_> {
    Symptom::Stuck(reason.split(' ').filter(|word| !word.contains(char::is_numeric)).collect())
}

/// The cause of a run's failure.
#[derive(Debug)]
pub enum Blame {
    /// The outcome stands as it is.
    Evensong,
    /// Corosync's traffic has overloaded the network, which `docs/reference/LIMITS.md` states as a limit.
    Corosync,
    /// Corosync's traffic has ended the run before another failure could show. These options have silent stand-ins, and
    /// lead to that failure.
    Both(Box<Options>),
}

/// Finds out whether corosync's traffic explains the failure of a mixed ring over knet with limited bandwidth. It does if
/// a ring of only stand-ins fails in the same way, and the mixed ring does not when its stand-ins send nothing.
/// Corosync's frame size alone explains a ring that is stuck on a link that cannot carry such frames.
pub fn blame(options: &Options, outcome: &Outcome) -> Blame {
    let corosync = options.corosync_hosts();
    let seen = symptom(outcome);
    let mixed = !corosync.is_empty() && options.plain_hosts != Corosync::All.hosts();
    if options.knet.is_none() || options.shapes.is_empty() || !mixed || seen.is_none() {
        return Blame::Evensong;
    }
    if matches!(seen, Some(Symptom::Stuck(_))) && (has_short_queue(options) || outlasts_the_token(options)) {
        return Blame::Corosync;
    }
    let baseline = Options { plain_hosts: Corosync::All.hosts(), ..options.clone() };
    if symptom(&run(baseline, 0).outcome) != seen {
        return Blame::Evensong;
    }
    let mut silent = options.clone();
    for spec in &mut silent.programs {
        if corosync.contains(&spec.host) {
            spec.rate = 0;
        }
    }
    let without_traffic = run(silent.clone(), 0).outcome;
    compare(outcome, &without_traffic, silent)
}

/// Compares a failure that stand-ins alone also show with the outcome of the run with `silent` stand-ins.
fn compare(outcome: &Outcome, without_traffic: &Outcome, silent: Options) -> Blame {
    if *without_traffic == Outcome::Ok {
        Blame::Corosync
    } else if symptom(without_traffic) == symptom(outcome) {
        Blame::Evensong
    } else {
        Blame::Both(Box::new(silent))
    }
}

/// Whether some queue cannot hold one full frame with all its copies.
fn has_short_queue(options: &Options) -> bool {
    let frame = u64::from(options.frame_size);
    options.shapes.iter().any(|reshape| reshape.shape.queue <= copies(options, reshape.side) * frame)
}

/// Whether corosync's default visit of 17 full frames takes longer on some link than the token timeout. A recovery with
/// that many frames to copy then loses its token in every attempt.
fn outlasts_the_token(options: &Options) -> bool {
    let token = TotemConfig::derive(&options.totem, options.ids.len()).token.0;
    let visit = 17 * u64::from(options.frame_size);
    options.shapes.iter().any(|reshape| reshape.shape.time_for(copies(options, reshape.side) * visit) >= token)
}

/// How many copies of a frame pass a link. A sender's uplink carries one for each peer.
fn copies(options: &Options, side: Side) -> u64 {
    match side {
        Side::Uplink => options.ids.len() as u64 - 1,
        Side::Port => 1,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::Wrong;
    use crate::options::Profile;

    #[test]
    fn a_failure_that_remains_without_the_traffic_of_corosync_is_reported() {
        let wrong = |property| Outcome::Wrong(Box::new(Wrong { property, text: String::new() }));
        let silent = Options::draw(1, Profile::Congestion, None);
        let blame = |without_traffic| compare(&wrong(Property::StableMembership), &without_traffic, silent.clone());

        assert!(matches!(blame(Outcome::Ok), Blame::Corosync));
        assert!(matches!(blame(wrong(Property::StableMembership)), Blame::Evensong));
        assert!(matches!(blame(wrong(Property::Starvation)), Blame::Both(_)));
        assert!(matches!(blame(Outcome::Crash(String::new())), Blame::Both(_)));
    }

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
