//! The SA Forum event service (EVT): applies each call to the replica. Channels and retained events are replicated,
//! whereas subscriptions exist only on the subscriber's node.

use evensong_proto::saf::evt::{self, EventRef, Op};
use evensong_proto::saf::{Blob, Kind, FOREVER};
use evensong_proto::Status;

use super::entries::{Entry, Info, Label};
use super::id::{Call, Handle};
use super::local::Local;
use super::object::{access, Body, Object, READ, WRITE};
use super::outcome::{require, Applied, Progress};
use super::store::Store;

pub fn apply(store: &mut Store, call: Call, op: Op, local: &mut Local) -> Applied {
    match op {
        Op::Open { handle, name, publish, subscribe, create } => {
            let new = create.then(|| Object::new(call.id, FOREVER, Body::Channel));
            store.open((call.handle(handle), access(subscribe, publish)), (Kind::Channel, name), new, local)?;
        }
        Op::Subscribe { .. } | Op::Unsubscribe { .. } if call.id.node != local.node => {}
        Op::Subscribe { handle, subscription, filters } => {
            let channel = store.opened(call.handle(handle), Kind::Channel, READ)?;
            local.inboxes.subscribe(call.handle(handle), subscription, filters, &channel.entries)?;
        }
        Op::Unsubscribe { handle, subscription } => {
            store.opened(call.handle(handle), Kind::Channel, 0)?;
            local.inboxes.unsubscribe(call.handle(handle), subscription)?;
        }
        Op::Publish { handle, event } => {
            let channel = store.opened(call.handle(handle), Kind::Channel, WRITE)?;
            let EventRef { id, retention, .. } = EventRef::parse(&event).ok_or(Status::InvalidParam)?;
            let label = Label { id: call.id, key: Some(key(id)), timer: local.timer(retention), info: Info::None };
            let entry = Entry { label, data: event.0.into() };
            require(retention == 0 || entry.cost() <= store.room(Kind::Channel), Status::NoResources)?;
            let audience = local.inboxes.audience_of(channel.header.id, || channel.readers(local.node));
            local.inboxes.offer(&audience, || std::iter::once(entry.data.immutable_bytes()));
            if retention > 0 {
                store.change(channel.header.id, local, |channel, _| channel.entries.push(0, entry));
            }
        }
        Op::ClearRetention { handle, event } => {
            let channel = store.opened(call.handle(handle), Kind::Channel, 0)?;
            let position = channel.entries.find(&key(event)).ok_or(Status::NotExist)?;
            store.change(channel.header.id, local, |channel, _| channel.entries.remove(position));
        }
    }
    Ok(Progress::Done)
}

fn key(event: u64) -> Blob {
    Blob(event.to_le_bytes().into())
}

/// Passes a batch of events without retention to the channel's local subscribers.
pub fn deliver_batch(store: &Store, publisher: Handle, events: &[u8], local: &mut Local) {
    // The library checks the handle's access, so this fails only if the publisher has closed the handle meanwhile.
    let Ok(channel) = store.opened(publisher, Kind::Channel, WRITE) else { return };
    let audience = local.inboxes.audience_of(channel.header.id, || channel.readers(local.node));
    local.inboxes.offer(&audience, || evt::items(events));
}
