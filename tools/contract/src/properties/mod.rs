//! The five properties of the membership contract. Their numbers come from what clients need, and are fixed.
//!
//! Where a property refers to corosync, its module provides the measure and `comparison` applies it.

pub mod absence;
pub mod gap;
pub mod groups;
pub mod quorum;
pub mod removal;

use std::time::Duration;

use crate::run::Run;
use crate::verdict::{Property, Violation};

/// What a membership change may add to the timeout of a fault.
pub const GAP_MARGIN: Duration = Duration::from_secs(2);
/// The time in which a crashed daemon is removed.
pub const OUT_AFTER_CRASH: Duration = Duration::from_millis(500);

/// The first violation of each property, as far as that needs no comparison.
pub fn check(run: &Run<'_>) -> Vec<Violation> {
    let found = [
        (Property::OneQuorateSide, quorum::check(run)),
        (Property::BoundedGap, gap::check(run)),
        (Property::NoNeedlessRemoval, removal::check(run)),
        (Property::NoNeedlessAbsence, absence::check(run)),
        (Property::GroupsStayTogether, groups::check(run)),
    ];
    found.into_iter().filter_map(|(property, text)| Some(Violation { property, text: text? })).collect()
}
