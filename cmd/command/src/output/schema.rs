//! Generates the JSON Schema of all `--json` output.

use schemars::generate::SchemaSettings;
use schemars::transform::{RecursiveTransform, Transform};
use schemars::{JsonSchema, Schema};
use serde_json::{json, Value};

use super::{cfg, cmap, history, inspection, quorum, replica, report, status, Group, KeyFile, Record};

/// The schema document, with one definition per kind of output. The definition names are a stable interface.
/// Objects allow further fields, so that the output of a later release is valid too.
pub fn schema() -> Value {
    json!({
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "title": "JSON output of the evensong and corosync-* commands",
        "$defs": {
            "status": define::<status::Snapshot>("evensong status"),
            "report": define::<report::Report>("evensong report"),
            "history": define::<Vec<history::Event>>("evensong history"),
            "replicas": define::<replica::Groups>("evensong replica status"),
            "inspection": define::<inspection::Inspection>("evensong replica inspect"),
            "process": define::<status::Process>("A member of a process group"),
            "keys": define::<Vec<cmap::Key>>("corosync-cmapctl"),
            "change": define::<cmap::Change>("corosync-cmapctl -t and -T: one per line"),
            "links": define::<cfg::Links>("corosync-cfgtool -s"),
            "nodes": define::<cfg::Nodes>("corosync-cfgtool -n"),
            "addresses": define::<Vec<std::net::IpAddr>>("corosync-cfgtool -a"),
            "outcome": define::<cfg::Outcome>("corosync-cfgtool -R, -L, -k, -H"),
            "groups": define::<Vec<Group>>("corosync-cpgtool"),
            "votes": define::<quorum::Votes>("corosync-quorumtool, -s, -m"),
            "members": define::<Vec<quorum::Member>>("corosync-quorumtool -l"),
            "records": define::<Vec<Record>>("corosync-blackbox"),
            "key_file": define::<KeyFile>("corosync-keygen"),
        }
    })
}

fn define<T: JsonSchema>(description: &str) -> Schema {
    // Inlining keeps Rust type names out of the document.
    let settings = SchemaSettings::draft2020_12().for_serialize().with(|settings| settings.inline_subschemas = true);
    let mut schema = settings.into_generator().subschema_for::<T>();
    RecursiveTransform(drop_format).transform(&mut schema);
    schema.insert("description".to_owned(), description.into());
    schema
}

/// Drops formats such as `uint32`, which strict validators reject as non-standard.
fn drop_format(schema: &mut Schema) {
    schema.remove("format");
}
