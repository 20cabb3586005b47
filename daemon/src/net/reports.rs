//! The event queue of a transport, with deduplication and rate limits.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::IpAddr;
use std::time::{Duration, Instant};

use evensong_core::output::{LogEvent, LogLevel};
use evensong_proto::ids::{LinkId, NodeId};

use crate::net::{Event, Symptom, Symptoms};

/// How many rejected senders are remembered, so that each is logged only once.
const REJECTED_MAX: usize = 32;
/// Shortest interval between log messages about rejected senders beyond [`REJECTED_MAX`].
const UNLISTED_INTERVAL: Duration = Duration::from_secs(60);

/// Pending events, and what has been reported already.
#[derive(Debug, Default)]
pub struct Reports {
    events: VecDeque<Event>,
    fault: Option<String>,
    protocols: BTreeMap<NodeId, &'static str>,
    protocols_logged: BTreeSet<(NodeId, &'static str)>,
    rejected: BTreeSet<(IpAddr, Option<NodeId>)>,
    /// When a rejection that did not fit into `rejected` was last logged, whatever its cause.
    overflow_logged: Option<Instant>,
    /// Evidence for the health diagnosis, until it is collected.
    pub symptoms: Symptoms,
}

impl Reports {
    /// Takes the oldest event.
    pub fn pop(&mut self) -> Option<Event> {
        self.events.pop_front()
    }

    /// Whether no event is pending.
    pub fn is_empty(&self) -> bool {
        self.events.is_empty()
    }

    /// Queues an event.
    pub fn push(&mut self, event: Event) {
        self.events.push_back(event);
    }

    /// Queues a log message.
    #[track_caller]
    pub fn log(&mut self, level: LogLevel, text: String) {
        self.events.push_back(Event::Log(LogEvent::new(level, "TOTEM", text)));
    }

    /// Records a symptom of `node` on `link`. Node 0 stands for unlisted senders and the multicast group.
    pub fn note(&mut self, node: NodeId, link: LinkId, symptom: Symptom) {
        self.symptoms.insert((node, link, symptom.rank()), symptom);
    }

    /// Why no link works, for example because no socket is bound.
    pub fn current_fault(&self) -> Option<&String> {
        self.fault.as_ref()
    }

    /// Reports why no link works, unless the reason is unchanged.
    pub fn fault(&mut self, reason: String) {
        if self.fault.as_ref() != Some(&reason) {
            self.log(LogLevel::Error, format!("{reason}; retrying"));
            self.fault = Some(reason);
            self.events.push_back(Event::Fault(self.fault.clone()));
        }
    }

    /// Ends the current fault, if any.
    pub fn clear_fault(&mut self) {
        if self.fault.take().is_some() {
            self.events.push_back(Event::Fault(None));
        }
    }

    /// Reports a configured node that uses an incompatible protocol.
    pub fn foreign(&mut self, node: NodeId, from: IpAddr, protocol: &'static str) {
        if self.protocols.insert(node, protocol) != Some(protocol) {
            self.events.push_back(Event::Foreign { node, protocol });
        }
        // Logged once for each node and protocol: a sender that alternates between protocols must not fill the disk.
        if self.protocols_logged.insert((node, protocol)) {
            let text = format!(
                "Node {} ({from}) speaks {protocol} and cannot join this ring. All nodes must use the same \
                 totem.transport and run corosync 3 or evensong",
                node.0
            );
            self.log(LogLevel::Error, text);
        }
    }

    /// Reports packets dropped because of their source address.
    pub fn unlisted(&mut self, from: IpAddr, total: u64, now: Instant) {
        if self.is_new_rejection(from, None, now) {
            let text = format!("Packet rejected from {from}: address not in the nodelist ({total} rejected so far)");
            self.log(LogLevel::Warning, text);
        }
    }

    /// Reports packets dropped because their node id does not belong to their source address.
    pub fn wrong_id(&mut self, from: IpAddr, node: NodeId, now: Instant) {
        if self.is_new_rejection(from, Some(node), now) {
            let text = format!(
                "Packet rejected from {from}: the nodelist does not give that address to node {}. \
                 All nodes need the same nodelist",
                node.0
            );
            self.log(LogLevel::Warning, text);
        }
    }

    /// Reports a sender that claims the id of a member.
    pub fn duplicate_id(&mut self, from: IpAddr, node: NodeId, now: Instant) {
        if self.is_new_rejection(from, Some(node), now) {
            let text = format!(
                "Packet rejected from {from}: node id {} is in use. Each node needs its own totem.nodeid",
                node.0
            );
            self.log(LogLevel::Error, text);
        }
    }

    /// Reports a sender without a known id that uses an incompatible protocol.
    pub fn foreign_sender(&mut self, from: IpAddr, protocol: &str, now: Instant) {
        if self.is_new_rejection(from, None, now) {
            self.log(LogLevel::Error, format!("{from} speaks {protocol} and cannot join this ring"));
        }
    }

    /// Whether to log this rejection. The first `REJECTED_MAX` senders are logged once each, and any further ones at a
    /// limited rate.
    fn is_new_rejection(&mut self, from: IpAddr, node: Option<NodeId>, now: Instant) -> bool {
        if self.rejected.len() < REJECTED_MAX || self.rejected.contains(&(from, node)) {
            return self.rejected.insert((from, node));
        }
        let due = self.overflow_logged.is_none_or(|at| now.duration_since(at) >= UNLISTED_INTERVAL);
        if due {
            self.overflow_logged = Some(now);
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fault_and_its_end_are_reported_once() {
        let mut reports = Reports::default();
        (0..2).for_each(|_| reports.fault("down".to_owned()));
        (0..2).for_each(|_| reports.clear_fault());
        let events: Vec<_> = std::iter::from_fn(|| reports.pop()).collect();
        assert!(matches!(events[..], [Event::Log(_), Event::Fault(Some(_)), Event::Fault(None)]), "{events:?}");
    }

    #[test]
    fn unlisted_senders_are_logged_once_and_those_beyond_the_limit_once_a_minute() {
        let (mut reports, start) = (Reports::default(), Instant::now());
        for host in 0..REJECTED_MAX as u8 {
            for (seconds, logged) in [(0, true), (600, false)] {
                reports.unlisted(IpAddr::from([127, 0, 1, host]), 1, start + Duration::from_secs(seconds));
                assert_eq!(reports.pop().is_some(), logged);
            }
        }
        for (seconds, logged) in [(0, true), (59, false), (60, true), (61, false)] {
            reports.unlisted(IpAddr::from([127, 0, 0, 9]), 1, start + Duration::from_secs(seconds));
            assert_eq!(reports.pop().is_some(), logged, "after {seconds} s");
        }
    }
}
