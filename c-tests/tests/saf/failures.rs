//! The SA Forum services with dead processes and nodes, partitions, and ring members that lack these services.

use c_tests::lab::{Config, Engine, Group, DEEP_QUEUE};

use crate::client::Client;
use crate::{cluster, stable_cluster};

#[test]
fn a_killed_process_releases_locks_and_queues() {
    let Some(lab) = stable_cluster() else { return };
    let holder = Client::on(&lab, 1, "lck", "open 1, exclusive, open 2, orphan");
    let mut waiter = Client::on(&lab, 2, "lck", "open 1, busy");
    waiter.during("exclusive", || drop(holder));
    waiter.run("open 2, purge, exclusive");
    drop(Client::on(&lab, 1, "msg", "own, send 10, send 20, receive 10"));
    Client::on(&lab, 3, "msg", "own, receive 20");
}

#[test]
fn a_killed_node_loses_its_references_and_rejoins_with_the_state() {
    let Some(lab) = cluster(Config::default(), [Engine::Evensong; 3]) else { return };
    // The tracking flags: 2 is `SA_TRACK_CHANGES`, and 4 is `SA_TRACK_CHANGES_ONLY`.
    let mut trackers = ["track 2", "track 4"].map(|step| Client::on(&lab, 2, "clm", step));
    let mut writer = Client::on(&lab, 1, "ckpt", "open, write 1500000");
    let _victims =
        [("lck", "open, exclusive"), ("msg", "own, send 10"), ("evt", "open, retain 0"), ("daemons", "ocfs2_store")]
            .map(|(program, steps)| Client::on(&lab, 1, program, steps));
    let mut waiter = Client::on(&lab, 3, "lck", "open, busy");
    waiter.during("exclusive", || lab.node(1).kill());
    writer.run("disconnected");
    trackers.iter_mut().for_each(|tracker| tracker.run("left 1"));
    Client::on(&lab, 2, "daemons", "ocfs2_gone");

    lab.node(1).restart();
    trackers.iter_mut().for_each(|tracker| tracker.run("joined 1"));
    // Node 2 publishes right after the join, as Asterisk does to resend its state. The restarted node must receive this
    // event, and also the one that was retained before its crash.
    Client::on(&lab, 2, "evt", "open, retain 1");
    Client::on(&lab, 1, "evt", "subscribe, receive 1");
    Client::on(&lab, 1, "ckpt", "open, read 1500000");
    Client::on(&lab, 1, "msg", "own, receive 10");
    Client::on(&lab, 1, "lck", "open, busy");
}

#[test]
fn a_clean_stop_delivers_the_published_events() {
    let Some(lab) = stable_cluster() else { return };
    let mut subscriber = Client::on(&lab, 2, "evt", "subscribe, retain 0");
    let mut publisher = Client::on(&lab, 1, "evt", "open");
    lab.uplink(1).shape(5, DEEP_QUEUE);
    publisher.run("burst 2000");
    assert!(lab.node(1).stop().0.success());
    subscriber.run("receive 2000");
}

/// The writes would take several minutes.
#[test]
fn a_clean_stop_does_not_wait_for_a_client_that_keeps_writing() {
    let Some(lab) = stable_cluster() else { return };
    let mut subscriber = Client::on(&lab, 2, "evt", "subscribe, retain 0");
    let mut publisher = Client::on(&lab, 1, "evt", "open");
    let mut writer = Client::on(&lab, 1, "ckpt", "open");
    lab.uplink(1).shape(20, DEEP_QUEUE);
    // This waits only for the first write.
    writer.run(&["write 100000"; 3000].join("\n"));
    publisher.run("burst 100");
    assert!(lab.node(1).stop().0.success());
    subscriber.run("receive 100");
}

#[test]
fn the_quorate_side_wins_a_merge() {
    let Some(lab) = cluster(Config::default(), [Engine::Evensong; 3]) else { return };
    let mut loser = Client::on(&lab, 1, "lck", "open, exclusive");
    let mut winner = Client::on(&lab, 2, "lck", "open, busy");
    let [mut minority, mut majority] = [1, 3].map(|node| Client::on(&lab, node, "ckpt", "open, write 10"));
    let mut subscriber = Client::on(&lab, 1, "evt", "subscribe, retain 0");
    winner.during("exclusive", || lab.split(&[&[1], &[2, 3]]));
    lab.wait_for_ring(&[1]);
    Client::on(&lab, 1, "lck", "open 1, inquorate");
    Client::on(&lab, 2, "evt", "open, retain 1");
    majority.run("write 20");
    minority.run("write 30, write 40");

    lab.heal();
    lab.wait_for_ring(&[1, 2, 3]);
    loser.run("lost, open, busy");
    winner.run("unlock");
    majority.run("read 20");
    minority.run("open, read 20");
    subscriber.run("retain 2, receive 2");
}

#[test]
fn a_corosync_node_is_not_disturbed() {
    if !Engine::Corosync.is_available() {
        return;
    }
    let engines = [Engine::Corosync, Engine::Evensong, Engine::Evensong];
    let Some(lab) = cluster(Config::default().token(5000), engines) else { return };
    for service in ["ckpt", "clm", "evt", "lck", "msg"] {
        Client::on(&lab, 2, service, "calls 2");
    }
    Client::on(&lab, 2, "ckpt", "open, write 2000000");
    lab.node(3).stop();
    lab.wait_for_ring(&[1, 2]);
    lab.node(3).restart();
    lab.wait_for_ring(&[1, 2, 3]);
    Client::on(&lab, 3, "ckpt", "open, read 2000000");
    let mut group = Group::join(&lab, "talk", &[1, 2, 3]);
    group.settle(&[0, 1, 2]);
    group.check();
    assert!(lab.node(1).log().lines().count() < 200, "{}", lab.log_tails());
}
