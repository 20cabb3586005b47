//! Values of the configuration map: twelve types, numbered as in `cmap.h`.

use std::borrow::Cow;

use crate::coded::Field;
use crate::cursor::{DecodeError, Fault, Reader, Writer};

/// The maximum size of a value in bytes, as in corosync.
pub const VALUE_MAX: usize = 16 * 1024;

/// A typed value. Floating-point numbers are stored as their bits, so that values can be compared.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names are the types")]
pub enum Value {
    I8(i8),
    U8(u8),
    I16(i16),
    U16(u16),
    I32(i32),
    U32(u32),
    I64(i64),
    U64(u64),
    /// Bits of an `f32`.
    Float(u32),
    /// Bits of an `f64`.
    Double(u64),
    /// Text without its final NUL; any bytes but NUL.
    Text(Vec<u8>),
    /// Any bytes.
    Binary(Vec<u8>),
}

impl Default for Value {
    /// An empty text.
    fn default() -> Value {
        Value::Text(Vec::new())
    }
}

impl Value {
    /// A text.
    pub fn text(text: impl Into<String>) -> Value {
        Value::Text(text.into().into_bytes())
    }

    /// Number of its type.
    pub fn kind(&self) -> u8 {
        match self {
            Value::I8(_) => 1,
            Value::U8(_) => 2,
            Value::I16(_) => 3,
            Value::U16(_) => 4,
            Value::I32(_) => 5,
            Value::U32(_) => 6,
            Value::I64(_) => 7,
            Value::U64(_) => 8,
            Value::Float(_) => 9,
            Value::Double(_) => 10,
            Value::Text(_) => 11,
            Value::Binary(_) => 12,
        }
    }

    /// Its C representation, but a text lacks its final NUL.
    pub fn bytes(&self) -> Cow<'_, [u8]> {
        Cow::Owned(match self {
            Value::I8(value) => value.to_ne_bytes().to_vec(),
            Value::U8(value) => value.to_ne_bytes().to_vec(),
            Value::I16(value) => value.to_ne_bytes().to_vec(),
            Value::U16(value) => value.to_ne_bytes().to_vec(),
            Value::I32(value) => value.to_ne_bytes().to_vec(),
            Value::U32(value) | Value::Float(value) => value.to_ne_bytes().to_vec(),
            Value::I64(value) => value.to_ne_bytes().to_vec(),
            Value::U64(value) | Value::Double(value) => value.to_ne_bytes().to_vec(),
            Value::Text(bytes) | Value::Binary(bytes) => return Cow::Borrowed(bytes),
        })
    }

    /// Its C representation, including the final NUL of a text.
    pub fn c_bytes(&self) -> Cow<'_, [u8]> {
        match self {
            Value::Text(text) => Cow::Owned([text, &[0][..]].concat()),
            _ => self.bytes(),
        }
    }

    /// Decodes a C representation. `None` if the type is unknown or the length does not match it. A text ends at its
    /// first NUL.
    pub fn from_bytes(kind: u8, bytes: &[u8]) -> Option<Value> {
        Some(match kind {
            1 => Value::I8(i8::from_ne_bytes(bytes.try_into().ok()?)),
            2 => Value::U8(u8::from_ne_bytes(bytes.try_into().ok()?)),
            3 => Value::I16(i16::from_ne_bytes(bytes.try_into().ok()?)),
            4 => Value::U16(u16::from_ne_bytes(bytes.try_into().ok()?)),
            5 => Value::I32(i32::from_ne_bytes(bytes.try_into().ok()?)),
            6 => Value::U32(u32::from_ne_bytes(bytes.try_into().ok()?)),
            7 => Value::I64(i64::from_ne_bytes(bytes.try_into().ok()?)),
            8 => Value::U64(u64::from_ne_bytes(bytes.try_into().ok()?)),
            9 => Value::Float(u32::from_ne_bytes(bytes.try_into().ok()?)),
            10 => Value::Double(u64::from_ne_bytes(bytes.try_into().ok()?)),
            11 => Value::Text(bytes.split(|byte| *byte == 0).next().unwrap_or_default().to_vec()),
            12 => Value::Binary(bytes.to_vec()),
            _ => return None,
        })
    }

    /// This number plus `step`, wrapping at its width; `None` if the value is not an integer.
    pub fn plus(&self, step: i32) -> Option<Value> {
        Some(match self {
            Value::I8(value) => Value::I8(value.wrapping_add(step as i8)),
            Value::U8(value) => Value::U8(value.wrapping_add(step as u8)),
            Value::I16(value) => Value::I16(value.wrapping_add(step as i16)),
            Value::U16(value) => Value::U16(value.wrapping_add(step as u16)),
            Value::I32(value) => Value::I32(value.wrapping_add(step)),
            Value::U32(value) => Value::U32(value.wrapping_add(step as u32)),
            Value::I64(value) => Value::I64(value.wrapping_add(i64::from(step))),
            Value::U64(value) => Value::U64(value.wrapping_add(i64::from(step) as u64)),
            Value::Float(_) | Value::Double(_) | Value::Text(_) | Value::Binary(_) => return None,
        })
    }

    /// The value, if it is a non-negative integer of any width.
    pub fn as_u64(&self) -> Option<u64> {
        match *self {
            Value::I8(value) => value.try_into().ok(),
            Value::U8(value) => Some(value.into()),
            Value::I16(value) => value.try_into().ok(),
            Value::U16(value) => Some(value.into()),
            Value::I32(value) => value.try_into().ok(),
            Value::U32(value) => Some(value.into()),
            Value::I64(value) => value.try_into().ok(),
            Value::U64(value) => Some(value),
            _ => None,
        }
    }

    /// The value, if it is a text in valid UTF-8.
    pub fn as_text(&self) -> Option<&str> {
        match self {
            Value::Text(bytes) => std::str::from_utf8(bytes).ok(),
            _ => None,
        }
    }
}

impl Field for Value {
    fn size_hint(&self) -> usize {
        let contents = match self {
            Value::Text(bytes) | Value::Binary(bytes) => size_of::<u32>() + bytes.len(),
            _ => size_of::<u64>(),
        };
        size_of::<u8>() + contents
    }

    fn write(&self, writer: &mut Writer<'_>) {
        writer.u8(self.kind());
        match self {
            Value::I8(value) => value.write(writer),
            Value::U8(value) => value.write(writer),
            Value::I16(value) => value.write(writer),
            Value::U16(value) => value.write(writer),
            Value::I32(value) => value.write(writer),
            Value::U32(value) | Value::Float(value) => value.write(writer),
            Value::I64(value) => value.write(writer),
            Value::U64(value) | Value::Double(value) => value.write(writer),
            Value::Text(bytes) | Value::Binary(bytes) => {
                writer.count(bytes.len());
                writer.bytes(bytes);
            }
        }
    }

    fn read(reader: &mut Reader<'_>, field: &'static str) -> Result<Value, DecodeError> {
        let bad = reader.error(field, Fault::Value);
        Ok(match reader.u8(field)? {
            1 => Value::I8(Field::read(reader, field)?),
            2 => Value::U8(Field::read(reader, field)?),
            3 => Value::I16(Field::read(reader, field)?),
            4 => Value::U16(Field::read(reader, field)?),
            5 => Value::I32(Field::read(reader, field)?),
            6 => Value::U32(Field::read(reader, field)?),
            7 => Value::I64(Field::read(reader, field)?),
            8 => Value::U64(Field::read(reader, field)?),
            9 => Value::Float(Field::read(reader, field)?),
            10 => Value::Double(Field::read(reader, field)?),
            kind @ (11 | 12) => {
                let len = reader.count(1, VALUE_MAX, field)?;
                let bytes = reader.copy(len, field)?;
                match kind {
                    11 if bytes.contains(&0) => return Err(bad),
                    11 => Value::Text(bytes),
                    _ => Value::Binary(bytes),
                }
            }
            _ => return Err(bad),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_round_trip_through_their_c_representation() {
        let values = [
            Value::I8(-1),
            Value::U16(65_535),
            Value::I64(i64::MIN),
            Value::Double(1.5f64.to_bits()),
            Value::text("totem"),
            Value::Binary(vec![0, 1, 0]),
        ];
        for value in values {
            assert_eq!(Value::from_bytes(value.kind(), &value.bytes()), Some(value));
        }
        assert_eq!(Value::from_bytes(6, &[0; 8]), None);
        assert_eq!(Value::from_bytes(11, b"ab\0cd"), Some(Value::text("ab")));
        assert_eq!(Value::from_bytes(13, &[]), None);
    }
}
