//! Checks cpg groups as their members see them: the member lists, the reasons of changes, and one order of messages,
//! joins and leaves for all members.
//!
//! A client's *stream* is the sequence of events that it receives, starting with its own join. Unless the group was
//! empty, the position of that join in the group's order is known only once another member has received it. Until then
//! the client's events are buffered, and they are compared afterwards.

use std::sync::Arc;

use evensong_proto::ids::NodeId;
use evensong_proto::{CpgConfchg, CpgMember, TotemConfchg};

use super::order::CHANGE;
use super::{wrong, Checked, Checker, Position, Property};
use crate::rng::mix;

/// Marks the key of a group change as a join; see [`super::order`].
pub const JOIN: u64 = 1 << 61;
/// Marks the key of a group change as the exit of a process that had not left its group.
const DIED: u64 = 1 << 60;

/// Reasons of `cpg_reason_t`.
const REASON_JOIN: u32 = 1;
const REASON_LEAVE: u32 = 2;
const REASON_NODEDOWN: u32 = 3;
const REASON_NODEUP: u32 = 4;
const REASON_PROCDOWN: u32 = 5;

/// The events that one group member has received.
#[derive(Debug)]
pub struct Stream {
    /// Its position in the current configuration; `None` while the position of its join is unknown.
    position: Option<Position>,
    /// The events that it received while its position was unknown.
    pending: Vec<u64>,
    /// The latest member list that it received.
    pub members: Vec<(NodeId, u32)>,
    /// Whether it has received its own leave. Later messages and group changes are not checked.
    ended: bool,
}

impl Stream {
    /// Its position in the current configuration, if known.
    pub fn position(&self) -> Option<Position> {
        self.position
    }

    /// Resets the position when the client's node installs the next configuration.
    pub fn enter(&mut self) {
        self.position = Some(Position { segment: 0, entries: 0 });
        self.pending.clear();
    }
}

fn change_key(member: &CpgMember, flags: u64) -> u64 {
    CHANGE | flags | (mix(u64::from(member.node.0)) & 0x0fff_ffff) << 32 | u64::from(member.pid)
}

fn process(member: &CpgMember) -> (NodeId, u32) {
    (member.node, member.pid)
}

impl Checker {
    /// The stream of a client that is or was in its group.
    pub fn stream(&self, client: u32) -> Option<&Stream> {
        self.streams[client as usize].as_deref()
    }

    pub(super) fn stream_mut(&mut self, client: u32) -> Option<&mut Stream> {
        self.streams[client as usize].as_deref_mut()
    }

    /// Checks a group change that a client receives.
    pub fn on_change(&mut self, host: usize, client: u32, change: &CpgConfchg) -> Checked {
        match self.stream(client) {
            None => self.on_own_join(host, client, change)?,
            Some(stream) if stream.ended => {}
            Some(_) => self.on_next_change(host, client, change)?,
        }
        self.compare_buffered_events()
    }

    fn bad(&self, client: u32, change: &CpgConfchg, text: &str) -> Checked {
        let sender = &self.senders[client as usize];
        let before = self.stream(client).map(|stream| &stream.members);
        let text = format!("process {} on node {}: {text}: {change:?} after {before:?}", sender.pid, sender.node.0);
        wrong(Property::Groups, text)
    }

    fn on_own_join(&mut self, host: usize, client: u32, change: &CpgConfchg) -> Checked {
        let sender = &self.senders[client as usize];
        let own = (sender.node, sender.pid);
        let [joined] = &change.joined[..] else { return self.bad(client, change, "first confchg is not its own join") };
        if process(joined) != own || joined.reason != REASON_JOIN || !change.left.is_empty() {
            return self.bad(client, change, "first confchg is not its own join");
        }
        let members: Vec<_> = change.members.iter().map(process).collect();
        if !members.contains(&own) || !members.is_sorted() {
            return self.bad(client, change, "the member list lacks this process or is not sorted");
        }
        let view = &mut self.views[host];
        let Some(config) = view.config.filter(|_| view.synced) else {
            return self.bad(client, change, "join delivered before service synchronization completed");
        };
        view.members.push(client);
        let channel_number = self.senders[client as usize].channel;
        let key = change_key(joined, JOIN);
        let channel = &mut self.configs[config].channels[channel_number];
        let mut position = channel.joins.get(&key).copied();
        if members.len() == 1 {
            channel.segments.push(vec![key]);
            let segment = u32::try_from(channel.segments.len() - 1).expect("the number of segments must fit in a u32");
            position = Some(Position { segment, entries: 0 });
            channel.joins.insert(key, Position { segment, entries: 0 });
        } else if position.is_none() {
            channel.waiting.push((key, client));
        }
        let position = position.map(|position| Position { entries: position.entries + 1, ..position });
        let stream = Stream { position, pending: Vec::new(), members, ended: false };
        self.streams[client as usize] = Some(Box::new(stream));
        Ok(())
    }

    fn on_next_change(&mut self, host: usize, client: u32, change: &CpgConfchg) -> Checked {
        let members: Vec<_> = change.members.iter().map(process).collect();
        let left: Vec<_> = change.left.iter().map(process).collect();
        let joined: Vec<_> = change.joined.iter().map(process).collect();
        let before = &self.stream(client).expect("the caller has checked that the stream exists").members;
        let mut expected: Vec<_> = before.iter().copied().filter(|member| !left.contains(member)).collect();
        expected.extend(&joined);
        expected.sort_unstable();
        if left.iter().any(|gone| !before.contains(gone)) || joined.iter().any(|new| before.contains(new)) {
            return self.bad(client, change, "a process left without being a member, or joined while already a member");
        }
        if expected != members || members.windows(2).any(|pair| pair[0] == pair[1]) {
            return self.bad(client, change, "the member list is not the previous list minus left plus joined");
        }
        if self.views[host].synced {
            self.on_single_change(host, client, change)?;
        } else {
            self.check_sync_reasons(host, client, change)?;
        }
        let sender = &self.senders[client as usize];
        let ended = left.contains(&(sender.node, sender.pid));
        let stream = self.stream_mut(client).expect("the caller has checked that the stream exists");
        stream.members = members;
        if ended {
            stream.ended = true;
            self.views[host].members.retain(|other| *other != client);
        }
        Ok(())
    }

    /// Checks a change outside of service synchronization, in which exactly one process joins or leaves.
    fn on_single_change(&mut self, host: usize, client: u32, change: &CpgConfchg) -> Checked {
        let key = match (&change.joined[..], &change.left[..]) {
            ([joined], []) if joined.reason == REASON_JOIN => change_key(joined, JOIN),
            ([], [left]) if left.reason == REASON_LEAVE && self.any_sender(left, |sender| sender.leaves) => {
                change_key(left, 0)
            }
            ([], [left]) if left.reason == REASON_PROCDOWN && self.any_sender(left, |sender| sender.gone) => {
                change_key(left, DIED)
            }
            _ => return self.bad(client, change, "the confchg matches no single join, leave or process exit"),
        };
        self.on_group_event(host, client, key)
    }

    fn any_sender(&self, member: &CpgMember, is: impl Fn(&super::Sender) -> bool) -> bool {
        self.senders
            .iter()
            .rev()
            .filter(|sender| (sender.node, sender.pid) == process(member) && sender.channel != 0)
            .any(is)
    }

    /// Checks a group change during service synchronization. Such a change adds or removes the processes of nodes that
    /// have been outside this node's ring at some time since the previous synchronization. It may also remove a process
    /// that has exited, whichever node it ran on.
    fn check_sync_reasons(&mut self, host: usize, client: u32, change: &CpgConfchg) -> Checked {
        let view = &self.views[host];
        let was_away = |member: &CpgMember| !view.together.contains(&member.node);
        let fits = change.joined.iter().all(|member| member.reason == REASON_NODEUP && was_away(member))
            && change.left.iter().all(|member| match member.reason {
                REASON_NODEDOWN => was_away(member),
                REASON_PROCDOWN => was_away(member) || self.any_sender(member, |sender| sender.gone),
                _ => false,
            });
        if !fits {
            let together: Vec<u32> = view.together.iter().map(|node| node.0).collect();
            let text = format!("wrong reason code during synchronization; nodes {together:?} never left the ring");
            return self.bad(client, change, &text);
        }
        // In one synchronization, a client must get at most one change for each reason.
        for member in change.joined.first().iter().chain(&change.left.first()) {
            let told = (client as usize, member.reason);
            if self.views[host].told.contains(&told) {
                return self.bad(client, change, "two confchgs with the same reason in one service synchronization");
            }
            self.views[host].told.push(told);
        }
        Ok(())
    }

    /// Checks a message that a group member receives.
    #[inline]
    pub(super) fn on_group_message(&mut self, host: usize, client: u32, from: (NodeId, u32), key: u64) -> Checked {
        let bad = |checker: &Checker, text: &str| {
            let sender = &checker.senders[client as usize];
            let text = format!("process {} on node {}: {text}: {}", sender.pid, sender.node.0, checker.name_of(key));
            wrong(Property::Groups, text)
        };
        let Some(stream) = self.streams[client as usize].as_deref() else {
            return bad(self, "message delivered before the process's own join");
        };
        if stream.ended {
            return Ok(());
        }
        if stream.members.binary_search(&from).is_err() {
            return bad(self, "message delivered from a process that is not a group member");
        }
        if !self.views[host].synced {
            return bad(self, "message delivered before service synchronization completed");
        }
        self.on_group_event(host, client, key)?;
        if self.newly_placed.is_empty() {
            return Ok(());
        }
        self.compare_buffered_events()
    }

    #[inline]
    fn on_group_event(&mut self, host: usize, client: u32, key: u64) -> Checked {
        let config = self.views[host].config.expect("groups need a configuration");
        let channel = self.senders[client as usize].channel;
        let stream =
            self.streams[client as usize].as_deref_mut().expect("the caller has checked that the stream exists");
        let Some(mut position) = stream.position else {
            stream.pending.push(key);
            return Ok(());
        };
        self.follow(host, config, channel, &mut position, key)?;
        if let Some(stream) = self.stream_mut(client) {
            stream.position = Some(position);
        }
        Ok(())
    }

    /// Records the position of a join, so that the buffered events of the joining client can be compared.
    pub(super) fn on_join_placed(&mut self, config: usize, channel: usize, position: Position, key: u64) {
        let channel_state = &mut self.configs[config].channels[channel];
        channel_state.joins.insert(key, position);
        let mut at = 0;
        while at < channel_state.waiting.len() {
            if channel_state.waiting[at].0 == key {
                let (_, client) = channel_state.waiting.swap_remove(at);
                self.newly_placed.push((key, client, config, channel, position));
            } else {
                at += 1;
            }
        }
    }

    fn compare_buffered_events(&mut self) -> Checked {
        while let Some((_, client, config, channel, position)) = self.newly_placed.pop() {
            let host = self.senders[client as usize].host;
            let Some(stream) = self.stream_mut(client).filter(|stream| stream.position.is_none()) else { continue };
            let mut position = Position { entries: position.entries + 1, ..position };
            let pending = std::mem::take(&mut stream.pending);
            for key in pending {
                self.follow(host, config, channel, &mut position, key)?;
            }
            if let Some(stream) = self.stream_mut(client) {
                stream.position = Some(position);
            }
        }
        Ok(())
    }

    /// Checks a ring notification that a cpg client receives. When the host's cpg observer, a client in no group,
    /// receives one, service synchronization has ended. The host's other clients must receive the same notification.
    pub fn on_ring(&mut self, host: usize, client: u32, change: &Arc<TotemConfchg>) -> Checked {
        let view = &mut self.views[host];
        if client != view.cpg_observer {
            if view.synced_change.as_ref() == Some(change) {
                return Ok(());
            }
            let text = format!("client {client} received {change:?}, but its node synced {:?}", view.synced_change);
            return wrong(Property::Groups, text);
        }
        let current = view.change.as_ref().is_some_and(|now| now.ring == change.ring && now.members == change.members);
        if !current || view.synced || change.transitional {
            let text = format!("node {}: unexpected end of sync for {change:?} in {:?}", view.node.0, view.change);
            return wrong(Property::Groups, text);
        }
        view.synced = true;
        view.synced_change = Some(Arc::clone(change));
        view.together = change.members.clone();
        let Some(config) = view.config else { return Ok(()) };
        for client in view.members.clone() {
            let channel = self.senders[client as usize].channel;
            let members = &self.streams[client as usize].as_deref().expect("each member must have a stream").members;
            let opening = self.configs[config].opening.entry(channel).or_insert_with(|| members.clone()).clone();
            if opening != *members {
                let sender = &self.senders[client as usize];
                let text = format!(
                    "process {} on node {} entered {} with group members {members:?}, another process with {opening:?}",
                    sender.pid,
                    sender.node.0,
                    self.configs[config].name()
                );
                return wrong(Property::Groups, text);
            }
        }
        Ok(())
    }
}
