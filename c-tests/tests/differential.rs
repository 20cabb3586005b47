//! Plays random sequences of library calls on two nodes of Debian's corosync and on two of evensong, and compares
//! return codes, outputs, callbacks and the readiness of descriptors. `c/differential/player.h` describes the client.
//!
//! `EVENSONG_SEED` selects the first seed, and `EVENSONG_SEEDS` the number of seeds.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use c_tests::compile::{compile_as, source, sources, Against};
use c_tests::lab::{Config, Engine, Lab};
use c_tests::{dice, stage};

/// The steps of each player, without those in callbacks.
const STEPS: u32 = 1000;
/// The number of lines that a report shows before the first difference.
const CONTEXT: usize = 15;
/// A player ends itself when a call hangs, so this limit only has to exceed the slowest run.
const TIMEOUT: Duration = Duration::from_secs(600);

/// Consecutive seeds use these quorum options in turn.
const QUORUM_OPTIONS: [&str; 4] = [
    "device {\n  timeout: 3600000\n}",
    "two_node: 1\ndevice {\n  timeout: 3600000\n}",
    "expected_votes: 3\ndevice {\n  model: net\n  votes: 1\n  timeout: 3600000\n}",
    "expected_votes: 5\ndevice {\n  timeout: 3600000\n}",
];

/// The daemons and libraries of a run.
#[derive(Clone, Copy)]
struct Stack {
    name: &'static str,
    daemon: Engine,
    libraries: Engine,
}

const COROSYNC: Stack = Stack { name: "corosync", daemon: Engine::Corosync, libraries: Engine::Corosync };
const EVENSONG: Stack = Stack { name: "evensong", daemon: Engine::Evensong, libraries: Engine::Evensong };
const FOREIGN: Stack = Stack { name: "evensong-with-libqb", daemon: Engine::Evensong, libraries: Engine::Corosync };

/// The output of one player.
struct Transcript {
    file_name: String,
    text: String,
    succeeded: bool,
}

impl Transcript {
    fn save(&self) -> PathBuf {
        let directory = stage::scratch().join("differential");
        let path = directory.join(&self.file_name);
        fs::create_dir_all(directory).and_then(|()| fs::write(&path, &self.text)).expect("a writable directory");
        path
    }
}

fn player() -> PathBuf {
    let main = source("differential/player.c");
    compile_as(&main, "system", |command| {
        command.args(sources("differential").iter().filter(|path| **path != main));
        Against::System.arguments(&stage::usr(), command);
    })
}

/// No timer may expire on a busy machine, so the timeouts are long. An idle token is still held only briefly, because
/// a barrier may have to wait for it.
fn config(seed: u64) -> Config {
    let options = QUORUM_OPTIONS[seed as usize % QUORUM_OPTIONS.len()];
    let quorum = format!("quorum {{\n  provider: corosync_votequorum\n{options}\n}}");
    Config::default().token(30_000).totem("token_retransmit: 200").totem("hold: 30").section(&quorum)
}

/// Plays a seed on a new cluster. Returns `None` if the test is skipped.
fn play(player: &Path, seed: u64, stack: Stack) -> Option<[Transcript; 2]> {
    let lab = Lab::new(2)?;
    lab.configure(config(seed));
    // The players wait for the ring themselves, because the group of the lab's probe could appear in their iterations.
    lab.start(&[1, 2], stack.daemon);
    let players = [1, 2].map(|node| {
        let program = match stack.libraries {
            Engine::Corosync => lab.node(node).program(player).corosync_peer(),
            Engine::Evensong => lab.node(node).client(player),
        };
        (node, program.args([seed.to_string(), STEPS.to_string()]).timeout(TIMEOUT).spawn())
    });
    Some(players.map(|(node, running)| {
        let done = running.finish();
        let succeeded = done.code() == Some(0);
        let ending = match succeeded {
            true => "finished".to_owned(),
            false => format!("exit code {:?}, signal {:?}\n{}", done.code(), done.signal(), lab.log_tails()),
        };
        let text = format!("{}{}{ending}\n", done.stdout, done.stderr);
        Transcript { file_name: format!("{seed}-node{node}-{}.txt", stack.name), text, succeeded }
    }))
}

/// Describes the first difference, because later ones often follow from it.
fn difference(reference: &Transcript, other: &Transcript) -> Option<String> {
    if !reference.succeeded {
        return Some(format!("The player failed on corosync: see {}", reference.save().display()));
    }
    let pairs = reference.text.lines().zip(other.text.lines());
    let (at, (wanted, got)) = pairs.enumerate().find(|(_, (wanted, got))| wanted != got)?;
    let before: Vec<_> = reference.text.lines().take(at).skip(at.saturating_sub(CONTEXT)).collect();
    let files = format!("--- {}\n+++ {}", reference.save().display(), other.save().display());
    Some(format!("{files}\n@@ line {} @@\n {}\n-{wanted}\n+{got}", at + 1, before.join("\n ")))
}

fn compare_with_corosync(stacks: &[Stack]) {
    if !Engine::Corosync.is_available() {
        return;
    }
    let player = player();
    let count = std::env::var("EVENSONG_SEEDS").map(|text| text.parse().expect("EVENSONG_SEEDS must be a number"));
    let mut failed = Vec::new();
    for seed in (dice::seed(0)..).take(count.unwrap_or(QUORUM_OPTIONS.len())) {
        let Some(reference) = play(&player, seed, COROSYNC) else { return };
        for stack in stacks {
            let other = play(&player, seed, *stack).expect("a lab could be created before");
            for report in reference.iter().zip(&other).filter_map(|(reference, other)| difference(reference, other)) {
                eprintln!("EVENSONG_SEED={seed} EVENSONG_SEEDS=1\n{report}\n");
                failed.push(seed);
            }
        }
    }
    failed.dedup();
    assert!(failed.is_empty(), "these seeds show differences: {failed:?}");
}

#[test]
fn random_calls_give_the_same_results_as_on_corosync() {
    compare_with_corosync(&[EVENSONG, FOREIGN]);
}

#[test]
#[ignore = "checks the player, not evensong; `make soak` runs it"]
fn a_seed_gives_the_same_results_on_corosync_twice() {
    compare_with_corosync(&[Stack { name: "corosync-again", ..COROSYNC }]);
}
