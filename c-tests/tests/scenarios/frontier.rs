//! Measures the frontier (docs/internals/CONTRACT.md) of both daemons. `EVENSONG_FRONTIER` selects the rows whose names
//! contain it. The frontier lies outside the fault model, so only a crash of evensong fails these tests.
//!
//! Each run is saved in `target/frontier` under a hash of the daemon and the scenario. An interrupted measurement thus
//! continues, and a change to evensong repeats no run of corosync.

use std::fmt::Display;
use std::fs::File;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::ControlFlow;
use std::sync::{Condvar, Mutex};

use c_tests::lab::{self, Lab};
use c_tests::{scenario, stage};
use evensong_contract::frontier::{Frontier, Ladder, NarrowPath, Outcome};
use evensong_contract::parallel::in_order;
use evensong_contract::{Engine, Scenario};

/// How many clusters run at once. The memory that corosync locks sets the limit.
const CLUSTERS_MAX: usize = 64;
static CLUSTERS: (Mutex<usize>, Condvar) = (Mutex::new(0), Condvar::new());

/// The permission to run one cluster.
struct Slot;

impl Slot {
    fn take() -> Slot {
        let (running, freed) = &CLUSTERS;
        *freed
            .wait_while(running.lock().expect("no holder panics"), |running| *running == CLUSTERS_MAX)
            .expect("no holder panics") += 1;
        Slot
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        *CLUSTERS.0.lock().expect("no holder panics") -= 1;
        CLUSTERS.1.notify_one();
    }
}

fn hash(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// The hashes of the executables of evensong and corosync, with their engines.
fn daemons() -> [(Engine, u64); 2] {
    [(Engine::Evensong, lab::Engine::Evensong), (Engine::Corosync, lab::Engine::Corosync)]
        .map(|(engine, daemon)| (engine, hash(std::fs::read(daemon.path()).expect("the daemon is readable"))))
}

/// The items whose names contain `EVENSONG_FRONTIER`.
fn selected<T: Display>(mut items: Vec<T>) -> Vec<T> {
    let filter = std::env::var("EVENSONG_FRONTIER").unwrap_or_default();
    let names = Vec::from_iter(items.iter().map(T::to_string)).join("\n");
    items.retain(|item| item.to_string().contains(&filter));
    assert!(!items.is_empty(), "FRONTIER={filter:?} must be a part of one of these names:\n{names}");
    items
}

/// The saved outcome of a run, which is played first if necessary. `daemon` is the hash of the engine's executable.
fn outcome(ladder: Ladder, scenario: &Scenario, (engine, daemon): (Engine, u64), run: u32) -> Outcome {
    let directory = stage::root().join("target/frontier");
    let file = directory.join(format!("{engine}-{:016x}-{run}.txt", hash((daemon, scenario.to_string()))));
    std::fs::create_dir_all(&directory).expect("target is writable");
    // Both criteria may ask for the same run at the same time.
    let turn = File::create(file.with_extension("lock")).expect("target is writable");
    turn.lock().expect("target supports locks");
    if !file.exists() {
        let _slot = Slot::take();
        let history = scenario::play_idle(scenario, engine, run);
        let Outcome { stays, returns } = ladder.outcome(scenario, &history);
        let broken = history.broken.as_deref().unwrap_or_default();
        assert!(broken.is_empty() || engine == Engine::Corosync, "{broken}\n{scenario}");
        if !broken.is_empty() {
            c_tests::note(&format!("{engine} has crashed, and so fails this run: {}", file.display()));
        }
        let report = format!("{ladder}\nstays: {stays}\nreturns: {returns}\n{history}{broken}");
        let comments = Vec::from_iter(report.lines().map(|line| format!("# {line}\n"))).concat();
        std::fs::write(file.with_extension("new"), format!("{comments}{scenario}")).expect("target is writable");
        std::fs::rename(file.with_extension("new"), &file).expect("target is writable");
    }
    let text = std::fs::read_to_string(&file).expect("the run was saved");
    Outcome { stays: text.contains("\n# stays: true\n"), returns: text.contains("\n# returns: true\n") }
}

#[test]
#[ignore = "takes hours: make lab-frontier"]
fn evensong_tolerates_each_disturbance_without_a_crash() {
    if Lab::new(1).is_none() || !lab::Engine::Corosync.is_available() {
        return;
    }
    let (ladders, [evensong, corosync]) = (selected(Ladder::all()), daemons());
    let daemon = |engine| if engine == Engine::Evensong { evensong } else { corosync };
    let climb =
        |ladder: Ladder| (ladder, ladder.climb(|scenario, engine, run| outcome(ladder, scenario, daemon(engine), run)));

    println!("\n| disturbance | the node | evensong | corosync | better in three runs |\n|---|---|---|---|---|");
    in_order(ladders.len(), ladders.into_iter(), climb, |(ladder, frontiers)| {
        for (criterion, Frontier { evensong, corosync, better }) in ["stays", "returns"].into_iter().zip(frontiers) {
            let better = better.map(|engine| engine.to_string()).unwrap_or_default();
            println!("| {ladder} | {criterion} | {evensong} | {corosync} | {better} |");
        }
        ControlFlow::Continue(())
    });
}

#[test]
#[ignore = "takes eight minutes: make lab-narrow"]
fn a_node_stays_or_leaves_behind_a_narrow_path_without_a_crash() {
    if Lab::new(1).is_none() || !lab::Engine::Corosync.is_available() {
        return;
    }
    let daemons = daemons();
    println!("\n| limit | evensong | corosync |\n|---|---|---|");
    for path in selected(NarrowPath::all()) {
        let (runs, mut stays) = ((0..NarrowPath::RUNS).flat_map(|run| [(0, run), (1, run)]), [0; 2]);
        let play = |(side, run): (usize, u32)| (side, outcome(path.ladder(), &path.scenario(), daemons[side], run));
        in_order(CLUSTERS_MAX, runs, play, |(side, outcome)| {
            stays[side] += u32::from(outcome.stays);
            ControlFlow::Continue(())
        });
        let [evensong, corosync] = stays;
        println!("| {path} | {evensong} | {corosync} |");
    }
}
