//! Closed process groups: joining, sending and events.

mod buffers;
mod event;
mod note;
mod offer;
mod send;

use std::time::Duration;

pub(crate) use buffers::BufferTable;
pub use buffers::SharedBuffer;
use evensong_proto::ids::{GroupName, GROUP_NAME_MAX};
use evensong_proto::{request, Status};
pub use event::{Event, GroupChange, Message};
pub use note::{send_note, NoteOrEvent};
pub use send::{send, try_send};

use crate::Connection;

/// The pause before a join or leave is repeated.
const BUSY_PAUSE: Duration = Duration::from_micros(200);

/// Joins a group as the calling process. `flags` are those of `cpg_model_v1_data_t`, and any `JOIN_NATIVE_FLAGS`.
pub fn join(connection: &Connection, group: &GroupName, flags: u32) -> Result<(), Status> {
    call_until_accepted(connection, request::kind::CPG_JOIN, &request::cpg_join(std::process::id(), group, flags))
}

/// Leaves a group. This allocates no memory, because a signal handler that calls it may have interrupted `malloc`.
pub fn leave(connection: &Connection, group: &GroupName) -> Result<(), Status> {
    call_until_accepted(connection, request::kind::CPG_LEAVE, &leave_arguments(std::process::id(), group))
}

/// The pid, a filler and the length precede the name in a leave request.
const NAME_OFFSET: usize = 12;

/// The bytes of [`request::cpg_leave`], on the stack.
fn leave_arguments(pid: u32, group: &GroupName) -> [u8; NAME_OFFSET + GROUP_NAME_MAX] {
    let (mut arguments, name) = ([0; NAME_OFFSET + GROUP_NAME_MAX], group.bytes());
    let words = [pid, 0, name.len() as u32].map(u32::to_ne_bytes);
    arguments[..NAME_OFFSET].copy_from_slice(words.as_flattened());
    arguments[NAME_OFFSET..][..name.len()].copy_from_slice(name);
    arguments
}

/// Repeats a join or leave while the daemon answers `CS_ERR_BUSY`, which it does until the ring has delivered the
/// previous join or leave.
fn call_until_accepted(connection: &Connection, kind: u16, arguments: &[u8]) -> Result<(), Status> {
    let deadline = connection.channel.deadline();
    loop {
        match connection.call(kind, arguments)?.0 {
            Status::Ok => return Ok(()),
            Status::Busy => std::thread::sleep(BUSY_PAUSE),
            error => return Err(error),
        }
        // The deadline can pass during a slow membership change. The daemon is still answering then, so the error is
        // `CS_ERR_TRY_AGAIN` instead of `CS_ERR_TIMEOUT`.
        deadline.check().map_err(|_| Status::TryAgain)?;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leave_request_has_the_bytes_that_the_protocol_defines() {
        for len in [0, 5, GROUP_NAME_MAX] {
            let group = GroupName::new(&vec![b'n'; len]).expect("short enough");
            assert_eq!(leave_arguments(0x0102_0304, &group)[..], request::cpg_leave(0x0102_0304, &group));
        }
    }
}
