//! Memory and files that a client of a foreign dialect controls: it can name, overwrite and truncate them.

mod file;
mod semaphore;
mod zero_copy;

use evensong_shm::Body;
pub use file::ClientFile;
pub use semaphore::Semaphore;
pub use zero_copy::ZeroCopyBuffers;

use super::connection::Buffer;
use super::fault::Fault;
use crate::sys::mapping::Mapping;

/// Fails if an earlier access to the mapping has faulted.
#[inline]
pub fn intact(mapping: &Mapping) -> Result<(), Fault> {
    match mapping.is_lost() {
        true => Err(Fault::invalid("its shared memory was truncated, or /dev/shm is full")),
        false => Ok(()),
    }
}

impl Buffer for Mapping {
    fn body(&self, at: u32, len: u32) -> Body<'_> {
        Mapping::body(self, at, len)
    }
}
