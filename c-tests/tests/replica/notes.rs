//! Replicas acknowledge by notes, and go on when the network drops those.

use c_tests::lab::{Engine, Lab};

use crate::store::{in_memory, Directories, Store, STARTS_EMPTY};
use crate::{cluster, config, ALL};

/// Matches the tag `evn1` of an unencrypted note, which follows the UDP header and 25 bytes of the frame.
const DROP_NOTES: &str = "add rule netdev lab loss meta l4proto udp @th,264,32 0x65766e31 drop\n";

fn delivered(lab: &Lab) -> u64 {
    lab.node(1).stat("stats.notes.delivered")
}

fn sent(lab: &Lab) -> u64 {
    lab.node(2).stat("stats.notes.sent") + lab.node(3).stat("stats.notes.sent")
}

/// Makes ten updates at a time on node 1, until a condition holds.
fn write_until(lab: &Lab, writer: &mut Store, rows: &mut Vec<u64>, what: &str, holds: impl Fn() -> bool) {
    lab.wait_until(what, || {
        let next = rows.len() as u64..rows.len() as u64 + 10;
        writer.add(next.clone());
        rows.extend(next);
        holds()
    });
}

/// The followers make no call, so only the writer's news or their own repair can bring them up to date.
fn await_followers(stores: &mut [Store; 3]) {
    let position = stores[0].number("position");
    for follower in &mut stores[1..] {
        follower.await_status("position", position);
    }
}

/// Each replica has exactly these rows, and has been told only of the first start.
fn expect_rows(stores: &mut [Store; 3], rows: &[u64]) {
    for store in stores {
        assert_eq!((store.rows(), store.number("losses")), (rows.to_vec(), STARTS_EMPTY));
    }
}

#[test]
fn updates_commit_by_notes_and_go_on_while_all_notes_are_lost() {
    let Some(lab) = cluster() else { return };
    let directories = Directories::new();
    let mut stores = Store::group(ALL.map(|node| directories.program(&lab, node)));
    let mut rows = Vec::new();
    write_until(&lab, &mut stores[0], &mut rows, "notes arrive", || delivered(&lab) >= 50);
    await_followers(&mut stores);

    lab.rules(1, DROP_NOTES);
    let delivered_before = delivered(&lab);
    let sent_before = sent(&lab);
    write_until(&lab, &mut stores[0], &mut rows, "notes are lost", || sent(&lab) >= sent_before + 10);
    await_followers(&mut stores);
    assert_eq!(delivered(&lab), delivered_before);

    lab.loss(1, 0);
    write_until(&lab, &mut stores[0], &mut rows, "notes arrive again", || delivered(&lab) >= delivered_before + 50);
    expect_rows(&mut stores, &rows);
}

#[test]
fn notes_are_encrypted_as_the_ring_is() {
    let Some(lab) = Lab::new(3) else { return };
    lab.configure(config().knet().crypto("aes256", "sha256"));
    lab.form(&[Engine::Evensong; 3]);
    // This rule would also find the tag behind the 14 bytes of knet's header, if a note were sent in the clear.
    lab.rules(1, &(DROP_NOTES.to_owned() + &DROP_NOTES.replace("264", "376")));
    let mut stores = Store::group(ALL.map(|node| in_memory(&lab, node)));
    let mut rows = Vec::new();
    write_until(&lab, &mut stores[0], &mut rows, "notes arrive", || delivered(&lab) >= 50);
    await_followers(&mut stores);
    // Two replicas in memory can start without the third, which is then not told of a first start.
    for store in &mut stores {
        assert_eq!((store.rows(), store.number("losses") & !STARTS_EMPTY), (rows.clone(), 0));
    }
}
