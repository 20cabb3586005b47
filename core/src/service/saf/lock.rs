//! The locks of one SA Forum resource. Requests are granted in ring order, so shared locks cannot starve an exclusive
//! one. An *orphan* is a lock that stays held after its handle has closed.

use std::collections::BTreeMap;

use evensong_proto::ids::NodeId;
use evensong_proto::saf::lck::LockStatus;
use evensong_proto::saf::{Answer, Event};
use evensong_proto::{coded_struct, Status};

use super::id::{Handle, Id};
use super::local::Local;

/// The maximum number of locks on one resource.
pub const PER_RESOURCE_MAX: usize = 4096;
/// The maximum number of waiter notifications when several locks are granted at once. Each holder gets at least one.
const NOTIFICATIONS_MAX: usize = 4 * PER_RESOURCE_MAX;
/// A request that conflicts with an orphan is cancelled with [`Local::withdraw`]. This limits how many of one node's
/// requests for a resource are cancelled at a time; the next follow as those complete.
const WITHDRAWALS_MAX: usize = 16;

coded_struct! {
    /// A lock or a request for one.
    pub struct Lock {
        pub id: Id,
        /// The handle through which the lock was requested. It is `None` for an orphan, a lock that has outlived its
        /// handle.
        pub owner: Option<Handle>,
        /// The owner's id for the lock.
        pub number: u64,
        /// The requester's `waiterSignal`, which is passed to the holders that block it.
        pub signal: u64,
        pub exclusive: bool,
        /// Whether the request fails instead of waiting.
        pub no_queue: bool,
        /// Whether the granted lock becomes an orphan when its handle closes.
        pub may_orphan: bool,
        pub granted: bool,
    }
}

impl Lock {
    /// Detaches the lock from its handle, which is closing. A request that still waits fails. Returns true if the lock
    /// stays as an orphan.
    pub fn abandon(&mut self, local: &mut Local) -> bool {
        if !self.granted {
            local.complete(self.id, Err(Status::BadHandle));
        }
        self.owner = None;
        self.granted && self.may_orphan
    }

    pub fn blocks(&self, other: &Lock) -> bool {
        self.granted && (self.exclusive || other.exclusive)
    }

    fn notify(&self, waiter: &Lock, local: &mut Local) {
        let (lock, signal) = (self.number, waiter.signal);
        let event =
            Event::LockWaiter { lock, signal, held_exclusive: self.exclusive, wants_exclusive: waiter.exclusive };
        if let Some(owner) = self.owner {
            local.notify(owner, event);
        }
    }
}

/// Appends a lock or a request. Unless it is already granted or has `no_queue` set, the holders that block it are
/// notified.
pub fn enqueue(locks: &mut Vec<Lock>, new: Lock, local: &mut Local) {
    if !new.granted && !new.no_queue {
        locks.iter().filter(|holder| holder.blocks(&new)).for_each(|holder| holder.notify(&new, local));
    }
    locks.push(new);
}

/// Grants or rejects the waiting requests where possible. A request keeps waiting while its node's quorum state is
/// unknown.
pub fn grant(locks: &mut Vec<Lock>, quorate: &BTreeMap<NodeId, bool>, local: &mut Local) {
    // `orphans` is the strongest mode among the orphans. `ahead` is the strongest mode among the holders and the
    // earlier requests. A mode is true for exclusive, and false for shared.
    let orphans = locks.iter().filter(|lock| lock.owner.is_none()).map(|lock| lock.exclusive).max();
    let mut ahead = locks.iter().filter(|lock| lock.granted).map(|lock| lock.exclusive).max();
    let (mut granted, mut withdrawals) = (Vec::new(), 0);
    locks.retain_mut(|lock| {
        if lock.granted {
            return true;
        }
        let conflicts = |mode: Option<bool>| mode.is_some_and(|exclusive| exclusive || lock.exclusive);
        let verdict = match quorate.get(&lock.id.node) {
            Some(false) => Some(Err(Status::TryAgain)),
            Some(true) if !conflicts(ahead) => Some(Ok(LockStatus::Granted)),
            Some(true) if lock.no_queue => Some(Ok(LockStatus::NotQueued)),
            Some(true) if conflicts(orphans) && lock.id.node == local.node && withdrawals < WITHDRAWALS_MAX => {
                withdrawals += 1;
                local.withdraw(lock.id, Answer::Lock { status: LockStatus::Orphaned });
                None
            }
            _ => None,
        };
        if let Some(verdict) = verdict {
            local.complete(lock.id, verdict.map(|status| Some(Answer::Lock { status })));
            if verdict != Ok(LockStatus::Granted) {
                return false;
            }
            lock.granted = true;
            granted.push(lock.clone());
        }
        ahead = ahead.max(Some(lock.exclusive));
        true
    });
    let node = local.node;
    for holder in granted.iter().filter(|holder| holder.id.node == node) {
        let waiters = locks.iter().filter(|waiter| !waiter.granted && holder.blocks(waiter));
        waiters.take(NOTIFICATIONS_MAX.div_ceil(granted.len())).for_each(|waiter| holder.notify(waiter, local));
    }
    locks.shrink_to(4.max(4 * locks.len()));
}
