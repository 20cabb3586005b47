//! The properties of the membership contract, as far as one run can show a violation. The `comparison` module checks
//! the parts that refer to corosync.

pub mod absence;
pub mod budget;
mod containment;
mod groups;
mod join;
pub mod quorum;
mod recovery;
pub mod slow;

use crate::history::History;
use crate::model::{self, Episode, Hit};
use crate::one_fault::promised_part;
use crate::run::Run;
use crate::scenario::Scenario;
use crate::verdict::{Property, Severity, Violation};

/// The violations of the properties that apply to a run. A classic or mixed ring must only tolerate a slow cluster, and
/// is otherwise compared with corosync.
pub fn check(scenario: &Scenario, history: &History) -> Vec<Violation> {
    let is_inside = model::place(scenario).is_ok();
    let run = Run::new(scenario, history).judged_as(if is_inside { Severity::Miss } else { Severity::NoPromise });
    let mut found = Vec::from_iter(slow::check(&run).map(|text| Violation::new(Property::Tolerance, text)));
    if run.cluster.is_classic() {
        return found;
    }

    if let Some(text) = quorum::check(&run) {
        found.push(Violation { property: Property::OneQuorateSide, severity: Severity::BrokenPromise, text });
    }
    found.extend(check_promised_part(scenario, history));

    // These guard gains that users rely on, also outside the model.
    let late_return = absence::check_overrides(&run).or_else(|| absence::check_needed_votes(&run));
    found.extend(violations(&run, [(Property::Return, late_return), (Property::StallBudget, budget::check(&run))]));

    let episodes = model::episodes(scenario, &run.conditions).ok();
    if is_inside || scenario.guards_a_gain {
        found.extend(check_members(&run, episodes.as_deref().unwrap_or_default()));
    }
    if let Some(episodes) = &episodes {
        found.extend(containment::check(&run, episodes));
        if is_inside {
            found.extend(violations(&run, [(Property::RecoveryTogether, recovery::check(&run, episodes))]));
        }
    }
    found
}

/// Checks the promises for one fault, for as long as the schedule has only one at a time.
fn check_promised_part(scenario: &Scenario, history: &History) -> Vec<Violation> {
    let Some(part) = promised_part(scenario) else { return Vec::new() };
    let history = history.until(part.end());
    let run = Run::new(&part, &history).judged_as(Severity::BrokenPromise);
    let episodes = model::episodes(&part, &run.conditions).expect("the promised part must be inside the model");

    let mut found = check_members(&run, &episodes);
    found.extend(containment::check(&run, &episodes));
    found.extend(violations(&run, [(Property::RecoveryTogether, recovery::check(&run, &episodes))]));
    found
}

/// Checks the returns, the joins and the groups.
fn check_members(run: &Run<'_>, episodes: &[Episode]) -> Vec<Violation> {
    let outages = episodes.iter().filter(|it| it.hit == Hit::Together);
    let outages = Vec::from_iter(outages.map(|it| it.period.clone()));
    let results = [
        (Property::Return, absence::check(run)),
        (Property::JoinCostsNothing, join::check(run, &outages)),
        (Property::GroupsStayTogether, groups::check(run, &outages)),
    ];
    violations(run, results)
}

/// The violations among the `results` of some checks.
fn violations(run: &Run<'_>, results: impl IntoIterator<Item = (Property, Option<String>)>) -> Vec<Violation> {
    let violation = |(property, text): (Property, Option<String>)| {
        Some(Violation { property, severity: run.severity, text: text? })
    };
    results.into_iter().filter_map(violation).collect()
}
