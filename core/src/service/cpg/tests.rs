//! Limits of the cpg service. Its behaviour is tested on whole nodes, in `node/tests/cpg.rs`.

use std::collections::VecDeque;

use super::*;

/// One node must not be able to exhaust the memory of all others.
#[test]
fn the_processes_of_a_remote_node_are_limited() {
    let (mut cpg, mut outputs) = (Cpg::new(NodeId(1)), VecDeque::new());
    let group = GroupName::new(b"A").expect("a short name");
    let join = |pid| Membership { group, pid, reason: 0 };
    let many = PROCESSES_MAX as u32 + 9;
    (0..many).for_each(|pid| cpg.on_join(NodeId(2), &join(pid), &mut outputs));
    assert_eq!(cpg.groups.processes().count(), PROCESSES_MAX);
    // The limit applies to each remote node separately, so node 3 can still add a process. So can the local node 1.
    [1, 3].iter().for_each(|node| cpg.on_join(NodeId(*node), &join(7), &mut outputs));
    assert_eq!(cpg.groups.processes().count(), PROCESSES_MAX + 2);
    cpg.config = Arc::new(TotemConfchg { members: [1, 2, 3].map(NodeId).into(), ..TotemConfchg::clone(&cpg.config) });
    assert_eq!(Vec::from_iter(cpg.refusals()), [Refusal::GroupsFull { node: NodeId(2), limit: PROCESSES_MAX }]);
    cpg.on_leave(NodeId(2), &join(0), &mut outputs);
    assert_eq!(cpg.refusals().count(), 0);
    // The limit also applies to the processes that a node reports in its joinlists.
    let list: Vec<_> = (0..many).map(|pid| (pid, group)).collect();
    list.chunks(4096).for_each(|part| cpg.on_joinlist(NodeId(2), part.to_vec()));
    assert_eq!(cpg.change.reported.len(), PROCESSES_MAX);
}
