//! Checks that a file yields the same cmap keys as in corosync. `corosync.keys` lists the keys that corosync 3.1.7
//! derives from `corosync.conf`.

use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;

use super::*;
use crate::config::load::load_text;
use crate::config::{DaemonConfig, Host};

const FILE: &str = include_str!("corosync.conf");

fn load(text: &str) -> DaemonConfig {
    let host = Host::fake("tests", &[IpAddr::from([127, 0, 0, 1])]);
    let outcome = load_text(text.as_bytes(), &Arc::from(Path::new("t.conf")), "test", &host, None);
    outcome.config.unwrap_or_else(|| panic!("{:?}", outcome.problems))
}

/// Formats a key as corosync-cmapctl prints it.
fn line((key, value): (&String, &Value)) -> String {
    let kind = ["", "i8", "u8", "i16", "u16", "i32", "u32", "i64", "u64", "flt", "dbl", "str", "bin"];
    let number = || match value {
        Value::I32(number) => number.to_string(),
        other => other.as_u64().expect("a number").to_string(),
    };
    let shown = value.as_text().map_or_else(number, str::to_owned);
    format!("{key} ({}) = {shown}", kind[usize::from(value.kind())])
}

#[test]
fn keys_match_those_of_corosync() {
    let actual: Vec<String> = load(FILE).keys.iter().map(line).collect();
    let expected: Vec<&str> = include_str!("corosync.keys").lines().collect();
    assert_eq!(actual, expected);
}

#[test]
fn edits_bring_the_map_in_line_with_the_file() {
    let mut map = Map::default();
    let mut apply = |keys: &Keys| {
        let edits = edits(&map, keys);
        for edit in &edits {
            match edit {
                MapEdit::Set { key, value } => map.set(key, value.clone()).expect("a valid key"),
                MapEdit::Delete { key } => map.delete(key).expect("the key exists"),
                other => panic!("{other:?}"),
            }
        }
        (edits.len(), map.iter("").map(|(key, value)| (key.to_owned(), value.clone())).collect::<Keys>())
    };
    let first = load(FILE).keys;
    assert_eq!(apply(&first), (first.len(), first.clone()));
    assert_eq!(apply(&first).0, 0);
    let second = load(&FILE.replace("token: 1000\n", "").replace("port: 5403", "port: 5404")).keys;
    assert_eq!(apply(&second), (2, second));
    // A key that is removed from the `evensong` section must leave cmap too, because the core reads some of its timer
    // settings from the `evensong.*` keys.
    apply(&load(&format!("{FILE}evensong {{\naccelerated_frames: 20\n}}\n")).keys);
    assert_eq!(apply(&load(FILE).keys).1, load(FILE).keys);
}

#[test]
fn subsections_of_nodes_and_subsystems_keep_their_names() {
    let keys = load(
        "totem {\nversion: 2\n}\nnodelist {\nnode {\nnodeid: 1\nring0_addr: 127.0.0.1\nrack {\nnodeid: 7\n}\n}\n}\n\
         logging {\nlogger_subsys {\nsubsys: CPG\na {\nb {\ndebug: on\n}\n}\nnot a name {\nkey2: 1\n}\n}\n}\n",
    )
    .keys;
    assert_eq!(keys["nodelist.node.0.nodeid"], Value::U32(1));
    assert_eq!(keys["nodelist.node.0.rack.nodeid"], Value::text("7"));
    assert_eq!(keys["logging.logger_subsys.CPG.a.b.debug"], Value::text("on"));
}
