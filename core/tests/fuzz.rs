//! Runs three of the fuzz targets briefly as ordinary tests, with inputs from proptest.
//!
//! `make fuzz` runs them for longer, with libFuzzer. `PROPTEST_CASES` changes the number of cases.

#[path = "../fuzz/entries/ipc_request.rs"]
mod ipc_request;
#[path = "../fuzz/entries/status_frame.rs"]
mod status_frame;
#[path = "../fuzz/entries/wire_frame.rs"]
mod wire_frame;

use proptest::collection::vec;
use proptest::prelude::*;

/// Bytes that look like the beginning of a frame, so that decoders get past the magic.
fn frame_like() -> impl Strategy<Value = Vec<u8>> {
    let start = prop_oneof![Just([0x70, 0xc0]), Just([0xc0, 0x70])];
    (start, 0_u8..7, vec(prop_oneof![Just(0_u8), Just(1), any::<u8>()], 0..400)).prop_map(|(start, kind, rest)| {
        let mut bytes = start.to_vec();
        // The protocol version and the frame type follow the magic.
        bytes.extend([3, kind]);
        bytes.extend(rest);
        bytes
    })
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn random_client_requests_keep_the_invariants(script in vec(any::<u8>(), 0..2000)) {
        ipc_request::run(&script);
    }

    #[test]
    fn any_bytes_go_through_every_decoder(bytes in vec(prop_oneof![Just(0_u8), any::<u8>()], 0..600)) {
        wire_frame::run(&bytes);
        status_frame::run(&bytes);
    }

    #[test]
    fn frames_survive_being_encoded_again(bytes in frame_like()) {
        wire_frame::run(&bytes);
    }
}

/// Random bytes hardly ever begin with the tag of a lease offer, so the property test does not reach these cases.
#[test]
fn only_a_complete_lease_offer_is_accepted() {
    for extends_quorum in [0, 1, 0xff] {
        let times = [8000_u32, 8000, 0].map(u32::to_le_bytes).concat();
        let offer = [b"evl3".as_slice(), &times, &[extends_quorum], &[7; 8]].concat();
        for length in 0..=offer.len() {
            assert_eq!(status_frame::run(&offer[..length]), length == offer.len(), "{length} bytes");
        }
    }
}

/// Checks that a random script is useful: it must produce served requests, events and rejected requests.
#[test]
fn scripts_reach_the_services() {
    let mut state = 1_u32;
    let mut next = || {
        state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
        (state >> 24) as u8
    };
    let script: Vec<u8> = (0..100_000).map(|_| next()).collect();
    let seen = ipc_request::run(&script);
    assert!(seen.requests > 3000 && seen.events > 3000 && seen.refused > 100, "{seen:?}");
}
