//! What the caller can ask a [`Node`] between two calls. Nothing here changes the node.

use evensong_proto::control::ControlRequest;
use evensong_proto::ids::{ClientId, GroupName, NodeId};
use evensong_proto::replica::{Notice, GROUP_PREFIX};
use evensong_proto::votequorum::Info;
use evensong_proto::{cmap, Payload, Request, Service, Status};

use super::shared::{Counters, Shared};
use super::{statistics, Node};
use crate::config::NodeConfig;
use crate::flow::ReaderState;
use crate::health::Standing;
use crate::map::Map;
use crate::service::context::ControlService;
use crate::service::registry;
use crate::service::votequorum::Votequorum;
use crate::stats::{RingCounters, Stats};
use crate::time::{Instant, Span};

impl Node {
    /// When [`Input::Tick`](crate::input::Input::Tick) is due.
    pub fn next_deadline(&self) -> Option<Instant> {
        let Shared { ring, budget, now, .. } = &self.shared;
        let deadlines = [
            ring.next_deadline(),
            self.control.deadline(*now),
            self.sync.deadline(),
            self.flow.deadline(*now),
            budget.deadline(),
        ];
        deadlines.into_iter().flatten().min()
    }

    /// The bytes of a [`Payload::Frame`] in an output. They stay valid until all outputs have been drained and `handle`
    /// or `submit` is called again. The result is empty for any other payload.
    pub fn payload(&self, payload: Payload) -> &[u8] {
        self.multicast.frames.bytes(payload).unwrap_or_default()
    }

    /// Like `payload`, but without reassembly: returns one part for each frame.
    #[inline]
    pub fn payload_pieces(&self, payload: Payload) -> impl Iterator<Item = &[u8]> {
        self.multicast.frames.pieces(payload)
    }

    /// What the caller must do after a client's latest `Input::ReaderLevel`.
    pub fn reader_state(&self, client: ClientId) -> ReaderState {
        self.flow.reader_state(client, self.shared.ring.is_token_throttled())
    }

    /// Whether the latest `Input::EndOfPass` has given waiting clients a new turn, so that they should be polled
    /// again.
    #[inline]
    pub fn wants_pass(&self) -> bool {
        self.flow.wants_pass()
    }

    /// Whether messages go into frames. If not, the node is alone and delivers them from the caller's memory.
    #[inline]
    pub fn builds_frames(&self) -> bool {
        self.shared.ring.builds_frames()
    }

    /// Whether the send queue accepts more messages. It does not during service synchronization.
    #[inline]
    pub fn has_room(&self) -> bool {
        self.shared.ring.has_room()
    }

    /// Whether a new message would leave at once, because this node holds the token or is alone.
    pub fn sends_at_once(&self) -> bool {
        self.shared.ring.sends_at_once()
    }

    /// Whether new messages will leave soon but not at once: the token is on its way, or waits here for more messages.
    pub fn awaits_token(&self) -> bool {
        self.shared.ring.awaits_token()
    }

    /// Whether the ring is in the operational state.
    pub fn is_ring_operational(&self) -> bool {
        self.shared.ring.is_operational()
    }

    /// Whether the messages that services sent on `Input::Leave` have been delivered.
    pub fn is_leave_delivered(&self) -> bool {
        self.control.registry.iter().all(ControlService::is_leave_delivered)
    }

    /// Whether all members have every message that this node has accepted from a client. The node's own traffic, which
    /// may be waiting for a broken ring, does not count.
    pub fn is_flushed(&self) -> bool {
        self.control.registry.demand().events == 0 && self.shared.ring.is_confirmed()
    }

    /// This node's id.
    pub fn id(&self) -> NodeId {
        self.shared.config.node
    }

    /// The members of the ring.
    pub fn members(&self) -> &[NodeId] {
        self.shared.ring.members()
    }

    /// The first known address of each node.
    pub fn addresses(&self) -> Vec<(NodeId, std::net::IpAddr)> {
        crate::links::addresses(&self.control.links)
    }

    /// Returns true if a cpg client is a member of a group. A client that is joining or leaving counts as a member.
    pub fn is_in_group(&self, client: ClientId) -> bool {
        self.multicast.cpg.is_in_group(client)
    }

    /// Whether clients may connect to a service: votequorum only if it is the quorum provider.
    pub fn offers(&self, service: Service) -> bool {
        registry::offers(service, &self.shared.config)
    }

    /// The configuration map.
    pub fn map(&self) -> &Map {
        &self.control.maps.config
    }

    /// The statistics key or prefix that a request reads. Before it submits that request, the caller must send the
    /// current values of its own statistics with `Input::Map`.
    #[inline]
    pub fn statistics_read_by<'a>(&self, client: ClientId, request: &'a Request) -> Option<&'a str> {
        let Request::Control(request) = request else { return None };
        match &**request {
            ControlRequest::Cmap(cmap::Request::TrackStats { prefix, .. }) => Some(prefix),
            ControlRequest::Cmap(request) if self.control.registry.cmap().reads_stats(client) => {
                statistics::keys_read_by(request)
            }
            _ => None,
        }
    }

    /// For a cpg join, the client through which the same process is already a member of that group.
    #[inline]
    pub fn earlier_join(&self, request: &Request) -> Option<ClientId> {
        let Request::CpgJoin { pid, group, .. } = request else { return None };
        self.multicast.cpg.client_in(group, *pid)
    }

    /// The result that a cpg client's leave would have now.
    pub fn check_leave(&self, client: ClientId, group: &GroupName) -> Result<(), Status> {
        self.multicast.cpg.check_leave(client, group)
    }

    /// Whether any client tracks the creation of statistics keys. If so, the caller must report each new key at once.
    pub fn tracks_stats(&self) -> bool {
        self.control.registry.cmap().tracks_stats()
    }

    /// Whether any client tracks the values of all statistics keys that start with `prefix`.
    pub fn tracks_stat_values(&self, prefix: &str) -> bool {
        self.control.registry.cmap().tracks_stat_values(prefix)
    }

    /// The notices of the local replicas that do not work.
    pub fn replica_notices(&self) -> impl Iterator<Item = &Notice> {
        self.control.registry.cmap().replica_notices()
    }

    /// The name and the members (node, pid) of each cpg group of replicas.
    pub fn replica_groups(&self) -> impl Iterator<Item = (&GroupName, &[(NodeId, u32)])> {
        self.multicast.cpg.groups_under(GROUP_PREFIX.as_bytes())
    }

    /// The ring's statistics as of the latest call.
    pub fn stats(&self) -> Stats {
        self.statistics.current(&self.shared)
    }

    /// The ring's counters.
    pub fn ring_counters(&self) -> RingCounters {
        self.shared.ring.counters()
    }

    /// The timeout that a rotation of the token must stay below. With fast membership, that can be the lease.
    pub fn rotation_limit(&self) -> Span {
        self.shared.ring.rotation_limit()
    }

    /// The number of nodes that the token passes in a rotation. During recovery, these are the new ring's members.
    pub fn token_hops(&self) -> usize {
        self.shared.ring.membership().view().members.len()
    }

    /// The failure timeout of the ring; `None` unless it uses fast membership.
    pub fn failure_timeout(&self) -> Option<Span> {
        self.shared.ring.membership().terms().map(|terms| terms.timeout)
    }

    /// The members that have recently stalled the ring, and the removed nodes that await readmission, as of the latest
    /// call.
    pub fn standings(&self) -> Vec<Standing> {
        self.shared.ring.membership().standings(self.shared.now)
    }

    /// The votes and the quorum device of a member. Returns `None` if the node is unknown, or if votequorum is not the
    /// quorum provider.
    pub fn votes_of(&self, node: NodeId) -> Option<Info> {
        self.control.registry.instance::<Votequorum>().info(node)
    }

    /// The tie-breaker node, if the ring has half of the votes and lacks quorum because that node is absent.
    pub fn awaited_tie_breaker(&self) -> Option<NodeId> {
        self.control.registry.instance::<Votequorum>().awaited_tie_breaker()
    }

    /// The active configuration.
    pub fn config(&self) -> &NodeConfig {
        &self.shared.config
    }

    /// The addresses and states of all links.
    pub fn links(&self) -> &[crate::links::Link] {
        &self.control.links
    }

    /// The counts of dropped messages and frames.
    pub fn counters(&self) -> Counters {
        let bad_frames = self.ring_counters().bad_frames;
        let unknown_node = self.multicast.cpg.unknown_node;
        Counters { bad_frames, unknown_node, ..self.shared.counters }
    }
}
