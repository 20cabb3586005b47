//! The ring messages of the load test: functions 2 and 3 of service 20, which corosync ignores. corosync's own pload
//! messages are never sent, because they make its daemon exit.
//!
//! | function | size | message | fields |
//! |---|---|---|---|
//! | 2 | 24 | start the test | messages per node u32 at 16, message size u32 at 20 |
//! | 3 | 16 + n | load | n zero bytes |

use evensong_proto::cursor::{DecodeError, Order, Reader, Writer};

use crate::wire::service::{begin, SERVICE_HEADER};

/// The service id, which is shared with evs.
pub const SERVICE: u32 = evensong_proto::Service::Evs as u32;
/// The function id of [`LoadExec::Start`].
pub const START: u32 = 2;
const LOAD: u32 = 3;

/// A message of the load test.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LoadExec {
    /// All nodes begin to send.
    Start {
        /// The number of messages that each node sends.
        count: u32,
        /// The payload size of each message, in bytes.
        size: u32,
    },
    /// A load message with this payload size.
    Load(u32),
}

impl LoadExec {
    /// Appends group header and message.
    pub fn encode(&self, out: &mut Vec<u8>) {
        match *self {
            LoadExec::Start { count, size } => {
                begin(out, SERVICE, START, SERVICE_HEADER + 8);
                let mut writer = Writer::new(out, Order::NATIVE);
                writer.u32(count);
                writer.u32(size);
            }
            LoadExec::Load(size) => {
                begin(out, SERVICE, LOAD, SERVICE_HEADER + size as usize);
                Writer::new(out, Order::NATIVE).zeros(size as usize);
            }
        }
    }

    /// Decodes a message that starts at its service header; `None` for other functions of service 20.
    pub fn decode(function: u32, bytes: &[u8], order: Order) -> Result<Option<LoadExec>, DecodeError> {
        let mut reader = Reader::new(bytes, order);
        reader.skip(SERVICE_HEADER, "service header")?;
        Ok(match function {
            START => Some(LoadExec::Start { count: reader.u32("count")?, size: reader.u32("size")? }),
            LOAD => Some(LoadExec::Load(reader.left() as u32)),
            _ => None,
        })
    }
}
