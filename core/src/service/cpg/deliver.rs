//! Handles the cpg joins, leaves and messages that the ring delivers. All nodes receive them in the same order, and
//! therefore agree on the members of every group.

use std::collections::VecDeque;
use std::sync::Arc;

use evensong_proto::event::CPG_MEMBERS_MAX;
use evensong_proto::ids::{ClientId, NodeId};
use evensong_proto::{CpgConfchg, CpgMember, Part, Payload, TotemConfchg};

use super::{listed, Cpg, State, REASON_JOIN, REASON_UNDEFINED};
use crate::debug::{DebugEvent, GroupEvent, Topic};
use crate::output::{LogEvent, LogLevel, Output};
use crate::service::{GroupIndex, Membership};

/// A fragment of a large message.
#[derive(Clone, Copy, Debug)]
pub struct Piece {
    /// The fragment's position in its message: first, middle or last.
    pub part: Part,
    /// Length of the whole message.
    pub total: u32,
    /// The fragment's data.
    pub payload: Payload,
}

impl Cpg {
    /// Handles a join message. Clients always see `CPG_REASON_JOIN`, regardless of the reason in the message. The join
    /// is ignored if it comes from another node that already has `PROCESSES_MAX` memberships.
    pub fn on_join(&mut self, origin: NodeId, join: &Membership, outputs: &mut VecDeque<Output>) {
        if origin != self.me && !self.groups.has_room(origin) {
            return;
        }
        let index = self.groups.open(&join.group);
        if self.groups.insert(index, origin, join.pid) {
            self.complete_join(index, origin, join.pid);
            self.notify(index, &[listed((origin, join.pid), REASON_JOIN)], &[], outputs);
            if origin == self.me {
                self.confirm_notes(index, join.pid, outputs);
            }
        }
    }

    /// Completes the join for the local client that requested it. The client receives the group's messages from now on.
    fn complete_join(&mut self, index: GroupIndex, origin: NodeId, pid: u32) {
        if origin != self.me {
            return;
        }
        let group = self.groups.get_mut(index);
        for client in &group.attached {
            let joined = self.clients.get_mut(*client).and_then(|state| state.joined.as_mut());
            if let Some(joined) = joined.filter(|joined| joined.pid == pid && joined.state == State::JoinStarted) {
                joined.state = State::JoinCompleted;
                group.listeners.push(*client);
            }
        }
    }

    /// Handles a leave message. As in corosync, the group is notified even if the process was not a member.
    pub fn on_leave(&mut self, origin: NodeId, leave: &Membership, outputs: &mut VecDeque<Output>) {
        self.note_leave(origin, leave);
        if origin == self.me {
            self.leaving.retain(|left| *left != (leave.group, leave.pid));
        }
        let Some(index) = self.groups.find(leave.group.bytes()) else { return };
        self.notify(index, &[], &[listed((origin, leave.pid), leave.reason)], outputs);
        self.groups.remove(index, origin, leave.pid);
        if origin == self.me {
            self.complete_leave(index, leave.pid);
        }
        self.groups.close_if_unused(index);
    }

    /// Completes the leave for the local client that requested it. The client gets no more messages and may join again.
    fn complete_leave(&mut self, index: GroupIndex, pid: u32) {
        let left = |joined: &super::Joined| joined.pid == pid && joined.state == State::LeaveStarted;
        let clients = &mut self.clients;
        let group = self.groups.get_mut(index);
        group.attached.retain(|client| {
            let joined = clients.get_mut(*client).map(|state| &mut state.joined);
            let Some(joined) = joined.filter(|joined| joined.as_ref().is_some_and(left)) else { return true };
            *joined = None;
            group.listeners.retain(|listener| listener != client);
            false
        });
    }

    /// Looks up a group by the name in a received message.
    #[inline]
    pub fn find(&self, group: &[u8]) -> Option<GroupIndex> {
        self.groups.find(group)
    }

    /// Delivers a message to the local clients in its group, unless the sending node has no process in that group.
    #[inline(always)]
    pub fn on_mcast(
        &mut self,
        origin: NodeId,
        group: GroupIndex,
        pid: u32,
        payload: Payload,
        outputs: &mut VecDeque<Output>,
    ) {
        for to in self.receivers(origin, group) {
            outputs.push_back(Output::CpgDeliver { to: *to, node: origin, pid, payload });
        }
    }

    /// Like [`Cpg::on_mcast`], for a fragment of a large message.
    pub fn on_partial(
        &mut self,
        origin: NodeId,
        group: GroupIndex,
        pid: u32,
        piece: Piece,
        outputs: &mut VecDeque<Output>,
    ) {
        let Piece { part, total, payload } = piece;
        for to in self.receivers(origin, group) {
            outputs.push_back(Output::CpgPartialDeliver { to: *to, node: origin, pid, part, total, payload });
        }
    }

    #[inline]
    fn receivers(&mut self, origin: NodeId, group: GroupIndex) -> &[ClientId] {
        let group = self.groups.get(group);
        if group.has_node(origin) {
            return &group.listeners;
        }
        self.unknown_node += 1;
        &[]
    }

    /// Sends a membership event to the local clients in a group. The member list omits the processes in `left`. Each
    /// list is truncated to [`CPG_MEMBERS_MAX`] entries, the limit of the client library.
    pub(super) fn notify(
        &mut self,
        index: GroupIndex,
        joined: &[CpgMember],
        left: &[CpgMember],
        outputs: &mut VecDeque<Output>,
    ) {
        self.explain(index, joined, left, outputs);
        self.warn_of_truncation(index, outputs);
        let group = self.groups.get(index);
        if !group.listeners.is_empty() {
            let remains = |(node, pid): &(NodeId, u32)| !left.iter().any(|gone| gone.node == *node && gone.pid == *pid);
            let members = group.members.iter().filter(|member| remains(member)).take(CPG_MEMBERS_MAX);
            let change = Arc::new(CpgConfchg {
                group: group.name,
                members: members.map(|member| listed(*member, REASON_UNDEFINED)).collect(),
                left: left.iter().copied().take(CPG_MEMBERS_MAX).collect(),
                joined: joined.iter().copied().take(CPG_MEMBERS_MAX).collect(),
            });
            for to in &group.listeners {
                outputs.push_back(Output::CpgConfchg { to: *to, change: Arc::clone(&change) });
                if let Some(state) = self.clients.get_mut(*to) {
                    state.transitions += 1;
                }
            }
        }
        self.deliver_initial(outputs);
    }

    /// Reports each process that has joined or left a group to the debug log.
    fn explain(&self, index: GroupIndex, joined: &[CpgMember], left: &[CpgMember], outputs: &mut VecDeque<Output>) {
        if !self.debug.has(Topic::Groups) {
            return;
        }
        let group = self.groups.get(index).name;
        for &member in left {
            outputs.push_back(DebugEvent::Group(GroupEvent::Left { group, member }).into());
        }
        for &member in joined {
            outputs.push_back(DebugEvent::Group(GroupEvent::Joined { group, member }).into());
        }
    }

    /// Logs a warning, once per group, if its member list is too long for the local clients to see in full.
    fn warn_of_truncation(&mut self, index: GroupIndex, outputs: &mut VecDeque<Output>) {
        let group = self.groups.get_mut(index);
        let count = group.members.len();
        if count <= CPG_MEMBERS_MAX || group.warned_of_truncation || group.listeners.is_empty() {
            return;
        }
        group.warned_of_truncation = true;
        let name = group.name.bytes().escape_ascii();
        let text = format!(
            "Group {name} has {count} members; member lists are truncated to {CPG_MEMBERS_MAX} entries, \
             but messages still reach all members"
        );
        outputs.push_back(Output::Log(Box::new(LogEvent::new(LogLevel::Warning, "CPG", text))));
    }

    /// Sends the initial totem configuration to the clients that asked for it and whose join has completed. This runs
    /// after each membership event of any group, so a client gets the configuration right after its own join event.
    /// corosync does not wait for the client's own join, so there the configuration may arrive before or after the join
    /// event.
    fn deliver_initial(&mut self, outputs: &mut VecDeque<Output>) {
        if self.initial_due == 0 {
            return;
        }
        for (to, state) in self.clients.iter_mut() {
            let joins = state.joined.is_some_and(|joined| joined.state == State::JoinStarted);
            if state.initial_due && !joins {
                state.initial_due = false;
                self.initial_due -= 1;
                if state.wants_transitional {
                    let change = Arc::new(TotemConfchg { transitional: true, ..TotemConfchg::clone(&self.config) });
                    outputs.push_back(Output::CpgTotemConfchg { to, change });
                }
                outputs.push_back(Output::CpgTotemConfchg { to, change: Arc::clone(&self.config) });
            }
        }
    }
}
