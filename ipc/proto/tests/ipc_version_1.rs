//! Native IPC version 1, byte for byte. Statically linked clients carry that encoding with them. The fixture is that of
//! release 0.1.0, to which the later releases have only added.
//! `c-tests/fixtures/0.1.0/README.md` says how the fixture was recorded.

// The tests are ignored on big-endian hosts: the protocol uses host byte order, and the fixture is little-endian.

use std::net::IpAddr;

use evensong_proto as proto;
use proto::control::{self, ControlAnswer, ControlEvent, ControlRequest};
use proto::ids::{EvsGroup, GroupName, LinkId, NodeId, RingId};
use proto::request::{self, kind};
use proto::{cfg, cmap, event, pload, quorum, reply, votequorum, Hello, RecordHeader, Service, Welcome};
use proto::{CpgConfchg, CpgMember, Reply, ReplyBody, Status, TotemConfchg, Value};
use proto::{Guarantee, IterationKind, Part, Payload, Request};

const FIXTURE: &str = include_str!("fixtures/ipc-version-1.txt");

// The values are distinct, so that swapping two fields changes the bytes.
const NODE: NodeId = NodeId(0x0102_0304);
const PID: u32 = 0x1112_1314;
const HANDLE: u64 = 0x2122_2324_2526_2728;
const RING: RingId = RingId { rep: NodeId(0x3132_3334), seq: 0x4142_4344_4546_4748 };
const CALL: u32 = 0x5152_5354;
const MESSAGE: &[u8] = b"hello";
const PAYLOAD: Payload = Payload::Caller { key: 0, len: 5 };

/// The current encodings of one section of the fixture. The tests also check that each sample decodes to its value.
#[derive(Default)]
struct Samples(Vec<String>);

impl Samples {
    fn number(&mut self, name: &str, value: u64) {
        self.0.push(format!("{name} {value}"));
    }

    fn bytes(&mut self, name: &str, bytes: &[u8]) {
        let hex: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
        self.0.push(format!("{name} {hex}"));
    }

    fn record(&mut self, header: RecordHeader, body: &[u8]) {
        assert_eq!(RecordHeader::from_bytes(&header.to_bytes()), header);
        assert_eq!(header.len as usize, body.len());
        self.bytes(&format!("{:#06x}", header.kind), &[&header.to_bytes(), body].concat());
    }

    fn request(&mut self, (kind, flags, a): (u16, u16, u32), arguments: &[u8], message: &[u8], meaning: Request) {
        let body = [arguments, message].concat();
        let b = if request::is_synchronous(kind) { CALL } else { 0 };
        let header = RecordHeader { len: body.len() as u32, kind, flags, a, b };
        assert_eq!(request::payload_offset(&header), Ok((!message.is_empty()).then_some(arguments.len() as u32)));
        assert_eq!(request::decode(&header, arguments, PAYLOAD), Ok(meaning));
        self.record(header, &body);
    }

    fn call(&mut self, kind: u16, arguments: &[u8], meaning: Request) {
        self.request((kind, 0, 0), arguments, &[], meaning);
    }

    fn control(&mut self, request: impl Into<ControlRequest>) {
        let request = request.into();
        let arguments = control::fields(|writer| request.write_fields(writer));
        self.call(request.kind(), &arguments, Request::Control(Box::new(request)));
    }

    /// Returns the encoded body.
    fn reply(&mut self, name: &str, body: ReplyBody) -> Vec<u8> {
        let mut bytes = Vec::new();
        reply::encode(&Reply { error: 1, body }, CALL, &mut bytes);
        self.bytes(name, &bytes);
        let (header, body) = bytes.split_first_chunk().expect("a header");
        let header = reply::decode_header(header).expect("a valid header");
        assert_eq!((header.request, header.error, header.len as usize), (CALL, 1, body.len()));
        body.to_vec()
    }

    fn answer(&mut self, answer: impl Into<ControlAnswer>) {
        let answer = answer.into();
        let name = format!("service-{}-answer-{}", answer.service() as u32, answer.kind());
        let body = self.reply(&name, ReplyBody::Control(answer.clone().into()));
        assert_eq!(ControlAnswer::decode(answer.service(), &body), Ok(answer));
    }

    fn event(&mut self, kind: u16, body: &[u8]) {
        self.record(RecordHeader { len: body.len() as u32, kind, ..RecordHeader::default() }, body);
    }

    fn notification(&mut self, event: impl Into<ControlEvent>) {
        let event = event.into();
        let body = control::fields(|writer| event.write_fields(writer));
        self.event(event.kind(), &body);
        assert_eq!(ControlEvent::decode(event.kind(), &body), Ok(event));
    }

    fn assert_recorded(self, section: &str) {
        self.0.iter().for_each(|line| println!("\nfixture: {section} {line}"));
        let recorded: Vec<_> =
            FIXTURE.lines().filter_map(|line| line.strip_prefix(section)?.strip_prefix(' ')).collect();
        for (today, recorded) in self.0.iter().zip(&recorded) {
            assert_eq!(today, recorded, "{section}: today's encoding (left) differs from that of 0.1.0");
        }
        assert_eq!(self.0.len(), recorded.len(), "{section}: the fixture has a different number of samples");
    }
}

fn group() -> GroupName {
    GroupName::new(b"group").expect("a short name")
}

fn nodes(ids: std::ops::Range<u32>) -> Vec<NodeId> {
    ids.map(NodeId).collect()
}

fn members(ids: std::ops::Range<u32>) -> Vec<CpgMember> {
    ids.map(|id| CpgMember { node: NodeId(id), pid: PID + id, reason: 7 - id }).collect()
}

fn addresses() -> Vec<IpAddr> {
    ["192.0.2.1", "2001:db8::2"].map(|text| text.parse().expect("an address")).to_vec()
}

#[test]
#[cfg_attr(target_endian = "big", ignore = "the recorded bytes are little-endian")]
fn handshake() {
    let mut samples = Samples::default();
    use Service::{Cfg, Cmap, Cpg, Evs, Pload, Quorum, Votequorum};
    for service in [Cmap, Cfg, Cpg, Quorum, Pload, Votequorum, Evs] {
        let hello = Hello { version_min: 1, version_max: 1, service: service as u32, pid: PID, flags: 0 };
        samples.bytes("hello", &hello.to_bytes());
        assert_eq!(Hello::from_bytes(&hello.to_bytes()), Some(hello));
        assert_eq!(Service::from_number(hello.service), Some(service));
    }
    for welcome in [Welcome::accept(8 << 20), Welcome::accept(4 << 20), Welcome::refusal(11)] {
        samples.bytes("welcome", &Welcome { features: 0, ..welcome }.to_bytes());
        assert_eq!(Welcome::from_bytes(&welcome.to_bytes()), Some(welcome));
    }
    samples.0.push(format!("socket {}/{} {}", proto::DEFAULT_RUN_DIR, proto::SOCKET_NAME, proto::RUN_DIR_ENV));
    samples.assert_recorded("handshake");
}

/// The libraries up to release 0.4.0 set no flag, and those of 0.5.0 only the first three. Daemons up to 0.5.0 have no
/// features.
#[test]
fn the_handshake_of_release_0_7_0_is_supported_but_not_that_of_0_5_0() {
    let hello = |flags| Hello { version_min: 1, version_max: 1, service: 2, pid: PID, flags };
    assert_eq!([0, 7, 25, 31].map(|flags| hello(flags).is_supported()), [false, false, true, true]);
    assert_eq!(Hello::REQUIRED, 25);

    let welcome = Welcome::accept(8 << 20);
    assert_eq!(welcome.features, 3);
    assert!(welcome.is_supported());
    assert!(!Welcome { features: 0, ..welcome }.is_supported());
}

#[test]
#[cfg_attr(target_endian = "big", ignore = "the recorded bytes are little-endian")]
fn layout_and_status_codes() {
    use proto::offset;
    let mut samples = Samples::default();
    macro_rules! numbers {
        ($scope:ident: $($name:ident)*) => {
            $(samples.number(concat!(stringify!($scope), ".", stringify!($name)), $scope::$name as u64);)*
        };
    }
    numbers!(offset: MAGIC VERSION REQUEST_OFFSET REQUEST_SIZE EVENT_OFFSET EVENT_SIZE REPLY_OFFSET REPLY_SIZE
        REQUEST_TAIL REQUEST_HEAD REQUEST_ASLEEP REQUEST_ROOM_WANTED EVENT_TAIL EVENT_HEAD EVENT_ARMED REPLY_SEQ
        REPLY_WAITING CALL_SEQ CALL_WAITS FLOW_STATE CLOSED EVENT_ROOM_WANTED CLIENT_CPU);
    // The fixture lists `RESERVED` under the name that it had in 0.1.0.
    samples.number("offset.READS_APART", offset::RESERVED as u64);
    numbers!(offset: REQUEST_SHARE EVENT_LOOKS EVENT_FOLLOWS LOANS_OPEN LOANS_USED LOANS_FREED LOANS_WANTED);
    numbers!(proto: CONTROL_SIZE MAX_ATOMIC MAX_BODY LOAN_SMALL LOAN_SMALL_WORDS LOAN_LARGE LOAN_LARGE_WORDS
        RECORD_HEADER KIND_JUMP);
    numbers!(Status: Ok Library TryAgain InvalidParam NoMemory BadHandle Busy Access NotExist NameTooLong Exist
        Interrupt NameNotFound NoResources NotSupported FailedOperation MessageError TooBig NoSections TooManyGroups);
    samples.assert_recorded("constant");
}

#[test]
#[cfg_attr(target_endian = "big", ignore = "the recorded bytes are little-endian")]
fn cpg_and_evs_requests() {
    let mut samples = Samples::default();
    let (name, payload, iteration) = (group(), PAYLOAD, HANDLE);
    let boxed = || Box::new(group());
    let join = Request::CpgJoin { pid: PID, group: boxed(), flags: 1 };
    samples.call(kind::CPG_JOIN, &request::cpg_join(PID, &name, 1), join);
    samples.call(kind::CPG_LEAVE, &request::cpg_leave(PID, &name), Request::CpgLeave { pid: PID, group: boxed() });
    for guarantee in [Guarantee::Unordered, Guarantee::Fifo, Guarantee::Agreed, Guarantee::Safe] {
        let header = (kind::CPG_MCAST, request::mcast_flags(guarantee), 0);
        samples.request(header, &[], MESSAGE, Request::CpgMcast { guarantee, payload });
    }
    let guarantee = Guarantee::Agreed;
    let flags = request::mcast_flags(guarantee);
    let zero_copy = RecordHeader { len: 0, kind: kind::CPG_MCAST, flags: flags | request::LENT, a: 8192, b: 5000 };
    assert_eq!(request::lent(&zero_copy), Ok(Some((8192, 5000))));
    samples.record(zero_copy, &[]);
    for part in [Part::First, Part::Continued, Part::Last] {
        let header = (kind::CPG_PARTIAL_MCAST, request::partial_flags(guarantee, part), 15);
        samples.request(header, &[], MESSAGE, Request::CpgPartialMcast { guarantee, part, total: 15, payload });
    }
    samples.call(kind::CPG_MEMBERSHIP, &request::cpg_membership(&name), Request::CpgMembership { group: boxed() });
    samples.call(kind::CPG_LOCAL_GET, &[], Request::CpgLocalGet);
    for scope in [IterationKind::NameOnly, IterationKind::OneGroup, IterationKind::All] {
        let start = Request::CpgIterationStart { kind: scope, group: boxed() };
        samples.call(kind::CPG_ITERATION_START, &request::cpg_iteration_start(scope, &name), start);
    }
    samples.call(kind::CPG_ITERATION_NEXT, &request::cpg_iteration(HANDLE), Request::CpgIterationNext { iteration });
    samples.call(kind::CPG_ITERATION_END, &request::cpg_iteration(HANDLE), Request::CpgIterationEnd { iteration });
    samples.call(kind::CPG_FINALIZE, &[], Request::CpgFinalize);

    let groups = vec![EvsGroup([b'a'; 32]), EvsGroup([b'b'; 32])];
    let list = request::evs_groups(&groups);
    samples.call(kind::EVS_JOIN, &list, Request::EvsJoin { groups: groups.clone() });
    samples.call(kind::EVS_LEAVE, &list, Request::EvsLeave { groups: groups.clone() });
    samples.request((kind::EVS_MCAST_JOINED, flags, 0), &[], MESSAGE, Request::EvsMcastJoined { guarantee, payload });
    let mcast = Request::EvsMcastGroups { guarantee, groups, payload };
    samples.request((kind::EVS_MCAST_GROUPS, flags, 2), &list, MESSAGE, mcast);
    samples.call(kind::EVS_MEMBERSHIP, &[], Request::EvsMembership);
    samples.call(kind::EVS_ADDRESSES, &[], Request::EvsAddresses);
    samples.assert_recorded("request");
}

#[test]
#[cfg_attr(target_endian = "big", ignore = "the recorded bytes are little-endian")]
fn cpg_and_evs_replies() {
    let mut samples = Samples::default();
    assert!(samples.reply("empty", ReplyBody::None).is_empty());
    let body = samples.reply("cpg-membership", ReplyBody::CpgMembership(members(1..3)));
    assert_eq!(reply::decode_cpg_membership(&body), Ok(members(1..3)));
    assert_eq!(reply::decode_node(&samples.reply("node", ReplyBody::NodeId(NODE))), Ok(NODE));
    assert_eq!(reply::decode_iteration(&samples.reply("iteration", ReplyBody::Iteration(HANDLE))), Ok(HANDLE));
    let body = samples.reply("item", ReplyBody::IterationItem { group: group(), node: NODE, pid: PID });
    assert_eq!(reply::decode_iteration_item(&body), Ok((group(), NODE, PID)));
    let body = samples.reply("evs-membership", ReplyBody::EvsMembership { local: NODE, members: nodes(1..4) });
    assert_eq!(reply::decode_evs_membership(&body), Ok((NODE, nodes(1..4))));
    let list: Vec<_> = nodes(1..3).into_iter().zip(addresses()).collect();
    let body = samples.reply("evs-addresses", ReplyBody::EvsAddresses(list.clone()));
    assert_eq!(reply::decode_evs_addresses(&body), Ok(list));
    samples.assert_recorded("reply");
}

#[test]
#[cfg_attr(target_endian = "big", ignore = "the recorded bytes are little-endian")]
fn cpg_and_evs_events() {
    let mut samples = Samples::default();
    samples.record(event::cpg_deliver(NODE, PID, 5), MESSAGE);
    let (header, place) = event::cpg_deliver_lent(NODE, PID, 8192, 5000);
    assert_eq!((event::is_lent(&header), event::place(place)), (true, (8192, 5000)));
    samples.record(header, &place);
    samples.record(event::loan_back(8192, 5000), &[]);
    for part in [Part::First, Part::Continued, Part::Last] {
        let header = event::cpg_partial_deliver(NODE, PID, part, 5);
        let body = [&event::partial_prefix(15), MESSAGE].concat();
        assert_eq!(event::decode_partial(header.flags, &body), Ok((part, 15)));
        samples.record(header, &body);
    }
    samples.record(event::evs_deliver(NODE, 5), MESSAGE);

    let change = CpgConfchg { group: group(), members: members(1..4), left: members(4..6), joined: members(3..4) };
    let mut body = Vec::new();
    event::encode_cpg_confchg(&change, &mut body);
    assert_eq!(event::decode_cpg_confchg(&body), Ok(change));
    samples.event(event::kind::CPG_CONFCHG, &body);

    let change = |transitional| TotemConfchg {
        transitional,
        ring: RING,
        members: nodes(1..4),
        left: nodes(4..6),
        joined: nodes(3..4),
    };
    body.clear();
    event::encode_totem_confchg(&change(false), &mut body);
    assert_eq!(event::decode_totem_confchg(&body), Ok(change(false)));
    samples.event(event::kind::CPG_TOTEM_CONFCHG, &body);
    body.clear();
    event::encode_evs_confchg(&change(true), &mut body);
    assert_eq!(event::decode_evs_confchg(&body), Ok(change(true)));
    samples.event(event::kind::EVS_CONFCHG, &body);
    samples.assert_recorded("event");
}

#[test]
#[cfg_attr(target_endian = "big", ignore = "the recorded bytes are little-endian")]
fn cmap_records() {
    use cmap::{Answer, Event, Request};
    let mut samples = Samples::default();
    let key = || "a.key".to_owned();
    let signed = [Value::I8(-2), Value::I16(-3), Value::I32(-4), Value::I64(-5)];
    let unsigned = [Value::U8(2), Value::U16(3), Value::U32(4), Value::U64(5)];
    let others = [
        Value::Float(1.5f32.to_bits()),
        Value::Double(2.5f64.to_bits()),
        Value::text("text"),
        Value::Binary(vec![0, 255]),
    ];
    for value in [signed, unsigned, others].concat() {
        samples.control(Request::Set { key: key(), value });
    }
    samples.control(Request::Delete { key: key() });
    samples.control(Request::Get { key: key() });
    samples.control(Request::Adjust { key: key(), step: -1 });
    samples.control(Request::IterationStart { prefix: key() });
    samples.control(Request::IterationNext { iteration: HANDLE });
    samples.control(Request::IterationEnd { iteration: HANDLE });
    samples.control(Request::TrackAdd { key: key(), events: 15, mark: HANDLE });
    samples.control(Request::TrackDelete { mark: HANDLE });
    samples.control(Request::UseMap { map: 1 });
    samples.control(Request::TrackStats { prefix: key(), values: true, mark: HANDLE });
    samples.answer(Answer::Value { value: Value::U32(4) });
    samples.answer(Answer::Iteration { iteration: HANDLE });
    samples.answer(Answer::Item { key: key(), value: Value::text("text") });
    samples.notification(Event::Changed { mark: HANDLE, event: 4, key: key(), old: None, new: Some(Value::U8(2)) });
    samples.assert_recorded("cmap");
}

#[test]
#[cfg_attr(target_endian = "big", ignore = "the recorded bytes are little-endian")]
fn cfg_records() {
    use cfg::{Answer, Event, LinkStatus, LinkText, Request};
    let mut samples = Samples::default();
    samples.control(Request::LocalGet);
    samples.control(Request::RingStatus);
    samples.control(Request::NodeStatus { node: NODE });
    samples.control(Request::Addresses { node: NODE });
    samples.control(Request::Kill { node: NODE, reason: b"reason".to_vec() });
    samples.control(Request::TryShutdown { flags: 2 });
    samples.control(Request::ReplyShutdown { yes: true });
    samples.control(Request::TrackStart);
    samples.control(Request::TrackStop);
    samples.control(Request::Reload);
    samples.control(Request::ReopenLogs);
    samples.answer(Answer::Node { node: NODE });
    samples.answer(Answer::Links { links: vec![LinkText { name: "192.0.2.1".into(), status: "OK".into() }] });
    let link = |number, enabled| LinkStatus {
        number: LinkId(number),
        enabled,
        connected: !enabled,
        dynamic: false,
        mtu: 1500,
        source: "192.0.2.1".into(),
        destination: "192.0.2.2".into(),
    };
    let links = vec![link(2, true), link(3, false)];
    samples.answer(Answer::NodeStatus { reachable: true, versions: vec![1, 2, 3], links });
    samples.answer(Answer::Addresses { addresses: addresses() });
    samples.notification(Event::ShutdownAsked { flags: 2 });
    samples.assert_recorded("cfg");
}

#[test]
#[cfg_attr(target_endian = "big", ignore = "the recorded bytes are little-endian")]
fn quorum_records() {
    use quorum::{Answer, Event, Request};
    let mut samples = Samples::default();
    samples.control(Request::Quorate);
    samples.control(Request::TrackStart { flags: 2 });
    samples.control(Request::TrackStop);
    samples.control(Request::Model { model: 1 });
    samples.answer(Answer::Quorate { quorate: true });
    samples.answer(Answer::Provider { there: true });
    samples.notification(Event::Quorum { quorate: true, ring: RING, members: nodes(1..4) });
    samples.notification(Event::Nodes { ring: RING, members: nodes(1..4), joined: nodes(3..4), left: nodes(4..6) });
    samples.assert_recorded("quorum");
}

#[test]
#[cfg_attr(target_endian = "big", ignore = "the recorded bytes are little-endian")]
fn pload_records() {
    let mut samples = Samples::default();
    samples.control(pload::Request::Start { count: 1000, size: 300 });
    samples.assert_recorded("pload");
}

#[test]
#[cfg_attr(target_endian = "big", ignore = "the recorded bytes are little-endian")]
fn votequorum_records() {
    use votequorum::{Answer, Event, Info, NodeState, Request};
    let mut samples = Samples::default();
    let name = || b"Qdevice".to_vec();
    samples.control(Request::TrackStop);
    samples.control(Request::TrackStart { context: HANDLE, flags: 2, lists: true });
    samples.control(Request::Info { node: NODE });
    samples.control(Request::SetExpected { votes: 3 });
    samples.control(Request::SetVotes { node: NODE, votes: 3 });
    samples.control(Request::Register { name: name() });
    samples.control(Request::Unregister { name: name() });
    samples.control(Request::Rename { old: name(), new: b"new".to_vec() });
    samples.control(Request::Poll { name: name(), votes: true, ring: Some(RING) });
    samples.control(Request::Poll { name: name(), votes: true, ring: None });
    samples.control(Request::MasterWins { name: name(), wins: true });
    let info = Info {
        node: NODE,
        state: 1,
        votes: 2,
        expected: 3,
        highest_expected: 4,
        total: 5,
        quorum: 6,
        flags: 7,
        device_votes: 8,
        device: name(),
    };
    samples.answer(Answer::Info { info });
    let states = vec![NodeState { node: NODE, state: 2 }];
    samples.notification(Event::Quorum { context: HANDLE, quorate: true, ring: RING, nodes: states });
    samples.notification(Event::Nodes { context: HANDLE, ring: RING, members: nodes(1..4) });
    samples.notification(Event::Expected { context: HANDLE, votes: 3 });
    samples.assert_recorded("votequorum");
}
