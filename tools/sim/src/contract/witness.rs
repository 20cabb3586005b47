//! Records the quorum notifications, departures and deliveries that each host's clients receive during a scenario. The
//! membership contract is checked against these records.

use std::time::Duration;

use evensong_contract::{Nodes, Record, View};
use evensong_core::output::Output;
use evensong_proto::control::ControlEvent;
use evensong_proto::ids::NodeId;
use evensong_proto::quorum::Event;

use crate::check::quorum::OBSERVER;

/// More quorum notifications than this on one node mean that rings form without end.
const MOST_VIEWS: usize = 2000;

/// The records of a run. Each host has only one evs client, so every delivery is recorded once.
#[derive(Debug)]
pub struct Witness {
    /// When the scenario began; `None` while the first ring forms.
    start: Option<u64>,
    records: Vec<Record>,
    /// Without a quorum provider there are no quorum notifications, and the regular configurations take their place.
    has_provider: bool,
    /// The distinct times at which a node sent a frame.
    sends: Vec<Duration>,
}

impl Witness {
    pub(crate) fn new(hosts: usize, has_provider: bool) -> Witness {
        Witness { start: None, records: vec![Record::default(); hosts], has_provider, sends: Vec::new() }
    }

    /// Whether every node's latest view is quorate and has all nodes.
    pub(super) fn is_settled(&self) -> bool {
        let is_whole = |view: &View| view.quorate && view.members.len() == self.records.len();
        self.records.iter().all(|record| record.views.last().is_some_and(is_whole))
    }

    /// Whether rings follow each other so fast that the run would not end in reasonable time.
    pub(super) fn is_storm(&self) -> bool {
        self.records.iter().any(|record| record.views.len() > MOST_VIEWS)
    }

    /// Starts the scenario's clock, and forgets everything but the current views.
    pub(crate) fn begin(&mut self, now: u64) {
        self.start = Some(now);
        for record in &mut self.records {
            *record = Record { views: Vec::from_iter(record.views.pop()), ..Record::default() };
        }
    }

    pub(crate) fn finish(self) -> (Vec<Record>, Vec<Duration>) {
        (self.records, self.sends)
    }

    pub(crate) fn time(&self, now: u64) -> Duration {
        Duration::from_nanos(self.start.map_or(0, |start| now - start))
    }

    pub(crate) fn on_frame(&mut self, now: u64) {
        let at = self.time(now);
        if self.sends.last() != Some(&at) {
            self.sends.push(at);
        }
    }

    /// Records that a host's last link to a peer is down.
    pub(crate) fn on_unreachable(&mut self, host: usize, peer: NodeId) {
        self.records[host].lost_links = self.records[host].lost_links | Nodes::one(peer.0 as usize);
    }

    pub(crate) fn on_output(&mut self, host: usize, output: &Output, now: u64) {
        let (at, record) = (self.time(now), &mut self.records[host]);
        match output {
            Output::EvsDeliver { node, .. } => record.deliveries.push((at, node.0 as usize)),
            Output::EvsConfchg { change, .. } => {
                record.departures.extend(change.left.iter().map(|node| (at, node.0 as usize)));
                if !self.has_provider && !change.transitional {
                    let members = change.members.iter().map(|node| node.0 as usize).collect();
                    record.views.push(View { at, ring: change.ring.seq, members, quorate: true });
                }
            }
            Output::ControlEvent { to: OBSERVER, event } if self.has_provider => {
                if let ControlEvent::Quorum(Event::Quorum { quorate, ring, members }) = &**event {
                    let members = members.iter().map(|node| node.0 as usize).collect();
                    record.views.push(View { at, ring: ring.seq, members, quorate: *quorate });
                }
            }
            _ => {}
        }
    }
}
