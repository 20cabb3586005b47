//! The cpg service (closed process groups), compatible with corosync 3.1.
//!
//! This file handles the local clients and their requests, and `deliver` handles the messages from the ring. A join or
//! leave starts with the client's request and completes when the ring delivers its message. After a completed leave,
//! the client gets a last membership event and may join again. In corosync, a client that has left keeps receiving the
//! group's messages and cannot join again.

mod change;
pub mod compact;
mod deliver;
mod groups;
mod iteration;
mod notes;
pub mod requests;
pub mod wire;

use std::collections::BTreeMap;
use std::sync::Arc;

use evensong_proto::event::CPG_MEMBERS_MAX;
use evensong_proto::ids::{ClientId, GroupName, NodeId, RingId};
use evensong_proto::request::{JOIN_EXPENDABLE, JOIN_NOTES, JOIN_TRANSITIONAL};
use evensong_proto::{CpgMember, IterationKind, Part, Status, TotemConfchg};

pub use self::deliver::Piece;
use self::groups::{Groups, PROCESSES_MAX};
use self::iteration::{Item, Iteration};
use self::notes::Credit;
pub use self::notes::NOTE_BURST;
use super::clients::Clients;
use super::{GroupIndex, Membership, Message};
use crate::debug::Topics;
use crate::health::Refusal;

/// The maximum number of open iterations of one client. Each holds a snapshot of the groups.
pub const ITERATIONS_MAX: usize = 32;

/// The model flag `CPG_MODEL_V1_DELIVER_INITIAL_TOTEM_CONF`.
const FLAG_INITIAL_TOTEM: u32 = 1;

// The values of `CPG_REASON_*`.
const REASON_UNDEFINED: u32 = 0;
const REASON_JOIN: u32 = 1;
const REASON_LEAVE: u32 = 2;
const REASON_NODEDOWN: u32 = 3;
const REASON_NODEUP: u32 = 4;
const REASON_PROCDOWN: u32 = 5;

/// The progress of a client's join or leave.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    JoinStarted,
    JoinCompleted,
    LeaveStarted,
}

/// A client's membership in a group.
#[derive(Clone, Copy, Debug)]
struct Joined {
    group: GroupIndex,
    pid: u32,
    state: State,
}

#[derive(Debug, Default)]
struct Client {
    /// The group that the client is in, is joining or is leaving. It is `None` if there is no such group.
    joined: Option<Joined>,
    /// Whether the client has called `cpg_finalize`. It then gets no more events, and its requests fail.
    finalized: bool,
    /// Whether the client has joined with [`JOIN_EXPENDABLE`].
    is_expendable: bool,
    /// Whether the client has joined with [`JOIN_TRANSITIONAL`].
    wants_transitional: bool,
    /// `None` unless the client has joined with [`JOIN_NOTES`].
    note_credit: Option<Credit>,
    /// For a finalized client, the leave message to send when its connection closes.
    leave_on_close: Option<Message>,
    /// Whether the client has asked for the initial totem configuration and has not received it yet.
    initial_due: bool,
    /// The number of group membership changes that were delivered to this client.
    transitions: u64,
    /// The value of `transitions` when the client sent the first fragment of its current large message.
    transitions_at_first: u64,
    iterations: BTreeMap<u64, Iteration>,
}

/// The service.
#[derive(Debug)]
pub struct Cpg {
    me: NodeId,
    clients: Clients<Client>,
    groups: Groups,
    /// The id of the most recently started iteration.
    last_iteration: u64,
    /// The number of clients that wait for the initial totem configuration.
    initial_due: usize,
    /// The group and pid of each local process that disconnected or finalized before its join was delivered, and whose
    /// leave is not delivered yet.
    leaving: Vec<(GroupName, u32)>,
    /// The last regular configuration for which service synchronization has completed.
    config: Arc<TotemConfchg>,
    /// The membership change that is being synchronized.
    change: change::Change,
    /// The number of messages that were dropped because no process of their sender's node is in the group.
    pub unknown_node: u64,
    /// The topics of the debug log that are on.
    pub debug: Topics,
}

impl Cpg {
    /// The service on node `me`.
    pub fn new(me: NodeId) -> Cpg {
        let config = TotemConfchg {
            transitional: false,
            ring: RingId::default(),
            members: Vec::new(),
            left: Vec::new(),
            joined: Vec::new(),
        };
        Cpg {
            me,
            clients: Clients::default(),
            groups: Groups::default(),
            last_iteration: 0,
            initial_due: 0,
            leaving: Vec::new(),
            change: change::Change::new(Arc::new(config.clone())),
            config: Arc::new(config),
            unknown_node: 0,
            debug: Topics::default(),
        }
    }

    /// A client connected.
    pub fn connect(&mut self, client: ClientId) {
        self.clients.insert(client, Client::default());
    }

    /// The client through which a local process is in a group, or is joining or leaving it.
    pub fn client_in(&self, group: &GroupName, pid: u32) -> Option<ClientId> {
        let is_same = |other: &Client| other.joined.is_some_and(|joined| joined.pid == pid);
        let attached = &self.groups.get(self.groups.find(group.bytes())?).attached;
        attached.iter().copied().find(|other| self.clients.get(*other).is_some_and(is_same))
    }

    /// Whether a client has asked to be disconnected if it falls behind, rather than hold up its group through flow
    /// control.
    pub fn is_expendable(&self, client: ClientId) -> bool {
        self.clients.get(client).is_some_and(|state| state.is_expendable)
    }

    /// Removes a client, and returns the leave message for its process if one must still be sent. It does so even if
    /// the group's name is empty, whereas corosync keeps the process in such a group forever.
    pub fn disconnect(&mut self, client: ClientId) -> Option<Message> {
        let state = self.clients.remove(client)?;
        self.initial_due -= usize::from(state.initial_due);
        match state.joined {
            Some(joined) => self.detach(client, joined),
            None => state.leave_on_close,
        }
    }

    /// Stops delivery of a group's messages to a client. The group's index may be reused afterwards. Returns the leave
    /// message to send, unless one was sent already.
    fn detach(&mut self, client: ClientId, joined: Joined) -> Option<Message> {
        let group = self.groups.get(joined.group).name;
        self.groups.detach(joined.group, client);
        if joined.state == State::JoinStarted {
            self.leaving.push((group, joined.pid));
        }
        let membership = Membership { group, pid: joined.pid, reason: REASON_PROCDOWN };
        (joined.state != State::LeaveStarted).then(|| Message::CpgLeave(Box::new(membership)))
    }

    /// The state of a client; `CS_ERR_BAD_HANDLE` if it is unknown or has finalized.
    fn client(&mut self, client: ClientId) -> Result<&mut Client, Status> {
        self.clients.get_mut(client).filter(|state| !state.finalized).ok_or(Status::BadHandle)
    }

    /// cpg_join.
    pub fn join(&mut self, client: ClientId, pid: u32, group: &GroupName, flags: u32) -> Result<Message, Status> {
        let state = self.client(client)?.joined.map(|joined| joined.state);
        if let Some(member) = self.client_in(group, pid) {
            // A membership that is ending will let the join succeed.
            return Err(if self.sender(member).is_ok() { Status::Exist } else { Status::TryAgain });
        }
        // The process is still a member through an earlier client, whose leave has not been delivered yet.
        if self.groups.find(group.bytes()).is_some_and(|index| self.groups.get(index).has(self.me, pid)) {
            return Err(Status::TryAgain);
        }
        // An earlier join and leave of this process are still in flight, and would be mistaken for this client's.
        if self.leaving.contains(&(*group, pid)) {
            return Err(Status::TryAgain);
        }
        match state {
            None => {}
            Some(State::LeaveStarted) => return Err(Status::Busy),
            Some(State::JoinStarted | State::JoinCompleted) => return Err(Status::Exist),
        }
        let index = self.groups.open(group);
        self.groups.attach(index, client);
        let wants_initial = flags & FLAG_INITIAL_TOTEM != 0;
        self.initial_due += usize::from(wants_initial);
        let state = self.client(client)?;
        state.initial_due = wants_initial;
        state.is_expendable = flags & JOIN_EXPENDABLE != 0;
        state.wants_transitional = flags & JOIN_TRANSITIONAL != 0;
        state.note_credit = if flags & JOIN_NOTES != 0 { Some(Credit::default()) } else { None };
        state.joined = Some(Joined { group: index, pid, state: State::JoinStarted });
        Ok(Message::CpgJoin(Box::new(Membership { group: *group, pid, reason: REASON_JOIN })))
    }

    /// cpg_leave. Naming a group that the client has not joined gives `CS_ERR_NOT_EXIST`. corosync accepts that, and
    /// reports the leave to the named group while the client remains in the group that it has joined.
    pub fn leave(&mut self, client: ClientId, group: &GroupName) -> Result<Message, Status> {
        self.check_leave(client, group)?;
        let joined = self.client(client)?.joined.as_mut().ok_or(Status::NotExist)?;
        joined.state = State::LeaveStarted;
        Ok(Message::CpgLeave(Box::new(Membership { group: *group, pid: joined.pid, reason: REASON_LEAVE })))
    }

    /// The result that [`Cpg::leave`] would have.
    pub fn check_leave(&self, client: ClientId, group: &GroupName) -> Result<(), Status> {
        let state = self.clients.get(client).filter(|state| !state.finalized).ok_or(Status::BadHandle)?;
        let named = self.groups.find(group.bytes());
        match state.joined.filter(|joined| named == Some(joined.group)).map(|joined| joined.state) {
            None | Some(State::LeaveStarted) => Err(Status::NotExist),
            Some(State::JoinStarted) => Err(Status::Busy),
            Some(State::JoinCompleted) => Ok(()),
        }
    }

    /// cpg_finalize: no more events; the process leaves when the connection closes.
    pub fn finalize(&mut self, client: ClientId) -> Result<(), Status> {
        let state = self.client(client)?;
        state.finalized = true;
        state.iterations.clear();
        let was_due = std::mem::take(&mut state.initial_due);
        let joined = state.joined.take();
        self.initial_due -= usize::from(was_due);
        let leave_on_close = joined.and_then(|joined| self.detach(client, joined));
        if let Some(state) = self.clients.get_mut(client) {
            state.leave_on_close = leave_on_close;
        }
        Ok(())
    }

    /// The group and pid under which a client currently sends.
    #[inline]
    pub fn sender(&self, client: ClientId) -> Result<(GroupIndex, u32), Status> {
        let state = self.clients.get(client).filter(|state| !state.finalized).ok_or(Status::BadHandle)?;
        match &state.joined {
            Some(joined) if joined.state != State::LeaveStarted => Ok((joined.group, joined.pid)),
            _ => Err(Status::NotExist),
        }
    }

    /// Returns true if a client is in a group. A client that is joining or leaving counts as being in the group.
    pub fn is_in_group(&self, client: ClientId) -> bool {
        self.clients.get(client).is_some_and(|state| state.joined.is_some())
    }

    /// Like [`Cpg::sender`], for a fragment of a large message. Returns `CS_ERR_INTERRUPT` if the group's membership
    /// has changed since the first fragment.
    pub fn partial_sender(&mut self, client: ClientId, part: Part) -> Result<(GroupIndex, u32), Status> {
        let sender = self.sender(client);
        let state = self.client(client)?;
        if part == Part::First {
            state.transitions_at_first = state.transitions;
        }
        if state.transitions == state.transitions_at_first {
            sender
        } else {
            Err(Status::Interrupt)
        }
    }

    /// Local clients that get the messages of a group.
    #[inline]
    pub fn listeners(&self, group: GroupIndex) -> &[ClientId] {
        &self.groups.get(group).listeners
    }

    /// Whether a process of this node is in the group. If none is, the receivers drop this node's messages to the
    /// group.
    pub fn has_local_member(&self, group: GroupIndex) -> bool {
        self.groups.get(group).has_node(self.me)
    }

    /// The other members whose further joins this node ignores.
    pub fn refusals(&self) -> impl Iterator<Item = Refusal> + '_ {
        let full = self.config.members.iter().filter(|node| **node != self.me && !self.groups.has_room(**node));
        full.map(|&node| Refusal::GroupsFull { node, limit: PROCESSES_MAX })
    }

    /// The names of all groups.
    pub fn names(&self) -> impl Iterator<Item = &GroupName> {
        self.groups.names()
    }

    /// The name and the members of each group whose name begins with `prefix`.
    pub fn groups_under<'a>(&'a self, prefix: &'a [u8]) -> impl Iterator<Item = (&'a GroupName, &'a [(NodeId, u32)])> {
        let names = self.groups.names().filter(move |name| name.bytes().starts_with(prefix));
        names.filter_map(|name| Some((name, &self.groups.get(self.groups.find(name.bytes())?).members[..])))
    }

    /// Name of a group.
    pub fn name(&self, group: GroupIndex) -> &GroupName {
        &self.groups.get(group).name
    }

    /// cpg_membership_get. It returns at most `CPG_MEMBERS_MAX` members.
    pub fn membership(&mut self, client: ClientId, group: &GroupName) -> Result<Vec<CpgMember>, Status> {
        self.client(client)?;
        let members = self.groups.find(group.bytes()).map_or(&[][..], |index| &self.groups.get(index).members);
        Ok(members.iter().take(CPG_MEMBERS_MAX).map(|member| listed(*member, REASON_UNDEFINED)).collect())
    }

    /// cpg_local_get.
    pub fn local(&mut self, client: ClientId) -> Result<NodeId, Status> {
        self.client(client)?;
        Ok(self.me)
    }

    /// cpg_iteration_initialize.
    pub fn iteration_start(&mut self, client: ClientId, kind: IterationKind, group: &GroupName) -> Result<u64, Status> {
        if self.client(client)?.iterations.len() >= ITERATIONS_MAX {
            return Err(Status::NoResources);
        }
        let iteration = Iteration::start(&self.groups, kind, group);
        self.last_iteration += 1;
        let number = self.last_iteration;
        self.client(client)?.iterations.insert(number, iteration);
        Ok(number)
    }

    /// cpg_iteration_next.
    pub fn iteration_next(&mut self, client: ClientId, iteration: u64) -> Result<Item, Status> {
        let iteration = self.client(client)?.iterations.get_mut(&iteration).ok_or(Status::Library)?;
        iteration.step().ok_or(Status::NoSections)
    }

    /// cpg_iteration_finalize.
    pub fn iteration_end(&mut self, client: ClientId, iteration: u64) -> Result<(), Status> {
        self.client(client)?.iterations.remove(&iteration).map(|_| ()).ok_or(Status::Library)
    }
}

/// A process as an entry of a member, joined or left list.
fn listed((node, pid): (NodeId, u32), reason: u32) -> CpgMember {
    CpgMember { node, pid, reason }
}

#[cfg(test)]
mod tests;
