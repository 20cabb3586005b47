//! Output of `corosync-cmapctl`.

use schemars::JsonSchema;
use serde::Serialize;

/// A cmap key and its value.
#[derive(Serialize, JsonSchema)]
pub struct Key<'a> {
    /// Key name.
    pub key: &'a str,
    /// Value type.
    #[serde(rename = "type")]
    #[schemars(extend("enum" = crate::value::TYPES))]
    pub kind: &'static str,
    /// A string for `str` and `bin`, null for a non-finite float, otherwise a number.
    #[schemars(extend("type" = ["number", "string", "null"]))]
    pub value: serde_json::Value,
}

/// A change to a tracked key.
#[derive(Serialize, JsonSchema)]
pub struct Change<'a> {
    /// Kind of change.
    #[schemars(extend("enum" = ["create", "modify", "delete"]))]
    pub event: &'a str,
    /// The key with its new value, or with its last value if deleted.
    #[serde(flatten)]
    pub key: Key<'a>,
}
