//! One gather: the exchange of join messages until all proposed members agree.
//!
//! In a closed gather, leases and admission decide the proposal, and joins only confirm it. A node sends its closed join
//! when the safety rule permits that ring. The classic gather finds the members from the joins, as corosync does.

use std::collections::{BTreeMap, BTreeSet};

use evensong_proto::ids::NodeId;

use super::classic::Lists;
use crate::ring::env::Env;
use crate::ring::timer::{Jitter, Timer};
use crate::time::{Instant, Span};
use crate::wire::join::Join;

/// The time to send one copy of a join.
const JOIN_COST: Span = Span(50_000);
/// A join is repeated after one configured interval for each this many nodes, which keeps each node's packet rate constant.
const NODES_PER_INTERVAL: u64 = 8;
/// Fewest joins per consensus timeout.
const JOINS_MIN: u64 = 4;

/// The proposals of a closed gather.
#[derive(Debug, Default)]
struct Proposals {
    own: Vec<NodeId>,
    is_permitted: bool,
    /// The last proposal of each other node, and the nodes whose proposal equals this one's.
    others: BTreeMap<NodeId, Vec<NodeId>>,
    agreeing: BTreeSet<NodeId>,
}

#[derive(Debug)]
enum Method {
    Closed(Proposals),
    /// The lists outlast a failed attempt to form their ring.
    Classic(Lists),
}

/// The gather that is running, or that would follow the installed ring.
#[derive(Debug)]
pub struct Round {
    method: Method,
    began: Instant,
    /// When the last join was sent.
    sent: Option<Instant>,
    join: Timer,
    consensus: Timer,
    /// All had agreed when the consensus timeout expired, so the commit token has one token timeout to arrive.
    awaits_commit: bool,
    jitter: Jitter,
}

impl Round {
    pub fn new(seed: u64) -> Round {
        let (method, jitter) = (Method::Closed(Proposals::default()), Jitter::new(seed));
        let (join, consensus) = Default::default();
        Round { method, began: Instant(0), sent: None, join, consensus, awaits_commit: false, jitter }
    }

    pub fn is_closed(&self) -> bool {
        matches!(self.method, Method::Closed(_))
    }

    /// The next gather is closed, unless it is opened.
    pub fn close(&mut self) {
        self.method = Method::Closed(Proposals::default());
    }

    /// Uses the classic gather until it is closed again. Returns its lists, which begin with the `members` and this node.
    pub fn open(&mut self, members: &[NodeId], me: NodeId) -> &mut Lists {
        if self.is_closed() {
            self.method = Method::Classic(Lists::new(members.iter().copied().chain([me])));
        }
        let Method::Classic(lists) = &mut self.method else { unreachable!("the gather has just been opened") };
        lists
    }

    /// Starts the gather, or starts it again. All must agree anew.
    pub fn begin(&mut self, env: &Env) {
        (self.began, self.awaits_commit) = (env.now, false);
        if !self.join.is_running() {
            self.join.set(env.now + env.config.join.max(env.config.send_join));
        }
        match &mut self.method {
            Method::Closed(proposals) => (*proposals, self.sent) = Default::default(),
            Method::Classic(lists) => {
                lists.forget_agreement();
                self.consensus.set(env.now + env.config.consensus);
            }
        }
    }

    pub fn stop(&mut self) {
        (self.join, self.consensus) = Default::default();
    }

    /// Whether the gather has lasted so long that a closed join goes to all nodes.
    pub fn is_late(&self, env: &Env) -> bool {
        env.now.since(self.began) >= env.gather_patience()
    }

    /// Sets this node's proposal, if the gather is closed. Returns whether that still needs a permit.
    pub fn propose(&mut self, members: &[NodeId]) -> bool {
        let Method::Closed(proposals) = &mut self.method else { return false };
        if members != proposals.own {
            proposals.others.retain(|node, _| members.binary_search(node).is_ok());
            let agreeing = proposals.others.iter().filter(|(_, theirs)| *theirs == members).map(|(node, _)| *node);
            (proposals.agreeing, proposals.own, proposals.is_permitted) = (agreeing.collect(), members.to_vec(), false);
        }
        !proposals.is_permitted
    }

    /// The safety rule permits that proposal.
    pub fn on_permit(&mut self) {
        if let Method::Closed(proposals) = &mut self.method {
            proposals.is_permitted = true;
        }
    }

    /// Counts the agreement of a join.
    pub fn count(&mut self, join: Join) {
        match &mut self.method {
            Method::Classic(lists) => lists.count(&join),
            Method::Closed(proposals) => {
                match join.proc == proposals.own {
                    true => proposals.agreeing.insert(join.from),
                    false => proposals.agreeing.remove(&join.from),
                };
                proposals.others.insert(join.from, join.proc);
            }
        }
    }

    /// The proposed members, sorted.
    pub fn proposed(&self) -> Vec<NodeId> {
        match &self.method {
            Method::Closed(proposals) => proposals.own.clone(),
            Method::Classic(lists) => lists.proposed(),
        }
    }

    /// The proposed members that have not agreed yet.
    pub fn awaited(&self, me: NodeId) -> Box<dyn Iterator<Item = NodeId> + '_> {
        match &self.method {
            Method::Classic(lists) => Box::new(lists.awaited(me)),
            Method::Closed(Proposals { own, agreeing, .. }) => {
                Box::new(own.iter().copied().filter(move |node| *node != me && !agreeing.contains(node)))
            }
        }
    }

    /// The time between repetitions of a join, and the least time between two different ones. Without the second, each
    /// peer's first join would trigger one to all, and a large ring would not form.
    fn intervals(&self, env: &Env) -> (Span, Span) {
        let (nodes, config) = (self.proposed().len() as u64, &env.config);
        let all_to_all = if self.is_closed() { Span::ZERO } else { env.join_round() };
        let repeat = all_to_all.max(config.join * (nodes / NODES_PER_INTERVAL));
        let repeat = repeat.min(config.consensus / JOINS_MIN).max(config.join);
        (repeat, (JOIN_COST * nodes * (nodes / 2).max(1)).max(all_to_all).min(repeat / 4))
    }

    /// This node's join has changed. Returns whether to send it now; otherwise the join timer will expire. A ring of one
    /// forms at once, and its last join tells the others to stop waiting for this node.
    pub fn is_change_due(&mut self, env: &Env) -> bool {
        let earliest = self.sent.map_or(env.now, |sent| sent + self.intervals(env).1);
        let due = earliest.max(env.now + self.jitter.below(env.config.send_join));
        self.join.hasten(due);
        due <= env.now || self.proposed() == [env.me]
    }

    /// Plans the next repetition, and returns the `proc` and `failed` lists to send now, if there are any.
    pub fn take_join(&mut self, env: &Env) -> Option<(Vec<NodeId>, Vec<NodeId>)> {
        self.join.set(env.now + self.intervals(env).0);
        let lists = match &self.method {
            Method::Closed(proposals) => proposals.is_permitted.then(|| (proposals.own.clone(), Vec::new()))?,
            Method::Classic(lists) => lists.to_vecs(),
        };
        self.sent = Some(env.now);
        Some(lists)
    }

    pub fn next_timer(&self) -> Timer {
        self.join.min(self.consensus)
    }

    /// Whether the join timer expires at `due`.
    pub fn expire_join(&mut self, due: Instant) -> bool {
        self.join.expire(due)
    }

    /// If the consensus timer of a classic gather expires at `due`, returns whether the gather must start again.
    pub fn expire_consensus(&mut self, due: Instant, env: &Env) -> Option<bool> {
        let (true, Method::Classic(lists)) = (self.consensus.expire(due), &mut self.method) else { return None };
        if lists.fail_awaited(env.me) || std::mem::replace(&mut self.awaits_commit, true) {
            return Some(true);
        }
        lists.forget_agreement();
        self.consensus.set(env.now + env.config.token);
        Some(false)
    }

    /// Asserts the invariants.
    pub fn check(&self, is_gathering: bool) {
        assert_eq!(self.join.is_running(), is_gathering);
        assert_eq!(self.consensus.is_running(), is_gathering && !self.is_closed());
    }
}
