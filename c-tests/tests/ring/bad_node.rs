//! A single faulty node must not take healthy nodes out of the ring. This is tested in a ring with corosync, and in a
//! ring of only evensong nodes, which uses leases for membership.

use c_tests::lab::Engine::{self, Corosync, Evensong};
use c_tests::lab::{Config, Group, Lab};

/// Injects a fault on node 2 while all members send. Nodes 1 and 3 must stay together, and node 2 must rejoin after the
/// repair.
fn without_node_2(config: Config, engines: [Engine; 3], fault: impl Fn(&Lab)) {
    let Some(lab) = Lab::new(3).filter(|_| Corosync.is_available()) else { return };
    lab.configure(config.totem("token_coefficient: 0"));
    lab.form(&engines);
    lab.disable_gso();
    lab.pin_neighbours();
    let mut group = Group::join(&lab, "talk", &[1, 2, 3]);
    group.talk(&[0, 1, 2], 20, 5000);
    fault(&lab);
    group.wait_for_members(&[0, 2]);
    (1..=3).for_each(|number| lab.loss(number, 0));
    group.wait_for_members(&[0, 1, 2]);
    for member in [0, 2] {
        let left = group.stream(member).departures();
        assert_eq!(left.len(), 1, "only node 2 may leave: {left:?}\n{}", lab.log_tails());
    }
}

/// Makes nodes 1 and 3 drop the UDP packets from node 2 that match this nftables condition.
fn drop_from_node_2(lab: &Lab, condition: &str) {
    let rule = format!("add rule netdev lab loss ether saddr 02:00:00:00:00:02 meta l4proto udp {condition} drop\n");
    [1, 3].into_iter().for_each(|number| lab.rules(number, &rule));
}

#[test]
fn beside_corosync_only_the_node_that_receives_nothing_is_removed() {
    let drop_all = |lab: &Lab| lab.rules(2, "add rule netdev lab loss drop\n");
    without_node_2(Config::default().token(600), [Corosync, Evensong, Evensong], drop_all);
}

/// Guards against one lossy node stopping all delivery.
#[test]
fn a_leased_ring_removes_a_node_with_heavy_loss() {
    let fault = |lab: &Lab| {
        lab.loss(2, 80);
        drop_from_node_2(lab, "numgen random mod 100 < 80");
    };
    without_node_2(Config::default().transport("udpu").token(1500), [Evensong; 3], fault);
}
