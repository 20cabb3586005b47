//! The `contract` commands, which play sets of scenarios against the membership contract
//! (`docs/internals/CONTRACT.md`).

use std::ops::{ControlFlow, Range};
use std::path::{Path, PathBuf};

use evensong_contract::parallel::{cores, in_order};
use evensong_contract::{judge, judge_once, judge_reference, summary, Engine, Repeats, Scenario, Search, Violation};

use super::{explorer, Player};

/// At most this many failed runs are printed with their scenarios, for each suite.
const SHOWN: usize = 5;

/// Plays scenarios, and checks them against the membership contract and against corosync.
#[derive(Debug, clap::Args)]
pub struct Contract {
    #[command(subcommand)]
    suite: Suite,
    /// Print all failed runs, and not only the first five.
    #[arg(long, global = true)]
    verbose: bool,
}

#[derive(Debug, clap::Args)]
struct Seeds {
    /// The kind of schedule: faults, slow, longer, operator or network.
    #[arg(long, default_value_t = Search::Faults)]
    kind: Search,
    /// First seed.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Number of seeds.
    #[arg(long, default_value_t = 1)]
    seeds: u64,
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

/// Applies all checks of the contract to evensong, including the comparison with corosync.
pub fn check(scenario: &Scenario, player: Player) -> Vec<Violation> {
    judge(scenario, Repeats::SIMULATOR, |engine, number| player.play(scenario, engine, number))
}

/// Applies the checks that need a single run of evensong; see `judge_once`.
fn check_once(scenario: &Scenario, player: Player) -> Vec<Violation> {
    judge_once(scenario, Repeats::SIMULATOR, |engine, number| player.play(scenario, engine, number))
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
    (search.draw(seed), Player { seed, holds_token_early: true, ..Player::default() })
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
            Suite::SelfCheck(seeds) => Ok(self.search(&format!("self-check/{}", seeds.kind), seeds, Engine::Corosync)),
            Suite::Scenarios { seed, seeds } => self.files(*seed..seed.saturating_add(*seeds)),
            Suite::Explore { depth, cluster, one_in } => self.explore(usize::from(*depth), cluster, *one_in),
            Suite::Play { file, kind, seed, run, rest_early, idle, trace } => {
                let player =
                    Player { seed: *seed, holds_token_early: *rest_early, is_idle: *idle, ..Player::default() };
                Ok(play(&read(file)?, *kind, player, *run, *trace))
            }
        }
    }

    fn search(&self, suite: &str, &Seeds { kind, seed, seeds }: &Seeds, engine: Engine) -> bool {
        let seeds = seed..seed.saturating_add(seeds);
        let failed = failures(seeds.clone(), |number| {
            let (scenario, player) = drawn(kind, number);
            let violations = check_drawn(kind, engine, &scenario, player);
            Played { number, scenario, player, search: Some(kind), violations }
        });
        self.conclude(suite, seeds.count(), &failed)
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
            passed &= self.conclude(&name, seeds.clone().count(), &own);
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
                violations: check_once(&scenario, player),
                number,
                scenario,
                player,
                search: None,
            });
            passed &= self.conclude(&suite, count, &failed);
        }
        Ok(passed)
    }

    /// Prints the result of a suite of `count` runs, and returns whether it has passed.
    fn conclude(&self, suite: &str, count: usize, failed: &[Played]) -> bool {
        let shown = if self.verbose { failed.len() } else { SHOWN };
        failed.iter().take(shown).for_each(|run| run.print(&format!("FAILED {suite}")));
        println!("{suite}: {count} played, {} passed", count - failed.len());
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
    violations.iter().for_each(|violation| println!("{violation}"));
    violations.is_empty()
}
