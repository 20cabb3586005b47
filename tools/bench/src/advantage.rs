//! The ratio that readers see. [`Row::ratio`] is always evensong's result divided by the reference's, so a gain is above
//! 1 for a rate and below 1 for a time. The *advantage* is above 1 for every gain.

use crate::report::Row;
use crate::table::short;

/// The heading of the column.
pub const HEADING: &str = "advantage";

/// Whether a larger result is better, as for a rate, and unlike a time, a size or a count of faults.
pub fn more_is_better(row: &Row) -> bool {
    match row.unit.as_str() {
        "msg/s" | "MB/s" | "Mbit/s" => true,
        "%" => !row.name.ends_with("packets dropped"),
        "" => FRACTIONS_OF_A_RATE.iter().any(|words| row.name.contains(words)),
        _ => false,
    }
}

/// The names of the rows without a unit in which a larger result is better contain one of these.
const FRACTIONS_OF_A_RATE: [&str; 4] =
    ["fraction of the lossless rate", "share of the rate without", "/ one sender", "slowest"];

/// How many times better evensong is than the reference. Empty if a result is missing or the divisor is zero.
pub fn cell(row: &Row) -> String {
    let advantage =
        if more_is_better(row) { row.ours.ratio_to(&row.reference) } else { row.reference.ratio_to(&row.ours) };
    advantage.map(short).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::{load, JSON, PUBLISHED};

    #[test]
    fn a_gain_is_above_one_for_rates_and_for_costs() {
        let advantage = |unit, ours, reference| {
            let mut row = Row::new("cpg", "64 B", unit, "corosync");
            row.ours.push(ours);
            row.reference.push(reference);
            cell(&row)
        };
        assert_eq!(advantage("msg/s", 8.0, 2.0), "4.00");
        assert_eq!(advantage("ms", 2.0, 8.0), "4.00");
        assert_eq!(advantage("ms", 8.0, 0.0), "0.00");
        assert_eq!(advantage("ms", 0.0, 8.0), "");
    }

    #[test]
    fn the_direction_agrees_with_the_goal_of_every_published_row() {
        let report = load(&evensong_lab::stage::root().join(PUBLISHED).join(JSON)).expect("a published report");
        for row in report.rows.iter().filter(|row| !row.goal.is_empty()) {
            assert_eq!(more_is_better(row), row.goal.contains(">="), "{}: {}", row.section, row.name);
        }
    }
}
