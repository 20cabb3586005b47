//! Tests of notes: who gets them, and how many a client may send.

use evensong_proto::request::JOIN_NOTES;
use evensong_proto::Note;

use super::*;
use crate::service::capability::Capability;
use crate::service::cpg::NOTE_BURST;
use crate::wire::note::{is_note, NoteFrame};

/// The processes 1 to 3 are in one group, each on the node with its number. The first two have asked for notes.
fn group() -> Cluster {
    let mut cluster = Cluster::new(&[1, 2, 3]);
    cluster.run(500);
    for (id, flags) in [(1, JOIN_NOTES), (2, JOIN_NOTES), (3, 0)] {
        let request = Request::CpgJoin { pid: id, group: name("g"), flags };
        cluster.feed(id, Call::Request { client: ClientId(0), request });
    }
    cluster.run(500);
    assert_eq!(take_notes(&mut cluster), [vec!["note 1:"], vec!["note 2:"], vec![]]);
    cluster
}

fn send(cluster: &mut Cluster, from: u32, node: u32, pid: u32) {
    let request = Request::CpgNote(Box::new(Note { node: NodeId(node), pid, data: b"held".to_vec() }));
    cluster.feed(from, Call::Request { client: ClientId(0), request });
}

fn take_notes(cluster: &mut Cluster) -> [Vec<String>; 3] {
    [1, 2, 3].map(|id| cluster.take(id).into_iter().filter(|event| event.starts_with("note")).collect())
}

fn notes_in_flight(cluster: &Cluster) -> usize {
    cluster.wire.iter().filter(|(_, _, frame)| is_note(frame)).count()
}

#[test]
fn a_note_reaches_only_its_addressee_in_one_hop_and_leaves_the_token_alone() {
    let mut cluster = group();
    let before = cluster.sent;
    send(&mut cluster, 2, 1, 1);
    cluster.run(1);
    assert_eq!(take_notes(&mut cluster), [vec!["note 2:held"], vec![], vec![]]);
    assert_eq!(cluster.sent, before + 1);
}

#[test]
fn only_members_that_have_asked_for_notes_send_and_receive_them() {
    let mut cluster = group();
    send(&mut cluster, 3, 1, 1);
    send(&mut cluster, 1, 2, 99);
    assert_eq!(notes_in_flight(&cluster), 0);
    send(&mut cluster, 1, 3, 3);
    let valid = NoteFrame { from: NodeId(2), sender: 2, addressee: 1, group: b"g", data: b"held" };
    let strays =
        [NoteFrame { sender: 99, ..valid }, NoteFrame { addressee: 99, ..valid }, NoteFrame { group: b"h", ..valid }];
    for frame in strays {
        cluster.feed(1, Input::Packet { bytes: frame.encode().into() });
    }
    cluster.run(1);
    assert!(take_notes(&mut cluster).iter().all(Vec::is_empty));
    assert_eq!([1, 3].map(|id| cluster.nodes[&id].shared.notes.dropped), [4, 2]);
}

#[test]
fn a_node_without_the_capability_is_sent_no_note() {
    let mut cluster = group();
    let negotiation = &mut cluster.nodes.get_mut(&1).expect("it runs").shared.negotiation;
    let older = Capability { flags: !capability::NOTES, ring: negotiation.ring(), ..Capability::default() };
    negotiation.on_announcement(NodeId(2), older);
    send(&mut cluster, 1, 2, 2);
    assert_eq!(notes_in_flight(&cluster), 0);
}

#[test]
fn a_client_earns_its_notes_with_the_frames_of_the_ring() {
    let mut cluster = group();
    let flood = |cluster: &mut Cluster| {
        for _ in 0..1000 {
            send(cluster, 2, 1, 1);
        }
        cluster.run(1000);
        take_notes(cluster)[0].len()
    };
    assert_eq!([flood(&mut cluster), flood(&mut cluster)], [NOTE_BURST as usize, 0]);
    cluster.mcast(1, b"entry", Guarantee::Agreed);
    cluster.run(10);
    assert_eq!(flood(&mut cluster), 2);
}
