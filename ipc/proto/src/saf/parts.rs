//! Byte strings, and the transfer in parts of requests and answers that exceed one IPC record.

use super::{Answer, Request, REQUEST_MAX};
use crate::coded::{Coded, Field};
use crate::control::fields;
use crate::cursor::{DecodeError, Order, Reader, Writer};
use crate::{fallible, Status};

/// The maximum size of an unfragmented request or answer, and of each part of a larger one.
pub const PART_MAX: usize = 255 * 1024;

/// A byte string. Unlike a `Vec<u8>` field, it is encoded and decoded with one copy instead of byte by byte.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Blob(pub Vec<u8>);

impl Blob {
    /// Copies bytes, or fails with [`Status::NoMemory`].
    pub fn try_copy(bytes: &[u8]) -> Result<Blob, Status> {
        fallible::concat(&[bytes]).map(Blob)
    }
}

impl std::fmt::Debug for Blob {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "b\"{}\"", self.0.escape_ascii())
    }
}

impl std::ops::Deref for Blob {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        &self.0
    }
}

impl From<&[u8]> for Blob {
    fn from(bytes: &[u8]) -> Blob {
        Blob(bytes.to_vec())
    }
}

impl Field for Blob {
    fn size_hint(&self) -> usize {
        size_of::<u32>() + self.len()
    }

    fn write(&self, writer: &mut Writer<'_>) {
        writer.count(self.len());
        writer.bytes(self);
    }

    fn read(reader: &mut Reader<'_>, field: &'static str) -> Result<Blob, DecodeError> {
        let len = reader.count(1, REQUEST_MAX, field)?;
        reader.copy(len, field).map(Blob)
    }
}

/// Encodes a value in host byte order.
pub fn encode(value: &impl Field) -> Vec<u8> {
    fields(|writer| value.write(writer))
}

/// Decodes a value that fills `bytes`.
pub fn decode<T: Field>(bytes: &[u8], order: Order) -> Result<T, DecodeError> {
    read_all(Reader::new(bytes, order))
}

fn read_all<T: Field>(mut reader: Reader<'_>) -> Result<T, DecodeError> {
    let value = T::read(&mut reader, "kind")?;
    reader.finish("end")?;
    Ok(value)
}

fn encode_request(request: &Request) -> Result<Vec<u8>, Status> {
    fallible::encode(request.size_hint(), |writer| request.write(writer))
}

fn decode_answer(bytes: &[u8]) -> Result<Answer, Status> {
    read_all(Reader::for_client(bytes)).map_err(DecodeError::client_status)
}

/// Makes a request, in several parts if it exceeds `PART_MAX`. Returns `CS_ERR_NO_RESOURCES` if it exceeds
/// `REQUEST_MAX`. `call` sends one record (kind, body) and returns the body of a successful reply. No other call may
/// use the connection meanwhile.
pub fn exchange(
    request: &Request,
    mut call: impl FnMut(u16, &[u8]) -> Result<Vec<u8>, Status>,
) -> Result<Option<Answer>, Status> {
    let mut ask = |kind: u16, encoded: &[u8]| {
        // The encoding starts with the kind, which goes into the record's header instead.
        let body = call(kind, &encoded[size_of::<u16>()..])?;
        (!body.is_empty()).then(|| decode_answer(&body)).transpose()
    };
    let encoded = encode_request(request)?;
    let mut answer = None;
    if encoded.len() > REQUEST_MAX {
        return Err(Status::NoResources);
    } else if encoded.len() <= PART_MAX {
        answer = ask(request.kind(), &encoded)?;
    } else {
        for (index, bytes) in encoded.chunks(PART_MAX).enumerate() {
            let offset = index * PART_MAX;
            let last = offset + bytes.len() == encoded.len();
            let part = Request::Part { offset: offset as u32, last, bytes: Blob::try_copy(bytes)? };
            answer = ask(part.kind(), &encode_request(&part)?)?;
        }
    }
    let mut whole = Vec::new();
    while let Some(Answer::Part { last, bytes }) = &answer {
        fallible::reserve(&mut whole, bytes.len())?;
        whole.extend_from_slice(bytes);
        if *last {
            return decode_answer(&whole).map(Some);
        }
        answer = ask(Request::More.kind(), &encode_request(&Request::More)?)?;
    }
    Ok(answer)
}
