//! Tells a late token from a lost one.
//!
//! A visit cannot be recalled once it is queued. If its link suddenly slows down, the token waits behind the data for
//! longer than the token timeout. Members that still receive new frames know that the ring is alive, and report it to
//! the others, among them the sender. Each report postpones the timeout. After a failure no new frames arrive, so it
//! is detected as early as ever.

use std::collections::BTreeMap;

use evensong_proto::ids::NodeId;

use crate::seq::Seq;
use crate::time::{Instant, Span};

/// The progress reports of one ring.
#[derive(Debug, Default)]
pub(super) struct Progress {
    /// From when a new frame is reported.
    due: Option<Instant>,
    sent: u32,
    /// The latest report of each member.
    received: BTreeMap<NodeId, Seq>,
}

impl Progress {
    /// The earliest token timeout after a report. An idle token is held for less than the remaining time, so the frames
    /// that follow a hold postpone nothing.
    pub fn deadline(timeout: Span, now: Instant) -> Instant {
        now.after(Span(timeout.0 / 2))
    }

    /// The token has arrived.
    pub fn on_token(&mut self, timeout: Span, now: Instant) {
        self.due = Some(now.after(Span(timeout.0 / 2)));
    }

    /// A new frame has arrived. Returns the number of the report to send, if one is due.
    #[inline]
    pub fn on_frame(&mut self, timeout: Span, now: Instant) -> Option<Seq> {
        self.due.filter(|due| *due <= now)?;
        self.due = Some(now.after(Span(timeout.0 / 16)));
        self.sent = self.sent.wrapping_add(1);
        Some(Seq(self.sent))
    }

    /// Whether a member's report is new. A replayed one must not keep a dead ring alive.
    pub fn accept(&mut self, member: NodeId, report: Seq) -> bool {
        let is_new = self.received.get(&member).is_none_or(|latest| latest.is_before(report));
        if is_new {
            self.received.insert(member, report);
        }
        is_new
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_are_reported_only_while_the_token_is_late() {
        let (mut progress, timeout) = (Progress::default(), Span(1600));
        progress.on_token(timeout, Instant(0));
        let reports = [799, 800, 899, 900].map(|now| progress.on_frame(timeout, Instant(now)));
        assert_eq!(reports, [None, Some(Seq(1)), None, Some(Seq(2))]);
        progress.on_token(timeout, Instant(950));
        assert_eq!(progress.on_frame(timeout, Instant(1700)), None);
    }

    #[test]
    fn a_report_counts_once() {
        let mut progress = Progress::default();
        let reports = [(1, 2), (1, 2), (1, 1), (2, 1), (1, 3)];
        let accepted = reports.map(|(node, report)| progress.accept(NodeId(node), Seq(report)));
        assert_eq!(accepted, [true, false, false, true, true]);
    }
}
