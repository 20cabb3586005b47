//! The [`Supervisor`]'s part in joins, merge-detects and foreign multicasts: which gather they belong to, if any.

use evensong_proto::ids::NodeId;

use super::admission::Rank;
use super::cause::Cause;
use super::demand::Demand;
use super::position::{Phase, Route, Sender};
use super::table::Member;
use super::Supervisor;
use crate::ring::env::{Call, Env};
use crate::wire::join::Join;
use crate::wire::status::{flag, Mark};

impl Supervisor {
    /// The end of this node's joins and merge-detects.
    pub fn mark(&self) -> Option<Mark> {
        let flags = if self.is_closed() && self.position.phase == Phase::Gather { flag::CLOSED } else { 0 };
        let mark = Mark { flags, incarnation: self.exchange.incarnation, ring_seq: self.position.ring.seq };
        self.negotiation.trusted.then_some(mark)
    }

    /// See [`super::position::Position::is_slow`].
    pub fn is_slow(&self, env: &Env) -> bool {
        self.position.is_slow(env)
    }

    /// The flags that rank this node's ring.
    pub(super) fn rank_flags(&self) -> u16 {
        let is_quorate = self.rule.quorate_ring.as_ref().is_some_and(|ring| !ring.is_empty());
        (flag::PROTECTED * u16::from(self.position.protected)) | (flag::QUORATE * u16::from(is_quorate))
    }

    pub(super) fn rank(&self) -> Rank {
        Rank::of(self.rank_flags(), &self.position.members)
    }

    /// Takes a leave message. The leave of an earlier run has a lower ring number.
    pub fn on_leave(&mut self, join: &Join, call: &mut Call<'_>) -> Option<Demand> {
        if join.ring_seq >= self.monitor.leases.ring.seq {
            self.monitor.reject(join.from, Cause::Left, call.env.now, call.outputs);
        }
        self.report_news(call).or(Some(Demand::Review))
    }

    /// Decides what becomes of any other join.
    pub fn route_join(&mut self, join: &Join, mark: Option<Mark>, call: &mut Call<'_>) -> Route {
        let (from, now) = (join.from, call.env.now);
        if !self.negotiation.trusted {
            return Route::Open;
        }
        let is_run = |member: &Member| {
            mark.is_none_or(|it| it.incarnation == member.incarnation && it.ring_seq <= self.position.committed)
        };
        let sender = match self.monitor.leases.get(from) {
            Some(member) if !is_run(member) => Sender::Former,
            Some(member) if member.rejected.is_none() && join.ring_seq >= self.position.ring.seq => Sender::Member,
            Some(_) => Sender::Outdated,
            None if self.admission.is_merging(from) => Sender::Guest,
            None => Sender::Foreign,
        };
        self.admission.on_mark(from, mark, now);
        if sender == Sender::Foreign && self.accept_invitation(join, mark, call) {
            return Route::Closed;
        }
        let route = self.position.route_join(sender, mark);
        match (route, mark) {
            (Route::Probe, Some(_)) => self.probe(from, call),
            (Route::Closed, Some(mark)) => self.on_proposal(join, mark, call),
            _ => {}
        }
        route
    }

    /// Whether a merge-detect with this mark is for the classic protocol.
    pub fn passes_merge_detect(&mut self, from: NodeId, mark: Option<Mark>, call: &mut Call<'_>) -> bool {
        self.admission.on_mark(from, mark, call.env.now);
        let is_open = self.position.open || !self.watches(from) && !self.position.is_forming();
        self.passes(from, mark.is_none() && is_open, call)
    }

    /// The same for a multicast of another ring.
    pub fn passes_multicast(&mut self, from: NodeId, call: &mut Call<'_>) -> bool {
        self.passes(from, false, call)
    }

    fn passes(&mut self, from: NodeId, is_classic: bool, call: &mut Call<'_>) -> bool {
        let passes = is_classic || !self.negotiation.trusted;
        if !passes {
            self.probe(from, call);
        }
        passes
    }

    /// Whether a foreign node's join invites this node to a higher ring. It leaves the members that are not invited.
    fn accept_invitation(&mut self, join: &Join, mark: Option<Mark>, call: &mut Call<'_>) -> bool {
        let Env { me, now, .. } = *call.env;
        let is_invited = mark.is_some_and(|it| it.has(flag::CLOSED)) && join.proc.contains(&me);
        let hosts = Vec::from_iter(join.proc.iter().copied().filter(|node| !self.position.members.contains(node)));
        let accepts =
            is_invited && self.is_available() && self.admission.would_join(join.from, &hosts, self.rank(), now);
        if accepts {
            self.monitor.reject_all(|node| !join.proc.contains(&node), Cause::Omitted, now, call.outputs);
            self.report_news(call);
            self.admission.begin_merge(join.proc.clone(), None, self.rank(), now);
        }
        accepts
    }

    /// Takes the closed join of a member or guest.
    fn on_proposal(&mut self, join: &Join, mark: Mark, call: &mut Call<'_>) {
        let (env, members) = (call.env, self.position.members.clone());
        let (remaining, is_rescue) = (self.remaining(env.me), self.is_losing_majority(env.me));
        let is_guest = |node: &&NodeId| !remaining.contains(node);
        let is_welcome = |node: &NodeId| !self.watches(*node) && self.admission.is_in_contact(*node, env.now);
        match &self.admission.merge {
            // The other members propose a ring without guests until they have the first one's join.
            Some(_) if is_rescue && remaining.first() == Some(&env.me) => {}
            Some(merge) if merge.members != join.proc => self.abort_merge(env),
            // Only the first member's join counts then, or two members would keep taking up each other's failed merge.
            None if (!self.position.is_forming() || is_rescue && remaining.first() == Some(&join.from))
                && join.proc.len() > remaining.len()
                && remaining.iter().all(|node| join.proc.contains(node))
                && join.proc.iter().filter(is_guest).all(is_welcome) =>
            {
                self.admission.begin_merge(join.proc.clone(), None, self.rank(), env.now);
            }
            _ => {}
        }
        // Its sender has abandoned the watched ring without a token, so nobody has installed that.
        if self.position.is_forming() && mark.ring_seq < self.position.ring.seq {
            self.monitor.reject_all(|node| !members.contains(&node), Cause::Omitted, env.now, call.outputs);
            self.report_news(call);
        }
    }
}
