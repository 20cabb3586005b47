//! Merges the SA Forum replicas of the partitions that have joined in a new ring. `docs/programming/SAF.md`
//! states the rule.
//!
//! A *side* is a set of members with equal replicas. Sides are ranked, and the higher side wins a conflict. The handles
//! and locks of a node are taken only from that node's own side. A node that has left has no side, and the side of a
//! restarted node has none of its old handles and locks, so the merge releases them. The exception is a lock that was
//! requested with `SA_LCK_LOCK_ORPHAN`: it stays held without a handle, as an *orphan*.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use evensong_proto::ids::NodeId;
use evensong_proto::saf::Kind;

use super::group;
use super::id::{Id, Seen};
use super::local::Local;
use super::lock::{self, Lock};
use super::object::{Body, Object};
use super::offers::Audience;
use super::replica::Replica;
use super::rule::Rule;
use super::splice::{Branch, Content, Splice};

#[derive(Debug, Default)]
pub struct Side {
    /// In ascending order.
    pub nodes: Vec<NodeId>,
    pub replica: Replica,
}

/// The calls that a side had applied and the locks that it had before the merge.
struct SideState {
    nodes: Vec<NodeId>,
    seen: Seen,
    locks: BTreeSet<Id>,
}

impl SideState {
    fn of(Side { nodes, replica }: &Side) -> SideState {
        let mut locks = BTreeSet::new();
        locks.extend(replica.store.iter().flat_map(Object::locks).map(|lock| lock.id));
        SideState { nodes: nodes.clone(), seen: replica.seen.clone(), locks }
    }

    /// Whether the side has applied the request for this lock, and no longer has the lock.
    fn has_released(&self, lock: &Lock) -> bool {
        self.seen.contains(lock.id) && !self.locks.contains(&lock.id)
    }

    /// Whether the lock's node belongs to the side, and the side has applied its request.
    fn has_requested(&self, lock: &Lock) -> bool {
        self.seen.contains(lock.id) && self.nodes.contains(&lock.id.node)
    }
}

/// The remaining work of a merge: the events and messages that the merged replica still lacks. No record may be applied
/// to the replica before [`Merge::advance`] returns true.
#[derive(Debug, Default)]
pub struct Merge(VecDeque<Splice>);

impl Merge {
    /// Merges entries up to a total cost of `budget`. Returns whether that has completed the replica.
    pub fn advance(&mut self, merged: &mut Replica, mut budget: u64, local: &mut Local) -> bool {
        while let Some(splice) = self.0.front_mut() {
            if !merged.store.amend(splice.id, |winner| splice.advance(&mut winner.entries, &mut budget, local)) {
                return false;
            }
            self.0.pop_front();
        }
        local.inboxes.forget_audiences();
        merged.store.settle_all(local);
        group::prune(&mut merged.store, local);
        merged.report_groups(local);
        true
    }
}

/// Merges the objects of the sides, which must be sorted by rank, highest first.
pub fn merge(sides: Vec<Side>, ring: u64, local: &mut Local) -> (Replica, Merge) {
    let known: Vec<SideState> = sides.iter().map(SideState::of).collect();
    let (mut merged, mut rest) = (Replica::default(), Merge::default());
    for (rank, Side { nodes, replica }) in sides.into_iter().enumerate() {
        let Replica { version, seen, unlinked, senders, store } = replica;
        if rank == 0 {
            merged.version = version;
            merged.unlinked = unlinked;
        }
        merged.advance(&[ring, version.history], local);
        nodes.iter().for_each(|node| merged.advance(&[node.0.into()], local));
        merged.senders.extend(senders.into_iter().filter(|(_, sender)| nodes.contains(&sender.call.id.node)));
        let saw = [Arc::new(merged.seen.clone()), Arc::new(seen)];
        for mut object in store.into_objects() {
            object.detach_if(&|handle| !nodes.contains(&handle.node), &mut Local::default());
            if let Body::Resource { locks } = &mut object.header.body {
                // The handles of nodes outside this side were just detached, so any lock that such a node still has
                // here is an orphan. If the node has rejoined, its own side knows whether it still holds the lock, so
                // this copy is dropped.
                let owner_has_rejoined = |lock: &Lock| known.iter().any(|side| side.has_requested(lock));
                locks.retain(|lock| nodes.contains(&lock.id.node) || !owner_has_rejoined(lock));
                let held = merged.store.counterpart(&object).map_or(&[][..], Object::locks);
                revoke(&mut object, held, &known[..rank], local);
            }
            add(&mut merged, object, &saw, &mut rest, local);
        }
        saw[1].last.iter().for_each(|id| merged.seen.insert(*id));
    }
    (merged, rest)
}

/// Removes each granted lock of `resource` that a higher side has released, has a copy of, or blocks with a conflicting
/// lock. Also closes the handle that owns the removed lock. `held` are the higher sides' locks on this resource.
fn revoke(resource: &mut Object, held: &[Lock], higher: &[SideState], local: &mut Local) {
    let Body::Resource { locks } = &mut resource.header.body else { return };
    let mut losers = Vec::new();
    locks.retain(|lock| {
        let is_lost = lock.granted
            && local.obeys(Rule::Revocation)
            && (held.iter().any(|holder| holder.id == lock.id || holder.blocks(lock))
                || higher.iter().any(|side| side.has_released(lock)));
        losers.extend(lock.owner.filter(|_| is_lost));
        !is_lost
    });
    losers.into_iter().for_each(|handle| resource.detach(handle, local));
}

/// Adds one side's object to `merged`. `saw[0]` has the calls that the higher sides have applied, and `saw[1]` those of
/// this side.
fn add(merged: &mut Replica, mut object: Object, saw: &[Arc<Seen>; 2], rest: &mut Merge, local: &mut Local) {
    let id = object.header.id;
    let is_copy = merged.store.counterpart(&object).is_some_and(|winner| winner.is_copy_of(&object));
    let is_deleted = !is_copy && merged.seen.contains(id);
    if is_deleted && object.handles.is_empty() && object.locks().is_empty() {
        return local.garbage.push(object.entries);
    }
    if is_deleted && merged.unlinked.contains(&id) {
        object.header.name = None;
    }
    let Some(winner) = merged.store.counterpart(&object) else { return merged.store.insert(object) };
    if winner.kind() != object.kind() || !(is_copy || winner.is_like(&object)) {
        object.detach_if(&|_| true, local);
        return local.garbage.push(object.entries);
    }
    merged.store.amend(winner.header.id, |winner| {
        let plan = match winner.kind() {
            Kind::Channel => Some(plan_events(winner, &object, local)),
            Kind::Queue => Some(plan_messages(winner, &saw[0], &mut object, local)),
            _ => None,
        };
        winner.add_aliases(&object);
        winner.handles.extend(object.handles);
        if let Some((content, readers)) = plan {
            let branches = [0, 1].map(|at| Branch { saw: Arc::clone(&saw[at]), readers: Arc::clone(&readers[at]) });
            rest.0.push_back(Splice::new(winner.header.id, branches, content, object.entries));
        } else {
            local.garbage.push(object.entries);
        }
        match (&mut winner.header.body, object.header.body) {
            (Body::Resource { locks: all }, Body::Resource { locks }) => {
                locks.into_iter().for_each(|lock| lock::enqueue(all, lock, local));
            }
            (Body::Queue { queue: all }, Body::Queue { queue }) => all.receivers.extend(queue.receivers),
            _ => {}
        }
    });
}

/// The subscribers of each side get the retained events that only the other side has seen.
fn plan_events(winner: &Object, loser: &Object, local: &Local) -> (Content, [Audience; 2]) {
    let readers = [winner, loser].map(|side| local.inboxes.subscribers(side.readers(local.node)));
    (Content::Events { once: local.obeys(Rule::EventsOnce) }, readers)
}

/// Plans to keep the messages that neither side has consumed. If both sides have the queue open for reading, closes the
/// lower side's handle.
fn plan_messages(
    winner: &Object,
    winner_saw: &Seen,
    loser: &mut Object,
    local: &mut Local,
) -> (Content, [Audience; 2]) {
    if !winner.handles.is_empty() {
        loser.detach_if(&|_| true, local);
    }
    let emptied = if let Body::Queue { queue } = &loser.header.body { queue.emptied } else { None };
    // A message that the loser has seen but no longer has counts as read, and is removed from the winner. That does not
    // hold if the loser has emptied the queue during the partition, so the winner then keeps all its messages.
    let has_only_read = emptied.is_none_or(|call| winner_saw.contains(call));
    let unread = (has_only_read && winner.is_copy_of(loser) && local.obeys(Rule::MessagesOnce)).then(BTreeSet::new);
    (Content::Messages { unread }, [winner, loser].map(|side| side.readers(local.node).collect()))
}
