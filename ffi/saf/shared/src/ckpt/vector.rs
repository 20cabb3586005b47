//! `saCkptCheckpointRead` and `saCkptCheckpointWrite`. The whole I/O vector goes to the daemon as one operation, so it
//! is atomic.

use evensong_proto::saf::ckpt::{Op, Read, Write, ELEMENTS_MAX};
use evensong_proto::saf::{Answer, Blob, DATA_MAX};
use evensong_proto::{fallible, Status};
use evensong_runtime::arguments::store;

use super::section_id;
use super::types::SaCkptIOVectorElementT as Element;
use crate::arguments::{array, bytes, ensure, fill};
use crate::{time, Result};

/// Converts the elements and sends the operation that `op` builds from them. If an element fails, in the library or in
/// the daemon, its index is stored in `failed`.
unsafe fn call<T>(
    handle: u64,
    (vector, count): (*const Element, u32),
    failed: *mut u32,
    mut convert: impl FnMut(&Element) -> Result<T>,
    op: impl FnOnce(Vec<T>) -> Op,
) -> Result<Option<Answer>> {
    ensure(!vector.is_null(), Status::InvalidParam)?;
    ensure(count as usize <= ELEMENTS_MAX, Status::NoResources)?;
    // SAFETY: the client passes NULL or valid pointers.
    let (vector, report) = unsafe { (array(vector, count.into())?, |index| store(failed, index)) };
    let mut elements = fallible::with_capacity(vector.len())?;
    for (index, element) in (0..).zip(vector) {
        elements.push(convert(element).inspect_err(|_| report(index))?);
    }
    match super::call(handle, op(elements))? {
        Some(Answer::BadElement { index, status }) => {
            report(index);
            Err(Status::from_code(status).unwrap_or(Status::Library))
        }
        answer => Ok(answer),
    }
}

pub unsafe fn write(handle: u64, vector: *const Element, count: u32, failed: *mut u32) -> Result {
    let mut remaining = DATA_MAX;
    let convert = |element: &Element| {
        // SAFETY: the client passes NULL or valid pointers.
        let (id, data) = unsafe { (section_id(&element.sectionId)?, bytes(element.dataBuffer, element.dataSize)?) };
        remaining = remaining.checked_sub(data.len()).ok_or(Status::NoResources)?;
        Ok(Write { id: Blob::try_copy(id)?, offset: element.dataOffset, data: Blob::try_copy(data)? })
    };
    let op = |elements| Op::Write { handle, time: time::now(), elements };
    // SAFETY: the client passes NULL or valid pointers.
    unsafe { call(handle, (vector, count), failed, convert, op) }.map(drop)
}

pub unsafe fn read(handle: u64, vector: *mut Element, count: u32, failed: *mut u32) -> Result {
    // An element without a buffer reads to the end of the section, and `fill` allocates the buffer for it.
    let capacity = |element: &Element| if element.dataBuffer.is_null() { u64::MAX } else { element.dataSize };
    let convert = |element: &Element| {
        // SAFETY: the client passes NULL or valid pointers.
        let id = unsafe { section_id(&element.sectionId) }?;
        Ok(Read { id: Blob::try_copy(id)?, offset: element.dataOffset, size: capacity(element) })
    };
    // SAFETY: the client passes NULL or valid pointers.
    let answer = unsafe { call(handle, (vector, count), failed, convert, |elements| Op::Read { handle, elements }) }?;
    let Some(Answer::Data { elements }) = answer else { return Err(Status::Library) };
    // SAFETY: `call` has checked the array.
    for (element, data) in unsafe { std::slice::from_raw_parts_mut(vector, count as usize) }.iter_mut().zip(&elements) {
        // SAFETY: the client's buffer has the stated size.
        element.dataBuffer = unsafe { fill(element.dataBuffer.cast::<u8>(), capacity(element), data) }?.cast();
        element.readSize = data.len() as u64;
    }
    Ok(())
}
