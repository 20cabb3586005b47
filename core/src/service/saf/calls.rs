//! The SA Forum calls of local clients that have no result yet, and their timeouts.
//!
//! A timeout is multicast like the lock grant or message that it races with, so all nodes agree on which came first.

use std::collections::{BTreeMap, BTreeSet};

use evensong_proto::ids::{ClientId, NodeId, RingId};
use evensong_proto::saf::{lck, msg, Op, FOREVER};

use super::id::{Call, Id};
use super::wire::Record;
use crate::time::{Instant, Span};

/// How the result of a call reaches the client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Recipient {
    /// As the reply to this client, for a synchronous call.
    Reply(ClientId),
    /// As an event with this tag, for an asynchronous call.
    Event(u64),
    /// For an asynchronous call that the local replica expects to fail: the client waits for the result, and gets it as
    /// the reply. If the call succeeds after all, the client also gets the event with `tag`, if there is a tag.
    Checked {
        client: ClientId,
        tag: Option<u64>,
    },
    /// The call is a status query that stands in for a client's call on a checkpoint without an active replica (see
    /// `collocated`). The client gets `SA_AIS_ERR_NOT_EXIST` if the checkpoint still has none when the query is
    /// delivered, and otherwise `SA_AIS_ERR_TRY_AGAIN`.
    Inactive {
        client: ClientId,
        handle: u64,
    },
    Nobody,
}

#[derive(Debug)]
pub struct Pending {
    pub call: Call,
    pub recipient: Recipient,
    /// For a call that can block: its deadline, and the handle on which it waits (`None` if it waits for a message
    /// reply).
    wait: Option<(Instant, Option<u64>)>,
}

#[derive(Debug, Default)]
pub struct Calls {
    /// The id of the most recent call.
    last: Id,
    pending: BTreeMap<u64, Pending>,
    /// Deadline and call number.
    deadlines: BTreeSet<(u64, u64)>,
}

impl Calls {
    /// On the first ring, chooses the incarnation: the part of each call id that identifies this run of the daemon. It
    /// combines the ring sequence number with the random `seed`, which keeps it unique even if the stored ring sequence
    /// number was lost.
    pub fn on_ring(&mut self, node: NodeId, ring: RingId, seed: u64) {
        if !self.is_started() {
            self.last = Id { node, incarnation: ring.seq << 32 | seed >> 32, number: 1 };
        }
    }

    /// Whether the first ring has formed, so that calls can get ids.
    pub fn is_started(&self) -> bool {
        self.last.number > 0
    }

    pub fn len(&self) -> usize {
        self.pending.len()
    }

    pub fn begin(&mut self, session: u64, op: &Op, recipient: Recipient, now: Instant) -> Call {
        self.last.number += 1;
        let call = Call { id: self.last, session };
        let wait = match *op {
            Op::Lck { op: lck::Op::Lock { handle, timeout, .. } }
            | Op::Msg { op: msg::Op::Get { handle, timeout, .. } } => Some((timeout, Some(handle))),
            Op::Msg { op: msg::Op::SendReceive { timeout, .. } } => Some((timeout, None)),
            _ => None,
        };
        if let Some((timeout @ ..FOREVER, _)) = wait {
            self.deadlines.insert((now.after(Span(timeout)).0, call.id.number));
        }
        let wait = wait.map(|(timeout, handle)| (now.after(Span(timeout)), handle));
        self.pending.insert(call.id.number, Pending { call, recipient, wait });
        call
    }

    pub fn end(&mut self, number: u64) -> Option<Pending> {
        let pending = self.pending.remove(&number)?;
        if let Some((until, _)) = pending.wait {
            self.deadlines.remove(&(until.0, number));
        }
        Some(pending)
    }

    /// Moves the timeout of a blocked call to `now`.
    pub fn expire(&mut self, number: u64, now: Instant) {
        if let Some((until, _)) = self.pending.get_mut(&number).and_then(|pending| pending.wait.as_mut()) {
            self.deadlines.remove(&(std::mem::replace(until, now).0, number));
            self.deadlines.insert((now.0, number));
        }
    }

    /// The record that times out a call; `None` if the call has ended or is of a kind that cannot block.
    pub fn timeout(&self, number: u64) -> Option<Record> {
        let pending = self.pending.get(&number)?;
        pending.wait.map(|(_, handle)| Record::Timeout { call: pending.call, handle })
    }

    pub fn deadline(&self) -> Option<Instant> {
        self.deadlines.first().map(|(at, _)| Instant(*at))
    }

    pub fn poll_timeout(&mut self, now: Instant) -> Option<Record> {
        self.deadline().filter(|at| *at <= now)?;
        let (_, number) = self.deadlines.pop_first()?;
        self.timeout(number)
    }
}
