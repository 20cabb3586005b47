//! The replicas of applications that wait, or that keep failing. Their library words what they wait for.

use evensong_proto::replica::{RETRYING, WAITING};

use super::advice::{Advice, Remedy};
use super::{Cluster, Problem};
use crate::health::replicas::Replica;
use crate::health::summary::Kind;

/// The library words its texts for the program's own log too, so some refer to the command that shows them here.
const REFERRAL: &str = ": check `evensong status`";

/// One problem for each replica that a member names, and one for the further replicas of a member.
pub fn problems(cluster: &Cluster<'_>) -> Vec<Problem> {
    let mut problems = Vec::new();
    for member in &cluster.members {
        let Some(summary) = member.summary else { continue };
        let (nodes, title) = ([member.node], cluster.layout.title(member.node));
        for replica in &summary.replicas.named {
            let Replica { group, pid, .. } = replica;
            let what = format!("Group {group}: the replica on {title} (process {pid}) {}", conditions(replica));
            let problem = Problem::new(Kind::Replica, &nodes, what, remedy());
            problems.push(Problem { replica: Some(replica.clone()), ..problem });
        }
        if summary.replicas.unnamed > 0 {
            let what = format!("Further replicas on {title} that wait or keep failing: {}", summary.replicas.unnamed);
            problems.push(Problem::new(Kind::Replica, &nodes, what, remedy()));
        }
    }
    problems
}

fn conditions(replica: &Replica) -> String {
    let mut clauses = Vec::new();
    for (name, text) in &replica.conditions {
        let text = text.replace(REFERRAL, "");
        match name.as_str() {
            WAITING => clauses.insert(0, format!("waits for {text}")),
            RETRYING => clauses.push(format!("keeps retrying after this error: {text}")),
            _ => clauses.push(format!("reports {name}: {text}")),
        }
    }
    clauses.join("; it ")
}

fn remedy() -> Advice {
    Advice::new(Remedy::RepairReplicas)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_wait_comes_first_and_a_condition_of_a_later_library_is_shown_too() {
        let texts = [("age", "old"), (RETRYING, "disk full"), (WAITING, "quorum")];
        let texts = texts.into_iter().map(|(name, text)| (name.to_owned(), text.to_owned()));
        let replica = Replica { conditions: texts.collect(), ..Replica::default() };
        let expected = "waits for quorum; it reports age: old; it keeps retrying after this error: disk full";
        assert_eq!(conditions(&replica), expected);
    }

    #[test]
    fn the_status_does_not_refer_to_itself() {
        let texts = [(WAITING.to_owned(), "quorum: check `evensong status`".to_owned())];
        assert_eq!(conditions(&Replica { conditions: texts.into(), ..Replica::default() }), "waits for quorum");
    }
}
