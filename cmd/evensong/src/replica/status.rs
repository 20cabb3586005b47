//! `evensong replica status`: a table of each group's replicas, followed by their failures and remarks.

use std::collections::BTreeMap;

use evensong_command::output::replica::{Group, Groups, Replica, State};
use evensong_command::{print, print_json, printable, Failure};

use super::records::{names, Records};
use crate::table::{Look, Table};
use crate::DEGRADED;

const HEAD: &[&str] =
    &["NODE", " PID", "STATE", "ROLE", " VERSION", " POSITION", " LAG", " DISK", " SYNC", "DIRECTORY"];

pub fn run(name: Option<&str>, json: bool) -> Result<u8, Failure> {
    let name = name.map(str::to_owned);
    Records::query(move |records| {
        let groups = match &name {
            Some(name) => Groups { groups: vec![records.get(name)?], unlisted: 0 },
            None => records.read()?,
        };
        if json {
            print_json(&groups)?;
        } else {
            print(&text(&groups));
        }
        if groups.groups.iter().any(has_problem) {
            return Ok(DEGRADED);
        }
        Ok(0)
    })
}

/// `evensong status` lists a replica that waits as a problem of its own, even in a group without directories.
fn has_problem(group: &Group) -> bool {
    group.problem.is_some() || group.replicas.iter().any(|replica| replica.state == State::Waiting)
}

fn text(groups: &Groups) -> String {
    let mut parts = Vec::from_iter(groups.groups.iter().map(group_text));
    if groups.unlisted > 0 {
        parts.push(format!("Further groups, which are too many to list: {}\n", groups.unlisted));
    }
    if parts.is_empty() {
        return "No member of this ring has a replica.\n".to_owned();
    }
    parts.join("\n")
}

fn group_text(group: &Group) -> String {
    let mut lines = vec![headline(group)];
    if let Some(problem) = &group.problem {
        lines.push(format!(" ! {problem}"));
        lines.extend(group.advice.iter().map(|advice| format!("   {advice}")));
    } else {
        lines.extend(group.margin.clone());
    }
    lines.push(String::new());
    let (head, rows) = Table { head: HEAD, rows: group.replicas.iter().map(row).collect() }.lines();
    lines.push(head);
    lines.extend(rows.into_iter().map(|(_, row)| row));
    let notes = notes(group);
    if !notes.is_empty() {
        lines.push(String::new());
        lines.extend(notes);
    }
    lines.iter().map(|line| printable(line) + "\n").collect()
}

fn headline(group: &Group) -> String {
    let verdict = if has_problem(group) { "degraded" } else { "healthy" };
    let mut line = format!("Group {}: {verdict}", group.group);
    // Without a report, nothing more is known.
    let Some(version) = group.version else { return line };
    line += if group.durable { "; durable" } else { "; not durable" };
    // Replicas that wait with empty directories do not know their group's version.
    if version > 0 || group.replicas.iter().any(|replica| replica.state == State::Serving) {
        line += &format!("; version {version}");
    }
    line
}

fn row(replica: &Replica) -> (Look, Vec<String>) {
    let cells = [
        Some(replica.name.clone()),
        replica.pid.map(|pid| pid.to_string()),
        Some(replica.state.name().to_owned()),
        replica.role.clone(),
        replica.program_version.map(|version| version.to_string()),
        replica.position.map(|position| position.to_string()),
        replica.lag.map(|lag| lag.to_string()),
        replica.disk_bytes.map(|bytes| format!("{:.1} MB", bytes as f64 / 1e6)),
        replica.sync_us.map(|us| format!("{:.2} ms", us as f64 / 1e3)),
        replica.directory.clone(),
    ];
    (Look::Plain, cells.into_iter().map(|cell| cell.unwrap_or_else(|| "-".to_owned())).collect())
}

/// Each reason and remark once, with the nodes that have it, unless the group's problem quotes it.
fn notes(group: &Group) -> Vec<String> {
    let mut notes: BTreeMap<&str, Vec<&Replica>> = BTreeMap::new();
    let problem = group.problem.as_deref().unwrap_or_default();
    for replica in &group.replicas {
        for note in replica.reason.iter().chain(&replica.remarks) {
            notes.entry(note).or_default().push(replica);
        }
    }
    // A problem quotes only the first few reasons, so the note stays if it names further replicas.
    notes.retain(|note, replicas| problem.matches(note).count() < replicas.len());
    notes.into_iter().map(|(note, replicas)| format!("{}: {note}", names(replicas.into_iter()))).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_group_has_a_row_for_each_node_and_each_remark_once() {
        let serving = |node: u32| {
            json!({
                "group": "replica:a", "node": node, "name": format!("node{node}"), "pid": 812, "state": "serving",
                "role": "voter", "directory": "/var/lib/a\u{1b}", "position": 90, "lag": 0, "disk_bytes": 4_200_000,
                "sync_us": 310, "program_version": 2, "remarks": ["not protected"],
            })
        };
        let old = json!({ "group": "replica:a", "node": 3, "name": "node3", "state": "unreported", "remarks": [] });
        let group = json!({
            "group": "replica:a", "durable": true, "protected": false, "version": 1, "voters": [], "expected": [],
            "margin": "Working replicas: 3 of 3", "replicas": [serving(1), serving(2), old],
        });
        let expected = "\
Group replica:a: healthy; durable; version 1
Working replicas: 3 of 3

NODE   PID  STATE       ROLE   VERSION  POSITION  LAG    DISK     SYNC  DIRECTORY
node1  812  serving     voter        2        90    0  4.2 MB  0.31 ms  /var/lib/a\\x1B
node2  812  serving     voter        2        90    0  4.2 MB  0.31 ms  /var/lib/a\\x1B
node3    -  unreported  -            -         -    -       -        -  -

node1, node2: not protected
";
        assert_eq!(group_text(&serde_json::from_value(group).expect("a group")), expected);
    }
}
