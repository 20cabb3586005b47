//! The dialogue in which a backup learns from the local replica how far the group has come.
//!
//! A directory cannot show that its replica is current, because an update can succeed through the other nodes. So the
//! backup has the replica pass a barrier, as a read does. Both sides set and watch one key of the configuration map.

use crate::replica::public::Stamp;

/// Each replica watches the keys with this prefix anyway, to notice reloads.
pub const BARRIER_KEY: &str = "config.replica_barrier";

/// A value of the key. A backup chooses its `ticket` at random, so an answer with that ticket follows the request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BarrierMessage {
    /// `group` is the printable name of the cpg group.
    Request {
        ticket: u64,
        group: String,
    },
    /// Every update that had succeeded before the request has at most this stamp.
    Passed {
        ticket: u64,
        stamp: Stamp,
    },
    Failed {
        ticket: u64,
        reason: String,
    },
}

impl BarrierMessage {
    pub fn encode(&self) -> String {
        match self {
            BarrierMessage::Request { ticket, group } => format!("request {ticket} {group}"),
            BarrierMessage::Passed { ticket, stamp } => format!("passed {ticket} {} {}", stamp.history, stamp.position),
            BarrierMessage::Failed { ticket, reason } => format!("failed {ticket} {reason}"),
        }
    }

    pub fn decode(text: &str) -> Option<BarrierMessage> {
        let (kind, rest) = text.split_once(' ')?;
        let (ticket, rest) = rest.split_once(' ')?;
        let ticket = ticket.parse().ok()?;
        match kind {
            "request" => Some(BarrierMessage::Request { ticket, group: rest.to_owned() }),
            "passed" => {
                let (history, position) = rest.split_once(' ')?;
                let stamp = Stamp { history: history.parse().ok()?, position: position.parse().ok()? };
                Some(BarrierMessage::Passed { ticket, stamp })
            }
            "failed" => Some(BarrierMessage::Failed { ticket, reason: rest.to_owned() }),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_encoding_is_fixed_and_other_values_are_ignored() {
        for text in ["request 7 replica:a b", "passed 7 8 9", "failed 7 no quorum"] {
            assert_eq!(BarrierMessage::decode(text).expect("a message").encode(), text);
        }
        for text in ["", "request 7", "request x a", "passed 7 8", "passed 7 8 9 10", "later 7 8"] {
            assert_eq!(BarrierMessage::decode(text), None, "{text}");
        }
    }
}
