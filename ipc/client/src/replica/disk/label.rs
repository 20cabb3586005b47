//! The label, which describes each file of a directory and each batch of its log.
//!
//! A label has a tag of four letters, the format's version (4 bytes), the directory's salt (8), a body, and the CRC-32
//! of all those (4). Numbers are little-endian. The salt is a random number that ties a file to its directory. Later
//! formats must keep this frame, so that this release can tell them from damage.

use crate::replica::fields::put_u64s;

/// The version in every label but that of the file `identity`, which has the format of the whole directory.
const FORMAT: u32 = 1;
/// The bytes of a label besides its body.
pub const OVERHEAD: usize = 20;

pub type Tag = [u8; 4];

/// A label whose checksum is right.
pub struct Label<'a> {
    pub format: u32,
    pub salt: u64,
    pub body: &'a [u8],
}

pub fn encode(tag: Tag, format: u32, salt: u64, body: &[u8]) -> Vec<u8> {
    let mut label = Vec::with_capacity(OVERHEAD + body.len());
    label.extend(tag);
    label.extend(format.to_le_bytes());
    label.extend(salt.to_le_bytes());
    label.extend_from_slice(body);
    let checksum = crc32fast::hash(&label);
    label.extend(checksum.to_le_bytes());
    label
}

/// `None` unless `bytes` are exactly one label with this tag.
pub fn decode(tag: Tag, bytes: &[u8]) -> Option<Label<'_>> {
    let (checked, checksum) = bytes.split_last_chunk()?;
    let rest = checked.strip_prefix(&tag)?;
    if crc32fast::hash(checked) != u32::from_le_bytes(*checksum) {
        return None;
    }
    let (format, rest) = rest.split_first_chunk()?;
    let (salt, body) = rest.split_first_chunk()?;
    Some(Label { format: u32::from_le_bytes(*format), salt: u64::from_le_bytes(*salt), body })
}

/// A label whose body consists of 64-bit numbers.
pub fn encode_numbers<const N: usize>(tag: Tag, salt: u64, numbers: [u64; N]) -> Vec<u8> {
    let mut body = Vec::with_capacity(8 * N);
    put_u64s(&mut body, numbers);
    encode(tag, FORMAT, salt, &body)
}

/// Decodes the output of `encode_numbers`. `None` also for a label of another format or directory.
pub fn decode_numbers<const N: usize>(tag: Tag, salt: u64, bytes: &[u8]) -> Option<[u64; N]> {
    let label = decode(tag, bytes)?;
    if label.format != FORMAT || label.salt != salt || label.body.len() != 8 * N {
        return None;
    }
    let (fields, _) = label.body.as_chunks();
    Some(std::array::from_fn(|at| u64::from_le_bytes(fields[at])))
}
