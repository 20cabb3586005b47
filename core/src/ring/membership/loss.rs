//! Takes a node with heavy packet loss out of a classic ring.
//!
//! Enough of such a node's joins arrive to reach consensus, but ring after ring then fails in commit, recovery or
//! synchronization. So while a ring does not deliver, its nodes exchange probes (`wire::probe`) and measure their loss
//! (`links`). A node that finds the loss on its own links, and on no others, withdraws to a ring of one until they
//! have recovered.
//!
//! No node is removed by the others. The lossy node therefore loses quorum before they go on, and corosync and
//! earlier releases, which ignore probes, see only a member that has failed.

mod links;

use bytes::Bytes;
use evensong_proto::ids::NodeId;

use self::links::Links;
use super::gather::GatherState;
use crate::health::{recovery_time, Fault};
use crate::output::LogLevel;
use crate::ring::env::{log, send, Env, Outputs, ALL};
use crate::ring::is_overdue;
use crate::ring::mutation::Mutation;
use crate::ring::timer::Timer;
use crate::time::{Instant, Span};
use crate::votes::QuorumRule;
use crate::wire::probe::Probe;

const PROBES_PER_TOKEN: u64 = 50;
/// Limits a node to 500 probes per second.
const INTERVAL_PER_NODE: Span = Span::from_millis(2);
/// Limits all nodes together to 8000, so that the probes do not keep a large, overloaded ring from forming.
const INTERVAL_PER_PAIR: Span = Span(125_000);
/// That limit leaves this many, since a link must be heard within a quarter of the token timeout.
const PROBES_PER_TOKEN_MIN: u64 = 6;
/// Join intervals for which agreement is withheld, to measure the nodes that send no probes.
const JOINS_MEASURED: u64 = 20;
/// Token timeouts after which a withdrawn node that receives no probes returns.
const UNMEASURED: u64 = 4;
const ADVICE: &str = "Check its cables, bonds and switch ports";

/// The membership protocol at one instant.
#[derive(Clone, Copy, Debug)]
pub(super) struct Situation<'a> {
    /// Of the installed ring.
    pub members: &'a [NodeId],
    /// The nodes that gather or commit involves; empty on an installed ring.
    pub named: &'a [NodeId],
    pub rule: &'a QuorumRule,
    /// Of the ring that this node is on or has committed to.
    pub ring_seq: u64,
    pub gathering: bool,
}

/// What the membership protocol must do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    /// Leave for a ring of one.
    Withdraw,
    /// Enter gather, and withhold agreement for as long as [`LossMonitor::advise`] says.
    Listen,
}

/// Finds out whether this node's packet loss keeps the ring from delivering.
#[derive(Debug, Default)]
pub(super) struct LossMonitor {
    links: Links,
    timer: Timer,
    counter: u32,
    /// When the ring last delivered.
    progress_at: Instant,
    stalled: bool,
    suspect: Option<NodeId>,
    listens_until: Instant,
    /// This node's id, while it has withdrawn.
    withdrawn: Option<NodeId>,
    /// When this node returns if no probe arrives.
    returns_at: Instant,
}

impl LossMonitor {
    /// Starts watching if there are peers.
    pub fn start(&mut self, env: &Env) {
        if env.has_peers && env.rules.on(Mutation::LossProbes) && !self.timer.is_running() {
            self.progress_at = env.now;
            self.timer.set(env.now.after(Span(env.config.token.0 / 2)));
        }
    }

    /// Stops for good, or until the next start.
    pub fn stop(&mut self) {
        *self = LossMonitor { counter: self.counter, ..LossMonitor::default() };
    }

    /// `at`: when the installed ring last delivered, unless a membership change is in progress.
    pub fn on_progress(&mut self, at: Option<Instant>) {
        self.progress_at = at.map_or(self.progress_at, |at| at.max(self.progress_at));
    }

    /// Takes a join that arrives during gather.
    pub fn on_join(&mut self, from: NodeId, interval: Span, env: &Env) {
        if self.stalled && from != env.me {
            // corosync delays each join by up to `send_join`.
            self.links.on_join(from, Span(interval.0 + env.config.send_join.0), env.now);
        }
    }

    /// Takes a probe. Returns whether its sender has withdrawn since the `installed` ring of these members formed.
    pub fn on_probe(
        &mut self,
        from: NodeId,
        probe: Probe,
        (installed, members): (u64, &[NodeId]),
        env: &Env,
        outputs: &mut Outputs,
    ) -> bool {
        let was_withdrawn = probe.withdrawn && self.links.withdrawn().any(|node| node == from);
        if from == env.me || from == ALL || !self.timer.is_running() || !self.links.on_probe(from, probe, env.now) {
            return false;
        }
        if probe.asks {
            self.timer.hasten(env.now.after(interval(env)));
        }
        if self.is_withdrawn() && !probe.withdrawn {
            self.returns_at = env.now.after(tokens(UNMEASURED, env));
        }
        let has_withdrawn = probe.withdrawn && probe.ring_seq > installed;
        // This ring may have formed without it before the probe arrived.
        if (has_withdrawn || probe.withdrawn && !members.contains(&from)) && !was_withdrawn {
            let text = format!("Node {} has left the ring because its links lose packets. {ADVICE}", from.0);
            log(outputs, LogLevel::Warning, text);
        }
        has_withdrawn
    }

    pub fn next_timer(&self) -> Timer {
        self.timer
    }

    /// Whether [`LossMonitor::poll`] is due.
    pub fn expire(&mut self, due: Instant) -> bool {
        self.timer.expire(due)
    }

    /// Judges the measurements and sends the next probe.
    pub fn poll(&mut self, ring: Situation<'_>, env: &Env, outputs: &mut Outputs) -> Option<Action> {
        let Env { me, now, config, .. } = env;
        if !env.has_peers {
            self.stop();
            return None;
        }
        self.links.expire(recovery_time(config), ring.gathering, *now);
        self.stalled = is_overdue(self.progress_at, config, *now);
        if self.is_withdrawn() && self.may_return(ring.rule, *me, *now) {
            self.withdrawn = None;
            log(outputs, LogLevel::Notice, "Rejoining the other nodes after packet loss".to_owned());
        }
        let nodes = if ring.named.is_empty() { ring.members } else { ring.named };
        let weakest = self.stalled.then(|| self.links.weakest(*me, nodes, Span(config.token.0 / 4), *now));
        self.suspect = weakest.and_then(|own| self.links.suspect(*me, own));
        let is_probing = self.send_probes(ring, weakest.flatten(), env, outputs);
        let overdue = self.progress_at.after(Span(config.token.0 / 2)).max(now.after(Span(config.token.0 / 8)));
        self.timer.set(now.after(interval(env)).max(if is_probing { *now } else { overdue }));
        (self.stalled && now.since(self.progress_at) >= config.token).then(|| self.judge(ring, env, outputs))?
    }

    /// The ring has delivered nothing for a token timeout.
    fn judge(&mut self, ring: Situation<'_>, env: &Env, outputs: &mut Outputs) -> Option<Action> {
        let Env { me, now, config, .. } = env;
        // Without this node the others must still be a majority, or they would lose quorum too.
        let peers = ring.members.iter().copied().filter(|node| node != me);
        let is_spare = |others: Vec<NodeId>| others.len() >= 2 && ring.rule.is_majority(others);
        let is_blamed = self.links.blame(*me) && is_spare(self.links.peers().collect())
            || self.links.misses_what_others_hear(*me, peers.clone(), config.token, *now)
                && is_spare(peers.clone().collect());
        if !self.is_withdrawn() && is_blamed {
            self.withdraw(env, outputs);
            return Some(Action::Withdraw);
        }
        let may_listen = !ring.gathering && ring.members.len() > 2 && *now >= self.listens_until.after(config.token);
        (may_listen && self.links.need_joins(peers.clone())).then(|| {
            self.links.expect_joins(peers, *now);
            self.listens_until = now.after(Span((JOINS_MEASURED * config.join.0).min(config.consensus.0 / 2)));
            Action::Listen
        })
    }

    /// Withdraws if this node's loss is the likely reason why `gather` leaves it alone, or marks a peer failed, while lossy
    /// probes of that peer arrive. corosync would adopt that mark, and each later merge would stall the others again.
    pub fn doubts(&mut self, gather: &GatherState, env: &Env, outputs: &mut Outputs) -> bool {
        let within = Span(env.config.token.0 / 2);
        let witnesses = || self.links.lossy_probers(within, env.now);
        let is_affected = witnesses().any(|node| gather.proposed().len() == 1 || gather.misses(node));
        let doubts = is_affected && self.stalled && gather.named().len() > 2 && self.links.alone_hears_none_well();
        if doubts && !self.is_withdrawn() {
            self.withdraw(env, outputs);
        }
        doubts
    }

    fn withdraw(&mut self, env: &Env, outputs: &mut Outputs) {
        (self.withdrawn, self.returns_at) = (Some(env.me), env.now.after(tokens(UNMEASURED, env)));
        let text = format!(
            "Node {} (this node) loses many packets, and the ring has stalled for {} ms; \
             leaving it until the loss ends. {ADVICE}",
            env.me.0,
            env.now.since(self.progress_at).0 / Span::from_millis(1).0
        );
        log(outputs, LogLevel::Error, text);
    }

    /// Whether the links have recovered, cannot be measured, or are needed for a majority.
    fn may_return(&self, rule: &QuorumRule, me: NodeId, now: Instant) -> bool {
        let withdrawn = Vec::from_iter(self.links.withdrawn());
        let others = rule.votes.keys().copied().filter(|node| *node != me && !withdrawn.contains(node));
        if !withdrawn.is_empty() && !rule.is_majority(others) {
            return true;
        }
        let has_majority = self.links.reports().map(|(_, probe)| probe.majority).reduce(|one, other| one || other);
        self.links.have_recovered() || now >= self.returns_at || has_majority == Some(false)
    }

    /// Returns whether any probe was sent.
    fn send_probes(&mut self, ring: Situation<'_>, weakest: Option<NodeId>, env: &Env, outputs: &mut Outputs) -> bool {
        let asks = self.stalled || self.is_withdrawn();
        let addressees: Vec<_> =
            if asks { vec![(ALL, false)] } else { self.links.askers(env.config.token, env.now).collect() };
        for &(to, recovered) in &addressees {
            let probe = Probe {
                counter: self.counter,
                ring_seq: ring.ring_seq,
                asks,
                withdrawn: self.is_withdrawn(),
                majority: ring.rule.is_majority(ring.members.iter().copied()),
                recovered,
                reception: self.links.reception(),
                weakest,
            };
            send(outputs, to, Bytes::from(probe.encode(env.me)));
        }
        self.counter = self.counter.wrapping_add((!addressees.is_empty()).into());
        !addressees.is_empty()
    }

    /// Whether this node must neither start nor answer a merge.
    pub fn is_withdrawn(&self) -> bool {
        self.withdrawn.is_some()
    }

    /// Tells gather which node loses its conflicts, and whether to withhold agreement. True if that changes.
    pub fn advise(&self, gather: &mut GatherState, now: Instant) -> bool {
        gather.advise(self.suspect, now < self.listens_until)
    }

    /// Whether a frame that this node keeps missing is more likely the fault of its sender, which will withdraw.
    pub fn excuses_failure_to_receive(&self, env: &Env) -> bool {
        self.links.may_blame_peer() && env.now.since(self.progress_at).0 < 2 * recovery_time(&env.config).0
    }

    /// Names the nodes that have withdrawn, which may include this one.
    pub fn fault(&self) -> Option<Fault> {
        let nodes: Vec<NodeId> = self.withdrawn.into_iter().chain(self.links.withdrawn()).collect();
        (!nodes.is_empty()).then_some(Fault::PacketLoss(nodes))
    }
}

fn interval(env: &Env) -> Span {
    let nodes = env.nodes.max(1) as u64;
    let of_pairs = (INTERVAL_PER_PAIR.0 * nodes * nodes).min(env.config.token.0 / PROBES_PER_TOKEN_MIN);
    Span((env.config.token.0 / PROBES_PER_TOKEN).max(INTERVAL_PER_NODE.0 * nodes).max(of_pairs))
}

fn tokens(count: u64, env: &Env) -> Span {
    Span(env.config.token.0.saturating_mul(count))
}
