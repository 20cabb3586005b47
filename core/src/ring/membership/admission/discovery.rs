//! A restarted daemon looks for the other nodes before it helps to break a tie.
//!
//! The tie-breaker node moves with each quorate ring, and a restart erases that memory. Together with nodes that
//! remember an older ring, the daemon could then win a tie against a quorate half. Once it has contact with that half,
//! its promises as a candidate prevent this. It therefore keeps looking for as long as a further node may take
//! to announce itself, which follows `totem.merge` and `knet_ping_interval`.
//!
//! The wait begins at the latest contact with a new node, and so adapts to a network whose paths are all slow. It
//! cannot adapt to a half that is much further away than the nodes found, because only an answer measures a path.

use crate::config::{FailureConfig, SEARCH_INTERVAL};
use crate::ring::env::Env;
use crate::ring::membership::Membership;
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
        self.has_had_quorum |= rule.has_quorum();
        let knet = env.config.failure.filter(|_| env.data_path.is_knet());
        let ping_interval = knet.map_or(Span::ZERO, |FailureConfig { link_up: (interval, _), .. }| interval);
        let must_wait = rule.tie_holders.is_some() && !self.has_had_quorum;
        self.time =
            if must_wait { ping_interval.min(SEARCH_INTERVAL).max(env.config.merge * 3 / 2) } else { Span::ZERO };
    }
}

impl Membership {
    /// For how much longer this node refuses a merge, because the nodes that it has found are only half of the cluster.
    pub(in crate::ring) fn discovery_left(&self, now: Instant) -> Span {
        let time = self.admission.discovery.time;
        if time == Span::ZERO {
            return time;
        }
        let found = self.peers.nodes(|node, it| it.contact(now).is_some() && !self.members.contains(&node));
        let reached = [&found[..], &self.members].concat();
        let is_tie = self.rule.with_any_tie_holder().could_be_quorate(&reached) && !self.rule.is_majority(reached);
        let knows_the_latest_ring = found.iter().any(|node| self.peers[*node].candidacy.says(flag::QUORATE, now));
        let newest = found.iter().filter_map(|node| self.peers[*node].candidacy.answering(now)).min();
        newest.filter(|_| is_tie && !knows_the_latest_ring).map_or(Span::ZERO, |contact| time - contact)
    }
}
