//! Quotes a part of the file in a message.

/// Maximum length of a text that a message quotes. A valid cluster key is longer, so it is never quoted.
pub const QUOTED_MAX: usize = 120;

/// Quotes `text` for a message, and escapes invisible characters and non-ASCII symbols. Of a long text, which may be
/// the cluster key, only the length is shown.
pub fn quoted(text: &str) -> String {
    if text.len() > QUOTED_MAX {
        return format!("<{} bytes>", text.len());
    }
    let mut out = String::from("\"");
    for c in text.chars() {
        match c {
            '\t' => out.push_str("\\t"),
            ' '..='~' => out.push(c),
            c if c.is_alphanumeric() => out.push(c),
            c => {
                let mut bytes = [0; 4];
                for byte in c.encode_utf8(&mut bytes).bytes() {
                    out.push_str(&format!("\\x{byte:02x}"));
                }
            }
        }
    }
    out.push('"');
    out
}
