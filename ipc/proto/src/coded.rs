//! Codecs for the control services, such as cmap, cfg, quorum and votequorum.
//!
//! Their requests, answers and events are plain enums, declared once with `coded!`: a number for each variant, and its
//! fields, which are written consecutively without padding. The declaration alone therefore determines the encoding.
//! Lists and text start with a count of 32 bits. A later version may add variants; a variant that changes gets a new
//! number.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use crate::cursor::{DecodeError, Fault, Reader, Writer};
use crate::ids::{LinkId, NodeId, RingId};

/// The maximum number of items in a list, and of bytes in a string.
const ITEMS_MAX: usize = 1 << 20;

/// A type that can be encoded as a field.
pub trait Field: Sized {
    /// The number of bytes to allocate for its encoding. It must be enough for every type that a request can contain.
    /// The default suits a type of fixed size.
    fn size_hint(&self) -> usize {
        size_of::<Self>()
    }
    /// Appends it.
    fn write(&self, writer: &mut Writer<'_>);
    /// Reads it; `field` names it in errors.
    fn read(reader: &mut Reader<'_>, field: &'static str) -> Result<Self, DecodeError>;
}

/// An enum whose variants have numbers.
pub trait Coded: Sized {
    /// Number of the variant.
    fn kind(&self) -> u16;
    /// The sum of [`Field::size_hint`] over its fields.
    fn fields_size_hint(&self) -> usize;
    /// Appends its fields.
    fn write_fields(&self, writer: &mut Writer<'_>);
    /// Reads the fields of the variant with this number; `None` if no variant has that number.
    fn read_fields(kind: u16, reader: &mut Reader<'_>) -> Result<Option<Self>, DecodeError>;
}

macro_rules! numbers {
    ($($type:ty as $wide:ident),*) => {$(
        impl Field for $type {
            fn write(&self, writer: &mut Writer<'_>) {
                writer.$wide(*self as _);
            }

            fn read(reader: &mut Reader<'_>, field: &'static str) -> Result<Self, DecodeError> {
                Ok(reader.$wide(field)? as $type)
            }
        }
    )*};
}

numbers!(u8 as u8, i8 as u8, u16 as u16, i16 as u16, u32 as u32, i32 as u32, u64 as u64, i64 as u64);

impl Field for bool {
    fn write(&self, writer: &mut Writer<'_>) {
        writer.u8(u8::from(*self));
    }

    fn read(reader: &mut Reader<'_>, field: &'static str) -> Result<Self, DecodeError> {
        let bad = reader.error(field, Fault::Value);
        match reader.u8(field)? {
            0 => Ok(false),
            1 => Ok(true),
            _ => Err(bad),
        }
    }
}

impl Field for String {
    fn size_hint(&self) -> usize {
        size_of::<u32>() + self.len()
    }

    fn write(&self, writer: &mut Writer<'_>) {
        writer.count(self.len());
        writer.bytes(self.as_bytes());
    }

    fn read(reader: &mut Reader<'_>, field: &'static str) -> Result<Self, DecodeError> {
        let bad = reader.error(field, Fault::Value);
        let len = reader.count(1, ITEMS_MAX, field)?;
        String::from_utf8(reader.copy(len, field)?).map_err(|_| bad)
    }
}

impl<T: Field> Field for Vec<T> {
    fn size_hint(&self) -> usize {
        size_of::<u32>() + self.iter().map(T::size_hint).sum::<usize>()
    }

    fn write(&self, writer: &mut Writer<'_>) {
        writer.count(self.len());
        self.iter().for_each(|item| item.write(writer));
    }

    fn read(reader: &mut Reader<'_>, field: &'static str) -> Result<Self, DecodeError> {
        // Every item takes at least one byte, so the count cannot exceed the remaining bytes.
        let count = reader.count(1, ITEMS_MAX, field)?;
        let mut items = reader.list(count, field)?;
        for _ in 0..count {
            items.push(T::read(reader, field)?);
        }
        Ok(items)
    }
}

impl<T: Field> Field for Option<T> {
    fn size_hint(&self) -> usize {
        size_of::<bool>() + self.as_ref().map_or(0, T::size_hint)
    }

    fn write(&self, writer: &mut Writer<'_>) {
        self.is_some().write(writer);
        if let Some(value) = self {
            value.write(writer);
        }
    }

    fn read(reader: &mut Reader<'_>, field: &'static str) -> Result<Self, DecodeError> {
        bool::read(reader, field)?.then(|| T::read(reader, field)).transpose()
    }
}

impl Field for NodeId {
    fn write(&self, writer: &mut Writer<'_>) {
        writer.u32(self.0);
    }

    fn read(reader: &mut Reader<'_>, field: &'static str) -> Result<Self, DecodeError> {
        reader.u32(field).map(NodeId)
    }
}

impl Field for LinkId {
    fn write(&self, writer: &mut Writer<'_>) {
        writer.u8(self.0);
    }

    fn read(reader: &mut Reader<'_>, field: &'static str) -> Result<Self, DecodeError> {
        reader.u8(field).map(LinkId)
    }
}

impl Field for IpAddr {
    fn write(&self, writer: &mut Writer<'_>) {
        match self {
            IpAddr::V4(address) => {
                writer.u8(4);
                writer.bytes(&address.octets());
            }
            IpAddr::V6(address) => {
                writer.u8(6);
                writer.bytes(&address.octets());
            }
        }
    }

    fn read(reader: &mut Reader<'_>, field: &'static str) -> Result<Self, DecodeError> {
        let bad = reader.error(field, Fault::Value);
        match reader.u8(field)? {
            4 => reader.array::<4>(field).map(|octets| Ipv4Addr::from(octets).into()),
            6 => reader.array::<16>(field).map(|octets| Ipv6Addr::from(octets).into()),
            _ => Err(bad),
        }
    }
}

impl Field for RingId {
    fn write(&self, writer: &mut Writer<'_>) {
        self.rep.write(writer);
        writer.u64(self.seq);
    }

    fn read(reader: &mut Reader<'_>, field: &'static str) -> Result<Self, DecodeError> {
        Ok(RingId { rep: NodeId::read(reader, field)?, seq: reader.u64(field)? })
    }
}

/// Declares an enum of requests, answers or events together with its layout.
#[macro_export]
macro_rules! coded {
    (
        $(#[$about:meta])*
        pub enum $name:ident {
            $(
                $(#[$what:meta])*
                $kind:literal => $variant:ident $({ $( $(#[$which:meta])* $field:ident: $type:ty ),+ $(,)? })?
            ),+ $(,)?
        }
    ) => {
        $(#[$about])*
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub enum $name {
            $( $(#[$what])* $variant $({ $( $(#[$which])* $field: $type ),+ })? ),+
        }

        impl $crate::coded::Coded for $name {
            fn kind(&self) -> u16 {
                match self {
                    $( $name::$variant { .. } => $kind ),+
                }
            }

            fn fields_size_hint(&self) -> usize {
                match self {
                    $( $name::$variant $({ $($field),+ })? => {
                        0 $( $( + $crate::coded::Field::size_hint($field) )+ )?
                    } ),+
                }
            }

            #[allow(unused_variables, reason = "an enum may have no fields at all")]
            fn write_fields(&self, writer: &mut $crate::cursor::Writer<'_>) {
                match self {
                    $( $name::$variant $({ $($field),+ })? => {
                        $( $( $crate::coded::Field::write($field, writer); )+ )?
                    } ),+
                }
            }

            #[allow(unused_variables, reason = "an enum may have no fields at all")]
            fn read_fields(
                kind: u16,
                reader: &mut $crate::cursor::Reader<'_>,
            ) -> Result<Option<Self>, $crate::cursor::DecodeError> {
                Ok(Some(match kind {
                    $( $kind => $name::$variant $({
                        $( $field: $crate::coded::Field::read(reader, stringify!($field))? ),+
                    })?, )+
                    _ => return Ok(None),
                }))
            }
        }
    };
}

/// Declares a plain struct that can be a field.
#[macro_export]
macro_rules! coded_struct {
    (
        $(#[$about:meta])*
        pub struct $name:ident { $( $(#[$which:meta])* pub $field:ident: $type:ty ),+ $(,)? }
    ) => {
        $(#[$about])*
        #[derive(Clone, Debug, Default, PartialEq, Eq)]
        pub struct $name { $( $(#[$which])* pub $field: $type ),+ }

        impl $crate::coded::Field for $name {
            fn size_hint(&self) -> usize {
                0 $( + $crate::coded::Field::size_hint(&self.$field) )+
            }

            fn write(&self, writer: &mut $crate::cursor::Writer<'_>) {
                $( $crate::coded::Field::write(&self.$field, writer); )+
            }

            fn read(
                reader: &mut $crate::cursor::Reader<'_>,
                _field: &'static str,
            ) -> Result<Self, $crate::cursor::DecodeError> {
                Ok($name { $( $field: $crate::coded::Field::read(reader, stringify!($field))? ),+ })
            }
        }
    };
}

/// Lets enums declared with `coded!` be fields: the variant's number, then its fields.
#[macro_export]
macro_rules! coded_field {
    ($($name:ty),+) => {$(
        impl $crate::coded::Field for $name {
            fn size_hint(&self) -> usize {
                size_of::<u16>() + $crate::coded::Coded::fields_size_hint(self)
            }

            fn write(&self, writer: &mut $crate::cursor::Writer<'_>) {
                writer.u16($crate::coded::Coded::kind(self));
                $crate::coded::Coded::write_fields(self, writer);
            }

            fn read(
                reader: &mut $crate::cursor::Reader<'_>,
                field: &'static str,
            ) -> Result<Self, $crate::cursor::DecodeError> {
                let unknown = reader.error(field, $crate::cursor::Fault::Value);
                <Self as $crate::coded::Coded>::read_fields(reader.u16(field)?, reader)?.ok_or(unknown)
            }
        }
    )+};
}
