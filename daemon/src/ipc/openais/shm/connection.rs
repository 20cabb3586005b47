//! The [`Connection`] of an openais 0.80.6 or corosync 1 client, which consists of shared buffers and semaphores. The
//! client makes one call at a time.

use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::rc::Rc;
use std::time::Instant;

use evensong_proto::{Part, Reply, Service, Status};
use evensong_shm::Body;

use super::notifier::Notifier;
use super::objects::ClaimedSet;
use super::ring::{Region, RingBuffer};
use super::semaphores::{Role, Semaphores};
use super::waiter::Waiter;
use crate::ipc::backlog::{Backlog, Queued, SharedBody};
use crate::ipc::connection::{BacklogState, Connection, Event, Incoming, Liveness, Load, QueueLevel};
use crate::ipc::fault::Fault;
use crate::ipc::listener::Peer;
use crate::ipc::openais::codec::shm::{ZeroCopy, STATUS};
use crate::ipc::openais::codec::{Call, Headers, Library, REQUEST_MAX};
use crate::ipc::openais::session::{Current, Session};
use crate::ipc::shared::{intact, ZeroCopyBuffers};
use crate::sys::mapping::Mapping;

/// The bytes of the headers at the start of a zero-copy buffer: 16 for the buffer and 40 for the cpg request. Early
/// libraries include them in the size that they announce, but not in the size of the file.
const ZERO_COPY_HEADERS: u64 = 16 + 40;

/// The shared memory and semaphores that the client has created.
#[derive(Debug)]
pub struct Resources {
    pub request: Region,
    pub response: Region,
    pub ring: RingBuffer,
    pub semaphores: Semaphores,
    /// Removes System V semaphores on drop.
    pub _set: Option<ClaimedSet>,
}

impl Resources {
    /// The total size in bytes of the shared buffers and of the daemon's private copy of a request.
    pub fn memory(&self) -> u64 {
        u64::from(self.request.len + self.response.len + self.ring.capacity()) + REQUEST_MAX as u64
    }
}

/// The connection of one client.
#[derive(Debug)]
pub struct SharedMemory {
    shared: Resources,
    waiter: Waiter,
    notifier: Notifier,
    session: Session,
    library: Library,
    uid: u32,
    buffers: ZeroCopyBuffers,
    /// Whether the request semaphore has been decremented for a request that is not read yet.
    posted: bool,
    /// The call that is being served. `frame` holds its bytes.
    current: Option<Current>,
    frame: Rc<Vec<u8>>,
    /// A fault found by a method that cannot return one. The next `peek` returns it.
    fault: Option<Fault>,
    multi_node: bool,
    blocked: bool,
    liveness: Liveness,
    scratch: Vec<u8>,
}

impl SharedMemory {
    pub fn new(peer: &Peer, service: Service, library: Library, shared: Resources) -> io::Result<SharedMemory> {
        let waiter = Waiter::start(shared.semaphores.clone())?;
        Ok(SharedMemory {
            notifier: Notifier::new(peer.stream.try_clone()?, &waiter)?,
            shared,
            waiter,
            session: Session::shared_memory(library, service),
            library,
            uid: peer.credentials.uid(),
            buffers: ZeroCopyBuffers::with_shortfall(ZERO_COPY_HEADERS),
            posted: false,
            current: None,
            frame: Rc::default(),
            fault: None,
            multi_node: false,
            blocked: false,
            liveness: Liveness::Open,
            scratch: Vec::new(),
        })
    }

    fn read_request(&mut self) -> Result<Call, Fault> {
        let (Region { memory, at, len }, frame) = (&self.shared.request, Rc::make_mut(&mut self.frame));
        copy_request(memory, *at, *len, frame)?;
        let answer = |status| Ok(Call { request: Err(status), message: 0, reply: STATUS });
        if let Library::Corosync { wide, .. } = self.library {
            // A zero-copy buffer starts with a C `int` and the buffer's 8-byte key, which a 64-bit client aligns to 8
            // bytes. The request follows.
            let key_at = if wide { 8 } else { 4 };
            match ZeroCopy::decode(frame)? {
                Some(ZeroCopy::Map { path, size }) => {
                    return answer(self.buffers.add(path, self.uid, size.into(), key_at)?);
                }
                Some(ZeroCopy::Unmap { key }) => return answer(self.buffers.remove(key)),
                Some(ZeroCopy::Execute { key }) => match self.buffers.get(key) {
                    Ok(buffer) => copy_request(buffer, key_at + 8, buffer.size() - key_at - 8, frame)?,
                    Err(status) => return answer(status),
                },
                None => {}
            }
        }
        Ok(self.session.decode(frame)?)
    }

    fn publish(&mut self) -> Result<(), Fault> {
        // The empty append only checks that the client has not truncated the mapped file, which would leave an event
        // incomplete.
        self.shared.ring.append(&[])?;
        if let count @ 1.. = self.shared.ring.publish() {
            self.shared.semaphores.post(Role::Event, count)?;
            self.notifier.signal(count);
        }
        Ok(())
    }

    /// Arms the waiter thread if there are several nodes or the client is blocked. In those cases the event loop may
    /// sleep without calling [`Connection::prepare_to_sleep`], for example while it awaits the token. Only an armed
    /// waiter ends that sleep when a request arrives, so each call would otherwise wait for the sleep to time out.
    fn arm_if_unpolled(&self) {
        if self.current.is_none() && (self.multi_node || self.blocked) {
            self.waiter.arm();
        }
    }
}

/// Copies the request at the start of a buffer of `len` bytes.
fn copy_request(memory: &Mapping, at: u32, len: u32, frame: &mut Vec<u8>) -> Result<(), Fault> {
    frame.clear();
    memory.body(at, len.min(4)).append_to(frame);
    intact(memory)?;
    let size = Headers::Wide.request_size(frame)?.filter(|size| *size <= len as usize);
    let size = size.ok_or_else(|| Fault::invalid(format!("its request exceeds its buffer of {len} bytes")))?;
    frame.reserve_exact(size - 4);
    memory.body(at + 4, size as u32 - 4).append_to(frame);
    intact(memory)
}

impl Connection for SharedMemory {
    fn fd(&self) -> BorrowedFd<'_> {
        self.notifier.socket.epoll.0.as_fd()
    }

    fn on_ready(&mut self) -> Result<Liveness, Fault> {
        self.liveness = self.notifier.on_ready(&self.shared.semaphores)?;
        Ok(self.liveness)
    }

    fn owes_wakeup(&self) -> bool {
        self.notifier.socket.has_failed()
    }

    fn send_owed_wakeup(&mut self) {
        self.notifier.socket.send_owed();
    }

    fn memory_size(&self) -> u64 {
        self.shared.memory()
    }

    fn has_request(&mut self) -> bool {
        if !self.posted && self.current.is_none() {
            match self.shared.semaphores.take_request() {
                Ok(posted) => self.posted = posted,
                Err(fault) => self.fault = Some(fault),
            }
        }
        self.posted || self.current.is_some() || self.fault.is_some()
    }

    fn peek(&mut self) -> Result<Option<Incoming>, Fault> {
        if !self.has_request() {
            self.arm_if_unpolled();
            return Ok(None);
        }
        self.fault.take().map_or(Ok(()), Err)?;
        let events = self.current.is_some().then(|| self.level()).transpose()?;
        if self.current.is_none() {
            let call = self.read_request()?;
            (self.current, self.posted) =
                (Some(Current { call, size: self.frame.len(), since: Instant::now() }), false);
        }
        let incoming = self.current.as_ref().map(|current| current.incoming(&self.frame, events));
        incoming.transpose().or_else(|status| self.reply(&Reply::from(Err(status))).map(|()| None))
    }

    /// Acknowledges a multicast. For any other request of evs and cpg this does nothing, because the node's reply has
    /// already ended the call.
    fn consume(&mut self, _backlog: &mut Backlog) -> Result<(), Fault> {
        self.reply(&Reply::from(Err(Status::Ok)))
    }

    fn reply(&mut self, reply: &Reply) -> Result<(), Fault> {
        let Some(Current { call, .. }) = self.current.take() else { return Ok(()) };
        // Events go first, so that a client can dispatch them when its call returns.
        self.publish()?;
        self.scratch.clear();
        self.session.reply(&mut self.scratch, &call, reply)?;
        let Region { memory, at, .. } = &self.shared.response;
        memory.write(*at, Body::of_slice(&self.scratch));
        intact(memory)?;
        self.shared.semaphores.post(Role::Response, 1)
    }

    fn push(&mut self, event: &Event<'_>, shared: SharedBody<'_>, backlog: &mut Backlog) -> Result<(), Fault> {
        self.scratch.clear();
        self.session.event(&mut self.scratch, event)?;
        if self.scratch.is_empty() {
            return Ok(());
        }
        if !backlog.may_bypass(shared) || !self.shared.ring.start(&self.scratch)? {
            return backlog.push(&self.scratch, event.message(), shared);
        }
        self.session.on_queued(&self.scratch);
        self.shared.ring.append(event.message())
    }

    fn push_queued(&mut self, entry: Queued<'_>) -> Result<bool, Fault> {
        match entry {
            Queued::Record(record, rest) if self.shared.ring.start(record)? => {
                self.session.on_queued(record);
                self.shared.ring.append(&[Body::of_slice(rest)])?;
            }
            Queued::Record(..) => return Ok(false),
            Queued::Fragment(fragment, bytes) => {
                // The fragments of a message form one event, and the first reserves the space for all.
                if fragment.part == Part::First {
                    self.scratch.clear();
                    self.session.reassembled(&mut self.scratch, fragment)?;
                    if !self.shared.ring.start(&self.scratch)? {
                        return Ok(false);
                    }
                }
                self.shared.ring.append(&[Body::of_slice(bytes)])?;
            }
        }
        Ok(true)
    }

    fn fits(&mut self, len: u32) -> Result<bool, Fault> {
        Ok(self.shared.ring.unread()? + len <= self.shared.ring.capacity())
    }

    fn level(&mut self) -> Result<QueueLevel, Fault> {
        let ring = &mut self.shared.ring;
        let unread = ring.unread()?;
        // `in_call` is always false, because no call keeps the client from reading events for long: a blocked call
        // fails once events pile up (see `Current::incoming`).
        Ok(QueueLevel { unread, occupied: unread, quota: ring.capacity(), read: ring.read(), in_call: false })
    }

    fn notify_on_space(&mut self) {
        self.notifier.notify_on_space();
    }

    fn flush(&mut self, _backlog: BacklogState) -> bool {
        if let Err(fault) = self.publish() {
            self.fault = Some(fault);
            self.waiter.report();
        }
        false
    }

    fn set_flow_control(&mut self, blocked: bool) {
        self.blocked = blocked;
        self.shared.semaphores.set_flow_control(blocked);
        self.arm_if_unpolled();
    }

    fn set_load(&mut self, load: Load) {
        self.multi_node = load.multi_node;
    }

    fn is_call_and_reply(&self) -> bool {
        true
    }

    fn prepare_to_sleep(&mut self) -> bool {
        let idle = !self.has_request();
        if idle {
            self.waiter.arm();
        }
        idle
    }
}

impl Drop for SharedMemory {
    /// Fails the client's current or next call. A library before corosync 1.3.0 would otherwise read the previous reply
    /// again.
    fn drop(&mut self) {
        if self.liveness == Liveness::Open {
            self.scratch.clear();
            Headers::Wide.status(&mut self.scratch, STATUS, Status::Library.code());
            self.shared.response.memory.write(self.shared.response.at, Body::of_slice(&self.scratch));
            self.shared.semaphores.close();
        }
    }
}
