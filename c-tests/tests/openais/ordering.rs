//! Statically linked ("static") clients and those that use evensong's libraries ("native") share one group and one
//! order on three nodes, also through a partition.

use c_tests::compile::source;
use c_tests::lab::stream::Event;
use c_tests::lab::{Engine, Group, Lab};
use c_tests::{compile, Against};

use crate::{client, cluster, eventually, JULY_2005};

/// Splits node 3 off and merges it again while `members` send.
fn partition(lab: &Lab, group: &mut Group, members: &[usize]) {
    let exchange = |group: &mut Group, side: &[usize]| {
        group.wait_for_members(side);
        let count = group.stream(side[0]).count();
        group.wait_for_messages(&side[..1], count + 70 * side.len() as u64);
    };
    group.wait_for_members(members);
    group.settle(members);
    group.talk(members, 100, 0);
    exchange(group, members);
    lab.split(&[&[1, 2], &[3]]);
    let (minority, majority): (Vec<usize>, Vec<usize>) = members.iter().partition(|member| group.node(**member) == 3);
    exchange(group, &majority);
    exchange(group, &minority);
    lab.heal();
    exchange(group, members);
    group.settle(members);
    group.check();
}

/// A member's messages, one event each, and its configuration changes, from the first message on. Ring events are left
/// out, because most static clients see no ring ids.
fn history(group: &mut Group, member: usize) -> Vec<Event> {
    let events = group.stream(member).events.iter().skip_while(|event| !matches!(event, Event::Row { .. }));
    let singly = |event: &Event| match *event {
        Event::Row { sender, first, count } => {
            (first..first + count).map(|first| Event::Row { sender, first, count: 1 }).collect()
        }
        Event::View { .. } => vec![event.clone()],
        Event::Ring(..) | Event::Mark(..) => Vec::new(),
    };
    events.flat_map(singly).collect()
}

/// Asserts that each of `members` saw the same history as the native client on its node. The native clients, which use
/// evensong's own library, are members 0 to 2.
fn expect_native_history(group: &mut Group, members: &[usize]) {
    for &member in members {
        let native = group.node(member) - 1;
        let what = format!("member {member} has the history of the native client on its node");
        eventually(&what, || history(group, member) == history(group, native));
    }
}

/// Runs native and static cpg clients through a partition. `clients` has the release and word size of each static one.
fn cpg(settings: &str, clients: &[(u32, u32)]) {
    let Some(lab) = cluster(3, settings) else { return };
    let mut group = Group::join(&lab, "mixed", &[1, 2, 3]);
    for (node, (release, bits)) in lab.nodes().iter().cycle().zip(clients) {
        group.add_executable(node, &client("cpg", *release, *bits));
    }
    let members: Vec<usize> = (0..3 + clients.len()).collect();
    partition(&lab, &mut group, &members);
    expect_native_history(&mut group, &members[3..]);
    group.say(3, "leave");
    group.kill(4);
    group.wait_for_members(&[&members[..3], &members[5..]].concat());
}

#[test]
fn cpg_formats_that_are_detected() {
    cpg("", &[(803, 32), (805, 64), (802, 64), (730, 32), (760, 64), (770, 32)]);
}

#[test]
fn cpg_without_flow_control_fields() {
    cpg("openais_cpg_flow_control: no", &[(800, 32), (801, 64), (750, 64)]);
}

#[test]
fn cpg_clients_of_all_ipc_protocols_record_identical_streams() {
    let Some(lab) = cluster(3, "").filter(|_| Engine::Corosync.is_available()) else { return };
    let mut group = Group::join(&lab, "mixed", &[1, 2, 3]);
    let clients = [(1410, 32), (805, 64), (806, 32), (1000, 64), (1210, 64), (1270, 64), (920, 32)];
    for (node, (release, bits)) in lab.nodes().iter().cycle().zip(clients) {
        group.add_executable(node, &client("cpg", release, bits));
    }
    let libqb = compile(&source("lab/member.c"), Against::System);
    for node in &lab.nodes()[1..] {
        group.add_program(node, node.program(&libqb).corosync_peer());
    }
    let members: Vec<usize> = (0..3 + clients.len() + 2).collect();
    partition(&lab, &mut group, &members);
    expect_native_history(&mut group, &members[3..]);
    eventually("corosync 1.4 reports the ring of the native client", || {
        group.stream(3).ring() == group.stream(0).ring()
    });
}

/// evs identifies a sender only by its node, so only one client per node sends: the first two `clients`, and the native
/// client on node 1.
fn evs(clients: &[(u32, u32)]) {
    let Some(lab) = cluster(3, "") else { return };
    let mut group = Group::join_evs(&lab, &[1, 2, 3]);
    for (node, (release, bits)) in [3, 2, 1].into_iter().zip(clients) {
        group.add_executable(lab.node(node), &client("evs", *release, *bits));
    }
    group.wait_for_members(&[3, 4, 5]);
    partition(&lab, &mut group, &[0, 3, 4]);
    expect_native_history(&mut group, &[3, 4, 5]);
}

/// Before openais 0.77, the fields of an IPC header take 4 bytes each ("narrow"); later they take 8 ("wide").
#[test]
fn evs_with_narrow_headers() {
    evs(&[(JULY_2005, 32), (JULY_2005, 64), (760, 32)]);
}

#[test]
fn evs_with_wide_headers() {
    evs(&[(800, 32), (805, 64), (805, 32)]);
}

#[test]
fn evs_over_shared_memory() {
    evs(&[(806, 64), (1410, 64), (1000, 32)]);
}
