//! An SA Forum object (a checkpoint, event channel, lock resource, queue or queue group), with its open handles and its
//! retention timer.

use std::collections::BTreeMap;

use evensong_proto::ids::NodeId;
use evensong_proto::saf::msg::Message;
use evensong_proto::saf::{ckpt, Blob, Kind};
use evensong_proto::{coded, coded_field, coded_struct, Status};

use super::entries::Entries;
use super::id::{Handle, Id};
use super::local::Local;
use super::lock::Lock;
use super::queue::Queue;
use super::timer::Timer;

/// Access to read a checkpoint, subscribe to a channel, or be notified of a queue's messages.
pub const READ: u8 = 1;
/// Access to write a checkpoint or publish on a channel.
pub const WRITE: u8 = 2;
/// The bytes that an object counts against the memory limit, without its handles and entries.
const OBJECT_COST: u64 = 4096;
/// The bytes that an open handle counts against the memory limit.
pub const HANDLE_COST: u64 = 256;

/// The maximum length of `Header::aliases`.
const ALIASES_MAX: usize = 32;

pub fn access(read: bool, write: bool) -> u8 {
    u8::from(read) * READ + u8::from(write) * WRITE
}

coded! {
    /// The state that depends on the service.
    #[derive(Default)]
    pub enum Body {
        0 => Checkpoint { attributes: ckpt::Attributes },
        #[default]
        1 => Channel,
        /// Requests wait in the order of the list.
        2 => Resource { locks: Vec<Lock> },
        3 => Queue { queue: Queue },
        /// `turn` is the index of the member at which round-robin delivery continues.
        4 => Group { policy: u32, turn: u32 },
    }
}

coded_field!(Body);

coded_struct! {
    /// An object without its handles and entries.
    pub struct Header {
        pub id: Id,
        /// The ids of objects with the same name that were merged into this one after a partition, newest first.
        pub aliases: Vec<Id>,
        /// The object's name. It is `None` once the object has been unlinked.
        pub name: Option<Blob>,
        pub retention: u64,
        /// When its last handle was closed, on the local clock. For an object that another node has transferred, that
        /// time may be earlier than the local clock's zero. The value then wraps around.
        pub closed_at: Option<u64>,
        pub timer: Option<Timer>,
        pub body: Body,
    }
}

#[derive(Debug, Default)]
pub struct Object {
    pub header: Header,
    /// The open handles, each with its [`READ`] and [`WRITE`] bits.
    pub handles: BTreeMap<Handle, u8>,
    pub entries: Entries,
}

impl Object {
    pub fn new(id: Id, retention: u64, body: Body) -> Object {
        Object { header: Header { id, retention, body, ..Header::default() }, ..Object::default() }
    }

    pub fn kind(&self) -> Kind {
        match self.header.body {
            Body::Checkpoint { .. } => Kind::Checkpoint,
            Body::Channel => Kind::Channel,
            Body::Resource { .. } => Kind::Resource,
            Body::Queue { .. } => Kind::Queue,
            Body::Group { .. } => Kind::Group,
        }
    }

    pub fn cost(&self) -> u64 {
        OBJECT_COST + self.handles.len() as u64 * HANDLE_COST + self.entries.cost()
    }

    pub fn locks(&self) -> &[Lock] {
        match &self.header.body {
            Body::Resource { locks } => locks,
            _ => &[],
        }
    }

    /// The bytes that would be left in the message's priority area after adding the message. Returns `None` if the
    /// message does not fit, if its priority is invalid, or if this object is not a queue.
    pub fn room_after(&self, message: &Message) -> Option<u64> {
        let Body::Queue { queue } = &self.header.body else { return None };
        let priority = usize::from(message.priority);
        queue.sizes.get(priority)?.checked_sub(self.entries.bytes()[priority] + message.data.len() as u64)
    }

    /// When its next timer expires.
    pub fn deadline(&self) -> Option<u64> {
        let entry = self.entries.timers().next().map(|(at, _)| at);
        entry.into_iter().chain(self.header.timer.map(|timer| timer.at)).min()
    }

    /// The handles of one node that have [`READ`] access.
    pub fn readers(&self, node: NodeId) -> impl Iterator<Item = Handle> + '_ {
        let all = Handle { node, session: 0, number: 0 }..=Handle { node, session: u64::MAX, number: u64::MAX };
        self.handles.range(all).filter(|(_, access)| *access & READ != 0).map(|(handle, _)| *handle)
    }

    fn ids(&self) -> impl Iterator<Item = &Id> {
        self.header.aliases.iter().chain([&self.header.id])
    }

    /// Returns true if `self` and `other` are copies of one object, which means that they share an id. Aliases count as
    /// ids.
    pub fn is_copy_of(&self, other: &Object) -> bool {
        self.ids().any(|own| other.ids().any(|other_id| own == other_id))
    }

    /// Records that `other` was merged into this object.
    pub fn add_aliases(&mut self, other: &Object) {
        for id in other.ids() {
            if self.ids().all(|known| known != id) {
                self.header.aliases.insert(0, *id);
            }
        }
        self.header.aliases.truncate(ALIASES_MAX);
    }

    /// Whether both objects are of one kind and have the same attributes. A queue's retention time and a queue group's
    /// policy are not compared.
    pub fn is_like(&self, other: &Object) -> bool {
        match (&self.header.body, &other.header.body) {
            (Body::Checkpoint { attributes: own }, Body::Checkpoint { attributes }) => own == attributes,
            (Body::Queue { queue: own }, Body::Queue { queue }) => {
                (own.persistent, &own.sizes) == (queue.persistent, &queue.sizes)
            }
            _ => self.kind() == other.kind(),
        }
    }

    /// Removes a handle with its locks and subscriptions, and fails its blocked calls.
    pub fn detach(&mut self, handle: Handle, local: &mut Local) {
        self.handles.remove(&handle);
        match &mut self.header.body {
            Body::Channel if handle.node == local.node => local.inboxes.close(handle),
            Body::Resource { locks } => locks.retain_mut(|lock| lock.owner != Some(handle) || lock.abandon(local)),
            Body::Queue { queue } => {
                local.unannounced.remove(&handle);
                queue.interrupt(Status::BadHandle, local);
            }
            _ => {}
        }
    }

    pub fn detach_if(&mut self, condition: &dyn Fn(&Handle) -> bool, local: &mut Local) {
        for handle in self.handles.keys().copied().filter(condition).collect::<Vec<_>>() {
            self.detach(handle, local);
        }
    }

    /// Starts the retention timer if the object has become unused, and stops it if the object is in use. Returns false
    /// if the object must be deleted.
    pub fn retain(&mut self, local: &Local) -> bool {
        let used = !self.handles.is_empty() || !self.locks().is_empty();
        let header = &mut self.header;
        if used {
            (header.closed_at, header.timer) = (None, None);
        } else if header.closed_at.is_none() {
            (header.closed_at, header.timer) = (Some(local.now.0), local.timer(header.retention));
        }
        used || (header.name.is_some() && header.retention > 0)
    }
}
