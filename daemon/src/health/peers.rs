//! Tracks all other nodes, and turns the observations of the ring and the transport into findings and history records.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use evensong_core::links::Link;
use evensong_core::observation::Departure;
use evensong_core::stats::knet::KnetStats;
use evensong_proto::ids::{NodeId, RingId, NODES_MAX};

use super::diagnosis::Layout;
use super::link::{describe, Change};
use super::peer::{Daemon, LivenessSign, Peer, Viewpoint};
use super::summary::{Finding, Kind, Summary};
use crate::history::{event, Record};
use crate::net::{Symptom, Symptoms};

/// The other nodes, and which of them are members.
#[derive(Debug, Default)]
pub struct Peers {
    me: u32,
    pub ring: RingId,
    /// The members, this node included.
    pub members: Vec<u32>,
    pub records: BTreeMap<u32, Peer>,
    /// The latest send and receive errors that belong to no known peer, by link and `Symptom::rank`.
    anonymous: BTreeMap<(u8, u8), (Symptom, Instant)>,
}

impl Peers {
    pub fn new(me: u32) -> Peers {
        Peers { me, ..Peers::default() }
    }

    pub fn is_member(&self, node: u32) -> bool {
        self.members.binary_search(&node).is_ok()
    }

    /// The record of a peer, which is created if necessary. Without a nodelist any id can appear, so a full table
    /// evicts an absent node. Returns `None` for the local node, for id 0, and if a full table has no absent node to
    /// evict.
    fn entry(&mut self, node: u32) -> Option<&mut Peer> {
        if self.records.len() >= 2 * NODES_MAX && !self.records.contains_key(&node) {
            let absent = self.records.keys().copied().find(|other| !self.is_member(*other))?;
            self.records.remove(&absent);
        }
        (node != self.me && node != 0).then(|| self.records.entry(node).or_default())
    }

    /// Forgets the absent nodes that a reload has removed.
    pub fn retain_listed(&mut self, layout: &Layout) {
        let members = &self.members;
        self.records.retain(|node, _| layout.nodes.contains_key(node) || members.contains(node));
    }

    pub fn on_sign(&mut self, node: NodeId, sign: LivenessSign, now: Instant) {
        if let Some(peer) = self.records.get_mut(&node.0) {
            peer.sign = Some((sign, now));
        }
    }

    pub fn on_summary(&mut self, node: NodeId, bytes: &[u8]) {
        if let Some(peer) = self.records.get_mut(&node.0) {
            peer.summary = Summary::decode(bytes);
        }
    }

    /// Records the capabilities that the members announced. A member that announced none runs corosync.
    pub fn on_synchronized(&mut self, announced: &[(NodeId, u64)]) {
        let flags: BTreeMap<u32, u64> = announced.iter().map(|(node, flags)| (node.0, *flags)).collect();
        for node in &self.members {
            if let Some(peer) = self.records.get_mut(node) {
                peer.daemon = Some(flags.get(node).map_or(Daemon::Corosync, |flags| Daemon::Evensong(*flags)));
            }
        }
    }

    pub fn on_departure(
        &mut self,
        node: u32,
        reason: Departure,
        detail: String,
        layout: &Layout,
        now: Instant,
    ) -> Option<Record> {
        let (text, peer) = (format!("{}: {detail}", layout.title(node)), self.entry(node)?);
        let left = peer.on_departure(reason, detail, now).then_some(peer.left.as_ref())??;
        Some(Record { cause: Some(left.kind().name()), charged: vec![node], ..Record::new(event::DEPARTURE, text) })
    }

    pub fn on_ring(
        &mut self,
        ring: RingId,
        members: Vec<u32>,
        joined: &[u32],
        layout: &Layout,
        now: Instant,
    ) -> Record {
        let before = std::mem::replace(&mut self.members, members);
        // A previous member that is listed as joined has left and come back.
        let left: Vec<u32> =
            before.iter().copied().filter(|node| !self.is_member(*node) || joined.contains(node)).collect();
        let mut by_cause: BTreeMap<Kind, Vec<u32>> = BTreeMap::new();
        for node in &left {
            let Some(peer) = self.entry(*node) else { continue };
            if peer.left.is_none() {
                peer.on_departure(Departure::Silent, "it sent no leave message".to_owned(), now);
            }
            by_cause.entry(peer.left.as_ref().map_or(Kind::Silent, |left| left.kind())).or_default().push(*node);
        }
        for node in self.members.clone() {
            self.entry(node).into_iter().for_each(|peer| peer.on_ring(joined.contains(&node), ring.seq, now));
        }
        self.ring = ring;
        let count = self.members.len();
        let mut text = format!("{count} {}", if count == 1 { "member" } else { "members" });
        if !joined.is_empty() {
            text += &format!("; joined: {}", layout.names(joined));
        }
        for (kind, nodes) in &by_cause {
            text += &format!("; left ({}): {}", kind.name(), layout.names(nodes));
        }
        // If more members fall silent than stay, the fault is more likely in the local partition, which is then blamed.
        let stayed: Vec<u32> = before.into_iter().filter(|node| !left.contains(node)).collect();
        let is_cut_off = by_cause.get(&Kind::Silent).is_some_and(|silent| silent.len() > stayed.len());
        let cause = if is_cut_off { Some(Kind::NoContact) } else { by_cause.keys().next().copied() };
        let charged = if is_cut_off { stayed } else { left };
        Record { cause: cause.map(Kind::name), charged, ..Record::membership(ring, &text) }
    }

    /// Updates the link states, and returns history records for the links that failed or recovered.
    pub fn on_links(&mut self, links: &[Link], layout: &Layout, now: Instant) -> Vec<Record> {
        let (mut records, mut listed) = (Vec::new(), BTreeMap::<u32, Vec<u8>>::new());
        for Link { node: NodeId(node), number, address, connected, .. } in links {
            let Some(peer) = self.entry(*node) else { continue };
            listed.entry(*node).or_default().push(number.0);
            let link = peer.links.entry(number.0).or_default();
            link.address = *address;
            let Some(change) = connected.and_then(|connected| link.set_connected(connected, now)) else { continue };
            let name = format!("Link {} to {}", number.0, layout.title(*node));
            let record = match change {
                Change::Failed => Record::new(event::LINK_DOWN, format!("{name} is down")),
                Change::Returned(outage) => Record::new(event::LINK_UP, format!("{name} is up again")).lasting(outage),
            };
            records.push(Record { link: Some(number.0), charged: vec![*node], ..record });
        }
        for (node, peer) in &mut self.records {
            peer.links.retain(|link, _| listed.get(node).is_some_and(|links| links.contains(link)));
        }
        records
    }

    /// Records the transport's packet counters and errors. udp and udpu have no counters per link, so there the time of
    /// the ring's last `progress` serves as proof of contact with each member.
    pub fn on_traffic(
        &mut self,
        knet: Option<&KnetStats>,
        symptoms: Symptoms,
        progress: Option<Instant>,
        now: Instant,
    ) {
        for (node, link, counters) in knet.iter().flat_map(|stats| &stats.links) {
            let record = self.records.get_mut(&node.0).and_then(|peer| peer.links.get_mut(&link.0));
            record.into_iter().for_each(|record| record.on_counters(counters, now));
        }
        for (node, peer) in self.records.iter_mut().filter(|_| knet.is_none()) {
            let proven = progress.filter(|_| self.members.binary_search(node).is_ok());
            for link in peer.links.values_mut() {
                link.answered = link.answered.max(proven);
                link.received = link.received.max(proven).max(peer.sign.map(|(_, at)| at));
            }
        }
        for ((node, link, rank), symptom) in symptoms {
            match self.records.get_mut(&node.0).and_then(|peer| peer.links.get_mut(&link.0)) {
                Some(record) => record.on_symptom(symptom, now),
                None => _ = self.anonymous.insert((link.0, rank), (symptom, now)),
            }
        }
    }

    /// The findings about all peers.
    pub fn findings(&self, view: &Viewpoint<'_>) -> Vec<Finding> {
        let mut findings = Vec::new();
        for (node, peer) in &self.records {
            peer.add_findings(*node, self.is_member(*node), view, &mut findings);
        }
        // Errors without a known peer are reported only while a node is absent, as a possible cause of that absence.
        let absent: Vec<u32> = self.records.keys().copied().filter(|node| !self.is_member(*node)).collect();
        let is_current = |at: Instant| view.now - at < view.fresh.max(Duration::from_secs(5)) && !absent.is_empty();
        for ((link, _), (symptom, _)) in self.anonymous.iter().filter(|(_, (_, at))| is_current(*at)) {
            let finding = Finding { link: Some(*link), ..describe(symptom) };
            findings.push(match symptom {
                Symptom::Refused(_) => Finding { peers: absent.clone(), ..finding },
                _ => Finding { kind: Kind::Stranger, ..finding },
            });
        }
        findings
    }
}
