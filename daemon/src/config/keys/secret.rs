//! Recognizes lines that hold the cluster key, so that the parser neither copies nor quotes them.
//!
//! In the parsed configuration, the key's entry has an empty value, so no log or error message can quote the key. The
//! transport and the node take the key from the file's text instead.

use evensong_core::config::InlineKey;
use evensong_core::map::SECRET_KEY;
use evensong_proto::Value;
use sha2::{Digest, Sha256};

use super::table::kind;
use super::tree::{raw_value, Section};
use crate::net::crypto::Key;
use crate::sys::secret::SecretBytes;

/// Returns the setting's name if the trimmed `line` in `section` may hold the cluster key. That includes a key in the
/// wrong section, under a misspelled name or with wrong syntax.
pub fn name<'a>(section: &str, line: &'a [u8]) -> Option<&'a str> {
    let end = line.iter().position(|byte| !byte.is_ascii_alphanumeric() && !b"._-".contains(byte));
    let name = std::str::from_utf8(&line[..end.unwrap_or(line.len())]).ok()?;
    let is_named_key = name.rsplit('.').next().is_some_and(|last| last.eq_ignore_ascii_case("key"));
    let in_totem = section.split('.').next() == Some("totem");
    // An inline key may be one byte shorter than `Key::MIN`, because its terminating NUL counts as part of it.
    let is_long = line.len() >= Key::MIN - 1;
    let is_secret = match is_named_key {
        true => is_long || (in_totem && !line.ends_with(b"{")),
        false => is_long && in_totem && kind(section, name).is_none(),
    };
    is_secret.then_some(name)
}

fn value<'a>(root: &Section, text: &'a [u8]) -> Option<&'a [u8]> {
    Some(raw_value(text, root.last("totem", "key")?)).filter(|value| !value.is_empty())
}

/// `totem.key`, if the file with this `text` sets it.
pub fn inline_key(root: &Section, text: &[u8]) -> Option<InlineKey> {
    value(root, text).map(|value| InlineKey::new(SecretBytes::new(value)))
}

/// The cmap entry for `totem.key`. It holds a fingerprint instead of the key, so that clients that track it still see a
/// change.
pub fn cmap_entry(root: &Section, text: &[u8]) -> Option<(String, Value)> {
    let digest = Sha256::digest(value(root, text)?);
    let fingerprint = u64::from_be_bytes(*digest.first_chunk()?);
    Some((SECRET_KEY.to_owned(), Value::text(format!("(fingerprint {fingerprint:016x})"))))
}
