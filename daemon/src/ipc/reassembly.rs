//! Reassembly of large cpg messages. The daemon holds the fragments until a message is complete, so that no client
//! is woken for a fragment. All recipients share the stored bytes.
//!
//! A sender may never complete its message. The fragments are dropped when the sender starts another message or leaves.
//! A message that has stalled for `STALE` also expires if the group's membership has changed since it began (its sender
//! then starts over), or if memory is short.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::{Duration, Instant};

use evensong_proto::ids::{ClientId, GroupName, NodeId};
use evensong_proto::{CpgConfchg, Part, Payload};

use super::chunk::Chunk;

/// How long a message may stall before it can expire.
pub const STALE: Duration = Duration::from_secs(10);
/// How long memory stays reserved for a stalled message. This is less than the 1 s for which a library retries a
/// fragment, so another sender gets the memory before it gives up.
pub const RESERVED: Duration = Duration::from_millis(500);

/// Node and process id of a sender.
pub type Sender = (NodeId, u32);
/// A fragment with its bytes.
pub type Stored = (Fragment, Rc<Chunk>);

/// A fragment of a large message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fragment {
    /// Its sender.
    pub from: Sender,
    /// Its position in the message.
    pub part: Part,
    /// Length of the complete message.
    pub total: u32,
    /// The handle of its bytes. It gives their length, and identifies the fragment while that is being delivered.
    pub payload: Payload,
}

#[derive(Debug)]
struct Message {
    total: u32,
    /// The bytes that have arrived so far, including dropped ones.
    len: u64,
    /// The fragments received so far. This is `None` once any fragment has been dropped; later ones are then not kept.
    fragments: Option<Vec<Stored>>,
    /// When it last grew or the group changed.
    updated: Instant,
    /// Whether the group's membership has changed since the message began. The sender then starts over unless all
    /// fragments were already in flight.
    interrupted: bool,
}

/// The result of adding a fragment.
#[derive(Debug)]
pub enum Outcome {
    /// There is nothing to deliver: more fragments must come, the client missed the start of this message, or the
    /// message was dropped because its lengths do not add up.
    Incomplete,
    /// The message is complete.
    Complete(Vec<Stored>),
    /// The last fragment has arrived, but fragments were dropped for lack of memory or had expired.
    Lost,
}

/// The incomplete messages of one recipient.
#[derive(Debug, Default)]
pub struct Reassembly {
    group: Option<GroupName>,
    messages: BTreeMap<Sender, Message>,
}

impl Reassembly {
    /// Adds a fragment; `data` is `None` if it could not be stored.
    pub fn add(&mut self, fragment: Fragment, data: Option<Rc<Chunk>>, now: Instant) -> Outcome {
        let Fragment { from, part, total, payload } = fragment;
        if part == Part::First {
            let message = Message { total, len: 0, fragments: Some(Vec::new()), updated: now, interrupted: false };
            self.messages.insert(from, message);
        }
        let Some(message) = self.messages.get_mut(&from) else { return Outcome::Incomplete };
        message.len += u64::from(payload.len());
        message.updated = now;
        match (&mut message.fragments, data) {
            (Some(fragments), Some(data)) => fragments.push((fragment, data)),
            _ => message.fragments = None,
        }
        let len_vs_total = message.len.cmp(&u64::from(total));
        if message.total != total || len_vs_total.is_gt() || (part == Part::Last && len_vs_total.is_ne()) {
            self.messages.remove(&from);
            return Outcome::Incomplete;
        }
        if part != Part::Last {
            return Outcome::Incomplete;
        }
        self.messages.remove(&from).and_then(|message| message.fragments).map_or(Outcome::Lost, Outcome::Complete)
    }

    /// Follows a change of the client's group. The incomplete messages of senders that have left are dropped, and the
    /// others are marked as interrupted. If the client has joined another group, or leaves (`stays` is false), all are
    /// dropped: after a rejoin, the end of a later message could otherwise complete an earlier one.
    pub fn on_confchg(&mut self, change: &CpgConfchg, stays: bool, now: Instant) {
        if self.group.replace(change.group) != Some(change.group) || !stays {
            self.messages.clear();
        }
        change.left.iter().for_each(|member| drop(self.messages.remove(&(member.node, member.pid))));
        self.messages.values_mut().for_each(|message| (message.interrupted, message.updated) = (true, now));
    }

    /// Drops the fragments of messages that have stalled for `STALE`. Unless `all` is set, it spares those that no
    /// membership change has interrupted.
    pub fn expire(&mut self, now: Instant, all: bool) {
        for message in self.messages.values_mut() {
            if (all || message.interrupted) && now.saturating_duration_since(message.updated) >= STALE {
                message.fragments = None;
            }
        }
    }

    /// Whether fragments of this sender's current message have been dropped.
    pub fn has_lost(&self, from: Sender) -> bool {
        self.messages.get(&from).is_some_and(|message| message.fragments.is_none())
    }

    /// Whether no message is incomplete.
    pub fn is_empty(&self) -> bool {
        self.messages.is_empty()
    }
}

/// Memory reserved for the rest of messages that local clients have started. Without it, senders could each send
/// half a message, wait for each other's memory, and start over together.
#[derive(Debug, Default)]
pub struct Reservations(BTreeMap<ClientId, (u64, Instant)>);

impl Reservations {
    /// Bytes that must be free for `client` to send `fragment`. A first fragment needs the length of its whole message
    /// plus the reservations of other clients. For a first fragment, this call also ends the client's earlier
    /// reservation, and those of all messages that have stalled for `RESERVED`.
    pub fn needed(&mut self, client: ClientId, fragment: Fragment, now: Instant) -> u64 {
        if fragment.part != Part::First {
            return fragment.payload.len().into();
        }
        self.0.retain(|id, (_, updated)| *id != client && now.duration_since(*updated) < RESERVED);
        self.0.values().map(|(bytes, _)| bytes).sum::<u64>() + u64::from(fragment.total)
    }

    /// Records that `fragment` was accepted, and reserves memory for the rest of its message.
    pub fn accept(&mut self, client: ClientId, fragment: Fragment, now: Instant) {
        let before = match (self.0.remove(&client), fragment.part) {
            (_, Part::First) => fragment.total.into(),
            (Some((bytes, _)), Part::Continued) => bytes,
            _ => return,
        };
        self.0.insert(client, (before.saturating_sub(fragment.payload.len().into()), now));
    }
}

#[cfg(test)]
mod tests {
    use evensong_proto::CpgMember;

    use super::*;
    use crate::ipc::chunk::Pool;

    const A: Sender = (NodeId(1), 10);
    const B: Sender = (NodeId(2), 10);

    fn fragment(from: Sender, part: Part, total: u32, len: u32) -> Fragment {
        Fragment { from, part, total, payload: Payload::Caller { key: 0, len } }
    }

    /// Adds a fragment. If it ends a message, returns the number of fragments, or 0 if the message was lost.
    fn take(all: &mut Reassembly, fragment: Fragment, now: Instant) -> Option<usize> {
        let event = Pool::default().allocate(1).map(Rc::new);
        match all.add(fragment, event, now) {
            Outcome::Complete(fragments) => Some(fragments.len()),
            Outcome::Incomplete => None,
            Outcome::Lost => Some(0),
        }
    }

    fn change(group: &str, left: &[Sender]) -> CpgConfchg {
        let left = left.iter().map(|(node, pid)| CpgMember { node: *node, pid: *pid, reason: 5 }).collect();
        let group = GroupName::new(group.as_bytes()).expect("short");
        CpgConfchg { group, members: Vec::new(), left, joined: Vec::new() }
    }

    #[test]
    fn senders_interleave_and_inconsistent_fragments_are_dropped() {
        let (mut all, now) = (Reassembly::default(), Instant::now());
        assert_eq!(take(&mut all, fragment(A, Part::First, 5, 2), now), None);
        assert_eq!(take(&mut all, fragment(B, Part::First, 4, 2), now), None);
        assert_eq!(take(&mut all, fragment(A, Part::Continued, 5, 2), now), None);
        assert_eq!(take(&mut all, fragment(B, Part::Last, 4, 2), now), Some(2));
        assert_eq!(take(&mut all, fragment(A, Part::Last, 5, 1), now), Some(3));
        for wrong in [fragment(A, Part::Last, 5, 1), fragment(A, Part::Last, 6, 3), fragment(A, Part::Continued, 5, 4)]
        {
            take(&mut all, fragment(A, Part::First, 5, 2), now);
            assert_eq!(take(&mut all, wrong, now), None);
            assert_eq!(take(&mut all, fragment(A, Part::Last, 5, 3), now), None, "{wrong:?}");
        }
        assert!(all.messages.is_empty());
    }

    #[test]
    fn fragments_are_dropped_when_the_sender_leaves_or_the_group_changes() {
        let (mut all, now) = (Reassembly::default(), Instant::now());
        all.on_confchg(&change("one", &[]), true, now);
        take(&mut all, fragment(A, Part::First, 5, 2), now);
        take(&mut all, fragment(B, Part::First, 5, 2), now);
        all.on_confchg(&change("one", &[A]), true, now);
        assert_eq!(take(&mut all, fragment(A, Part::Last, 5, 3), now), None);
        assert_eq!(take(&mut all, fragment(B, Part::Last, 5, 3), now), Some(2));
        take(&mut all, fragment(B, Part::First, 5, 2), now);
        all.on_confchg(&change("two", &[]), true, now);
        assert_eq!(take(&mut all, fragment(B, Part::Last, 5, 3), now), None);
    }

    #[test]
    fn a_stalled_message_expires_and_is_never_complete() {
        let (mut all, now) = (Reassembly::default(), Instant::now());
        all.on_confchg(&change("one", &[]), true, now);
        take(&mut all, fragment(A, Part::First, 5, 2), now);
        all.expire(now + STALE, false);
        assert!(!all.has_lost(A), "an uninterrupted message must be kept, because its sender may continue");
        all.on_confchg(&change("one", &[]), true, now + STALE);
        all.expire(now + STALE, false);
        assert!(!all.has_lost(A), "a message must outlast a membership change, because the rest may be in flight");
        all.expire(now + STALE * 2, false);
        assert!(all.has_lost(A));
        assert_eq!(take(&mut all, fragment(A, Part::Last, 5, 3), now), Some(0));
        take(&mut all, fragment(B, Part::First, 5, 2), now);
        all.expire(now + STALE, true);
        assert!(all.has_lost(B), "a stalled message must expire when memory is short");
    }

    #[test]
    fn a_client_that_rejoins_gets_no_message_made_of_two() {
        let (mut all, now) = (Reassembly::default(), Instant::now());
        all.on_confchg(&change("one", &[]), true, now);
        take(&mut all, fragment(B, Part::First, 5, 2), now);
        all.on_confchg(&change("one", &[A]), false, now);
        all.on_confchg(&change("one", &[]), true, now);
        assert_eq!(take(&mut all, fragment(B, Part::Last, 5, 3), now), None);
    }
}
