//! The flight recorder's file, in the format of libqb's blackbox, so that `qb-blackbox` can read it too. Integers are
//! in host byte order. In this module, "ring" means the file's ring buffer.
//!
//! | offset | width | field |
//! |---|---|---|
//! | 0 | 20 | magic: 0, 0xccbbccbb, 0xbbccbbcc, 2, 0 |
//! | 20 | 4 | size of the ring buffer, in words of 4 bytes |
//! | 24 | 4, 4 | write position and read position (the first entry), in words |
//! | 32 | 4, 4 | version 1, and the sum of the four preceding numbers |
//! | 40 | | the ring buffer |
//!
//! Each entry starts at a word boundary, with two words: the length of its content in bytes, and 0xa1a1a1a1. It may
//! wrap around to the start of the ring buffer. Its content is:
//!
//! | width | field |
//! |---|---|
//! | 4, 4, 1 | line, tags, syslog priority |
//! | 4, n | length of the origin's name including its NUL, and the name |
//! | 8, 8 | seconds and nanoseconds since 1970 |
//! | 4, m | length of the message (at most 512), and the message: a printf format, a NUL, and the arguments |
//!
//! Evensong writes only the format `%s`. The `printf` module also expands the formats that corosync writes.

mod printf;

use evensong_proto::cursor::{DecodeError, Fault, Order, Reader, Writer};

const MARK: [u32; 5] = [0, 0xccbb_ccbb, 0xbbcc_bbcc, 2, 0];
const VERSION: u32 = 1;
const ENTRY: u32 = 0xa1a1_a1a1;
/// Words in an entry's header.
const HEAD: usize = 2;
/// The ring buffer's size is a multiple of this, and the buffer is never completely full.
const PAGE: usize = 4096;
const FORMAT: &[u8] = b"%s\0";
/// The maximum size of a message in bytes, including its format.
const MESSAGE_MAX: usize = 512;
const TEXT_MAX: usize = MESSAGE_MAX - FORMAT.len() - 1;
/// The maximum length of the origin's name in bytes.
const PLACE_MAX: usize = 64;
/// The maximum size in bytes of a file that is read.
pub const FILE_MAX: usize = 64 << 20;

/// One log entry.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Entry {
    /// Seconds since 1970.
    pub seconds: u64,
    /// Nanoseconds within that second.
    pub nanos: u32,
    /// The syslog priority from 0 to 7, or 8 for trace messages.
    pub priority: u8,
    /// The name of the entry's origin, such as a function or subsystem.
    pub place: String,
    /// The source line number, or 0.
    pub line: u32,
    /// libqb's tags: corosync's subsystem number, or 0.
    pub tags: u32,
    /// The message text.
    pub text: String,
}

/// Encodes a file with these entries, oldest first. A long text is split into several entries.
pub fn encode(entries: &[Entry]) -> Vec<u8> {
    let mut ring = Vec::new();
    for entry in entries {
        let mut rest = entry.text.as_str();
        loop {
            let end = (0..=rest.len().min(TEXT_MAX)).rfind(|end| rest.is_char_boundary(*end)).unwrap_or(0);
            let (text, more) = rest.split_at(end);
            put(&mut ring, entry, text);
            if more.is_empty() {
                break;
            }
            rest = more;
        }
    }
    let used = ring.len() / 4;
    ring.resize((ring.len() + PAGE).next_multiple_of(PAGE), 0);
    let numbers = [(ring.len() / 4) as u32, used as u32, 0, VERSION];
    let mut out = Vec::new();
    let mut writer = Writer::new(&mut out, Order::NATIVE);
    MARK.into_iter().chain(numbers).for_each(|number| writer.u32(number));
    writer.u32(numbers.into_iter().fold(0, u32::wrapping_add));
    writer.bytes(&ring);
    out
}

fn put(ring: &mut Vec<u8>, entry: &Entry, text: &str) {
    let mut body = Vec::new();
    let mut writer = Writer::new(&mut body, Order::NATIVE);
    // NULs are removed, because they would end a text early.
    let clean = |text: &str, most: usize| text.bytes().filter(|byte| *byte != 0).take(most).collect::<Vec<u8>>();
    let (place, text) = (clean(&entry.place, PLACE_MAX), clean(text, TEXT_MAX));
    writer.u32(entry.line);
    writer.u32(entry.tags);
    writer.u8(entry.priority);
    writer.count(place.len() + 1);
    writer.bytes(&place);
    writer.u8(0);
    writer.u64(entry.seconds);
    writer.u64(entry.nanos.into());
    writer.count(FORMAT.len() + text.len() + 1);
    writer.bytes(FORMAT);
    writer.bytes(&text);
    writer.u8(0);
    let mut writer = Writer::new(ring, Order::NATIVE);
    writer.count(body.len());
    writer.u32(ENTRY);
    writer.bytes(&body);
    ring.resize(ring.len().next_multiple_of(4), 0);
}

/// Decodes a file.
pub fn decode(bytes: &[u8]) -> Result<Vec<Entry>, DecodeError> {
    let mut reader = Reader::new(bytes, Order::NATIVE);
    for mark in MARK {
        let bad = reader.error("mark", Fault::Value);
        if reader.u32("mark")? != mark {
            return Err(bad);
        }
    }
    let bad = reader.error("ring", Fault::Value);
    let (words, end) = (reader.u32("size")? as usize, reader.u32("end")? as usize);
    let (mut at, version) = (reader.u32("start")? as usize, reader.u32("version")?);
    reader.skip(4, "sum")?;
    let ring = reader.take(words.saturating_mul(4), "ring")?;
    if version != VERSION || at >= words || end >= words {
        return Err(bad);
    }
    let mut entries = Vec::new();
    // The entries cannot take more words than the ring buffer has. Counting them down ends the loop on a corrupt file.
    let mut left = words;
    while at != end {
        let body = chunk(ring, at).ok_or(bad)?;
        let step = HEAD + body.len().div_ceil(4);
        left = left.checked_sub(step).ok_or(bad)?;
        at = (at + step) % words;
        entries.push(read_entry(&body)?);
    }
    Ok(entries)
}

/// The content of the entry that starts at the word `at`, and may wrap around the end of the ring buffer.
fn chunk(ring: &[u8], at: usize) -> Option<Vec<u8>> {
    let bytes = |start: usize, len: usize| (start..start + len).map(|at| ring[at % ring.len()]);
    let word = |word: usize| {
        let mut out = [0; 4];
        out.iter_mut().zip(bytes(word * 4, 4)).for_each(|(place, byte)| *place = byte);
        u32::from_ne_bytes(out)
    };
    let len = word(at) as usize;
    (word(at + 1) == ENTRY && len <= ring.len()).then(|| bytes((at + HEAD) * 4, len).collect())
}

fn read_entry(body: &[u8]) -> Result<Entry, DecodeError> {
    let mut reader = Reader::new(body, Order::NATIVE);
    let line = reader.u32("line")?;
    let tags = reader.u32("tags")?;
    let priority = reader.u8("priority")?;
    let text = |bytes: &[u8]| {
        let end = bytes.iter().position(|byte| *byte == 0).unwrap_or(bytes.len());
        String::from_utf8_lossy(&bytes[..end]).into_owned()
    };
    let len = reader.count(1, body.len(), "place")?;
    let place = text(reader.take(len, "place")?);
    let seconds = reader.u64("time")?;
    let nanos = u32::try_from(reader.u64("time")?).unwrap_or_default();
    let len = reader.count(1, body.len(), "message")?;
    let message = reader.take(len, "message")?;
    Ok(Entry { seconds, nanos, priority, place, line, tags, text: printf::expand(message) })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn entry(text: &str) -> Entry {
        Entry { seconds: 7, nanos: 8, priority: 5, place: "TOTEM".into(), line: 0, tags: 3, text: text.into() }
    }

    #[test]
    fn entries_round_trip_and_long_ones_are_split() {
        let long = "ä".repeat(600);
        let entries = [entry("one"), entry(""), entry(&long), entry("100 %s")];
        let back = decode(&encode(&entries)).expect("a valid file");
        assert_eq!(back[0], entries[0]);
        assert_eq!(back.last(), entries.last());
        assert_eq!(back[2..back.len() - 1].iter().map(|entry| entry.text.as_str()).collect::<String>(), long);
        assert_eq!(decode(&encode(&[])), Ok(Vec::new()));
    }

    proptest! {
        #[test]
        fn corruption_causes_no_panic_and_truncation_is_rejected(at in any::<prop::sample::Index>(), value in any::<u8>()) {
            let mut bytes = encode(&[entry("one"), entry("two")]);
            let at = at.index(200);
            bytes[at] = value;
            let _ = decode(&bytes).is_ok();
            prop_assert!(decode(&bytes[..at]).is_err());
        }
    }
}
