//! Makes users' text safe to print as part of one line.

use std::fmt::Write;

/// True for a character that can do any of these: end a line, control a terminal, or reorder the text around it.
pub fn is_unprintable(c: char) -> bool {
    c.is_control()
        || matches!(c, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Writes each byte of unprintable characters and of invalid UTF-8 as `\xNN`. Backslashes are kept, so that escaping
/// twice changes nothing.
pub fn printable(text: impl AsRef<[u8]>) -> String {
    let escape = |out: &mut String, bytes: &[u8]| {
        for byte in bytes {
            let _infallible = write!(out, "\\x{byte:02X}");
        }
    };
    let mut out = String::with_capacity(text.as_ref().len());
    for chunk in text.as_ref().utf8_chunks() {
        for c in chunk.valid().chars() {
            if is_unprintable(c) {
                escape(&mut out, c.encode_utf8(&mut [0; 4]).as_bytes());
            } else {
                out.push(c);
            }
        }
        escape(&mut out, chunk.invalid());
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_unprintable_text_changes() {
        assert_eq!(printable("a\x1b[2J\r\n\x7f\u{9b}\u{202e}"), r"a\x1B[2J\x0D\x0A\x7F\xC2\x9B\xE2\x80\xAE");
        assert_eq!(printable(b"\x9bcaf\xc3"), r"\x9Bcaf\xC3");
        assert_eq!(printable(r"nœud 节点 \x1B"), r"nœud 节点 \x1B");
    }
}
