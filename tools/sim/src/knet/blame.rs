//! Tells the overload that corosync's 64 KiB frames cause from a fault of evensong, with two control runs.

use crate::check::Property;
use crate::options::{Corosync, Options};
use crate::run::{run, Outcome};

fn is_overload(outcome: &Outcome) -> bool {
    match outcome {
        Outcome::Wrong(wrong) => matches!(wrong.property, Property::Starvation | Property::StableMembership),
        // A frame that is larger than a queue never arrives.
        Outcome::Stuck(_) => true,
        Outcome::Ok | Outcome::Crash(_) => false,
    }
}

/// Whether a mixed ring was overloaded, a ring of only corosync is too, and the run passes if corosync sends nothing.
pub fn overloaded_by_corosync(options: &Options, outcome: &Outcome) -> bool {
    let corosync = options.corosync_hosts();
    let mixed = !corosync.is_empty() && options.plain_hosts != Corosync::All.hosts();
    if options.knet.is_none() || options.shapes.is_empty() || !mixed || !is_overload(outcome) {
        return false;
    }
    let mut silent = options.clone();
    silent.programs.iter_mut().filter(|spec| corosync.contains(&spec.host)).for_each(|spec| spec.rate = 0);
    let baseline = Options { plain_hosts: Corosync::All.hosts(), ..options.clone() };
    is_overload(&run(baseline, 0).outcome) && run(silent, 0).outcome == Outcome::Ok
}
