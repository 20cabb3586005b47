//! A shorter wire format for cpg messages. It is used only if all members of the ring have announced support for it.
//!
//! corosync's headers take 189 bytes, three times a typical small message. This form takes 8 bytes plus the length of
//! the group's name:
//!
//! | offset | size | field |
//! |---|---|---|
//! | 0 | 2 | zero; other decoders read this as the number of totempg groups, and so ignore the message |
//! | 2 | 1 | version 1 |
//! | 3 | 1 | length of the name |
//! | 4 | 4 | pid, little-endian |
//! | 8 | | name, then data |

use evensong_proto::ids::{GroupName, NodeId, GROUP_NAME_MAX};

use super::wire;

const PREFIX: [u8; 3] = [0, 0, 1];
const FIXED: usize = 8;

/// Appends everything but the data.
#[inline]
pub fn encode(group: &GroupName, pid: u32, out: &mut Vec<u8>) {
    let ([a, b, c], name) = (PREFIX, group.bytes());
    out.extend_from_slice(&[a, b, c, name.len() as u8]);
    out.extend_from_slice(&pid.to_le_bytes());
    out.extend_from_slice(name);
}

/// Reads a compact header. Returns the group's name, the sender's pid and the offset at which the data starts, or
/// `None` if `head` does not start with a complete compact header.
#[inline(always)]
pub fn decode(head: &[u8]) -> Option<(&[u8], u32, usize)> {
    let (&[a, b, c, len, pid @ ..], rest) = head.split_first_chunk::<FIXED>()?;
    let name = rest.get(..len.into()).filter(|name| [a, b, c] == PREFIX && name.len() <= GROUP_NAME_MAX)?;
    Some((name, u32::from_le_bytes(pid), FIXED + name.len()))
}

/// Converts a compact message of `node` to corosync's form, and leaves any other unchanged.
pub fn expand(node: NodeId, message: &mut Vec<u8>) {
    let Some((name, pid, data)) = decode(message) else { return };
    let group = GroupName::new(name).expect("decode checks the length");
    let mut head = Vec::new();
    wire::encode_mcast(node, &group, pid, (message.len() - data) as u32, &mut head);
    message.splice(..data, head);
}

#[cfg(test)]
mod tests {
    use evensong_proto::cursor::Order;
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn both_forms_decode_to_the_same_message(name in vec(any::<u8>(), 0..=128), pid: u32, data: Vec<u8>) {
            let mut message = Vec::new();
            encode(&GroupName::new(&name).expect("a valid length"), pid, &mut message);
            let head = message.len();
            prop_assert!((0..head).all(|len| decode(&message[..len]).is_none()));
            message.extend_from_slice(&data);
            prop_assert_eq!(decode(&message), Some((&name[..], pid, head)));
            prop_assert!(matches!(crate::wire::service::decode(&message, Order::NATIVE), Ok(None)));
            // The second call must leave the message unchanged.
            for _ in 0..2 {
                expand(NodeId(3), &mut message);
                let (group, from, range) =
                    wire::decode_mcast_head(&message, message.len(), Order::NATIVE).expect("corosync's form");
                prop_assert_eq!((group, from, &message[range]), (&name[..], pid, &data[..]));
            }
        }
    }
}
