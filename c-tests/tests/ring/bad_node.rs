//! One bad node, in a ring with corosync and in a leased one.

use c_tests::lab::Engine::{self, Corosync, Evensong};
use c_tests::lab::{Config, Group, Lab};

/// Node 2 goes bad while all talk. Nodes 1 and 3 must go on together, and node 2 must return afterwards.
fn without_node_2(config: Config, engines: [Engine; 3], fault: impl Fn(&Lab)) {
    let Some(lab) = Lab::new(3).filter(|_| Corosync.is_here()) else { return };
    lab.configure(config.totem("token_coefficient: 0"));
    lab.form(&engines);
    lab.single();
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

/// Nodes 1 and 3 drop the packets of node 2 that match.
fn drop_from_node_2(lab: &Lab, condition: &str) {
    let rule = format!("add rule netdev lab loss ether saddr 02:00:00:00:00:02 meta l4proto udp {condition} drop\n");
    [1, 3].into_iter().for_each(|number| lab.rules(number, &rule));
}

#[test]
fn beside_corosync_a_node_that_receives_nothing_is_the_only_one_to_go() {
    let drop_all = |lab: &Lab| lab.rules(2, "add rule netdev lab loss drop\n");
    without_node_2(Config::default().token(600), [Corosync, Evensong, Evensong], drop_all);
}

#[test]
fn case_r01_a_leased_ring_goes_on_without_a_node_with_heavy_loss() {
    let fault = |lab: &Lab| {
        lab.loss(2, 80);
        drop_from_node_2(lab, "numgen random mod 100 < 80");
    };
    without_node_2(Config::default().transport("udpu").token(1500), [Evensong; 3], fault);
}
