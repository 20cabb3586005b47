//! Replays, across nodes, the call patterns of real programs that use the SA Forum services: dlm, cmirror, fence_xvmd,
//! ocfs2, Asterisk and clvmd.

use crate::client::Client;
use crate::stable_cluster;

#[test]
fn checkpoints_of_the_cluster_daemons() {
    let Some(lab) = stable_cluster() else { return };
    let [mut one, mut two, mut three] = [1, 2, 3].map(|node| Client::on(&lab, node, "daemons", "join"));
    for sections in [0, 100, 7] {
        let retrieve = format!("dlm_retrieve {sections}");
        three.during(&retrieve, || two.during(&retrieve, || one.run(&format!("dlm_store {sections}"))));
    }
    one.run("cmirror_export 0, fence_xvmd 1, ocfs2_store");
    two.run("cmirror_export 1, fence_xvmd 2, ocfs2_load");
    three.run("cmirror_import, fence_xvmd 3");
    drop((one, two));
    three.run("ocfs2_gone");
}

#[test]
fn events_of_asterisk() {
    let Some(lab) = stable_cluster() else { return };
    let early = Client::on(&lab, 2, "evt", "subscribe");
    let publisher = Client::on(&lab, 1, "evt", "subscribe, retain 0");
    let late = Client::on(&lab, 3, "evt", "subscribe");
    // Events that were accepted outlive their publisher's process.
    drop(Client::on(&lab, 1, "evt", "open, burst 2000"));
    for mut subscriber in [early, publisher, late] {
        subscriber.run("receive 2000, unload");
    }
}

#[test]
fn locks_of_clvmd() {
    let Some(lab) = stable_cluster() else { return };
    let [mut one, mut two] = [1, 2].map(|node| Client::on(&lab, node, "lck", "open, shared"));
    let mut three = Client::on(&lab, 3, "lck", "open, exhaust_descriptors, busy");
    one.run("unlock, busy");
    three.during("exclusive", || two.run("unlock, close"));
    one.run("busy");
}

#[test]
fn large_sections_and_messages_cross_nodes() {
    let Some(lab) = stable_cluster() else { return };
    Client::on(&lab, 1, "ckpt", "open, write 3000000, oversized");
    Client::on(&lab, 2, "ckpt", "open, read 3000000");
    let (mut server, mut client) = (Client::on(&lab, 3, "msg", "own"), Client::on(&lab, 1, "msg", "connect"));
    server.during("receive 4194304", || client.run("send 4194304"));
    client.during("ask", || server.run("reply"));
}
