//! The protocol state of one openais client: translates between its IPC messages ("frames") and the node's requests,
//! replies and events.
//!
//! The node drops an invalid multicast without a reply, because native libraries never send one. The old libraries
//! leave those checks to the daemon, so the session tracks what the client has joined.

use std::net::IpAddr;
use std::rc::Rc;
use std::time::{Duration, Instant};

use evensong_proto::ids::{GroupName, NodeId};
use evensong_proto::request::evs_fits;
use evensong_proto::{Reply, ReplyBody, Request, Service, Status};

use super::codec::cpg::Cpg;
use super::codec::evs::Evs;
use super::codec::{Call, Headers, Library, Malformed, Overflow};
use crate::ipc::connection::{Event, Incoming, QueueLevel};
use crate::ipc::reassembly::Fragment;

/// How long a blocked call may keep a client from its queued events.
const BLOCKED_MAX: Duration = Duration::from_millis(50);

/// The call that is being served.
#[derive(Debug)]
pub struct Current {
    pub call: Call,
    /// Length of its frame.
    pub size: usize,
    pub since: Instant,
}

impl Current {
    /// Returns the request for the node, or the status with which the call ends at once. `buffer` starts with the
    /// call's frame.
    ///
    /// `events` is `Some` if flow control has already blocked this call, and then holds the state of the event queue.
    /// A blocked call normally keeps waiting, but its client cannot dispatch meanwhile. The client's own unread events
    /// could then keep the call blocked, or make the client count as a slow reader. So the call fails with
    /// `CS_ERR_TRY_AGAIN` once unread events fill more than half the quota, or once it has waited for `BLOCKED_MAX` and
    /// any event is unread.
    pub fn incoming(&self, buffer: &Rc<Vec<u8>>, events: Option<QueueLevel>) -> Result<Incoming, Status> {
        let overdue = || self.since.elapsed() >= BLOCKED_MAX;
        if events.is_some_and(|events| events.unread > events.quota / 2 || (events.unread > 0 && overdue())) {
            return Err(Status::TryAgain);
        }
        let (at, size) = ((self.size - self.call.message) as u32, self.size as u32);
        Ok(Incoming { request: self.call.request.clone()?, buffer: buffer.clone(), at, size })
    }
}

#[derive(Debug)]
enum Format {
    Evs(Evs),
    Cpg(Cpg),
}

/// One client's format and group membership.
#[derive(Debug)]
pub struct Session {
    headers: Headers,
    format: Format,
    /// The number of joined groups. It can be too high after an evs leave that failed halfway.
    joined: usize,
    /// The cpg group of the last successful join.
    last_joined: GroupName,
    /// The cpg group of new events.
    group: GroupName,
    /// The cpg group of the events that are entering the event queue. It differs from `group` while the backlog holds
    /// events from before the client changed its group.
    queued_group: GroupName,
}

impl Session {
    pub fn new(headers: Headers, service: Service, cpg_flow_control: bool) -> Session {
        let format = match service {
            Service::Cpg => Format::Cpg(Cpg::new(headers, cpg_flow_control)),
            _ => Format::Evs(Evs::new(headers)),
        };
        Session::with_format(headers, format)
    }

    pub fn shared_memory(library: Library, service: Service) -> Session {
        let format = match service {
            Service::Cpg => Format::Cpg(Cpg::shared_memory(library)),
            _ => Format::Evs(Evs::shared_memory(library)),
        };
        Session::with_format(Headers::Wide, format)
    }

    fn with_format(headers: Headers, format: Format) -> Session {
        let group = GroupName::new(&[]).expect("the empty name fits");
        Session { headers, format, joined: 0, last_joined: group, group, queued_group: group }
    }

    pub fn headers(&self) -> Headers {
        self.headers
    }

    pub fn set_addresses(&mut self, addresses: &[(NodeId, IpAddr)]) {
        if let Format::Evs(evs) = &mut self.format {
            evs.set_addresses(addresses);
        }
    }

    /// Records whether the client reads the short form of the evs membership reply, whose node list is smaller. The
    /// connection finds that out with a probe.
    pub fn set_short_form(&mut self, short: bool) {
        if let Format::Evs(evs) = &mut self.format {
            evs.set_short_form(short);
        }
    }

    pub fn decode(&mut self, frame: &[u8]) -> Result<Call, Malformed> {
        let mut call = match &mut self.format {
            Format::Evs(evs) => evs.decode(frame)?,
            Format::Cpg(cpg) => cpg.decode(frame)?,
        };
        call.request = call.request.and_then(|request| match &request {
            Request::CpgMcast { .. } if self.joined == 0 => Err(match &self.format {
                Format::Cpg(cpg) if cpg.uses_shared_memory() => Status::NotExist,
                _ => Status::Access,
            }),
            Request::CpgMembership { .. } => Ok(Request::CpgMembership { group: Box::new(self.last_joined) }),
            Request::EvsMcastJoined { .. } if !evs_fits(self.joined, call.message) => Err(Status::InvalidParam),
            Request::EvsMcastGroups { groups, .. } if !evs_fits(groups.len(), call.message) => {
                Err(Status::InvalidParam)
            }
            _ => Ok(request),
        });
        Ok(call)
    }

    /// Encodes the reply to `call`. If the reply has a short and a long form, and it is not yet known which of them the
    /// client reads, returns the size of the short form.
    pub fn reply(&mut self, out: &mut Vec<u8>, call: &Call, reply: &Reply) -> Result<Option<usize>, Overflow> {
        self.joined = match &call.request {
            _ if reply.error != Status::Ok.code() => self.joined,
            Ok(Request::CpgJoin { group, .. }) => {
                self.last_joined = **group;
                1
            }
            Ok(Request::CpgLeave { .. } | Request::CpgFinalize) => 0,
            Ok(Request::EvsJoin { groups }) => self.joined + groups.len(),
            Ok(Request::EvsLeave { groups }) => self.joined.saturating_sub(groups.len()),
            _ => self.joined,
        };
        match (&self.format, &reply.body) {
            (Format::Evs(evs), ReplyBody::EvsMembership { local, members }) => evs.membership(out, *local, members)?,
            (Format::Cpg(cpg), _) => cpg.reply(out, call.reply, reply)?,
            _ => self.headers.status(out, call.reply, reply.error),
        }
        Ok(match &self.format {
            Format::Evs(evs) => evs.short_form(call.reply),
            Format::Cpg(_) => None,
        })
    }

    /// Encodes an event without the message that follows it, or nothing if the protocol has no such event.
    pub fn event(&mut self, out: &mut Vec<u8>, event: &Event<'_>) -> Result<(), Overflow> {
        match (&self.format, *event) {
            (Format::Evs(evs), Event::EvsDeliver { node, data }) => evs.deliver(out, node, data.len() as usize),
            (Format::Evs(evs), Event::EvsConfchg(change)) => evs.confchg(out, change),
            (Format::Cpg(cpg), Event::CpgDeliver { node, pid, payload, .. }) => {
                cpg.deliver(out, &self.group, (node, pid), payload.len() as usize)
            }
            (Format::Cpg(cpg), Event::CpgConfchg(change)) => {
                self.group = change.group;
                cpg.confchg(out, change)
            }
            (Format::Cpg(cpg), Event::CpgTotemConfchg(change)) => cpg.totem_confchg(out, change),
            _ => Ok(()),
        }
    }

    /// Called when an encoded event enters the event queue. Updates `queued_group`.
    pub fn on_queued(&mut self, event: &[u8]) {
        if let Format::Cpg(cpg) = &self.format {
            if let Some(group) = cpg.confchg_group(event) {
                self.queued_group = group;
            }
        }
    }

    /// Encodes the header of a delivery that carries a whole reassembled message, because the openais protocol has no
    /// fragments.
    pub fn reassembled(&self, out: &mut Vec<u8>, first: Fragment) -> Result<(), Overflow> {
        match &self.format {
            Format::Cpg(cpg) => cpg.deliver(out, &self.queued_group, first.from, first.total as usize),
            Format::Evs(_) => Ok(()),
        }
    }
}
