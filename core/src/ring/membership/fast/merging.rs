//! The steps by which a foreign node becomes a member, at both ends. `admission` explains the procedure and its terms.
//!
//! 1. Any sign of a foreign node starts its polling, and [`Merging::check_foreign_nodes`] sends the requests.
//! 2. [`Merging::on_foreign_status`] records the answers. A host's status says `flag::READY` once the candidate has
//!    passed its probation, and the candidate's says `flag::ACCEPTED` once all hosts are ready.
//! 3. The hosts' representative then begins the merge (`admit`), and demands a gather. Its join lists the merged ring.
//! 4. The other hosts [follow](Merging::on_proposal) that join, and the candidates [accept](Merging::follow) it.
//!
//! A [rescue](Merging::rescue) begins at step 3. A merge that does not form in time is [aborted](Merging::abort).

use evensong_proto::ids::NodeId;

use super::context::Context;
use super::sender::StatusSender;
use crate::debug::GatherReason;
use crate::marks::HardState;
use crate::observation::{Departure, Observation};
use crate::output::LogLevel;
use crate::ring::env::{log, Env};
use crate::ring::membership::admission::{Admission, Merge, Role};
use crate::ring::membership::contact::budget::Probation;
use crate::ring::membership::contact::candidacy::{INTEREST, PERIOD};
use crate::ring::membership::contact::exchange::Source;
use crate::ring::membership::contact::peers::{Peers, Trigger};
use crate::ring::membership::decisions::rescue::{self, Occasion};
use crate::ring::membership::decisions::{hosting, joining, merges};
use crate::ring::membership::lease::Leases;
use crate::ring::membership::monitor::Monitor;
use crate::ring::membership::nodes::union;
use crate::ring::membership::situation::Situation;
use crate::ring::membership::totem::state::{Demand, State};
use crate::ring::notices;
use crate::time::{Instant, Span};
use crate::votes::QuorumRule;
use crate::wire::join::Join;
use crate::wire::status::{flag, Mark, Status};

/// The two-way contact that a fresh status proves.
#[derive(Clone, Copy, Debug)]
pub struct Proof {
    /// When this node sent the timestamp that the status echoes.
    pub sent: Instant,
    /// Whether that echo is new and came back fast enough to count as an answer.
    pub is_answer: bool,
}

/// The parts that admission uses, borrowed for one step.
pub struct Merging<'a> {
    pub context: Context<'a>,
    pub rule: &'a QuorumRule,
    pub monitor: &'a Monitor,
    pub leases: &'a mut Leases,
    pub peers: &'a mut Peers,
    pub admission: &'a mut Admission,
}

/// Step 1: polling.
impl Merging<'_> {
    /// Starts to poll `node`, which has sent a frame from another ring. Without contact, a request goes out at once.
    pub fn probe(&mut self, node: NodeId) {
        self.start_polling(node);
        if !self.peers.is_in_contact(node, self.context.env.now) {
            self.request_soon(node);
        }
    }

    fn start_polling(&mut self, node: NodeId) {
        // The monitor polls the members of the watched ring.
        if !self.situation().watches(node) {
            self.admission.poll(node, INTEREST, self.peers, self.context.env.now);
        }
    }

    /// Sends a request now, unless the node was sent a status within the last `PERIOD`.
    fn request_soon(&mut self, node: NodeId) {
        let now = self.context.env.now;
        let has_just_sent = self.peers[node].contact.sent.is_some_and(|sent| now.since(sent) <= PERIOD);
        if !has_just_sent {
            self.sender().request(node);
        }
    }

    /// Runs periodically: polls the foreign nodes, and then either supervises the running merge or tries to begin one.
    pub fn check_foreign_nodes(&mut self) -> Option<Demand> {
        self.admission.schedule_check(self.peers, self.context.env.now);
        self.explain_nodes();
        self.send_due_requests();
        if self.admission.merge().is_some() {
            return self.supervise_merge();
        }
        self.report_unreachable();
        self.introduce_candidates();
        self.admit(Trigger::Timer)
    }

    fn send_due_requests(&mut self) {
        let env = self.context.env;
        if let Some(terms) = self.situation().exchange_terms(env) {
            self.peers.defer_lossy(self.context.totem.members(), self.rule, terms, env.now);
        }
        let host = self.situation().host(env.now);
        let due = self.peers.take_due(self.context.totem.members().len(), host, env.now);
        for node in due {
            self.sender().request(node);
        }
    }

    fn report_unreachable(&mut self) {
        for (node, peer) in self.peers.iter_mut() {
            let is_news = peer.candidacy.take_unreachable(self.context.env.now);
            if is_news {
                log(self.context.outputs, LogLevel::Warning, notices::unreachable(node));
            }
        }
    }

    /// Sends a status request to each member that some candidate cannot reach. Such a member learns of the candidate
    /// only from this node's status, which the request carries.
    fn introduce_candidates(&mut self) {
        let Env { me, now, .. } = *self.context.env;
        let candidates = hosting::lasting_candidates(self.situation(), now);
        let members = self.context.totem.members().to_vec();
        for member in members {
            if member != me && hosting::is_unreached(self.situation(), member, &candidates, now) {
                self.sender().request(member);
            }
        }
    }
}

/// Step 2: the answers.
impl Merging<'_> {
    /// Handles a fresh status of a node outside the ring. The promises come first, because they must be exchanged even
    /// if the rest of the status does not count. A failed merge is aborted before another one can begin.
    pub fn on_foreign_status(&mut self, from: Source, status: Status, proof: Proof) -> Option<Demand> {
        let env = self.context.env;
        if !self.context.totem.is_leased() {
            return None;
        }
        self.compare_config(from.node, &status);
        self.exchange_promises(from, &status, proof);

        if self.is_ahead_on_next_ring(from, &status) {
            self.admission.poll(from.node, INTEREST, self.peers, env.now);
            return None;
        }
        let raised_flags = self.record_candidacy(from, status);

        if merges::has_withdrawn(self.situation(), from.node, proof.sent, env) {
            self.abort();
            return Some(Demand::Gather(GatherReason::MergeFailed));
        }
        if raised_flags != 0 && self.situation().is_outranked_by(from.node, env.now) {
            self.approach_ring_of(from.node);
        }
        if let Some(demand) = self.rescue(Occasion::Answer(from.node)) {
            return Some(demand);
        }
        if raised_flags & flag::ACCEPTED != 0 {
            return self.admit(Trigger::Status);
        }
        None
    }

    /// Records which of the two nodes has an outdated `config_version`, if either has. This node's counts as outdated
    /// only against a leased ring with a majority.
    fn compare_config(&mut self, node: NodeId, status: &Status) {
        let own = self.context.env.config_version;
        let theirs = status.config_version;
        // A version of 0 means that none is configured.
        let is_own_outdated = own != 0 && own < theirs;
        let is_theirs_outdated = theirs != 0 && theirs < own;
        let has_majority = status.flags & flag::PROTECTED != 0;

        if is_own_outdated && has_majority {
            self.admission.on_newer_config(theirs);
        } else if is_theirs_outdated {
            let detail = format!("its config_version is {theirs}, not {own}");
            self.context.outputs.push_back(Observation::Departure { node, reason: Departure::Outdated, detail }.into());
        }
    }

    /// Either node may be a candidate of the other's ring, and so make promises to it. Only a ring with quorum or a
    /// majority takes such promises.
    fn exchange_promises(&mut self, from: Source, status: &Status, proof: Proof) {
        let now = self.context.env.now;
        let renounces = status.flags & (flag::PROTECTED | flag::QUORATE) == 0;
        self.leases.on_host_status(from.node, from.run, renounces);
        if proof.is_answer && !renounces {
            if let Some(until) = joining::promise_end(self.situation(), from.node, from.ring, proof.sent, now) {
                self.leases.promise_as_candidate((from.node, from.run), from.ring.seq, until, now);
            }
        }
        if self.situation().rank_flags() != 0 {
            self.leases.on_candidate_status(from.node, proof.sent, status);
        }
    }

    /// The new ring's first token can reach the sender almost a rotation before this node. The sender then already
    /// counts this node as a member, which must not look like a loss of contact and abort the merge.
    fn is_ahead_on_next_ring(&self, from: Source, status: &Status) -> bool {
        let totem = &self.context.totem;
        let is_on_next_ring = from.ring == totem.ring() && matches!(totem.state(), State::Recovery { .. });
        is_on_next_ring && status.members.is_empty()
    }

    /// Records the content of the status, and keeps polling its sender and the sender's ring. Returns the flags that
    /// are newly set.
    fn record_candidacy(&mut self, from: Source, status: Status) -> u16 {
        let now = self.context.env.now;
        let is_disjoint = !status.members.iter().any(|node| self.situation().shares_ring(*node));
        if is_disjoint {
            self.admission.on_hearsay(&status.members, self.peers, now);
        }

        let candidacy = &mut self.peers.meet(from.node, from.run).candidacy;
        self.context.marks.enter_if(HardState::PendingAdmission, candidacy.contact(now) == Some(Span::ZERO));
        let raised_flags = candidacy.on_status(status, self.context.totem.members(), now);
        self.admission.poll(from.node, INTEREST, self.peers, now);
        raised_flags
    }

    /// Reacts to new flags of the node `from`, whose ring ranks above this node's: asks the other members of that ring
    /// that are not ready yet, and reports this node's progress.
    fn approach_ring_of(&mut self, from: NodeId) {
        let Env { me, now, .. } = *self.context.env;
        let hosts = self.peers[from].candidacy.members().to_vec();
        for &host in &hosts {
            if host == from || host == me {
                continue;
            }
            let is_ready = self.peers[host].candidacy.says(flag::READY, now);
            self.start_polling(host);
            if !is_ready {
                self.request_soon(host);
            }
        }
        self.report_progress(from, &hosts);
    }

    /// If the `hosts` are this node's host ring, notifies those of them that could propose the merge.
    fn report_progress(&mut self, from: NodeId, hosts: &[NodeId]) {
        let env = self.context.env;
        let Some(representative) = self.situation().host(env.now) else { return };
        if hosts.first() != Some(&representative) {
            return;
        }
        let is_new_contact = self.peers[from].candidacy.contact(env.now) == Some(Span::ZERO);
        if is_new_contact {
            // A rescue must know that this node now reaches all hosts. It is proposed by the representative, or by
            // the next member if the representative is the one that has failed.
            for &host in hosts.iter().take(2) {
                self.sender().notify(host);
            }
        } else if joining::is_accepted_by(self.situation(), representative, env) {
            self.sender().notify(representative);
        }
    }
}

/// Steps 3 and 4: the merge.
impl Merging<'_> {
    /// At the representative, proposes a merge with the accepted candidates.
    fn admit(&mut self, trigger: Trigger) -> Option<Demand> {
        let members = hosting::merged_ring(self.situation(), trigger, self.context.env)?;
        Some(self.propose(members))
    }

    /// Proposes a rescue, if the occasion calls for one and the right nodes are there.
    pub fn rescue(&mut self, occasion: Occasion) -> Option<Demand> {
        let env = self.context.env;
        if !rescue::is_called_for(self.situation(), occasion, env) {
            return None;
        }
        if occasion == Occasion::Consensus {
            self.admission.use_last_try();
        }
        let members = rescue::merged_ring(self.situation(), occasion, env)?;
        Some(self.propose(members))
    }

    fn propose(&mut self, members: Vec<NodeId>) -> Demand {
        let env = self.context.env;
        let deadline = env.now + hosting::merge_timeout(self.situation(), &members, env);
        self.begin(Merge::proposed(members, deadline, env));
        Demand::Gather(GatherReason::Merge)
    }

    /// Handles the closed join of a member or guest, which may start or abort a merge on this node.
    pub fn on_proposal(&mut self, join: &Join, mark: Mark) {
        let env = self.context.env;
        if let Some(merge) = self.admission.merge() {
            if merges::is_aborted_by(self.situation(), merge, join, env.me) {
                self.abort();
            }
        } else if mark.has(flag::MERGES) && merges::may_follow(self.situation(), join, env) {
            self.follow(join);
        }

        // A sender that proposes the remaining members no longer waits for the rejected ones. That ends this node's
        // reprieve too.
        if join.proc == self.situation().remaining(env.me) {
            self.admission.on_demanded(&join.proc);
        }
    }

    /// Takes part in the merge that another node's `join` proposes.
    pub fn follow(&mut self, join: &Join) {
        let env = self.context.env;
        let members = union(&join.proc, &[]);
        let proposer = merges::proposer(self.situation(), &members, env);
        self.begin(Merge::followed(members, proposer, env.now));
    }

    fn begin(&mut self, merge: Merge) {
        self.context.marks.enter(HardState::Merge);
        self.admission.begin_merge(merge, self.context.totem.members());
    }

    /// Aborts the running merge if it has failed, and otherwise makes sure that its deadline is checked in time.
    fn supervise_merge(&mut self) -> Option<Demand> {
        let env = self.context.env;
        let merge = self.admission.merge()?;
        let has_failed = merges::has_failed(self.situation(), merge, env);
        if let Some(deadline) = merge.deadline() {
            if deadline > env.now {
                self.admission.hasten_check(deadline);
            }
        }
        if !has_failed {
            return None;
        }
        self.abort();
        Some(Demand::Gather(GatherReason::MergeFailed))
    }

    /// Abandons the running merge, if there is one. The host ring charges the lost time to the guests' stall budgets,
    /// unless a member has been rejected or a classic daemon has turned the gather into a classic one.
    pub fn abort(&mut self) {
        let env = self.context.env;
        let Some(merge) = self.admission.abort_merge() else { return };
        // A member that has followed the merge drops the commit token of another ring until it gets this node's join.
        self.context.totem.forget_joins();

        let is_host = self.admission.role() == Role::Host;
        let is_closed = self.context.totem.round().is_closed();
        let are_guests_to_blame = is_host && is_closed && !self.leases.watched().has_rejected();
        for &node in merge.members() {
            if self.situation().shares_ring(node) {
                continue;
            }
            let peer = self.peers.entry(node);
            peer.candidacy.start_over();
            if are_guests_to_blame {
                peer.candidacy.discard_contact();
                peer.budget.charge(env.now.since(merge.began()), env.stall_budget(), env.now);
                peer.budget.on_removal(Probation::ByBudget);
            }
        }
    }
}

/// Lending the parts.
impl Merging<'_> {
    /// Reports to the debug log what has changed about the other nodes.
    pub fn explain_nodes(&mut self) {
        let Merging { context, rule, leases, monitor, peers, admission } = self;
        let situation = Situation { totem: &context.totem, rule, leases, monitor, peers, admission };
        context.explained.explain_nodes(situation, context.env, context.outputs);
    }

    fn situation(&self) -> Situation<'_> {
        let Merging { context, rule, leases, monitor, peers, admission } = self;
        Situation { totem: &context.totem, rule, leases, monitor, peers, admission }
    }

    fn sender(&mut self) -> StatusSender<'_> {
        let Merging { context, rule, leases, monitor, peers, admission } = self;
        StatusSender { context: context.reborrow(), rule, leases, monitor, peers, admission }
    }
}
