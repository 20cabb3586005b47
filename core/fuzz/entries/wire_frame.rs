//! What peers can send: any bytes through every decoder of frames and messages.
//!
//! Wrong is: a panic; a value that is another one after it was encoded and decoded again;
//! messages of a frame that lie outside of it or grow beyond the limit.

use evensong_core::pack::{check_mcast, Assembler, ASSEMBLY_MAX};
use evensong_core::service::{cpg, evs};
use evensong_core::wire::bundle;
use evensong_core::wire::commit::CommitToken;
use evensong_core::wire::frame::{self, FrameHeader, FrameType, Mcast, MCAST_HEADER};
use evensong_core::wire::join::Join;
use evensong_core::wire::service as wire;
use evensong_core::wire::token::Token;
use evensong_proto::cursor::Order;
use evensong_proto::ids::NodeId;

/// Decodes `data` in all ways; says whether any of them took it.
pub fn run(data: &[u8]) -> bool {
    let mut taken = frame_of(data) | check_mcast(data).is_ok();
    for order in [Order::Little, Order::Big] {
        taken |= message_of(data, order);
        taken |= pieces_of(data, order);
    }
    taken
}

fn frame_of(data: &[u8]) -> bool {
    let Ok(header) = FrameHeader::decode(data) else { return false };
    let order = header.order;
    let mut again = Vec::new();
    match header.kind {
        FrameType::Token => {
            let Ok(token) = Token::decode(data, order) else { return false };
            token.encode(NodeId(1), NodeId(2), order, &mut again);
            assert_eq!(Token::decode(&again, order), Ok(token));
        }
        FrameType::Mcast => {
            let Ok(mcast) = Mcast::decode(data, order) else { return false };
            mcast.encode(order, &mut again);
            assert_eq!(again.len(), MCAST_HEADER);
            assert_eq!(Mcast::decode(&again, order), Ok(mcast));
            pieces_of(&data[MCAST_HEADER..], order);
        }
        FrameType::Join => {
            let Ok(join) = Join::decode(data, order) else { return false };
            join.encode(order, &mut again);
            // A sender without an id looks like one that leaves.
            if join.from != NodeId(0) {
                assert_eq!(Join::decode(&again, order), Ok(join));
            }
        }
        FrameType::CommitToken => {
            let Ok(token) = CommitToken::decode(data, order) else { return false };
            token.encode(NodeId(1), NodeId(2), order, &mut again);
            // Entries that nobody has filled in yet are in no order (see `CommitToken`).
            if order == Order::NATIVE {
                assert_eq!(CommitToken::decode(&again, order), Ok(token));
            }
        }
        FrameType::MergeDetect => return frame::decode_merge_detect(data, order).is_ok(),
        FrameType::HoldCancel if bundle::is_bundle(data) => {
            return bundle::decode(&data.to_vec().into(), order).is_some()
        }
        FrameType::HoldCancel => return frame::decode_hold_cancel(data, order).is_ok(),
    }
    true
}

fn message_of(data: &[u8], order: Order) -> bool {
    let Ok(Some(incoming)) = wire::decode(data, order) else { return false };
    assert!(incoming.offset + incoming.bytes.len() <= data.len(), "the message is not inside");
    // A message is decoded by the service that it names; here every service has its try.
    let as_cpg = cpg::wire::decode(incoming.function, incoming.bytes, order);
    let as_evs = evs::wire::decode(incoming.function, incoming.bytes, order);
    if let Ok(Some((_, range))) = &as_evs {
        assert!(range.end <= incoming.bytes.len(), "the payload is not inside");
    }
    as_cpg.is_ok() || as_evs.is_ok()
}

/// Two frames of one sender, cut out of the bytes at a place that they name.
fn pieces_of(data: &[u8], order: Order) -> bool {
    let Some((cut, rest)) = data.split_first() else { return false };
    let (first, second) = rest.split_at(usize::from(*cut).min(rest.len()));
    let mut assembler = Assembler::default();
    let mut taken = false;
    for payload in [first, second, first] {
        let Ok(messages) = assembler.take(&payload.to_vec().into(), order) else { continue };
        taken = true;
        assert!(messages.iter().all(|message| message.len() <= ASSEMBLY_MAX), "the message is too long");
    }
    taken
}
