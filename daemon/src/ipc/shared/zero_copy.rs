//! The files behind one client's `cpg_zcb_alloc` buffers. corosync identifies a buffer to the client by its address in
//! the daemon; evensong uses a key into this table instead.

use std::collections::BTreeMap;
use std::rc::Rc;

use evensong_proto::Status;
use evensong_shm::Body;

use super::{intact, ClientFile};
use crate::ipc::fault::Fault;
use crate::sys::mapping::Mapping;

/// The maximum number of buffers of one connection.
const BUFFERS_MAX: usize = 1024;
/// At most this many bytes of a buffer are mapped, because no request reaches further.
const MAPPED_MAX: u64 = 1 << 20;

/// The zero-copy buffers of one connection.
#[derive(Debug, Default)]
pub struct ZeroCopyBuffers {
    buffers: BTreeMap<u64, Rc<Mapping>>,
    last_key: u64,
    shortfall: u64,
}

impl ZeroCopyBuffers {
    /// Accepts files that are up to `shortfall` bytes smaller than announced.
    pub fn with_shortfall(shortfall: u64) -> ZeroCopyBuffers {
        ZeroCopyBuffers { shortfall, ..ZeroCopyBuffers::default() }
    }

    /// Maps a file of `size` bytes, and writes the new buffer's key into the file at offset `key_at`.
    pub fn add(&mut self, path: &[u8], uid: u32, size: u64, key_at: u32) -> Result<Status, Fault> {
        let size = size.max(u64::from(key_at) + 8);
        let file = ClientFile::claim(path, "corosync_zerocopy-", uid, size.saturating_sub(self.shortfall))
            .map_err(|error| Fault::invalid(format!("cannot use its zero-copy buffer {error}")))?;
        let buffer = file.map(size.min(MAPPED_MAX) as u32).ok().filter(|_| self.buffers.len() < BUFFERS_MAX);
        let Some(buffer) = buffer else { return Ok(Status::NoResources) };
        self.last_key += 1;
        buffer.write(key_at, Body::of_slice(&self.last_key.to_ne_bytes()));
        intact(&buffer)?;
        self.buffers.insert(self.last_key, Rc::new(buffer));
        Ok(Status::Ok)
    }

    /// The buffer with this key.
    pub fn get(&self, key: u64) -> Result<&Rc<Mapping>, Status> {
        // The libraries ignore a failed allocation and later send the key 0, so the failure is reported here.
        self.buffers.get(&key).ok_or(if key == 0 { Status::NoResources } else { Status::InvalidParam })
    }

    /// Unmaps a buffer.
    pub fn remove(&mut self, key: u64) -> Status {
        self.buffers.remove(&key).map_or(Status::InvalidParam, |_| Status::Ok)
    }
}
