//! The fields of a JSON document or schema with their types, to compare the output of two releases.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

/// The types found at each path, such as `.nodes[].name`.
#[derive(Debug, Default)]
pub struct Fields(BTreeMap<String, BTreeSet<String>>);

impl Fields {
    /// The fields that occur in a document.
    pub fn of_document(document: &Value) -> Fields {
        let mut fields = Fields::default();
        fields.add_value("", document);
        fields
    }

    /// The fields that one definition of a schema allows. Each value of an enumeration counts as a field.
    pub fn of_schema(schema: &Value, definition: &str) -> Fields {
        let mut fields = Fields::default();
        fields.add_rule("", &schema["$defs"][definition], schema);
        fields
    }

    /// Returns one line for each field that is missing from `later` or has other types there. New fields are
    /// compatible.
    pub fn broken_by(&self, later: &Fields) -> Vec<String> {
        let compare = |(path, types): (&String, &BTreeSet<String>)| match later.0.get(path) {
            None => Some(format!("{path} is missing")),
            Some(now) => (now != types).then(|| format!("{path} was {types:?} and is {now:?}")),
        };
        self.0.iter().filter_map(compare).collect()
    }

    fn add(&mut self, path: &str, kind: &str) {
        self.0.entry(path.to_owned()).or_default().insert(kind.to_owned());
    }

    fn add_value(&mut self, path: &str, value: &Value) {
        self.add(path, type_of(value));
        for item in items(value) {
            self.add_value(&format!("{path}[]"), item);
        }
        for (name, field) in value.as_object().into_iter().flatten() {
            self.add_value(&format!("{path}.{name}"), field);
        }
    }

    fn add_rule(&mut self, path: &str, rule: &Value, schema: &Value) {
        let target = rule["$ref"].as_str().and_then(|target| schema.pointer(target.strip_prefix('#')?));
        for other in ["anyOf", "oneOf", "allOf"].iter().flat_map(|word| items(&rule[word])).chain(target) {
            self.add_rule(path, other, schema);
        }
        for kind in items(&rule["type"]).chain([&rule["type"]]).filter_map(Value::as_str) {
            self.add(path, kind);
        }
        for value in items(&rule["enum"]).chain(rule.get("const")) {
            self.add(path, type_of(value));
            self.add(&format!("{path} = {value}"), type_of(value));
        }
        if let Some(item) = rule.get("items") {
            self.add_rule(&format!("{path}[]"), item, schema);
        }
        for (name, field) in rule["properties"].as_object().into_iter().flatten() {
            self.add_rule(&format!("{path}.{name}"), field, schema);
        }
    }
}

fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

fn type_of(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Bool(_) => "boolean",
        Value::Number(number) if number.is_f64() => "number",
        Value::Number(_) => "integer",
        Value::String(_) => "string",
        Value::Array(_) => "array",
        Value::Object(_) => "object",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn removed_and_retyped_fields_are_reported_and_added_ones_are_not() {
        let old = Fields::of_document(&json!([{ "a": 1, "b": 1, "c": 1 }]));
        let new = Fields::of_document(&json!([{ "a": 2, "b": 1.0, "d": 1 }]));
        assert_eq!(old.broken_by(&new), [r#"[].b was {"integer"} and is {"number"}"#, "[].c is missing"]);
    }

    #[test]
    fn schemas_are_compared_by_meaning() {
        let old = json!({ "$defs": { "x": { "properties": { "a": { "enum": ["p", "q"] } } } } });
        let new = json!({ "$defs": {
            "x": { "properties": { "a": { "$ref": "#/$defs/y" } } },
            "y": { "oneOf": [{ "const": "p" }] },
        } });
        assert_eq!(Fields::of_schema(&old, "x").broken_by(&Fields::of_schema(&new, "x")), [r#".a = "q" is missing"#]);
    }
}
