//! The fields of messages and files: little-endian 64-bit numbers, and bytes that follow their length.
//!
//! A `take` function removes its field from the front of the slice, and returns `None` if the slice is too short.

pub fn put_u64s(out: &mut Vec<u8>, fields: impl IntoIterator<Item = u64>) {
    for field in fields {
        out.extend(field.to_le_bytes());
    }
}

pub fn take_u64(bytes: &mut &[u8]) -> Option<u64> {
    let (field, rest) = bytes.split_first_chunk()?;
    *bytes = rest;
    Some(u64::from_le_bytes(*field))
}

/// One field with two numbers of 32 bits.
pub fn join_halves(upper: u32, lower: u32) -> u64 {
    u64::from(upper) << 32 | u64::from(lower)
}

pub fn take_halves(bytes: &mut &[u8]) -> Option<(u32, u32)> {
    let field = take_u64(bytes)?;
    Some(((field >> 32) as u32, field as u32))
}

pub fn put_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    put_u64s(out, [bytes.len() as u64]);
    out.extend_from_slice(bytes);
}

pub fn take_bytes<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let len = usize::try_from(take_u64(rest)?).ok()?;
    rest.split_off(..len)
}

/// Puts 0, or 1 and the value.
pub fn put_option<T>(out: &mut Vec<u8>, value: Option<&T>, put: impl FnOnce(&T, &mut Vec<u8>)) {
    put_u64s(out, [u64::from(value.is_some())]);
    if let Some(value) = value {
        put(value, out);
    }
}

#[expect(clippy::option_option, reason = "the outer option is that of every `take` function")]
pub fn take_option<T>(bytes: &mut &[u8], take: impl FnOnce(&mut &[u8]) -> Option<T>) -> Option<Option<T>> {
    if take_u64(bytes)? == 0 {
        return Some(None);
    }
    take(bytes).map(Some)
}
