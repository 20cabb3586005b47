//! Queue groups of the SA Forum message service: their member queues, and the choice of the queue that receives a
//! message.

use evensong_proto::ids::NodeId;
use evensong_proto::saf::clm::NO_CHANGE;
use evensong_proto::saf::msg::{self, GroupMember, GroupView, Message};
use evensong_proto::saf::{Blob, Kind, FOREVER};
use evensong_proto::Status;

use super::entries::{Entry, Label};
use super::id::Id;
use super::local::Local;
use super::object::{Body, Object};
use super::outcome::require;
use super::store::Store;

pub fn create(store: &mut Store, id: Id, name: Blob, policy: u32) -> Result<(), Status> {
    require((msg::ROUND_ROBIN..=msg::BROADCAST).contains(&policy), Status::InvalidParam)?;
    store.create(name, Object::new(id, FOREVER, Body::Group { policy, turn: 0 })).map(drop)
}

pub fn insert(store: &mut Store, id: Id, group: &Blob, queue: Blob, local: &mut Local) -> Result<(), Status> {
    let group = store.named(Kind::Group, group)?;
    store.named(Kind::Queue, &queue)?;
    require(group.entries.find(&queue).is_none(), Status::Exist)?;
    let member = Entry { label: Label { id, key: Some(queue), ..Label::default() }, data: Vec::new().into() };
    let fits = group.entries.len() < msg::GROUP_MEMBERS_MAX && member.cost() <= store.room(Kind::Group);
    require(fits, Status::NoResources)?;
    store.change(group.header.id, local, |group, _| group.entries.push(0, member));
    store.groups_changed = true;
    Ok(())
}

pub fn remove(store: &mut Store, group: &Blob, queue: &Blob, local: &mut Local) -> Result<(), Status> {
    let group = store.named(Kind::Group, group)?;
    let position = group.entries.find(queue).ok_or(Status::NotExist)?;
    store.change(group.header.id, local, |group, _| group.entries.remove(position));
    store.groups_changed = true;
    Ok(())
}

/// Removes the members whose queue no longer exists after partitions have merged.
pub fn prune(store: &mut Store, local: &mut Local) {
    for id in store.ids(Kind::Group) {
        let all = store.get(id).into_iter().flat_map(members);
        let gone: Vec<_> = all.filter(|name| store.named(Kind::Queue, name).is_err()).cloned().map(Some).collect();
        store.change(id, local, |group, _| group.entries.retain(&|member| !gone.contains(&member.label.key)));
    }
    store.groups_changed = true;
}

fn members(group: &Object) -> impl Iterator<Item = &Blob> {
    group.entries.iter().filter_map(|member| member.label.key.as_ref())
}

pub fn view(store: &Store, name: &Blob) -> Result<GroupView, Status> {
    let group = store.named(Kind::Group, name)?;
    let Body::Group { policy, .. } = group.header.body else { return Err(Status::NotExist) };
    let members = members(group).map(|name| GroupMember { name: name.clone(), change: NO_CHANGE }).collect();
    Ok(GroupView { policy, members })
}

/// The next round-robin position of a group. It is committed only if the message is accepted.
pub struct Turn {
    group: Id,
    next: u32,
}

impl Turn {
    pub fn commit(self, store: &mut Store, local: &mut Local) {
        store.change(self.group, local, |group, _| {
            if let Body::Group { turn, .. } = &mut group.header.body {
                *turn = self.next;
            }
        });
    }
}

/// Chooses the queues for a message, skipping full ones.
pub fn route(
    store: &Store,
    name: &Blob,
    from: NodeId,
    message: &Message,
    wants_reply: bool,
) -> Result<(Vec<Id>, Turn), Status> {
    let group = store.named(Kind::Group, name)?;
    let Body::Group { policy, turn } = group.header.body else { return Err(Status::NotExist) };
    require(!wants_reply || policy != msg::BROADCAST, Status::InvalidParam)?;
    require(group.entries.len() > 0, Status::QueueNotAvailable)?;
    let mut candidates = Vec::new();
    for (index, queue) in (0..).zip(members(group).filter_map(|name| store.named(Kind::Queue, name).ok())) {
        let Some(free_space) = queue.room_after(message) else { continue };
        // Prefer a queue that is open on the sender's node (0), then one open elsewhere (1), then a closed one (2).
        let distance = queue.handles.keys().next().map_or(2, |reader| u8::from(reader.node != from));
        let rank = match policy {
            msg::LOCAL_ROUND_ROBIN => (distance, 0),
            msg::LOCAL_BEST_QUEUE => (distance, u64::MAX - free_space),
            _ => (0, 0),
        };
        // The lowest tuple wins. Among equal ranks, that is the first member from `turn` on, wrapping around.
        candidates.push((rank, index < turn, index, queue.header.id));
    }
    let &(.., index, best) = candidates.iter().min().ok_or(Status::QueueFull)?;
    let queues = if policy == msg::BROADCAST { candidates.iter().map(|(.., id)| *id).collect() } else { vec![best] };
    Ok((queues, Turn { group: group.header.id, next: index + 1 }))
}
