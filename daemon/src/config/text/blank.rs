//! The white space of a configuration file: spaces, tabs and no-break spaces.
//!
//! A no-break space comes from a keyboard layout or from text that was copied from a web page. Corosync reads the byte
//! 0xA0 of Latin-1 as white space since release 3.1.8. This module also accepts the two bytes of UTF-8, and leaves
//! alone the other characters that end in 0xA0, such as U+00E0.

/// The blanks in decoded text.
pub const CHARS: [char; 3] = [' ', '\t', NO_BREAK];

const NO_BREAK: char = '\u{a0}';
const LATIN_1: u8 = 0xa0;

/// Removes leading and trailing blanks. It makes no copy, so `bytes` may hold the cluster key.
pub fn trim(mut bytes: &[u8]) -> &[u8] {
    while let [b' ' | b'\t' | LATIN_1, rest @ ..] | [0xc2, LATIN_1, rest @ ..] = bytes {
        bytes = rest;
    }
    while let Some(rest) = strip_last(bytes) {
        bytes = rest;
    }
    bytes
}

/// Removes the blank that ends `bytes`, if there is one.
pub fn strip_last(bytes: &[u8]) -> Option<&[u8]> {
    let is_utf8_tail = |len| bytes.len() >= len && std::str::from_utf8(&bytes[bytes.len() - len..]).is_ok();
    match bytes {
        [rest @ .., b' ' | b'\t'] | [rest @ .., 0xc2, LATIN_1] => Some(rest),
        [rest @ .., LATIN_1] if !(2..=4).any(is_utf8_tail) => Some(rest),
        _ => None,
    }
}

/// Like [`trim`], but keeps no-break spaces.
pub fn trim_plain(mut bytes: &[u8]) -> &[u8] {
    while let [b' ' | b'\t', rest @ ..] | [rest @ .., b' ' | b'\t'] = bytes {
        bytes = rest;
    }
    bytes
}

/// Whether a no-break space is among the leading or trailing blanks.
pub fn has_no_break(bytes: &[u8]) -> bool {
    trim(bytes).len() != trim_plain(bytes).len()
}

/// Decodes a line of UTF-8 that may have no-break spaces in Latin-1. Other invalid bytes are replaced, and the flag
/// says whether there were any.
pub fn decode(bytes: &[u8]) -> (String, bool) {
    let (mut text, mut is_lossy) = (String::new(), false);
    for chunk in bytes.utf8_chunks() {
        text.push_str(chunk.valid());
        match chunk.invalid() {
            [] => {}
            [LATIN_1] => text.push(NO_BREAK),
            _ => {
                text.push(char::REPLACEMENT_CHARACTER);
                is_lossy = true;
            }
        }
    }
    (text, is_lossy)
}
