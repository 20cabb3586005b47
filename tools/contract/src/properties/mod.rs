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

use crate::model::{self, Hit};
use crate::run::Run;
use crate::verdict::{Property, Violation};

/// The violations of the properties that apply to a run. A classic or mixed ring must only tolerate a slow cluster, and
/// is otherwise compared with corosync.
pub fn check(run: &Run<'_>) -> Vec<Violation> {
    let mut found = vec![(Property::Tolerance, slow::check(run))];
    if !run.cluster.is_classic() {
        // The first holds whatever fails. The others guard gains that users rely on, also outside the model.
        found.extend([
            (Property::OneQuorateSide, quorum::check(run)),
            (Property::Return, absence::check_overrides(run).or_else(|| absence::check_needed_votes(run))),
            (Property::StallBudget, budget::check(run)),
        ]);
    }
    let episodes = model::episodes(run.scenario, &run.conditions);
    let is_inside = model::place(run.scenario).is_ok();
    if is_inside || run.scenario.guards_a_gain && !run.cluster.is_classic() {
        let outages = episodes.iter().flatten().filter(|it| it.hit == Hit::Together);
        let outages = Vec::from_iter(outages.map(|it| it.period.clone()));
        found.extend([
            (Property::Return, absence::check(run)),
            (Property::JoinCostsNothing, join::check(run, &outages)),
            (Property::GroupsStayTogether, groups::check(run, &outages)),
        ]);
    }
    if let Some(episodes) = episodes.as_ref().ok().filter(|_| is_inside) {
        found.push((Property::RecoveryTogether, recovery::check(run, episodes)));
    }
    let found = found.into_iter().filter_map(|(property, text)| Some(Violation { property, text: text? }));
    found.chain(episodes.iter().flat_map(|episodes| containment::check(run, episodes))).collect()
}
