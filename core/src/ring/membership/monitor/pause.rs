//! Pauses of this node, for example with its virtual machine.
//!
//! The other members are not to blame for the silence of a pause, so they get a *grace period* to answer (see `pacer`).
//! They may also have removed this node meanwhile. This node then waits for them instead of forming a ring of its own
//! (see `reprieve`).

use std::collections::BTreeSet;

use crate::ring::env::Env;
use crate::ring::membership::cause::Cause;
use crate::ring::membership::contact::pacer::Pacer;
use crate::ring::membership::contact::peers::Peers;
use crate::ring::membership::lease::{Leases, Member, WatchedRing};
use crate::ring::terms::Terms;
use crate::time::{Instant, Span};
use crate::votes::QuorumRule;

/// After a pause, a busy machine reads the queued frames at least this many times as fast as they arrived.
const READING_SPEEDUP: u64 = 16;
/// The most time that is granted for reading those frames. It is fixed, because the node may have a stale quorum
/// meanwhile.
const READING_MAX: Span = Span::from_millis(1000);

/// The signs of a long pause since the token last arrived on time.
#[derive(Debug, Default)]
pub struct Pauses {
    /// When this node resumed from a pause that outlasted the members' promises.
    resumed: Option<Instant>,
    /// When this node learned of its removal although it had noticed no long stall. That shows that this node was
    /// paused, and that its clock stopped during the pause.
    surprised: Option<Instant>,
}

impl Pauses {
    /// Starts the grace period after the pause that the overdue timer of the `pacer` has revealed.
    pub fn resume(
        &mut self,
        pacer: &mut Pacer,
        terms: Terms,
        leases: &mut Leases,
        peers: &Peers,
        rule: &QuorumRule,
        env: &Env,
    ) {
        let Env { me, now, .. } = *env;
        let pause = pacer.pause(now);
        leases.watched_mut().update();
        let watched = leases.watched();
        let mut grace = time_to_answer(watched, peers, terms, now);

        let lapses_soon = |member: &Member| watched.lapses_at(member, terms) <= now + terms.margin();
        let has_outlasted_promises = watched.all().all(|(_, member)| lapses_soon(member));
        if has_outlasted_promises {
            self.resumed = Some(now);
            // A node that could be quorate alone has no quorum to give up, and so can wait as long as corosync.
            if rule.could_be_quorate(&[me]) && leases.expiry(me, rule).is_none() {
                grace = grace.max(terms.round());
            }
        }
        pacer.resume(grace, now);

        // The other machines may have paused too. After a shorter pause the leases leave time for them to resume, and
        // an extension would only keep a cut-off node quorate beyond the margin of sbd.
        if pause >= terms.timeout / 2 {
            pacer.allow_extension(now + resume_spread(terms), now);
            // The token may be lost meanwhile. As on corosync, members that answer get a round to pass it on.
            leases.spare_suspects(now + terms.round());
        }
    }

    /// This node has rejected a member for this `cause`. The ring has last made `progress` at that time.
    pub fn on_rejection(&mut self, cause: Cause, progress: Instant, terms: Terms, now: Instant) {
        let is_sudden = now.since(progress) < terms.timeout / 4;
        if is_sudden && matches!(cause, Cause::MovedOn | Cause::RejectsThisNode) {
            self.surprised = Some(now);
        }
    }

    /// The token has arrived on time.
    #[inline]
    pub fn forget(&mut self) {
        *self = Pauses::default();
    }

    pub fn resumed(&self) -> Option<Instant> {
        self.resumed
    }

    pub fn surprised(&self) -> Option<Instant> {
        self.surprised
    }

    /// Whether this node has just resumed from a pause, and a member has rejected it or formed a new ring meanwhile.
    /// Lapsed promises alone do not prove that: the members may have been paused too, and candidates may keep up the
    /// lease.
    pub fn was_removed_in_pause(&self, watched: &WatchedRing, now: Instant) -> bool {
        let Some(resumed) = self.resumed else { return false };
        let Some(terms) = watched.terms() else { return false };
        let has_just_resumed = now < resumed + terms.round();
        has_just_resumed && watched.all().any(|(_, member)| member.has_gone_on())
    }
}

/// The time in which the members' answers can arrive and be read.
fn time_to_answer(watched: &WatchedRing, peers: &Peers, terms: Terms, now: Instant) -> Span {
    let round_trips = watched.all().map(|(node, _)| peers[node].contact.round_trip.latest());
    let round_trip = round_trips.min().unwrap_or_default();

    // Frames have queued up during the pause. Extra time to read them is granted only if all members' promises to this
    // node have lapsed anyway. It grows with the time since the last of them lapsed.
    let lapsed = watched.all().map(|(_, member)| now.since(watched.lapses_at(member, terms))).min();
    let reading = (lapsed.unwrap_or_default() / READING_SPEEDUP).min(READING_MAX);
    terms.margin() + round_trip.min(terms.margin()) * 2 + reading
}

/// Whether the members that have rejected this node, or have formed a new ring without it, could be quorate
/// together with the nodes on their side. If they could not, the silent members may have paused with this node, and
/// no other ring is waiting for this node to give up quorum.
pub fn is_left_behind(watched: &WatchedRing, rule: &QuorumRule) -> bool {
    let mut side = BTreeSet::new();
    for (_, member) in watched.all() {
        if let Some(ring) = member.later_ring() {
            if ring.is_quorate {
                return true;
            }
            side.extend(&ring.members);
        } else if member.has_gone_on() {
            let nodes = watched.all().map(|(node, _)| node);
            side.extend(nodes.filter(|node| !member.rejects().contains(node)));
        }
    }
    !side.is_empty() && rule.could_be_quorate(&Vec::from_iter(side))
}

/// By how much the last of several machines that have paused together may answer later than the first. It may resume a
/// third of the timeout later, and must then read its frames.
pub fn resume_spread(terms: Terms) -> Span {
    terms.timeout / 3 + READING_MAX + terms.margin() * 2
}
