//! The [`Connection`] of a socket-based openais client, which has two sockets.
//!
//! A reply goes to the socket of its request. Events normally go to the second socket, but cpg libraries up to 0.80.3
//! swap the two sockets. Every cpg client therefore gets its events on the socket that did not carry its first join.

use std::io;
use std::net::IpAddr;
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::net::UnixStream;
use std::time::Instant;

use evensong_proto::ids::NodeId;
use evensong_proto::{Part, Reply, Request, Status};
use evensong_shm::Body;
use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollFlags};

use super::channel::Channel;
use super::codec::{EVENT_MAX, REQUEST_MAX};
use super::outbox::Outbox;
use super::session::{Current, Session};
use crate::ipc::backlog::{Backlog, Queued, SharedBody};
use crate::ipc::connection::{BacklogState, Connection, Event, Incoming, Liveness, QueueLevel};
use crate::ipc::fault::Fault;
use crate::ipc::shared::{ready_events, HANG_UP};

/// The connection of one openais client.
#[derive(Debug)]
pub struct Pair {
    epoll: Epoll,
    channels: [Channel; 2],
    /// The channel of the first cpg join.
    joined_on: Option<usize>,
    session: Session,
    /// The call that is being served, and the channel that carried it.
    current: Option<(Current, usize)>,
    /// The event queue counts as full once it holds this many bytes. The last event may exceed that limit.
    capacity: u32,
    backlogged: bool,
    liveness: Liveness,
    scratch: Vec<u8>,
}

impl Pair {
    /// `surplus` is the number of bytes of the handshake reply that the client left unread in the first socket.
    pub fn new([first, second]: [UnixStream; 2], surplus: usize, session: Session, capacity: u32) -> io::Result<Pair> {
        let (epoll, headers) = (Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC)?, session.headers());
        Ok(Pair {
            channels: [Channel::new(first, headers, surplus, &epoll, 0)?, Channel::new(second, headers, 0, &epoll, 1)?],
            epoll,
            joined_on: None,
            session,
            current: None,
            capacity,
            backlogged: false,
            liveness: Liveness::Open,
            scratch: Vec::new(),
        })
    }

    /// Bytes that a connection with an event queue of `capacity` may occupy.
    pub fn memory(capacity: u32) -> u64 {
        u64::from(capacity) + (EVENT_MAX + 2 * REQUEST_MAX) as u64
    }

    fn call_channel(&self) -> usize {
        self.joined_on.unwrap_or(0)
    }

    fn event_channel(&self) -> usize {
        1 - self.call_channel()
    }

    fn events(&self) -> &Outbox {
        &self.channels[self.event_channel()].outbox
    }

    fn has_space(&self) -> bool {
        self.events().len() < self.capacity as usize
    }

    /// Flushes both sockets. Events go first, so that a client can dispatch them when its call returns.
    fn write(&mut self) {
        self.channels[self.event_channel()].flush(&self.epoll, self.backlogged);
        self.channels[self.call_channel()].flush(&self.epoll, false);
    }

    fn resolve_probes(&mut self) -> Result<(), Fault> {
        for channel in &mut self.channels {
            if let Some(short) = channel.resolve_probe()? {
                self.session.set_short_form(short);
            }
        }
        Ok(())
    }

    fn next_request(&mut self) -> Result<Option<(Current, usize)>, Fault> {
        for channel in 0..2 {
            let Some(size) = self.channels[channel].receive()? else { continue };
            self.resolve_probes()?;
            let call = self.session.decode(&self.channels[channel].input()[..size])?;
            if matches!(call.request, Ok(Request::CpgJoin { .. })) {
                self.joined_on.get_or_insert(channel);
            }
            return Ok(Some((Current { call, size, since: Instant::now() }, channel)));
        }
        Ok(None)
    }
}

impl Connection for Pair {
    fn fd(&self) -> BorrowedFd<'_> {
        self.epoll.0.as_fd()
    }

    fn on_ready(&mut self) -> Result<Liveness, Fault> {
        for event in ready_events(&self.epoll) {
            self.channels[event.data() as usize].readable |= event.events().contains(EpollFlags::EPOLLIN);
            if event.events().intersects(HANG_UP) {
                self.liveness = Liveness::HungUp;
            }
        }
        if self.liveness == Liveness::HungUp {
            // A hang-up on one socket shuts down both, so that the other carries no new requests.
            self.channels.iter_mut().for_each(Channel::hang_up);
        }
        self.resolve_probes()?;
        self.write();
        Ok(self.liveness)
    }

    fn owes_wakeup(&self) -> bool {
        self.channels.iter().any(Channel::has_failed)
    }

    fn send_owed_wakeup(&mut self) {
        self.write();
    }

    fn memory_size(&self) -> u64 {
        Pair::memory(self.capacity)
    }

    fn has_request(&mut self) -> bool {
        // The event loop also calls this while it spins between two polls of its descriptors, so the socket is read
        // without a report from epoll.
        self.channels[self.call_channel()].readable = true;
        !self.prepare_to_sleep()
    }

    fn peek(&mut self) -> Result<Option<Incoming>, Fault> {
        let events = self.current.is_some().then(|| self.level()).transpose()?;
        if self.current.is_none() {
            self.current = self.next_request()?;
        }
        let incoming = self.current.as_ref().map(|(current, at)| current.incoming(self.channels[*at].input(), events));
        incoming.transpose().or_else(|status| self.reply(&Reply::from(Err(status))).map(|()| None))
    }

    /// Acknowledges a multicast. The node has already answered any other request of evs and cpg.
    fn consume(&mut self, _backlog: &mut Backlog) -> Result<(), Fault> {
        self.reply(&Reply::from(Err(Status::Ok)))
    }

    fn reply(&mut self, reply: &Reply) -> Result<(), Fault> {
        let Some((Current { call, size, .. }, channel)) = self.current.take() else { return Ok(()) };
        self.channels[channel].consume(size);
        self.scratch.clear();
        let short = self.session.reply(&mut self.scratch, &call, reply)?;
        self.channels[channel].reply(&self.scratch, short)?;
        self.write();
        Ok(())
    }

    fn set_addresses(&mut self, addresses: &[(NodeId, IpAddr)]) {
        self.session.set_addresses(addresses);
    }

    fn push(&mut self, event: &Event<'_>, shared: SharedBody<'_>, backlog: &mut Backlog) -> Result<(), Fault> {
        self.scratch.clear();
        self.session.event(&mut self.scratch, event)?;
        if self.scratch.is_empty() {
            return Ok(());
        }
        if !backlog.may_bypass(shared) || !self.has_space() {
            return backlog.push(&self.scratch, event.message(), shared);
        }
        self.session.on_queued(&self.scratch);
        self.channels[self.event_channel()].outbox.push(&self.scratch, event.message());
        Ok(())
    }

    fn push_queued(&mut self, entry: Queued<'_>) -> Result<bool, Fault> {
        self.scratch.clear();
        match entry {
            // The fragments of a message form one event, which nothing may interrupt.
            Queued::Fragment(fragment, _) if fragment.part != Part::First => {}
            _ if !self.has_space() => return Ok(false),
            Queued::Fragment(first, _) => self.session.reassembled(&mut self.scratch, first)?,
            Queued::Record(record, _) => self.session.on_queued(record),
        }
        let (head, body) = match entry {
            Queued::Record(head, body) => (head, body),
            Queued::Fragment(_, bytes) => (&self.scratch[..], bytes),
        };
        self.channels[self.event_channel()].outbox.push(head, &[Body::of_slice(body)]);
        Ok(true)
    }

    fn fits(&mut self, _len: u32) -> Result<bool, Fault> {
        Ok(self.has_space())
    }

    fn level(&mut self) -> Result<QueueLevel, Fault> {
        let (unread, read) = (self.events().len() as u32, self.events().written());
        // `in_call` is always false. A blocked call fails once events pile up (see `Current::incoming`), so it never
        // keeps the client from reading them for long.
        Ok(QueueLevel { unread, occupied: unread, quota: self.capacity, read, in_call: false })
    }

    /// Tries to write at once. epoll reports a socket as writable only when most of its buffer is free, so an attempt
    /// to write detects a slow reader's progress sooner.
    fn notify_on_space(&mut self) {
        self.write();
    }

    fn flush(&mut self, backlog: BacklogState) -> bool {
        self.backlogged = backlog != BacklogState::Empty;
        self.write();
        false
    }

    /// Does nothing: the client notices backpressure when its calls block or fail.
    fn set_flow_control(&mut self, _blocked: bool) {}

    fn prepare_to_sleep(&mut self) -> bool {
        self.channels.iter_mut().all(|channel| channel.receive() == Ok(None))
    }

    fn is_call_and_reply(&self) -> bool {
        true
    }

    fn mark_closed(&mut self) {
        self.write();
    }
}

#[cfg(test)]
mod tests {
    use std::io::Read;

    use evensong_proto::ids::GroupName;
    use evensong_proto::{CpgConfchg, Payload, Service};

    use super::*;
    use crate::ipc::chunk::Pool;
    use crate::ipc::openais::codec::Headers;
    use crate::ipc::reassembly::Fragment;

    #[test]
    fn fragments_become_one_delivery_for_the_last_group_in_the_event_queue() -> Result<(), Box<dyn std::error::Error>> {
        let ((first, _calls), (second, mut events)) = (UnixStream::pair()?, UnixStream::pair()?);
        let mut pair = Pair::new([first, second], 0, Session::new(Headers::Wide, Service::Cpg, true), 1)?;
        let mut backlog = Backlog::new(Pool::default());
        // With a capacity of 1 byte, the first configuration change fills the event queue. The second one stays in the
        // backlog. A reassembled message takes the group of the last change that entered the event queue, here "old".
        for name in [b"old", b"new"] {
            let group = GroupName::new(name).expect("a valid name");
            let change = CpgConfchg { group, members: Vec::new(), left: Vec::new(), joined: Vec::new() };
            pair.push(&Event::CpgConfchg(&change), None, &mut backlog)?;
        }
        let payload = Payload::Caller { key: 0, len: 2 };
        let fragment = |part, data| Queued::Fragment(Fragment { from: (NodeId(1), 7), part, total: 4, payload }, data);
        assert!(!pair.push_queued(fragment(Part::First, b"ab"))?);
        pair.flush(BacklogState::Pending);
        assert!(pair.push_queued(fragment(Part::First, b"ab"))? && pair.push_queued(fragment(Part::Last, b"cd"))?);
        pair.flush(BacklogState::Pending);
        drop(pair);
        let mut bytes = Vec::new();
        events.read_to_end(&mut bytes)?;
        // The first configuration change takes 184 bytes. The delivery has its size at offset 0, the group name at 32,
        // and the message at 192.
        let delivery = &bytes[184..];
        assert_eq!(
            [&delivery[..4], &delivery[32..35], &delivery[192..]],
            [&196_u32.to_ne_bytes()[..], b"old", b"abcd"]
        );
        Ok(())
    }
}
