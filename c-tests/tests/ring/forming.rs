//! Rings of various sizes form, lose nodes through a clean stop and a crash, and take them back.

use c_tests::lab::{Engine, Group, Lab};

use super::loaded_ring;

/// All nodes start at once. Then one stops cleanly and one is killed, and each restarts. Clients of cpg and evs check
/// their messages throughout.
fn form_and_restart(nodes: usize) {
    let Some((lab, talkers)) = loaded_ring(nodes) else { return };
    let all: Vec<usize> = (0..nodes).collect();
    let numbers: Vec<usize> = (1..=nodes).collect();
    let mut groups = [(talkers, all.clone()), (Group::join_evs(&lab, &numbers), all.clone())];
    groups[1].0.talk(&all, 30, 0);
    groups[0].0.wait_for_messages(&all, 500);
    // First the representative stops cleanly, and then the last node is killed.
    for (lost, orderly) in [(0, true), (nodes - 1, false)] {
        let node = lab.node(lost + 1);
        match orderly {
            true => assert!(node.stop().0.success()),
            false => node.kill(),
        }
        for (group, present) in &mut groups {
            present.retain(|member| group.node(*member) != lost + 1);
            if !present.is_empty() {
                group.wait_for_members(present);
            }
        }
        node.restart();
        for ((group, present), rate) in groups.iter_mut().zip([300, 30]) {
            present.push(group.add(node));
            group.wait_for_members(present);
            group.talk(present, rate, 0);
        }
    }
    for (group, present) in &mut groups {
        group.settle(present);
        group.check();
    }
}

#[test]
fn one_node() {
    form_and_restart(1);
}

#[test]
fn two_nodes() {
    form_and_restart(2);
}

#[test]
fn three_nodes() {
    form_and_restart(3);
}

#[test]
fn five_nodes() {
    form_and_restart(5);
}

#[test]
fn eight_nodes() {
    form_and_restart(8);
}

#[test]
fn a_node_joins_an_idle_ring_and_a_ring_of_one() {
    let Some(lab) = Lab::new(3) else { return };
    let mut last = None;
    for number in [2, 3, 1] {
        lab.node(number).start(Engine::Evensong);
        let running: Vec<usize> = (1..=3).filter(|number| lab.node(*number).is_running()).collect();
        let ring = lab.wait_for_ring(&running);
        assert!(last < Some(ring), "{ring:?} after {last:?}");
        last = Some(ring);
    }
}
