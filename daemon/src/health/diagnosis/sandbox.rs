//! The advice in `evensong sandbox`. Its nodes have no service manager, cables or firewalls: they fail and return
//! through its subcommands.

use super::advice::advice;
use super::Problem;
use crate::health::summary::Kind;

/// Replaces advice that does not apply in a sandbox.
pub fn advise(problem: Problem) -> Problem {
    let nodes: &[u32] = if problem.absent.is_empty() { &problem.nodes } else { &problem.absent };
    let command = |verb: &str| match nodes {
        [node] => format!("evensong sandbox {verb} {node}"),
        _ => format!("evensong sandbox {verb} NODE"),
    };
    let advice = match problem.kind {
        Kind::Killed | Kind::Stopped | Kind::Crashed => advice!("To bring it back, run: {}", command("restart")),
        Kind::Frozen => advice!("To let it continue, run: {}", command("resume")),
        Kind::Silent
        | Kind::NoContact
        | Kind::NeverSeen
        | Kind::PartialConnectivity
        | Kind::OneWay
        | Kind::LinkDown => {
            let [resume, restart] = ["resume", "restart"].map(command);
            advice!("After a split, run: evensong sandbox heal. After a pause: {resume}. After a kill: {restart}")
        }
        _ => return problem,
    };
    Problem { advice: advice.into(), ..problem }
}
