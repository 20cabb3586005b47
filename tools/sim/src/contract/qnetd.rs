//! A model of corosync-qnetd with the algorithm `ffsplit`. It covers only when a ring gets the quorum device's vote.
//!
//! The arbiter (qnetd) waits until its connected clients (corosync-qdevice on each node) report consistent rings. A
//! client that is cut off cannot report, so the others wait until the arbiter has dropped it.

use evensong_contract::{Health, State};
use evensong_proto::ids::{NodeId, RingId};

const SECOND: u64 = 1_000_000_000;
/// The interval of a client's echo requests: 0.8 times the default `timeout` of the device.
const HEARTBEAT: u64 = 8 * SECOND;
/// The arbiter drops a client from which it has received nothing for this long.
const DEAD_PEER: u64 = 12 * SECOND;
/// A client closes its connection if an echo request is still unanswered when the next is due. That is two intervals
/// after its last answered request.
const CLIENT_TIMEOUT: u64 = 2 * HEARTBEAT;

/// The ring that a client reports.
type Report = (RingId, Vec<NodeId>);

/// One node's client. Times are in nanoseconds.
#[derive(Clone, Debug, Default)]
struct Client {
    is_reachable: bool,
    /// The ring that the client last reported; `None` while the arbiter has no connection with the client.
    report: Option<Report>,
    /// When it last exchanged a message with the arbiter.
    last_contact: u64,
    /// The ring for which it has an answer, and that answer.
    vote: Option<(RingId, bool)>,
}

/// The arbiter and its clients.
#[derive(Debug)]
pub struct Qnetd {
    clients: Vec<Client>,
}

impl Qnetd {
    pub(super) fn new(hosts: usize) -> Qnetd {
        Qnetd { clients: vec![Client { is_reachable: true, ..Client::default() }; hosts] }
    }

    /// Updates the clients after a step of the scenario. TCP recovers from any packet loss below 100 %, so only total
    /// loss makes a client unreachable.
    pub(super) fn follow(&mut self, state: &State) {
        let arbiter = self.clients.len() + 1;
        for (node, client) in (1..).zip(&mut self.clients) {
            client.is_reachable = state.path(node, arbiter, 0).loss.max(state.path(arbiter, node, 0).loss) < 100;
            match state.health(node) {
                // The client exits with its daemon, and the kernel closes its connection.
                Health::Down if client.is_reachable => (client.report, client.vote) = (None, None),
                Health::Down | Health::Off => client.vote = None,
                Health::Running | Health::Hung | Health::Paused | Health::Suspended => {}
            }
        }
    }

    /// Makes all clients reachable.
    pub(super) fn repair(&mut self) {
        self.clients.iter_mut().for_each(|client| client.is_reachable = true);
    }

    /// The vote that a host's client casts in its ring; `None` while it waits for the arbiter.
    pub(crate) fn ask(&mut self, host: usize, ring: &Report, now: u64) -> Option<bool> {
        for client in self.clients.iter_mut().filter(|client| now - client.last_contact >= DEAD_PEER) {
            client.report = None;
        }
        let client = &mut self.clients[host];
        if !client.is_reachable && now - client.last_contact >= CLIENT_TIMEOUT {
            return Some(false);
        }
        if client.is_reachable {
            if client.report.as_ref() != Some(ring) || now - client.last_contact >= HEARTBEAT {
                (client.report, client.last_contact) = (Some(ring.clone()), now);
            }
            if let Some(winner) = self.winner() {
                self.clients[host].vote = Some((ring.0, winner == Some(ring.0)));
            }
        }
        self.clients[host].vote.filter(|(of, _)| *of == ring.0).map(|(_, vote)| vote)
    }

    /// `None` while the reports contradict each other. `Some(None)` if no ring has at least half of the nodes.
    /// Otherwise the ring that gets the vote: the one with more members, then with more connected clients, then with
    /// the lowest node id.
    fn winner(&self) -> Option<Option<RingId>> {
        let reports = || self.clients.iter().filter_map(|client| client.report.as_ref());
        let of = |node: &NodeId| self.clients[node.0 as usize - 1].report.as_ref();
        let is_stable = reports().all(|report| report.1.iter().filter_map(of).all(|other| other == report));
        let rank = |(ring, members): &&Report| {
            (members.len(), members.iter().filter_map(of).count(), std::cmp::Reverse(ring.rep))
        };
        let best = reports().filter(|(_, members)| 2 * members.len() >= self.clients.len()).max_by_key(rank);
        is_stable.then_some(best.map(|(ring, _)| *ring))
    }
}
