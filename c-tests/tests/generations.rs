//! Clients of different library generations (see `src/generation.rs`) share one group. They must see the same message
//! order and the same members: on one node, on three nodes, and across a partition.

use c_tests::compile::{compile, source, Against};
use c_tests::generation::{AbiSource, Generation, CPG, EVS};
use c_tests::lab::{Engine, Lab};
use c_tests::{text, Daemon, Program, Running};

/// Messages that each member sends in a round.
const COUNT: usize = 200;

/// A member of the group, on some node.
struct Member {
    name: String,
    node: usize,
    running: Running,
    /// The lines that it has printed.
    seen: Vec<String>,
}

impl Member {
    fn start(
        service: &str,
        generation: &Generation,
        node: usize,
        client: impl Fn(&std::path::Path) -> Program,
    ) -> Member {
        let built = generation.compile(&format!("legacy/{service}_stream.c"), AbiSource::Header);
        let mut running = generation.environment(client(&built)).timeout(std::time::Duration::from_secs(120)).spawn();
        // The first event is the initial configuration, or the change caused by this member's join. After it the member
        // receives every message.
        running.expect_line("ready");
        let first = running.line().expect("the first configuration change");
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

    /// The member's output from the message `from` to the message `to`.
    fn between(&self, from: &str, to: &str) -> String {
        let at = |text: &str| self.seen.iter().position(|line| line.ends_with(&format!(": {text}")));
        let (Some(from), Some(to)) = (at(from), at(to)) else { panic!("{} lacks {from} or {to}", self.name) };
        self.seen[from..=to].iter().map(|line| format!("{line}\n")).collect()
    }
}

/// All members send `COUNT` messages at once. The first member then sends the marker `after`, and all wait for it.
fn round(members: &mut [Member], after: &str) {
    for member in members.iter_mut() {
        let line = format!("count {}-before-{after} {COUNT}", member.name);
        member.running.say(&line);
    }
    // The first member sends the marker once it has received the last message of every sender.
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

/// Asserts that all members saw the same events between two markers, including `batches` times `COUNT` messages.
/// A batch is the messages that one member sends in one round.
fn assert_same_events(members: &[Member], from: &str, to: &str, batches: usize) {
    let first = members[0].between(from, to);
    let messages = first.lines().filter(|line| line.contains("-before-")).count();
    assert_eq!(messages, batches * COUNT, "from {from} to {to}");
    for member in members {
        if let Some(report) = text::difference(&first, &member.between(from, to)) {
            panic!("{} and {} saw different events:\n{report}", members[0].name, member.name);
        }
    }
}

/// The first member sends `text`, and all members wait for it.
fn send_marker(members: &mut [Member], text: &str) {
    members[0].running.say(&format!("say {text}"));
    members.iter_mut().for_each(|member| member.wait_for(text));
}

fn on_one_node(service: &str, generations: &[Generation]) {
    let daemon = Daemon::start();
    let start = |generation| Member::start(service, generation, 1, |path| daemon.client(path));
    let mut members: Vec<Member> = generations.iter().map(start).collect();
    send_marker(&mut members, "begin");
    round(&mut members, "over");
    assert_same_events(&members, "begin", "over", generations.len());
}

#[test]
fn evs_on_one_node() {
    on_one_node("evs", &EVS);
}

#[test]
fn cpg_on_one_node() {
    on_one_node("cpg", &CPG);
}

/// Places one member for each generation on nodes 1, 2, 3, 1, 2, and so on. Runs three rounds: before, during and after
/// a partition that cuts node 1 off.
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
    send_marker(&mut members, "begin");
    round(&mut members, "together");
    assert_same_events(&members, "begin", "together", generations.len());

    let alone = members.iter().filter(|member| member.node == 1).count();
    lab.split(&[&[1], &[2, 3]]);
    lab.wait_for_ring(&[1]);
    lab.wait_for_ring(&[2, 3]);
    round(&mut members[..alone], "alone");
    round(&mut members[alone..], "apart");
    lab.heal();
    lab.wait_for_ring(&[1, 2, 3]);
    send_marker(&mut members, "again");
    round(&mut members, "over");
    assert_same_events(&members, "again", "over", generations.len());
    // Members that stayed in the same partition saw the same events throughout, including the configuration changes.
    assert_same_events(&members[..alone], "begin", "over", 2 * generations.len() + alone);
    assert_same_events(&members[alone..], "begin", "over", 3 * generations.len() - alone);
}

#[test]
fn evs_on_three_nodes_and_through_a_partition() {
    on_three_nodes("evs", &EVS);
}

#[test]
fn cpg_on_three_nodes_and_through_a_partition() {
    on_three_nodes("cpg", &CPG);
}

/// Loads plug-ins of several generations into one process. Each must call its own library and get that generation's
/// behaviour. The program runs once for each of `argument_lists`; with `-g` it loads the plug-ins with `RTLD_GLOBAL`.
fn plugins(service: &str, generations: &[Generation], argument_lists: &[&[&str]]) {
    let daemon = Daemon::start();
    let program = compile(&source("legacy/plugins.c"), Against::Staged);
    let built: Vec<_> =
        generations.iter().map(|one| one.compile_plugin(&format!("legacy/plugin_{service}.c"))).collect();
    let expected: String =
        generations.iter().map(|one| format!("OK OK OK, 1 messages, 7 bytes, by {}\n", one.soname)).collect();
    for arguments in argument_lists {
        // A library `.so.2` also defines the symbol version of `.so.4`. If it is loaded globally, it receives the calls
        // for `.so.4` and forwards them.
        let forwards = !arguments.is_empty() && expected.contains(".so.2");
        let expected = if forwards { expected.replace(".so.4", ".so.2") } else { expected.clone() };
        let done = daemon.client(&program).args(*arguments).args(&built).run();
        // The program calls every plug-in twice.
        assert_eq!(done.expect_success().stdout, expected.repeat(2), "{arguments:?}");
    }
}

#[test]
fn plug_ins_of_different_generations_do_not_mix() {
    const BOTH: &[&[&str]] = &[&[], &["-g"]];
    // libevs.so.1 has three generations. A process selects one for all its plug-ins, so only one is tested here.
    plugins("evs", &[EVS[0], EVS[3], EVS[4]], BOTH);
    plugins("cpg", &[CPG[1], CPG[2]], BOTH);
    plugins("cpg", &[CPG[2], CPG[0]], BOTH);
    // libcpg.so.1 and libcpg.so.2 use the same symbol version names, so the dynamic linker can keep them apart only if
    // the plug-ins are loaded with `RTLD_LOCAL`.
    plugins("cpg", &[CPG[0], CPG[1]], &[&[]]);
}
