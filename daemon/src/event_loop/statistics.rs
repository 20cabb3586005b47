//! The lines of the statistics dump to the log, which a signal or a cmap key requests.

use evensong_core::node::Node;

use crate::ipc::Server;
use crate::net::Transport;

pub fn ring_summary(node: &Node) -> String {
    let members: Vec<String> = node.members().iter().map(|node| node.0.to_string()).collect();
    let ring = node.ring_counters();
    format!(
        "Node {}, members [{}]; since start: {} rings formed, {} gather, {} commit and {} recovery phases, \
             {} consensus timeouts; tokens lost: {} operational, {} commit, {} recovery; {} token retransmits, \
             {} frame retransmits, {} retransmit requests, {} invalid frames, {} frames of foreign rings; \
             {} consecutive gather phases",
        node.id().0,
        members.join(" "),
        ring.rings,
        ring.gathered,
        ring.committed,
        ring.recovered,
        ring.disagreed,
        ring.token_lost,
        ring.commit_lost,
        ring.recovery_lost,
        ring.token_resent,
        ring.resent,
        ring.asked,
        ring.bad_frames,
        ring.foreign,
        ring.consecutive_gathers
    )
}

pub fn client_summary(server: &Server) -> String {
    let counters = server.clients.stats();
    format!(
        "{} clients; since start: {} connected, {} requests, {} events, {} times backpressure, \
             {} closed for not reading, {} for invalid requests",
        counters.active,
        counters.connected,
        counters.requests,
        counters.events,
        counters.blocked,
        counters.closed_slow,
        counters.closed_invalid
    )
}

pub fn transport_summary(transport: &dyn Transport) -> String {
    let buffers = match transport.socket_buffers() {
        Some(buffers) => format!("socket buffers: receive {} bytes, send {} bytes", buffers.receive, buffers.send),
        None => "no socket is bound".to_owned(),
    };
    let stats = transport.stats();
    format!(
        "Network since start: {} frames received ({} GRO batches), {} sent ({} GSO batches, {} refused); \
         dropped {} from unlisted addresses, {} looped back; send failures: {} queue full, {} unreachable, \
         {} other; {} receive errors; {buffers}",
        stats.received,
        stats.merged,
        stats.sent,
        stats.runs,
        stats.refused,
        stats.unlisted,
        stats.own,
        stats.lost_full,
        stats.lost_unreachable,
        stats.lost_other,
        stats.read_errors
    )
}
