//! Reading and writing fixed-width fields with every bound checked.
//!
//! The reader never panics and never trusts a count: it checks that a list's bytes are present before the caller
//! allocates. The writer appends to a vector and cannot fail. Both know the byte order, because on the ring every
//! sender uses its own and receivers convert.

use crate::Status;

/// Byte order of a sender.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// Least significant byte first.
    Little,
    /// Most significant byte first.
    Big,
}

impl Order {
    /// The order of this machine.
    pub const NATIVE: Order = if cfg!(target_endian = "little") { Order::Little } else { Order::Big };

    /// A 16-bit number in this order.
    #[inline]
    pub fn u16(self, bytes: [u8; 2]) -> u16 {
        match self {
            Order::Little => u16::from_le_bytes(bytes),
            Order::Big => u16::from_be_bytes(bytes),
        }
    }

    /// A 32-bit number in this order.
    #[inline]
    pub fn u32(self, bytes: [u8; 4]) -> u32 {
        match self {
            Order::Little => u32::from_le_bytes(bytes),
            Order::Big => u32::from_be_bytes(bytes),
        }
    }
}

/// Why bytes could not be decoded. No state has changed. Except for [`Fault::NoMemory`], the sender is at fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{field} at byte {offset} {fault}")]
pub struct DecodeError {
    /// Name of the field.
    pub field: &'static str,
    /// Where it starts, in bytes from the start of the input.
    pub offset: u32,
    /// What is wrong with it.
    pub fault: Fault,
}

impl DecodeError {
    /// The error that a client reports if it cannot decode a reply or an event.
    pub fn client_status(self) -> Status {
        match self.fault {
            Fault::NoMemory => Status::NoMemory,
            _ => Status::Library,
        }
    }
}

/// What is wrong with a field.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Fault {
    /// The input ends inside the field.
    #[error("is truncated")]
    Short,
    /// Its value is not one of those allowed.
    #[error("has an invalid value")]
    Value,
    /// It is a count above the limit.
    #[error("exceeds the limit")]
    TooMany,
    /// Unexpected bytes follow it.
    #[error("is followed by unexpected bytes")]
    Trailing,
    /// Its copy cannot be allocated. Only a reader from [`Reader::for_client`] reports this.
    #[error("does not fit into memory")]
    NoMemory,
}

/// Reads fields one after another.
#[derive(Clone, Debug)]
pub struct Reader<'a> {
    bytes: &'a [u8],
    at: usize,
    order: Order,
    reports_no_memory: bool,
}

impl<'a> Reader<'a> {
    /// Starts at the first byte.
    pub fn new(bytes: &'a [u8], order: Order) -> Reader<'a> {
        Reader { bytes, at: 0, order, reports_no_memory: false }
    }

    /// A reader for a reply or an event, which reports a failed allocation as an error. The daemon must not use it,
    /// because a node that skipped a valid message would no longer have the same state as the others.
    pub fn for_client(bytes: &'a [u8]) -> Reader<'a> {
        Reader { reports_no_memory: true, ..Reader::new(bytes, Order::NATIVE) }
    }

    /// An empty vector for a list of `count` items. In a client, it already has space for them.
    pub(crate) fn list<T>(&self, count: usize, field: &'static str) -> Result<Vec<T>, DecodeError> {
        let mut list = Vec::new();
        if self.reports_no_memory {
            list.try_reserve_exact(count).map_err(|_| self.error(field, Fault::NoMemory))?;
        }
        Ok(list)
    }

    /// A copy of the next `len` bytes.
    pub(crate) fn copy(&mut self, len: usize, field: &'static str) -> Result<Vec<u8>, DecodeError> {
        let bytes = self.take(len, field)?;
        let mut copy = self.list(len, field)?;
        copy.reserve_exact(len);
        copy.extend_from_slice(bytes);
        Ok(copy)
    }

    /// Bytes not read yet.
    pub fn left(&self) -> usize {
        self.bytes.len() - self.at
    }

    /// Bytes read so far.
    pub fn position(&self) -> usize {
        self.at
    }

    /// An error about a field that starts here.
    pub fn error(&self, field: &'static str, fault: Fault) -> DecodeError {
        DecodeError { field, offset: u32::try_from(self.at).unwrap_or(u32::MAX), fault }
    }

    /// The next `len` bytes.
    #[inline]
    pub fn take(&mut self, len: usize, field: &'static str) -> Result<&'a [u8], DecodeError> {
        let end = self.at.checked_add(len).filter(|end| *end <= self.bytes.len());
        let Some(end) = end else { return Err(self.error(field, Fault::Short)) };
        let bytes = &self.bytes[self.at..end];
        self.at = end;
        Ok(bytes)
    }

    /// The next `N` bytes.
    pub fn array<const N: usize>(&mut self, field: &'static str) -> Result<[u8; N], DecodeError> {
        let mut out = [0; N];
        out.copy_from_slice(self.take(N, field)?);
        Ok(out)
    }

    /// The next byte.
    #[inline]
    pub fn u8(&mut self, field: &'static str) -> Result<u8, DecodeError> {
        Ok(self.array::<1>(field)?[0])
    }

    /// The next 16-bit number.
    #[inline]
    pub fn u16(&mut self, field: &'static str) -> Result<u16, DecodeError> {
        Ok(self.order.u16(self.array(field)?))
    }

    /// The next 32-bit number.
    #[inline]
    pub fn u32(&mut self, field: &'static str) -> Result<u32, DecodeError> {
        Ok(self.order.u32(self.array(field)?))
    }

    /// The next 64-bit number.
    #[inline]
    pub fn u64(&mut self, field: &'static str) -> Result<u64, DecodeError> {
        let bytes = self.array(field)?;
        Ok(if self.order == Order::Little { u64::from_le_bytes(bytes) } else { u64::from_be_bytes(bytes) })
    }

    /// Skips `len` bytes of padding.
    #[inline]
    pub fn skip(&mut self, len: usize, field: &'static str) -> Result<(), DecodeError> {
        self.take(len, field).map(|_| ())
    }

    /// Reads the 32-bit count of a list whose items of `size` bytes follow directly. The count is checked against
    /// `limit` and against the remaining bytes, so the caller may allocate for it.
    pub fn count(&mut self, size: usize, limit: usize, field: &'static str) -> Result<usize, DecodeError> {
        let start = self.clone();
        let count = self.u32(field)? as usize;
        if count > limit {
            return Err(start.error(field, Fault::TooMany));
        }
        if count.checked_mul(size).is_none_or(|bytes| bytes > self.left()) {
            return Err(start.error(field, Fault::Short));
        }
        Ok(count)
    }

    /// Fails if any bytes are unread.
    pub fn finish(&self, field: &'static str) -> Result<(), DecodeError> {
        if self.left() == 0 {
            Ok(())
        } else {
            Err(self.error(field, Fault::Trailing))
        }
    }
}

/// Appends fields to a vector.
#[derive(Debug)]
pub struct Writer<'a> {
    out: &'a mut Vec<u8>,
    order: Order,
}

impl<'a> Writer<'a> {
    /// Appends to `out`.
    pub fn new(out: &'a mut Vec<u8>, order: Order) -> Writer<'a> {
        Writer { out, order }
    }

    /// Appends bytes as they are.
    #[inline]
    pub fn bytes(&mut self, bytes: &[u8]) {
        self.out.extend_from_slice(bytes);
    }

    /// Appends one byte.
    #[inline]
    pub fn u8(&mut self, value: u8) {
        self.out.push(value);
    }

    /// Appends a 16-bit number.
    #[inline]
    pub fn u16(&mut self, value: u16) {
        let bytes = if self.order == Order::Little { value.to_le_bytes() } else { value.to_be_bytes() };
        self.bytes(&bytes);
    }

    /// Appends a 32-bit number.
    #[inline]
    pub fn u32(&mut self, value: u32) {
        let bytes = if self.order == Order::Little { value.to_le_bytes() } else { value.to_be_bytes() };
        self.bytes(&bytes);
    }

    /// Appends a 64-bit number.
    #[inline]
    pub fn u64(&mut self, value: u64) {
        let bytes = if self.order == Order::Little { value.to_le_bytes() } else { value.to_be_bytes() };
        self.bytes(&bytes);
    }

    /// Appends `len` zero bytes.
    pub fn zeros(&mut self, len: usize) {
        self.out.resize(self.out.len() + len, 0);
    }

    /// Appends the length of a list as 32 bits. Panics on overflow, which no list that fits into a message can cause.
    pub fn count(&mut self, len: usize) {
        self.u32(u32::try_from(len).expect("a list length must fit in 32 bits"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_orders_round_trip() {
        for order in [Order::Little, Order::Big] {
            let mut out = Vec::new();
            let mut writer = Writer::new(&mut out, order);
            writer.u8(1);
            writer.u16(0x0203);
            writer.u32(0x0405_0607);
            writer.u64(0x0809_0a0b_0c0d_0e0f);
            let mut reader = Reader::new(&out, order);
            assert_eq!(reader.u8("a"), Ok(1));
            assert_eq!(reader.u16("b"), Ok(0x0203));
            assert_eq!(reader.u32("c"), Ok(0x0405_0607));
            assert_eq!(reader.u64("d"), Ok(0x0809_0a0b_0c0d_0e0f));
            assert_eq!(reader.finish("end"), Ok(()));
        }
    }

    #[test]
    fn counts_are_checked_before_use() {
        let mut out = Vec::new();
        Writer::new(&mut out, Order::Little).u32(3);
        out.resize(4 + 11, 0);
        let fault = |limit| Reader::new(&out, Order::Little).count(4, limit, "n").map_err(|error| error.fault);
        assert_eq!(fault(2), Err(Fault::TooMany));
        assert_eq!(fault(3), Err(Fault::Short));
        out.push(0);
        assert_eq!(Reader::new(&out, Order::Little).count(4, 3, "n"), Ok(3));
    }

    #[test]
    fn a_truncation_error_names_the_field() {
        let mut reader = Reader::new(&[1, 2, 3], Order::Big);
        assert_eq!(reader.u16("first"), Ok(0x0102));
        assert_eq!(reader.u32("second"), Err(DecodeError { field: "second", offset: 2, fault: Fault::Short }));
    }
}
