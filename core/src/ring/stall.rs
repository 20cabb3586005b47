//! A stalled ring: the token rotates, but retransmissions do not bring a member the frame that it misses.
//!
//! The usual cause is a path that drops full-size packets. The token is then paced, because it would otherwise
//! rotate as fast as the CPUs allow, and the cause is logged once.

use evensong_proto::ids::NodeId;

use super::operational::Content;
use super::window::Window;
use crate::config::TotemConfig;
use crate::seq::Seq;
use crate::time::{Instant, Span};
use crate::wire::token::Token;

/// Rotations with a retransmit request for one frame that random loss does not explain.
const FUTILE_ROTATIONS: u32 = 48;
/// A frame may be this late on a healthy network.
const PACE_AFTER: Span = Span::from_millis(20);
/// A stall is confirmed after this time, or earlier if the member would leave first.
const CONFIRM_AFTER: Span = Span::from_millis(500);
/// Shortest paced rotation. It is short because corosync counts rotations before it leaves a stalled ring.
const ROTATION_MIN: Span = Span::from_millis(4);
/// Paced time for each packet sent: about ten times its CPU cost.
const PER_PACKET: Span = Span(100_000);
/// UDP payload that every IPv4 path carries.
const ALWAYS_FITS: usize = 548;

/// The current ring's run of token visits without progress.
#[derive(Debug, Default)]
pub(super) struct Stall {
    /// The first of these visits.
    since: Instant,
    /// Rotation time before pacing; `None` while the token is not paced.
    unpaced: Option<Span>,
    next_visit: Instant,
    confirmed: Option<NodeId>,
    /// The member without progress in the latest visit, and the time of that visit.
    pub lagging: Option<(NodeId, Instant)>,
    /// A token that arrived before its visit was due.
    pub deferred: Option<Token>,
}

impl Stall {
    /// Records a visit that sent `packets`, the `visits`th in a row without progress of `member`.
    /// Returns true when this confirms the stall.
    pub fn visit(&mut self, visits: u32, member: NodeId, packets: u64, config: &TotemConfig, now: Instant) -> bool {
        if visits <= 1 {
            *self = Stall { since: now, ..Stall::default() };
        }
        self.lagging = (visits > 0).then_some((member, now));
        let lasted = now.since(self.since);
        // corosync leaves after `fail_recv_const` rotations, however little time they took.
        let about_to_leave = visits >= config.fail_recv_const / 4 * 3;
        if visits < FUTILE_ROTATIONS.saturating_add(config.miss_count_const) || (lasted < PACE_AFTER && !about_to_leave)
        {
            return false;
        }
        self.unpaced.get_or_insert(Span(lasted.0 / u64::from(visits - 1)));
        let rotation = Span(PER_PACKET.0.saturating_mul(packets)).max(ROTATION_MIN);
        self.next_visit = now.after(rotation.min(Span(config.token.0 / 16)));
        let overdue = lasted >= CONFIRM_AFTER.min(Span(config.fail_recv_time.0 / 2));
        (overdue || about_to_leave) && self.confirmed.replace(member).is_none()
    }

    /// Until when a token that arrives now has to wait.
    pub fn defers_until(&self, now: Instant) -> Option<Instant> {
        (now < self.next_visit).then_some(self.next_visit)
    }

    /// What `visits` would be without pacing, so that pacing does not prolong `fail_recv_const`.
    pub fn unpaced_visits(&self, visits: u32, now: Instant) -> u32 {
        let estimate = self.unpaced.map_or(0, |rotation| now.since(self.since).0 / rotation.0.max(1));
        visits.max(u32::try_from(estimate).unwrap_or(u32::MAX))
    }

    /// The ring ends. Returns the member that did not receive, if a stall was confirmed.
    pub fn end(&mut self) -> Option<NodeId> {
        std::mem::take(self).confirmed
    }
}

/// What this node knows about the packet sizes in a confirmed stall.
#[derive(Clone, Copy, Debug)]
pub(super) enum Evidence {
    /// Another member misses a frame of this size.
    Undelivered(NodeId, usize),
    /// This node misses a frame. The size of the largest later frame that arrived, if any did.
    Received(Option<usize>),
}

impl Evidence {
    /// Looks at the frames from `missing` on, which is the first that `member` lacks.
    pub fn collect<M>(window: &Window<Content<M>>, missing: Seq, member: NodeId, me: NodeId) -> Evidence {
        if let Some(frame) = window.get(missing).and_then(|entry| entry.frame(missing)) {
            return Evidence::Undelivered(member, frame.len());
        }
        let later = window.entries().filter(|entry| entry.origin != me && missing.is_before(entry.first));
        Evidence::Received(later.filter_map(|entry| Some(entry.frame(entry.first)?.len())).max())
    }

    /// The log line, unless the evidence rules out packet size. `full` is the size of a full frame.
    pub fn diagnosis(self, full: usize) -> Option<String> {
        const REMEDY: &str = "Check the path MTU, or lower totem.netmtu on all nodes";
        // The token is always unicast, so it proves nothing about multicast.
        const MULTICAST: &str = "With transport udp, also check that multicast works";
        match self {
            Evidence::Undelivered(NodeId(node), size) if size > ALWAYS_FITS => Some(format!(
                "Small packets arrive at node {node} but large ones do not: it receives the token, but no \
                 retransmission of a {size}-byte frame. {REMEDY}. {MULTICAST}"
            )),
            Evidence::Received(Some(size)) if size < full => Some(format!(
                "Small packets arrive but large ones do not: the largest recent frame had {size} bytes, \
                 and a full one has {full}. {REMEDY}"
            )),
            Evidence::Received(None) => Some(format!(
                "Small packets (the token) arrive but data frames do not; they may be too large. {REMEDY}. {MULTICAST}"
            )),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::NodeConfig;

    /// Visits with these counts, as fast as `rotation` and pacing allow. Returns the last time and the confirmations.
    fn rotate(stall: &mut Stall, visits: impl Iterator<Item = u32>, rotation: Span, packets: u64) -> (Instant, u32) {
        let (config, mut now, mut confirmed) = (NodeConfig::default().totem, Instant(0), 0);
        for visit in visits {
            now = now.after(rotation);
            now = stall.defers_until(now).unwrap_or(now);
            confirmed += u32::from(stall.visit(visit, NodeId(2), packets, &config, now));
        }
        (now, confirmed)
    }

    #[test]
    fn ordinary_loss_is_neither_paced_nor_reported() {
        for (rotation, repaired_after) in [(50_000, 300), (100_000_000, 40)] {
            let visits = (0..1000).map(|visit| visit % repaired_after);
            assert_eq!(rotate(&mut Stall::default(), visits, Span(rotation), 30), (Instant(1000 * rotation), 0));
        }
    }

    #[test]
    fn a_stall_is_confirmed_once_and_paced_within_the_token_timeout() {
        let longest = Span(NodeConfig::default().totem.token.0 / 16);
        for (packets, pause) in [(0, ROTATION_MIN), (300, Span::from_millis(30)), (100_000, longest)] {
            let mut stall = Stall::default();
            let (now, confirmed) = rotate(&mut stall, 0..1000, Span(100_000), packets);
            assert_eq!((confirmed, stall.defers_until(now)), (1, Some(now.after(pause))));
            assert_eq!([stall.end(), stall.end()], [Some(NodeId(2)), None]);
        }
    }

    #[test]
    fn pacing_keeps_the_time_to_failure_and_ends_with_progress() {
        let mut stall = Stall::default();
        let (now, _) = rotate(&mut stall, 1..=500, Span(100_000), 1);
        assert_eq!(u64::from(stall.unpaced_visits(500, now)), now.0 / 100_000 - 1);
        stall.visit(0, NodeId(0), 1, &NodeConfig::default().totem, now);
        assert_eq!((stall.defers_until(now), stall.unpaced_visits(0, now), stall.end()), (None, 0, None));
    }

    #[test]
    fn netmtu_is_named_only_if_size_can_be_the_cause() {
        let named = |evidence: Evidence| evidence.diagnosis(1450).is_some_and(|line| line.contains("totem.netmtu"));
        assert_eq!([1450, 200].map(|size| named(Evidence::Undelivered(NodeId(2), size))), [true, false]);
        assert_eq!([Some(200), None, Some(1450)].map(|size| named(Evidence::Received(size))), [true, true, false]);
    }
}
