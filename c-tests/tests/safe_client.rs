//! A Rust client that uses `evensong-connection` without `unsafe`, on a real daemon.

#![forbid(unsafe_code)]

use std::io::IoSlice;
use std::time::{Duration, Instant};

use c_tests::Daemon;
use evensong_connection::{cpg, evs, Connection, Dispatch, Mode, Next, Service};
use evensong_proto::ids::{EvsGroup, GroupName};
use evensong_proto::{request, Guarantee, Status};

const TIMEOUT: Duration = Duration::from_secs(30);

fn connect(daemon: &Daemon, service: Service) -> Connection {
    Connection::connect_to(&daemon.run_dir(), service, Some(TIMEOUT)).expect("a connection")
}

/// Repeats a request during backpressure.
fn retry(mut request: impl FnMut() -> Result<(), Status>) {
    let start = Instant::now();
    while let Err(error) = request() {
        assert!(error == Status::TryAgain && start.elapsed() < TIMEOUT, "{error:?}");
        std::thread::sleep(Duration::from_millis(1));
    }
}

/// Passes the next cpg event to `check`.
fn receive(connection: &Connection, check: impl FnOnce(cpg::Event<'_>)) {
    let (mut dispatch, start) = (Dispatch::new(connection, Mode::One), Instant::now());
    loop {
        match dispatch.next_event().expect("a live daemon") {
            Next::Event(event) => return check(event),
            _ => connection.wait(TIMEOUT),
        }
        assert!(start.elapsed() < TIMEOUT, "no event");
    }
}

/// Expects a change of `group` with these numbers of members, departures and joins.
fn expect_change(connection: &Connection, group: &GroupName, counts: [usize; 3]) {
    receive(connection, |event| {
        let cpg::Event::GroupChange(change) = event else { panic!("{event:?}") };
        let lists = [change.members, change.left, change.joined];
        assert!(lists.iter().flat_map(|list| list.iter()).all(|member| member.pid == std::process::id()));
        assert_eq!((&*change.group, lists.map(|list| list.len())), (group, counts));
    });
}

#[test]
fn a_cpg_client_joins_sends_receives_and_leaves() {
    let mut daemon = Daemon::start();
    let (connection, group) = (connect(&daemon, Service::Cpg), GroupName::new(b"safe").expect("a short name"));
    retry(|| cpg::join(&connection, &group, 0));
    expect_change(&connection, &group, [1, 0, 1]);

    // These sizes cover a message in the ring buffer, one in a zero-copy buffer (which the first long message enables),
    // and one in fragments.
    let atomic = connection.max_atomic() as usize;
    for len in [0, 1, 100, 50_000, 50_001, atomic, atomic + 1, 3 * atomic] {
        let sent: Vec<u8> = (0..len).map(|at| ((at + len) % 251) as u8).collect();
        let (first, second) = sent.split_at(len / 3);
        retry(|| cpg::send(&connection, Guarantee::Agreed, &[first, &[], second].map(IoSlice::new)));
        receive(&connection, |event| {
            let cpg::Event::Message(message) = event else { panic!("{event:?}") };
            assert!(message.pid == std::process::id() && *message.data == *sent, "{len} bytes");
        });
    }

    retry(|| cpg::leave(&connection, &group));
    expect_change(&connection, &group, [0, 1, 0]);
    let poll = || Dispatch::new(&connection, Mode::OneNonblocking).next_event::<cpg::Event>().map(drop);
    assert_eq!(poll(), Err(Status::TryAgain));
    daemon.kill();
    connection.wait(TIMEOUT);
    assert_eq!((connection.check_alive(), poll()), (false, Err(Status::Library)));
}

#[test]
fn an_evs_client_receives_its_configuration_and_messages() {
    let daemon = Daemon::start();
    let (connection, groups) = (connect(&daemon, Service::Evs), [EvsGroup([7; 32])]);
    let joined = connection.call(request::kind::EVS_JOIN, &request::evs_groups(&groups));
    assert_eq!(joined.map(|(status, _)| status), Ok(Status::Ok));
    retry(|| evs::send(&connection, Guarantee::Agreed, None, &[IoSlice::new(b"joined")]));
    retry(|| evs::send(&connection, Guarantee::Safe, Some(&groups), &[IoSlice::new(b"named")]));

    let (mut dispatch, start) = (Dispatch::new(&connection, Mode::Blocking), Instant::now());
    let (mut members, mut messages) = (Vec::new(), Vec::new());
    while messages.len() < 2 {
        match dispatch.next_event().expect("a live daemon") {
            Next::Event(evs::Event::RingChange(change)) => members = change.members.to_vec(),
            Next::Event(evs::Event::Message { node, data }) => messages.push((node, data.to_vec())),
            _ => connection.wait(TIMEOUT),
        }
        assert!(start.elapsed() < TIMEOUT, "received only {messages:?}");
    }
    let [node] = members[..] else { panic!("members: {members:?}") };
    assert_eq!(messages, [(node, b"joined".to_vec()), (node, b"named".to_vec())]);
}
