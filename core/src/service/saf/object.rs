//! A named object of any service, with its open handles and its retention.

use std::collections::BTreeMap;

use evensong_proto::ids::NodeId;
use evensong_proto::saf::{ckpt, Blob, Kind};
use evensong_proto::{coded, coded_field, coded_struct, Status};

use super::entries::Entries;
use super::id::{Handle, Id};
use super::lck::Lock;
use super::local::{Local, Timer};
use super::msg::Queue;

/// Access to read a checkpoint, subscribe to a channel, or be notified of a queue's messages.
pub const READ: u8 = 1;
/// Access to write a checkpoint or publish on a channel.
pub const WRITE: u8 = 2;
/// What an object and a handle count against the memory limit.
const OBJECT_COST: u64 = 4096;
pub const HANDLE_COST: u64 = 256;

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
        4 => Group { policy: u32, turn: u32 },
    }
}

coded_field!(Body);

coded_struct! {
    /// An object without its handles and entries.
    pub struct Header {
        pub id: Id,
        /// The objects of the same name that merges have folded into it, newest first.
        pub aliases: Vec<Id>,
        /// `None` after an unlink.
        pub name: Option<Blob>,
        pub retention: u64,
        /// Since when it has no handle, on the local clock. It may precede that clock's start, and then wraps.
        pub closed_at: Option<u64>,
        pub timer: Option<Timer>,
        pub body: Body,
    }
}

#[derive(Debug, Default)]
pub struct Object {
    pub header: Header,
    /// With their access.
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

    /// When its first timer ends.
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

    /// Whether both descend from one object.
    pub fn is_copy_of(&self, other: &Object) -> bool {
        self.ids().any(|ours| other.ids().any(|theirs| ours == theirs))
    }

    /// Notes that a merge has folded `other` into it.
    pub fn add_aliases(&mut self, other: &Object) {
        for id in other.ids() {
            if self.ids().all(|known| known != id) {
                self.header.aliases.insert(0, *id);
            }
        }
        self.header.aliases.truncate(ALIASES_MAX);
    }

    /// Whether both were created with the same attributes.
    pub fn is_like(&self, other: &Object) -> bool {
        match (&self.header.body, &other.header.body) {
            (Body::Checkpoint { attributes: ours }, Body::Checkpoint { attributes }) => ours == attributes,
            (Body::Queue { queue: ours }, Body::Queue { queue }) => {
                (ours.persistent, &ours.sizes) == (queue.persistent, &queue.sizes)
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

    /// Starts or stops the retention timer. False: the object has ceased to exist.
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
