//! The SA Forum message service (MSG): applies each call to the replica. It covers queues, and senders that wait for a
//! reply in `saMsgMessageSendReceive`.

use std::collections::BTreeMap;

use evensong_proto::ids::NodeId;
use evensong_proto::saf::msg::{Attributes, Message, Op, QueueStatus, Thresholds, PRIORITIES};
use evensong_proto::saf::{Answer, Blob, Event, Kind, DATA_MAX, FOREVER, NAME_MAX};
use evensong_proto::Status;

use super::data::Data;
use super::entries::{Entry, Info, Label};
use super::group::{self, Turn};
use super::id::{Call, Handle, Id};
use super::local::Local;
use super::object::{access, Body, Object};
use super::outcome::{require, Applied, Progress};
use super::queue::{Queue, Waiter};
use super::store::Store;

/// The maximum number of senders in the cluster that wait for a reply.
const SENDERS_MAX: usize = 16_384;
/// A client that opens a queue is notified of each message in it. At most this many of those notifications are sent at
/// once, and the rest in later loop iterations.
const ANNOUNCED_MAX: usize = 8192;

/// The senders that wait for a reply, by [`sender_id`].
pub type Senders = BTreeMap<u64, Waiter>;

/// The `SaMsgSenderIdT` with which a receiver addresses its reply to this call.
pub fn sender_id(call: Id) -> u64 {
    u64::from(call.node.0) << 32 | u64::from(call.incarnation.wrapping_add(call.number) as u32)
}

pub fn apply(store: &mut Store, senders: &mut Senders, call: Call, op: Op, local: &mut Local) -> Applied {
    match op {
        Op::Open { handle, name, create, notify, empty } => {
            let new = create.map(|attributes| new_queue(call.id, attributes)).transpose()?;
            let id = store.open((call.handle(handle), access(notify, false)), (Kind::Queue, name), new, local)?;
            store.change(id, local, |queue, local| {
                if let (true, Body::Queue { queue: state }) = (empty && queue.entries.len() > 0, &mut queue.header.body)
                {
                    state.emptied = Some(call.id);
                    local.garbage.push(std::mem::take(&mut queue.entries));
                }
                announce(queue, queue.entries.len(), local);
            });
        }
        Op::Status { name } => return status(store.named(Kind::Queue, &name)?, local),
        Op::Send { to, message } => send(store, call.id, &to, message, 0, local)?,
        Op::SendReceive { to, message, capacity, .. } => {
            let sender = sender_id(call.id);
            require(senders.len() < SENDERS_MAX && !senders.contains_key(&sender), Status::NoResources)?;
            send(store, call.id, &to, message, sender, local)?;
            senders.insert(sender, Waiter { call, capacity });
            return Ok(Progress::Blocked);
        }
        Op::Reply { sender, message } => {
            check(&message)?;
            let waiter = senders.get(&sender).ok_or(Status::NotExist)?;
            let size = message.data.len() as u64;
            if size > waiter.capacity {
                local.withdraw(waiter.call.id, Answer::BufferTooSmall { size });
                return Err(Status::NoSpace);
            }
            local.complete(waiter.call.id, Ok(Some(Answer::Message { message, sender: 0 })));
            senders.remove(&sender);
        }
        Op::Get { handle, .. }
        | Op::Cancel { handle }
        | Op::SetThresholds { handle, .. }
        | Op::Thresholds { handle } => {
            let id = store.of_handle(call.handle(handle))?.header.id;
            return store.change(id, local, |object, local| match &mut object.header.body {
                Body::Queue { queue } => queue.apply(call, op, local),
                _ => Err(Status::BadHandle),
            });
        }
        Op::CreateGroup { name, policy } => group::create(store, call.id, name, policy)?,
        Op::Insert { group, queue } => group::insert(store, call.id, &group, queue, local)?,
        Op::Remove { group, queue } => group::remove(store, &group, &queue, local)?,
        Op::Track { .. } | Op::StopTracking { .. } if call.id.node != local.node => {}
        Op::Track { group: name, notify, changes } => {
            let group = group::view(store, &name)?;
            if changes {
                local.trackers.start(call.session, &name, &group);
            }
            if notify {
                local.notify(call.handle(0), Event::Group { name, group: Some(group.clone()) });
            }
            return Ok(Progress::Answer(Answer::Group { group }));
        }
        Op::StopTracking { group } => local.trackers.stop(call.session, &group)?,
    }
    Ok(Progress::Done)
}

fn new_queue(id: Id, Attributes { persistent, sizes, retention }: Attributes) -> Result<Object, Status> {
    require(sizes.len() == PRIORITIES, Status::InvalidParam)?;
    require(sizes.iter().all(|size| *size <= DATA_MAX as u64), Status::TooBig)?;
    let thresholds = Thresholds { reached: sizes.clone(), available: sizes.clone() };
    let queue = Queue { persistent, sizes, thresholds, receivers: Vec::new(), emptied: None };
    Ok(Object::new(id, if persistent { FOREVER } else { retention }, Body::Queue { queue }))
}

fn status(Object { header, entries, .. }: &Object, local: &Local) -> Applied {
    let Body::Queue { queue } = &header.body else { return Err(Status::NotExist) };
    let status = QueueStatus {
        attributes: Attributes {
            persistent: queue.persistent,
            sizes: queue.sizes.clone(),
            retention: header.retention,
        },
        closed_for: header.closed_at.map(|at| local.now.0.wrapping_sub(at)),
        used: entries.bytes().into(),
        messages: entries.counts().into(),
    };
    Ok(Progress::Answer(Answer::Queue { status }))
}

/// Notifies the queue's reader of `count` new messages, if it is on this node and has asked for notifications.
fn announce(queue: &Object, count: usize, local: &mut Local) {
    queue.readers(local.node).for_each(|handle| announce_to(handle, count, local));
}

fn announce_to(handle: Handle, count: usize, local: &mut Local) {
    (0..count.min(ANNOUNCED_MAX)).for_each(|_| local.notify(handle, Event::MessageReceived { handle: handle.number }));
    if count > ANNOUNCED_MAX {
        *local.unannounced.entry(handle).or_default() += count - ANNOUNCED_MAX;
    }
}

/// Continues announcing the messages that a queue had when it was opened.
pub fn announce_more(local: &mut Local) {
    if let Some((handle, count)) = local.unannounced.pop_first() {
        announce_to(handle, count, local);
    }
}

fn check(message: &Message) -> Result<(), Status> {
    require(usize::from(message.priority) < PRIORITIES && message.sender_name.len() <= NAME_MAX, Status::InvalidParam)?;
    require(message.data.len() <= DATA_MAX, Status::TooBig)
}

/// The queues that receive a message. For a queue group, also its next round-robin position.
fn route(
    store: &Store,
    to: &Blob,
    from: NodeId,
    message: &Message,
    wants_reply: bool,
) -> Result<(Vec<Id>, Option<Turn>), Status> {
    check(message)?;
    match store.named(Kind::Queue, to) {
        Ok(queue) => queue.room_after(message).map(|_| (vec![queue.header.id], None)).ok_or(Status::QueueFull),
        Err(_) => group::route(store, to, from, message, wants_reply).map(|(queues, turn)| (queues, Some(turn))),
    }
}

/// Returns true if `op` is a send or a reply that would fail if it were applied now. `from` is the sending node.
pub fn expects_failure(store: &Store, senders: &Senders, from: NodeId, op: &Op) -> bool {
    match op {
        Op::Send { to, message } => !route(store, to, from, message, false).is_ok_and(|(queues, _)| {
            let cost = Entry { label: Label::default(), data: Data::default() }.cost() + message.data.len() as u64;
            cost * queues.len() as u64 <= store.room(Kind::Queue)
        }),
        Op::Reply { sender, message } => {
            check(message).is_err() || senders.get(sender).is_none_or(|to| message.data.len() as u64 > to.capacity)
        }
        _ => false,
    }
}

/// Queues a message. `sender` is the `sender_id` of a call that waits for a reply, or else 0.
fn send(store: &mut Store, id: Id, to: &Blob, message: Message, sender: u64, local: &mut Local) -> Result<(), Status> {
    let (queues, turn) = route(store, to, id.node, &message, sender != 0)?;
    let Message { kind, version, priority, time, sender_name, data } = message;
    let info = Info::Message { kind, version, time, sender, sender_name };
    let entry = Entry { label: Label { id, key: None, timer: None, info }, data: data.0.into() };
    require(entry.cost() * queues.len() as u64 <= store.room(Kind::Queue), Status::NoResources)?;
    if let Some(turn) = turn {
        turn.commit(store, local);
    }
    for (queue, entry) in queues.iter().zip(std::iter::repeat_n(entry, queues.len())) {
        store.change(*queue, local, |queue, local| {
            queue.entries.push(priority, entry);
            announce(queue, 1, local);
        });
    }
    Ok(())
}
