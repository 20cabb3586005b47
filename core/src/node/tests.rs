//! Tests of a whole node, and their harness. They check that it behaves as corosync and openais were observed to, and
//! that a ring of one behaves the same with and without building frames.

mod admission;
mod cfg;
mod cluster;
mod cmap;
mod cpg;
mod evs;
mod pload;
mod refusals;
mod resources;

use std::net::IpAddr;

use evensong_proto::ids::{EvsGroup, GroupName, LinkId, RingId};
use evensong_proto::{CpgMember, Guarantee, IterationKind, Part, Reply, ReplyBody, Status};
use proptest::prelude::*;

use super::*;
use crate::links::Link;
use crate::submit::{Recipients, SliceSource};

/// A call into a node. Requests bypass flow control.
pub(crate) enum Call {
    Input(Input),
    Request { client: ClientId, request: Request },
}

impl From<Input> for Call {
    fn from(input: Input) -> Call {
        Call::Input(input)
    }
}

impl Call {
    /// Makes the call. `payload` holds the bytes of a request's message.
    pub fn apply(self, node: &mut Node, payload: &[u8], now: Instant) -> Option<Recipients> {
        let mut source = SliceSource::without_flow_control(payload);
        match self {
            Call::Input(input) => node.handle(input, now),
            Call::Request { client, request } => {
                _ = node.submit(client, Submission::Request(request, &mut source), now)
            }
        }
        source.recipients
    }
}

/// A node under test, together with the payload memory that the daemon would own.
pub(crate) struct Bench {
    pub node: Node,
    /// The payload of the next or latest request.
    payload: Vec<u8>,
    /// The node's summary of which local clients receive the message of the latest request.
    recipients: Option<Recipients>,
    /// Log lines so far.
    pub logs: Vec<String>,
}

/// An output and the bytes of its payload. The payload's location is replaced by `HERE`, so that a comparison of two
/// outputs does not depend on where their payloads are stored.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Seen(pub Output, pub Vec<u8>);

const HERE: Payload = Payload::Frame { key: 0, len: 0 };

impl Bench {
    pub fn new(always_frame: bool) -> Bench {
        let mut bench = Bench::stopped(always_frame);
        let seen = bench.feed(Input::Start);
        assert_eq!(seen, [Seen(Output::StoreRingSeq { seq: 5 }, vec![])]);
        bench
    }

    /// A node that has not been started yet.
    fn stopped(always_frame: bool) -> Bench {
        let node = Node::new(NodeConfig {
            node: NodeId(1),
            cluster_name: "test".into(),
            nodes: vec![NodeId(1)],
            last_ring_seq: 0,
            frame_size: 600,
            honour_safe: true,
            always_frame,
            ..NodeConfig::default()
        });
        Bench { node, payload: Vec::new(), recipients: None, logs: Vec::new() }
    }

    pub fn feed(&mut self, call: impl Into<Call>) -> Vec<Seen> {
        self.recipients = call.into().apply(&mut self.node, &self.payload, Instant(0));
        self.drain()
    }

    pub fn drain(&mut self) -> Vec<Seen> {
        self.node.check();
        let mut seen = Vec::new();
        while let Some(mut output) = self.node.poll_output() {
            let mut bytes = Vec::new();
            match &mut output {
                Output::Log(event) => {
                    self.logs.push(std::mem::take(&mut event.text));
                    continue;
                }
                Output::Observed(_) => continue,
                Output::CpgDeliver { payload, .. }
                | Output::CpgPartialDeliver { payload, .. }
                | Output::EvsDeliver { payload, .. } => {
                    bytes = match *payload {
                        Payload::Caller { .. } => self.payload.clone(),
                        held @ Payload::Frame { .. } => self.node.payload(held).to_vec(),
                    };
                    assert_eq!(bytes.len(), payload.len() as usize);
                    *payload = HERE;
                }
                _ => {}
            }
            seen.push(Seen(output, bytes));
        }
        seen
    }

    /// Stores the payload of the next request.
    pub fn message(&mut self, bytes: &[u8]) -> Payload {
        self.payload = bytes.to_vec();
        Payload::Caller { key: 0, len: bytes.len() as u32 }
    }

    pub fn connect(&mut self, client: u32, service: Service) -> Vec<Seen> {
        self.feed(Input::Connect { client: ClientId(client), service, pid: 100 + client })
    }

    pub fn ask(&mut self, client: u32, request: Request) -> Vec<Seen> {
        self.feed(Call::Request { client: ClientId(client), request })
    }

    pub fn join(&mut self, client: u32, pid: u32, group: &str) -> Vec<Seen> {
        self.ask(client, Request::CpgJoin { pid, group: name(group), flags: 0 })
    }

    pub fn leave(&mut self, client: u32, pid: u32, group: &str) -> Vec<Seen> {
        self.ask(client, Request::CpgLeave { pid, group: name(group) })
    }

    pub fn mcast(&mut self, client: u32, bytes: &[u8]) -> Vec<Seen> {
        let payload = self.message(bytes);
        self.ask(client, Request::CpgMcast { guarantee: Guarantee::Agreed, payload })
    }

    pub fn partial(&mut self, client: u32, part: Part, bytes: &[u8]) -> Vec<Seen> {
        let payload = self.message(bytes);
        self.ask(client, Request::CpgPartialMcast { guarantee: Guarantee::Agreed, part, total: 99, payload })
    }
}

pub(crate) fn name(group: &str) -> Box<GroupName> {
    Box::new(GroupName::new(group.as_bytes()).expect("short enough"))
}

pub(crate) fn member(pid: u32, reason: u32) -> CpgMember {
    CpgMember { node: NodeId(1), pid, reason }
}

pub(crate) fn reply(client: u32, status: Status) -> Seen {
    let reply = Box::new(Reply { error: status as u32, body: ReplyBody::None });
    Seen(Output::Reply { client: ClientId(client), reply }, vec![])
}

/// A successful reply with a body; the error code 1 is `CS_OK`.
pub(crate) fn answer(client: u32, body: ReplyBody) -> Seen {
    Seen(Output::Reply { client: ClientId(client), reply: Box::new(Reply { error: 1, body }) }, vec![])
}

pub(crate) fn deliver(to: u32, pid: u32, bytes: &[u8]) -> Seen {
    Seen(Output::CpgDeliver { to: ClientId(to), node: NodeId(1), pid, payload: HERE }, bytes.to_vec())
}

pub(crate) fn first_config() -> Arc<TotemConfchg> {
    Arc::new(TotemConfchg {
        transitional: false,
        ring: RingId { rep: NodeId(1), seq: 5 },
        members: vec![NodeId(1)],
        left: vec![],
        joined: vec![NodeId(1)],
    })
}

fn evs_group(key: u8) -> EvsGroup {
    EvsGroup([key; 32])
}

pub(crate) fn evs_deliver(to: u32, bytes: &[u8]) -> Seen {
    Seen(Output::EvsDeliver { to: ClientId(to), node: NodeId(1), payload: HERE }, bytes.to_vec())
}

#[test]
fn inputs_outputs_and_messages_are_small_types() {
    assert!(size_of::<Output>() <= 40, "{}", size_of::<Output>());
    assert!(size_of::<Input>() <= 64, "{}", size_of::<Input>());
    assert!(size_of::<Message>() <= 40, "{}", size_of::<Message>());
}

#[test]
fn requests_are_refused_without_a_ring() {
    let mut bench = Bench::stopped(false);
    assert!(bench.node.builds_frames());
    bench.connect(1, Service::Cpg);
    assert_eq!(bench.join(1, 10, "a"), [reply(1, Status::TryAgain)]);
    assert_eq!(bench.mcast(1, b"x"), []);
    let event = Output::CpgTotemConfchg { to: ClientId(1), change: first_config() };
    assert!(bench.feed(Input::Start).contains(&Seen(event, vec![])));
    assert_eq!(bench.join(1, 10, "a").len(), 2);
    bench.feed(Input::Stop);
    assert_eq!(bench.leave(1, 10, "a"), [reply(1, Status::TryAgain)]);
}

#[test]
fn requests_to_the_wrong_service_or_from_unknown_clients_are_refused() {
    for always_frame in [false, true] {
        let mut bench = Bench::new(always_frame);
        bench.connect(1, Service::Evs);
        assert_eq!(bench.join(1, 10, "a"), [reply(1, Status::BadHandle)]);
        assert_eq!(bench.join(9, 10, "a"), [reply(9, Status::BadHandle)]);
        assert_eq!(bench.mcast(1, b"x"), []);
        bench.connect(2, Service::Cpg);
        assert_eq!(bench.ask(2, Request::EvsMembership), [reply(2, Status::BadHandle)]);
        let payload = bench.message(b"x");
        assert_eq!(bench.ask(2, Request::EvsMcastJoined { guarantee: Guarantee::Agreed, payload }), []);
        assert_eq!(bench.feed(Input::Disconnect { client: ClientId(77) }), []);
    }
}

#[test]
fn evs_behaves_as_in_openais() {
    for always_frame in [false, true] {
        let mut bench = Bench::new(always_frame);
        let event = Output::EvsConfchg { to: ClientId(1), change: first_config() };
        assert_eq!(bench.connect(1, Service::Evs), [Seen(event, vec![])]);
        bench.connect(2, Service::Evs);
        let groups = |keys: &[u8]| keys.iter().copied().map(evs_group).collect::<Vec<_>>();
        assert_eq!(bench.ask(1, Request::EvsJoin { groups: groups(&[7; 51]) }), [reply(1, Status::TooManyGroups)]);
        assert_eq!(bench.ask(1, Request::EvsJoin { groups: groups(&[1, 2, 2]) }), [reply(1, Status::Ok)]);
        let payload = bench.message(b"one");
        let joined = Request::EvsMcastJoined { guarantee: Guarantee::Safe, payload };
        assert_eq!(bench.ask(1, joined.clone()), [evs_deliver(1, b"one")], "must arrive once, not once per group");
        assert_eq!(bench.ask(2, Request::EvsJoin { groups: groups(&[2]) }), [reply(2, Status::Ok)]);
        let payload = bench.message(b"two");
        let joined = Request::EvsMcastJoined { guarantee: Guarantee::Safe, payload };
        assert_eq!(bench.ask(1, joined), [evs_deliver(1, b"two"), evs_deliver(2, b"two")]);
        assert_eq!(bench.recipients, Some(Recipients { sender: true, others: 1, in_place: !always_frame, pid: None }));
        assert_eq!(bench.ask(1, Request::EvsLeave { groups: groups(&[2, 9, 1]) }), [reply(1, Status::NotExist)]);
        assert_eq!(bench.ask(1, Request::EvsLeave { groups: groups(&[2]) }), [reply(1, Status::Ok)]);
        let payload = bench.message(&[5; 5000]);
        let request = Request::EvsMcastGroups { guarantee: Guarantee::Agreed, groups: groups(&[2, 3]), payload };
        assert_eq!(bench.ask(1, request), [evs_deliver(2, &[5; 5000])], "a sender need not be a member");
        let body = ReplyBody::EvsMembership { local: NodeId(1), members: vec![NodeId(1)] };
        assert_eq!(bench.ask(2, Request::EvsMembership), [answer(2, body)]);
        let own: IpAddr = "10.0.0.1".parse().expect("an address");
        let links = [0, 1].map(|number| Link { number: LinkId(number), address: Some(own), ..Link::default() });
        bench.feed(Input::Links(links.map(|link| Link { node: NodeId(1), ..link }).to_vec()));
        let body = ReplyBody::EvsAddresses(vec![(NodeId(1), own)]);
        assert_eq!(bench.ask(2, Request::EvsAddresses), [answer(2, body)]);
        for _ in 0..evs_limit_rounds() {
            assert_eq!(bench.ask(2, Request::EvsJoin { groups: groups(&[4; 50]) }), [reply(2, Status::Ok)]);
        }
        assert_eq!(bench.ask(2, Request::EvsJoin { groups: groups(&[4; 50]) }), [reply(2, Status::NoResources)]);
        bench.feed(Input::Disconnect { client: ClientId(2) });
        assert_eq!(bench.mcast(2, b"gone"), []);
    }
}

/// How many joins of 50 groups fit within the client's limit, if it is in one group already.
fn evs_limit_rounds() -> usize {
    (crate::service::evs::CLIENT_GROUPS_MAX - 1) / 50
}

#[derive(Clone, Debug)]
enum Act {
    /// Connects to evs if true, and to cpg otherwise.
    Connect(bool),
    Disconnect,
    Join(u32, u8, u32),
    Leave(u32, u8),
    Mcast(Vec<u8>, bool),
    Partial(u8, Vec<u8>),
    Iterate(u8, u8),
    Next(u64),
    End(u64),
    Finalize,
    Membership(u8),
    EvsJoin(Vec<u8>),
    EvsLeave(Vec<u8>),
    EvsMcast(Vec<u8>, bool),
    EvsGroups(Vec<u8>, Vec<u8>),
    Reconfigure(u32),
}

fn bytes() -> impl Strategy<Value = Vec<u8>> {
    prop_oneof![
        4 => proptest::collection::vec(any::<u8>(), 0..40),
        1 => proptest::collection::vec(any::<u8>(), 0..4000),
    ]
}

fn act() -> impl Strategy<Value = Act> {
    let keys = || proptest::collection::vec(0u8..4, 0..5);
    prop_oneof![
        3 => any::<bool>().prop_map(Act::Connect),
        1 => Just(Act::Disconnect),
        3 => (0u32..3, 0u8..3, 0u32..2).prop_map(|(pid, group, flags)| Act::Join(pid, group, flags)),
        1 => (0u32..3, 0u8..3).prop_map(|(pid, group)| Act::Leave(pid, group)),
        5 => (bytes(), any::<bool>()).prop_map(|(bytes, safe)| Act::Mcast(bytes, safe)),
        2 => (0u8..3, bytes()).prop_map(|(part, bytes)| Act::Partial(part, bytes)),
        1 => (0u8..3, 0u8..3).prop_map(|(kind, group)| Act::Iterate(kind, group)),
        2 => (0u64..4).prop_map(Act::Next),
        1 => (0u64..4).prop_map(Act::End),
        1 => Just(Act::Finalize),
        1 => (0u8..3).prop_map(Act::Membership),
        2 => keys().prop_map(Act::EvsJoin),
        1 => keys().prop_map(Act::EvsLeave),
        3 => (bytes(), any::<bool>()).prop_map(|(bytes, safe)| Act::EvsMcast(bytes, safe)),
        2 => (keys(), bytes()).prop_map(|(groups, bytes)| Act::EvsGroups(groups, bytes)),
        1 => (200u32..2000).prop_map(Act::Reconfigure),
    ]
}

fn input(bench: &mut Bench, client: u32, act: &Act) -> Call {
    let group = |key: u8| name(["a", "bb", ""][usize::from(key)]);
    let evs = |keys: &[u8]| keys.iter().copied().map(evs_group).collect::<Vec<_>>();
    let guarantee = |safe: bool| if safe { Guarantee::Safe } else { Guarantee::Agreed };
    let id = ClientId(client);
    let request = match act {
        Act::Connect(evs) => {
            let service = if *evs { Service::Evs } else { Service::Cpg };
            return Input::Connect { client: id, service, pid: client }.into();
        }
        Act::Disconnect => return Input::Disconnect { client: id }.into(),
        Act::Reconfigure(frame_size) => {
            let mut config = bench.node.shared.config.clone();
            config.frame_size = *frame_size;
            return Input::Reconfigure(Box::new(config)).into();
        }
        Act::Join(pid, key, flags) => Request::CpgJoin { pid: *pid, group: group(*key), flags: *flags },
        Act::Leave(pid, key) => Request::CpgLeave { pid: *pid, group: group(*key) },
        Act::Mcast(bytes, safe) => Request::CpgMcast { guarantee: guarantee(*safe), payload: bench.message(bytes) },
        Act::Partial(part, bytes) => Request::CpgPartialMcast {
            guarantee: Guarantee::Agreed,
            part: [Part::First, Part::Continued, Part::Last][usize::from(*part)],
            total: 9,
            payload: bench.message(bytes),
        },
        Act::Iterate(kind, key) => Request::CpgIterationStart {
            kind: [IterationKind::NameOnly, IterationKind::OneGroup, IterationKind::All][usize::from(*kind)],
            group: group(*key),
        },
        Act::Next(iteration) => Request::CpgIterationNext { iteration: *iteration },
        Act::End(iteration) => Request::CpgIterationEnd { iteration: *iteration },
        Act::Finalize => Request::CpgFinalize,
        Act::Membership(key) => Request::CpgMembership { group: group(*key) },
        Act::EvsJoin(keys) => Request::EvsJoin { groups: evs(keys) },
        Act::EvsLeave(keys) => Request::EvsLeave { groups: evs(keys) },
        Act::EvsMcast(bytes, safe) => {
            Request::EvsMcastJoined { guarantee: guarantee(*safe), payload: bench.message(bytes) }
        }
        Act::EvsGroups(keys, bytes) => {
            Request::EvsMcastGroups { guarantee: Guarantee::Fifo, groups: evs(keys), payload: bench.message(bytes) }
        }
    };
    Call::Request { client: id, request }
}

proptest! {
    /// Runs one script on a node that delivers from the caller's memory (`kept`) and on one that builds frames
    /// (`framed`). Both must produce the same outputs and sequence numbers.
    #[test]
    fn frames_make_no_difference(script in proptest::collection::vec((0u32..5, act()), 1..80)) {
        let mut kept = Bench::new(false);
        let mut framed = Bench::new(true);
        for (client, act) in script {
            let one = input(&mut kept, client, &act);
            let two = input(&mut framed, client, &act);
            let seen = kept.feed(one);
            let recipient = |seen: &Seen| match seen.0 {
                Output::CpgDeliver { to, .. } | Output::CpgPartialDeliver { to, .. } | Output::EvsDeliver { to, .. } => Some(to),
                _ => None,
            };
            let got: Vec<_> = seen.iter().filter_map(recipient).collect();
            let Recipients { sender, others, .. } = kept.recipients.unwrap_or_default();
            let own = got.contains(&ClientId(client));
            prop_assert!(got.is_empty() || (own, got.len() - usize::from(own)) == (sender, others), "{:?}", got);
            prop_assert_eq!(&seen, &framed.feed(two), "after {:?}", act);
            prop_assert_eq!(kept.node.shared.ring.seq(), framed.node.shared.ring.seq());
        }
        prop_assert_eq!(framed.node.counters().bad_messages, 0);
        prop_assert_eq!(framed.node.counters().bad_frames, 0);
        prop_assert_eq!(kept.node.counters(), framed.node.counters());
    }
}
