//! The `calls` section: the time of each function of cpg, cmap, cfg, quorum and votequorum, and of each command.
//!
//! `callbench` makes the calls on node 1 of an encrypted ring. It runs on corosync once, and on evensong twice: with
//! evensong's libraries and commands, and with corosync's. That gives over a thousand rows, which `digest` reduces to a
//! summary and the worst ones. Only those are published.

mod digest;
mod timings;

use std::time::Duration;

use evensong_lab::lab::Engine;
use evensong_lab::{Program, Running};

use crate::compile::CALLS as PROGRAM;
use crate::knet::ENCRYPTED;
use crate::plan::Extent;
use crate::report::Report;
use crate::section::{Level, Need, RunPlan, Spec};
use crate::session::Session;
use crate::target::{Build, Target};
use crate::{others, table};
use timings::{Libraries, Load, Setting, Timings};

pub const SPEC: Spec = Spec {
    key: "calls",
    title: "Every function and command, on encrypted knet",
    programs: &[PROGRAM],
    needs: &[Need::Namespaces],
    run_plans: [RunPlan(1, 0.003, 9.0), RunPlan(1, 0.02, 90.0), RunPlan(5, 0.05, 480.0), RunPlan(5, 0.1, 700.0)],
    all_cases_by_default: true,
    axis: None,
    measure,
};

const RINGS: [usize; 2] = [3, 16];
/// The numbers of groups and of additional keys. They grow, because the keys of one population stay for the next.
const POPULATIONS: [(usize, usize); 2] = [(3, 0), (60, 1000)];
/// The topics of `callbench`.
const TOPICS: [&str; 7] = ["cpg", "cmap", "cfg", "quorum", "votequorum", "commands", BLACKBOX];
/// Each daemon writes its blackbox in a format that only its own command can read.
const BLACKBOX: &str = "blackbox";
/// The longest life of the client that holds the groups.
const HOLD_TIMEOUT: Duration = Duration::from_secs(3600);

/// One run of `callbench` on each daemon and with each set of libraries.
#[derive(Clone, Copy)]
struct Case {
    setting: Setting,
    topic: &'static str,
}

fn all_cases() -> Vec<Case> {
    let mut cases = Vec::new();
    for nodes in RINGS {
        for (groups, keys) in POPULATIONS {
            for load in Load::ALL {
                let setting = Setting { nodes, groups, keys, load };
                cases.extend(TOPICS.map(|topic| Case { setting, topic }));
            }
        }
    }
    cases
}

fn measure(session: &mut Session, extent: Extent, report: &mut Report) -> Result<(), String> {
    let mut cases = all_cases();
    if extent.quick && session.cases.is_empty() {
        cases.truncate(TOPICS.len());
    }
    cases.retain(|case| session.selects(&format!("{}: {}", case.setting, case.topic)));

    let mut timings = Timings::default();
    for on_ring in cases.chunk_by(|one, other| one.setting.nodes == other.setting.nodes) {
        measure_ring(session, on_ring, extent, &mut timings)?;
    }

    report.notes.extend_from_slice(timings.failures());
    // The summary of an incomplete set of calls would mislead, so even a failure of corosync fails the section.
    report.failed |= !timings.failures().is_empty();
    let calls = timings.into_calls();
    for row in digest::rows(&calls) {
        session.screen.line(&format!("         {}", table::summary(&row)));
        report.rows.push(row);
    }
    if extent.level != Level::Publish {
        report.rows.extend(calls.into_iter().map(|call| call.row));
    }
    Ok(())
}

fn measure_ring(session: &Session, cases: &[Case], extent: Extent, timings: &mut Timings) -> Result<(), String> {
    let nodes = cases[0].setting.nodes;
    session.screen.now(&format!("starting {nodes} nodes"));
    let config = ENCRYPTED.with_default_timers().section("quorum {\n  provider: corosync_votequorum\n}");
    let targets = Target::form(session, &session.builds(), nodes, &config)?;
    for populated in cases.chunk_by(|one, other| one.setting.groups == other.setting.groups) {
        let mut holders = Vec::new();
        for target in &targets {
            holders.push(populate(target, populated[0].setting)?);
        }
        for in_setting in populated.chunk_by(|one, other| one.setting == other.setting) {
            measure_setting(session, &targets, in_setting, extent, timings)?;
        }
    }
    Ok(())
}

/// Creates the keys and groups of a setting. The groups last as long as the returned client.
fn populate(target: &Target, Setting { groups, keys, .. }: Setting) -> Result<Running, String> {
    let mut holder = target.client(1, &format!("{PROGRAM} hold {groups} {keys}")).timeout(HOLD_TIMEOUT).spawn();
    if holder.line().is_none() {
        return Err(format!("cannot create {groups} groups on {}: {}", target.build.name(), holder.stderr_text()));
    }
    Ok(holder)
}

fn measure_setting(
    session: &Session,
    targets: &[Target],
    cases: &[Case],
    extent: Extent,
    timings: &mut Timings,
) -> Result<(), String> {
    let setting = cases[0].setting;
    session.screen.line(&format!("-- {setting}"));
    others::wait_for_quiet(&[], session.quiet, || session.interrupt.check())?;
    let _busy_processes = occupy_cpus(setting.load);
    for case in cases.repeat(extent.runs) {
        for target in targets {
            for libraries in libraries_for(target.build, case.topic) {
                session.screen.now(&format!("{} {setting}: {}", target.build.name(), case.topic));
                match run(target, libraries, case.topic, extent.seconds) {
                    Ok(times) => timings.add(setting, target.build, libraries, &times),
                    Err(why) => timings.add_failure(format!("{setting}: {why}")),
                }
                session.interrupt.check()?;
            }
        }
    }
    Ok(())
}

/// Starts a process for each CPU, which keeps it busy until the result is dropped.
fn occupy_cpus(load: Load) -> Vec<Running> {
    if load == Load::Idle {
        return Vec::new();
    }
    let cpus = std::thread::available_parallelism().map_or(1, usize::from);
    let endless_loop = Program::new("sh").args(["-c", "while :; do :; done"]);
    Vec::from_iter((0..cpus).map(|_| endless_loop.spawn()))
}

fn libraries_for(build: Build, topic: &str) -> Vec<Libraries> {
    if build == Build::Corosync {
        return vec![Libraries::Corosync];
    }
    if topic == BLACKBOX || !Engine::Corosync.is_installed() {
        return vec![Libraries::Evensong];
    }
    Libraries::ALL.to_vec()
}

/// Returns the name of each call of a topic, and its median time in microseconds.
fn run(target: &Target, libraries: Libraries, topic: &str, seconds: f64) -> Result<Vec<(String, f64)>, String> {
    let mut program = target.client(1, &format!("{PROGRAM} {topic} {seconds}"));
    if libraries == Libraries::Corosync {
        // An installed evensong could shadow corosync's files. Without its run directory, it fails instead.
        program = program.corosync_peer().env("PATH", "/usr/sbin:/usr/bin").env("EVENSONG_RUN_DIR", "/nonexistent");
    }
    let daemon = target.build.name();
    let lines = target.run_program(daemon, program, seconds * 10.0);
    let lines = lines.map_err(|why| format!("{topic} on {daemon} with {libraries}: {why}"))?;
    let mut times = Vec::new();
    for line in lines {
        let (Some(name), Some(time)) = (line["name"].as_str(), line["us"].as_f64()) else {
            return Err(format!("{PROGRAM} printed {line}"));
        };
        times.push((name.to_owned(), time));
    }
    Ok(times)
}

#[cfg(test)]
mod tests {
    use std::fs::read_to_string;

    use evensong_lab::stage::root;

    /// corosync 3.1 lacks these functions, so they have nothing to be compared with.
    const NEWER_FUNCTIONS: [&str; 3] =
        ["votequorum_model_initialize", "votequorum_get_qdevice_extra_info", "votequorum_set_qdevice_extra_info"];
    /// The first runs until it is stopped, and corosync has no counterpart of the second.
    const OTHER_COMMANDS: [&str; 2] = ["corosync-notifyd", "evensong"];

    fn read(path: &str) -> String {
        read_to_string(root().join(path)).expect(path)
    }

    fn is_timed(source: &str, function: &str) -> bool {
        let mut forms = vec![format!("TIME({function},"), format!("TIME_AS(\"{function} ")];
        if let Some(suffix) = function.strip_prefix("cmap_get_").or(function.strip_prefix("cmap_set_")) {
            forms.push(format!("SET_AND_GET({suffix},"));
        }
        forms.iter().any(|form| source.contains(form))
    }

    #[test]
    fn every_function_and_command_is_timed() {
        let source = read("tools/bench/c/callbench.c");
        for (library, soname) in [("cpg", 4), ("cmap", 4), ("cfg", 7), ("quorum", 5), ("votequorum", 8)] {
            let versions = read(&format!("ffi/{library}/so{soname}/lib{library}.versions"));
            let words = versions.split_whitespace().filter_map(|word| word.strip_suffix(';'));
            let functions = Vec::from_iter(words.filter(|word| word.contains(&format!("{library}_"))));
            assert!(functions.len() >= 10, "{library}: {functions:?}");
            for function in functions {
                assert!(is_timed(&source, function) || NEWER_FUNCTIONS.contains(&function), "{function}");
            }
        }
        for line in read("cmd/commands.tsv").lines().skip(1) {
            let (command, _directory) = line.split_once('\t').expect("two columns");
            let is_timed = source.contains(&format!("time_command(\"{command}"));
            assert!(is_timed || OTHER_COMMANDS.contains(&command), "{command}");
        }
    }
}
