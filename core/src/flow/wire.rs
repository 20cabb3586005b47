//! The wire format of backpressure messages: service 20, function 4. Nodes without the capability ignore them.
//!
//! A *hold* asks the senders of a group to wait for a client that is behind with its events (see `holds`).
//!
//! | offset | width | field |
//! |---|---|---|
//! | 0 | 16 | service header |
//! | 16 | 4 | version of the message, 1 |
//! | 20 | 4 | lowest version that can read it, 1 |
//! | 24 | 4 | kind: 1 for the sending node's holds, 2 for the groups whose holds block its clients |
//! | 28 | 4 | number of entries |
//! | 32 | | kind 1, 20 bytes each: group key u64, pid u32, episode u32, pressure u32 (1 block, 2 pace) |
//! | 32 | | kind 2, 8 bytes each: group key u64 |
//!
//! Kind 1 replaces all earlier holds of the sending node. Later versions may append fields and add kinds.

use evensong_proto::cursor::{DecodeError, Fault, Order, Reader, Writer};
use evensong_proto::Service;

use super::holds::{GroupKey, Hold, HOLDS_MAX};
use super::reader::Pressure;
use crate::wire::service::{begin, SERVICE_HEADER};

/// The service id in the header. It is that of evs, which the messages that evensong adds to the protocol share.
pub const SERVICE: u32 = Service::Evs as u32;
/// The function id that identifies a backpressure message within that service.
pub const FUNCTION: u32 = 4;
const VERSION: u32 = 1;
const HOLDS: u32 = 1;
const WAITING: u32 = 2;

/// A backpressure message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FlowMessage {
    /// All holds of the clients on the sending node.
    Holds(Vec<Hold>),
    /// Clients on the sending node are blocked by holds on these groups.
    Waiting(Vec<GroupKey>),
}

impl FlowMessage {
    /// Encodes the message, preceded by Totem's group header and the service header.
    pub fn encode(&self) -> Vec<u8> {
        let (kind, count, each) = match self {
            FlowMessage::Holds(holds) => (HOLDS, holds.len(), 20),
            FlowMessage::Waiting(groups) => (WAITING, groups.len(), 8),
        };
        let mut out = Vec::new();
        begin(&mut out, SERVICE, FUNCTION, SERVICE_HEADER + 16 + count * each);
        let mut writer = Writer::new(&mut out, Order::NATIVE);
        [VERSION, 1, kind, count as u32].into_iter().for_each(|word| writer.u32(word));
        match self {
            FlowMessage::Holds(holds) => holds.iter().for_each(|hold| {
                writer.u64(hold.group.0);
                writer.u32(hold.pid);
                writer.u32(hold.episode);
                writer.u32(if hold.pressure == Pressure::Block { 1 } else { 2 });
            }),
            FlowMessage::Waiting(groups) => groups.iter().for_each(|group| writer.u64(group.0)),
        }
        out
    }

    /// Decodes a message from its service header on. Returns `None` if its kind is unknown, or if the lowest version
    /// that can read it is above `VERSION`.
    pub fn decode(bytes: &[u8], order: Order) -> Result<Option<FlowMessage>, DecodeError> {
        let mut reader = Reader::new(bytes, order);
        reader.skip(SERVICE_HEADER + 4, "header and version")?;
        if reader.u32("lowest version")? > VERSION {
            return Ok(None);
        }
        let (kind, count) = (reader.u32("kind")?, reader.u32("number of entries")?);
        if count as usize > HOLDS_MAX {
            return Err(reader.error("number of entries", Fault::TooMany));
        }
        let message = match kind {
            HOLDS => FlowMessage::Holds((0..count).map(|_| read_hold(&mut reader)).collect::<Result<_, _>>()?),
            WAITING => {
                FlowMessage::Waiting((0..count).map(|_| reader.u64("group").map(GroupKey)).collect::<Result<_, _>>()?)
            }
            _ => return Ok(None),
        };
        Ok(Some(message))
    }
}

fn read_hold(reader: &mut Reader<'_>) -> Result<Hold, DecodeError> {
    let (group, pid, episode) = (GroupKey(reader.u64("group")?), reader.u32("pid")?, reader.u32("episode")?);
    let pressure = match reader.u32("pressure")? {
        1 => Pressure::Block,
        2 => Pressure::Pace,
        _ => return Err(reader.error("pressure", Fault::Value)),
    };
    Ok(Hold { group, pid, episode, pressure })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::service::GROUP_HEADER;

    #[test]
    fn messages_round_trip_and_truncated_ones_are_refused() {
        let hold = |pressure| Hold { group: GroupKey(u64::MAX - 1), pid: 7, episode: 9, pressure };
        let holds = FlowMessage::Holds(vec![hold(Pressure::Block), hold(Pressure::Pace)]);
        for message in [holds, FlowMessage::Holds(Vec::new()), FlowMessage::Waiting(vec![GroupKey(5)])] {
            let bytes = &message.encode()[GROUP_HEADER.len()..];
            assert_eq!(FlowMessage::decode(bytes, Order::NATIVE), Ok(Some(message)));
            assert!((0..bytes.len()).all(|len| FlowMessage::decode(&bytes[..len], Order::NATIVE).is_err()));
        }
    }

    #[test]
    fn the_layout_is_fixed_and_later_versions_are_tolerated() {
        let decode = |words: &[u32]| {
            let bytes: Vec<u8> = [0; 4].iter().chain(words).flat_map(|word| word.to_be_bytes()).collect();
            FlowMessage::decode(&bytes, Order::Big)
        };
        let hold = Hold { group: GroupKey(3 << 32 | 4), pid: 5, episode: 6, pressure: Pressure::Block };
        assert_eq!(decode(&[2, 1, 1, 1, 3, 4, 5, 6, 1, 99]), Ok(Some(FlowMessage::Holds(vec![hold]))));
        assert_eq!([decode(&[2, 2]), decode(&[2, 1, 3, 0])], [Ok(None), Ok(None)]);
        assert_eq!(decode(&[1, 1, 1, HOLDS_MAX as u32 + 1]).map_err(|error| error.fault), Err(Fault::TooMany));
    }
}
