//! The blocking and polling API of `evensong-client`: groups, quorum and cmap.

use std::io::{Read, Write};
use std::os::fd::AsFd;
use std::os::unix::net::UnixListener;
use std::time::Duration;

use c_tests::Setup;
use evensong_client::{Daemon, Error, Event, Group, Map, Value, MAX_MESSAGE_SIZE};
use evensong_proto::{Status, Welcome, HELLO_SIZE, SOCKET_NAME};
use nix::poll::{poll, PollFd, PollFlags};

use crate::{cluster, on, single, TIMEOUT};

/// A daemon whose backpressure begins after a few megabytes.
pub fn tight() -> (c_tests::Daemon, Daemon) {
    let limits = "evensong {\n  ipc_ring_size: 3M\n  reader_backlog_soft: 1M\n  reader_backlog_max: 8M\n}\n";
    let running = Setup::default().config(&format!("{}{limits}", c_tests::daemon::CONFIG)).start();
    let daemon = Daemon::at(running.run_dir());
    (running, daemon)
}

fn next(group: &mut Group) -> Event<'_> {
    group.recv_timeout(TIMEOUT).expect("a daemon").expect("an event")
}

fn message(group: &mut Group) -> Vec<u8> {
    loop {
        if let Event::Message(message) = next(group) {
            return message.data.into_owned();
        }
    }
}

fn is_readable(source: &impl AsFd, milliseconds: u16) -> bool {
    poll(&mut [PollFd::new(source.as_fd(), PollFlags::POLLIN)], milliseconds) == Ok(1)
}

#[test]
fn a_member_sees_its_join_the_ring_and_messages_of_every_size() {
    let (_running, daemon) = single();
    let mut group = Group::join(&daemon, b"a\0\xff").expect("a group");
    let me = group.member();
    assert!(matches!(next(&mut group), Event::Membership(change) if change.members == [me] && change.joined == [me]));
    assert!(matches!(next(&mut group), Event::Ring(ring) if Ok(&ring) == daemon.ring().as_ref() && ring.nodes == [1]));
    assert_eq!(daemon.groups(), Ok([(b"a\0\xff".to_vec(), vec![me])].into()));
    for len in [0, 1, 50_000, 50_001, MAX_MESSAGE_SIZE] {
        let sent = Vec::from_iter((0..len).map(|at| (at % 251) as u8));
        assert!(group.try_recv() == Ok(None) && !is_readable(&group, 0));
        assert_eq!(group.send(&sent), Ok(()));
        assert!(is_readable(&group, 30_000) && message(&mut group) == sent, "{len} bytes");
    }
    let len = MAX_MESSAGE_SIZE + 1;
    assert_eq!(group.send(&vec![0; len]), Err(Error::TooBig { len, max: MAX_MESSAGE_SIZE }));
    assert_eq!(group.recv_timeout(Duration::from_millis(20)), Ok(None));
    assert_eq!(Group::join(&daemon, b"a\0\xff").err(), Some(Error::AlreadyJoined));
    assert!(matches!(Group::join(&daemon, [b'a'; 129]), Err(Error::Invalid(_))));

    let sender = group.sender();
    assert_eq!((group.leave(), sender.send(b"late")), (Ok(()), Err(Error::Disconnected)));
    assert!(Group::join(&daemon, b"a\0\xff").is_ok());
}

#[test]
fn an_absent_incompatible_or_restarted_daemon_is_an_error() {
    let directory = tempfile::tempdir().expect("a directory");
    let (absent, socket) = (Daemon::at(directory.path()), directory.path().join(SOCKET_NAME));
    assert_eq!(Group::join(&absent, "g").err(), Some(Error::NoDaemon(socket.clone())));
    let listener = UnixListener::bind(socket).expect("a socket");
    std::thread::spawn(move || {
        let (mut client, _) = listener.accept()?;
        client.read_exact(&mut [0; HELLO_SIZE])?;
        client.write_all(&Welcome::refusal(Status::Version.code()).to_bytes())
    });
    assert_eq!(absent.node_id(), Err(Error::Incompatible));

    let (mut running, daemon) = single();
    let (mut group, map) = (Group::join(&daemon, "g").expect("a group"), Map::configuration(&daemon).expect("a map"));
    let mut changes = map.watch("absent.").expect("a watch");
    group.send(b"before").expect("a daemon");
    assert_eq!(message(&mut group), b"before");
    running.restart();
    assert_eq!((group.recv().err(), changes.recv().err()), (Some(Error::Disconnected), Some(Error::Disconnected)));
    assert_eq!((group.send(b"after"), map.get("totem.version")), (Err(Error::Disconnected), Err(Error::Disconnected)));
    assert!(Group::join(&daemon, "g").is_ok());
}

#[test]
fn a_send_waits_for_a_reader_and_fails_only_if_no_other_thread_can_read() {
    let (mut running, daemon) = tight();
    let mut group = Group::join(&daemon, "g").expect("a group");
    let numbered = |number: usize| number.to_le_bytes().repeat(1000);
    let mut sends = (0..10_000).map(|number| (number, group.send(&numbered(number))));
    let (accepted, refusal) = sends.find(|(_, sent)| sent.is_err()).expect("backpressure");
    assert_eq!(refusal, Err(Error::Unread));

    let sender = group.sender();
    let thread = std::thread::spawn(move || (accepted..).try_for_each(|number| sender.send(&numbered(number))));
    (0..3 * accepted).for_each(|number| assert!(message(&mut group) == numbered(number), "message {number}"));
    running.kill();
    assert_eq!(thread.join().expect("no panic"), Err(Error::Disconnected));
}

#[test]
fn the_map_is_read_changed_and_watched() {
    let (_running, daemon) = single();
    let map = Map::configuration(&daemon).expect("a map");
    let mut changes = map.watch("test.").expect("a watch");
    let values =
        [Value::I8(-1), Value::U64(u64::MAX), Value::F64(0.5), Value::Text("é".into()), Value::Binary(vec![0; 16_384])];
    let mut old = None;
    for value in values {
        assert_eq!((map.set("test.key", value.clone()), map.get("test.key")), (Ok(()), Ok(Some(value.clone()))));
        let change = changes.recv_timeout(TIMEOUT).expect("a daemon").expect("a change");
        assert_eq!((change.key, change.old, change.new), ("test.key".into(), old.replace(value), old.clone()));
    }
    assert_eq!(map.entries("test.").map(|entries| entries.into_values().collect()), Ok(Vec::from_iter(old)));
    assert_eq!((map.remove("test.key"), map.remove("test.key"), map.get("test.key")), (Ok(true), Ok(false), Ok(None)));
    assert_eq!((changes.recv().map(|change| change.new), changes.try_recv()), (Ok(None), Ok(None)));

    assert_eq!(map.set("totem.cluster_name", Value::U8(1)), Err(Error::ReadOnly));
    assert!(matches!(map.set("test.key", Value::Binary(vec![0; 16_385])), Err(Error::TooBig { .. })));
    for key in ["", "a b", "a\0b", &"k".repeat(256)] {
        assert!(matches!(map.set(key, Value::U8(1)), Err(Error::Invalid(_))), "{key:?}");
    }
    assert_eq!(map.get("totem.cluster_name").expect("a daemon").as_ref().and_then(Value::as_str), Some("tests"));
    assert!(Map::statistics(&daemon).and_then(|map| map.entries("stats.")).is_ok_and(|entries| entries.len() > 10));
}

#[test]
fn a_join_during_a_change_of_the_ring_is_still_the_first_event() {
    let Some(lab) = cluster() else { return };
    lab.split(&[&[1, 2], &[3]]);
    let mut group = Group::join(&on(&lab, 1), "g").expect("a group");
    let me = group.member();
    assert!(matches!(next(&mut group), Event::Membership(change) if change.joined == [me]));
}

#[test]
fn a_partition_shows_in_the_group_the_ring_and_the_quorum() {
    let Some(lab) = cluster() else { return };
    let [mut first, mut third] = [1, 3].map(|node| Group::join(&on(&lab, node), "g").expect("a group"));
    let mut quorum = on(&lab, 3).watch_quorum().expect("a watch");
    while !quorum.recv().expect("a daemon").quorate {}
    // `join` returns before the ring has ordered the join, so a message from another node could precede the join.
    // Wait until both members are in the group.
    while !matches!(next(&mut first), Event::Membership(change) if change.members.len() == 2) {}
    third.send(b"both").expect("a daemon");
    assert_eq!([message(&mut first), message(&mut third)], [b"both"; 2]);

    lab.split(&[&[1, 2], &[3]]);
    assert!(matches!(next(&mut first), Event::Membership(change) if change.left == [third.member()]));
    assert!(matches!(next(&mut first), Event::Ring(ring) if ring.nodes == [1, 2]));
    assert!(quorum.recv().is_ok_and(|quorum| !quorum.quorate));
    third.send(b"alone").expect("a daemon");
    assert_eq!(message(&mut third), b"alone");
}

/// Fills the send queue, and returns the number of messages in it.
fn fill(group: &Group) -> usize {
    let mut sends = std::iter::repeat_with(|| group.send_now(&[0; 1000])).enumerate();
    let (count, refusal) = sends.find(|(_, sent)| sent.is_err()).expect("the queue fills up");
    assert_eq!(refusal, Err(Error::Full));
    count
}

/// Guards against `try_send(message)?` dropping a message without a warning.
#[test]
fn a_full_queue_is_an_error_and_try_send_still_works() {
    let (mut running, daemon) = tight();
    let mut group = Group::join(&daemon, "g").expect("a group");
    running.signal(nix::sys::signal::Signal::SIGSTOP);
    let count = fill(&group);
    #[expect(deprecated, reason = "programs that use the deprecated call must keep working")]
    let is_sent = group.try_send(&[0; 1000]);
    running.signal(nix::sys::signal::Signal::SIGCONT);
    assert!(is_sent == Ok(false) && (0..count).all(|_| message(&mut group).len() == 1000));
}

#[test]
fn a_join_waits_for_the_queued_messages_of_a_dropped_handle() {
    let Some(lab) = cluster() else { return };
    let group = Group::join(&on(&lab, 1), "g").expect("a group");
    lab.uplink(1).shape(20, c_tests::lab::DEEP_QUEUE);
    assert!(fill(&group) > 0);
    drop(group);
    assert_eq!(Group::join(&on(&lab, 1), "g").err(), None);
}
