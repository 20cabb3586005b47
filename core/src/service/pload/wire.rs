//! Messages of the load test: functions 2 and 3 of service 20, which nodes of the original pass over. Their own
//! service for this ends their daemon, so it is never spoken to.
//!
//! | function | size | what | fields |
//! |---|---|---|---|
//! | 2 | 24 | all nodes begin | messages for each u32 at 16, their size u32 at 20 |
//! | 3 | 16 and more | load | as many zeros as its size says |

use evensong_proto::cursor::{DecodeError, Order, Reader, Writer};

use crate::wire::service::{begin, SERVICE_HEADER};

/// Number of the service, shared with evs.
pub const SERVICE: u32 = evensong_proto::Service::Evs as u32;
/// The first of its functions.
pub const START: u32 = 2;
const LOAD: u32 = 3;

/// One message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LoadExec {
    /// All nodes begin to send.
    Start {
        /// So many messages each.
        count: u32,
        /// Of so many bytes.
        size: u32,
    },
    /// One of them, of so many bytes.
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

    /// Reads a message from its service header on; `None` for functions of others.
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
