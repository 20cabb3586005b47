//! Tests against a mock of the daemon's end: event lifetimes, ownership of zero-copy blocks, and invalid records.

use std::io::{IoSlice, Read, Write};
use std::os::fd::{AsFd, AsRawFd};
use std::os::unix::net::{UnixListener, UnixStream};
use std::sync::atomic::Ordering;

use evensong_proto::event::{self, kind};
use evensong_proto::ids::NodeId;
use evensong_proto::{request, Guarantee, RecordHeader, Status, Welcome, DEFAULT_RING, LOANS_SIZE, LOAN_LEAST};
use evensong_shm::{signal, zero_copy, Body, Consumer, Control, EventPosition, Memory, Producer, Reach, Return};

use crate::cpg::{self, Event, SharedBuffer};
use crate::{Connection, Dispatch, Mode, Next};

struct Daemon {
    socket: UnixStream,
    memory: Memory,
    events: Producer,
}

fn connect() -> (Daemon, Connection) {
    let layout = Welcome::accept(DEFAULT_RING);
    let (memory, fd) = Memory::create(layout).expect("shared memory");
    let (socket, client) = UnixStream::pair().expect("sockets");
    let connection = Connection::new(client.into(), Memory::receive(fd.as_fd(), layout).expect("a mapping"));
    let events = Producer::new(memory.events(), Return::within(DEFAULT_RING));
    (Daemon { socket, memory, events }, connection)
}

impl Daemon {
    fn push(&mut self, header: RecordHeader, body: &[u8]) {
        let control = Control(&self.memory);
        let pushed =
            self.events.push(&self.memory, EventPosition(control), header, &[Body::of_slice(body)], Reach::All);
        assert_eq!(pushed, Ok(true));
        if signal::publish(control.event_tail(), self.events.tail(), control.event_armed()) {
            control.wakeup_bytes().count_first();
            self.socket.write_all(b".").expect("a wake-up");
        }
    }

    fn deliver(&mut self, data: &[u8]) {
        self.push(event::cpg_deliver(NodeId(1), 2, data.len() as u32), data);
    }

    fn event_head(&self) -> u32 {
        Control(&self.memory).event_head().load(Ordering::Acquire)
    }

    fn first_request(&self) -> RecordHeader {
        let record = Consumer::new(self.memory.requests(), 0).peek(&self.memory, Control(&self.memory).request_tail());
        record.expect("a valid record").expect("a request").header
    }
}

fn message<'a>(dispatch: &'a mut Dispatch<'_>) -> &'a [u8] {
    match dispatch.next_event() {
        Ok(Next::Event(Event::Message(message))) => message.data,
        other => panic!("no message: {other:?}"),
    }
}

fn is_readable(connection: &Connection) -> bool {
    crate::sys::poll_in(connection.fd(), std::time::Duration::ZERO) != 0
}

#[test]
fn a_daemon_without_the_features_of_the_layout_is_refused() {
    let directory = std::env::temp_dir().join(format!("evensong-handshake-{}", std::process::id()));
    std::fs::create_dir(&directory).expect("a new directory");
    let listener = UnixListener::bind(directory.join(evensong_proto::SOCKET_NAME)).expect("a socket");
    let daemon = std::thread::spawn(move || {
        let (mut client, _) = listener.accept()?;
        client.read_exact(&mut [0; evensong_proto::HELLO_SIZE])?;
        client.write_all(&Welcome { features: 0, ..Welcome::accept(DEFAULT_RING) }.to_bytes())
    });
    let hello = crate::connect::hello(crate::Service::Cpg);
    let refusal = crate::connect::establish(&directory, hello, None).err();
    std::fs::remove_dir_all(&directory).expect("it was created");
    assert_eq!(refusal, Some(Status::Version));
    daemon.join().expect("no panic").expect("a handshake");
}

/// The hangup wakes an edge-triggered waiter only once. The earlier dispatch call and the request select the paths on
/// which a program without the descriptor saves the check.
#[test]
fn a_program_that_has_the_descriptor_learns_of_the_hangup_from_its_next_dispatch_call() {
    for mode in [Mode::All, Mode::OneNonblocking] {
        let (daemon, connection) = connect();
        let dispatch = || Dispatch::new(&connection, mode).next_event::<Event>().err();
        Control(&daemon.memory).event_armed().store(1, Ordering::Release);
        assert!(!is_readable(&connection));
        assert_ne!(dispatch(), Some(Status::Library));

        connection.channel.activity.note_request();
        daemon.socket.shutdown(std::net::Shutdown::Both).expect("a hangup");
        assert_eq!(dispatch(), Some(Status::Library), "{mode:?}");
    }
}

#[test]
fn borrowed_events_survive_many_laps_of_the_ring_buffer() {
    let (mut daemon, connection) = connect();
    for size in [0, 3, 70_000, 1_000_000] {
        let kept = vec![0xff; size];
        (0..2).for_each(|_| daemon.deliver(&kept));
        let mut outer = [(); 2].map(|()| Dispatch::new(&connection, Mode::One));
        let borrowed = outer.each_mut().map(message);
        for (byte, len) in (0..100).zip([1_000_000, 17, 400_000, 90_001].into_iter().cycle()) {
            let data = vec![byte; len];
            daemon.deliver(&data);
            assert!(message(&mut Dispatch::new(&connection, Mode::One)) == data);
        }
        assert!(borrowed == [&kept[..]; 2]);
    }
    assert_eq!(daemon.event_head(), daemon.events.tail());
}

#[test]
fn the_socket_is_emptied_when_the_last_event_is_taken() {
    let (mut daemon, connection) = connect();
    [b"one", b"two"].into_iter().for_each(|data| daemon.deliver(data));
    let mut dispatch = Dispatch::new(&connection, Mode::All);
    assert_eq!((message(&mut dispatch), is_readable(&connection)), (&b"one"[..], true));
    assert_eq!((message(&mut dispatch), is_readable(&connection)), (&b"two"[..], false));
    daemon.deliver(b"six");
    assert!(is_readable(&connection));
}

#[test]
fn the_wait_for_a_wake_up_ends_if_the_daemon_has_died_before_it_counted_the_byte() {
    let (mut daemon, connection) = connect();
    Control(&daemon.memory).event_armed().store(0, Ordering::Release);
    daemon.deliver(b"last");
    daemon.socket.shutdown(std::net::Shutdown::Both).expect("a hangup");
    assert_eq!(message(&mut Dispatch::new(&connection, Mode::One)), b"last");
    assert!(connection.is_disconnected());
}

#[test]
fn the_socket_stays_readable_while_a_further_wake_up_cannot_be_sent() {
    let (mut daemon, connection) = connect();
    [b"one", b"two"].into_iter().for_each(|data| daemon.deliver(data));
    let bytes = Control(&daemon.memory).wakeup_bytes();
    bytes.count_further();
    bytes.add_unsent();
    for (data, readable) in [(b"one", true), (b"two", false)] {
        assert_eq!(message(&mut Dispatch::new(&connection, Mode::One)), data);
        assert_eq!(is_readable(&connection), readable);
    }
    assert!(!bytes.has_unsent());
}

#[test]
fn the_daemon_sees_a_batch_as_unread_until_it_ends() {
    let (mut daemon, connection) = connect();
    connection.expect_batches(kind::CPG_DELIVER);
    daemon.deliver(b"batch");
    assert_eq!(message(&mut Dispatch::new(&connection, Mode::One)), b"batch");
    assert_eq!((daemon.event_head(), is_readable(&connection)), (0, true));
    connection.set_batch_pending(false);
    assert_eq!((daemon.event_head(), is_readable(&connection)), (daemon.events.tail(), false));
}

#[test]
fn dispatching_all_events_returns_although_a_stalled_daemon_has_a_backlog() {
    let (daemon, connection) = connect();
    Control(&daemon.memory).event_backlog().store(1, Ordering::Relaxed);
    assert_eq!(Dispatch::new(&connection, Mode::All).next_event::<Event>(), Ok(Next::Done));
}

#[test]
fn a_block_outside_the_zero_copy_area_ends_the_connection() {
    let delivery = |at, len| {
        let (header, place) = event::cpg_deliver_lent(NodeId(1), 2, at, len);
        (header, place.to_vec())
    };
    let truncated = (RecordHeader { len: 0, ..delivery(0, 1).0 }, Vec::new());
    let returned = (event::loan_back(LOANS_SIZE, 1), Vec::new());
    for (header, body) in [delivery(LOANS_SIZE - 1, 2), delivery(u32::MAX, 2), truncated, returned] {
        let (mut daemon, connection) = connect();
        daemon.push(header, &body);
        assert_eq!(Dispatch::new(&connection, Mode::All).next_event::<Event>(), Err(Status::Library));
        assert!(connection.is_disconnected());
        assert!(crate::sys::hung_up(daemon.socket.as_raw_fd()));
    }
}

#[test]
fn a_malformed_event_is_an_error_and_the_next_is_delivered() {
    let (mut daemon, connection) = connect();
    for kind in [kind::CPG_CONFCHG, kind::CPG_TOTEM_CONFCHG, kind::CPG_PARTIAL_DELIVER, kind::EVS_DELIVER] {
        daemon.push(RecordHeader { len: 3, kind, ..RecordHeader::default() }, b"bad");
        daemon.deliver(b"good");
        let mut dispatch = Dispatch::new(&connection, Mode::All);
        assert_eq!(dispatch.next_event::<Event>(), Err(Status::Library));
        assert_eq!(message(&mut dispatch), b"good");
    }
}

#[test]
fn a_block_is_not_reused_after_a_failed_send_that_the_daemon_can_see() {
    let (daemon, connection) = connect();
    Control(&daemon.memory).zero_copy_enabled().store(1, Ordering::Relaxed);
    daemon.socket.shutdown(std::net::Shutdown::Both).expect("a connected socket");
    let data = [1; LOAN_LEAST as usize];
    assert_eq!(cpg::send(&connection, Guarantee::Agreed, &[IoSlice::new(&data)]), Err(Status::Library));
    let (at, len) = request::lent(&daemon.first_request()).expect("a valid request").expect("a block");
    assert_ne!(zero_copy::allocate(&daemon.memory, len).expect("a free block").at, at);
}

#[test]
fn a_request_from_connection_send_cannot_refer_to_a_zero_copy_block() {
    let (daemon, connection) = connect();
    assert_eq!(connection.send(request::kind::CPG_MCAST, &[IoSlice::new(&[0xff; 32])]), Ok(()));
    assert_eq!(request::lent(&daemon.first_request()), Ok(None));
}

#[test]
fn a_buffer_is_freed_once_and_only_by_its_connection() {
    let ((_first, owner), (_second, other)) = (connect(), connect());
    let start = SharedBuffer::allocate(&owner, 100).expect("a buffer").as_ptr();
    assert!(SharedBuffer::allocate(&other, 100).is_some());
    assert!(SharedBuffer::find(&other, start).is_none() && !SharedBuffer::free(&other, start));
    assert!(SharedBuffer::free(&owner, start) && !SharedBuffer::free(&owner, start));
}

#[test]
fn a_length_above_4_gib_is_rejected() {
    let (_daemon, connection) = connect();
    let data = vec![0; 1 << 20];
    let mut parts = vec![IoSlice::new(&data); 4096];
    parts.push(IoSlice::new(b"x"));
    assert_eq!(cpg::send(&connection, Guarantee::Agreed, &parts), Err(Status::TooBig));
    assert_eq!(crate::evs::send(&connection, Guarantee::Agreed, None, &parts), Err(Status::TooBig));
    assert_eq!(connection.send(request::kind::CPG_MCAST, &parts), Err(Status::TooBig));
}
