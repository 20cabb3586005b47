//! `evensong report`: collects the status, the history, the active configuration, its differences from the file, and
//! all statistics in one text for troubleshooting.

use std::fmt::Write;
use std::path::Path;

use evensong_command::output::cmap::Key;
use evensong_command::output::report::{Difference, File, Report};
use evensong_command::output::status::Snapshot;
use evensong_command::{print, print_json, printable, value, Failure};
use evensong_core::input::MapEdit;
use evensong_core::map::{Map, SECRET_KEY as SECRET};
use evensong_daemon::compare::{compare, Comparison, CONFIG_FILE_KEY};
use evensong_daemon::history::{directory, Record, Timeline};
use evensong_proto::Value;

use crate::source::Source;
use crate::{exit_status, history, report, SAMPLE};

/// What a report shows in place of the cluster's secret key.
const MASK: &str = "(hidden)";
/// The number of recent history events in a report.
const EVENTS: usize = 500;

/// Queries the daemon and prints the report. The exit status is the same as for `evensong status`.
pub fn run(file: Option<&Path>, as_json: bool) -> Result<u8, Failure> {
    let (snapshot, [mut config, statistics]) = Source::query(|source| Ok((source.sample(SAMPLE)?, source.keys()?)))?;
    let mut map = Map::default();
    for (key, value) in &config {
        // This cannot fail, because the keys come from the daemon's own map.
        let _infallible = map.set(key, value.clone());
    }
    let active_file = statistics.iter().find(|(key, _)| key == CONFIG_FILE_KEY).and_then(|(_, value)| value.as_text());
    let mut compared = compare(file.or(active_file.map(Path::new)), &map);
    hide_secret(&mut config, &mut map, compared.as_mut().map_or(&mut [], |compared| &mut compared.changes));
    let events = Timeline::read(&[directory(active_file.map(Path::new))]).map(|timeline| timeline.records);
    let events = events.as_deref().map(|all| &all[all.len().saturating_sub(EVENTS)..]).map_err(String::as_str);
    if as_json {
        print_json(&Report {
            status: &snapshot,
            file: compared.as_ref().map(|compared| as_object(compared, &map)),
            history: history::events(events.unwrap_or_default()),
            configuration: list(&config),
            figures: list(&statistics),
        })?;
    } else {
        print(&text(&snapshot, compared.as_ref(), events, &map, &statistics));
    }
    Ok(exit_status(&snapshot))
}

/// Replaces the secret key with `MASK`: in the active configuration, of which `config` and `map` are two copies, and in
/// the `changes` that a reload of the file would make.
fn hide_secret(config: &mut [(String, Value)], map: &mut Map, changes: &mut [MapEdit]) {
    map.refresh(SECRET, Value::text(MASK));
    let in_file = changes.iter_mut().filter_map(|change| match change {
        MapEdit::Set { key, value } => Some((key, value)),
        _ => None,
    });
    for (key, value) in config.iter_mut().map(|(key, value)| (key, value)).chain(in_file) {
        if key == SECRET {
            *value = Value::text(MASK);
        }
    }
}

/// A cmap key that a reload would change, with its active value and its value in the file.
fn difference<'a>(change: &'a MapEdit, map: &'a Map) -> Option<(&'a str, Option<&'a Value>, Option<&'a Value>)> {
    match change {
        MapEdit::Set { key, value } => Some((key, map.get(key), Some(value))),
        MapEdit::Delete { key } => Some((key, map.get(key), None)),
        MapEdit::SetStat { .. } | MapEdit::DeleteStat { .. } => None,
    }
}

fn shown(value: &Value) -> String {
    String::from_utf8_lossy(&value::shown(value)).into_owned()
}

fn list(keys: &[(String, Value)]) -> Vec<Key<'_>> {
    keys.iter().map(|(key, value)| value::json(key, value)).collect()
}

fn as_object<'a>(compared: &'a Comparison, map: &'a Map) -> File<'a> {
    let differences = compared.changes.iter().filter_map(|change| difference(change, map));
    let differences = differences.map(|(key, active, in_file)| Difference {
        key,
        in_force: active.map(shown),
        in_file: in_file.map(shown),
    });
    File { path: &compared.file, good: compared.good, problems: &compared.problems, differences: differences.collect() }
}

fn text(
    snapshot: &Snapshot,
    compared: Option<&Comparison>,
    events: Result<&[Record], &str>,
    map: &Map,
    statistics: &[(String, Value)],
) -> String {
    let mut text = report::text(snapshot, report::Colours::No);
    text += "\nCONFIGURATION FILE\n";
    let key_differs = snapshot.problems.iter().any(|it| it.kind == "key_changed" && it.nodes.contains(&snapshot.node));
    match compared {
        Some(compared) => file(compared, key_differs, map, &mut text),
        None => text += "none: using built-in defaults\n",
    }
    text += "\nHISTORY\n";
    text += &events.map_or_else(|error| printable(error) + "\n", |events| history::text(events, None));
    text += "\nACTIVE CONFIGURATION\n";
    put(map.iter(""), &mut text);
    text += "\nSTATISTICS\n";
    put(statistics.iter().map(|(key, value)| (key.as_str(), value)), &mut text);
    text
}

fn put<'a>(keys: impl Iterator<Item = (&'a str, &'a Value)>, text: &mut String) {
    for (key, value) in keys {
        let _infallible = writeln!(text, "{key}: {}", printable(value::shown(value)));
    }
}

/// Appends the comparison of the file with the active configuration. `key_differs` is true if the cluster's secret in
/// the key file differs from the active one.
fn file(compared: &Comparison, key_differs: bool, map: &Map, text: &mut String) {
    let path = printable(compared.file.as_os_str().as_encoded_bytes());
    let differences: Vec<_> = compared.changes.iter().filter_map(|change| difference(change, map)).collect();
    *text += &match (compared.good, differences.len()) {
        (false, _) => format!("{path} has errors: the daemon would reject it\n"),
        (true, 0) if key_differs => format!("{path} matches the active configuration, but the key file does not\n"),
        (true, 1) => format!("{path} differs in 1 key: reload it with corosync-cfgtool -R\n"),
        (true, 0) => format!("{path} matches the active configuration\n"),
        (true, count) => format!("{path} differs in {count} keys: reload it with corosync-cfgtool -R\n"),
    };
    for (key, in_force, in_file) in differences {
        let [in_force, in_file] = [in_force, in_file].map(|value| value.map_or_else(|| "unset".to_owned(), shown));
        let _infallible = writeln!(text, "{key}: {} active, {} in the file", printable(in_force), printable(in_file));
    }
    for problem in &compared.problems {
        let _infallible = writeln!(text, "{problem}");
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::examples::healthy;

    #[test]
    fn the_secret_key_is_hidden_everywhere() {
        let (mut map, mut config) = (Map::default(), [(SECRET.to_owned(), Value::text("old s3cret"))]);
        map.set(SECRET, config[0].1.clone()).expect("a valid key");
        let mut changes = vec![MapEdit::Set { key: SECRET.to_owned(), value: Value::text("new s3cret") }];
        hide_secret(&mut config, &mut map, &mut changes);
        let compared = Comparison { file: "c.conf".into(), problems: Vec::new(), good: true, changes };
        let json = json!([as_object(&compared, &map), list(&config)]).to_string();
        for shown in [text(&healthy(), Some(&compared), Ok(&[]), &map, &[]), json] {
            assert!(shown.matches(MASK).count() == 3 && !shown.contains("s3cret"), "{shown}");
        }
    }

    #[test]
    fn differences_are_shown_with_both_values() {
        let mut map = Map::default();
        map.set("totem.token", Value::U32(1000)).expect("a valid key");
        map.set("quorum.two_node", Value::U8(1)).expect("a valid key");
        let changes = vec![
            MapEdit::Set { key: "totem.token".to_owned(), value: Value::U32(3000) },
            MapEdit::Delete { key: "quorum.two_node".to_owned() },
        ];
        let compared =
            Comparison { file: "c.conf".into(), problems: vec!["c.conf:3: warning".to_owned()], good: true, changes };
        let shown = text(&healthy(), Some(&compared), Ok(&[]), &map, &[("stats.a".to_owned(), Value::U64(7))]);
        let expected = "\nc.conf differs in 2 keys: reload it with corosync-cfgtool -R\n\
                        totem.token: 1000 active, 3000 in the file\nquorum.two_node: 1 active, unset in the file\n\
                        c.conf:3: warning\n";
        assert!(shown.contains(expected), "{shown}");
        assert!(shown.contains("\nACTIVE CONFIGURATION\nquorum.two_node: 1\n") && shown.ends_with("stats.a: 7\n"));
        let json = json!(as_object(&compared, &map));
        assert_eq!(json["differences"][1], json!({ "key": "quorum.two_node", "in_force": "1", "in_file": null }));
    }
}
