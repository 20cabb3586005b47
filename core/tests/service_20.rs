//! Checks that the messages of service 20 (evs and the capability announcement) keep the wire format of release 0.1.0.
//! `c-tests/fixtures/0.1.0/README.md` says how the fixture was recorded.

use evensong_core::service::capability::Capability;
use evensong_core::service::evs;
use evensong_proto::cursor::Order;
use evensong_proto::ids::{EvsGroup, NodeId, RingId};

const FIXTURE: &str = include_str!("fixtures/service-20.txt");
/// Size of the totempg group header that precedes the service header.
const GROUP_HEADER: usize = 5;

/// Checks the current encoding against the recorded message. Returns the recorded bytes from the service header on.
fn recorded(name: &str, today: &[u8]) -> Vec<u8> {
    let today: String = today.iter().map(|byte| format!("{byte:02x}")).collect();
    println!("\nfixture: {name} {today}");
    let hex = FIXTURE.lines().find_map(|line| line.strip_prefix(name)).expect("a recorded message").trim();
    // Nodes send in their own byte order and decode both. A big-endian host checks only the decoding.
    if Order::NATIVE == Order::Little {
        assert_eq!(today, hex, "today's encoding (left) differs from that of 0.1.0");
    }
    (GROUP_HEADER..hex.len() / 2).map(|at| u8::from_str_radix(&hex[2 * at..][..2], 16).expect("hex")).collect()
}

#[test]
fn evs_multicast() {
    let groups = [EvsGroup([b'a'; 32]), EvsGroup([b'b'; 32])];
    let mut today = Vec::new();
    evs::wire::encode(&groups, 5, &mut today);
    today.extend(b"hello");
    let message = recorded("evs-mcast", &today);
    let (decoded, data) = evs::wire::decode(0, &message, Order::Little).expect("valid").expect("a known version");
    assert_eq!((&decoded[..], &message[data]), (&groups[..], &b"hello"[..]));
}

#[test]
fn capability_announcement() {
    let ring = RingId { rep: NodeId(0x0102_0304), seq: 0x1112_1314_1516_1718 };
    let capability = Capability { version: 1, flags: 0x2122_2324_2526_2728, ring, window: 3000, max_messages: 1000 };
    let mut today = Vec::new();
    capability.encode(&mut today);
    assert_eq!(Capability::decode(1, &recorded("capability", &today), Order::Little), Ok(Some(capability)));
}
