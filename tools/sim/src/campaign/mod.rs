//! A *campaign* plays seeds that no gate has played before, to find the faults that fixed seeds miss.
//!
//! Each seed belongs to one profile or search (`mix`). The results are added up in a `Tally`, which is saved regularly,
//! so that an interrupted campaign can continue. A campaign fails if a seed breaks a promise of
//! `docs/concepts/GUARANTEES.md`, if the measured tier is clearly worse than its baseline (`rates`), or if no seed has
//! reached one of the hard states. The failures of other checks are only listed (`failure`).

mod failure;
mod mix;
mod rates;
mod tally;

use std::ops::ControlFlow;
use std::path::PathBuf;
use std::time::{Duration, Instant, SystemTime};

use evensong_contract::parallel::{cores, in_order};

use self::rates::Rates;
use self::tally::{Report, Tally};

/// How often the tally is saved. An interruption repeats at most this much work.
const SAVE_INTERVAL: Duration = Duration::from_secs(5);
/// How often the progress is printed.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(60);

/// The arguments of a campaign. It ends at the first of its two limits.
#[derive(Debug, clap::Args)]
#[command(group = clap::ArgGroup::new("limit").required(true).multiple(true))]
pub struct Campaign {
    /// Play this many seeds in all.
    #[arg(long, group = "limit")]
    seeds: Option<u64>,
    /// Play for this many seconds in all.
    #[arg(long, group = "limit")]
    time: Option<u64>,
    /// First seed (default: derived from the clock, so that every campaign has new seeds).
    #[arg(long)]
    seed: Option<u64>,
    /// Save the progress in this file, and continue the unfinished campaign that the same program has saved there.
    #[arg(long)]
    state: Option<PathBuf>,
    /// Write the rates of the measured tier to this file, in the form of tools/sim/baseline/rates.json.
    #[arg(long)]
    save_rates: Option<PathBuf>,
}

impl Campaign {
    /// Plays the campaign and prints its result. Returns whether it has passed, or an error if the progress
    /// cannot be read or saved.
    pub fn run(&self) -> Result<bool, String> {
        let mut tally = self.begin()?;
        self.save(&tally)?;
        self.play(&mut tally)?;
        tally.finish();
        let baseline = Rates::baseline();
        print!("{}", Report { tally: &tally, baseline: &baseline });
        self.save(&tally)?;
        if let Some(file) = &self.save_rates {
            tally.rates().save(file)?;
        }
        Ok(tally.objections(&baseline).is_empty())
    }

    /// Returns the saved tally if its campaign can continue, and otherwise an empty one.
    fn begin(&self) -> Result<Tally, String> {
        let program = fingerprint()?;
        let saved = match &self.state {
            Some(file) => Tally::load(file)?,
            None => None,
        };
        if let Some(saved) = saved {
            if saved.can_continue(program, self.seed) {
                println!("Continuing the campaign: {}", saved.summary());
                return Ok(saved);
            }
        }
        let first = self.seed.unwrap_or_else(new_seed);
        println!("Starting a campaign at seed {first}");
        Ok(Tally::new(program, first))
    }

    fn play(&self, tally: &mut Tally) -> Result<(), String> {
        let (started, earlier) = (Instant::now(), tally.elapsed());
        let time_limit = self.time.map_or(Duration::MAX, Duration::from_secs);
        let first = tally.first_seed();
        let numbers = tally.seeds()..self.seeds.unwrap_or(u64::MAX);
        let numbers = numbers.take_while(|_| earlier + started.elapsed() < time_limit);
        let seeds = numbers.map(|number| first.wrapping_add(number));

        let (mut saved_at, mut printed_at) = (started, started);
        let mut result = Ok(());
        in_order(cores(), seeds, mix::play, |played| {
            if let Some(failure) = &played.failure {
                println!("{failure}");
            }
            tally.add(played, earlier + started.elapsed());
            if printed_at.elapsed() >= PROGRESS_INTERVAL {
                printed_at = Instant::now();
                println!("So far: {}", tally.summary());
            }
            if saved_at.elapsed() >= SAVE_INTERVAL {
                saved_at = Instant::now();
                result = self.save(tally);
            }
            if result.is_err() {
                return ControlFlow::Break(());
            }
            ControlFlow::Continue(())
        });
        result
    }

    fn save(&self, tally: &Tally) -> Result<(), String> {
        match &self.state {
            Some(file) => tally.save(file),
            None => Ok(()),
        }
    }
}

/// A hash of this program. A seed means the same run only on the same code, so only that may continue a campaign.
fn fingerprint() -> Result<u64, String> {
    let program = std::env::current_exe().and_then(std::fs::read);
    let program = program.map_err(|error| format!("cannot read the simulator's own executable: {error}"))?;
    Ok(crate::trace::hash(&program))
}

/// The microseconds since 1970. No machine plays a seed in a microsecond, so later campaigns repeat no seed.
fn new_seed() -> u64 {
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    now.as_micros() as u64
}
