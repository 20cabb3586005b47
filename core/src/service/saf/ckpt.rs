//! The SA Forum checkpoint service (CKPT): applies each call to the replica. Reads go through the ring like writes, but
//! only the caller's node evaluates them.

use std::collections::BTreeMap;

use evensong_proto::coded::Field;
use evensong_proto::cursor::{Order, Writer};
use evensong_proto::saf::ckpt::{self, Attributes, Expiry, Op, Read, Section, Write};
use evensong_proto::saf::{Answer, Blob, Kind, DATA_MAX, FOREVER};
use evensong_proto::Status;

use super::data::Data;
use super::entries::{Entries, Entry, Info, Label};
use super::id::{Call, Id};
use super::local::Local;
use super::object::{access, Body, Object, READ, WRITE};
use super::outcome::{require, Applied, Progress};
use super::parts::Parts;
use super::store::Store;

pub fn apply(store: &mut Store, call: Call, op: Op, local: &mut Local) -> Applied {
    let (handle, needs) = match op {
        Op::Open { handle, name, read, write, create } => {
            let new = create.map(|attributes| new_checkpoint(call.id, attributes, local)).transpose()?;
            store.open((call.handle(handle), access(read, write)), (Kind::Checkpoint, name), new, local)?;
            return Ok(Progress::Done);
        }
        Op::List { .. } | Op::Read { .. } if call.id.node != local.node => return Ok(Progress::Done),
        Op::Status { handle } | Op::List { handle } => (handle, 0),
        Op::Read { handle, .. } => (handle, READ),
        Op::SetActiveReplica { handle }
        | Op::Synchronize { handle }
        | Op::Create { handle, .. }
        | Op::Delete { handle, .. }
        | Op::SetExpiry { handle, .. }
        | Op::Write { handle, .. }
        | Op::Overwrite { handle, .. } => (handle, WRITE),
    };
    let id = store.opened(call.handle(handle), Kind::Checkpoint, needs)?.header.id;
    let room = store.room(Kind::Checkpoint);
    store.change(id, local, |object, local| {
        let Body::Checkpoint { attributes } = &object.header.body else { return Err(Status::BadHandle) };
        Checkpoint { attributes, sections: &mut object.entries, room }.apply(call.id, op, local)
    })
}

fn new_checkpoint(id: Id, attributes: Attributes, local: &Local) -> Result<Object, Status> {
    let Attributes { size, max_sections, max_section_size, retention, .. } = attributes;
    require(size <= max_section_size.saturating_mul(max_sections.into()), Status::InvalidParam)?;
    let mut object = Object::new(id, retention, Body::Checkpoint { attributes });
    // A checkpoint that is limited to one section starts with the default section, whose id is empty.
    if max_sections == 1 {
        let label = label(id, Blob::default(), &Expiry { time: i64::MAX, after: FOREVER }, 0, local);
        object.entries.push(0, Entry { label, data: Data::default() });
    }
    Ok(object)
}

fn label(id: Id, key: Blob, expiry: &Expiry, updated: i64, local: &Local) -> Label {
    let info = Info::Section { expires: expiry.time, updated };
    Label { id, key: Some(key), timer: local.timer(expiry.after), info }
}

fn describe(Entry { label, data }: &Entry, out: &mut Vec<u8>) {
    let (expires, updated) =
        if let Info::Section { expires, updated } = label.info { (expires, updated) } else { (0, 0) };
    let section = Section { id: label.key.clone().unwrap_or_default(), expires, size: data.len() as u64, updated };
    section.write(&mut Writer::new(out, Order::NATIVE));
}

fn bad_element(index: usize, status: Status) -> Progress {
    Progress::Answer(Answer::BadElement { index: index as u32, status: status.code() })
}

struct Checkpoint<'a> {
    attributes: &'a Attributes,
    sections: &'a mut Entries,
    /// The bytes left below the memory limit.
    room: u64,
}

impl Checkpoint<'_> {
    fn apply(&mut self, call: Id, op: Op, local: &Local) -> Applied {
        let flags = self.attributes.flags;
        // `asynchronous` is true if the creation flags ask for asynchronous updates of the replicas.
        let asynchronous = flags & (ckpt::ACTIVE_REPLICA | ckpt::ACTIVE_REPLICA_WEAK) != 0;
        match op {
            Op::Open { .. } => return Err(Status::BadOperation),
            Op::Status { .. } => {
                let (sections, bytes) = (self.sections.len() as u32, self.sections.bytes()[0]);
                let attributes = self.attributes.clone();
                return Ok(Progress::Answer(Answer::Checkpoint { attributes, sections, bytes }));
            }
            // All replicas are always current, so `SetActiveReplica` and `Synchronize` only check the creation flags.
            Op::SetActiveReplica { .. } => {
                require(asynchronous && flags & ckpt::COLLOCATED != 0, Status::BadOperation)?
            }
            Op::Synchronize { .. } => require(asynchronous, Status::BadOperation)?,
            Op::Create { id, expiry, time, data, .. } => {
                require(self.attributes.max_sections != 1, Status::Exist)?;
                let id = id.map_or_else(|| self.generate_id(local.stamp), Ok)?;
                self.create(&id, Entry { label: label(call, id.clone(), &expiry, time, local), data: data.0.into() })?;
                return Ok(Progress::Answer(Answer::SectionId { id }));
            }
            Op::Delete { id, .. } => drop(self.remove(&id)?),
            Op::SetExpiry { id, expiry, .. } => {
                let (position, mut section) = self.remove(&id)?;
                section.label.timer = local.timer(expiry.after);
                if let Info::Section { expires, .. } = &mut section.label.info {
                    *expires = expiry.time;
                }
                self.sections.insert(position, section);
            }
            Op::List { .. } => {
                let mut parts = Parts::list(&Answer::Sections { sections: Vec::new() }, self.sections.len());
                self.sections.listing(describe).into_iter().for_each(|block| parts.push(block.into()));
                return Ok(Progress::Parts(parts));
            }
            Op::Write { time, elements, .. } => return Ok(self.write(&elements, time)),
            Op::Overwrite { id, time, data, .. } => {
                self.check_size(data.len() as u64)?;
                let (position, old) = self.find(&id)?;
                require(data.len().saturating_sub(old.len()) as u64 <= self.room, Status::NoResources)?;
                self.sections.write(position, time, |old| *old = data.0.into());
            }
            Op::Read { elements, .. } => return Ok(self.read(&elements)),
        }
        Ok(Progress::Done)
    }

    fn check_size(&self, size: u64) -> Result<(), Status> {
        require(size <= self.attributes.max_section_size, Status::InvalidParam)?;
        require(size <= DATA_MAX as u64, Status::NoResources)
    }

    fn find(&self, id: &Blob) -> Result<(u64, &Data), Status> {
        require(id.len() as u64 <= self.attributes.max_id_size, Status::InvalidParam)?;
        let position = self.sections.find(id).ok_or(Status::NotExist)?;
        Ok((position, &self.sections.get(position).ok_or(Status::NotExist)?.data))
    }

    fn remove(&mut self, id: &Blob) -> Result<(u64, Entry), Status> {
        // The default section, whose id is empty, can neither be deleted nor given an expiry time.
        require(!id.is_empty(), Status::InvalidParam)?;
        let (position, _) = self.find(id)?;
        Ok((position, self.sections.remove(position).ok_or(Status::NotExist)?))
    }

    fn generate_id(&self, seed: u64) -> Result<Blob, Status> {
        let len = self.attributes.max_id_size.min(8) as usize;
        let mut ids = (0..=self.sections.len() as u64).map(|n| Blob::from(&seed.wrapping_add(n).to_le_bytes()[..len]));
        ids.find(|id| self.sections.find(id).is_none()).ok_or(Status::NoSpace)
    }

    fn create(&mut self, id: &Blob, section: Entry) -> Result<(), Status> {
        require((1..=self.attributes.max_id_size).contains(&(id.len() as u64)), Status::InvalidParam)?;
        self.check_size(section.data.len() as u64)?;
        require(self.sections.find(id).is_none(), Status::Exist)?;
        require(self.sections.len() < self.attributes.max_sections as usize, Status::NoSpace)?;
        require(section.cost() <= self.room, Status::NoResources)?;
        self.sections.push(0, section);
        Ok(())
    }

    /// `saCkptCheckpointWrite`. It validates all elements before it changes anything.
    fn write(&mut self, elements: &[Write], time: i64) -> Progress {
        let (mut grown, mut room) = (BTreeMap::new(), self.room);
        let mut check = |element: &Write| {
            let end = element.offset.saturating_add(element.data.len() as u64);
            require(!element.data.is_empty(), Status::InvalidParam)?;
            self.check_size(end)?;
            let (position, data) = self.find(&element.id)?;
            let size = grown.get(&position).copied().unwrap_or(data.len() as u64);
            if end > size {
                room = room.checked_sub(end - size).ok_or(Status::NoResources)?;
                grown.insert(position, end);
            }
            Ok(())
        };
        for (index, element) in elements.iter().enumerate() {
            if let Err(status) = check(element) {
                return bad_element(index, status);
            }
        }
        for Write { id, offset, data } in elements {
            let position = self.sections.find(id).expect("a checked section must exist");
            self.sections.write(position, time, |old| old.write(*offset as usize, data));
        }
        Progress::Done
    }

    fn read(&self, requested: &[Read]) -> Progress {
        let (mut parts, mut room) = (Parts::list(&Answer::Data { elements: Vec::new() }, requested.len()), DATA_MAX);
        let mut read = |element: &Read| {
            let (_, data) = self.find(&element.id)?;
            let rest = (data.len() as u64).checked_sub(element.offset).ok_or(Status::InvalidParam)?;
            let len = rest.min(element.size) as usize;
            room = room.checked_sub(len).ok_or(Status::NoResources)?;
            parts.push_blob(data, element.offset as usize..element.offset as usize + len);
            Ok(())
        };
        for (index, element) in requested.iter().enumerate() {
            if let Err(status) = read(element) {
                return bad_element(index, status);
            }
        }
        Progress::Parts(parts)
    }
}
