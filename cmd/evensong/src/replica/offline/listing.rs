//! Lays out what `evensong replica inspect` has found, for JSON and as text.

use std::time::SystemTime;

use chrono::{DateTime, Local, SecondsFormat};
use evensong_client::offline::{self, Purpose};
use evensong_command::output::inspection::{Inspection, State};
use evensong_command::printable;

pub fn describe(inspection: offline::Inspection) -> Inspection {
    Inspection {
        kind: if inspection.is_backup { "backup" } else { "directory" },
        group: inspection.group,
        node: inspection.node,
        state: inspection.state.as_ref().map(describe_state),
        damage: inspection.damage,
        copies: inspection.copies,
    }
}

fn describe_state(summary: &offline::Summary) -> State {
    State {
        taken: summary.taken.map(time),
        applied: summary.applied.to_string(),
        log_end: summary.log_end.to_string(),
        rank: summary.rank.map(|rank| rank.map(|number| number.to_string()).join(".")),
        uncommitted: summary.uncommitted,
        lineage: summary.lineage.map(|lineage| lineage.to_string()),
        pending: summary.pending.map(purpose_name),
        program_version: summary.program_version,
        snapshot_bytes: summary.snapshot_bytes,
        log_bytes: summary.log_bytes,
    }
}

fn purpose_name(purpose: Purpose) -> &'static str {
    match purpose {
        Purpose::Restore => "restore",
        Purpose::Recover => "recovery",
    }
}

pub fn time(time: SystemTime) -> String {
    DateTime::<Local>::from(time).to_rfc3339_opts(SecondsFormat::Secs, true)
}

/// One line for each value that is known.
pub fn text(inspection: &Inspection) -> String {
    let mut rows = vec![
        ("Kind", Some(inspection.kind.to_owned())),
        ("Group", inspection.group.clone()),
        ("Node", inspection.node.map(|node| node.to_string())),
    ];
    if let Some(state) = &inspection.state {
        rows.extend(state_rows(state));
    }
    for copy in &inspection.copies {
        rows.push(("Set aside", Some(copy.clone())));
    }
    let condition = match (&inspection.damage, &inspection.state) {
        (Some(damage), _) => format!("damaged: {damage}"),
        (None, Some(_)) => "intact".to_owned(),
        (None, None) => "no state yet".to_owned(),
    };
    rows.push(("Condition", Some(condition)));

    let mut text = String::new();
    for (name, value) in rows {
        if let Some(value) = value {
            text += &format!("{name:<17}{}\n", printable(&value));
        }
    }
    text
}

fn state_rows(state: &State) -> Vec<(&'static str, Option<String>)> {
    let uncommitted = if state.taken.is_some() { "Entries left out" } else { "Uncommitted" };
    vec![
        ("Taken", state.taken.clone()),
        ("Applied", Some(state.applied.clone())),
        ("Log end", Some(state.log_end.clone())),
        (uncommitted, Some(state.uncommitted.to_string())),
        ("Rank", state.rank.clone()),
        ("Lineage", state.lineage.clone()),
        ("Pending", state.pending.map(str::to_owned)),
        ("Program version", Some(state.program_version.to_string())),
        ("Snapshot", Some(format!("{} bytes", state.snapshot_bytes))),
        ("Committed log", Some(format!("{} bytes", state.log_bytes))),
    ]
}
