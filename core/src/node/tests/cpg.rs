//! Tests cpg on a single node, with and without building frames. The expected results were observed by running a C
//! client against corosync 3.1.7.

use evensong_proto::ids::ClientId;
use evensong_proto::{CpgConfchg, CpgMember, IterationKind, Part, ReplyBody, Request, Service, Status};

use crate::input::Input;
use crate::node::tests::{answer, deliver, first_config, member, name, reply, Bench, Seen};
use crate::output::Output;
use crate::service::cpg::ITERATIONS_MAX;

/// A group change for the client `to`. The lists hold pids, and `left` also a reason for each: 2 for `cpg_leave`, and 5
/// for a disconnect.
fn confchg(to: u32, group: &str, members: &[u32], left: &[(u32, u32)], joined: &[u32]) -> Seen {
    let change = CpgConfchg {
        group: *name(group),
        members: members.iter().map(|pid| member(*pid, 0)).collect(),
        left: left.iter().map(|(pid, reason)| member(*pid, *reason)).collect(),
        joined: joined.iter().map(|pid| member(*pid, 1)).collect(),
    };
    Seen(Output::CpgConfchg { to: ClientId(to), change: change.into() }, vec![])
}

/// Runs `test` on a node that builds no frames and on one that does, each with the cpg clients 1 to 5.
fn both(test: impl Fn(&mut Bench)) {
    for always_frame in [false, true] {
        let mut bench = Bench::new(always_frame);
        for client in 1..=5 {
            assert_eq!(bench.connect(client, Service::Cpg), []);
        }
        test(&mut bench);
    }
}

/// Iterates over groups through client 5, and returns the group name and the pid of each item.
fn items(bench: &mut Bench, kind: IterationKind, group: &str) -> Vec<(String, u32)> {
    let seen = bench.ask(5, Request::CpgIterationStart { kind, group: name(group) });
    let Output::Reply { reply: started, .. } = &seen[0].0 else { panic!("a reply expected") };
    let ReplyBody::Iteration(iteration) = started.body else { panic!("an iteration expected") };
    let mut out = Vec::new();
    loop {
        let seen = bench.ask(5, Request::CpgIterationNext { iteration });
        if seen == [reply(5, Status::NoSections)] {
            break;
        }
        let Output::Reply { reply, .. } = &seen[0].0 else { panic!("a reply expected") };
        let ReplyBody::IterationItem { group, pid, .. } = &reply.body else { panic!("an item expected") };
        out.push((String::from_utf8_lossy(group.bytes()).into_owned(), *pid));
    }
    let again = bench.ask(5, Request::CpgIterationNext { iteration });
    assert_eq!(again == [reply(5, Status::NoSections)], out.is_empty(), "a finished iteration must start again");
    assert_eq!(bench.ask(5, Request::CpgIterationEnd { iteration }), [reply(5, Status::Ok)]);
    assert_eq!(bench.ask(5, Request::CpgIterationNext { iteration }), [reply(5, Status::Library)]);
    out
}

#[test]
fn a_client_that_asks_for_transitional_configurations_gets_one_before_its_initial_ring() {
    both(|bench| {
        let flags = 1 | evensong_proto::request::JOIN_TRANSITIONAL;
        let seen = bench.ask(1, Request::CpgJoin { pid: 10, group: name("A"), flags });
        let rings = seen.iter().filter_map(|Seen(output, _)| match output {
            Output::CpgTotemConfchg { change, .. } => Some(change.transitional),
            _ => None,
        });
        assert_eq!(Vec::from_iter(rings), [true, false]);
    });
}

#[test]
fn the_join_reply_precedes_the_confchg() {
    both(|bench| {
        assert_eq!(bench.leave(1, 10, "A"), [reply(1, Status::NotExist)]);
        assert_eq!(bench.mcast(1, b"x"), []);
        // With `flags: 1`, the join also asks for the current ring membership.
        let initial = Output::CpgTotemConfchg { to: ClientId(1), change: first_config() };
        assert_eq!(
            bench.ask(1, Request::CpgJoin { pid: 10, group: name("A"), flags: 1 }),
            [reply(1, Status::Ok), confchg(1, "A", &[10], &[], &[10]), Seen(initial, vec![])]
        );
        assert_eq!(bench.join(1, 10, "A"), [reply(1, Status::Exist)]);
        assert_eq!(bench.join(1, 10, "B"), [reply(1, Status::Exist)]);
        assert_eq!(bench.join(2, 10, "A"), [reply(2, Status::Exist)]);
        assert_eq!(
            bench.join(2, 9, "A"),
            [reply(2, Status::Ok), confchg(1, "A", &[9, 10], &[], &[9]), confchg(2, "A", &[9, 10], &[], &[9])]
        );
        assert_eq!(bench.mcast(2, b"x"), [deliver(1, 9, b"x"), deliver(2, 9, b"x")]);
    });
}

#[test]
fn a_client_that_left_gets_no_events_and_can_join_again() {
    both(|bench| {
        bench.join(1, 10, "A");
        bench.join(2, 20, "A");
        assert_eq!(
            bench.leave(1, 10, "A"),
            [reply(1, Status::Ok), confchg(1, "A", &[20], &[(10, 2)], &[]), confchg(2, "A", &[20], &[(10, 2)], &[])]
        );
        assert_eq!(bench.leave(1, 10, "A"), [reply(1, Status::NotExist)]);
        assert_eq!(bench.mcast(1, b"x"), []);
        assert_eq!(bench.mcast(2, b"y"), [deliver(2, 20, b"y")]);
        assert_eq!(
            bench.join(3, 10, "A"),
            [reply(3, Status::Ok), confchg(2, "A", &[10, 20], &[], &[10]), confchg(3, "A", &[10, 20], &[], &[10])],
            "the process must be able to join again through another handle"
        );
        assert_eq!(
            bench.join(1, 10, "A"),
            [reply(1, Status::Exist)],
            "the join must fail, because the process is a member through its other handle"
        );
        assert_eq!(bench.join(1, 10, "B"), [reply(1, Status::Ok), confchg(1, "B", &[10], &[], &[10])]);
        assert_eq!(bench.leave(1, 10, "B"), [reply(1, Status::Ok), confchg(1, "B", &[], &[(10, 2)], &[])]);
        assert_eq!(items(bench, IterationKind::NameOnly, ""), [("A".into(), 0)]);
        bench.leave(3, 10, "A");
        assert_eq!(
            bench.join(1, 10, "A"),
            [reply(1, Status::Ok), confchg(2, "A", &[10, 20], &[], &[10]), confchg(1, "A", &[10, 20], &[], &[10])]
        );
        assert_eq!(
            bench.mcast(1, b"z"),
            [deliver(2, 10, b"z"), deliver(1, 10, b"z")],
            "clients must receive a message in the order in which they joined"
        );
        assert_eq!(bench.feed(Input::Disconnect { client: ClientId(1) }), [confchg(2, "A", &[20], &[(10, 5)], &[])]);
    });
}

#[test]
fn a_leave_that_names_another_group_is_refused() {
    both(|bench| {
        bench.join(3, 10, "C");
        bench.join(4, 10, "B");
        assert_eq!(bench.leave(4, 10, "C"), [reply(4, Status::NotExist)]);
        assert_eq!(bench.leave(4, 10, "none"), [reply(4, Status::NotExist)]);
        assert_eq!(bench.mcast(4, b"x"), [deliver(4, 10, b"x")], "a refused leave must keep the membership");
        assert_eq!(bench.mcast(3, b"x"), [deliver(3, 10, b"x")]);
        assert_eq!(bench.leave(4, 10, "B"), [reply(4, Status::Ok), confchg(4, "B", &[], &[(10, 2)], &[])]);
        bench.feed(Input::Disconnect { client: ClientId(4) });
        assert_eq!(items(bench, IterationKind::All, ""), [("C".into(), 10)]);
    });
}

#[test]
fn a_finalized_client_gets_no_events_but_stays_a_member_until_it_disconnects() {
    both(|bench| {
        bench.join(1, 10, "A");
        bench.join(2, 20, "A");
        assert_eq!(bench.ask(1, Request::CpgFinalize), [reply(1, Status::Ok)]);
        assert_eq!(bench.ask(1, Request::CpgFinalize), [reply(1, Status::BadHandle)]);
        assert_eq!(bench.mcast(2, b"x"), [deliver(2, 20, b"x")]);
        assert_eq!(bench.mcast(1, b"x"), []);
        assert_eq!(bench.join(3, 10, "A"), [reply(3, Status::TryAgain)], "pid 10 is a member until it disconnects");
        assert_eq!(bench.feed(Input::Disconnect { client: ClientId(1) }), [confchg(2, "A", &[20], &[(10, 5)], &[])]);
        assert_eq!(bench.join(3, 10, "A").len(), 3);
    });
}

#[test]
fn a_fragmented_message_is_interrupted_by_a_group_change() {
    both(|bench| {
        assert_eq!(bench.partial(1, Part::First, b"a"), [reply(1, Status::NotExist)]);
        bench.join(1, 10, "A");
        let seen = bench.partial(1, Part::First, b"a");
        assert_eq!(seen[0], reply(1, Status::Ok));
        assert!(matches!(seen[1].0, Output::CpgPartialDeliver { part: Part::First, total: 99, pid: 10, .. }));
        assert_eq!(seen[1].1, b"a");
        assert_eq!(bench.partial(1, Part::Continued, b"b").len(), 2);
        bench.join(2, 20, "A");
        assert_eq!(bench.partial(1, Part::Last, b"c"), [reply(1, Status::Interrupt)]);
        assert_eq!(bench.partial(1, Part::First, b"d").len(), 3);
        bench.leave(1, 10, "A");
        assert_eq!(bench.partial(1, Part::Last, b"d"), [reply(1, Status::Interrupt)]);
        assert_eq!(bench.partial(1, Part::First, b"d"), [reply(1, Status::NotExist)]);
    });
}

#[test]
fn iterations_have_the_order_of_corosync() {
    both(|bench| {
        for (client, pid, group) in [(1, 30, "A"), (2, 10, "B"), (3, 20, "A"), (4, 40, "A")] {
            bench.join(client, pid, group);
        }
        let all = [("A".into(), 20), ("A".into(), 40), ("A".into(), 30), ("B".into(), 10)];
        assert_eq!(items(bench, IterationKind::All, ""), all);
        assert_eq!(items(bench, IterationKind::OneGroup, "A"), all[..3]);
        assert_eq!(items(bench, IterationKind::OneGroup, "none"), []);
        assert_eq!(items(bench, IterationKind::NameOnly, ""), [("A".into(), 0), ("B".into(), 0)]);
        for _ in 0..ITERATIONS_MAX {
            bench.ask(5, Request::CpgIterationStart { kind: IterationKind::All, group: name("") });
        }
        assert_eq!(
            bench.ask(5, Request::CpgIterationStart { kind: IterationKind::All, group: name("") }),
            [reply(5, Status::NoResources)]
        );
    });
}

#[test]
fn membership_and_local() {
    both(|bench| {
        bench.join(1, 30, "A");
        bench.join(2, 10, "A");
        let members: Vec<CpgMember> = vec![member(10, 0), member(30, 0)];
        let asked = Request::CpgMembership { group: name("A") };
        assert_eq!(bench.ask(3, asked), [answer(3, ReplyBody::CpgMembership(members))]);
        let asked = Request::CpgMembership { group: name("none") };
        assert_eq!(bench.ask(3, asked), [answer(3, ReplyBody::CpgMembership(vec![]))]);
        assert_eq!(bench.ask(3, Request::CpgLocalGet), [answer(3, ReplyBody::NodeId(evensong_proto::ids::NodeId(1)))]);
    });
}

#[test]
fn member_lists_are_truncated_at_the_library_limit() {
    let mut bench = Bench::new(false);
    bench.logs.clear();
    for client in 0..130 {
        bench.connect(client, Service::Cpg);
        bench.join(client, 1000 + client, "A");
        assert_eq!(bench.logs.len(), usize::from(client >= 128), "only the 129th member must cause a log line");
    }
    assert!(bench.logs[0].starts_with("Group A has 129 members"), "{:?}", bench.logs);
    let seen = bench.ask(0, Request::CpgMembership { group: name("A") });
    let Output::Reply { reply, .. } = &seen[0].0 else { panic!("a reply expected") };
    let ReplyBody::CpgMembership(members) = &reply.body else { panic!("members expected") };
    assert_eq!(members.len(), 128);
    let seen = bench.feed(Input::Disconnect { client: ClientId(0) });
    assert_eq!(seen.len(), 129);
    let Output::CpgConfchg { change, .. } = &seen[0].0 else { panic!("a change expected") };
    assert_eq!(change.members.len(), 128);
}
