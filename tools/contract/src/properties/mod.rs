//! The five properties of the membership contract. Their time limits come from what clients need, and are fixed.
//!
//! Some properties also require a comparison with corosync. The `comparison` module makes it, with measurements from
//! the modules below.

pub mod absence;
pub mod gap;
pub mod groups;
pub mod quorum;
pub mod removal;

use std::time::Duration;

use crate::run::Run;
use crate::verdict::{Property, Violation};

/// The time that a membership change may take, in addition to the timeout that detects the fault.
pub const GAP_MARGIN: Duration = Duration::from_secs(2);
/// The time within which a crashed daemon must be removed.
pub const OUT_AFTER_CRASH: Duration = Duration::from_millis(500);

/// The first violation of each property, as far as it can be found without a comparison with corosync.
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
