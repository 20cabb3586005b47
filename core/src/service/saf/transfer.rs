//! Transfers the SA Forum replicas after a membership change.
//!
//! A *side* is a set of members with equal replicas, usually a former partition. The sides send their replicas in order
//! of rank (see `docs/programming/SAF.md`). In each side, the node with the lowest id is the sender, and encodes
//! data only as fast as the ring accepts it. No replica changes before the transfer is complete, so an unfinished
//! transfer can simply be discarded at the next membership change.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use evensong_proto::ids::NodeId;
use evensong_proto::saf::{Kind, DATA_MAX};

use super::data::Piece;
use super::entries::{Entry, Label};
use super::id::Id;
use super::local::Local;
use super::merge::Side;
use super::msg::sender_id;
use super::object::Object;
use super::replica::{Replica, Version};
use super::rule::Rule;
use super::stream::append;
use super::timer::Timer;
use super::wire::{Record, Reference, State};

/// What the sender encodes next.
#[derive(Clone, Copy, Debug)]
enum Cursor {
    /// The object that follows the one with this id, or the first object if the id is `None`.
    Object(Option<Id>),
    /// An object's first entry at or after this position, starting at this byte offset.
    Entry(Id, u64, usize),
    Done,
}

#[derive(Debug)]
pub struct Transfer {
    /// Sorted by rank, highest first. The replica of this node's own side stays with the caller until
    /// [`Transfer::finish`].
    sides: Vec<Side>,
    /// The index of the side that is sending.
    turn: usize,
    cursor: Cursor,
    /// The object and the entry that are being received.
    object: Option<Object>,
    entry: Option<(u64, Label, Vec<u8>)>,
}

impl Transfer {
    pub fn new(versions: &BTreeMap<NodeId, Version>) -> Transfer {
        let mut found: Vec<Side> = Vec::new();
        // A history of 0 marks a replica that has never been used. Its node belongs to no side, and only receives.
        for (&node, &version) in versions.iter().filter(|(_, version)| version.history != 0) {
            match found.iter_mut().find(|side| side.replica.version == version) {
                Some(side) => side.nodes.push(node),
                None => found.push(Side { nodes: vec![node], replica: Replica { version, ..Replica::default() } }),
            }
        }
        let rank = |Side { nodes, replica: Replica { version, .. } }: &Side| {
            (version.quorate_ring, nodes.len(), version.calls, Reverse(nodes[0]))
        };
        let mut sides = Vec::new();
        for side in found {
            sides.insert(sides.partition_point(|other| rank(other) > rank(&side)), side);
        }
        // If all participants form one side, nothing has to be sent: `turn` starts at 1, which completes the transfer.
        let all_equal = sides.first().is_some_and(|side| side.nodes.len() == versions.len());
        Transfer { sides, turn: all_equal.into(), cursor: Cursor::Object(None), object: None, entry: None }
    }

    pub fn is_complete(&self) -> bool {
        self.turn == self.sides.len()
    }

    /// The bytes used by the data received so far.
    pub fn bytes(&self) -> u64 {
        let sides: u64 = self.sides.iter().map(|side| side.replica.store.bytes()).sum();
        let entry = self.entry.as_ref().map_or(0, |(.., data)| data.len() as u64);
        sides + self.object.as_ref().map_or(0, Object::cost) + entry
    }

    fn sender(&self) -> Option<NodeId> {
        self.sides.get(self.turn).map(|side| side.nodes[0])
    }

    pub fn has_output(&self, node: NodeId) -> bool {
        self.sender() == Some(node) && !matches!(self.cursor, Cursor::Done)
    }

    /// Returns the sides, highest rank first. The side of `node`, the local node, gets `own` as its replica.
    pub fn finish(mut self, node: NodeId, own: Replica) -> Vec<Side> {
        if let Some(side) = self.sides.iter_mut().find(|side| side.nodes.contains(&node)) {
            side.replica = own;
        }
        self.sides
    }

    /// The objects that an abandoned transfer has received.
    pub fn into_objects(self) -> impl Iterator<Item = Object> {
        self.sides.into_iter().flat_map(|side| side.replica.store.into_objects()).chain(self.object)
    }

    /// Encodes about `size` more bytes of this node's replica.
    pub fn encode(&mut self, own: &Replica, size: usize, now: u64) -> Vec<u8> {
        let mut out = Vec::with_capacity(size + 512);
        while out.len() < size {
            let (state, tail) = match self.cursor {
                Cursor::Done => break,
                Cursor::Object(last) => (self.next_object(own, last, now), None),
                Cursor::Entry(id, from, offset) => {
                    self.cursor = Cursor::Object(Some(id));
                    let next = own.store.get(id).and_then(|object| object.entries.from(from).next());
                    let Some((position, Entry { label, data })) = next else { continue };
                    let piece = data.pieces(offset..data.len().min(offset + size - out.len())).next();
                    let end = offset + piece.as_ref().map_or(0, |piece| piece.range.len());
                    if end < data.len() {
                        self.cursor = Cursor::Entry(id, position, end);
                    } else if let Some(next) = position.checked_add(1) {
                        self.cursor = Cursor::Entry(id, next, 0);
                    }
                    let start = || State::Entry { now, position, label: label.clone(), size: data.len() as u32 };
                    (if offset == 0 { start() } else { State::Data }, piece)
                }
            };
            Record::State { state }.encode(tail.as_ref().map_or(&[], Piece::bytes), &mut out);
        }
        out
    }

    fn next_object(&mut self, own: &Replica, last: Option<Id>, now: u64) -> State {
        let Some(object) = own.store.from(last.unwrap_or_default()).find(|next| Some(next.header.id) != last) else {
            self.cursor = Cursor::Done;
            let (unlinked, senders) = (own.unlinked.clone().into(), own.senders.values().cloned().collect());
            return State::End { seen: own.seen.clone(), unlinked, senders };
        };
        let id = object.header.id;
        // If the highest-ranked side has this checkpoint too, the merge would discard the sections of this side's copy,
        // so they are not sent.
        let is_superseded = object.kind() == Kind::Checkpoint && self.sides[0].replica.store.get(id).is_some();
        self.cursor = if is_superseded { Cursor::Object(Some(id)) } else { Cursor::Entry(id, 0, 0) };
        let references = object.handles.iter().map(|(&handle, &access)| Reference { handle, access }).collect();
        State::Object { now, header: object.header.clone(), references }
    }

    pub fn receive(&mut self, origin: NodeId, state: State, tail: &[u8], local: &Local) {
        if self.sender() != Some(origin) {
            return;
        }
        let Side { nodes, replica } = &mut self.sides[self.turn];
        self.turn += usize::from(matches!(state, State::End { .. }));
        if nodes.contains(&local.node) {
            return;
        }
        if let (Some((position, label, mut data)), Some(object)) =
            (self.entry.take_if(|_| !matches!(state, State::Data)), &mut self.object)
        {
            data.shrink_to_fit();
            object.entries.insert(position, Entry { label, data: data.into() });
        }
        if let Some(object) = self.object.take_if(|_| matches!(state, State::Object { .. } | State::End { .. })) {
            replica.store.insert(object);
        }
        // Moves a timer from the sender's clock, which read `now`, to the local clock.
        let rebase = |timer: Option<Timer>, now: u64| {
            timer.map(|timer| Timer { at: local.now.0.saturating_add(timer.at.saturating_sub(now)), ..timer })
        };
        match state {
            State::Object { now, mut header, references } => {
                header.timer = rebase(header.timer, now);
                header.closed_at = header.closed_at.map(|at| at.wrapping_sub(now).wrapping_add(local.now.0));
                let object = self.object.insert(Object { header, ..Object::default() });
                object.handles.extend(references.iter().map(|reference| (reference.handle, reference.access)));
            }
            State::Entry { now, position, mut label, .. } => {
                label.timer = rebase(label.timer, now);
                self.entry = Some((position, label, Vec::new()));
            }
            State::Data if !local.obeys(Rule::Transfer) => return,
            State::Data => {}
            State::End { seen, unlinked, senders } => {
                seen.last.into_iter().for_each(|id| replica.seen.insert(id));
                unlinked.into_iter().for_each(|id| replica.remember_unlink(id));
                replica.senders.extend(senders.into_iter().map(|sender| (sender_id(sender.call.id), sender)));
            }
        }
        if let Some((.., data)) = self.entry.as_mut().filter(|(.., data)| data.len() + tail.len() <= DATA_MAX) {
            append(data, tail);
        }
    }
}
