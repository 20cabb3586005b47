//! Tells a difference from noise, with the sign test: without a real difference, either run of a pair is as likely to
//! win as a coin is to fall on heads. That needs no assumption about the noise, whose size differs between hosts.

/// A difference counts if chance alone gives so one-sided a result at most this often. The experiments have eight
/// figures, so a looser limit would often show a difference that is not there.
const CHANCE_MAX: f64 = 0.02;
/// With fewer pairs, even a side that wins them all could be chance.
pub const PAIRS_MIN: usize = 7;

/// How the figure with the change compares to the one without.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    Higher,
    Lower,
    Noise,
}

impl Verdict {
    /// Judges paired runs.
    pub fn of(with: &[f64], without: &[f64]) -> Verdict {
        let higher = with.iter().zip(without).filter(|(with, without)| with > without).count();
        let lower = with.iter().zip(without).filter(|(with, without)| with < without).count();
        match chance(higher + lower, higher.min(lower)) <= CHANCE_MAX {
            true if higher > lower => Verdict::Higher,
            true => Verdict::Lower,
            false => Verdict::Noise,
        }
    }
}

/// The probability that one side or the other loses at most `losses` of `pairs` tosses of a coin.
fn chance(pairs: usize, losses: usize) -> f64 {
    // The terms are logarithms, which do not underflow for many pairs.
    let mut term: f64 = pairs as f64 * 0.5_f64.ln();
    let mut sum: f64 = term.exp();
    for lost in 1..=losses {
        term += ((pairs + 1 - lost) as f64 / lost as f64).ln();
        sum += term.exp();
    }
    2.0 * sum
}

#[cfg(test)]
mod tests {
    use super::*;

    fn verdict(wins: usize, losses: usize, ties: usize) -> Verdict {
        let with = [vec![300.0; wins], vec![99.0; losses], vec![100.0; ties]].concat();
        Verdict::of(&with, &vec![100.0; with.len()])
    }

    #[test]
    fn only_a_side_that_wins_nearly_every_pair_makes_a_difference() {
        assert_eq!([verdict(10, 1, 0), verdict(1, 10, 0)], [Verdict::Higher, Verdict::Lower]);
        assert_eq!([verdict(9, 2, 0), verdict(2, 9, 0), verdict(3, 0, 8), verdict(0, 0, 11)], [Verdict::Noise; 4]);
        assert_eq!([verdict(1010, 990, 0), verdict(1200, 800, 0)], [Verdict::Noise, Verdict::Higher]);
    }

    #[test]
    fn the_least_number_of_pairs_can_show_a_difference() {
        assert_eq!([verdict(PAIRS_MIN, 0, 0), verdict(PAIRS_MIN - 1, 0, 0)], [Verdict::Higher, Verdict::Noise]);
    }
}
