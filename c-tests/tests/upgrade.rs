//! Compatibility of this build with release 0.7.0: the clients of each run on the daemon of the other, and both daemons
//! share a ring. `make test-upgrade` builds the release and runs these tests with it.

#[path = "saf/client.rs"]
mod saf;

use std::fs;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::panic::catch_unwind;
use std::path::{Path, PathBuf};
use std::time::Duration;

use c_tests::compile::{compile_as, Against};
use c_tests::expected::{self, Kind};
use c_tests::lab::{Config, Engine, Group, Lab};
use c_tests::{stage, Program, Running, Setup};
use evensong_client::{Daemon, OnLoss, Replica, ReplicaOptions, State};
use nix::sys::signal::Signal;

use Build::{Current, Release};

#[derive(Clone, Copy, Debug)]
enum Build {
    Release,
    Current,
}

fn release_tree() -> PathBuf {
    let tree = PathBuf::from(std::env::var_os("EVENSONG_RELEASE_TREE").expect("`make test-upgrade` sets it"));
    let built = tree.join("target/stage/usr/sbin/evensongd").exists();
    assert!(built, "{} is not a built checkout of a release: run make there", tree.display());
    tree
}

impl Build {
    fn usr(self) -> PathBuf {
        match self {
            Release => release_tree().join("target/stage/usr"),
            Current => stage::usr(),
        }
    }

    fn daemon(self) -> PathBuf {
        self.usr().join("sbin/evensongd")
    }

    /// Compiles one of the release's C programs with the headers and libraries of `self`.
    fn compile(self, source: impl AsRef<Path>, linkage: Against) -> PathBuf {
        let source = release_tree().join("c-tests/c").join(source);
        // Compiled programs are cached, and each release needs its own.
        let release = BuildHasherDefault::<DefaultHasher>::default().hash_one(release_tree());
        compile_as(&source, &format!("upgrade/{release:x}/{self:?}-{linkage:?}"), |cc| {
            linkage.arguments(&self.usr(), cc)
        })
    }
}

/// The release's API test programs must print what the release expected of them. They are built with the libraries of
/// `client` and run on the daemon of `daemon`. If linked dynamically, they load the libraries of `daemon`.
fn api_programs(client: Build, linkage: Against, daemon: Build) {
    let tests = release_tree().join("c-tests");
    let library_build = if linkage == Against::Archives { client } else { daemon };
    let libraries = library_build.usr().join("lib");
    let mut failed = Vec::new();
    for kind in [Kind::Both, Kind::EvensongOnly] {
        let sources = c_tests::compile::sources_in(&tests.join("c").join(kind.directory()));
        assert!(!sources.is_empty());
        for source in sources {
            let name = source.file_stem().expect("a file").to_string_lossy().into_owned();
            let run = || {
                let program = client.compile(&source, linkage);
                let daemon = Setup::default().executable(daemon.daemon()).start();
                let done = daemon.client(&program).env("LD_LIBRARY_PATH", &libraries).run();
                expected::on_evensong_in(&tests.join("expected"), &name, kind, &done);
            };
            if catch_unwind(run).is_err() {
                failed.push(name);
            }
        }
    }
    assert!(failed.is_empty(), "unexpected output of {failed:?}");
}

#[test]
#[ignore = "needs a release: make test-upgrade"]
fn old_static_clients_run_on_the_current_daemon() {
    api_programs(Release, Against::Archives, Current);
}

#[test]
#[ignore = "needs a release: make test-upgrade"]
fn old_dynamic_clients_run_on_the_current_libraries() {
    api_programs(Release, Against::Staged, Current);
}

#[test]
#[ignore = "needs a release: make test-upgrade"]
fn current_clients_run_on_the_old_daemon() {
    api_programs(Current, Against::Archives, Release);
}

fn config() -> Config {
    Config::default().section("quorum {\n  provider: corosync_votequorum\n  expected_votes_tracking: 1\n}")
}

fn start(lab: &Lab, number: usize, build: Build) {
    let node = lab.node(number);
    node.launch_executable(Engine::Evensong, &build.daemon());
    node.ready();
    let running = fs::read_link(format!("/proc/{}/exe", node.pid())).expect("a running daemon");
    assert_eq!(running, build.daemon().canonicalize().expect("an installed daemon"));
}

/// A cpg group and an evs group with one statically linked member on each node. A node's member has the same
/// index in both groups.
struct Traffic {
    groups: [Group; 2],
    present: Vec<usize>,
}

impl Traffic {
    fn new(lab: &Lab) -> Traffic {
        Traffic { groups: [Group::join(lab, "upgrade", &[]), Group::join_evs(lab, &[])], present: Vec::new() }
    }

    fn join(&mut self, lab: &Lab, number: usize, client: Build) {
        let [cpg, evs] = &mut self.groups;
        let member = cpg.add_executable(lab.node(number), &client.compile("lab/member.c", Against::Archives));
        evs.add_executable(lab.node(number), &client.compile("lab/evs.c", Against::Archives));
        self.present.push(member);
    }

    /// Waits until these members see exactly each other and have received further messages. They keep sending.
    fn exchange(&mut self, members: &[usize]) {
        for group in &mut self.groups {
            group.wait_for_members(members);
            group.talk(members, 200, 0);
            for member in members {
                let count = group.stream(*member).count();
                group.wait_for_messages(&[*member], count + 100);
            }
        }
    }

    /// Checks for one total order, no gap, no corruption, and virtual synchrony.
    fn check(mut self) {
        for group in &mut self.groups {
            group.settle(&self.present);
            group.check();
        }
    }
}

#[test]
#[ignore = "needs a release: make test-upgrade"]
fn a_mixed_ring_keeps_one_order_through_a_partition() {
    for (transport, a, b) in [("udpu", Release, Current), ("udp", Current, Release)] {
        let Some(lab) = Lab::new(3) else { return };
        lab.configure(config().transport(transport));
        for (number, daemon) in (1..).zip([a, b, a]) {
            start(&lab, number, daemon);
        }
        lab.wait_for_ring(&[1, 2, 3]);
        let mut traffic = Traffic::new(&lab);
        for (number, client) in (1..).zip([b, a, a]) {
            traffic.join(&lab, number, client);
        }
        traffic.exchange(&[0, 1, 2]);
        lab.split(&[&[1], &[2, 3]]);
        traffic.exchange(&[0]);
        traffic.exchange(&[1, 2]);
        lab.heal();
        traffic.exchange(&[0, 1, 2]);
        traffic.check();
    }
}

#[test]
#[ignore = "needs a release: make test-upgrade"]
fn a_ring_is_upgraded_and_downgraded_node_by_node_under_load() {
    let Some(lab) = Lab::new(3) else { return };
    lab.configure(config());
    for number in 1..=3 {
        start(&lab, number, Release);
    }
    lab.wait_for_ring(&[1, 2, 3]);
    let mut traffic = Traffic::new(&lab);
    for number in 1..=3 {
        traffic.join(&lab, number, Release);
    }
    traffic.exchange(&[0, 1, 2]);
    for build in [Current, Release] {
        for number in 1..=3 {
            assert!(lab.node(number).stop().0.success());
            traffic.present.remove(0);
            let stayed = traffic.present.clone();
            traffic.exchange(&stayed);
            expect_quorum(&lab, &Vec::from_iter((1..=3).filter(|other| *other != number)), true, 3);
            start(&lab, number, build);
            expect_quorum(&lab, &[1, 2, 3], true, 3);
            traffic.join(&lab, number, Release);
            traffic.exchange(&traffic.present.clone());
            let cpg = &mut traffic.groups[0];
            for (member, other) in [(stayed[0], stayed[1]), (stayed[1], stayed[0])] {
                let other = cpg.stream(other).own;
                assert!(!cpg.stream(member).departures().contains(&other), "{other:?} was dropped from the group");
            }
        }
    }
    traffic.check();
}

/// Only fast membership removes a crashed daemon before the token timeout, which is longer than the lab waits.
#[test]
#[ignore = "needs a release: make test-upgrade"]
fn a_mixed_ring_keeps_fast_membership() {
    for (a, b) in [(Release, Current), (Current, Release)] {
        let Some(lab) = Lab::new(3) else { return };
        lab.configure(config().token(300_000));
        for (number, daemon) in (1..).zip([a, b, a]) {
            start(&lab, number, daemon);
        }
        expect_quorum(&lab, &[1, 2, 3], true, 3);
        lab.node(3).signal(Signal::SIGKILL);
        expect_quorum(&lab, &[1, 2], true, 3);
    }
}

/// Waits until these nodes form a ring and each reports this quorum state (`quorate`) and these expected votes.
fn expect_quorum(lab: &Lab, ring: &[usize], quorate: bool, expected: u32) {
    lab.wait_for_ring(ring);
    let program = Release.compile("lab/view.c", Against::Archives);
    let (quorate, total, needed) = (u8::from(quorate), ring.len(), expected / 2 + 1);
    let wanted = format!("quorate {quorate}, expected {expected}, total {total}, quorum {needed},");
    for number in ring {
        let reports = || lab.node(*number).client(&program).run().stdout.starts_with(&wanted);
        lab.wait_until(&format!("node {number} reports {wanted}"), reports);
    }
}

/// This build appends data to votequorum's nodeinfo messages, and the release must still accept them. Each build wins
/// and loses a tie, both in a partition with only that build and in a mixed one.
#[test]
#[ignore = "needs a release: make test-upgrade"]
fn a_mixed_ring_agrees_on_quorum() {
    const ALL: &[usize] = &[1, 2, 3, 4];
    for (a, b) in [(Release, Current), (Current, Release)] {
        let Some(lab) = Lab::new(4) else { return };
        let quorum = "quorum {\n  provider: corosync_votequorum\n  auto_tie_breaker: 1\n}";
        lab.configure(Config::default().section(quorum).token(1000).totem("token_coefficient: 0"));
        for (number, daemon) in (1..).zip([a, b, a, b]) {
            start(&lab, number, daemon);
        }
        expect_quorum(&lab, ALL, true, 4);
        for (winners, losers) in [([1, 2], [3, 4]), ([1, 3], [2, 4])] {
            lab.split(&[&winners, &losers]);
            expect_quorum(&lab, &winners, true, 4);
            expect_quorum(&lab, &losers, false, 4);
            lab.heal();
            expect_quorum(&lab, ALL, true, 4);
        }
        lab.node(1).program(a.usr().join("sbin/corosync-quorumtool")).args(["-e", "7"]).run().expect_success();
        expect_quorum(&lab, ALL, true, 7);
    }
}

/// While node 4 is off, the restart of node 3 or 2 leaves a tie, which the rest wins. Node 1 is the tie-breaker node,
/// and restarts when node 4 is back. The second upgrade finds a quorum memory that the downgrade has outdated.
#[test]
#[ignore = "needs a release: make test-upgrade"]
fn a_rolling_upgrade_with_a_tie_breaker_keeps_quorum() {
    const ALL: &[usize] = &[1, 2, 3, 4];
    let Some(lab) = Lab::new(4) else { return };
    let quorum = "quorum {\n  provider: corosync_votequorum\n  auto_tie_breaker: 1\n}";
    lab.configure(Config::default().section(quorum));
    for number in ALL {
        start(&lab, *number, Release);
    }
    expect_quorum(&lab, ALL, true, 4);
    for build in [Current, Release, Current] {
        let losses = quorum_losses(&lab, 1);
        stop_beside(&lab, 4, &[1, 2, 3]);
        for (number, rest) in [(3, [1, 2]), (2, [1, 3])] {
            stop_beside(&lab, number, &rest);
            start(&lab, number, build);
            expect_quorum(&lab, &[1, 2, 3], true, 4);
        }
        start(&lab, 4, build);
        expect_quorum(&lab, ALL, true, 4);
        assert_eq!(quorum_losses(&lab, 1), losses, "{build:?}: {}", lab.node(1).log());

        let losses = quorum_losses(&lab, 2);
        stop_beside(&lab, 1, &[2, 3, 4]);
        start(&lab, 1, build);
        expect_quorum(&lab, ALL, true, 4);
        assert_eq!(quorum_losses(&lab, 2), losses, "{build:?}: {}", lab.node(2).log());
    }
}

/// Stops one of four nodes, and expects the `rest` to be quorate.
fn stop_beside(lab: &Lab, number: usize, rest: &[usize]) {
    assert!(lab.node(number).stop().0.success());
    expect_quorum(lab, rest, true, 4);
}

/// How often the log of a node says that it has no quorum.
fn quorum_losses(lab: &Lab, number: usize) -> usize {
    lab.node(number).log().matches("non-primary component").count()
}

/// The node is alone, so it can get the ring sequence number and the expected votes only from its state directory.
#[test]
#[ignore = "needs a release: make test-upgrade"]
fn the_state_directory_is_carried_over_both_ways() {
    let Some(lab) = Lab::new(1) else { return };
    lab.configure(config());
    let mut last_seq = 0;
    for (votes, build) in (1..).zip([Release, Current, Release]) {
        start(&lab, 1, build);
        let seq = lab.wait_for_ring(&[1]).seq;
        assert!(seq > last_seq, "{build:?}: ring sequence number {seq} after {last_seq}");
        last_seq = seq;
        let quorumtool = lab.node(1).program(Release.usr().join("sbin/corosync-quorumtool"));
        let status = quorumtool.clone().args(["-s", "--json"]).run().stdout;
        let status: serde_json::Value = serde_json::from_str(&status).expect("JSON");
        assert_eq!(status["highest_expected"], votes, "{build:?}");
        let stored = |name| fs::read(lab.node(1).path("/var/lib/corosync").join(name)).ok();
        if matches!(build, Current) {
            assert_eq!(
                (stored("ev_tracking"), stored("expected_votes")),
                (None, Some(u32::to_ne_bytes(votes).to_vec()))
            );
        }
        quorumtool.args(["-v", &(votes + 1).to_string()]).run().expect_success();
        assert!(lab.node(1).stop().0.success());
    }
}

/// The release must receive the replica of the checkpoint from this build, and pass it on to this build.
#[test]
#[ignore = "needs a release: make test-upgrade"]
fn a_checkpoint_is_replicated_in_a_mixed_ring() {
    let Some(lab) = Lab::new(3) else { return };
    lab.configure(config());
    for (number, daemon) in (1..).zip([Release, Current]) {
        start(&lab, number, daemon);
    }
    lab.wait_for_ring(&[1, 2]);
    saf::Client::on(&lab, 2, "ckpt", "open, write 2000000");
    start(&lab, 3, Current);
    lab.wait_for_ring(&[1, 2, 3]);
    saf::Client::on(&lab, 3, "ckpt", "open, read 2000000");
    // All nodes of one build restart together, so only the other build has the checkpoint in the meantime.
    for (restarted, build) in [(&[2, 3][..], Current), (&[1], Release)] {
        for number in restarted {
            assert!(lab.node(*number).stop().0.success());
        }
        for number in restarted {
            start(&lab, *number, build);
        }
        lab.wait_for_ring(&[1, 2, 3]);
        for number in restarted {
            saf::Client::on(&lab, *number, "ckpt", "open, read 2000000");
        }
    }
    let mut traffic = Traffic::new(&lab);
    for number in 1..=3 {
        traffic.join(&lab, number, Release);
    }
    traffic.exchange(&[0, 1, 2]);
    traffic.check();
    assert!(lab.node(1).log().lines().count() < 200, "{}", lab.log_tails());
}

/// Builds one of the release's examples, unchanged, with the crate `evensong-client` of `client`.
fn example(name: &str, client: Build) -> PathBuf {
    let tree = if matches!(client, Release) { release_tree() } else { stage::root() };
    let project = stage::scratch().join(format!("upgrade/{name}-{client:?}"));
    let manifest = format!(
        "[workspace]\n[package]\nname = {name:?}\nedition = \"2021\"\n\
         [[bin]]\nname = {name:?}\npath = {:?}\n[dependencies]\nevensong-client.path = {:?}\n",
        release_tree().join(format!("ipc/client/examples/{name}.rs")),
        tree.join("ipc/client")
    );
    // The examples share the compiled crate.
    let target = project.with_file_name(format!("examples-{client:?}"));
    fs::create_dir_all(&project).and_then(|()| fs::write(project.join("Cargo.toml"), manifest)).expect("a directory");
    fs::copy(tree.join("Cargo.lock"), project.join("Cargo.lock")).expect("a lock file");
    let mut cargo = Program::new(env!("CARGO")).command();
    cargo.args(["build", "-q", "--offline", "--target-dir"]).arg(&target).current_dir(&project);
    c_tests::compile::run(cargo, &project);
    target.join("debug").join(name)
}

#[test]
#[ignore = "needs a release: make test-upgrade"]
fn replicas_that_use_the_client_crate_are_upgraded_and_downgraded_one_by_one() {
    let Some(lab) = Lab::new(3) else { return };
    lab.configure(config());
    for (number, daemon) in (1..).zip([Release, Current, Current]) {
        start(&lab, number, daemon);
    }
    lab.wait_for_ring(&[1, 2, 3]);
    let programs = [Release, Current].map(|client| example("counter", client));
    let run = |node: usize, client: Build| {
        let mut counter = lab.node(node).client(&programs[client as usize]).timeout(Duration::from_secs(600)).spawn();
        assert!(counter.line().is_some(), "{}", counter.stderr_text());
        counter
    };
    let ask = |counter: &mut Running, line: &str| {
        counter.say(line);
        counter.line().unwrap_or_else(|| panic!("no answer: {}", counter.stderr_text()))
    };
    let (mut counters, mut sum) = (Vec::from([1, 2, 3].map(|node| run(node, Release))), 0);
    let steps = [Current, Release].into_iter().flat_map(|client| [0, 1, 2].map(|index| (index, client)));
    for (index, client) in steps {
        counters[index].kill();
        counters[index] = run(index + 1, client);
        for counter in &mut counters {
            lab.wait_until("the sum", || ask(counter, "") == format!("counter: {sum}"));
            sum += 1;
            assert_eq!(ask(counter, "1"), format!("counter: {sum}"));
        }
        // The last replica of the release is suspended with SIGSTOP. It must not delay the two upgraded ones, and must
        // catch up when it resumes.
        if matches!((index, client), (1, Current)) {
            assert!(counters[2].signal(Signal::SIGSTOP));
            lab.node(2).tool("corosync-cmapctl -s runtime.force_gather str yes");
            std::thread::sleep(Duration::from_millis(500));
            sum += 1;
            assert_eq!(ask(&mut counters[0], "1"), format!("counter: {sum}"));
            assert!(counters[2].signal(Signal::SIGCONT));
            lab.wait_until("the stopped replica catches up", || ask(&mut counters[2], "") == format!("counter: {sum}"));
        }
    }
}

/// The state of `examples/counter.rs`.
struct Counter(i64);

impl State for Counter {
    type Output = i64;

    fn apply(&mut self, update: &[u8]) -> i64 {
        self.0 += i64::from_le_bytes(update.try_into().expect("a number"));
        self.0
    }

    fn snapshot(&self) -> std::io::Result<Vec<u8>> {
        Ok(self.0.to_le_bytes().to_vec())
    }

    fn restore(snapshot: Vec<u8>) -> std::io::Result<Counter> {
        Ok(Counter(i64::from_le_bytes(snapshot.try_into().expect("a number"))))
    }
}

#[test]
#[ignore = "needs a release: make test-upgrade"]
fn replicas_of_the_release_move_to_directories_one_by_one() {
    let Some(lab) = Lab::new(3) else { return };
    lab.configure(config());
    for (number, daemon) in (1..).zip([Release, Current, Current]) {
        start(&lab, number, daemon);
    }
    lab.wait_for_ring(&[1, 2, 3]);
    let (root, timeout) = (tempfile::tempdir().expect("a directory"), Duration::from_secs(60));
    let join = |node: usize| {
        let options = ReplicaOptions::new(|_| OnLoss::Continue).directory(root.path().join(node.to_string()));
        let daemon = Daemon::at(lab.node(node).path("/run/evensong"));
        Replica::join_with(&daemon, "counter", Counter(0), options).expect("a replica")
    };

    let program = example("counter", Release);
    let mut old = Vec::from([1, 2, 3].map(|node| lab.node(node).client(&program).timeout(10 * timeout).spawn()));
    assert!(old.iter_mut().all(|counter| counter.line().is_some()));
    let (mut new, mut sum) = (Vec::new(), 0);
    for node in [3, 2, 1] {
        for counter in &mut old {
            let mut ask = |line| {
                counter.say(line);
                counter.line().expect("an answer")
            };
            lab.wait_until("the sum", || ask("") == format!("counter: {sum}"));
            sum += 1;
            assert_eq!(ask("1"), format!("counter: {sum}"));
        }
        old.pop().expect("a replica").kill();
        let replica = join(node);
        assert_eq!(replica.wait_until_ready(timeout), Ok(()));
        sum += 1;
        assert_eq!((replica.update(&1_i64.to_le_bytes()), replica.status().is_durable), (Ok(sum), node == 1));
        new.push(replica);
    }
    assert!(new.iter().all(|replica| replica.read(|counter| counter.0) == Ok(sum)));
    drop(new);
    for replica in &[1, 2, 3].map(join) {
        assert_eq!(replica.wait_until_ready(timeout), Ok(()));
        assert_eq!((replica.read(|counter| counter.0), replica.status().loss), (Ok(sum), None));
    }
}

/// Compiles a C program of libevensong_replica with the source, header and library of `build`.
fn replica_program(build: Build, path: &str) -> PathBuf {
    let tree = if matches!(build, Release) { release_tree() } else { stage::root() };
    let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(&tree);
    compile_as(&tree.join(path), &format!("upgrade/{hash:x}/replica"), |cc| {
        Against::Staged.arguments(&build.usr(), cc);
        cc.arg("-levensong_replica");
    })
}

/// The scene `structures` is left out, because it sets the field after the release's last one to an invalid value.
#[test]
#[ignore = "needs a release: make test-upgrade"]
fn old_c_replicas_run_on_the_current_library() {
    const SCENES: &str =
        "results arguments stale forks callbacks failed_apply saved polling finalizing signals elections";
    let program = replica_program(Release, "c-tests/c/replica/calls.c");
    for scene in SCENES.split(' ') {
        Setup::default().start().client(&program).arg(scene).run().expect_success();
    }
}

/// Node 1 has the release's daemon, which takes no reports, and node 2 has the release's replica, which sends none.
#[test]
#[ignore = "needs a release: make test-upgrade"]
fn replicas_without_reports_are_not_missed() {
    let Some(lab) = Lab::new(3) else { return };
    lab.configure(config());
    for (number, daemon) in (1..).zip([Release, Current, Current]) {
        start(&lab, number, daemon);
    }
    lab.wait_for_ring(&[1, 2, 3]);
    let mut tables = [(1, Current), (2, Release), (3, Current)].map(|(node, build)| {
        let mut table = lab.node(node).client(replica_program(build, "examples/table.c"));
        if matches!(build, Current) {
            table = table.arg("/run/table");
        }
        table.env("LD_LIBRARY_PATH", build.usr().join("lib")).timeout(Duration::from_secs(600)).spawn()
    });
    assert!(tables.iter_mut().all(|table| table.line().is_some()));
    let evensong = |node: usize, build: Build, line: &str| {
        lab.node(node).program(build.usr().join("bin/evensong")).args(line.split(' ')).run()
    };
    lab.wait_until("a report", || evensong(2, Current, "replica status").stdout.contains("serving"));

    // This lasts longer than a replica may lack an update.
    for step in 0..12 {
        tables[2].say(&format!("key{step} 1"));
        assert_eq!(tables[2].line().as_deref(), Some("added"));
        std::thread::sleep(Duration::from_millis(500));
    }
    let listed = evensong(2, Current, "replica status");
    let text = &listed.expect_success().stdout;
    assert!(text.matches("unreported").count() == 2 && text.contains("not yet protected"), "{text}");
    for (node, build) in [(1, Release), (2, Current), (3, Current)] {
        let status = evensong(node, build, "status").stdout;
        assert!(status.starts_with("Cluster") && !status.contains("! Group"), "{status}");
    }
}

/// The table of the release runs on the release's library, and the current one has a directory.
#[test]
#[ignore = "needs a release: make test-upgrade"]
fn old_c_replicas_move_to_directories_one_by_one() {
    let Some(lab) = Lab::new(3) else { return };
    lab.configure(config());
    lab.form(&[Engine::Evensong; 3]);
    let run = |node: usize, build: Build| {
        let mut table = lab.node(node).client(replica_program(build, "examples/table.c"));
        if matches!(build, Current) {
            table = table.arg("/run/table");
        }
        let table = table.env("LD_LIBRARY_PATH", build.usr().join("lib"));
        let mut table = table.timeout(Duration::from_secs(600)).spawn();
        assert!(table.line().is_some(), "{}", table.stderr_text());
        table
    };
    let ask = |table: &mut Running, line: &str| {
        table.say(line);
        table.line().unwrap_or_else(|| panic!("no answer: {}", table.stderr_text()))
    };
    let mut tables = [1, 2, 3].map(|node| run(node, Release));
    lab.wait_until("the group starts", || ask(&mut tables[2], "step") == "(none)");
    assert_eq!(ask(&mut tables[2], "step 0"), "added");
    for node in 1..=3 {
        tables[node - 1].kill();
        tables[node - 1] = run(node, Current);
        for table in &mut tables {
            lab.wait_until("the last step", || ask(table, "step") == (node - 1).to_string());
        }
        assert_eq!(ask(&mut tables[node - 1], &format!("step {node}")), "replaced");
    }
    drop(tables);
    let [mut first, _second] = [1, 2].map(|node| run(node, Current));
    lab.wait_until("the last step", || ask(&mut first, "step") == "3");
    assert_eq!(first.finish().expect_success().stderr, "");
}

/// Waits for a candidate to name a leader with a token above `previous`. Returns that token, and whether the candidate
/// itself leads.
fn next_leader(candidate: &mut Running, previous: (u64, u64)) -> ((u64, u64), bool) {
    loop {
        let line = candidate.line_within(Duration::from_secs(60));
        let line = line.unwrap_or_else(|| panic!("no leader after {previous:?}: {}", candidate.stderr_text()));
        let token = line.split_once(" with token ").and_then(|(_, token)| token.split_once('.'));
        let token = token.map(|(history, at)| (history.parse().expect("a number"), at.parse().expect("a number")));
        if let Some(token) = token.filter(|token| *token > previous) {
            return (token, line.starts_with("I lead"));
        }
    }
}

/// The candidates are the release's program, the same source with the current crate, and the current example. They
/// must replace a stopped leader of the release.
#[test]
#[ignore = "needs a release: make test-upgrade"]
fn old_and_new_candidates_share_an_election() {
    let Some(lab) = Lab::new(3) else { return };
    lab.configure(config());
    lab.form(&[Engine::Evensong; 3]);
    let [old, rebuilt] = [Release, Current].map(|client| example("election", client));
    let run = |node: usize, program: &Path| lab.node(node).client(program).timeout(Duration::from_secs(600)).spawn();

    // Two programs of the release elect one of them. The other is then upgraded, and the third node joins.
    let mut candidates = Vec::from([1, 2].map(|node| run(node, &old)));
    let (first, leads) = next_leader(&mut candidates[0], (0, 0));
    let (leader, follower) = if leads { (0, 1) } else { (1, 0) };
    candidates.push(run(3, Path::new(env!("CARGO_BIN_EXE_example-election"))));
    assert_eq!(next_leader(&mut candidates[2], (0, 0)), (first, false));
    candidates[follower].kill();
    candidates[follower] = run(follower + 1, &rebuilt);
    assert_eq!(next_leader(&mut candidates[follower], (0, 0)), (first, false));

    assert!(candidates[leader].signal(Signal::SIGSTOP));
    let [(second, one), (same, other)] = [follower, 2].map(|index| next_leader(&mut candidates[index], first));
    assert!(second == same && one != other);
    assert!(candidates[leader].signal(Signal::SIGCONT));
    assert_eq!(next_leader(&mut candidates[leader], first), (second, false));
}
