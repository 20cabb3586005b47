//! Tests the rules that combine the members' findings into problems. The system tests in `c-tests/tests/diagnosis`
//! check that real faults produce those findings.

use super::*;
use crate::health::summary::Kind::*;

fn layout(nodes: u32) -> Layout {
    let listed = |id: u32| Listed {
        name: format!("n{id}"),
        hosts: [0, 1].map(|link| (link, format!("10.0.{link}.{id}"))).into(),
    };
    Layout {
        ports: [(0, 5405), (1, 5406)].into(),
        nodes: (1..=nodes).map(|id| (id, listed(id))).collect(),
        ..Layout::default()
    }
}

/// A finding: its reporter, kind, link and peers.
type Seen<'a> = (u32, Kind, Option<u8>, &'a [u32]);

fn summaries(members: u32, seen: &[Seen<'_>]) -> Vec<Summary> {
    let finding =
        |(_, kind, link, peers): &Seen<'_>| Finding { link: *link, peers: peers.to_vec(), ..Finding::new(*kind, "") };
    let summary =
        |node| Summary { findings: seen.iter().filter(|it| it.0 == node).map(finding).collect(), ..Summary::default() };
    (1..=members).map(summary).collect()
}

fn diagnose_summaries(layout: &Layout, summaries: &[Summary]) -> Vec<Problem> {
    let members =
        summaries.iter().zip(1..).map(|(summary, node)| Member { node, summary: Some(summary), ..Member::default() });
    diagnose(&Cluster {
        layout,
        ring: 0,
        members: members.collect(),
        votes: None,
        tracked_votes: 0,
        awaited_tie_breaker: None,
        replica_groups: Default::default(),
        withheld: None,
        has_device: false,
        observed: Vec::new(),
    })
}

/// Asserts that the findings `seen` yield exactly one problem, of this `kind`, which names the `blamed` nodes and
/// contains `words`. The nodelist has the ids 1 to `nodes`, and the ring the ids 1 to `members`.
#[track_caller]
fn expect(members: u32, nodes: u32, seen: &[Seen<'_>], kind: Kind, blamed: &[u32], words: &str) {
    let problems = diagnose_summaries(&layout(nodes), &summaries(members, seen));
    let [problem] = &problems[..] else { panic!("{problems:#?}") };
    let text = format!("{}. {}", problem.what, problem.advice);
    assert!(problem.kind == kind && problem.nodes == blamed && text.contains(words), "{problem:#?}");
}

#[test]
fn the_member_that_most_others_blame_for_stalls_is_named_with_the_remedy() {
    let seen: [Seen<'_>; 3] = [(1, Stalling, None, &[3]), (2, Stalling, None, &[3]), (3, Stalling, None, &[1])];
    expect(3, 3, &seen, Stalling, &[3], "evensong.stall_budget_ms");
}

#[test]
fn a_probation_counts_down_although_the_other_summaries_lag() {
    let seen = [1, 2].map(|node| [(node, Probation, None, &[3][..]), (node, Heard, None, &[3])]).concat();
    let mut summaries = summaries(2, &seen);
    (summaries[0].findings[0].figure, summaries[1].findings[0].figure) = (9, 6);
    assert!(diagnose_summaries(&layout(3), &summaries)[0].what.contains("needs 6 s more"));
}

#[test]
fn a_returning_node_shows_its_own_probation() {
    let problems =
        diagnose_summaries(&layout(3), &summaries(1, &[(1, Heard, None, &[2, 3]), (1, Probation, None, &[])]));
    assert!(problems.iter().map(|it| (it.kind, &it.nodes[..])).eq([(Apart, &[2, 3][..]), (Probation, &[1])]));
    assert!(problems[1].what.starts_with("n1 is on probation"), "{problems:#?}");
}

#[test]
fn a_link_fault_is_located_at_a_node_a_pair_or_the_switch() {
    let down = |reporter, peers: &'static [u32]| (reporter, LinkDown, Some(1), peers);
    expect(
        3,
        3,
        &[down(1, &[3]), down(2, &[3]), down(3, &[1, 2])],
        LinkDown,
        &[3],
        "Link 1 to n3 is down; traffic uses another",
    );
    expect(
        3,
        3,
        &[down(1, &[2, 3])],
        LinkDown,
        &[1],
        "between 10.0.1.1 and 10.0.1.2, and that firewalls admit UDP port 5406",
    );
    expect(3, 3, &[down(1, &[3]), down(3, &[1])], LinkDown, &[1, 3], "between n1 and n3 is down");
    expect(3, 3, &[down(1, &[2, 3]), down(2, &[3])], LinkDown, &[1, 2, 3], "between all members");
}

#[test]
fn overload_explains_the_slow_links_of_its_node_and_no_others() {
    let (slow, busy) = ((1, Slow, Some(0), &[2, 3][..]), [1, 3].map(|node| (node, Overloaded, None, &[][..])));
    expect(3, 3, &[slow, (3, Lossy, Some(0), &[2]), busy[0], busy[1]], Overloaded, &[1, 3], "n1, n3 are overloaded");
    let problems = diagnose_summaries(&layout(3), &summaries(3, &[slow, busy[1]]));
    assert!(problems.iter().map(|it| (it.kind, &it.nodes[..])).eq([(Slow, &[1, 2][..]), (Overloaded, &[3])]));
}

#[test]
fn the_most_specific_end_of_a_link_explains_it() {
    let (down, one_way) = ((3, LinkDown, Some(1), &[1, 2][..]), [1, 2].map(|node| (node, OneWay, Some(1), &[3][..])));
    expect(3, 3, &[one_way[0], one_way[1], down], OneWay, &[3], "the firewall on n3 admits UDP port 5406");
    let others = [1, 2].map(|node| (node, LinkDown, Some(1), &[3][..]));
    expect(3, 3, &[others[0], others[1], (3, Refused, Some(1), &[1, 2])], Refused, &[3], "n3 cannot send to n1, n2");
    expect(3, 3, &[others[0], others[1], (3, LocalLink, Some(1), &[])], LocalLink, &[3], "Link 1 is unusable on n3");
}

/// A fault is blamed on the smaller side, even if only one path shows it. A stopped node counts for neither side, and
/// in a tie the absent node is blamed.
#[test]
fn a_lone_node_blames_itself_if_both_other_nodes_may_be_behind_the_fault() {
    let blamed = |seen: &[Seen<'_>]| {
        let problems = diagnose_summaries(&layout(3), &summaries(1, seen));
        problems.into_iter().find(|problem| problem.kind == DataPath).expect("no problem has this kind").nodes
    };
    assert_eq!(blamed(&[(1, Heard, None, &[2, 3]), (1, DataPath, None, &[2])]), [1]);
    assert_eq!(blamed(&[(1, Heard, None, &[2, 3]), (1, DataPath, None, &[2, 3])]), [1]);
    assert_eq!(blamed(&[(1, Heard, None, &[2]), (1, DataPath, None, &[2]), (1, Silent, None, &[3])]), [1]);
    assert_eq!(blamed(&[(1, Heard, None, &[2]), (1, DataPath, None, &[2]), (1, Stopped, None, &[3])]), [2]);
}

#[test]
fn evidence_of_a_running_node_outranks_why_it_left() {
    let stopped = (1, Stopped, None, &[3][..]);
    expect(2, 3, &[], NeverSeen, &[3], "UDP ports 5405, 5406");
    expect(2, 3, &[stopped, (2, Silent, None, &[3])], Stopped, &[3], "clean shutdown");
    expect(
        2,
        3,
        &[stopped, (1, WrongKey, Some(0), &[3]), (2, WrongKey, Some(0), &[3])],
        WrongKey,
        &[3],
        "from n1 to n3",
    );
    expect(2, 3, &[stopped, (2, Heard, None, &[3])], PartialConnectivity, &[1, 3], "between n1 and n3");
    expect(2, 3, &[stopped, (2, Heard, None, &[3]), (1, Heard, None, &[3])], Apart, &[3], "n3 is running");
    // A fault on only one of the two links does not explain the absence.
    expect(2, 3, &[stopped, (1, Unresolved, Some(1), &[3])], Stopped, &[3], "offline");
}

#[test]
fn a_lone_node_suspects_itself_first() {
    expect(1, 3, &[(1, WrongKey, Some(0), &[2, 3])], WrongKey, &[1], "from n2 to n1");
    expect(1, 2, &[(1, WrongKey, Some(0), &[2])], WrongKey, &[1, 2], "If n1 is the one that has changed");
    let knet = Layout { transport: crate::net::TransportKind::Knet, ..layout(3) };
    let problems = diagnose_summaries(&knet, &summaries(1, &[(1, Incompatible, Some(0), &[2])]));
    assert!(problems.iter().any(|it| it.nodes == [1] && it.advice.starts_with("Give n1 the")), "{problems:?}");
    expect(1, 3, &[(1, Silent, None, &[2, 3])], NoContact, &[1], "this node's cable");
    expect(1, 3, &[(1, Silent, None, &[2, 3])], NoContact, &[1], "virtual machine, it may have been paused");
    expect(2, 3, &[(1, Silent, None, &[3])], Silent, &[3], "A paused virtual machine");
    expect(1, 3, &[(1, Stopped, None, &[2, 3])], Stopped, &[2, 3], "n2, n3 are offline");
}

#[test]
fn findings_about_peers_hold_for_their_ring_only() {
    let mut all = summaries(2, &[(2, LinkDown, Some(0), &[1]), (2, KeyChanged, None, &[])]);
    all[1].ring = 4;
    assert!(diagnose_summaries(&layout(2), &all).iter().map(|problem| problem.kind).eq([KeyChanged]));
}

#[test]
fn without_a_nodelist_a_node_is_missed_if_any_member_remembers_it() {
    let all = summaries(2, &[(2, Crashed, None, &[7])]);
    assert!(diagnose_summaries(&layout(2), &all).is_empty());
    let problems = diagnose_summaries(&Layout { discovery: true, ..layout(0) }, &all);
    assert!(problems[0].nodes == [7] && problems[0].advice.ends_with("corosync-cfgtool -R"), "{problems:?}");
}

#[test]
fn the_minority_has_the_wrong_setting() {
    let mut all = summaries(3, &[]);
    for (summary, token) in all.iter_mut().zip(["9", "3", "3"]) {
        summary.settings.insert("totem.token".to_owned(), token.to_owned());
    }
    // A setting that only one member reports, as a later release might, is not a difference.
    all[2].settings.insert("a later one".to_owned(), String::new());
    let problems = diagnose_summaries(&layout(3), &all);
    assert!(problems
        .iter()
        .map(|it| &it.what)
        .eq(["Settings on n1 differ from those on n2: totem.token is 9 instead of 3"]));
}

#[test]
fn early_in_a_rollout_the_unapplied_files_explain_the_difference() {
    let mut all = summaries(3, &[(2, FileChanged, None, &[]), (3, FileChanged, None, &[])]);
    for (summary, token) in all.iter_mut().zip(["9", "3", "3"]) {
        summary.settings.insert("totem.token".to_owned(), token.to_owned());
    }
    let mut kinds = |changed: [&str; 2]| {
        for (summary, changed) in all[1..].iter_mut().zip(changed) {
            summary.findings[0].detail = changed.to_owned();
        }
        Vec::from_iter(diagnose_summaries(&layout(3), &all).iter().map(|problem| problem.kind))
    };
    assert_eq!(kinds(["totem.token"; 2]), [FileChanged]);
    // Neither another setting, nor the file of only one of the two members, explains it.
    assert_eq!(kinds(["totem.token_coefficient"; 2]), [FileChanged, SettingsDiffer]);
    assert_eq!(kinds(["totem.token", "nodelist"]), [FileChanged, FileChanged, SettingsDiffer]);
}

/// The summary of a member of another release, which has these findings in JSON.
fn received(findings: &str) -> Summary {
    Summary::decode(format!(r#"{{"ring":0,"findings":[{findings}]}}"#).as_bytes()).expect("a valid summary")
}

/// `exposed_key` stands in for a kind that only node 2 knows.
#[test]
fn a_problem_of_a_later_release_leads_to_the_node_that_has_its_remedy() {
    let finding = r#"{"kind":"exposed_key","detail":"the key is open to all"}"#;
    let on_earlier = [received(""), received(&finding.replace("exposed_key", "not_known_yet"))];
    let problems = diagnose_summaries(&layout(2), &on_earlier);
    let [unknown] = &problems[..] else { panic!("{problems:#?}") };
    assert_eq!((unknown.kind, &unknown.nodes[..], &*unknown.advice), (Other, &[2][..], "Run evensong status there"));
    assert!(unknown.what.ends_with("the key is open to all"), "{unknown:?}");

    let there = diagnose_summaries(&layout(2), &[received(""), received(finding)]);
    assert!(there.len() == 1 && there[0].advice.starts_with("Run chmod"), "{there:#?}");
    assert_eq!(diagnose_summaries(&layout(2), &[received(""), received("")]), []);
}

#[test]
fn any_findings_of_a_peer_give_bounded_printable_text() {
    // The variants of `Kind` are read from the source text, so that new ones are tested too.
    let kinds = include_str!("../summary.rs").lines().filter_map(|line| line.strip_prefix("    ")?.strip_suffix(','));
    let snake = |name: &str| {
        name.chars()
            .flat_map(|c| c.is_uppercase().then_some('_').into_iter().chain(c.to_lowercase()))
            .skip(1)
            .collect::<String>()
    };
    let kinds = links::distinct(kinds.filter_map(|name| serde_json::from_value::<Kind>(snake(name).into()).ok()));
    assert!(kinds.len() > 50, "{kinds:?}");
    for (kind, link) in kinds.into_iter().flat_map(|kind| [None, Some(0), Some(200)].map(|link| (kind, link))) {
        for peers in [&[][..], &[1], &[2], &[3], &[0, 1, 2, 3, 3, 99]] {
            let mut all = summaries(2, &[(2, kind, link, peers)]);
            all[1].findings[0].detail = "\u{1b}[2J\n".to_owned();
            for Problem { what, advice, .. } in diagnose_summaries(&layout(3), &all) {
                assert!(!format!("{what}{advice}").contains(char::is_control) && what.len() < 300, "{what}");
            }
        }
    }
}

#[test]
fn a_fault_of_all_links_among_many_nodes_is_one_short_problem() {
    let all: Vec<Vec<u32>> = (1..=256).map(|node| (1..=256).filter(|peer| *peer != node).collect()).collect();
    let seen: Vec<Seen<'_>> = all.iter().zip(1..).map(|(peers, node)| (node, LinkDown, Some(1), &peers[..])).collect();
    expect(256, 256, &seen, LinkDown, &Vec::from_iter(1..=256), "Link 1 between all members is down");
}
