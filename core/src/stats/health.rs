//! The keys under `stats.health`.

use evensong_proto::Value;

use crate::health::{Delivery, Diagnosis, Report};

/// The prefix of these keys.
pub const PREFIX: &str = "stats.health.";
/// `running`, `interrupted` or `stalled`.
pub const DELIVERY: &str = "stats.health.delivery";
/// Milliseconds since a token last showed that all members had every frame, or had received more than before.
pub const SINCE_PROGRESS: &str = "stats.health.since_progress_ms";
/// The subjects of diagnoses. Each is named after the field of `Report` that holds its diagnosis.
pub const SUBJECTS: [&str; 4] = ["ring", "membership", "exclusion", "group"];

/// The keys of a subject's observation and advice. Both are empty while it has no fault.
pub fn diagnosis_keys(subject: &str) -> [String; 2] {
    ["what", "advice"].map(|part| format!("{PREFIX}{subject}.{part}"))
}

/// Returns true if `prefix`, which may be a whole key, could select a key under `stats.health`.
pub fn overlaps(prefix: &str) -> bool {
    super::selection::overlaps(prefix, PREFIX)
}

/// All keys with their values.
pub fn keys(report: Report) -> Vec<(String, Value)> {
    let delivery = match report.delivery {
        Delivery::Running => "running",
        Delivery::Interrupted => "interrupted",
        Delivery::Stalled => "stalled",
    };
    let mut keys = vec![
        (DELIVERY.to_owned(), Value::text(delivery)),
        (SINCE_PROGRESS.to_owned(), Value::U64(report.since_progress.0 / 1_000_000)),
    ];
    for (subject, diagnosis) in SUBJECTS.iter().zip([report.ring, report.membership, report.exclusion, report.group]) {
        let (what, advice) = diagnosis.map(|Diagnosis { what, advice, .. }| (what, advice)).unwrap_or_default();
        keys.extend(diagnosis_keys(subject).into_iter().zip([Value::text(what), Value::text(advice)]));
    }
    keys
}
