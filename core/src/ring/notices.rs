//! State that the ring keeps only for its log lines. It never affects the protocol.

use std::collections::BTreeSet;

use evensong_proto::ids::NodeId;

use crate::seq::Seq;
use crate::time::{Instant, Span};

/// Shortest interval between two logged retransmit lists. A lossy ring has thousands a second.
const RETRANSMIT_INTERVAL: Span = Span::from_millis(1000);

/// Rate limiter for the retransmit list.
#[derive(Debug, Default)]
pub struct RetransmitLog {
    last: Option<Instant>,
    suppressed: u64,
}

impl RetransmitLog {
    /// The line for a token with retransmit requests, unless it is suppressed. Numbers are hexadecimal, as in corosync.
    pub fn line(&mut self, requests: impl Iterator<Item = Seq>, now: Instant) -> Option<String> {
        if self.last.is_some_and(|last| now.since(last) < RETRANSMIT_INTERVAL) {
            self.suppressed += 1;
            return None;
        }
        self.last = Some(now);
        let list: String = requests.map(|seq| format!(" {:x}", seq.0)).collect();
        Some(match std::mem::take(&mut self.suppressed) {
            0 => format!("Retransmit List:{list}"),
            count => format!("Retransmit List:{list} (earlier lists suppressed: {count})"),
        })
    }
}

/// Members of the current ring whose leave message has arrived.
#[derive(Debug, Default)]
pub struct Leaves(BTreeSet<NodeId>);

impl Leaves {
    /// Records a member's leave message.
    pub fn record(&mut self, member: NodeId) {
        self.0.insert(member);
    }

    /// Ends the ring. Returns the line that names the members of `left` that sent no leave message, if any.
    pub fn finish(&mut self, left: &[NodeId]) -> Option<String> {
        let announced = std::mem::take(&mut self.0);
        let failed = left.iter().filter(|node| !announced.contains(node));
        let list: String = failed.map(|node| format!(" {}", node.0)).collect();
        (!list.is_empty()).then(|| format!("Failed to receive the leave message. failed:{list}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suppressed_retransmit_lists_are_counted() {
        let mut log = RetransmitLog::default();
        let mut at = |ms| log.line([Seq(9), Seq(26)].into_iter(), Instant(0).after(Span::from_millis(ms)));
        assert_eq!(at(0).as_deref(), Some("Retransmit List: 9 1a"));
        assert_eq!([at(1), at(999)], [None, None]);
        assert_eq!(at(1000).as_deref(), Some("Retransmit List: 9 1a (earlier lists suppressed: 2)"));
        assert_eq!(at(2000).as_deref(), Some("Retransmit List: 9 1a"));
    }
}
