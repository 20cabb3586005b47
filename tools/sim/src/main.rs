//! The simulator's command line. It runs a range of seeds on all cores, and prints each failure with the command that
//! reproduces it.
//!
//! Exit codes: 0 success, 10 an invariant was violated, 11 a run did not settle after its faults, 12 a panic, 13 a seed
//! gave two different runs, 2 invalid arguments, 1 `--mutations` found a disabled rule that no checker notices.

use std::ops::ControlFlow;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use clap::Parser;
use evensong_contract::parallel::{cores, in_order};
use evensong_contract::Severity;
use evensong_sim::campaign::Campaign;
use evensong_sim::contract::suite::Contract;
use evensong_sim::growth::Growth;
use evensong_sim::knet::{blame, over_knet, Blame, KnetOptions};
use evensong_sim::measure::Measurement;
use evensong_sim::options::{Corosync, Options, Profile};
use evensong_sim::reached::Reached;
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
    /// Make half of the messages safe, and lose, delay and duplicate their acknowledgements.
    #[arg(long, conflicts_with = "knet")]
    safe: bool,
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
    /// Only list the seeds that miss a bound of the measured tier, whose rate `campaign` judges.
    #[arg(long)]
    allow_misses: bool,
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
    /// Play new seeds of the profiles and searches, and group the failures by kind.
    Campaign(Campaign),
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
    /// Seeds in which visits overlapped.
    overlapping: u64,
    /// Seeds that reached each hard state.
    reaching: Reached,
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
        self.overlapping += u64::from(report.overlapping > 0);
        self.reaching.add(report.reached.once());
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
            return exit_code(contract.run());
        }
        Some(Command::Campaign(campaign)) => {
            run::catch_panics();
            return exit_code(campaign.run());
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
    let has_time = |_: &u64| args.time.is_none_or(|seconds| begun.elapsed() < Duration::from_secs(seconds));
    let seeds = (0..args.seeds).map(|n| first.wrapping_add(n)).take_while(has_time);
    in_order(
        cores(),
        seeds,
        |seed| run_seed(&args, seed),
        |done| {
            sums.add(&done.report);
            print_seed(&args, &done);
            if done.code != 0 {
                code = done.code;
                sums.failed += 1;
            }
            match code == 0 || args.keep_going {
                true => ControlFlow::Continue(()),
                false => ControlFlow::Break(()),
            }
        },
    );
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
    if sums.overlapping > 0 {
        println!("{} seeds overlapped visits", sums.overlapping);
    }
    if args.profile == Profile::Hard {
        for (state, seeds) in sums.reaching.iter() {
            println!("{seeds} seeds reached: {state}");
        }
    }
    ExitCode::from(code)
}

/// The exit code of a command that has passed, has failed, or could not run.
fn exit_code(result: Result<bool, String>) -> ExitCode {
    match result {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::from(10),
        Err(text) => {
            eprintln!("{text}");
            ExitCode::from(2)
        }
    }
}

/// Disables each protocol rule in turn and prints how the checkers noticed; fails if they missed one.
#[cfg(feature = "mutation")]
fn mutations(only: Option<&str>, first: u64, most: u64) -> ExitCode {
    let mut missed = 0;
    let chosen = only.map_or(evensong_core::ring::mutation::Mutation::ALL.to_vec(), |name| vec![rule_named(name)]);
    let detect = |rule| (rule, evensong_sim::selftest::detect(rule, first, most));
    in_order(cores(), chosen.into_iter(), detect, |(rule, caught)| {
        match caught {
            Some(caught) => {
                println!("{rule:?}: noticed by seed {} ({} tried): {}", caught.seed, caught.tried, caught.failure);
            }
            None => {
                missed += 1;
                println!("{rule:?}: NOT NOTICED in {most} seeds");
            }
        }
        ControlFlow::Continue(())
    });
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

/// A seed that has been run.
struct Done {
    seed: u64,
    options: Options,
    report: Report,
    /// The kind of its failure, and a description.
    failure: Option<(&'static str, String)>,
    /// Its exit code. An allowed miss gives 0, and so does a failure that corosync's traffic explains.
    code: u8,
}

fn run_seed(args: &Args, seed: u64) -> Done {
    let mut options = Options::draw(seed, args.profile, args.nodes);
    if args.knet && options.knet.is_none() {
        options = over_knet(options, KnetOptions::new(2));
    }
    if args.safe {
        options = options.with_safe_messages();
    }
    options.plain_hosts = args.corosync.map_or(options.plain_hosts, Corosync::hosts);
    options.events_max = args.events.unwrap_or(options.events_max);
    options.wrap = args.wrap.unwrap_or(options.wrap);
    #[cfg(feature = "mutation")]
    if let Some(name) = &args.without {
        options.rule_off = Some(rule_named(name));
    }
    let lines = args.trace.unwrap_or(0);
    let mut report = run::run(options.clone(), lines);
    let cause = blame(&options, &report.outcome);
    if let Blame::Both(silent) = &cause {
        options = Options::clone(silent);
        report = run::run(options.clone(), lines);
    }
    let mut code = report.outcome.code();
    let failure = match &report.outcome {
        _ if matches!(cause, Blame::Corosync) => {
            code = 0;
            let what =
                "the emulated corosync nodes overload the network, and fail in the same way without evensong nodes";
            Some(("LIMIT", what.to_owned()))
        }
        Outcome::Ok if args.twice => {
            let again = run::run(options.clone(), lines);
            ((again.hash, again.events, again.time) != (report.hash, report.events, report.time)).then(|| {
                code = NOT_DETERMINISTIC;
                (
                    "DIFFERENT",
                    format!("two runs of this seed differ: trace hashes {:x} and {:x}", report.hash, again.hash),
                )
            })
        }
        Outcome::Ok => None,
        Outcome::Wrong(wrong) if wrong.property.severity() == Severity::Miss => {
            if args.allow_misses {
                code = 0;
            }
            Some(("MISS", format!("{}: {}", wrong.property, wrong.text)))
        }
        Outcome::Wrong(wrong) => {
            Some(("WRONG", format!("{} ({}): {}", wrong.property, wrong.property.severity(), wrong.text)))
        }
        Outcome::Stuck(text) => Some(("STUCK", text.clone())),
        Outcome::Crash(text) => Some(("CRASH", text.clone())),
    };
    Done { seed, options, report, failure, code }
}

fn print_seed(args: &Args, Done { seed, options, report, failure, .. }: &Done) {
    if args.verbose || args.seeds == 1 {
        println!("{options:?}");
    }
    if let Some((word, what)) = failure {
        print_failure(args, *seed, word, what, report);
    } else if args.verbose {
        let Report { events, delivered, hash, lines, .. } = report;
        lines.iter().for_each(|line| println!("{line}"));
        println!("seed {seed}: ok, {events} events, {delivered} deliveries, trace hash {hash:016x}");
    }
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
    if args.safe {
        command += " --safe";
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
