//! The advice in `evensong sandbox`. Its nodes have no service manager, cables or firewalls: they fail and return
//! through its subcommands.

use super::advice::{Advice, Remedy};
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
        Kind::Killed | Kind::Stopped | Kind::Crashed => {
            Advice::new(Remedy::RestartSandboxNode { command: &command("restart") })
        }
        Kind::Frozen => Advice::new(Remedy::ResumeSandboxNode { command: &command("resume") }),
        Kind::Silent
        | Kind::NoContact
        | Kind::NeverSeen
        | Kind::PartialConnectivity
        | Kind::OneWay
        | Kind::LinkDown => {
            let [resume, restart] = ["resume", "restart"].map(command);
            Advice::new(Remedy::RepairSandbox { resume: &resume, restart: &restart })
        }
        _ => return problem,
    };
    Problem { advice: advice.into(), ..problem }
}
