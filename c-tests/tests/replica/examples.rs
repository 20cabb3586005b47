//! `examples/table.c` and `examples/leader.c` do what the tutorial says, and are clean under valgrind and the
//! sanitizers.

use c_tests::checker::{expect_clean, Checker};
use c_tests::lab::{Engine, Lab};
use c_tests::{stage, Daemon, Program, Running};
use evensong_client::{Election, ElectionOptions, OnLoss};

use crate::store::Directories;
use crate::{ask, build, cluster, on, ALL, TIMEOUT};

const TABLE: &str = "../../examples/table.c";
const LEADER: &str = "../../examples/leader.c";

fn reaches(lab: &Lab, table: &mut Running, key: &str, answer: &str) {
    lab.wait_until(answer, || ask(table, key).starts_with(answer));
}

#[test]
fn the_table_survives_a_crash_and_a_split() {
    let Some(lab) = cluster() else { return };
    let start = |node: usize| {
        let mut table = lab.node(node).client(build(TABLE, false)).timeout(4 * TIMEOUT).spawn();
        assert!(table.line().is_some(), "{}", table.stderr_text());
        table
    };
    let [mut first, mut second, mut third] = [1, 2, 3].map(start);
    reaches(&lab, &mut first, "colour", "(none)");
    assert_eq!(ask(&mut first, "colour red"), "added");
    [&mut second, &mut third].into_iter().for_each(|table| reaches(&lab, table, "colour", "red"));

    lab.node(1).kill();
    lab.wait_for_ring(&[2, 3]);
    assert_eq!(ask(&mut second, "colour green"), "replaced");
    assert!(ask(&mut first, "colour").contains("connection to the daemon has ended"));
    assert_eq!(first.finish().code(), Some(1));
    lab.node(1).restart();
    lab.wait_for_ring(&[1, 2, 3]);
    let mut first = start(1);
    reaches(&lab, &mut first, "colour", "green");

    lab.split(&[&[1, 2], &[3]]);
    [&[1, 2][..], &[3]].into_iter().for_each(|ring| _ = lab.wait_for_ring(ring));
    reaches(&lab, &mut third, "colour", "the replica waits for quorum");
    assert!(ask(&mut third, "colour black").starts_with("the replica waits for quorum"));
    assert_eq!(ask(&mut first, "colour blue"), "replaced");
    lab.heal();
    reaches(&lab, &mut third, "colour", "blue");
}

#[test]
fn the_table_keeps_its_rows_in_directories_when_all_nodes_crash() {
    let Some(lab) = cluster() else { return };
    let directories = Directories::new();
    let start = |node: usize| {
        let mut table = lab.node(node).client(build(TABLE, false)).arg(directories.of(node)).timeout(TIMEOUT).spawn();
        assert!(table.line().is_some(), "{}", table.stderr_text());
        table
    };
    let mut tables = ALL.map(start);
    reaches(&lab, &mut tables[0], "colour", "(none)");
    assert_eq!(ask(&mut tables[0], "colour red"), "added");
    for node in lab.nodes() {
        node.kill();
    }
    drop(tables);

    lab.start(&[2, 3], Engine::Evensong);
    lab.wait_for_ring(&[2, 3]);
    let [mut second, _third] = [2, 3].map(start);
    reaches(&lab, &mut second, "colour", "red");
    assert_eq!(second.finish().expect_success().stderr, "");
}

#[test]
fn a_c_leader_is_seen_by_a_rust_candidate_and_replaced_when_it_ends() {
    let Some(lab) = cluster() else { return };
    let options = ElectionOptions::new(|_| OnLoss::Continue).timeout(TIMEOUT);
    let mut observer = Election::join(&on(&lab, 3), "election", options).expect("a candidate");
    let start = |node: usize| lab.node(node).client(build(LEADER, false)).timeout(2 * TIMEOUT).spawn();
    let mut shown_token = |line: String| {
        let token = observer.leader().expect("a majority").expect("a leader").token;
        assert!(line.ends_with(&format!(" with token {token}")), "{line}");
        token
    };
    let mut first = start(1);
    let earlier = shown_token(first.expect_line("I lead"));
    let mut second = start(2);
    assert_eq!(shown_token(second.expect_line("node 1 leads")), earlier);
    first.finish().expect_success();
    assert!(shown_token(second.expect_line("I lead")) > earlier);
}

/// Runs the table twice on one directory, and then the leader, as `client` prepares them.
fn run_both(client: impl Fn(&Daemon, &str) -> Program) {
    let daemon = Daemon::start();
    let program = |name| client(&daemon, name).timeout(2 * TIMEOUT);
    for (value, answer, note) in [("(none)", "added", Some("initial state")), ("dark red", "replaced", None)] {
        let mut table = program(TABLE).arg(daemon.dir().join("table")).spawn();
        assert!(table.line().is_some(), "{}", table.stderr_text());
        assert_eq!([ask(&mut table, "colour"), ask(&mut table, "colour dark red")], [value, answer]);
        let notes = expect_clean(&table.finish()).stderr.clone();
        match note {
            Some(words) => assert!(notes.contains(words), "{notes}"),
            None => assert_eq!(notes, ""),
        }
    }
    let mut leader = program(LEADER).spawn();
    leader.expect_line("I lead");
    expect_clean(&leader.finish());
}

fn both_are_clean(checker: Checker) {
    if checker.is_available() {
        run_both(|daemon, name| checker.client(daemon, name));
    }
}

#[test]
fn both_work_as_static_programs_and_the_table_resumes_from_its_directory() {
    run_both(|daemon, name| daemon.client(&build(name, true)));
}

#[test]
fn both_are_clean_under_valgrind() {
    both_are_clean(Checker::Valgrind);
}

#[test]
fn both_are_clean_under_address_sanitizer() {
    both_are_clean(Checker::Address);
}

#[test]
fn both_are_clean_under_thread_sanitizer() {
    both_are_clean(Checker::Thread);
}

/// C++98 lacks the `long long` constants that `corosync/corotypes.h` defines, so it accepts them only without
/// `-pedantic`.
#[test]
fn the_header_compiles_as_strict_c99_and_cpp() {
    let source = c_tests::compile::source("replica/strict.c");
    for (language, standard) in [("c", "c99"), ("c", "c17"), ("c++", "c++11"), ("c++", "c++20")] {
        let directory = tempfile::tempdir().expect("a directory");
        let program = directory.path().join("strict");
        let mut cc = c_tests::compile::compiler(language == "c++");
        cc.args([&format!("-std={standard}"), "-pedantic", "-Wall", "-Wextra", "-Werror", "-x", language]);
        cc.arg(&source).arg("-o").arg(&program).arg("-I").arg(stage::include());
        cc.arg("-L").arg(stage::lib()).arg("-levensong_replica");
        c_tests::compile::run(cc, &source);
        Program::new(program).env("LD_LIBRARY_PATH", stage::lib()).run().expect_success();
    }
}
