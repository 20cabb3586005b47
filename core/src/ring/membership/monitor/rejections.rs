//! The news of a rejection: how urgent it is for the other members, and what the operator is told.

use evensong_proto::ids::NodeId;

use crate::output::LogLevel;
use crate::ring::env::{log, Outputs};
use crate::ring::membership::cause::Cause;

/// The members that were rejected since the last call of `Monitor::take_rejections`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Rejections {
    #[default]
    None,
    /// All of them have exited or left, which the other members learn by themselves.
    OnlyExits,
    /// The other members may not know the reason for a rejection, and must be notified at once.
    Urgent,
}

impl Rejections {
    pub fn add(&mut self, cause: Cause) {
        if !cause.is_exit() {
            *self = Rejections::Urgent;
        } else if *self == Rejections::None {
            *self = Rejections::OnlyExits;
        }
    }
}

/// Reports the rejection that ends a ring.
pub fn report_first(node: NodeId, cause: Cause, outputs: &mut Outputs) {
    let warning = format!("A processor failed, forming new configuration (node {}: {cause})", node.0);
    report(node, cause, warning, outputs);
}

/// Reports a rejection while another member is already being removed.
pub fn report_further(node: NodeId, cause: Cause, outputs: &mut Outputs) {
    let warning = format!("Also removing node {}: {cause}", node.0);
    report(node, cause, warning, outputs);
}

/// Records the departure of `node`, and logs the `warning` unless that departure is planned.
fn report(node: NodeId, cause: Cause, warning: String, outputs: &mut Outputs) {
    if let Some(observation) = cause.observation(node) {
        outputs.push_back(observation.into());
    }
    if cause.is_planned() {
        log(outputs, LogLevel::Info, format!("Removing node {}: {cause}", node.0));
    } else {
        log(outputs, LogLevel::Warning, warning);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejections_are_urgent_unless_all_of_them_are_exits() {
        let mut rejections = Rejections::None;
        rejections.add(Cause::Ended);
        assert_eq!(rejections, Rejections::OnlyExits);
        rejections.add(Cause::Omitted);
        rejections.add(Cause::Left);
        assert_eq!(rejections, Rejections::Urgent);
    }
}
