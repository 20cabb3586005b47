//! The buffer that a callback fills: memory for a result or a transfer, or the writer of a snapshot's file.

use std::io;

use evensong_types::cs_error_t;

use crate::failure::{Failure, Result};

/// Where the appended bytes go.
pub enum Sink<'a> {
    Memory(&'a mut Vec<u8>),
    File(&'a mut dyn io::Write),
}

/// Any failure spoils a buffer, so that a callback which ignores it cannot pass on a part of its bytes.
enum Condition {
    Complete,
    Incomplete,
    /// The writer has returned this error. It gets no further bytes.
    Unwritable(io::Error),
}

pub struct Buffer<'a> {
    sink: Sink<'a>,
    condition: Condition,
}

impl<'a> Buffer<'a> {
    pub fn new(sink: Sink<'a>) -> Buffer<'a> {
        Buffer { sink, condition: Condition::Complete }
    }

    /// `bytes` is an error if the program's arguments are invalid.
    pub fn append(&mut self, bytes: Result<&[u8]>) -> Result<()> {
        if let Condition::Unwritable(error) = &self.condition {
            return Err(unwritable(error));
        }
        // The buffer is incomplete until the bytes are in it. That covers each early return, and a panic of the writer.
        let previous = std::mem::replace(&mut self.condition, Condition::Incomplete);
        let bytes = bytes?;
        match &mut self.sink {
            Sink::Memory(memory) => extend(memory, bytes)?,
            Sink::File(writer) => {
                if let Err(error) = writer.write_all(bytes) {
                    let failure = unwritable(&error);
                    self.condition = Condition::Unwritable(error);
                    return Err(failure);
                }
            }
        }
        self.condition = previous;
        Ok(())
    }

    /// Fails unless the sink has all that the `callback` has appended. An error of the writer is returned unchanged,
    /// because the replica treats a failing disk and a failing callback differently.
    pub fn finish(self, callback: &str) -> io::Result<()> {
        match self.condition {
            Condition::Complete => Ok(()),
            Condition::Incomplete => {
                Err(io::Error::other(format!("evensong_buffer_append has failed in the {callback} callback")))
            }
            Condition::Unwritable(error) => Err(error),
        }
    }
}

fn extend(memory: &mut Vec<u8>, bytes: &[u8]) -> Result<()> {
    if memory.try_reserve(bytes.len()).is_err() {
        let total = memory.len().saturating_add(bytes.len());
        return Err(Failure::new(cs_error_t::CS_ERR_NO_MEMORY, format!("there is no memory for {total} bytes")));
    }
    memory.extend_from_slice(bytes);
    Ok(())
}

fn unwritable(error: &io::Error) -> Failure {
    Failure::new(cs_error_t::CS_ERR_NO_SPACE, format!("the snapshot cannot be written: {error}"))
}
