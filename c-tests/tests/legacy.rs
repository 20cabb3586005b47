//! Runs clients of the older library generations (see `src/generation.rs`) on evensong.
//!
//! The programs of `c/legacy` use every function and callback of their library. Each is built twice: with evensong's
//! header for that generation, and with the ABI facts that were measured on the historical library. Both builds must
//! print the same.

use std::path::Path;

use c_tests::expected::{self, Kind};
use c_tests::generation::{AbiSource, Generation, CFG, CONFDB, COROIPCC, CPG, EVS, PLOAD, QUORUM, SAM, VOTEQUORUM};
use c_tests::lab::{Config, Engine, Lab};
use c_tests::{text, Daemon, Finished};

/// Asserts that both builds of a program print the output recorded for this generation.
fn assert_recorded_output(program: &str, generation: &Generation) {
    // Each run gets its own daemon, because some programs change its counters.
    let by_header = run_both_builds(program, generation, |path| {
        let daemon = Daemon::start();
        generation.environment(daemon.client(path)).run()
    });
    expected::on_evensong(&format!("legacy_{program}_{}", generation.number), Kind::EvensongOnly, &by_header);
}

/// Runs both builds of a program and asserts that they print the same. Returns the result of the build with the header.
fn run_both_builds(program: &str, generation: &Generation, run: impl Fn(&Path) -> Finished) -> Finished {
    let source = format!("legacy/{program}.c");
    let by_header = run(&generation.compile(&source, AbiSource::Header));
    let by_facts = run(&generation.compile(&source, AbiSource::Facts));
    if let Some(report) = text::difference(&by_header.stdout, &by_facts.stdout) {
        panic!(
            "{program} of {}: the builds with the header and with the ABI facts differ:\n{report}",
            generation.number
        );
    }
    by_facts.expect_success();
    by_header
}

/// Guards against clients that do not load or that crash, in particular those of corosync 0.91 to 0.99.
#[test]
fn evs_of_every_generation() {
    EVS.iter().for_each(|generation| assert_recorded_output("evs", generation));
}

#[test]
fn cpg_of_every_generation() {
    CPG.iter().for_each(|generation| assert_recorded_output("cpg", generation));
}

#[test]
fn cfg_of_older_generations() {
    CFG.iter().for_each(|generation| assert_recorded_output("cfg", generation));
}

#[test]
fn confdb_of_older_generations() {
    CONFDB.iter().for_each(|generation| assert_recorded_output("confdb", generation));
    assert_recorded_output("connections", &CONFDB[1]);
}

#[test]
fn pload_coroipcc_and_sam_of_corosync_1() {
    assert_recorded_output("pload", &PLOAD);
    assert_recorded_output("coroipcc", &COROIPCC);
    assert_recorded_output("sam", &SAM);
}

/// The generations of cfg after openais 0.80 can end the daemon in two ways: by a shutdown, or by killing its node.
#[test]
fn cfg_ends_the_daemon() {
    for (generation, abi) in
        CFG[1..].iter().flat_map(|generation| [(generation, AbiSource::Header), (generation, AbiSource::Facts)])
    {
        let program = generation.compile("legacy/cfg.c", abi);
        for (mode, status, prefix) in [("shutdown", 0, "shutdown: OK"), ("kill", 255, "kill this node: OK")] {
            let mut daemon = Daemon::start();
            let done = daemon.client(&program).arg(mode).run();
            assert!(done.stdout.starts_with(prefix), "{generation:?}:\n{}", done.stdout);
            assert_eq!(daemon.wait().code(), Some(status), "{generation:?} {mode}");
        }
    }
}

#[test]
fn quorum_of_older_generations() {
    QUORUM.iter().for_each(|generation| assert_recorded_output("quorum", generation));
    VOTEQUORUM.iter().for_each(|generation| assert_recorded_output("votequorum", generation));
}

/// On three nodes, messages travel around a real ring and the member lists have several entries.
#[test]
fn every_generation_on_three_nodes() {
    let Some(lab) = Lab::new(3) else { return };
    lab.start(&[1, 2, 3], Engine::Evensong);
    lab.wait_for_ring(&[1, 2, 3]);
    let on_node_2 = |program, generation: &Generation| {
        run_both_builds(program, generation, |path| generation.environment(lab.node(2).client(path)).run()).stdout
    };
    for generation in &EVS {
        let seen = on_node_2("evs", generation);
        let nodes = match generation.number {
            2005 => "own 10.88.0.2, 3 members [10.88.0.1 10.88.0.2 10.88.0.3]",
            74 => "own 2=10.88.0.2, 3 members [1=10.88.0.1 2=10.88.0.2 3=10.88.0.3]",
            _ => "own 2, 3 members [1 2 3]",
        };
        // A client prints `NOTHING COMES` if it waits in vain for a callback.
        assert!(seen.contains(nodes) && !seen.contains("NOTHING COMES"), "{generation:?}:\n{seen}");
    }
    for generation in &CPG {
        let seen = on_node_2("cpg", generation);
        assert!(seen.contains("from 2:me") && !seen.contains("NOTHING COMES"), "{generation:?}:\n{seen}");
    }
}

/// Checks what older clients report about members, links, votes and the configuration on three nodes. Also runs the
/// load generator pload, whose messages reach every node.
#[test]
fn members_links_and_votes_on_three_nodes() {
    let Some(lab) = Lab::new(3) else { return };
    lab.configure(Config::default().section("quorum {\n  provider: corosync_votequorum\n}"));
    lab.start(&[1, 2, 3], Engine::Evensong);
    lab.wait_for_quorum(&[1, 2, 3]);
    let seen = run_both_builds("quorum", &QUORUM[0], |path| lab.node(2).client(path).run()).stdout;
    assert!(seen.contains("quorate 1, ring number good, members [1 2 3]"), "{seen}");
    for generation in &CFG {
        let seen = run_both_builds("cfg", generation, |path| lab.node(2).client(path).run()).stdout;
        // Whether the client reports its own node id. This is not required of openais 0.80.
        let is_itself = generation.number == 80 || seen.contains("it is 2\n");
        assert!(is_itself && seen.contains("10.88.0.2: ring 0 active with no faults"), "{generation:?}:\n{seen}");
    }
    for generation in &VOTEQUORUM {
        let query = |path: &Path| generation.environment(lab.node(2).client(path)).arg("look").run();
        let seen = run_both_builds("votequorum", generation, query).stdout;
        // The value of `NODESTATE_MEMBER`, which is 2 in corosync 1.4 and 1 in later releases.
        let member = if generation.number == 140 { 2 } else { 1 };
        let nodes = [1, 2, 3].map(|node| format!("{node}:{member}"));
        // The order of the node list is unspecified.
        let is_reported = |line: &str| line.contains("quorate 1, ") && nodes.iter().all(|node| line.contains(node));
        assert!(
            seen.lines().any(is_reported) && seen.contains("node 3: OK, id 3"),
            "{generation:?}: {nodes:?}\n{seen}"
        );
    }
    let program = PLOAD.compile("legacy/pload.c", AbiSource::Facts);
    lab.node(2).client(&program).arg("5000").run().expect_success();
    for node in lab.nodes() {
        node.wait_for_log(" 5000 Writes 300 bytes per write");
    }
    let seen = run_both_builds("connections", &CONFDB[1], |path| lab.node(2).client(path).arg("ring").run()).stdout;
    // "told" means that the client was notified of a change of this token counter.
    assert_eq!(seen, "orf_token_rx: told\n");
    // confdb runs last, because it changes the configuration.
    for generation in &CONFDB {
        let seen = run_both_builds("confdb", generation, |path| lab.node(2).client(path).run()).stdout;
        assert!(seen.contains("cluster_name: OK 4 [lab\\0]"), "{generation:?}:\n{seen}");
    }
}

#[test]
fn an_unknown_release_is_refused() {
    let daemon = Daemon::start();
    let built = EVS[0].compile("legacy/evs_stream.c", AbiSource::Header);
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
        let done = daemon.client(&generation.compile(program, AbiSource::Header)).env(variable, "0.95").run();
        assert_eq!((done.code(), done.stdout.as_str()), (Some(1), "initialize: NOT_SUPPORTED\n"), "{variable}");
    }
}

/// Guards against evsbench of corosync 0.97 crashing without a hint.
#[test]
fn a_crash_of_a_0_97_client_names_the_variable() {
    let daemon = Daemon::start();
    // The test imitates a binary that was built with corosync's header of 0.97. Evensong's header of 0.97 would select
    // that release's ("early") callback signature automatically, so the client is built with the header of 1.4.
    // The argument "early" makes it register a callback with the signature of 0.97 nevertheless.
    let client = EVS[4].environment(daemon.client(&EVS[4].compile("legacy/evs_first.c", AbiSource::Header)));
    let crashed = client.clone().arg("early").under(&["prlimit", "--core=0"]).run();
    assert_eq!(crashed.signal(), Some(11), "{crashed:?}");
    assert!(crashed.stderr.contains("set EVENSONG_EVS4_RELEASE=0.97"), "{crashed:?}");
    for correct in [client.clone().arg("early").env("EVENSONG_EVS4_RELEASE", "0.97"), client.arg("late")] {
        assert_eq!(correct.run().expect_success().stderr, "");
    }
}

#[test]
fn corosync_0_93_numbers_dispatch_flags_from_1() {
    for (service, so2, variable) in [("evs", EVS[3], "EVENSONG_EVS2_RELEASE"), ("cpg", CPG[1], "EVENSONG_CPG2_RELEASE")]
    {
        let generation = Generation { number: 93, variable: Some((variable, "0.93")), ..so2 };
        let program = generation.compile(&format!("legacy/{service}.c"), AbiSource::Facts);
        let daemon = Daemon::start();
        let done = generation.environment(daemon.client(&program)).run();
        // The numbering of the flags does not show in the output, so the recording of 0.92 applies.
        expected::on_evensong(&format!("legacy_{service}_92"), Kind::EvensongOnly, &done);
    }
}
