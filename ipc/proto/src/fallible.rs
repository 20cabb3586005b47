//! Allocations that fail with [`Status::NoMemory`] instead of aborting the process. A client library uses them wherever
//! a caller or a message can ask for a large amount of memory.

use crate::cursor::{Order, Writer};
use crate::Status;

/// Makes space for `additional` more items.
#[inline]
pub fn reserve<T>(list: &mut Vec<T>, additional: usize) -> Result<(), Status> {
    list.try_reserve(additional).map_err(|_| Status::NoMemory)
}

/// An empty vector with space for `capacity` items.
#[inline]
pub fn with_capacity<T>(capacity: usize) -> Result<Vec<T>, Status> {
    let mut list = Vec::new();
    reserve(&mut list, capacity)?;
    Ok(list)
}

/// Appends an item.
#[inline]
pub fn push<T>(list: &mut Vec<T>, item: T) -> Result<(), Status> {
    reserve(list, 1)?;
    list.push(item);
    Ok(())
}

/// Collects the items of an iterator.
#[inline]
pub fn collect<T>(items: impl Iterator<Item = T>) -> Result<Vec<T>, Status> {
    let mut list = with_capacity(items.size_hint().0)?;
    for item in items {
        push(&mut list, item)?;
    }
    Ok(list)
}

/// Copies byte strings into one vector.
pub fn concat(parts: &[&[u8]]) -> Result<Vec<u8>, Status> {
    let mut bytes = with_capacity(parts.iter().map(|part| part.len()).sum())?;
    parts.iter().for_each(|part| bytes.extend_from_slice(part));
    Ok(bytes)
}

/// Returns the bytes that `write` encodes in host byte order, which are at most `size`.
pub fn encode(size: usize, write: impl FnOnce(&mut Writer<'_>)) -> Result<Vec<u8>, Status> {
    let mut bytes = with_capacity(size)?;
    write(&mut Writer::new(&mut bytes, Order::NATIVE));
    debug_assert!(bytes.len() <= size, "{} bytes were encoded into a buffer for {size}", bytes.len());
    Ok(bytes)
}
