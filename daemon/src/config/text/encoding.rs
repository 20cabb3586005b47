//! Converts a configuration file to UTF-8 with LF line ends, however an editor saved it. Line numbers do not change.
//!
//! The text may hold the cluster key, so buffers are allocated once and zeroized.

use zeroize::Zeroizing;

use super::source::FILE_MAX;
use crate::config::problem::{Place, Problems};

const UTF8_BOM: &[u8] = b"\xef\xbb\xbf";
const DOS_EOF: &[u8] = b"\x1a";

/// Returns the text without byte order marks and with LF line ends. If the file has more than `FILE_MAX` bytes, it
/// reports an error and returns `None`.
pub fn normalize(bytes: &[u8], file: &Place, problems: &mut Problems) -> Option<Zeroizing<Vec<u8>>> {
    if bytes.len() > FILE_MAX {
        problems.error(file, "", format!("the file has more than the limit of {FILE_MAX} bytes"));
        return None;
    }
    let mut note = |what: &str| {
        problems
            .info(file, "", format!("the file {what}, which corosync cannot read"))
            .hint("for corosync nodes, save it as plain UTF-8 with LF line ends");
    };
    let decoded = wide_encoding(bytes).map(|(width, big_endian)| {
        note(&format!("is encoded in UTF-{}", width * 8));
        decode(bytes, width, big_endian)
    });
    if bytes.starts_with(UTF8_BOM) {
        note("starts with a byte order mark");
    }
    let bytes = decoded.as_ref().map_or(bytes, |text| text.as_bytes());
    let bytes = bytes.strip_suffix(DOS_EOF).unwrap_or(bytes);
    // In a file with LF line ends, a stray CR must not turn the rest of a comment into a setting. So a lone CR ends a
    // line only if the file has more lone CRs than LFs.
    let lone_crs = bytes.windows(2).filter(|pair| pair[0] == b'\r' && !b"\r\n".contains(&pair[1])).count();
    let cr_ends_lines = lone_crs > bytes.iter().filter(|byte| **byte == b'\n').count();
    if cr_ends_lines {
        note("has CR line ends");
    }
    let mut text = Zeroizing::new(Vec::with_capacity(bytes.len() + 1));
    for mut line in bytes.strip_suffix(b"\n").unwrap_or(bytes).split(|byte| *byte == b'\n') {
        // Concatenated files have a byte order mark at the start of each part.
        while let Some(rest) = line.strip_prefix(UTF8_BOM).or_else(|| line.strip_suffix(b"\r")) {
            line = rest;
        }
        text.extend(line.iter().map(|byte| if cr_ends_lines && *byte == b'\r' { b'\n' } else { *byte }));
        text.push(b'\n');
    }
    Some(text)
}

/// Detects UTF-16 or UTF-32 from the byte order mark, or UTF-16 from leading ASCII characters. Returns the bytes per
/// code unit and a flag that is true for big-endian, or `None` if it detects neither encoding.
fn wide_encoding(bytes: &[u8]) -> Option<(usize, bool)> {
    match bytes {
        [0xff, 0xfe, 0, 0, ..] => Some((4, false)),
        [0, 0, 0xfe, 0xff, ..] => Some((4, true)),
        [0xff, 0xfe, ..] | [1..=127, 0, 1..=127, 0, ..] => Some((2, false)),
        [0xfe, 0xff, ..] | [0, 1..=127, 0, 1..=127, ..] => Some((2, true)),
        _ => None,
    }
}

fn decode(bytes: &[u8], width: usize, big_endian: bool) -> Zeroizing<String> {
    let push = |unit: u32, byte: &u8| unit << 8 | u32::from(*byte);
    let units =
        bytes.chunks(width).map(|unit| if big_endian { unit.iter().fold(0, push) } else { unit.iter().rfold(0, push) });
    let mut text = Zeroizing::new(String::with_capacity(bytes.len() * 2));
    if width == 2 {
        text.extend(
            char::decode_utf16(units.map(|unit| unit as u16)).map(|c| c.unwrap_or(char::REPLACEMENT_CHARACTER)),
        );
    } else {
        text.extend(units.map(|unit| char::from_u32(unit).unwrap_or(char::REPLACEMENT_CHARACTER)));
    }
    text
}
