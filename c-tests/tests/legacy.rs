//! Programs of older generations on our daemon: every function and callback of each, by its header
//! and by facts alone.

use std::path::Path;

use c_tests::expected::{self, Kind};
use c_tests::generation::{Generation, Knows, CFG, CONFDB, COROIPCC, CPG, EVS, PLOAD, QUORUM, SAM, VOTEQUORUM};
use c_tests::lab::{Config, Engine, Lab};
use c_tests::{text, Daemon, Finished};

/// Both builds of a program print what is expected of the generation.
fn observe(program: &str, generation: &Generation) {
    // One daemon each: some programs change what it counts.
    let by_header = both(program, generation, |path| {
        let daemon = Daemon::start();
        generation.environment(daemon.client(path)).run()
    });
    expected::ours(&format!("legacy_{program}_{}", generation.number), Kind::Ours, &by_header);
}

/// Both builds of a program print the same.
fn both(program: &str, generation: &Generation, run: impl Fn(&Path) -> Finished) -> Finished {
    let source = format!("legacy/{program}.c");
    let by_header = run(&generation.compile(&source, Knows::Header));
    let by_facts = run(&generation.compile(&source, Knows::Facts));
    if let Some(report) = text::difference(&by_header.stdout, &by_facts.stdout) {
        panic!("{program} of {}: the facts say otherwise than the header:\n{report}", generation.number);
    }
    by_facts.expect_success();
    by_header
}

#[test]
fn evs_of_every_generation() {
    EVS.iter().for_each(|generation| observe("evs", generation));
}

#[test]
fn cpg_of_every_generation() {
    CPG.iter().for_each(|generation| observe("cpg", generation));
}

#[test]
fn cfg_of_older_generations() {
    CFG.iter().for_each(|generation| observe("cfg", generation));
}

#[test]
fn objects_of_older_generations() {
    CONFDB.iter().for_each(|generation| observe("confdb", generation));
    observe("connections", &CONFDB[1]);
}

#[test]
fn the_rest_of_corosync_1() {
    observe("pload", &PLOAD);
    observe("coroipcc", &COROIPCC);
    observe("sam", &SAM);
}

/// A node that is stopped, and one that is killed, by a program of each generation that can.
#[test]
fn cfg_ends_the_daemon() {
    for (generation, knows) in
        CFG[1..].iter().flat_map(|generation| [(generation, Knows::Header), (generation, Knows::Facts)])
    {
        let program = generation.compile("legacy/cfg.c", knows);
        for (way, status, said) in [("shutdown", 0, "shutdown: OK"), ("kill", 255, "kill this node: OK")] {
            let mut daemon = Daemon::start();
            let done = daemon.client(&program).arg(way).run();
            assert!(done.stdout.starts_with(said), "{generation:?}:\n{}", done.stdout);
            assert_eq!(daemon.wait().code(), Some(status), "{generation:?} {way}");
        }
    }
}

#[test]
fn quorum_of_older_generations() {
    QUORUM.iter().for_each(|generation| observe("quorum", generation));
    VOTEQUORUM.iter().for_each(|generation| observe("votequorum", generation));
}

/// On three nodes, where messages take their time, and members are more than one.
#[test]
fn every_generation_on_three_nodes() {
    let Some(lab) = Lab::new(3) else { return };
    lab.start(&[1, 2, 3], Engine::Evensong);
    lab.wait_for_ring(&[1, 2, 3]);
    let on_node_2 = |program, generation: &Generation| {
        both(program, generation, |path| generation.environment(lab.node(2).client(path)).run()).stdout
    };
    for generation in &EVS {
        let seen = on_node_2("evs", generation);
        let nodes = match generation.number {
            2005 => "own 10.88.0.2, 3 members [10.88.0.1 10.88.0.2 10.88.0.3]",
            74 => "own 2=10.88.0.2, 3 members [1=10.88.0.1 2=10.88.0.2 3=10.88.0.3]",
            _ => "own 2, 3 members [1 2 3]",
        };
        assert!(seen.contains(nodes) && !seen.contains("NOTHING COMES"), "{generation:?}:\n{seen}");
    }
    for generation in &CPG {
        let seen = on_node_2("cpg", generation);
        assert!(seen.contains("from 2:me") && !seen.contains("NOTHING COMES"), "{generation:?}:\n{seen}");
    }
}

/// What programs of older generations are told of members, links, votes and the configuration on three nodes; and the
/// load test, which goes around the ring.
#[test]
fn members_links_and_votes_on_three_nodes() {
    let Some(lab) = Lab::new(3) else { return };
    lab.configure(Config::default().section("quorum {\n  provider: corosync_votequorum\n}"));
    lab.start(&[1, 2, 3], Engine::Evensong);
    lab.wait_for_ring(&[1, 2, 3]);
    let seen = both("quorum", &QUORUM[0], |path| lab.node(2).client(path).run()).stdout;
    assert!(seen.contains("quorate 1, ring number good, members [1 2 3]"), "{seen}");
    for generation in &CFG {
        let seen = both("cfg", generation, |path| lab.node(2).client(path).run()).stdout;
        let is_itself = generation.number == 80 || seen.contains("it is 2\n");
        assert!(is_itself && seen.contains("10.88.0.2: ring 0 active with no faults"), "{generation:?}:\n{seen}");
    }
    for generation in &VOTEQUORUM {
        let look = |path: &Path| generation.environment(lab.node(2).client(path)).arg("look").run();
        let seen = both("votequorum", generation, look).stdout;
        let member = if generation.number == 140 { 2 } else { 1 };
        let nodes = [1, 2, 3].map(|node| format!("{node}:{member}"));
        // The order of such lists is nothing to rely on.
        let is_told = |line: &str| line.contains("quorate 1, ") && nodes.iter().all(|node| line.contains(node));
        assert!(seen.lines().any(is_told) && seen.contains("node 3: OK, id 3"), "{generation:?}: {nodes:?}\n{seen}");
    }
    let program = PLOAD.compile("legacy/pload.c", Knows::Facts);
    lab.node(2).client(&program).arg("5000").run().expect_success();
    for node in lab.nodes() {
        node.wait_for_log(" 5000 Writes 300 bytes per write");
    }
    let seen = both("connections", &CONFDB[1], |path| lab.node(2).client(path).arg("ring").run()).stdout;
    assert_eq!(seen, "orf_token_rx: told\n");
    // Last, since it changes the configuration.
    for generation in &CONFDB {
        let seen = both("confdb", generation, |path| lab.node(2).client(path).run()).stdout;
        assert!(seen.contains("cluster_name: OK 4 [lab\\0]"), "{generation:?}:\n{seen}");
    }
}

#[test]
fn a_release_that_never_was_is_refused() {
    let daemon = Daemon::start();
    let built = EVS[0].compile("legacy/evs_stream.c", Knows::Header);
    let done = daemon.client(&built).env("EVENSONG_EVS1_RELEASE", "0.99").run();
    assert_eq!((done.code(), done.stdout.as_str()), (Some(1), "initialize: NOT_SUPPORTED\n"));
}

#[test]
fn an_invalid_release_is_refused_by_so2_and_so4() {
    let daemon = Daemon::start();
    for (program, generation, variable) in [
        ("legacy/evs_stream.c", EVS[3], "EVENSONG_EVS2_RELEASE"),
        ("legacy/evs_stream.c", EVS[4], "EVENSONG_EVS4_RELEASE"),
        ("legacy/cpg_stream.c", CPG[1], "EVENSONG_CPG2_RELEASE"),
    ] {
        let done = daemon.client(&generation.compile(program, Knows::Header)).env(variable, "0.95").run();
        assert_eq!((done.code(), done.stdout.as_str()), (Some(1), "initialize: NOT_SUPPORTED\n"), "{variable}");
    }
}

#[test]
fn case_l08_a_crash_of_a_0_97_client_names_the_variable() {
    let daemon = Daemon::start();
    // Our header of 0.97 would select the early callbacks by itself, unlike corosync's.
    let client = EVS[4].environment(daemon.client(&EVS[4].compile("legacy/evs_first.c", Knows::Header)));
    let crashed = client.clone().arg("early").under(&["prlimit", "--core=0"]).run();
    assert_eq!(crashed.signal(), Some(11), "{crashed:?}");
    assert!(crashed.stderr.contains("set EVENSONG_EVS4_RELEASE=0.97"), "{crashed:?}");
    for correct in [client.clone().arg("early").env("EVENSONG_EVS4_RELEASE", "0.97"), client.arg("late")] {
        assert_eq!(correct.run().expect_success().stderr, "");
    }
}

#[test]
fn case_d4_corosync_0_93_numbers_dispatch_flags_from_1() {
    for (service, so2, variable) in [("evs", EVS[3], "EVENSONG_EVS2_RELEASE"), ("cpg", CPG[1], "EVENSONG_CPG2_RELEASE")]
    {
        let generation = Generation { number: 93, variable: Some((variable, "0.93")), ..so2 };
        let program = generation.compile(&format!("legacy/{service}.c"), Knows::Facts);
        let daemon = Daemon::start();
        let done = generation.environment(daemon.client(&program)).run();
        expected::ours(&format!("legacy_{service}_92"), Kind::Ours, &done);
    }
}
