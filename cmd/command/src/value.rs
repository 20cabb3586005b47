//! Formats cmap values as text or JSON, and parses them from the command line.

use std::io::Read;

use evensong_proto::Value;
use serde_json::json;

use crate::output::cmap::Key;
use crate::Failure;

/// The names of the value types, in the order of their type numbers, which start at 1.
pub(crate) const TYPES: [&str; 12] = ["i8", "u8", "i16", "u16", "i32", "u32", "i64", "u64", "flt", "dbl", "str", "bin"];

/// The type of a value.
pub fn type_name(value: &Value) -> &'static str {
    TYPES[usize::from(value.kind()) - 1]
}

/// Formats a value as text. A binary value is escaped, but a string is returned as it is, so the result can contain any
/// bytes.
pub fn shown(value: &Value) -> Vec<u8> {
    match value {
        Value::I8(number) => number.to_string().into(),
        Value::U8(number) => number.to_string().into(),
        Value::I16(number) => number.to_string().into(),
        Value::U16(number) => number.to_string().into(),
        Value::I32(number) => number.to_string().into(),
        Value::U32(number) => number.to_string().into(),
        Value::I64(number) => number.to_string().into(),
        Value::U64(number) => number.to_string().into(),
        Value::Float(bits) => format!("{:.6}", f32::from_bits(*bits)).into(),
        Value::Double(bits) => format!("{:.6}", f64::from_bits(*bits)).into(),
        Value::Text(bytes) => bytes.clone(),
        Value::Binary(bytes) => bytes.iter().flat_map(|byte| escaped(*byte)).collect(),
    }
}

fn escaped(byte: u8) -> Vec<u8> {
    match byte {
        b'\\' => b"\\\\".to_vec(),
        b' '..=b'~' => vec![byte],
        _ => format!("\\x{byte:02X}").into(),
    }
}

/// A key with its value for `--json`. Strings and binary values become JSON strings. Numbers become JSON numbers,
/// except that a non-finite float becomes null.
pub fn json<'a>(key: &'a str, value: &Value) -> Key<'a> {
    let shown = match value {
        Value::I64(number) => json!(number),
        Value::U64(number) => json!(number),
        Value::Float(bits) => json!(f32::from_bits(*bits)),
        Value::Double(bits) => json!(f64::from_bits(*bits)),
        Value::Text(_) | Value::Binary(_) => json!(String::from_utf8_lossy(&shown(value))),
        other => json!(String::from_utf8_lossy(&shown(other)).parse::<i64>().unwrap_or_default()),
    };
    Key { key, kind: type_name(value), value: shown }
}

/// Parses `word` as a value of the type named `kind`. For `bin`, `word` is a file name, or `-` for standard input.
pub fn parse(kind: &str, word: &str) -> Result<Value, Failure> {
    let text = word.trim();
    let value = match kind {
        "i8" => text.parse().ok().map(Value::I8),
        "u8" => text.parse().ok().map(Value::U8),
        "i16" => text.parse().ok().map(Value::I16),
        "u16" => text.parse().ok().map(Value::U16),
        "i32" => text.parse().ok().map(Value::I32),
        "u32" => text.parse().ok().map(Value::U32),
        "i64" => text.parse().ok().map(Value::I64),
        "u64" => text.parse().ok().map(Value::U64),
        "flt" => text.parse().ok().map(|number: f32| Value::Float(number.to_bits())),
        "dbl" => text.parse().ok().map(|number: f64| Value::Double(number.to_bits())),
        "str" => Some(Value::text(word)),
        "bin" => Some(Value::Binary(contents(word)?)),
        _ => return Err(Failure::new(format!("Unknown type {kind}\nValid types: {}", TYPES.join(", ")))),
    };
    // Corosync has different messages for an integer that is out of range and for text that is no integer.
    let what = if text.parse::<i128>().is_ok() { "integer" } else { "type value" };
    value.ok_or_else(|| Failure::new(format!("{word} is not valid {kind} {what}")))
}

fn contents(name: &str) -> Result<Vec<u8>, Failure> {
    let mut bytes = Vec::new();
    let read = match name {
        "-" => std::io::stdin().read_to_end(&mut bytes).map(|_| ()),
        name => std::fs::read(name).map(|read| bytes = read),
    };
    read.map(|()| bytes).map_err(|error| Failure::new(format!("Can't open input file {name}: {error}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formatting_a_parsed_value_gives_the_same_text() {
        for (kind, word) in [("i8", "-128"), ("u64", "18446744073709551615"), ("dbl", "0.100000"), ("str", "a b")] {
            let value = parse(kind, word).unwrap_or_else(|failure| panic!("{}", failure.text));
            assert_eq!((type_name(&value), shown(&value)), (kind, word.into()));
        }
        assert_eq!(shown(&Value::Binary(b"a\\\0\xff".to_vec())), b"a\\\\\\x00\\xFF");
        for (kind, word) in [("u8", "256"), ("u8", "-1"), ("i32", "many"), ("u24", "1")] {
            assert!(parse(kind, word).is_err(), "{kind} {word}");
        }
    }
}
