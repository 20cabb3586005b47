//! Tests of the openais and corosync 1 wire formats. Offsets are literal numbers, as a C compiler lays out the
//! structures of each release.

use evensong_proto::ids::{EvsGroup, GroupName, NodeId, RingId};
use evensong_proto::{CpgConfchg, CpgMember, Guarantee, TotemConfchg};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;

use super::cpg::Cpg;
use super::evs::Evs;
use super::setup::Setup;
use super::Headers::{Packed, Padded, Wide};
use super::*;

/// A request with `garbage` in every word of its fixed part that `fields` do not set.
fn request(fixed: usize, garbage: u32, fields: &[(usize, u32)], tail: &[u8]) -> Vec<u8> {
    let mut bytes = [&garbage.to_ne_bytes().repeat(fixed / 4), tail].concat();
    for (at, value) in [(0, bytes.len() as u32)].iter().chain(fields) {
        Frame(&mut bytes).word(*at, *value);
    }
    bytes
}

fn words<const N: usize>(frame: &[u8], offsets: [usize; N]) -> [u32; N] {
    offsets.map(|at| word(frame, at).expect("inside the frame"))
}

fn encoded(encode: impl FnOnce(&mut Vec<u8>) -> Result<(), Overflow>) -> Vec<u8> {
    let mut out = Vec::new();
    encode(&mut out).expect("fits");
    out
}

fn change(members: u32) -> TotemConfchg {
    let (members, left, joined) = ((1..=members).map(NodeId).collect(), vec![NodeId(900)], vec![NodeId(2)]);
    TotemConfchg { transitional: false, ring: RingId::default(), members, left, joined }
}

fn group() -> GroupName {
    GroupName::new(b"name").expect("a valid name")
}

fn plausible_word() -> impl Strategy<Value = u32> {
    prop_oneof![4 => 0_u32..9, 1 => Just(1 << 27), 1 => u32::MAX - 2.., 1 => any::<u32>()]
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn arbitrary_frames_pass_the_fuzz_target(frames in vec(vec(plausible_word(), 0..42), 0..16)) {
        let framed = |words: &Vec<u32>| request(4, 0, &[], &Vec::from_iter(words.iter().flat_map(|w| w.to_ne_bytes())));
        let stream: Vec<u8> = frames.iter().flat_map(framed).collect();
        (0..stream.len().min(9)).for_each(|skip| _ = fuzz::run(&stream[skip..]));
    }

    #[test]
    fn padding_never_confuses_handshakes(garbage in plausible_word(), service in 0_u32..12, cookie in 256_u32..) {
        let decode = |size, fields: &[_]| setup::decode(&request(size, garbage, fields, &[]));
        let open = |headers| Ok(Setup::Open { headers, service });
        let attach = |unread| Ok(Setup::Attach { service, cookie, unread });
        prop_assert_eq!(decode(12, &[(4, 0), (8, service)]), open(Packed));
        prop_assert_eq!(decode(16, &[(4, 0), (8, service)]), open(Padded));
        prop_assert_eq!(decode(24, &[(8, 0), (16, service)]), open(Wide));
        prop_assert_eq!(decode(16, &[(4, 1), (8, service), (12, cookie)]), attach(8));
        prop_assert_eq!(decode(24, &[(4, 1), (8, service), (16, cookie)]), attach(0));
        prop_assert_eq!(decode(32, &[(8, 1), (16, service), (24, cookie)]), attach(0));
        let segment = Setup::Segment { service, keys: (garbage, cookie) };
        prop_assert_eq!(decode(24, &[(0, service), (16, cookie)]), Ok(segment));
    }

    #[test]
    fn both_corosync_handshakes_decode_with_valid_sizes_only(
        (len, path_max) in select(vec![(304, 64), (16432, 4096)]),
        garbage in prop_oneof![Just(8192), plausible_word()],
        (size, valid) in select(vec![(1 << 16, true), (1 << 20, true), (8192, false), (65537, false), (1 << 21, false)]),
        cut in 0_usize..304,
    ) {
        let sizes = [8192, 1 << 20, 1 << 16, size];
        let paths = shm::PREFIXES.map(|prefix| format!("/dev/shm/{prefix}abcdef"));
        let mut frame = request(len, garbage, &[(0, 8)], &[]);
        Frame(&mut frame).words(len - 32, 8, sizes);
        for (index, path) in paths.iter().enumerate() {
            Frame(&mut frame).bytes(16 + index * path_max, format!("{path}\0").as_bytes());
        }
        prop_assert_eq!([cut, 304, len].map(|end| shm::Files::size(&frame[..end])), [304, len, len]);
        let files = std::array::from_fn(|index| (paths[index].as_bytes(), sizes[index]));
        let expected = valid.then_some(shm::Files { service: 8, semaphores: garbage, files });
        prop_assert_eq!(shm::Files::decode(&frame), expected.ok_or(Malformed::BufferSize(size)));
        fuzz::run(&frame);
        frame[16..16 + path_max].fill(b'x');
        prop_assert_eq!(shm::Files::decode(&frame), Err(Malformed::Path));
    }

    #[test]
    fn zero_copy_requests_decode_at_their_exact_size_only(garbage: u32, key: u64) {
        let map = shm::ZeroCopy::Map { path: b"/x", size: garbage };
        for (id, fixed, tail, expected) in [
            (-1, 24, format!("{:\0<128}", "/x").as_bytes(), map),
            (-2, 24, &key.to_ne_bytes(), shm::ZeroCopy::Unmap { key }),
            (-3_i32, 16, &key.to_ne_bytes(), shm::ZeroCopy::Execute { key }),
        ] {
            let frame = request(fixed, garbage, &[(8, id as u32)], tail);
            prop_assert_eq!(shm::ZeroCopy::decode(&frame), Ok(Some(expected)));
            prop_assert!((0..frame.len()).all(|cut| shm::ZeroCopy::decode(&frame[..cut]).is_err()));
        }
    }

    #[test]
    fn evs_multicast_decodes_at_its_exact_size_only(
        (headers, id, base, fixed) in select(vec![(Packed, 4, 12, 24), (Padded, 4, 16, 32), (Wide, 8, 24, 40)]),
        garbage in plausible_word(),
        groups in vec(any::<[u8; 32]>(), 0..4),
        message in vec(any::<u8>(), 0..100),
    ) {
        let (evs, len, count) = (Evs::new(headers), message.len() as u32, groups.len() as u32);
        let fields = [(id, 3), (base, 3), (base + 4, len), (base + 8, count)];
        let mut frame = request(fixed, garbage, &fields, &[groups.concat(), message].concat());
        let (groups, payload) = (groups.into_iter().map(EvsGroup).collect(), Payload::Caller { key: 0, len });
        let request = Ok(Request::EvsMcastGroups { guarantee: Guarantee::Safe, groups, payload });
        let reply = Shape { id: 5, size: base };
        prop_assert_eq!(evs.decode(&frame), Ok(Call { request, message: len as usize, reply }));
        prop_assert!(fuzz::run(&frame) > 0);
        prop_assert!((0..frame.len()).all(|cut| evs.decode(&frame[..cut]).is_err()));
        // A further 2^27 groups of 32 bytes add 2^32 bytes, which a size check in 32 bits would miss.
        Frame(&mut frame).word(base + 8, count + (1 << 27));
        prop_assert!(evs.decode(&frame).is_err());
    }

    #[test]
    fn cpg_join_checks_the_length_of_the_name(len in prop_oneof![0_u32..140, any::<u32>()], pid: u32) {
        let frame = request(160, 0x6161_6161, &[(8, 0), (16, len), (152, pid)], &[]);
        let group = GroupName::new(&vec![b'a'; len.min(129) as usize]).ok_or(Status::NameTooLong);
        let expected = group.map(|group| Request::CpgJoin { pid, group: Box::new(group), flags: 0 });
        prop_assert_eq!(Cpg::new(Wide, true).decode(&frame).map(|call| call.request), Ok(expected));
    }
}

#[test]
fn clients_of_2005_get_nodes_as_addresses_and_at_most_16_per_list() {
    let mut evs = Evs::new(Packed);
    evs.set_addresses(&[(NodeId(2), [10, 0, 0, 7].into())]);
    let frame = encoded(|out| evs.confchg(out, &change(16)));
    assert_eq!(words(&frame, [0, 4, 12, 16, 20]), [216, 1, 16, 1, 1]);
    assert_eq!(words(&frame, [24, 28, 152]).map(u32::to_ne_bytes), [[0, 0, 0, 1], [10, 0, 0, 7], [10, 0, 0, 7]]);
    assert_eq!(evs.confchg(&mut Vec::new(), &change(17)), Err(Overflow::List { len: 17, max: 16 }));
}

#[test]
fn wide_frames_serve_both_list_capacities() {
    // A library with wide headers has node lists of either 32 or 384 entries. If the lists fit into 32 entries, one
    // frame holds them at the offsets of both layouts.
    let evs = Evs::new(Wide);
    let frame = encoded(|out| evs.confchg(out, &change(32)));
    assert_eq!(words(&frame, [0, 24, 160, 164, 292, 1572, 3108]), [4648, 32, 32, 900, 2, 900, 2]);
    assert_eq!(words(&encoded(|out| evs.confchg(out, &change(384))), [164, 292, 1568, 1572]), [33, 65, 384, 900]);
    let frame = encoded(|out| evs.membership(out, NodeId(2), &change(3).members));
    assert_eq!(words(&frame, [0, 8, 24, 28, 156, 1564]), [1568, 6, 2, 1, 3, 3]);
}

#[test]
fn cpg_confchg_lists_left_before_joined() {
    let list = |pid, count| vec![CpgMember { node: NodeId(1), pid, reason: 1 }; count];
    let change = CpgConfchg { group: group(), members: list(10, 3), left: list(20, 1), joined: list(30, 2) };
    let frame = encoded(|out| Cpg::new(Wide, true).confchg(out, &change));
    assert_eq!(words(&frame, [0, 8, 24, 160, 168, 176, 192, 264, 288]), [328, 4, 4, 3, 2, 1, 10, 20, 30]);
    assert_eq!(&frame[32..37], b"name\0");
}

#[test]
fn a_delivery_larger_than_the_buffer_of_the_library_is_refused() {
    fn check(prefix: usize, deliver: impl Fn(&mut Vec<u8>, usize) -> Result<(), Overflow>) {
        let max = 512_000 - prefix;
        let mut frame = encoded(|out| deliver(out, max));
        assert_eq!(deliver(&mut frame, max + 1), Err(Overflow::Message { len: max + 1, max }));
        assert_eq!((frame.len(), words(&frame, [0])), (prefix, [512_000]));
    }
    for (headers, prefix) in [(Packed, 20), (Padded, 24), (Wide, 32)] {
        check(prefix, |out, len| Evs::new(headers).deliver(out, NodeId(1), len));
    }
    for (headers, flow_control, prefix) in [(Packed, true, 156), (Wide, false, 184), (Wide, true, 192)] {
        check(prefix, |out, len| Cpg::new(headers, flow_control).deliver(out, &group(), (NodeId(1), 1), len));
    }
}
