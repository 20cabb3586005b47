//! Validates the `--json` output of every command against the JSON Schema that `evensong schema` prints.

use std::collections::BTreeSet;

use c_tests::lab::{Config, Engine, Lab};
use c_tests::{stage, Program};
use serde_json::{json, Value};

/// The output of `evensong schema`.
pub struct Schema(Value);

/// Pairs of a definition in the schema and a command whose output must match it. The commands run in this order, so the
/// second `evensong status` follows the kill of node 2.
const COMMANDS: [(&str, &str); 21] = [
    ("history", "evensong history"),
    ("status", "evensong status"),
    ("report", "evensong report"),
    ("replicas", "evensong replica status"),
    ("keys", "corosync-cmapctl"),
    ("keys", "corosync-cmapctl -m stats"),
    ("links", "corosync-cfgtool -s"),
    ("nodes", "corosync-cfgtool -n"),
    ("addresses", "corosync-cfgtool -a 2"),
    ("groups", "corosync-cpgtool"),
    ("groups", "corosync-cpgtool -n"),
    ("votes", "corosync-quorumtool -s"),
    ("members", "corosync-quorumtool -l"),
    ("records", "corosync-blackbox"),
    ("key_file", "corosync-keygen -k /run/key"),
    ("outcome", "corosync-cfgtool -R"),
    ("outcome", "corosync-cfgtool -L"),
    ("outcome", "corosync-cfgtool -k 2"),
    ("outcome", "corosync-cfgtool -k 9"),
    ("status", "evensong status"),
    ("outcome", "corosync-cfgtool -H"),
];
/// The definitions that no command above prints: `process` is part of others, `cmapctl.rs` tests `change`, and
/// `replica/backups.rs` tests `inspection`.
const PARTS: [&str; 3] = ["process", "change", "inspection"];

fn run(lab: &Lab, line: &str) -> Program {
    let path = format!("{0}/bin:{0}/sbin:/usr/bin:/bin", stage::usr().display());
    lab.node(1).program("sh").args(["-c", line]).env("PATH", path)
}

/// Makes a schema reject unknown fields. The published schema allows them, but it must describe every field that this
/// release prints.
fn forbid_other_fields(schema: &mut Value) {
    match schema {
        Value::Object(fields) => {
            fields.values_mut().for_each(forbid_other_fields);
            if fields.contains_key("properties") {
                fields.insert("additionalProperties".to_owned(), false.into());
            }
        }
        Value::Array(items) => items.iter_mut().for_each(forbid_other_fields),
        _ => {}
    }
}

impl Schema {
    pub fn of(lab: &Lab) -> Schema {
        let text = run(lab, "evensong schema").run();
        let mut schema = serde_json::from_str(&text.expect_success().stdout).expect("JSON");
        forbid_other_fields(&mut schema);
        Schema(schema)
    }

    /// Validates a command's output against the definition `name`, and panics with all errors.
    pub fn check(&self, name: &str, printed: &str) {
        let value: Value = serde_json::from_str(printed).unwrap_or_else(|error| panic!("{name}: {error}: {printed}"));
        let faults = self.faults(name, &value);
        assert!(faults.is_empty(), "{faults:#?}\n{printed}");
    }

    /// The errors from validating a value against one definition.
    fn faults(&self, name: &str, value: &Value) -> Vec<String> {
        let mut schema = self.0.clone();
        schema["$ref"] = format!("#/$defs/{name}").into();
        let validator = jsonschema::validator_for(&schema).unwrap_or_else(|error| panic!("{name}: {error}"));
        validator.iter_errors(value).map(|error| format!("{name}{}: {error}", error.instance_path())).collect()
    }
}

#[test]
fn the_schema_allows_new_fields_and_rejects_missing_and_mistyped_ones() {
    let printed = Program::new(stage::usr().join("bin/evensong")).arg("schema").run();
    let schema = Schema(serde_json::from_str(&printed.expect_success().stdout).expect("JSON"));
    for (name, value, errors) in [
        ("outcome", json!({ "done": true, "error": null }), 0),
        ("outcome", json!({ "done": true }), 1),
        ("groups", json!([{ "group": "a" }]), 0),
        ("groups", json!([{ "group": "a", "members": [{ "node": 1, "pid": 2, "extra": 3 }] }]), 0),
        ("members", json!([{ "node": 1, "name": "a", "local": true }]), 0),
        ("members", json!([{ "node": 1, "name": "a", "local": true, "votes": null }]), 1),
        ("change", json!({ "event": "create", "key": "a", "type": "u8", "value": 1 }), 0),
        ("change", json!({ "event": "rename", "key": "a", "type": "u24", "value": [] }), 3),
    ] {
        let faults = schema.faults(name, &value);
        assert_eq!(faults.len(), errors, "{value}: {faults:?}");
    }
}

/// Users of corosync asked for JSON output.
#[test]
fn the_json_of_all_commands_matches_the_schema() {
    let Some(lab) = Lab::new(2) else { return };
    lab.configure(Config::default().section("quorum {\n  provider: corosync_votequorum\n}"));
    lab.start(&[1, 2], Engine::Evensong);
    lab.wait_for_ring(&[1, 2]);
    let _member = crate::cpgtool::member(&lab, 1, "talk");
    let schema = Schema::of(&lab);
    for (name, line) in COMMANDS {
        let done = run(&lab, &format!("{line} --json")).run();
        assert!(!done.stdout.is_empty(), "{line}: {done:?}");
        schema.check(name, &done.stdout);
    }
    let defined: BTreeSet<&str> =
        schema.0["$defs"].as_object().into_iter().flatten().map(|(name, _)| &**name).collect();
    let seen: BTreeSet<&str> = COMMANDS.iter().map(|(name, _)| *name).chain(PARTS).collect();
    assert_eq!(defined, seen, "COMMANDS and PARTS must cover exactly the definitions of the schema");
}
