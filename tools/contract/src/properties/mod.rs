//! The properties of the membership contract, as far as one run can show a violation. The `comparison` module checks
//! the parts that refer to corosync.

pub mod absence;
pub mod budget;
pub mod gap;
pub mod groups;
pub mod loss;
pub mod quorum;
pub mod tolerance;

use crate::run::Run;
use crate::verdict::{Property, Violation};

/// The first violation of each property. A classic or mixed ring owes only tolerance, and is otherwise compared with
/// corosync.
pub fn check(run: &Run<'_>) -> Vec<Violation> {
    let mut found = vec![(Property::Tolerance, tolerance::check(run))];
    if !run.cluster.is_classic() {
        found.extend([
            (Property::NoNeedlessLoss, loss::check(run)),
            (Property::Return, absence::check(run)),
            (Property::OneQuorateSide, quorum::check(run)),
            (Property::BoundedGap, gap::check(run)),
            (Property::GroupsStayTogether, groups::check(run)),
            (Property::StallBudget, budget::check(run)),
        ]);
    }
    found.into_iter().filter_map(|(property, text)| Some(Violation { property, text: text? })).collect()
}
