//! Nodes that pause and resume, restart repeatedly, or lose their route to the others.

use std::time::{Duration, Instant};

use c_tests::lab::{address, Config};

use super::{loaded_ring, loaded_ring_with};

#[test]
fn a_paused_node_is_removed_and_rejoins() {
    let Some((lab, mut group)) = loaded_ring(3) else { return };
    for number in [1, 3, 2] {
        group.wait_for_messages(&[0, 1, 2], 300);
        lab.node(number).pause();
        let others: Vec<usize> = (0..3).filter(|member| member + 1 != number).collect();
        group.wait_for_members(&others);
        lab.node(number).resume();
        lab.node(number).wait_for_log("Corosync main process was not scheduled (@");
        group.wait_for_members(&[0, 1, 2]);
    }
    group.settle(&[0, 1, 2]);
    group.check();
}

#[test]
fn a_short_pause_causes_no_membership_change() {
    // With short timeouts, a busy host alone would change the ring. This is corosync's default.
    let Some((lab, mut group)) = loaded_ring_with(3, Config::default().token(3000)) else { return };
    let ring = lab.wait_for_ring(&[1, 2, 3]);
    for _ in 0..5 {
        lab.node(2).pause();
        std::thread::sleep(Duration::from_millis(240));
        lab.node(2).resume();
        let count = group.stream(0).count();
        group.wait_for_messages(&[0, 1, 2], count + 300);
    }
    group.settle(&[0, 1, 2]);
    group.check();
    assert_eq!(lab.wait_for_ring(&[1, 2, 3]), ring);
}

#[test]
fn a_node_that_restarts_repeatedly_rejoins_each_time() {
    let Some((lab, mut group)) = loaded_ring(3) else { return };
    let mut present = vec![0, 1, 2];
    for round in 0..8 {
        // Every other round restarts the representative.
        let node = lab.node([1, 3][round % 2]);
        node.kill();
        node.restart();
        present.retain(|member| group.node(*member) != node.number());
        present.push(group.add(node));
        group.wait_for_members(&present);
        group.talk(&present, 300, 0);
    }
    group.settle(&present);
    group.check();
}

#[test]
fn an_interface_goes_down_and_comes_up() {
    let Some((lab, mut group)) = loaded_ring(3) else { return };
    for number in [3, 1] {
        lab.unplug(number);
        let others: Vec<usize> = (0..3).filter(|member| member + 1 != number).collect();
        group.wait_for_members(&others);
        group.wait_for_members(&[number - 1]);
        lab.plug(number);
        group.wait_for_members(&[0, 1, 2]);
    }
    group.settle(&[0, 1, 2]);
    group.check();
}

/// Node 3 and then the representative lose their network for a few seconds. `lose` and `regain` are shell commands for
/// that node, in which `NODE` stands for its address and `NET` for the lab's subnet.
fn loses_network(lose: &str, regain: &str) {
    let Some((lab, mut group)) = loaded_ring(3) else { return };
    group.talk(&[0, 1, 2], 300, 1000);
    for number in [3, 1] {
        let node = lab.node(number);
        let run = |command: &str| {
            node.shell(&command.replace("NODE", &address(number)).replace("NET", &format!("{}/24", address(0))))
        };
        run(lose);
        let others: Vec<usize> = (0..3).filter(|member| member + 1 != number).collect();
        group.wait_for_members(&others);
        let (used, since, count) = (node.processor_time(), Instant::now(), group.stream(others[0]).count());
        std::thread::sleep(Duration::from_secs(3));
        let (used, took) = (node.processor_time() - used, since.elapsed());
        group.wait_for_messages(&others, count + 600);
        assert!(used < took / 10, "the daemon is busy without a network: {used:?} in {took:?}\n{}", node.log());
        run(regain);
        group.wait_for_members(&[0, 1, 2]);
    }
    group.settle(&[0, 1, 2]);
    group.check();
}

#[test]
fn an_address_is_removed_and_restored() {
    loses_network("ip addr del NODE/24 dev eth0", "ip addr add NODE/24 broadcast + dev eth0");
}

#[test]
fn a_route_is_removed_and_restored() {
    loses_network("ip route del NET dev eth0", "ip route add NET dev eth0 proto kernel scope link src NODE");
}

#[test]
fn an_unreachable_route_is_added_and_removed() {
    let route = format!("unreachable {}/25", address(0));
    loses_network(&format!("ip route add {route}"), &format!("ip route del {route}"));
}

/// The firewall rejects both the node's own packets and those that other nodes send to it, so each sender gets an error
/// at once.
#[test]
fn a_firewall_rejects_everything() {
    let chain =
        |hook: &str| format!("chain {hook} {{ type filter hook {hook} priority 0; meta l4proto udp reject; }};");
    let table = format!("table inet wall {{ {} {} }}", chain("input"), chain("output"));
    loses_network(&format!("nft '{table}'"), "nft delete table inet wall");
}
