//! The `contract` commands, which play sets of scenarios against the membership contract
//! (`docs/internals/CONTRACT.md`).

use std::ops::{ControlFlow, Range};
use std::path::{Path, PathBuf};

use evensong_contract::parallel::{cores, in_order};
use evensong_contract::{
    judge, judge_reference, measure, place, promised_part, summary, Engine, Repeats, Scenario, Search, Severity,
    Violation,
};

use super::{explorer, Player};

/// At most this many failed runs are printed with their scenarios, for each suite.
const SHOWN: usize = 5;

/// Plays scenarios, and checks them against the membership contract.
#[derive(Debug, clap::Args)]
pub struct Contract {
    #[command(subcommand)]
    suite: Suite,
    /// Print all failed runs, and not only the first five.
    #[arg(long, global = true)]
    verbose: bool,
    /// Only list the runs that miss a bound of the measured tier, whose rate `campaign` judges.
    #[arg(long, global = true)]
    allow_misses: bool,
}

#[derive(Debug, clap::Args)]
struct Seeds {
    /// The kind of schedule: faults, slow, longer, operator, network, together or bad-node.
    #[arg(long, default_value_t = Search::Faults)]
    kind: Search,
    /// First seed.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Number of seeds.
    #[arg(long, default_value_t = 1)]
    seeds: u64,
    /// Skip the seeds whose schedule is outside the fault model, without counting them.
    #[arg(long)]
    inside: bool,
}

impl Seeds {
    fn iter(&self) -> impl Iterator<Item = u64> + Send + '_ {
        let is_chosen = |seed: &u64| !self.inside || place(&self.kind.draw(*seed)).is_ok();
        (self.seed..).filter(is_chosen).take(self.seeds as usize)
    }
}

#[derive(Debug, clap::Subcommand)]
enum Suite {
    /// The files in tools/contract/scenarios.
    Scenarios {
        /// First seed of the timing and of the lost packets.
        #[arg(long, default_value_t = 0)]
        seed: u64,
        /// Number of seeds for each file.
        #[arg(long, default_value_t = 1)]
        seeds: u64,
    },
    /// Random schedules.
    Search(Seeds),
    /// List the random schedules in which evensong does worse than emulated corosync. This is a measurement.
    Compare(Seeds),
    /// The same checks on emulated corosync, which must find no violation.
    SelfCheck(Seeds),
    /// Systematically try each fault and repair before each frame, in small clusters.
    Explore {
        /// The number of faults or repairs in each schedule.
        #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u8).range(1..=2))]
        depth: u8,
        /// Only the clusters whose name begins with this.
        #[arg(long, default_value = "")]
        cluster: String,
        /// Play only one in this many schedules.
        #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..))]
        one_in: u64,
    },
    /// Run one scenario file on evensong and on emulated corosync, and print the events and every violation.
    Play {
        /// The scenario file.
        file: PathBuf,
        /// Apply the checks of this search.
        #[arg(long)]
        kind: Option<Search>,
        /// The seed of the timing and of the lost packets.
        #[arg(long, default_value_t = 0)]
        seed: u64,
        /// Which of the repeated runs is printed.
        #[arg(long, default_value_t = 0)]
        run: u32,
        /// Hold the token after 3 idle rotations instead of 30, as `explore` and `search` do.
        #[arg(long)]
        rest_early: bool,
        /// Send no messages, as in a run of the frontier, and only print the events.
        #[arg(long)]
        idle: bool,
        /// Print this many final trace lines each for evensong and for emulated corosync.
        #[arg(long, default_value_t = 0)]
        trace: usize,
    },
}

/// Applies all checks of the contract to evensong.
pub fn check(scenario: &Scenario, player: Player) -> Vec<Violation> {
    judge(scenario, Repeats::SIMULATOR, |engine, number| player.play(scenario, engine, number))
}

/// Lists the measures in which evensong is worse than emulated corosync.
fn compare(scenario: &Scenario, player: Player) -> Vec<Violation> {
    measure(scenario, Repeats::SIMULATOR, |engine, number| player.play(scenario, engine, number))
}

/// Checks the emulated corosync against itself, which validates the checks.
fn check_reference(scenario: &Scenario, player: Player) -> Vec<Violation> {
    judge_reference(scenario, Repeats::SIMULATOR, |number| player.play(scenario, Engine::Corosync, number))
}

/// Checks evensong, and also checks the emulated corosync against itself.
fn check_both(scenario: &Scenario, player: Player) -> Vec<Violation> {
    [check(scenario, player), check_reference(scenario, player)].concat()
}

/// Applies the checks of a search to an engine.
fn check_drawn(search: Search, engine: Engine, scenario: &Scenario, player: Player) -> Vec<Violation> {
    search.judge(scenario, engine, Repeats::SIMULATOR, |scenario, engine, number| player.play(scenario, engine, number))
}

/// The scenario of a seed, and its player.
pub fn drawn(search: Search, seed: u64) -> (Scenario, Player) {
    let has_replays_and_drift = search == Search::BadNode;
    (search.draw(seed), Player { seed, holds_token_early: true, has_replays_and_drift, ..Player::default() })
}

fn read(file: &Path) -> Result<Scenario, String> {
    let text = std::fs::read_to_string(file).map_err(|error| format!("{}: {error}", file.display()))?;
    evensong_contract::parse(&text).map_err(|error| format!("{}: {error}", file.display()))
}

impl Contract {
    /// Returns whether all runs pass, or an error if a file is unusable.
    pub fn run(&self) -> Result<bool, String> {
        match &self.suite {
            Suite::Search(seeds) => Ok(self.search(&seeds.kind.to_string(), seeds, Engine::Evensong)),
            Suite::Compare(seeds) => {
                self.compare(seeds);
                Ok(true)
            }
            Suite::SelfCheck(seeds) => Ok(self.search(&format!("self-check/{}", seeds.kind), seeds, Engine::Corosync)),
            Suite::Scenarios { seed, seeds } => self.files(*seed..seed.saturating_add(*seeds)),
            Suite::Explore { depth, cluster, one_in } => self.explore(usize::from(*depth), cluster, *one_in),
            Suite::Play { file, kind, seed, run, rest_early, idle, trace } => {
                let player = Player {
                    seed: *seed,
                    holds_token_early: *rest_early,
                    is_idle: *idle,
                    has_replays_and_drift: *kind == Some(Search::BadNode),
                    ..Player::default()
                };
                Ok(play(&read(file)?, *kind, player, *run, *trace))
            }
        }
    }

    fn search(&self, suite: &str, seeds: &Seeds, engine: Engine) -> bool {
        let kind = seeds.kind;
        let failed = failures(seeds.iter(), |number| {
            let (scenario, player) = drawn(kind, number);
            let violations = check_drawn(kind, engine, &scenario, player);
            Played { number, scenario, player, search: Some(kind), violations }
        });
        let inside = seeds.iter().filter(|seed| place(&kind.draw(*seed)).is_ok()).count();
        let is_promised =
            |scenario: &Scenario| promised_part(scenario).is_some_and(|part| part.end() == scenario.end());
        let promised = seeds.iter().filter(|seed| is_promised(&kind.draw(*seed))).count();
        println!(
            "{suite}: {inside} of {} schedules are inside the fault model, and {promised} are promised throughout",
            seeds.seeds
        );
        self.conclude(suite, seeds.seeds as usize, failed)
    }

    fn compare(&self, seeds: &Seeds) {
        let worse = failures(seeds.iter(), |number| {
            let (scenario, player) = drawn(seeds.kind, number);
            Played { number, violations: compare(&scenario, player), scenario, player, search: None }
        });
        self.show("WORSE", &worse);
        println!("{}: {} played, {} worse than corosync in some measure", seeds.kind, seeds.seeds, worse.len());
    }

    fn show(&self, title: &str, runs: &[Played]) {
        runs.iter().take(if self.verbose { runs.len() } else { SHOWN }).for_each(|run| run.print(title));
    }

    fn files(&self, seeds: Range<u64>) -> Result<bool, String> {
        let files = evensong_contract::scenario_files();
        let scenarios: Vec<Scenario> = files.iter().map(|file| read(file)).collect::<Result<_, _>>()?;
        let runs = scenarios.iter().flat_map(|scenario| seeds.clone().map(|seed| (scenario.clone(), seed)));
        let mut failed = failures(runs, |(scenario, seed)| {
            let player = Player { seed, ..Player::default() };
            // One seed validates the checks. With more, corosync's comparison with itself would raise false alarms.
            let violations = if seed == seeds.start { check_both(&scenario, player) } else { check(&scenario, player) };
            Played { violations, number: seed, scenario, player, search: None }
        });
        let mut passed = true;
        for (file, scenario) in files.iter().zip(&scenarios) {
            let (own, others): (Vec<Played>, Vec<Played>) =
                failed.into_iter().partition(|run| run.scenario == *scenario);
            let name = file.file_stem().unwrap_or_default().to_string_lossy();
            passed &= self.conclude(&name, seeds.clone().count(), own);
            failed = others;
        }
        Ok(passed)
    }

    fn explore(&self, depth: usize, prefix: &str, one_in: u64) -> Result<bool, String> {
        let (player, mut clusters) = (Player { holds_token_early: true, ..Player::default() }, explorer::clusters());
        let names = Vec::from_iter(clusters.iter().map(|(name, _)| *name)).join(", ");
        clusters.retain(|(name, _)| name.starts_with(prefix));
        if clusters.is_empty() {
            return Err(format!("no cluster name begins with {prefix:?}; choose from {names}"));
        }
        let mut passed = true;
        for (name, cluster) in clusters {
            let explorer::Exploration { schedules, unbounded, changes } = explorer::explore(cluster, depth, player);
            let suite = format!("depth{depth}/{name}");
            println!("{suite}: {changes} faults or repairs, tried before each frame, give {unbounded} schedules");
            let count = schedules.len().div_ceil(one_in as usize);
            let failed = failures((0..).zip(schedules).step_by(one_in as usize), |(number, scenario)| Played {
                violations: check(&scenario, player),
                number,
                scenario,
                player,
                search: None,
            });
            passed &= self.conclude(&suite, count, failed);
        }
        Ok(passed)
    }

    /// Prints the result of a suite of `count` runs, and returns whether it has passed.
    fn conclude(&self, suite: &str, count: usize, runs: Vec<Played>) -> bool {
        let (missed, failed): (Vec<Played>, Vec<Played>) =
            runs.into_iter().partition(|run| self.allow_misses && run.has_only_misses());
        self.show(&format!("MISS {suite}"), &missed);
        self.show(&format!("FAILED {suite}"), &failed);
        println!("{suite}: {count} played, {} failed, {} only missed a measured bound", failed.len(), missed.len());
        failed.is_empty()
    }
}

/// One schedule of a suite, and its verdict.
struct Played {
    number: u64,
    scenario: Scenario,
    player: Player,
    search: Option<Search>,
    violations: Vec<Violation>,
}

impl Played {
    fn has_only_misses(&self) -> bool {
        self.violations.iter().all(|violation| violation.severity == Severity::Miss)
    }

    /// Prints it as a scenario file.
    fn print(&self, title: &str) {
        println!("\n# {title} {}", self.number);
        self.violations.iter().for_each(|violation| println!("# {violation}"));
        let rest = if self.player.holds_token_early { " --rest-early" } else { "" };
        let kind = self.search.map(|search| format!(" --kind {search}")).unwrap_or_default();
        println!(
            "# Replay: evensong-sim contract play FILE --seed {}{rest}{kind}\n{}",
            self.player.seed, self.scenario
        );
    }
}

/// Plays schedules on all cores, and returns those with a violation.
fn failures<J>(jobs: impl Iterator<Item = J> + Send, play: impl Fn(J) -> Played + Sync) -> Vec<Played> {
    let mut failed = Vec::new();
    in_order(cores(), jobs, play, |run| {
        failed.extend(Some(run).filter(|run| !run.violations.is_empty()));
        ControlFlow::Continue(())
    });
    failed
}

fn play(scenario: &Scenario, search: Option<Search>, player: Player, run: u32, trace_lines: usize) -> bool {
    match place(scenario) {
        Ok(()) => println!("The schedule is inside the fault model."),
        Err(why) => println!("The schedule is outside the fault model, because {why}."),
    }
    if let Some(part) = promised_part(scenario) {
        println!("The promises for one fault hold until {:.3} s.", part.end().as_secs_f64());
    }
    for engine in [Engine::Evensong, Engine::Corosync] {
        println!("{engine}:");
        print!("{}", summary(scenario, &Player { trace_lines, ..player }.play(scenario, engine, run)));
    }
    let violations = match search {
        _ if player.is_idle => Vec::new(),
        Some(search) => {
            [Engine::Evensong, Engine::Corosync].map(|it| check_drawn(search, it, scenario, player)).concat()
        }
        None => check_both(scenario, player),
    };
    let worse = if player.is_idle { Vec::new() } else { compare(scenario, player) };
    worse.iter().filter(|it| !violations.contains(it)).for_each(|it| println!("worse than corosync: {}", it.text));
    violations.iter().for_each(|violation| println!("{violation}"));
    violations.is_empty()
}
