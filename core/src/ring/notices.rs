//! The ring's log lines, and the state that is kept only for them.

use std::collections::BTreeSet;

use evensong_proto::ids::{NodeId, RingId};

use crate::config::{DataPath, TotemConfig};
use crate::observation::{Departure, Observation};
use crate::seq::Seq;
use crate::time::{Instant, Span};

/// Shortest interval between two logged retransmit lists. A lossy ring has thousands a second.
const RETRANSMIT_INTERVAL: Span = Span::from_millis(1000);
/// The bytes of UDP payload that every IPv4 path carries: a datagram of 576 bytes, less the IP and UDP headers.
const ALWAYS_FITS: usize = 548;

/// The line for a new ring, whose id is hexadecimal as in corosync.
pub fn formed(ring: RingId, joined: &[NodeId], left: &[NodeId]) -> String {
    format!(
        "A new membership ({:x}.{:x}) was formed. Members{}{}",
        ring.rep.0,
        ring.seq,
        list(" joined:", joined),
        list(" left:", left)
    )
}

/// The label and the nodes; nothing if there are none.
fn list(label: &str, nodes: &[NodeId]) -> String {
    let ids: String = nodes.iter().map(|node| format!(" {}", node.0)).collect();
    if ids.is_empty() {
        ids
    } else {
        format!("{label}{ids}")
    }
}

/// The line for a running node that is kept out of the ring.
pub fn unreachable(node: NodeId) -> String {
    format!("No two-way connectivity with node {}; forming a ring without it. Check firewall and routing", node.0)
}

/// The line for a period without delivery. `culprit`: the member blamed, with the count and total of its stalls.
pub fn stalled(duration: Span, culprit: Option<(NodeId, (u32, Span))>) -> String {
    let cause = culprit.map_or_else(
        || "; no single node missed most status requests".to_owned(),
        |(node, (count, total))| {
            let total = total.as_millis();
            format!(": node {} missed most status requests (recent stalls charged to it: {count}, {total} ms)", node.0)
        },
    );
    format!("The ring stalled for {} ms{cause}", duration.as_millis())
}

/// The line for a ring that must withhold quorum for `time`, because its members have promised absent nodes not to be
/// quorate without them, or wait for them after an outage.
pub fn owed(time: Span) -> String {
    format!(
        "Withholding quorum for {} ms, or until all nodes have joined: an absent node may be about to return, \
         or still count on a vote of this ring",
        time.as_millis()
    )
}

/// The line of a node that leaves because it misses a frame.
pub fn failed_to_receive(RingId { rep, seq }: RingId, frame: Seq, rotations: u32) -> String {
    format!(
        "FAILED TO RECEIVE: frame {} of ring {:x}.{seq:x} is still missing after {rotations} token rotations; \
         leaving the ring",
        frame.0, rep.0
    )
}

/// The line of a node that leaves because all others miss its frame.
pub const FAILED_TO_SEND: &str = "FAILED TO SEND: no member receives a frame of this node; leaving the ring";

/// The line for a rotation that took more than `token_warning` percent of the token timeout. 0 disables the warning.
pub fn late_token(took: Span, config: &TotemConfig) -> Option<String> {
    let percent = u64::from(config.token_warning.min(100));
    (percent > 0 && took.0 > config.token.0 / 100 * percent).then(|| {
        let [took, timeout] = [took, config.token].map(|span| span.0 / 1_000_000);
        format!("Token has not been received in {took} ms (token timeout {timeout} ms)")
    })
}

/// Limits how often the token's retransmit list is logged.
#[derive(Debug, Default)]
pub struct RetransmitLog {
    last: Option<Instant>,
    suppressed: u64,
}

impl RetransmitLog {
    /// The line for a token with retransmit requests, unless it is suppressed. Numbers are hexadecimal, as in corosync.
    pub fn line(&mut self, requests: &[(RingId, Seq)], now: Instant) -> Option<String> {
        requests.first()?;
        if self.last.is_some_and(|last| now.since(last) < RETRANSMIT_INTERVAL) {
            self.suppressed += 1;
            return None;
        }
        self.last = Some(now);
        let list: String = requests.iter().map(|(_, seq)| format!(" {:x}", seq.0)).collect();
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
    pub fn record(&mut self, member: NodeId) -> Observation {
        self.0.insert(member);
        Observation::Departure {
            node: member,
            reason: Departure::Stopped,
            detail: "it has sent its leave message".into(),
        }
    }

    /// Call when the ring ends. Returns a line that names the members of `left` that sent no leave message, if any.
    pub fn finish(&mut self, left: &[NodeId]) -> Option<String> {
        let announced = std::mem::take(&mut self.0);
        let failed: Vec<NodeId> = left.iter().copied().filter(|node| !announced.contains(node)).collect();
        Some(list("Failed to receive the leave message. failed:", &failed)).filter(|line| !line.is_empty())
    }
}

/// What this node knows about packet sizes when a member keeps missing a frame in spite of retransmissions.
#[derive(Clone, Copy, Debug)]
pub enum Evidence {
    /// Another member misses a frame of this size.
    Undelivered(NodeId, usize),
    /// This node misses a frame. The value is the size of the largest later frame that has arrived, if any has.
    Received(Option<usize>),
}

impl Evidence {
    /// The log line, unless the evidence rules out packet size. `full` is the size of a full frame.
    pub fn diagnosis(self, full: usize, path: DataPath) -> Option<String> {
        let remedy = path.remedy();
        match self {
            Evidence::Undelivered(NodeId(node), size) if size > ALWAYS_FITS => Some(format!(
                "Small packets arrive at node {node} but large ones do not: it receives the token, but no \
                 retransmission of a {size}-byte frame. {remedy}"
            )),
            Evidence::Received(Some(size)) if size < full => Some(format!(
                "Small packets arrive but large ones do not: the largest recent frame had {size} bytes, \
                 and a full one has {full}. {remedy}"
            )),
            Evidence::Received(None) => Some(format!(
                "Small packets (the token) arrive but data frames do not; they may be too large. {remedy}"
            )),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn netmtu_is_named_only_if_size_can_be_the_cause() {
        let named = |evidence: Evidence| {
            evidence.diagnosis(1450, DataPath::Unicast).is_some_and(|line| line.contains("totem.netmtu"))
        };
        assert_eq!([1450, 200].map(|size| named(Evidence::Undelivered(NodeId(2), size))), [true, false]);
        assert_eq!([Some(200), None, Some(1450)].map(|size| named(Evidence::Received(size))), [true, true, false]);
    }

    #[test]
    fn suppressed_retransmit_lists_are_counted() {
        let mut log = RetransmitLog::default();
        let mut at =
            |ms| log.line(&[9, 26].map(|seq| (RingId::default(), Seq(seq))), Instant(0).after(Span::from_millis(ms)));
        assert_eq!(at(0).as_deref(), Some("Retransmit List: 9 1a"));
        assert_eq!([at(1), at(999)], [None, None]);
        assert_eq!(at(1000).as_deref(), Some("Retransmit List: 9 1a (earlier lists suppressed: 2)"));
        assert_eq!(at(2000).as_deref(), Some("Retransmit List: 9 1a"));
    }
}
