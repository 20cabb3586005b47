//! The replica: the state of the SA Forum services that is equal on all participating nodes. This file dispatches each
//! call to its service.

use std::collections::VecDeque;

use evensong_proto::ids::NodeId;
use evensong_proto::saf::{self, Kind, Op};
use evensong_proto::{coded_struct, Status};

use super::id::{chain, Call, Handle, Id, Seen};
use super::local::Local;
use super::object::{Body, WRITE};
use super::outcome::{Applied, Progress};
use super::store::Store;
use super::{collocated, evt, group, lck, msg};

/// How many unlinked objects are remembered, so that a merge of partitions does not restore their names.
const UNLINKED_MAX: usize = 4096;

coded_struct! {
    /// Describes a replica. The members compare their versions after a membership change.
    #[derive(Copy)]
    pub struct Version {
        /// A hash of all records that were applied and can change the replica. Replicas with the same hash therefore
        /// have the same contents. The hash is 0 before the first use.
        pub history: u64,
        /// The sequence number of the last ring on which a quorum provider reported quorum.
        pub quorate_ring: u64,
        /// The number of calls applied, not counting those that only read a checkpoint, its section list or its status.
        pub calls: u64,
    }
}

#[derive(Debug, Default)]
pub struct Replica {
    pub version: Version,
    pub seen: Seen,
    /// The most recently unlinked objects, oldest first.
    pub unlinked: VecDeque<Id>,
    pub senders: msg::Senders,
    pub store: Store,
}

impl Replica {
    pub fn is_used(&self) -> bool {
        self.version.history != 0
    }

    /// Extends the history hash. It must be called before each change, with values that identify the change.
    pub fn advance(&mut self, values: &[u64], local: &mut Local) {
        self.version.history = chain(self.version.history, values);
        local.stamp = self.version.history;
    }

    pub fn call(&mut self, call: Call, op: Op, local: &mut Local) {
        use saf::ckpt::Op::{List, Read, Status};
        self.seen.insert(call.id);
        let reads = matches!(op, Op::Ckpt { op: Read { .. } | List { .. } | Status { .. } });
        self.version.calls = self.version.calls.saturating_add(u64::from(!reads));
        let applied = self.apply(call, op, local);
        self.report_groups(local);
        match applied {
            Ok(Progress::Done) => local.complete(call.id, Ok(None)),
            Ok(Progress::Answer(answer)) => local.complete(call.id, Ok(Some(answer))),
            Ok(Progress::Parts(parts)) => local.complete_in_parts(call.id, parts),
            Ok(Progress::Blocked) => {}
            Err(status) => local.complete(call.id, Err(status)),
        }
    }

    /// Returns true if `op` is a message send, a message reply or a checkpoint synchronize call, and the replica
    /// suggests that it will fail. This is only a hint, because calls that the ring orders before that call may not
    /// have arrived yet.
    pub fn expects_failure(&self, node: NodeId, session: u64, op: &Op) -> bool {
        match op {
            Op::Msg { op } => msg::expects_failure(&self.store, &self.senders, node, op),
            Op::Ckpt { op: saf::ckpt::Op::Synchronize { handle } } => {
                let checkpoint = self.store.opened(Handle { node, session, number: *handle }, Kind::Checkpoint, WRITE);
                let Ok(Body::Checkpoint { attributes }) = checkpoint.map(|object| &object.header.body) else {
                    return true;
                };
                attributes.flags & (saf::ckpt::ACTIVE_REPLICA | saf::ckpt::ACTIVE_REPLICA_WEAK) == 0
            }
            _ => false,
        }
    }

    pub fn report_groups(&mut self, local: &mut Local) {
        if std::mem::take(&mut self.store.groups_changed) {
            // `view` fails only if the group does not exist.
            local.trackers.update(|name| group::view(&self.store, name).ok(), &mut local.effects);
        }
    }

    fn apply(&mut self, call: Call, op: Op, local: &mut Local) -> Applied {
        let store = &mut self.store;
        match op {
            Op::Close { handle } => store.close(call.handle(handle), local)?,
            Op::Unlink { kind, name } => {
                let id = store.unlink(kind, &name, local)?;
                self.remember_unlink(id);
            }
            Op::SetRetention { handle, retention } => store.set_retention(call.handle(handle), retention, local)?,
            Op::Finalize => self.finalize(call, local),
            Op::Ckpt { op } => return collocated::apply(store, call, op, local),
            Op::Evt { op } => return evt::apply(store, call, op, local),
            Op::Lck { op } => return lck::apply(store, call, op, local),
            Op::Msg { op } => return msg::apply(store, &mut self.senders, call, op, local),
        }
        Ok(Progress::Done)
    }

    pub fn remember_unlink(&mut self, id: Id) {
        if self.unlinked.len() >= UNLINKED_MAX {
            self.unlinked.pop_front();
        }
        self.unlinked.push_back(id);
    }

    fn finalize(&mut self, call: Call, local: &mut Local) {
        if call.id.node == local.node {
            local.inboxes.remove(call.session);
            local.trackers.remove(call.session);
        }
        self.store.close_all(call, local);
        self.senders.retain(|_, sender| {
            // Comparing two handles with the same arbitrary number tests whether the calls have the same node and
            // session.
            let ends = sender.call.handle(0) == call.handle(0);
            if ends {
                local.complete(sender.call.id, Err(Status::BadHandle));
            }
            !ends
        });
    }

    /// Times out a call if it is still blocked. The call waits on the object of `handle`, or for a message reply if
    /// `handle` is `None`.
    pub fn time_out(&mut self, call: Call, handle: Option<u64>, local: &mut Local) {
        match handle.map(|handle| self.store.of_handle(call.handle(handle))) {
            None => drop(self.senders.remove(&msg::sender_id(call.id))),
            Some(Ok(object)) => self.store.change(object.header.id, local, |object, _| match &mut object.header.body {
                Body::Resource { locks } => locks.retain(|lock| lock.granted || lock.id != call.id),
                Body::Queue { queue } => queue.receivers.retain(|receiver| receiver.call != call),
                _ => {}
            }),
            // Closing the handle has already ended the call.
            Some(Err(_)) => {}
        }
        // If the call has already completed, this second result is ignored.
        local.complete(call.id, Err(Status::Timeout));
    }

    /// The ring is ending. Messages may be missing and quorum may be lost, so no lock is granted until the next ring.
    /// Another partition may also activate a collocated checkpoint from now on, so this node forgets which checkpoints
    /// have no active replica.
    pub fn suspend_grants(&mut self, local: &mut Local) {
        local.inactive.clear();
        if !std::mem::take(&mut self.store.quorate).is_empty() {
            self.advance(&[0], local);
        }
    }

    /// Records a node's quorum state, which is `None` if it has no quorum provider.
    pub fn set_quorum(&mut self, node: NodeId, quorate: Option<bool>, ring: u64, local: &mut Local) {
        if quorate == Some(true) {
            self.version.quorate_ring = ring;
        }
        self.store.set_quorate(node, quorate != Some(false), local);
    }

    /// A hash of the contents, excluding the values that depend on the local clock.
    #[cfg(any(test, feature = "simulated"))]
    pub fn digest(&self) -> u64 {
        use std::hash::{DefaultHasher, Hasher};

        use super::{entries::Label, object::Header, timer::Timer};
        let without_deadline = |timer: Option<Timer>| timer.map(|timer| Timer { at: 0, ..timer });
        let mut hasher = DefaultHasher::new();
        let Replica { version, seen, unlinked, senders, store } = self;
        hasher.write(format!("{version:?}{seen:?}{unlinked:?}{senders:?}{:?}", store.quorate).as_bytes());
        for object in store.iter() {
            let header =
                Header { closed_at: None, timer: without_deadline(object.header.timer), ..object.header.clone() };
            hasher.write(format!("{header:?}{:?}{:?}", object.handles, store.usage(object.kind())).as_bytes());
            for (position, entry) in object.entries.from(0) {
                hasher.write_u64(position);
                hasher
                    .write(&saf::encode(&Label { timer: without_deadline(entry.label.timer), ..entry.label.clone() }));
                entry.data.pieces(0..entry.data.len()).for_each(|piece| hasher.write(piece.bytes()));
            }
        }
        hasher.finish()
    }
}
