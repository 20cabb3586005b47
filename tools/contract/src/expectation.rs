//! The `expect` lines of a scenario file, and their checks against a run.

use std::fmt;
use std::time::Duration;

use crate::nodes::Nodes;
use crate::run::{length, seconds, Run};
use crate::scenario::Seconds;
use crate::verdict::Engine;

/// A statement that must be true of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Claim {
    /// The view of a node at a time.
    Sees { at: Duration, node: usize, members: Nodes, quorate: bool },
    /// The node never loses quorum.
    KeepsQuorum(usize),
    /// No quorate ring removes the node.
    Stays(usize),
    /// The longest stall that ends in a quorate ring is in this range.
    Gap(Duration, Duration),
}

/// A claim about evensong or corosync. If `engine` is `None`, the claim applies to both.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Expectation {
    pub engine: Option<Engine>,
    pub claim: Claim,
}

impl Expectation {
    /// Describes what happened instead, if the claim applies and is false.
    pub fn check(&self, run: &Run<'_>, engine: Engine) -> Option<String> {
        if self.engine.is_some_and(|only| only != engine) {
            return None;
        }
        let instead = match self.claim {
            Claim::Sees { at, node, members, quorate } => match run.view_at(node, at) {
                Some(view) if (view.members, view.quorate) == (members, quorate) => return None,
                Some(view) => format!("the node sees members {} {} quorum", view.members, with(view.quorate)),
                None => "the node has no ring".to_owned(),
            },
            Claim::KeepsQuorum(node) => {
                format!("the node loses quorum at {}", seconds(run.losses_of_quorum(node).first()?.start))
            }
            Claim::Stays(node) => format!("the node is removed at {}", seconds(*run.removals(node).first()?)),
            Claim::Gap(least, most) => {
                let gap = Some(length(&run.longest_gap())).filter(|gap| !(least..=most).contains(gap))?;
                format!("the longest delivery gap is {}", seconds(gap))
            }
        };
        Some(format!("\"{self}\", but {instead}"))
    }
}

fn with(quorate: bool) -> &'static str {
    if quorate {
        "with"
    } else {
        "without"
    }
}

impl fmt::Display for Expectation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.engine {
            Some(engine) => write!(f, "expect {engine} ")?,
            None => write!(f, "expect ")?,
        }
        match self.claim {
            Claim::Sees { at, node, members, quorate } => {
                write!(f, "at {}: {node} sees {members} {} quorum", Seconds(at), with(quorate))
            }
            Claim::KeepsQuorum(node) => write!(f, "{node} keeps quorum"),
            Claim::Stays(node) => write!(f, "{node} stays"),
            Claim::Gap(least, most) => write!(f, "gap {} to {}", Seconds(least), Seconds(most)),
        }
    }
}
