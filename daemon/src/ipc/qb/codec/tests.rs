//! Property tests of the codec. The layouts of its messages are checked elsewhere, by tests with corosync's libraries.

use evensong_proto::ids::{NodeId, RingId};
use evensong_proto::{TotemConfchg, Value, MAX_ATOMIC};
use proptest::collection::vec;
use proptest::prelude::*;

use super::*;

proptest! {
    #[test]
    fn any_request_is_decoded_or_rejected(
        words in vec(prop_oneof![4 => 0..4_u32, 1 => 0..300_u32, 1 => any::<u32>()], 0..150),
        cut in 0..4_usize,
    ) {
        for id in (0..14).chain([u32::MAX]) {
            let bytes: Vec<u8> = [id].iter().chain(&words).flat_map(|word| word.to_ne_bytes()).collect();
            fuzz::run(&bytes[..bytes.len() - cut]);
        }
    }

    #[test]
    fn a_payload_lies_within_its_request(len in prop_oneof![0..9_u32, MAX_ATOMIC - 2..MAX_ATOMIC + 3], head in 38..42_u32) {
        let mut request = Message::default();
        request.start(cpg::request_id::MCAST, 40).u32(32, len);
        // `head` is the number of bytes that the request has besides its payload. The arguments need 40.
        let decoded = Codec::new(Service::Cpg).decode(&request, head + len);
        prop_assert_eq!(decoded.is_ok(), head >= 40 && len <= MAX_ATOMIC);
    }

    #[test]
    fn a_value_never_exceeds_the_callers_buffer(len in 0..9_usize, capacity in 0..9_usize) {
        let (mut out, value) = (Message::default(), Value::Binary(vec![7; len]));
        let answer = evensong_proto::cmap::Answer::Value { value };
        cmap::answer(out.start(cmap::response_id::GET, 40), &answer, capacity as u64);
        prop_assert_eq!(out.len(), if len <= capacity { 40 + len } else { 40 });
        // The status at offset 16 is 1 for `CS_OK`.
        prop_assert_eq!(Fields(&out).u32(16)? == 1, capacity == 0 || len <= capacity);
    }
}

#[test]
fn a_large_ring_does_not_overrun_the_library() {
    let (members, mut out) = ((1..=200).map(NodeId).collect(), Message::default());
    let change = TotemConfchg { transitional: false, ring: RingId::default(), members, left: vec![], joined: vec![] };
    cpg::totem_confchg(&mut out, &change);
    // The list is cut to the library's 128 members, which take 4 bytes each. The rest of the event has 48 bytes.
    assert_eq!((Fields(&out).u32(40), out.len()), (Ok(128), 560));
}
