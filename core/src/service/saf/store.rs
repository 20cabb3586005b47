//! Holds the objects of all SA Forum services, and manages their names, handles, retention and memory limits.
//!
//! Every change to a stored object goes through [`Store::change`], or through `amend` during a merge. Both keep the
//! timer index and the totals consistent. Memory use is computed from fixed costs instead of being measured, and the
//! members agree on the limits, so a call has the same result on all nodes.

use std::collections::{BTreeMap, BTreeSet};

use evensong_proto::ids::NodeId;
use evensong_proto::saf::lck::LOCKS_MAX;
use evensong_proto::saf::{msg, Blob, Kind, NAME_MAX};
use evensong_proto::{coded_struct, Status};

use super::id::{Call, Handle, Id};
use super::local::Local;
use super::lock;
use super::memory::Share;
use super::object::{Body, Object, HANDLE_COST};
use super::outcome::require;
use super::rule::Rule;
use crate::health::Refusal;

/// Each kind of object, with its name for operators.
const NAMES: [(Kind, &str); 5] = [
    (Kind::Checkpoint, "checkpoints"),
    (Kind::Channel, "event channels"),
    (Kind::Resource, "lock resources"),
    (Kind::Queue, "message queues"),
    (Kind::Group, "queue groups"),
];
const KINDS: usize = NAMES.len();

/// The limits for one kind of object: bytes, before scaling by the [`Share`], and the number of objects.
const fn limits(kind: Kind) -> (usize, usize) {
    match kind {
        Kind::Checkpoint => (256 << 20, 16_384),
        Kind::Channel => (64 << 20, 4096),
        Kind::Resource => (128 << 20, 16_384),
        Kind::Queue => (256 << 20, msg::QUEUES_MAX),
        Kind::Group => (16 << 20, msg::GROUPS_MAX),
    }
}

/// The maximum number of open handles for one kind of object.
const HANDLES_MAX: usize = 65_536;

coded_struct! {
    /// An expired timer: that of the entry at `position`, or the object's retention timer if `position` is `None`.
    /// `stamp` identifies one start of the timer, so that the expiry is ignored if the timer was restarted meanwhile.
    pub struct Expired { pub object: Id, pub position: Option<u64>, pub stamp: u64 }
}

/// Sums over the objects of one kind.
#[derive(Clone, Copy, Debug, Default)]
pub struct Usage {
    pub bytes: u64,
    pub objects: usize,
    pub handles: usize,
    pub locks: usize,
}

#[derive(Debug, Default)]
pub struct Store {
    objects: BTreeMap<Id, Box<Object>>,
    names: [BTreeMap<Blob, Id>; KINDS],
    handles: BTreeMap<Handle, Id>,
    deadlines: BTreeSet<(u64, Id)>,
    usage: [Usage; KINDS],
    /// The quorum state that each node has reported on this ring. Only quorate nodes are granted locks.
    pub quorate: BTreeMap<NodeId, bool>,
    /// The fraction of the memory limits that applies on this ring.
    pub share: Share,
    /// Whether a queue group may have changed since its trackers were notified.
    pub groups_changed: bool,
}

impl Store {
    pub fn get(&self, id: Id) -> Option<&Object> {
        self.objects.get(&id).map(Box::as_ref)
    }

    /// The objects with this id or a higher one.
    pub fn from(&self, id: Id) -> impl Iterator<Item = &Object> {
        self.objects.range(id..).map(|(_, object)| &**object)
    }

    pub fn iter(&self) -> impl Iterator<Item = &Object> {
        self.objects.values().map(Box::as_ref)
    }

    pub fn into_objects(self) -> Vec<Object> {
        self.objects.into_values().map(|object| *object).collect()
    }

    /// The objects of a kind that have a name.
    pub fn ids(&self, kind: Kind) -> Vec<Id> {
        self.names[kind as usize].values().copied().collect()
    }

    pub fn named(&self, kind: Kind, name: &Blob) -> Result<&Object, Status> {
        require(name.len() <= NAME_MAX, Status::InvalidParam)?;
        self.names[kind as usize].get(name).and_then(|id| self.get(*id)).ok_or(Status::NotExist)
    }

    /// The stored object that has the id of `other`, or failing that, its name.
    pub fn counterpart(&self, other: &Object) -> Option<&Object> {
        self.get(other.header.id).or_else(|| self.named(other.kind(), other.header.name.as_ref()?).ok())
    }

    pub fn of_handle(&self, handle: Handle) -> Result<&Object, Status> {
        self.handles.get(&handle).and_then(|id| self.get(*id)).ok_or(Status::BadHandle)
    }

    /// The object of a handle. Fails unless the object is of this `kind` and the handle has this `access`.
    pub fn opened(&self, handle: Handle, kind: Kind, access: u8) -> Result<&Object, Status> {
        let object = self.of_handle(handle)?;
        require(object.kind() == kind, Status::BadHandle)?;
        require(object.handles.get(&handle).is_some_and(|has| has & access == access), Status::Access)?;
        Ok(object)
    }

    pub fn usage(&self, kind: Kind) -> Usage {
        self.usage[kind as usize]
    }

    /// The memory of all objects.
    pub fn bytes(&self) -> u64 {
        self.usage.iter().map(|usage| usage.bytes).sum()
    }

    /// The bytes left below the memory limit.
    pub fn room(&self, kind: Kind) -> u64 {
        (self.share.of(limits(kind).0) as u64).saturating_sub(self.usage(kind).bytes)
    }

    /// The limits that are reached. A memory limit counts from 15/16 on, because larger calls fail well before the last
    /// byte is used.
    pub fn refusals(&self) -> impl Iterator<Item = Refusal> + '_ {
        NAMES.into_iter().filter_map(|(kind, objects)| {
            let (usage, (bytes_max, objects_max)) = (self.usage(kind), limits(kind));
            let bytes_max = self.share.of(bytes_max) as u64;
            let memory = (self.room(kind) <= bytes_max / 16).then_some(("KiB", usage.bytes >> 10, bytes_max >> 10));
            let counts = [
                ("objects", usage.objects, objects_max),
                ("handles", usage.handles, HANDLES_MAX),
                ("locks", usage.locks, LOCKS_MAX),
            ];
            let count = counts.into_iter().find(|(_, used, limit)| used >= limit);
            let (unit, used, limit) = memory.or(count.map(|(unit, used, limit)| (unit, used as u64, limit as u64)))?;
            Some(Refusal::SafLimit { objects, unit, used, limit })
        })
    }

    /// Changes an object. A caller that changes its name or the set of its handles must itself update the index `names`
    /// or `handles`.
    pub fn change<T>(&mut self, id: Id, local: &mut Local, change: impl FnOnce(&mut Object, &mut Local) -> T) -> T {
        let result = change(self.uncount(id), local);
        self.settle(id, local);
        result
    }

    /// Takes an object out of the totals and the timer index. `count` puts it back after the change.
    fn uncount(&mut self, id: Id) -> &mut Object {
        let object = self.objects.get_mut(&id).expect("the caller has checked that the object exists");
        let usage = &mut self.usage[object.kind() as usize];
        usage.bytes -= object.cost();
        usage.objects -= 1;
        usage.handles -= object.handles.len();
        usage.locks -= object.locks().len();
        if let Some(at) = object.deadline() {
            self.deadlines.remove(&(at, id));
        }
        object
    }

    fn count(&mut self, id: Id) {
        let object = &self.objects[&id];
        let usage = &mut self.usage[object.kind() as usize];
        usage.bytes += object.cost();
        usage.objects += 1;
        usage.handles += object.handles.len();
        usage.locks += object.locks().len();
        self.deadlines.extend(object.deadline().map(|at| (at, id)));
    }

    /// Completes a change: wakes blocked calls. If the object is no longer in use, starts its retention timer, or
    /// deletes the object if it has no name or no retention time.
    fn settle(&mut self, id: Id, local: &mut Local) {
        let object = self.objects.get_mut(&id).expect("the changed object must exist");
        match &mut object.header.body {
            Body::Resource { locks } => lock::grant(locks, &self.quorate, local),
            Body::Queue { queue } => queue.serve(&mut object.entries, local),
            _ => {}
        }
        if object.retain(local) {
            return self.count(id);
        }
        let (kind, name) = (object.kind(), object.header.name.take());
        local.garbage.push(std::mem::take(&mut object.entries));
        self.objects.remove(&id);
        if let Some(name) = name {
            self.free_name(kind, &name, local);
        }
    }

    fn free_name(&mut self, kind: Kind, name: &Blob, local: &mut Local) {
        self.names[kind as usize].remove(name);
        self.groups_changed |= matches!(kind, Kind::Queue | Kind::Group);
        if kind == Kind::Queue {
            for group in self.ids(Kind::Group) {
                if let Some(position) = self.objects[&group].entries.find(name) {
                    self.change(group, local, |group, _| group.entries.remove(position));
                }
            }
        }
    }

    /// Adds an object regardless of the limits, unless one with its id or name exists.
    pub fn insert(&mut self, object: Object) {
        let id = object.header.id;
        if self.counterpart(&object).is_none() {
            self.names[object.kind() as usize].extend(object.header.name.clone().map(|name| (name, id)));
            self.handles.extend(object.handles.keys().map(|handle| (*handle, id)));
            self.objects.insert(id, Box::new(object));
            self.count(id);
        }
    }

    /// Changes an object during a merge, which may add handles. [`Store::settle_all`] must follow.
    pub fn amend<T>(&mut self, id: Id, change: impl FnOnce(&mut Object) -> T) -> T {
        let result = change(self.uncount(id));
        self.handles.extend(self.objects[&id].handles.keys().map(|handle| (*handle, id)));
        self.count(id);
        result
    }

    pub fn settle_all(&mut self, local: &mut Local) {
        for id in self.objects.keys().copied().collect::<Vec<_>>() {
            if self.objects.contains_key(&id) {
                self.change(id, local, |_, _| ());
            }
        }
    }

    /// Adds a new object under a free name.
    pub fn create(&mut self, name: Blob, mut object: Object) -> Result<Id, Status> {
        let (id, kind) = (object.header.id, object.kind());
        require(name.len() <= NAME_MAX, Status::InvalidParam)?;
        object.header.name = Some(name);
        require(self.counterpart(&object).is_none(), Status::Exist)?;
        require(self.usage(kind).objects < limits(kind).1, Status::NoResources)?;
        require(object.cost() + HANDLE_COST <= self.room(kind), Status::NoResources)?;
        self.insert(object);
        Ok(id)
    }

    /// Opens an object. If the name is free, `new` is created under it. If the name exists and `new` is given, the two
    /// objects must have the same attributes. A queue can have only one handle at a time.
    pub fn open(
        &mut self,
        (handle, access): (Handle, u8),
        (kind, name): (Kind, Blob),
        new: Option<Object>,
        local: &mut Local,
    ) -> Result<Id, Status> {
        require(!self.handles.contains_key(&handle), Status::InvalidParam)?;
        require(self.usage(kind).handles < HANDLES_MAX, Status::NoResources)?;
        // An existing object can be opened even at the memory limit, although a handle costs memory. A client needs
        // that handle to delete the object's contents.
        let id = match (self.named(kind, &name), new) {
            (Ok(old), Some(new)) if !old.is_like(&new) => return Err(Status::Exist),
            (Ok(old), _) if kind == Kind::Queue && !old.handles.is_empty() => return Err(Status::Busy),
            (Ok(old), _) => old.header.id,
            (Err(_), Some(new)) => self.create(name, new)?,
            (Err(error), None) => return Err(error),
        };
        self.handles.insert(handle, id);
        self.change(id, local, |object, _| object.handles.insert(handle, access));
        Ok(id)
    }

    pub fn close(&mut self, handle: Handle, local: &mut Local) -> Result<(), Status> {
        let id = self.of_handle(handle)?.header.id;
        self.handles.remove(&handle);
        self.change(id, local, |object, local| object.detach(handle, local));
        Ok(())
    }

    /// Closes all handles of the caller's session. An object's handles close together, so that none of them is granted
    /// a lock that another one releases.
    pub fn close_all(&mut self, call: Call, local: &mut Local) {
        let all = call.handle(0)..=call.handle(u64::MAX);
        while let Some((&first, &id)) = self.handles.range(all.clone()).next() {
            self.handles.remove(&first);
            let Some(object) = self.objects.get(&id) else { continue };
            for (handle, _) in object.handles.range(all.clone()) {
                self.handles.remove(handle);
            }
            self.change(id, local, |object, local| object.detach_if(&|handle| all.contains(handle), local));
        }
    }

    pub fn unlink(&mut self, kind: Kind, name: &Blob, local: &mut Local) -> Result<Id, Status> {
        require(kind != Kind::Resource, Status::BadOperation)?;
        let id = self.named(kind, name)?.header.id;
        self.free_name(kind, name, local);
        self.change(id, local, |object, _| object.header.name = None);
        Ok(id)
    }

    pub fn set_retention(&mut self, handle: Handle, retention: u64, local: &mut Local) -> Result<(), Status> {
        self.change(self.of_handle(handle)?.header.id, local, |Object { header, .. }, _| {
            require(header.name.is_some(), Status::BadOperation)?;
            match &mut header.body {
                Body::Checkpoint { attributes } => attributes.retention = retention,
                Body::Queue { queue } if !queue.persistent => {}
                _ => return Err(Status::BadOperation),
            }
            header.retention = retention;
            Ok(())
        })
    }

    /// Records whether a node has quorum, and grants or rejects its waiting lock requests accordingly.
    pub fn set_quorate(&mut self, node: NodeId, quorate: bool, local: &mut Local) {
        self.quorate.insert(node, quorate || !local.obeys(Rule::Quorum));
        let waits = |object: &&Object| object.locks().iter().any(|lock| !lock.granted);
        for id in self.iter().filter(waits).map(|object| object.header.id).collect::<Vec<_>>() {
            // An empty change runs `settle`, which decides the waiting requests.
            self.change(id, local, |_, _| ());
        }
    }

    pub fn deadline(&self) -> Option<u64> {
        self.deadlines.first().map(|(at, _)| *at)
    }

    /// The timers that have expired, up to about `max` of them.
    pub fn expired(&self, now: u64, max: usize) -> Vec<Expired> {
        let mut found = Vec::new();
        for &(at, object) in &self.deadlines {
            if at > now || found.len() >= max {
                break;
            }
            let Object { header, entries, .. } = &*self.objects[&object];
            let mut add = |position, stamp| found.push(Expired { object, position, stamp });
            if let Some(timer) = header.timer.filter(|timer| timer.at <= now) {
                add(None, timer.stamp);
            }
            for (_, position) in entries.timers().take(max).take_while(|(at, _)| *at <= now) {
                if let Some(timer) = entries.get(position).and_then(|entry| entry.label.timer) {
                    add(Some(position), timer.stamp);
                }
            }
        }
        found
    }

    pub fn expire(&mut self, expired: &Expired, local: &mut Local) {
        let Some(object) = self.get(expired.object) else { return };
        let timer = expired.position.map_or(object.header.timer, |at| object.entries.get(at)?.label.timer);
        if timer.is_some_and(|timer| timer.stamp == expired.stamp) {
            self.change(expired.object, local, |object, _| match expired.position {
                Some(position) => drop(object.entries.remove(position)),
                // `settle` deletes an unused object whose retention time is 0.
                None => object.header.retention = 0,
            });
        }
    }
}
