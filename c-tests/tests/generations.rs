//! Programs of different generations in one group at the same time: they see one order and the same
//! members, on one node, on three, and through a partition.

use c_tests::compile::{compile, source, Against};
use c_tests::generation::{Generation, Knows, CPG, EVS};
use c_tests::lab::{Engine, Lab};
use c_tests::{text, Daemon, Program, Running};

/// Messages that each member sends in a round.
const COUNT: usize = 200;

/// A member of the group, on some node.
struct Member {
    name: String,
    node: usize,
    running: Running,
    /// What it has printed.
    seen: Vec<String>,
}

impl Member {
    fn start(
        service: &str,
        generation: &Generation,
        node: usize,
        client: impl Fn(&std::path::Path) -> Program,
    ) -> Member {
        let built = generation.compile(&format!("legacy/{service}_stream.c"), Knows::Header);
        let mut running = generation.environment(client(&built)).timeout(std::time::Duration::from_secs(120)).spawn();
        // The first configuration, or the change by its own join: from then on it gets all messages.
        running.expect_line("ready");
        let first = running.line().expect("a change comes");
        Member { name: format!("{service}-{}-on-{node}", generation.number), node, running, seen: vec![first] }
    }

    /// Reads until a message with this text has come.
    fn wait_for(&mut self, text: &str) {
        let end = format!(": {text}");
        loop {
            let line = self.running.line();
            let line = line.unwrap_or_else(|| panic!("{} did not get {text:?}:\n{}", self.name, self.seen.join("\n")));
            self.seen.push(line);
            if self.seen.last().is_some_and(|line| line.ends_with(&end)) {
                return;
            }
        }
    }

    /// What it saw from one message to another.
    fn between(&self, from: &str, to: &str) -> String {
        let at = |text: &str| self.seen.iter().position(|line| line.ends_with(&format!(": {text}")));
        let (Some(from), Some(to)) = (at(from), at(to)) else { panic!("{} lacks {from} or {to}", self.name) };
        self.seen[from..=to].iter().map(|line| format!("{line}\n")).collect()
    }
}

/// All send at the same time; then one says `after`, and everybody waits for it.
fn round(members: &mut [Member], after: &str) {
    for member in members.iter_mut() {
        let line = format!("count {}-before-{after} {COUNT}", member.name);
        member.running.say(&line);
    }
    // Whoever has seen all messages of the round says that it is over.
    let lasts: Vec<String> = members.iter().map(|member| format!("{}-before-{after} {COUNT}", member.name)).collect();
    if let Some(first) = members.first_mut() {
        let mut missing = lasts;
        while let Some(line) = first.running.line() {
            missing.retain(|last| !line.ends_with(&format!(": {last}")));
            first.seen.push(line);
            if missing.is_empty() {
                break;
            }
        }
        assert!(missing.is_empty(), "{} did not get {missing:?}", first.name);
        first.running.say(&format!("say {after}"));
    }
    members.iter_mut().for_each(|member| member.wait_for(after));
}

/// All of them saw the same, and everything.
fn same(members: &[Member], from: &str, to: &str, rounds: usize) {
    let first = members[0].between(from, to);
    let messages = first.lines().filter(|line| line.contains("-before-")).count();
    assert_eq!(messages, rounds * COUNT, "from {from} to {to}");
    for member in members {
        if let Some(report) = text::difference(&first, &member.between(from, to)) {
            panic!("{} and {} see different things:\n{report}", members[0].name, member.name);
        }
    }
}

fn begin(members: &mut [Member], text: &str) {
    members[0].running.say(&format!("say {text}"));
    members.iter_mut().for_each(|member| member.wait_for(text));
}

fn on_one_node(service: &str, generations: &[Generation]) {
    let daemon = Daemon::start();
    let start = |generation| Member::start(service, generation, 1, |path| daemon.client(path));
    let mut members: Vec<Member> = generations.iter().map(start).collect();
    begin(&mut members, "begin");
    round(&mut members, "over");
    same(&members, "begin", "over", generations.len());
}

#[test]
fn evs_on_one_node() {
    on_one_node("evs", &EVS);
}

#[test]
fn cpg_on_one_node() {
    on_one_node("cpg", &CPG);
}

/// Members on nodes 1, 2, 3, 1, 2, ...; a partition cuts node 1 off for a while.
fn on_three_nodes(service: &str, generations: &[Generation]) {
    let Some(lab) = Lab::new(3) else { return };
    lab.start(&[1, 2, 3], Engine::Evensong);
    lab.wait_for_ring(&[1, 2, 3]);
    let start = |(at, generation): (usize, &Generation)| {
        let node = at % 3 + 1;
        Member::start(service, generation, node, |path| lab.node(node).client(path))
    };
    let mut members: Vec<Member> = generations.iter().enumerate().map(start).collect();
    members.sort_by_key(|member| member.node);
    begin(&mut members, "begin");
    round(&mut members, "together");
    same(&members, "begin", "together", generations.len());

    let alone = members.iter().filter(|member| member.node == 1).count();
    lab.split(&[&[1], &[2, 3]]);
    lab.wait_for_ring(&[1]);
    lab.wait_for_ring(&[2, 3]);
    round(&mut members[..alone], "alone");
    round(&mut members[alone..], "apart");
    lab.heal();
    lab.wait_for_ring(&[1, 2, 3]);
    begin(&mut members, "again");
    round(&mut members, "over");
    same(&members, "again", "over", generations.len());
    // Whoever stayed together saw the same all the way, the changes included.
    same(&members[..alone], "begin", "over", 2 * generations.len() + alone);
    same(&members[alone..], "begin", "over", 3 * generations.len() - alone);
}

#[test]
fn evs_on_three_nodes_and_through_a_partition() {
    on_three_nodes("evs", &EVS);
}

#[test]
fn cpg_on_three_nodes_and_through_a_partition() {
    on_three_nodes("cpg", &CPG);
}

/// A process with plug-ins of several generations: each calls its own library and gets what it
/// expects of it.
fn plugins(service: &str, generations: &[Generation], ways: &[&[&str]]) {
    let daemon = Daemon::start();
    let program = compile(&source("legacy/plugins.c"), Against::Staged);
    let built: Vec<_> =
        generations.iter().map(|one| one.compile_plugin(&format!("legacy/plugin_{service}.c"))).collect();
    let expected: String =
        generations.iter().map(|one| format!("OK OK OK, 1 messages, 7 bytes, by {}\n", one.soname)).collect();
    for visible in ways {
        // A global .so.2 has the version name of .so.4 too: it receives those calls and forwards them.
        let forwards = !visible.is_empty() && expected.contains(".so.2");
        let expected = if forwards { expected.replace(".so.4", ".so.2") } else { expected.clone() };
        let done = daemon.client(&program).args(*visible).args(&built).run();
        assert_eq!(done.expect_success().stdout, expected.repeat(2), "{visible:?}");
    }
}

#[test]
fn plug_ins_of_different_generations_do_not_mix() {
    // The callbacks of libevs.so.1 are chosen for a process, so one of its three is enough.
    const BOTH: &[&[&str]] = &[&[], &["-g"]];
    plugins("evs", &[EVS[0], EVS[3], EVS[4]], BOTH);
    plugins("cpg", &[CPG[1], CPG[2]], BOTH);
    plugins("cpg", &[CPG[2], CPG[0]], BOTH);
    // These two name their versions alike, so the loader can keep them apart only where plug-ins keep their
    // libraries to themselves.
    plugins("cpg", &[CPG[0], CPG[1]], &[&[]]);
}
