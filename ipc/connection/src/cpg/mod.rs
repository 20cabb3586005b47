//! Closed process groups: joining, sending and events.

mod buffers;
mod event;
mod offer;
mod send;

use std::time::Duration;

pub(crate) use buffers::BufferTable;
pub use buffers::SharedBuffer;
use evensong_proto::ids::GroupName;
use evensong_proto::{request, Status};
pub use event::{Event, GroupChange, Message};
pub use send::{send, try_send};

use crate::Connection;

/// The pause before a join or leave is repeated.
const BUSY_PAUSE: Duration = Duration::from_micros(200);

/// Joins a group as the calling process. `flags` are those of `cpg_model_v1_data_t`.
pub fn join(connection: &Connection, group: &GroupName, flags: u32) -> Result<(), Status> {
    call_until_accepted(connection, request::kind::CPG_JOIN, &request::cpg_join(std::process::id(), group, flags))
}

/// Leaves a group.
pub fn leave(connection: &Connection, group: &GroupName) -> Result<(), Status> {
    call_until_accepted(connection, request::kind::CPG_LEAVE, &request::cpg_leave(std::process::id(), group))
}

/// The daemon answers `CS_ERR_BUSY` until the ring has delivered the previous join or leave.
fn call_until_accepted(connection: &Connection, kind: u16, arguments: &[u8]) -> Result<(), Status> {
    loop {
        match connection.call(kind, arguments)?.0 {
            Status::Ok => return Ok(()),
            Status::Busy => std::thread::sleep(BUSY_PAUSE),
            error => return Err(error),
        }
    }
}
