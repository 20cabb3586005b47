//! Mutation testing, which shows that the checkers notice a broken protocol. Each protocol rule is disabled in turn,
//! and some seed must then fail that passes with the rule enabled.

use evensong_contract::{Property as Contract, Search};
use evensong_core::ring::mutation::Mutation;

use crate::check::Property;
use crate::contract::{suite, Player};
use crate::options::{Options, Profile};
use crate::run::{run, Outcome};

/// How a disabled rule was detected.
#[derive(Clone, Debug)]
pub struct Caught {
    /// Seed that fails without the rule and passes with it.
    pub seed: u64,
    /// Seeds that were tried.
    pub tried: u64,
    /// What failed.
    pub failure: String,
}

/// Disables `rule`, and tries up to `most` seeds, starting at `first`, until one fails. A seed that also fails with the
/// rule enabled does not count.
pub fn detect(rule: Mutation, first: u64, most: u64) -> Option<Caught> {
    // A rule of flow control, knet, fast membership or the SA Forum services must be caught by the check that is meant
    // for it. For a rule that is not listed here, several profiles alternate, because it may matter under only one kind
    // of fault.
    let (profiles, check): (&[Profile], _) = match rule {
        // This rule discards the incomplete messages of nodes that have left. Only a ring with corosync nodes needs it,
        // because an evensong node sends a message again from its start if a membership change interrupted it.
        Mutation::ForgetParts => (&[Profile::Plain], None),
        Mutation::LastAcknowledgement => (&[Profile::Partition], Some(Property::SafeDelivery)),
        Mutation::Congestion => (&[Profile::Congestion], Some(Property::StableMembership)),
        Mutation::FairScheduling => (&[Profile::Congestion], Some(Property::Starvation)),
        Mutation::Backpressure => (&[Profile::Readers], Some(Property::Overshoot)),
        Mutation::ReaderLimits => (&[Profile::Readers], Some(Property::Disconnect)),
        Mutation::Failover => (&[Profile::Links], Some(Property::Failover)),
        Mutation::LinkTimeout => (&[Profile::Links], Some(Property::LinkState)),
        Mutation::MtuDiscovery => (&[Profile::Links], Some(Property::PathMtu)),
        Mutation::SafTransfer => (&[Profile::Saf], Some(Property::ReplicaEquality)),
        Mutation::SafQuorum | Mutation::SafRevocation => (&[Profile::Saf], Some(Property::LockExclusion)),
        Mutation::SafResendOrder => (&[Profile::Saf], Some(Property::DeliveryOrder)),
        Mutation::SafEventsOnce | Mutation::SafMessagesOnce => (&[Profile::Saf], Some(Property::SingleDelivery)),
        Mutation::StepDown => return find_contract_violation(rule, Contract::OneQuorateSide, first, most),
        Mutation::SilentRemoval => return find_contract_violation(rule, Contract::BoundedGap, first, most),
        Mutation::PromiseWait => return find_contract_violation(rule, Contract::Tolerance, first, most),
        Mutation::StallBudget => return find_contract_violation(rule, Contract::StallBudget, first, most),
        Mutation::ShortProbation => return find_contract_violation(rule, Contract::Return, first, most),
        Mutation::MinorityRing => return find_contract_violation(rule, Contract::GroupsStayTogether, first, most),
        _ => (&[Profile::Mixed, Profile::Lossy, Profile::Partition, Profile::Crash, Profile::Plain], None),
    };
    (0..most).find_map(|n| {
        let seed = first.wrapping_add(n);
        let mut with = Options::draw(seed, profiles[n as usize % profiles.len()], None);
        if rule == Mutation::LastAcknowledgement {
            with = with.with_safe_messages();
        }
        let without = Options { rule_off: Some(rule), ..with.clone() };
        let outcome = run(without, 0).outcome;
        let failed = match (&outcome, check) {
            (Outcome::Wrong(wrong), Some(check)) => wrong.property == check,
            _ => check.is_none() && outcome != Outcome::Ok,
        };
        let caught = failed && run(with, 0).outcome == Outcome::Ok;
        caught.then_some(Caught { seed, tried: n + 1, failure: format!("{outcome:?}") })
    })
}

/// Looks for a random schedule in which `property` of the membership contract holds with `rule` enabled, and is
/// violated with `rule` disabled.
fn find_contract_violation(rule: Mutation, property: Contract, first: u64, most: u64) -> Option<Caught> {
    (0..most).find_map(|n| {
        let seed = first.wrapping_add(n);
        let (scenario, with) = suite::drawn(Search::Faults, seed);
        let violation = |player: Player| suite::check(&scenario, player).into_iter().find(|it| it.property == property);
        let failure = violation(Player { rule_off: Some(rule), ..with })?.to_string();
        violation(with).is_none().then_some(Caught { seed, tried: n + 1, failure })
    })
}
