//! Fuzzes the decoders of the Totem frames that a peer can send, and of the cpg and evs messages in them.
//!
//! The target fails on a panic, if a value changes when it is encoded and decoded again, or if a message lies outside
//! its frame or exceeds the reassembly limit.

use evensong_core::pack::{check_mcast, Assembler, ASSEMBLY_MAX};
use evensong_core::service::{cpg, evs};
use evensong_core::wire::acknowledgement::{is_acknowledgement, Acknowledgement};
use evensong_core::wire::bundle;
use evensong_core::wire::commit::CommitToken;
use evensong_core::wire::frame::{self, FrameHeader, FrameType, Mcast, MCAST_HEADER};
use evensong_core::wire::join::Join;
use evensong_core::wire::note::{is_note, NoteFrame};
use evensong_core::wire::service as wire;
use evensong_core::wire::token::Token;
use evensong_proto::cursor::Order;
use evensong_proto::ids::NodeId;

/// Passes `data` to each decoder. Returns whether any of them accepted it.
pub fn run(data: &[u8]) -> bool {
    let mut accepted = fuzz_frame(data) | check_mcast(data).is_ok();
    for order in [Order::Little, Order::Big] {
        accepted |= fuzz_message(data, order);
        accepted |= fuzz_reassembly(data, order);
    }
    accepted
}

fn fuzz_frame(data: &[u8]) -> bool {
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
            fuzz_reassembly(&data[MCAST_HEADER..], order);
        }
        FrameType::Join => {
            let Ok(join) = Join::decode(data, order) else { return false };
            join.encode(order, &mut again);
            // Node id 0 marks a leave message, so a join from node 0 does not survive the round trip.
            if join.from != NodeId(0) {
                assert_eq!(Join::decode(&again, order), Ok(join));
            }
        }
        FrameType::CommitToken => {
            let Ok(token) = CommitToken::decode(data, order) else { return false };
            token.encode(NodeId(1), NodeId(2), order, &mut again);
            // An entry that its member has not filled in yet has no defined byte order (see `CommitToken`), so the
            // round trip is checked only in the native order.
            if order == Order::NATIVE {
                assert_eq!(CommitToken::decode(&again, order), Ok(token));
            }
        }
        FrameType::MergeDetect => return frame::decode_merge_detect(data, order).is_ok(),
        FrameType::HoldCancel if bundle::is_bundle(data) => {
            return bundle::decode(&data.to_vec().into(), order).is_some()
        }
        FrameType::HoldCancel if is_acknowledgement(data) => return Acknowledgement::decode(data).is_ok(),
        FrameType::HoldCancel if is_note(data) => return NoteFrame::decode(data).is_ok(),
        FrameType::HoldCancel => return frame::decode_hold_cancel(data, order).is_ok(),
    }
    true
}

fn fuzz_message(data: &[u8], order: Order) -> bool {
    let Ok(Some(incoming)) = wire::decode(data, order) else { return false };
    assert!(incoming.offset + incoming.bytes.len() <= data.len(), "the message extends beyond the input");
    // A node calls only the decoder of the service that the message names. The fuzzer tries both.
    let as_cpg = cpg::wire::decode(incoming.function, incoming.bytes, order);
    let as_evs = evs::wire::decode(incoming.function, incoming.bytes, order);
    if let Ok(Some((_, range))) = &as_evs {
        assert!(range.end <= incoming.bytes.len(), "the payload extends beyond its message");
    }
    as_cpg.is_ok() || as_evs.is_ok()
}

/// The first byte of `data` gives the offset at which the remaining bytes are split in two. The assembler then gets
/// three frames of one sender: the first part, the second part, and the first part again.
fn fuzz_reassembly(data: &[u8], order: Order) -> bool {
    let Some((cut, rest)) = data.split_first() else { return false };
    let (first, second) = rest.split_at(usize::from(*cut).min(rest.len()));
    let mut assembler = Assembler::default();
    let mut accepted = false;
    for payload in [first, second, first] {
        let Ok(messages) = assembler.take(&payload.to_vec().into(), order) else { continue };
        accepted = true;
        assert!(messages.iter().all(|message| message.len() <= ASSEMBLY_MAX), "the message is too long");
    }
    accepted
}
