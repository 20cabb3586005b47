//! A scripted test for each rule of notes, and for each way in which an acknowledgement reaches the order.
//!
//! The scripts hold the notes back, and let time pass only where they say so. Node 0 is the writer.

use std::time::Duration;

use super::datagrams::{Carriage, Datagram};
use super::hosts::Directories;
use super::older::Release;
use super::world::{Delivery, Process, World};
use crate::replica::model::wire::{Audience, Frame, Note, UPDATE_HEADER};
use crate::replica::LeaseRequest;
use crate::Member;

const MS: Duration = Duration::from_millis(1);
const BOTH: [Directories; 2] = [Directories::None, Directories::All];

fn group(nodes: usize, directories: Directories) -> World {
    let mut world = World::started(1, nodes, directories);
    world.datagrams.carriage = Carriage::Held;
    world
}

fn process(world: &mut World, node: u32) -> &mut Process {
    let member = world.on(node);
    world.process(member)
}

fn submit(world: &mut World, node: u32) {
    world.counter += 1;
    world.submit(world.on(node), world.counter.to_le_bytes().to_vec(), world.counter, None);
}

/// Lets a replica take its events, sync, and act on that. Its ordered messages stay in flight.
fn work(world: &mut World, node: u32) {
    for _ in 0..2 {
        world.run(world.on(node), usize::MAX, usize::MAX);
        world.finish_disk_work(world.on(node));
    }
}

/// Delivers the messages that a node has in flight to only some nodes.
fn order(world: &mut World, sender: u32, nodes: &[u32]) {
    let sender = world.on(sender);
    let members = Vec::from_iter(nodes.iter().map(|node| world.on(*node)));
    for message in std::mem::take(&mut world.process(sender).sent) {
        world.deliver(&members, &Delivery::Message(sender, message));
    }
}

/// Has node 0 send an update, and returns the notes for it.
fn write(world: &mut World) -> Vec<Datagram> {
    submit(world, 0);
    world.pump();
    std::mem::take(&mut world.datagrams.in_flight)
}

fn deliver(world: &mut World, notes: &[Datagram]) {
    for note in notes {
        world.deliver_note(note.clone());
    }
    world.pump();
    // The first applied update starts a comparison of the digests, whose messages no script is about.
    world.pump();
}

fn pass(world: &mut World, time: Duration) {
    world.pump();
    world.now += time;
    world.pump();
}

/// The number of updates that each replica has applied.
fn applied(world: &World) -> Vec<usize> {
    world.processes.values().map(|process| process.current.state.bytes.len() / 4).collect()
}

/// What a node knows each participant to hold.
fn known_to(world: &World, node: u32) -> Vec<(Member, Option<u64>)> {
    world.processes[&world.on(node)].protocol.figures().acknowledged
}

#[test]
fn an_update_commits_on_notes_and_the_next_entry_carries_the_news() {
    for directories in BOTH {
        let mut world = group(3, directories);
        let notes = write(&mut world);
        assert_eq!((notes.len(), applied(&world)), (2, vec![0, 0, 0]));
        deliver(&mut world, &notes);
        assert_eq!(applied(&world), [1, 0, 0]);
        submit(&mut world, 0);
        work(&mut world, 0);
        assert_eq!(process(&mut world, 0).sent.len(), 1);
        world.pump();
        assert_eq!(applied(&world), [1, 1, 1]);
    }
}

#[test]
fn the_news_leaves_alone_after_a_pause_and_the_group_is_then_quiet() {
    for directories in BOTH {
        let mut world = group(3, directories);
        let notes = write(&mut world);
        deliver(&mut world, &notes);
        assert_eq!(world.processes[&world.on(0)].protocol.deadline(), Some(world.now + MS));
        pass(&mut world, MS);
        assert_eq!(applied(&world), [1, 1, 1]);
        assert_eq!(known_to(&world, 2), known_to(&world, 0));
        assert!(world.processes.values().all(|process| process.protocol.deadline().is_none()));
    }
}

#[test]
fn the_last_replica_of_a_pair_applies_the_update_of_a_writer_that_closes() {
    for directories in BOTH {
        let mut world = group(2, directories);
        let notes = write(&mut world);
        deliver(&mut world, &notes);
        assert_eq!(applied(&world), [1, 0]);
        let Process { protocol, sent, .. } = process(&mut world, 0);
        let send = |bytes: &[u8]| {
            sent.push_back(bytes.to_vec());
            Ok(true)
        };
        protocol.send_last_news(send).expect("sending does not fail");
        world.pump();
        world.end(0);
        assert_eq!(applied(&world), [1]);
    }
}

#[test]
fn the_news_does_not_make_the_largest_update_too_long() {
    let mut world = group(3, Directories::None);
    let notes = write(&mut world);
    deliver(&mut world, &notes);
    let writer = world.on(0);
    world.submit(writer, vec![0; crate::MAX_MESSAGE_SIZE - UPDATE_HEADER], 0, None);
    work(&mut world, 0);
    let sent = &world.processes[&writer].sent;
    assert!(matches!(Frame::decode(&sent[0]), Some(Frame::News { entry: None, .. })));
    assert_eq!(sent[1].len(), crate::MAX_MESSAGE_SIZE);
}

#[test]
fn lost_notes_are_repaired_in_order() {
    for directories in BOTH {
        let mut world = group(3, directories);
        write(&mut world);
        pass(&mut world, MS);
        assert_eq!(applied(&world), [0, 0, 0]);
        pass(&mut world, MS);
        assert_eq!(applied(&world), [1, 1, 1]);
    }
}

#[test]
fn the_others_commit_the_entry_of_a_writer_that_hangs() {
    let mut world = group(3, Directories::None);
    let notes = write(&mut world);
    process(&mut world, 0).is_stopped = true;
    deliver(&mut world, &notes);
    pass(&mut world, 2 * MS);
    assert_eq!(applied(&world), [0, 1, 1]);
}

#[test]
fn a_lost_note_after_one_that_has_arrived_is_repaired_too() {
    let mut world = group(3, Directories::None);
    let first = write(&mut world);
    write(&mut world);
    deliver(&mut world, &first);
    // The news of the first update arrives without the third entry, which would cause further notes.
    submit(&mut world, 0);
    work(&mut world, 0);
    let writer = world.on(0);
    let message = world.process(writer).sent.pop_front().expect("an entry");
    let Some(Frame::News { held, .. }) = Frame::decode(&message) else { panic!("no news") };
    let mut news = Vec::new();
    Frame::News { held, entry: None }.encode(Audience::All, &mut news);
    world.process(writer).sent.push_back(news);
    world.pump();
    assert!(world.datagrams.in_flight.is_empty(), "a replica sends each note once");
    pass(&mut world, 2 * MS);
    assert_eq!(applied(&world), [2, 2, 2]);
}

#[test]
fn replicas_give_up_notes_that_never_arrive_and_try_them_again_later() {
    let mut world = group(3, Directories::None);
    let mut noted = Vec::new();
    for update in 0..60 {
        if !write(&mut world).is_empty() {
            noted.push(update);
        }
        pass(&mut world, 2000 * MS);
    }
    assert_eq!((noted, applied(&world)), (vec![0, 1, 2, 3, 19, 20, 21, 22, 54, 55, 56, 57], vec![60; 3]));
}

#[test]
fn overlapping_writers_are_acknowledged_in_order_and_a_lone_one_by_notes_again() {
    let mut world = group(3, Directories::All);
    submit(&mut world, 1);
    assert!(write(&mut world).is_empty());
    assert_eq!(applied(&world), [2, 2, 2]);
    pass(&mut world, 10 * MS);
    assert_eq!(write(&mut world).len(), 2);
}

/// Rule 11. The earlier note names a higher index than any real one, as it can after a view has dropped entries.
#[test]
fn a_note_of_an_earlier_view_or_process_counts_for_nothing() {
    for directories in BOTH {
        let mut world = group(3, directories);
        let mut stale = write(&mut world);
        world.restart(2);
        world.settle();
        for datagram in &mut stale {
            let note = Note::decode(&datagram.bytes).expect("a note");
            datagram.bytes = Note { index: note.index + 100, ..note }.encode();
            datagram.from = world.on(datagram.from.node);
        }
        let fresh = write(&mut world);
        deliver(&mut world, &stale);
        assert_eq!(applied(&world), [1, 1, 1]);
        deliver(&mut world, &fresh);
        assert_eq!(applied(&world), [2, 1, 1]);
    }
}

/// Rule 12.
#[test]
fn a_group_with_a_replica_or_a_daemon_of_release_0_7_0_acknowledges_in_order() {
    for directories in BOTH {
        for is_daemon in [false, true] {
            let mut world = World::vacant(1, 3, directories);
            if is_daemon {
                world.datagrams.older_daemons.insert(2);
            } else {
                world.releases.insert(2, Release::V0_7);
            }
            world.start_for_the_first_time();
            write(&mut world);
            assert_eq!((world.datagrams.sent.len(), applied(&world)), (0, vec![1, 1, 1]));
        }
    }
}

/// Rule 12.
#[test]
fn no_note_is_sent_while_a_participant_has_not_acknowledged_the_view() {
    let mut world = group(3, Directories::None);
    world.form_rings(vec![1; 3]);
    for node in 0..3 {
        work(&mut world, node);
        order(&mut world, node, &[0, 1, 2]);
    }
    process(&mut world, 2).is_stopped = true;
    world.pump();
    assert!(write(&mut world).is_empty());
    assert_eq!(applied(&world), [1, 1, 0]);
}

/// Rule 13. The notes also overtake each other.
#[test]
fn a_note_that_overtakes_its_entry_counts_when_that_entry_arrives() {
    for directories in BOTH {
        let mut world = group(3, directories);
        let writer = world.on(0);
        let mut entries = Vec::new();
        for _ in 0..2 {
            submit(&mut world, 0);
            work(&mut world, 0);
            entries.push(world.process(writer).sent[0].clone());
            order(&mut world, 0, &[1, 2]);
            world.pump();
        }
        let mut notes = std::mem::take(&mut world.datagrams.in_flight);
        notes.reverse();
        let before = known_to(&world, 0);
        deliver(&mut world, &notes);
        assert_eq!((notes.len(), known_to(&world, 0)), (4, before));
        for (count, entry) in (1..).zip(entries) {
            world.deliver(&[writer], &Delivery::Message(writer, entry));
            world.pump();
            assert_eq!(applied(&world), [count, 0, 0]);
        }
    }
}

/// Node 0 misses an update of node 1, and gets its own update at that index. Returns the note of node 2 for the
/// missed update.
fn cause_gap(world: &mut World) -> Vec<Datagram> {
    for node in [1, 0] {
        submit(world, node);
        work(world, node);
    }
    order(world, 1, &[1, 2]);
    work(world, 2);
    world.deliver(&[world.on(0)], &Delivery::Transitional);
    order(world, 0, &[0]);
    std::mem::take(&mut world.datagrams.in_flight)
}

/// Rule 13.
#[test]
fn a_replica_in_memory_counts_no_note_after_its_ring_has_ended() {
    let mut world = group(3, Directories::None);
    let [note] = &cause_gap(&mut world)[..] else { panic!("one note") };
    world.deliver_note(Datagram { to: world.on(0), ..note.clone() });
    work(&mut world, 0);
    assert_eq!(applied(&world), [0, 0, 0]);
}

/// Rule 13. If node 0 had noted its own two updates, they would outrank the committed update of node 1.
#[test]
fn entries_after_a_gap_are_not_noted_and_do_not_outrank_a_committed_update() {
    let mut world = group(3, Directories::None);
    submit(&mut world, 0);
    for note in cause_gap(&mut world) {
        world.deliver_note(note);
    }
    work(&mut world, 0);
    work(&mut world, 1);
    assert_eq!(applied(&world), [0, 1, 0]);
    world.split(&[1, 2, 1]);
    world.check_survival(world.on(0), 1);
}

/// Rule 14. Only the writer and node 1 have the update, and only the writer knows that it is committed.
#[test]
fn an_update_that_one_note_has_committed_survives_its_writer() {
    for directories in BOTH {
        let mut world = group(3, directories);
        submit(&mut world, 0);
        work(&mut world, 0);
        order(&mut world, 0, &[0, 1]);
        world.pump();
        let notes = std::mem::take(&mut world.datagrams.in_flight);
        deliver(&mut world, &notes);
        assert_eq!(applied(&world), [1, 0, 0]);
        world.split(&[1, 2, 2]);
        assert_eq!(applied(&world), [1, 1, 1]);
    }
}

/// Rules 1 and 14.
#[test]
fn a_note_waits_for_the_sync() {
    let mut world = group(3, Directories::All);
    world.hosts.slow.extend([1, 2]);
    assert!(write(&mut world).is_empty());
    world.hosts.slow.clear();
    world.pump();
    assert_eq!(world.datagrams.in_flight.len(), 2);
}

#[test]
fn a_repeated_note_and_a_late_acknowledgement_lower_nothing() {
    let mut world = group(5, Directories::None);
    for node in 2..5 {
        process(&mut world, node).is_stopped = true;
    }
    let first = write(&mut world);
    // Node 1 repairs its first note, and its second note overtakes that repair.
    world.now += 2 * MS;
    work(&mut world, 1);
    let repair = std::mem::take(&mut process(&mut world, 1).sent);
    let second = write(&mut world);
    let from_1 = Vec::from_iter(second.into_iter().chain(first).filter(|note| note.from.node == 1));
    deliver(&mut world, &from_1[..1]);
    let before = known_to(&world, 0);
    assert_eq!((repair.len(), from_1.len()), (1, 2));
    process(&mut world, 1).sent = repair;
    for _ in 0..3 {
        deliver(&mut world, &from_1);
    }
    assert_eq!((known_to(&world, 0), applied(&world)[0]), (before, 0));
}

/// Rule 7. The writer knows of node 1's acknowledgement before its news, and node 2 only through the news.
#[test]
fn notes_and_the_news_raise_the_registers() {
    for (node, pause) in [(0, Duration::ZERO), (2, MS)] {
        let mut world = group(3, Directories::All);
        let notes = write(&mut world);
        for note in notes {
            world.deliver_note(note);
        }
        work(&mut world, 0);
        if !pause.is_zero() {
            pass(&mut world, pause);
        }
        let end = process(&mut world, node).protocol.figures().logged;
        world.form_rings(vec![1; 3]);
        work(&mut world, node);
        let sent = process(&mut world, node).sent.back().expect("a report");
        let Some(Frame::Report(report)) = Frame::decode(sent) else { panic!("no report") };
        assert_eq!(report.register().expect("a register").reached(1).index, end);
    }
}

#[test]
fn a_lease_finds_no_silence_in_a_member_that_acknowledges_by_notes() {
    let mut world = World::vacant(1, 3, Directories::None);
    world.lease = Some(100 * MS);
    world.start_for_the_first_time();
    let before = known_to(&world, 2)[1].1.expect("an acknowledgement");
    for _ in 0..1000 {
        let now = world.now;
        process(&mut world, 0).protocol.request_lease(LeaseRequest::Renew, now);
        submit(&mut world, 0);
        world.pump();
        world.now += MS / 2;
    }
    // A new view would have added an entry.
    assert_eq!((known_to(&world, 2)[1].1, world.datagrams.sent.len()), (Some(before + 999), 2000));
}
