//! The `contract` commands, which play sets of scenarios against the membership contract (`docs/CONTRACT.md`) and
//! compare the violations with the list of known faults.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use evensong_contract::known::{self, Findings};
use evensong_contract::{draw, judge, judge_once, judge_reference, summary, Engine, Repeats, Scenario, Violation};

use super::{explorer, Player};

/// At most this many runs with new faults are printed with their scenarios, for each suite.
const SHOWN: usize = 5;

/// Plays scenarios, and checks them against the membership contract and against corosync.
#[derive(Debug, clap::Args)]
pub struct Contract {
    #[command(subcommand)]
    suite: Suite,
    /// Write the violations to the list of known faults, instead of comparing them with it.
    #[arg(long, global = true)]
    record: bool,
    /// Print the known faults too.
    #[arg(long, global = true)]
    verbose: bool,
}

#[derive(Debug, clap::Args)]
struct Seeds {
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
    Scenarios,
    /// Random fault schedules.
    Search(Seeds),
    /// Random schedules that compare emulated corosync with itself, which must find no violation.
    SelfCheck(Seeds),
    /// Systematically try each fault and repair before each frame, in small clusters.
    Explore {
        /// The number of faults or repairs in each schedule.
        #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u8).range(1..=2))]
        depth: u8,
        /// Only the clusters whose name begins with this.
        #[arg(long, default_value = "")]
        cluster: String,
    },
    /// Run one scenario file on evensong and on emulated corosync, and print the events and every violation.
    Play {
        /// The scenario file.
        file: PathBuf,
        /// The seed of the timing and of the lost packets.
        #[arg(long, default_value_t = 0)]
        seed: u64,
        /// Which of the repeated runs is printed.
        #[arg(long, default_value_t = 0)]
        run: u32,
        /// Hold the token after 3 idle rotations instead of 30, as `explore` and `search` do.
        #[arg(long)]
        rest_early: bool,
        /// Print this many final trace lines each for evensong and for emulated corosync.
        #[arg(long, default_value_t = 0)]
        trace: usize,
    },
}

/// The checks of one suite.
type Judge = fn(&Scenario, Player) -> Vec<Violation>;

/// Applies all checks of the contract to evensong, including the comparison with corosync.
pub fn check(scenario: &Scenario, player: Player) -> Vec<Violation> {
    judge(scenario, Repeats::SIMULATOR, |engine, number| player.play(scenario, engine, number))
}

/// Applies the checks that need a single run of evensong, and only one comparison with corosync; see `judge_once`.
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

/// The scenario of a seed, and its player.
pub fn drawn(seed: u64) -> (Scenario, Player) {
    (draw(seed), Player { seed, holds_token_early: true, ..Player::default() })
}

fn read(file: &Path) -> Result<Scenario, String> {
    let text = std::fs::read_to_string(file).map_err(|error| format!("{}: {error}", file.display()))?;
    evensong_contract::parse(&text).map_err(|error| format!("{}: {error}", file.display()))
}

impl Contract {
    /// Returns true if the violations are the known ones, and false if they differ. Returns an error if a file is
    /// unusable. With `--record`, a suite passes whatever it finds. The command `play` fails on any violation, even a
    /// known one.
    pub fn run(&self) -> Result<bool, String> {
        let numbered =
            |&Seeds { seed, seeds }: &Seeds| (seed..seed.saturating_add(seeds)).map(|seed| (seed, drawn(seed)));
        let mut passed = true;
        match &self.suite {
            Suite::Search(seeds) => passed = self.run_suite("search", numbered(seeds), check)?,
            Suite::SelfCheck(seeds) => passed = self.run_suite("self-check", numbered(seeds), check_reference)?,
            Suite::Scenarios => {
                for file in evensong_contract::scenario_files() {
                    let name = file.file_stem().unwrap_or_default().to_string_lossy();
                    passed &= self.run_suite(&name, [(0, (read(&file)?, Player::default()))], check_both)?;
                }
            }
            Suite::Explore { depth, cluster } => passed = self.explore(usize::from(*depth), cluster)?,
            Suite::Play { file, seed, run, rest_early, trace } => {
                let player = Player { seed: *seed, holds_token_early: *rest_early, ..Player::default() };
                passed = play(&read(file)?, player, *run, *trace);
            }
        }
        Ok(passed)
    }

    fn explore(&self, depth: usize, prefix: &str) -> Result<bool, String> {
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
            passed &= self.run_suite(&suite, (0..).zip(schedules.into_iter().map(|it| (it, player))), check_once)?;
        }
        Ok(passed)
    }

    fn run_suite(
        &self,
        suite: &str,
        runs: impl IntoIterator<Item = (u64, (Scenario, Player))>,
        judge: Judge,
    ) -> Result<bool, String> {
        let listed = Findings::listed(suite, &known::read());
        let (mut found, mut verdicts, mut new) = (Findings::new(suite), BTreeMap::new(), 0);
        for (number, (scenario, player)) in runs {
            let violations = judge(&scenario, player);
            let is_new = !self.record && violations.iter().any(|violation| !listed.has(number, violation));
            new += usize::from(is_new);
            if is_new && new <= SHOWN || self.verbose && !violations.is_empty() {
                report(
                    &format!("{} {suite} {number}", if is_new { "NEW" } else { "known" }),
                    &scenario,
                    player,
                    &violations,
                );
            }
            found.add(number, &violations);
            verdicts.insert(number, violations.is_empty());
        }
        let counts: String = found.counts().map(|(property, runs)| format!(", {runs} {property}")).collect();
        println!("{suite}: {} played, {} passed{counts}", verdicts.len(), verdicts.values().filter(|it| **it).count());
        // A search plays only a range of its seeds, so listed faults outside that range do not count as fixed.
        let was_played = |number: u64| verdicts.contains_key(&number) || !matches!(suite, "search" | "self-check");
        if self.record {
            let list = found.recorded_in(&known::read(), was_played);
            return known::write(&list).map(|()| true).map_err(|error| format!("known-faults.txt: {error}"));
        }
        let mut fixed = listed.beyond(&found);
        fixed.retain(|(_, number)| was_played(*number));
        for (word, entries) in [("NEW", found.beyond(&listed)), ("FIXED, but still listed", fixed.clone())] {
            entries.iter().for_each(|(property, number)| println!("{word}: {suite} {property} {number}"));
        }
        Ok(new == 0 && fixed.is_empty())
    }
}

/// Prints a failing run as a scenario file.
fn report(title: &str, scenario: &Scenario, player: Player, violations: &[Violation]) {
    println!("\n# {title}");
    violations.iter().for_each(|violation| println!("# {violation}"));
    let rest = if player.holds_token_early { " --rest-early" } else { "" };
    println!("# Replay: evensong-sim contract play FILE --seed {}{rest}\n{scenario}", player.seed);
}

fn play(scenario: &Scenario, player: Player, run: u32, trace_lines: usize) -> bool {
    for engine in [Engine::Evensong, Engine::Corosync] {
        println!("{engine}:");
        print!("{}", summary(scenario, &Player { trace_lines, ..player }.play(scenario, engine, run)));
    }
    let violations = check_both(scenario, player);
    violations.iter().for_each(|violation| println!("{violation}"));
    violations.is_empty()
}
