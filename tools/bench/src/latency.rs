//! Computes percentiles from the histogram of round-trip times that `cpglat` prints.

use hdrhistogram::Histogram;
use serde_json::Value;

/// The JSON fields to add, and the percentile of each.
const PERCENTILES: [(&str, f64); 4] = [("p50_us", 50.0), ("p90_us", 90.0), ("p99_us", 99.0), ("p999_us", 99.9)];

/// Replaces the histogram in a JSON line with percentiles and the maximum, in microseconds. A line without a histogram
/// is left unchanged.
pub fn summarize(line: &mut Value) -> Result<(), String> {
    let Some(line) = line.as_object_mut() else { return Ok(()) };
    let Some(counted) = line.remove("round_trips_ns") else { return Ok(()) };
    let counted: Vec<(u64, u64)> = serde_json::from_value(counted).map_err(|e| format!("round_trips_ns: {e}"))?;
    let mut trips = Histogram::<u64>::new(3).map_err(|e| e.to_string())?;
    for (nanoseconds, count) in counted {
        trips.record_n(nanoseconds, count).map_err(|e| format!("a round trip of {nanoseconds} ns: {e}"))?;
    }
    if trips.is_empty() {
        return Err("no round trip was counted".to_owned());
    }
    let longest = line.get("longest_ns").and_then(Value::as_u64).unwrap_or_else(|| trips.max());
    for (name, percentile) in PERCENTILES {
        let within = trips.value_at_percentile(percentile).min(longest);
        line.insert(name.to_owned(), (within as f64 / 1e3).into());
    }
    line.insert("max_us".to_owned(), (longest as f64 / 1e3).into());
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn times_become_percentiles() {
        let mut line = json!({"size": 100, "longest_ns": 900_000,
            "round_trips_ns": [[10_000, 60], [20_000, 30], [40_000, 9], [900_100, 1]]});
        summarize(&mut line).expect("the histogram is valid");
        let near = |name: &str, wanted: f64| {
            let value = line[name].as_f64().expect("a number");
            assert!((value / wanted - 1.0).abs() < 0.002, "{name} is {value}, not {wanted}");
        };
        near("p50_us", 10.0);
        near("p90_us", 20.0);
        near("p99_us", 40.0);
        assert_eq!((line["p999_us"].as_f64(), line["max_us"].as_f64()), (Some(900.0), Some(900.0)));
        assert!(line.get("round_trips_ns").is_none() && line["size"] == 100);
    }

    #[test]
    fn other_lines_are_unchanged_and_invalid_histograms_are_errors() {
        let mut line = json!({"per_second": 4.5});
        summarize(&mut line).expect("nothing to do");
        assert_eq!(line, json!({"per_second": 4.5}));
        for times in [json!([]), json!([[1, "x"]]), json!(5)] {
            assert!(summarize(&mut json!({"round_trips_ns": times})).is_err());
        }
    }
}
