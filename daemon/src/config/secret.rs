//! Recognizes lines that hold the cluster key, so that the parser neither copies nor quotes them.
//!
//! The key exists only in the file's text, which is zeroized, and in the transport's `Key`. Its entry in the
//! tree has an empty value, so it cannot reach cmap, a message or a report.

use super::keys::kind;
use crate::net::knet::crypto::Key;

/// The setting's name if `line`, trimmed and found in `section`, may hold the key. That includes a key in the
/// wrong section, under a misspelled name or with wrong syntax.
pub fn name<'a>(section: &str, line: &'a [u8]) -> Option<&'a str> {
    let end = line.iter().position(|byte| !byte.is_ascii_alphanumeric() && !b"._-".contains(byte));
    let name = std::str::from_utf8(&line[..end.unwrap_or(line.len())]).ok()?;
    let is_named_key = name.rsplit('.').next().is_some_and(|last| last.eq_ignore_ascii_case("key"));
    let in_totem = section.split('.').next() == Some("totem");
    let is_long = line.len() >= Key::MIN - 1;
    let is_secret = match is_named_key {
        true => is_long || (in_totem && !line.ends_with(b"{")),
        false => is_long && in_totem && kind(section, name).is_none(),
    };
    is_secret.then_some(name)
}
