//! Compares how often a campaign has missed a bound of the measured tier with how often release 0.7.0 does.
//!
//! Misses are rare, so their number varies from one campaign to the next. If both cores miss equally often, each miss is
//! as likely to fall on one campaign as that campaign's share of all seeds. The count is therefore binomial, and a rate
//! is *clearly worse* only if that distribution all but rules it out.

use std::collections::BTreeMap;
use std::path::Path;

use serde::{Deserialize, Serialize};

/// The highest probability that an equally good core is called worse in one row of the comparison.
const FALSE_ALARM: f64 = 1e-6;

/// The misses of a campaign.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rates {
    pub first_seed: u64,
    pub seeds: u64,
    /// For each kind of miss, the number of seeds that had it.
    pub misses: BTreeMap<String, u64>,
}

/// The misses of one kind, or of all kinds, in a campaign and in the baseline.
#[derive(Debug, PartialEq, Eq)]
pub struct Row {
    pub kind: String,
    pub count: u64,
    pub baseline: u64,
    pub is_clearly_worse: bool,
}

impl Rates {
    /// The rates of 0.7.0's core under today's profiles and checks, which `baseline/measure.sh` measures.
    pub fn baseline() -> Rates {
        serde_json::from_str(include_str!("../../baseline/rates.json")).expect("the baseline must be valid")
    }

    pub fn save(&self, file: &Path) -> Result<(), String> {
        let text = serde_json::to_string_pretty(self).expect("the rates have only numbers and text");
        std::fs::write(file, text + "\n")
            .map_err(|error| format!("cannot save the rates in {}: {error}", file.display()))
    }

    /// A row for each kind, and a last one for their sum. A common kind could hide a rare one in the sum alone.
    pub fn compare(&self, baseline: &Rates) -> Vec<Row> {
        let share = self.seeds as f64 / (self.seeds + baseline.seeds) as f64;
        let row = |kind: &str, count: u64, baseline: u64| {
            let is_clearly_worse = chance_of_at_least(count, count + baseline, share) < FALSE_ALARM;
            Row { kind: kind.to_owned(), count, baseline, is_clearly_worse }
        };

        let mut kinds = Vec::from_iter(self.misses.keys().chain(baseline.misses.keys()));
        kinds.sort();
        kinds.dedup();
        let mut rows = Vec::from_iter(kinds.into_iter().map(|kind| row(kind, self.count(kind), baseline.count(kind))));
        rows.push(row("all kinds", self.misses.values().sum(), baseline.misses.values().sum()));
        rows
    }

    fn count(&self, kind: &str) -> u64 {
        self.misses.get(kind).copied().unwrap_or(0)
    }
}

/// The probability of at least `least` successes in `trials`, if each succeeds with the probability `share`.
fn chance_of_at_least(least: u64, trials: u64, share: f64) -> f64 {
    // The terms are kept as logarithms, because the first ones can be too small for a float.
    let mut term = trials as f64 * (1.0 - share).ln();
    let mut chance = 0.0;
    for successes in 0..=trials {
        if successes >= least {
            chance += term.exp();
        }
        term += ((trials - successes) as f64 / (successes + 1) as f64 * share / (1.0 - share)).ln();
    }
    chance
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rates(seeds: u64, misses: &[(&str, u64)]) -> Rates {
        let misses = misses.iter().map(|(kind, count)| ((*kind).to_owned(), *count)).collect();
        Rates { first_seed: 1, seeds, misses }
    }

    fn worse(campaign: &Rates, baseline: &Rates) -> Vec<String> {
        campaign.compare(baseline).into_iter().filter(|row| row.is_clearly_worse).map(|row| row.kind).collect()
    }

    #[test]
    fn the_chance_is_that_of_the_binomial_distribution() {
        for (least, trials, share, chance) in
            [(0, 0, 0.2, 1.0), (2, 3, 0.5, 0.5), (3, 3, 0.1, 0.001), (5001, 10_001, 0.5, 0.5)]
        {
            assert!((chance_of_at_least(least, trials, share) - chance).abs() < 1e-6, "{least} of {trials}");
        }
    }

    #[test]
    fn a_short_campaign_with_a_few_unlucky_seeds_passes_but_a_tenfold_rate_fails() {
        let baseline = rates(200_000, &[("return", 13)]);
        assert!(worse(&rates(36_000, &[("return", 8), ("tolerance", 2)]), &baseline).is_empty());
        assert_eq!(worse(&rates(36_000, &[("return", 24)]), &baseline), ["return", "all kinds"]);
    }

    #[test]
    fn a_gain_in_a_common_kind_hides_no_loss_in_a_rare_one() {
        let baseline = rates(100_000, &[("return", 500)]);
        assert_eq!(worse(&rates(100_000, &[("return", 400), ("tolerance", 30)]), &baseline), ["tolerance"]);
    }

    #[test]
    fn the_baseline_has_enough_seeds_to_show_a_miss_of_one_seed_in_ten_thousand() {
        assert!(Rates::baseline().seeds >= 30_000);
    }
}
