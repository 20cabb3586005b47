//! Tests of the IPC server and flow control, with a real node and in-memory connections.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::os::fd::BorrowedFd;
use std::rc::Rc;
use std::time::{Duration, Instant};

use evensong_core::config::{NodeConfig, ReaderLimits};
use evensong_core::input::Input;
use evensong_core::node::Node;
use evensong_core::output::Output;
use evensong_core::time::Instant as CoreInstant;
use evensong_proto::ids::{ClientId, GroupName, NodeId};
use evensong_proto::{Guarantee, Part, Payload, Reply, Request, Service, Status};
use evensong_shm::Body;

use super::backlog::{Backlog, Queued, SharedBody};
use super::connection::{BacklogState, Connection, Incoming, QueueLevel};
use super::fault::{Fault, FaultKind};
use super::reassembly::RESERVED;
use super::*;

/// Capacity of an event queue.
const QUEUE: u32 = 1 << 20;

/// The client's side of a connection.
#[derive(Debug, Default)]
struct ClientSide {
    requests: VecDeque<(Request, Rc<Vec<u8>>)>,
    /// The status code of each reply.
    replies: Vec<u32>,
    /// The first byte of each message or fragment that has entered the event queue, whether it was read or not.
    events: Vec<u8>,
    level: QueueLevel,
    blocked: bool,
    corrupt: bool,
    /// When its events were last published.
    flushed: Option<Instant>,
}

#[derive(Debug)]
struct InMemory(Rc<RefCell<ClientSide>>);

impl Connection for InMemory {
    fn fd(&self) -> BorrowedFd<'_> {
        unreachable!("only the event loop polls")
    }

    fn on_ready(&mut self) -> Result<Liveness, Fault> {
        Ok(Liveness::Open)
    }

    fn memory_size(&self) -> u64 {
        QUEUE.into()
    }

    fn has_request(&mut self) -> bool {
        !self.0.borrow().requests.is_empty()
    }

    fn peek(&mut self) -> Result<Option<Incoming>, Fault> {
        let side = self.0.borrow();
        if side.corrupt {
            return Err(Fault::invalid("corrupt"));
        }
        let Some((request, buffer)) = side.requests.front().cloned() else { return Ok(None) };
        Ok(Some(Incoming { request, size: buffer.len() as u32, buffer, at: 0 }))
    }

    fn consume(&mut self, _: &mut Backlog) -> Result<(), Fault> {
        self.0.borrow_mut().requests.pop_front();
        Ok(())
    }

    fn reply(&mut self, reply: &Reply) -> Result<(), Fault> {
        self.0.borrow_mut().replies.push(reply.error);
        Ok(())
    }

    fn push(&mut self, event: &Event<'_>, shared: SharedBody<'_>, backlog: &mut Backlog) -> Result<(), Fault> {
        let Event::CpgDeliver { data, .. } = event else { return Ok(()) };
        let mut record = Vec::new();
        data.iter().for_each(|part| part.append_to(&mut record));
        if backlog.may_bypass(shared) && self.push_queued(Queued::Record(&record, &[]))? {
            return Ok(());
        }
        backlog.push(&[], data, shared)
    }

    fn push_queued(&mut self, entry: Queued<'_>) -> Result<bool, Fault> {
        let (Queued::Record([], bytes) | Queued::Record(bytes, _) | Queued::Fragment(_, bytes)) = entry;
        let fits = self.fits(bytes.len() as u32)?;
        if fits {
            let mut side = self.0.borrow_mut();
            side.events.push(bytes[0]);
            side.level.unread += bytes.len() as u32;
        }
        Ok(fits)
    }

    fn fits(&mut self, len: u32) -> Result<bool, Fault> {
        Ok(self.0.borrow().level.unread + len <= QUEUE)
    }

    fn level(&mut self) -> Result<QueueLevel, Fault> {
        let level = self.0.borrow().level;
        Ok(QueueLevel { occupied: level.unread, quota: QUEUE, ..level })
    }

    fn notify_on_space(&mut self) {}

    fn flush(&mut self, _: BacklogState) -> bool {
        self.0.borrow_mut().flushed = Some(Instant::now());
        false
    }

    fn set_flow_control(&mut self, blocked: bool) {
        self.0.borrow_mut().blocked = blocked;
    }

    fn prepare_to_sleep(&mut self) -> bool {
        !self.has_request()
    }
}

struct CpgOnly;

impl Router for CpgOnly {
    fn route(&mut self, node: &mut Node, server: &mut Server, submitted: Submitted<'_>) {
        while let Some(output) = node.poll_output().or_else(|| server.end_outputs(node).then(|| node.poll_output())?) {
            match output {
                Output::Reply { client, reply } => server.reply(client, &reply),
                Output::CpgDeliver { to, node, pid, payload } => {
                    server.deliver_message(
                        to,
                        payload,
                        &Event::CpgDeliver { node, pid, payload, data: &[submitted.body] },
                    );
                }
                Output::Disconnect { client, reason } => server.clients.close(client, Fault::slow(reason)),
                _ => {}
            }
        }
    }

    fn refresh_stats(&mut self, _: &str, _: &mut Node, _: &mut Server, _: evensong_core::time::Instant) -> Input {
        unreachable!("cpg clients read no statistics")
    }
}

struct Rig {
    node: Node,
    server: Server,
    sides: Vec<Rc<RefCell<ClientSide>>>,
    now: Now,
}

impl Rig {
    /// Connects one client for each entry of `groups`, and lets the client join that group.
    fn new(limits: Limits, groups: &[&str]) -> Rig {
        let timeout = evensong_core::time::Span::from_millis(4000);
        let readers = ReaderLimits { soft: 4 << 20, hard: 32 << 20, timeout, ..ReaderLimits::default() };
        let (node, server) = (Node::new(NodeConfig { readers, ..NodeConfig::default() }), Server::new(limits));
        let mut rig =
            Rig { node, server, sides: Vec::new(), now: Now { system: Instant::now(), core: CoreInstant(1) } };
        rig.node.handle(Input::Start, rig.now.core);
        for (pid, group) in (1..).zip(groups) {
            let (side, service) = (Rc::new(RefCell::new(ClientSide::default())), Service::Cpg);
            let connection = Box::new(InMemory(Rc::clone(&side)));
            let client = rig.server.add(Accepted {
                connection,
                service,
                pid,
                peer_pid: pid as i32,
                uid: 0,
                library: "evensong",
            });
            rig.node.handle(Input::Connect { client, service, pid }, rig.now.core);
            let group = Box::new(GroupName::new(group.as_bytes()).expect("short"));
            side.borrow_mut().requests.push_back((Request::CpgJoin { pid, group, flags: 0 }, Rc::default()));
            rig.run(Duration::from_millis(1), &[]);
            assert_eq!(side.borrow().replies, [Status::Ok.code()]);
            rig.sides.push(side);
        }
        rig
    }

    /// Queues messages of `len` bytes, numbered from 0.
    fn send(&mut self, client: usize, count: u8, len: u32) {
        let request = Request::CpgMcast { guarantee: Guarantee::Agreed, payload: Payload::Caller { key: 0, len } };
        let messages = (0..count).map(|number| (request.clone(), Rc::new(vec![number; len as usize])));
        self.sides[client].borrow_mut().requests.extend(messages);
    }

    /// Runs one loop iteration per millisecond of `span`. After each iteration, the clients in `readers` empty their
    /// event queues.
    fn run(&mut self, span: Duration, readers: &[usize]) {
        for _ in 0..span.as_millis() {
            self.now.system += Duration::from_millis(1);
            self.now.core.0 += 1_000_000;
            self.server.tick(self.now);
            CpgOnly.route(&mut self.node, &mut self.server, Submitted::default());
            for id in self.server.clients.ids() {
                Requests::default().serve(id, &mut self.server, &mut self.node, &mut CpgOnly, self.now);
            }
            self.node.handle(Input::EndOfPass { active: 1 }, self.now.core);
            for reader in readers {
                let level = &mut self.sides[*reader].borrow_mut().level;
                level.read += u64::from(std::mem::take(&mut level.unread));
            }
        }
    }

    /// How many messages a client got, which must be in order and without a gap.
    fn received(&self, client: usize) -> usize {
        let events = &self.sides[client].borrow().events;
        assert!(events.iter().enumerate().all(|(at, number)| at == usize::from(*number)), "{events:?}");
        events.len()
    }

    fn closed(&mut self) -> Vec<(u32, FaultKind)> {
        std::iter::from_fn(|| self.server.clients.next_closing()).map(|(id, fault)| (id.0, fault.kind())).collect()
    }

    /// Another node sends `count` messages of 2 MB, in two fragments each, to clients 0 and 1. Only client 1 reads.
    fn receive_large(&mut self, count: u32) {
        let bytes = vec![0; 1_000_000];
        for part in (0..count).flat_map(|_| [Part::First, Part::Last]) {
            for to in [0, 1] {
                self.server.deliver_fragment(ClientId(to), fragment(part, 2_000_000), &[Body::of_slice(&bytes)]);
            }
            self.server.end_outputs(&mut self.node);
            self.run(Duration::from_millis(2), &[1]);
        }
    }
}

fn fragment(part: Part, total: u32) -> Fragment {
    Fragment { from: (NodeId(2), 10), part, total, payload: Payload::Caller { key: 0, len: 1_000_000 } }
}

const SECOND: Duration = Duration::from_secs(1);

#[test]
fn clients_get_their_events_in_the_order_of_delivery() {
    let mut rig = Rig::new(Limits::default(), &["a", "b", "c"]);
    rig.server.clients.flush();
    let (order, payload) = ([1, 2, 0], Payload::Caller { key: 0, len: 1 });
    for to in order {
        let event = Event::CpgDeliver { node: NodeId(2), pid: 10, payload, data: &[Body::of_slice(&[0])] };
        rig.server.deliver_message(ClientId(to), payload, &event);
    }
    rig.server.clients.flush();
    assert!(order.map(|to| rig.sides[to as usize].borrow().flushed.expect("it has an event")).is_sorted());
}

#[test]
fn a_stalled_reader_blocks_only_its_group_and_is_then_disconnected() {
    let mut rig = Rig::new(Limits::default(), &["a", "a", "b"]);
    rig.send(0, 200, 100_000);
    rig.send(2, 200, 100_000);
    rig.run(SECOND, &[0, 2]);
    assert!(rig.sides[0].borrow().blocked && rig.received(0) < 200);
    assert_eq!((rig.received(2), rig.closed()), (200, vec![]));
    rig.run(4 * SECOND, &[0, 2]);
    assert_eq!((rig.received(0), rig.closed()), (200, vec![(1, FaultKind::Slow)]));
    assert!(!rig.sides[0].borrow().blocked && rig.received(1) < 200);
}

#[test]
fn an_iteration_that_has_spent_its_copy_budget_leaves_copies_to_the_next_ones() {
    let mut rig = Rig::new(Limits::default(), &["a"; 200]);
    let complete = |rig: &Rig| (0..200).filter(|client| rig.received(*client) == 1).count();
    rig.now.system = Instant::now() - 10 * SECOND;
    rig.send(0, 1, 100_000);
    let progress = [(); 5].map(|()| {
        rig.run(Duration::from_millis(1), &[]);
        complete(&rig)
    });
    // Each iteration seems to have begun 10 s ago, so it finds its copy budget spent when it first reads the clock. It
    // reads the clock after copying 4 MiB, which is 42 copies.
    assert_eq!(progress, [42, 84, 126, 168, 200]);
    assert_eq!(rig.closed(), []);
}

#[test]
fn a_spent_copy_budget_costs_no_client_its_connection() {
    let mut rig = Rig::new(Limits { backlog_max: 2 << 20, ..Limits::default() }, &["a"; 200]);
    rig.now.system = Instant::now() - 10 * SECOND;
    rig.send(0, 200, 2000);
    rig.run(Duration::from_millis(100), &[]);
    assert_eq!(rig.closed(), []);
    assert!((0..200).all(|client| rig.received(client) == 200));
}

#[test]
fn a_senders_own_messages_go_through_its_backlog_in_order() {
    let mut rig = Rig::new(Limits::default(), &["a"]);
    rig.send(0, 200, 100_000);
    rig.run(10 * SECOND, &[]);
    assert!(rig.sides[0].borrow().requests.is_empty());
    rig.run(SECOND, &[0]);
    assert_eq!((rig.received(0), rig.closed()), (200, vec![]));
}

#[test]
fn clients_that_send_to_each_other_without_reading_do_not_deadlock() {
    let mut rig = Rig::new(Limits::default(), &["a", "a"]);
    [0, 1].into_iter().for_each(|client| rig.send(client, 150, 100_000));
    rig.run(10 * SECOND, &[]);
    assert!(rig.sides.iter().all(|side| side.borrow().requests.is_empty()));
    assert_eq!(rig.closed(), []);
}

#[test]
fn a_call_is_not_stuck_behind_blocked_messages() {
    let mut rig = Rig::new(Limits::default(), &["a", "a"]);
    rig.send(0, 100, 100_000);
    rig.run(SECOND, &[0]);
    assert!(rig.sides[0].borrow().blocked);
    rig.sides[0].borrow_mut().requests.push_back((Request::CpgLocalGet, Rc::default()));
    rig.sides[0].borrow_mut().level.in_call = true;
    rig.run(SECOND / 10, &[0]);
    assert_eq!((rig.closed(), rig.received(0), rig.sides[0].borrow().replies.len()), (vec![], 100, 2));
}

#[test]
fn many_senders_in_calls_cannot_drive_a_reader_to_its_hard_limit() {
    let mut rig = Rig::new(Limits::default(), &["a"; 6]);
    for sender in 1..6 {
        rig.send(sender, 150, 100_000);
        rig.sides[sender].borrow_mut().level.in_call = true;
    }
    rig.run(SECOND, &[1, 2, 3, 4, 5]);
    assert_eq!(rig.closed(), []);
}

#[test]
fn a_sender_of_large_messages_sees_flow_control_between_its_retries() {
    let mut rig = Rig::new(Limits::default(), &["a", "a"]);
    rig.receive_large(5);
    let Fragment { part, total, payload, .. } = fragment(Part::First, 2_000_000);
    let first = Request::CpgPartialMcast { guarantee: Guarantee::Agreed, part, total, payload };
    rig.sides[1].borrow_mut().requests.push_back((first, Rc::new(vec![0; 1_000_000])));
    rig.run(SECOND / 8, &[1]);
    assert_eq!(rig.sides[1].borrow().replies.last(), Some(&Status::TryAgain.code()));
    assert!(rig.sides[1].borrow().blocked);
    rig.run(SECOND, &[0, 1]);
    assert!(!rig.sides[1].borrow().blocked, "flow control must end, because a client may wait for that to retry");
}

#[test]
fn an_invalid_request_costs_only_its_connection() {
    let mut rig = Rig::new(Limits::default(), &["a", "a"]);
    rig.sides[0].borrow_mut().corrupt = true;
    rig.send(1, 5, 10);
    rig.run(SECOND, &[0, 1]);
    assert_eq!((rig.received(0), rig.received(1), rig.closed()), (0, 5, vec![(0, FaultKind::Invalid)]));
}

#[test]
fn exhausted_memory_costs_only_the_stalled_reader() {
    let mut rig = Rig::new(Limits { backlog_max: 64 << 20, ..Limits::default() }, &["a", "a"]);
    rig.receive_large(100);
    assert_eq!(rig.closed(), [(0, FaultKind::Slow)]);
    assert_eq!(rig.sides[1].borrow().events.len(), 200);
}

#[test]
fn large_messages_count_against_a_stalled_reader() {
    let mut rig = Rig::new(Limits::default(), &["a", "a"]);
    rig.receive_large(50);
    rig.run(10 * SECOND, &[1]);
    assert_eq!(rig.closed(), [], "a stalled reader must stay connected while no sender waits for it");
    rig.send(1, 1, 1_000_000);
    rig.run(5 * SECOND, &[1]);
    assert_eq!(rig.closed(), [(0, FaultKind::Slow)]);
}

#[test]
fn a_new_large_message_leaves_memory_for_those_in_progress() {
    let mut rig = Rig::new(Limits { backlog_max: 64 << 20, ..Limits::default() }, &["a", "a"]);
    // Fragments may use three quarters of the limit, or 48 MiB. One and a half messages of `total` bytes fit into that,
    // but two do not.
    let total = 30_000_000;
    let admit = |rig: &mut Rig, id, part, total| rig.server.admit_fragment(ClientId(id), fragment(part, total));
    assert_eq!(admit(&mut rig, 0, Part::First, total), Ok(()));
    assert_eq!(admit(&mut rig, 1, Part::First, total), Err(Status::TryAgain));
    assert_eq!(admit(&mut rig, 1, Part::First, total / 2), Ok(()));
    assert_eq!(admit(&mut rig, 0, Part::Last, total), Ok(()));
    assert_eq!(admit(&mut rig, 1, Part::First, total), Ok(()), "a sender's new message must free its reservation");
    assert_eq!(admit(&mut rig, 0, Part::First, total), Err(Status::TryAgain));
    rig.run(RESERVED, &[]);
    assert_eq!(admit(&mut rig, 0, Part::First, total), Ok(()), "a stalled reservation must expire");
}
