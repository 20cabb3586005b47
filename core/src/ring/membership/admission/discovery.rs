//! A restarted daemon looks for the other nodes before it helps to break a tie.
//!
//! The tie-breaker node moves with each quorate ring, and the stored memory of that can be lost or incomplete.
//! Together with nodes that remember an older ring, the daemon could then win a tie against a quorate half. Once it has
//! contact with that half, its promises as a candidate prevent this. It therefore keeps looking for as long as a
//! further node may take to announce itself, which follows `totem.merge` and `knet_ping_interval`.
//!
//! The wait begins at the latest contact with a new node, and so adapts to a network whose paths are all slow. It
//! cannot adapt to a half that is much further away than the nodes found, because only an answer measures a path.

use evensong_proto::ids::NodeId;

use crate::config::{FailureConfig, SEARCH_INTERVAL};
use crate::ring::env::Env;
use crate::ring::membership::contact::peers::Peers;
use crate::time::{Instant, Span};
use crate::votes::QuorumRule;
use crate::wire::status::flag;

/// How long this node looks for the others.
#[derive(Debug, Default)]
pub struct Discovery {
    has_had_quorum: bool,
    /// Zero if this node need not wait.
    time: Span,
}

impl Discovery {
    /// Nodes are found by their merge-detects, and over knet only after a ping has brought the link up. corosync needs
    /// two pings for that, so the wait does not make this node later than corosync.
    pub fn on_rule(&mut self, rule: &QuorumRule, env: &Env) {
        if rule.has_quorum() {
            self.has_had_quorum = true;
        }

        let ping_interval = match env.config.failure {
            Some(FailureConfig { link_up: (interval, _), .. }) if env.data_path.is_knet() => interval,
            _ => Span::ZERO,
        };
        let must_wait = rule.tie_holders.is_some() && !self.has_had_quorum;
        if must_wait {
            let until_link_is_up = ping_interval.min(SEARCH_INTERVAL);
            let until_merge_detect = env.config.merge * 3 / 2;
            self.time = until_link_is_up.max(until_merge_detect);
        } else {
            self.time = Span::ZERO;
        }
    }

    /// For how much longer this node refuses a merge, because the nodes that it has found are only half of the cluster.
    /// `members` are those of its own ring.
    pub fn time_left(&self, members: &[NodeId], rule: &QuorumRule, peers: &Peers, now: Instant) -> Span {
        if self.time == Span::ZERO {
            return Span::ZERO;
        }

        let found = peers.nodes(|node, candidacy| candidacy.contact(now).is_some() && !members.contains(&node));
        let reached = [&found[..], members].concat();
        let could_be_quorate = rule.with_any_tie_holder().could_be_quorate(&reached);
        let is_tie = could_be_quorate && !rule.is_majority(reached);
        let knows_the_latest_ring = found.iter().any(|node| peers[*node].candidacy.says(flag::QUORATE, now));
        let newest_contact = found.iter().filter_map(|node| peers[*node].candidacy.answering(now)).min();

        if !is_tie || knows_the_latest_ring {
            return Span::ZERO;
        }
        newest_contact.map_or(Span::ZERO, |contact| self.time - contact)
    }
}
