//! The SA Forum lock service (LCK): applies each call to the replica. `lock` decides which requests are granted.

use evensong_proto::saf::lck::{LockStatus, Op, LOCKS_MAX};
use evensong_proto::saf::{Answer, Kind};
use evensong_proto::Status;

use super::id::Call;
use super::local::Local;
use super::lock::{enqueue, Lock, PER_RESOURCE_MAX};
use super::object::{Body, Object};
use super::outcome::{require, Applied, Progress};
use super::store::Store;

pub fn apply(store: &mut Store, call: Call, op: Op, local: &mut Local) -> Applied {
    let handle = match op {
        Op::Open { handle, name, create } => {
            let new = create.then(|| Object::new(call.id, 0, Body::Resource { locks: Vec::new() }));
            return store.open((call.handle(handle), 0), (Kind::Resource, name), new, local).map(|_| Progress::Done);
        }
        Op::Lock { handle, .. } | Op::Unlock { handle, .. } | Op::Purge { handle } => call.handle(handle),
    };
    let id = store.opened(handle, Kind::Resource, 0)?.header.id;
    // If the caller's node has not reported its quorum state yet, a lock request is queued, whereas a purge fails.
    let quorate = store.quorate.get(&handle.node).copied().unwrap_or(matches!(op, Op::Lock { .. }));
    require(quorate || matches!(op, Op::Unlock { .. }), Status::TryAgain)?;
    let (owner, total) = (Some(handle), store.usage(Kind::Resource).locks);
    store.change(id, local, |object, local| {
        let Body::Resource { locks } = &mut object.header.body else { return Err(Status::BadHandle) };
        match op {
            Op::Open { .. } => return Err(Status::BadOperation),
            Op::Lock { lock: number, exclusive, no_queue, orphan: may_orphan, signal, .. } => {
                require(total < LOCKS_MAX && locks.len() < PER_RESOURCE_MAX, Status::NoResources)?;
                let lock = Lock { id: call.id, owner, number, signal, exclusive, no_queue, may_orphan, granted: false };
                return request(locks, lock, local);
            }
            Op::Unlock { lock: number, .. } => {
                let at = locks.iter().position(|lock| (lock.owner, lock.number) == (owner, number));
                let lock = locks.remove(at.ok_or(Status::NotExist)?);
                if !lock.granted {
                    local.complete(lock.id, Err(Status::Interrupt));
                }
            }
            Op::Purge { .. } => locks.retain(|lock| lock.owner.is_some()),
        }
        Ok(Progress::Done)
    })
}

fn request(locks: &mut Vec<Lock>, new: Lock, local: &mut Local) -> Applied {
    for own in locks.iter().filter(|lock| lock.owner == new.owner) {
        require(own.number != new.number, Status::InvalidParam)?;
        if own.granted && own.exclusive && new.exclusive {
            return Ok(Progress::Answer(Answer::Lock { status: LockStatus::DuplicateExclusive }));
        }
    }
    enqueue(locks, new, local);
    Ok(Progress::Blocked)
}
