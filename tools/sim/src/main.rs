//! The simulator's command line. It runs a range of seeds, and prints each failure with the command that reproduces it.
//!
//! Exit codes: 0 success, 10 an invariant was violated, 11 a run did not settle after its faults, 12 a panic, 13 a seed
//! gave two different runs, 2 invalid arguments, 1 `--mutations` found a disabled rule that no checker notices.

use std::process::ExitCode;
use std::time::{Duration, Instant};

use clap::Parser;
use evensong_sim::contract::suite::Contract;
use evensong_sim::growth::Growth;
use evensong_sim::knet::{over_knet, overloaded_by_corosync, KnetOptions};
use evensong_sim::measure::Measurement;
use evensong_sim::options::{Corosync, Options, Profile};
use evensong_sim::run::{self, Outcome, Report};

/// Exit code when a seed gave two different runs.
const NOT_DETERMINISTIC: u8 = 13;

/// Simulates clusters under seeded faults and checks the protocol's invariants.
#[derive(Debug, Parser)]
#[command(args_conflicts_with_subcommands = true)]
struct Args {
    #[command(subcommand)]
    command: Option<Command>,
    /// First seed; a non-numeric value is hashed.
    #[arg(long, default_value = "1")]
    seed: String,
    /// Number of seeds to run.
    #[arg(long, default_value_t = 1)]
    seeds: u64,
    /// Start no new seed after this many seconds.
    #[arg(long)]
    time: Option<u64>,
    /// Number of nodes (default: derived from the seed).
    #[arg(long)]
    nodes: Option<usize>,
    /// Fault profile.
    #[arg(long, value_enum, default_value = "mixed")]
    profile: Profile,
    /// Run the profile over knet, with two encrypted links in passive mode (profile `links` chooses its own).
    #[arg(long)]
    knet: bool,
    /// Nodes that emulate corosync (default: derived from the seed).
    #[arg(long, value_enum)]
    corosync: Option<Corosync>,
    /// Stop injecting faults after this many events (default: set by the profile).
    #[arg(long)]
    events: Option<u64>,
    /// Frames per ring before sequence numbers wrap (default: derived from the seed).
    #[arg(long)]
    wrap: Option<u32>,
    /// Print this many final trace lines of a failed run, or of each with --verbose (400 if no number is given).
    #[arg(long, num_args = 0..=1, default_missing_value = "400")]
    trace: Option<usize>,
    /// Run each seed twice to check determinism.
    #[arg(long)]
    twice: bool,
    /// Also fail on the kinds of violation that known-faults.txt tolerates.
    #[arg(long)]
    strict: bool,
    /// Continue after a failed seed.
    #[arg(long)]
    keep_going: bool,
    /// Disable each protocol rule in turn; a checker must detect it within this many seeds.
    #[cfg(feature = "mutation")]
    #[arg(long, num_args = 0..=1, default_missing_value = "2000")]
    mutations: Option<u64>,
    /// Disable one rule, named as in the output of `--mutations`; with `--mutations`, test only this rule.
    #[cfg(feature = "mutation")]
    #[arg(long)]
    without: Option<String>,
    /// Print the options of every seed.
    #[arg(long)]
    verbose: bool,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Flood a shaped network and print throughput, drops and latency.
    Measure(Box<Measurement>),
    /// Print how the costs of membership changes and of an idle ring grow with the number of nodes.
    Growth(Growth),
    /// Play scenarios, and check them against the membership contract and against corosync.
    Contract(Contract),
}

/// Sums over all seeds.
#[derive(Debug, Default)]
struct Sums {
    seeds: u64,
    events: u64,
    delivered: u64,
    configs: u64,
    /// Daemons started.
    lives: u64,
    link_faults: u64,
    /// Seeds in which frames were relayed.
    relaying: u64,
    failed: u64,
    /// Seconds in virtual time.
    time: u64,
    /// Hash of all traces.
    hash: u64,
}

impl Sums {
    fn add(&mut self, report: &Report) {
        self.seeds += 1;
        self.hash = evensong_sim::trace::hash(&[self.hash.to_le_bytes(), report.hash.to_le_bytes()].concat());
        self.events += report.events;
        self.delivered += report.delivered;
        self.configs += report.configs;
        self.lives += report.lives;
        self.link_faults += report.link_faults;
        self.relaying += u64::from(report.relayed > 0);
        self.time += report.time / 1_000_000_000;
    }
}

fn main() -> ExitCode {
    let args = Args::parse();
    match &args.command {
        Some(Command::Measure(measurement)) => return ExitCode::from(if measurement.run() { 0 } else { 10 }),
        Some(Command::Growth(growth)) => {
            growth.run();
            return ExitCode::SUCCESS;
        }
        Some(Command::Contract(contract)) => {
            run::catch_panics();
            return match contract.run() {
                Ok(passed) => ExitCode::from(if passed { 0 } else { 10 }),
                Err(text) => {
                    eprintln!("{text}");
                    ExitCode::from(2)
                }
            };
        }
        None => {}
    }
    run::catch_panics();
    let first = args.seed.parse().unwrap_or_else(|_| hash_of(&args.seed));
    #[cfg(feature = "mutation")]
    if let Some(most) = args.mutations {
        return mutations(args.without.as_deref(), first, most);
    }
    let begun = Instant::now();
    let mut sums = Sums::default();
    let mut code = 0;
    for seed in (0..args.seeds).map(|n| first.wrapping_add(n)) {
        if args.time.is_some_and(|seconds| begun.elapsed() >= Duration::from_secs(seconds)) {
            break;
        }
        let failed = run_seed(&args, seed, &mut sums);
        if failed != 0 {
            code = failed;
            sums.failed += 1;
            if !args.keep_going {
                break;
            }
        }
    }
    let wall = begun.elapsed().as_secs_f64();
    println!(
        "{} seeds, {} failed: {} events, {} deliveries ({:.0} a second), {} configurations, {} daemon starts, \
         {} s of virtual time in {wall:.1} s",
        sums.seeds,
        sums.failed,
        sums.events,
        sums.delivered,
        sums.delivered as f64 / wall,
        sums.configs,
        sums.lives,
        sums.time
    );
    println!("trace hash {:016x}", sums.hash);
    if sums.link_faults > 0 {
        println!("{} link faults", sums.link_faults);
    }
    if sums.relaying > 0 {
        println!("{} seeds relayed frames", sums.relaying);
    }
    ExitCode::from(code)
}

/// Disables each protocol rule in turn and prints how the checkers noticed; fails if they missed one.
#[cfg(feature = "mutation")]
fn mutations(only: Option<&str>, first: u64, most: u64) -> ExitCode {
    let mut missed = 0;
    let chosen = only.map_or(evensong_core::ring::mutation::Mutation::ALL.to_vec(), |name| vec![rule_named(name)]);
    for rule in chosen {
        match evensong_sim::selftest::detect(rule, first, most) {
            Some(caught) => {
                println!("{rule:?}: noticed by seed {} ({} tried): {}", caught.seed, caught.tried, caught.failure);
            }
            None => {
                missed += 1;
                println!("{rule:?}: NOT NOTICED in {most} seeds");
            }
        }
    }
    ExitCode::from(u8::from(missed > 0))
}

/// The rule of this name.
#[cfg(feature = "mutation")]
fn rule_named(name: &str) -> evensong_core::ring::mutation::Mutation {
    let all = evensong_core::ring::mutation::Mutation::ALL;
    let found = all.into_iter().find(|rule| format!("{rule:?}") == name);
    found.unwrap_or_else(|| panic!("unknown rule {name}; choose from {all:?}"))
}

fn hash_of(text: &str) -> u64 {
    evensong_sim::trace::hash(text.as_bytes()) >> 16
}

/// Runs one seed and returns its exit code. A failure that corosync's traffic explains is printed, but gives 0.
fn run_seed(args: &Args, seed: u64, sums: &mut Sums) -> u8 {
    let mut options = Options::draw(seed, args.profile, args.nodes);
    if args.knet && options.knet.is_none() {
        options = over_knet(options, KnetOptions::new(2));
    }
    options.plain_hosts = args.corosync.map_or(options.plain_hosts, Corosync::hosts);
    options.events_max = args.events.unwrap_or(options.events_max);
    options.strict = args.strict;
    options.wrap = args.wrap.unwrap_or(options.wrap);
    #[cfg(feature = "mutation")]
    if let Some(name) = &args.without {
        options.rule_off = Some(rule_named(name));
    }
    if args.verbose || args.seeds == 1 {
        println!("{options:?}");
    }
    let lines = args.trace.unwrap_or(0);
    let report = run::run(options.clone(), lines);
    sums.add(&report);
    if overloaded_by_corosync(&options, &report.outcome) {
        print_failure(
            args,
            seed,
            "LIMIT",
            "the emulated corosync nodes overload the network, and fail in the same way without evensong nodes",
            &report,
        );
        return 0;
    }
    if args.twice && report.outcome == Outcome::Ok {
        let again = run::run(options, lines);
        if (again.hash, again.events, again.time) != (report.hash, report.events, report.time) {
            let what = format!("two runs of this seed differ: trace hashes {:x} and {:x}", report.hash, again.hash);
            print_failure(args, seed, "DIFFERENT", &what, &report);
            return NOT_DETERMINISTIC;
        }
    }
    match &report.outcome {
        Outcome::Ok => {
            if args.verbose {
                let Report { events, delivered, hash, lines, .. } = &report;
                lines.iter().for_each(|line| println!("{line}"));
                println!("seed {seed}: ok, {events} events, {delivered} deliveries, trace hash {hash:016x}");
            }
        }
        Outcome::Wrong(wrong) => {
            print_failure(args, seed, "WRONG", &format!("{:?}: {}", wrong.property, wrong.text), &report)
        }
        Outcome::Stuck(text) => print_failure(args, seed, "STUCK", text, &report),
        Outcome::Crash(text) => print_failure(args, seed, "CRASH", text, &report),
    }
    report.outcome.code()
}

/// Prints the trace, if enabled, and a line with the failure and the command that reproduces it.
fn print_failure(args: &Args, seed: u64, word: &str, what: &str, report: &Report) {
    for line in &report.lines {
        println!("{line}");
    }
    let mut command = format!("evensong-sim --seed {seed}");
    if let Some(nodes) = args.nodes {
        command += &format!(" --nodes {nodes}");
    }
    if let Some(profile) = clap::ValueEnum::to_possible_value(&args.profile) {
        command += &format!(" --profile {}", profile.get_name());
    }
    if args.strict {
        command += " --strict";
    }
    if args.knet {
        command += " --knet";
    }
    if args.twice {
        command += " --twice";
    }
    #[cfg(feature = "mutation")]
    if let Some(rule) = &args.without {
        command += &format!(" --without {rule}");
    }
    if let Some(corosync) = args.corosync.as_ref().and_then(clap::ValueEnum::to_possible_value) {
        command += &format!(" --corosync {}", corosync.get_name());
    }
    if let Some(events) = args.events {
        command += &format!(" --events {events}");
    }
    if let Some(wrap) = args.wrap {
        command += &format!(" --wrap {wrap}");
    }
    println!("{word} at {} ms: {what} [{command}]", report.time / 1_000_000);
}
