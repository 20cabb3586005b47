//! Fuzzes a node with the requests of cpg and evs clients.
//!
//! The input is read as a script of connects, disconnects and request records. Each record is handled as in
//! `daemon/src/ipc/native/requests.rs`: its header is checked, and it is decoded and submitted to the node. A client
//! that sends an invalid record is disconnected.
//!
//! The target fails on:
//!
//! - a panic;
//! - an output for a client that is not connected;
//! - a synchronous request without exactly one reply;
//! - a reply or event that exceeds its size limit;
//! - a delivery to a client that the node did not count among the message's recipients;
//! - a member list that differs from the previous list plus the joins and minus the leaves.

use std::collections::BTreeMap;

use evensong_core::config::NodeConfig;
use evensong_core::input::Input;
use evensong_core::node::Node;
use evensong_core::output::Output;
use evensong_core::submit::{Recipients, SliceSource, Submission};
use evensong_core::time::Instant;
use evensong_proto::cursor::{Order, Writer};
use evensong_proto::ids::{ClientId, EvsGroup, GroupName, NodeId};
use evensong_proto::{
    event, reply, request, CpgConfchg, Guarantee, IterationKind, Part, Payload, RecordHeader, Service, MAX_BODY,
    REPLY_SIZE,
};

/// The request kinds that a script selects by index: eleven of cpg, then five of evs.
const KINDS: [u16; 16] = [
    request::kind::CPG_JOIN,
    request::kind::CPG_LEAVE,
    request::kind::CPG_MCAST,
    request::kind::CPG_PARTIAL_MCAST,
    request::kind::CPG_MEMBERSHIP,
    request::kind::CPG_LOCAL_GET,
    request::kind::CPG_ITERATION_START,
    request::kind::CPG_ITERATION_NEXT,
    request::kind::CPG_ITERATION_END,
    request::kind::CPG_FINALIZE,
    request::kind::CPG_NOTE,
    request::kind::EVS_JOIN,
    request::kind::EVS_LEAVE,
    request::kind::EVS_MCAST_JOINED,
    request::kind::EVS_MCAST_GROUPS,
    request::kind::EVS_MEMBERSHIP,
];
/// There are fewer group names than clients, so that clients share groups.
const NAMES: [&[u8]; 4] = [b"", b"a", b"group", &[0xff; 128]];
/// Counters that show how much of the node a run exercised.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Seen {
    /// Requests that were decoded and fed to the node.
    pub requests: u64,
    /// Requests that were rejected, which disconnects the client.
    pub refused: u64,
    /// Replies, messages and membership changes that were sent to clients.
    pub events: u64,
}

struct Script<'a>(&'a [u8]);

impl Script<'_> {
    fn u8(&mut self) -> u8 {
        let Some((first, rest)) = self.0.split_first() else { return 0 };
        self.0 = rest;
        *first
    }

    fn u32(&mut self) -> u32 {
        u32::from_le_bytes([self.u8(), self.u8(), self.u8(), self.u8()])
    }

    fn take(&mut self, len: usize) -> Vec<u8> {
        let (taken, rest) = self.0.split_at(len.min(self.0.len()));
        self.0 = rest;
        taken.to_vec()
    }
}

struct Run {
    node: Node,
    now: u64,
    clients: BTreeMap<ClientId, Service>,
    /// The group and member list that each client last received.
    last_members: BTreeMap<ClientId, (GroupName, Vec<(NodeId, u32)>)>,
    seen: Seen,
}

/// Runs the script in `data`.
pub fn run(data: &[u8]) -> Seen {
    let mut script = Script(data);
    let config = NodeConfig { always_frame: script.u8() & 1 != 0, ..NodeConfig::default() };
    let mut run = Run {
        node: Node::new(config),
        now: 0,
        clients: BTreeMap::new(),
        last_members: BTreeMap::new(),
        seen: Seen::default(),
    };
    run.feed(Input::Start);
    while !script.0.is_empty() {
        run.step(&mut script);
    }
    run.feed(Input::Stop);
    run.seen
}

impl Run {
    fn step(&mut self, script: &mut Script<'_>) {
        let op = script.u8();
        // Bits 4 to 6 select one of eight clients, and the low four bits select the action.
        let client = ClientId(u32::from(op >> 4 & 7));
        match (op & 15, self.clients.get(&client).copied()) {
            (0, Some(_)) => self.disconnect(client),
            (1, _) => {
                self.now += u64::from(script.u32());
                self.feed(Input::Tick);
            }
            (_, None) => {
                let service = if op & 1 == 0 { Service::Cpg } else { Service::Evs };
                self.clients.insert(client, service);
                self.feed(Input::Connect { client, service, pid: client.0 });
            }
            (op, Some(service)) => {
                let (header, body) = if op < 4 { raw(script) } else { well_formed(script, service) };
                self.request(client, service, header, &body);
            }
        }
    }

    fn disconnect(&mut self, client: ClientId) {
        self.clients.remove(&client);
        self.last_members.remove(&client);
        self.feed(Input::Disconnect { client });
    }

    /// Validates, decodes and submits a record as the daemon does.
    fn request(&mut self, client: ClientId, service: Service, header: RecordHeader, body: &[u8]) {
        if request::service(header.kind) != Some(service) {
            self.seen.refused += 1;
            return self.disconnect(client);
        }
        let decoded = request::payload_offset(&header).and_then(|start| {
            // Only the daemon resolves zero-copy buffers. Here their fields are validated and then ignored.
            request::lent(&header)?;
            let arguments = start.unwrap_or(header.len);
            let message = header.len - arguments;
            let payload = Payload::Caller { key: 7, len: message };
            Ok((arguments, request::decode(&header, &body[..arguments as usize], payload)?))
        });
        let Ok((arguments, decoded_request)) = decoded else {
            self.seen.refused += 1;
            return self.disconnect(client);
        };
        self.seen.requests += 1;
        self.now += 1;
        let mut source = SliceSource::without_flow_control(&body[arguments as usize..]);
        self.node.submit(client, Submission::Request(decoded_request, &mut source), Instant(self.now));
        let recipients = source.recipients.map(|recipients| (client, recipients));
        self.check_outputs(recipients, request::is_synchronous(header.kind).then_some(client));
    }

    fn feed(&mut self, input: Input) {
        self.now += 1;
        self.node.handle(input, Instant(self.now));
        self.check_outputs(None, None);
    }

    /// Drains and validates the outputs. `expected` is the sender of a submitted message and the recipients that the
    /// node counted for it. `synchronous` is the client that waits for a reply.
    fn check_outputs(&mut self, mut expected: Option<(ClientId, Recipients)>, synchronous: Option<ClientId>) {
        self.node.check();
        let mut replies = 0;
        let mut encoded = Vec::new();
        while let Some(output) = self.node.poll_output() {
            encoded.clear();
            let to = match output {
                Output::Reply { client, reply } => {
                    assert_eq!(Some(client), synchronous, "a reply went to a client that awaits none");
                    replies += 1;
                    reply::encode(&reply, 1, &mut encoded);
                    assert!(encoded.len() <= REPLY_SIZE as usize, "the reply does not fit");
                    client
                }
                Output::CpgDeliver { to, payload, .. }
                | Output::CpgPartialDeliver { to, payload, .. }
                | Output::EvsDeliver { to, payload, .. } => {
                    // Only immediate deliveries (`Payload::Caller`) are checked against the counted recipients. A
                    // message that is packed into a frame is delivered later, and the group may have other members by
                    // then.
                    if matches!(payload, Payload::Caller { .. }) {
                        count_recipient(expected.as_mut().expect("a message was submitted"), to);
                    }
                    assert!(payload.len() <= MAX_BODY, "the message does not fit");
                    to
                }
                Output::CpgNote { to, .. } => to,
                Output::CpgConfchg { to, change } => {
                    event::encode_cpg_confchg(&change, &mut encoded);
                    self.check_members(to, &change);
                    if synchronous == Some(to) && !change.left.is_empty() {
                        // The client has left its group, and misses all changes until it joins again.
                        self.last_members.remove(&to);
                    }
                    to
                }
                Output::CpgTotemConfchg { to, change } | Output::EvsConfchg { to, change } => {
                    event::encode_totem_confchg(&change, &mut encoded);
                    to
                }
                Output::ControlEvent { to, event } => {
                    event.write_fields(&mut Writer::new(&mut encoded, Order::NATIVE));
                    to
                }
                Output::Disconnect { .. } => panic!("a client was disconnected, although none lags"),
                Output::BurstDeliver { .. } => panic!("a burst was delivered, although none was submitted"),
                Output::Send { .. } => panic!("a single node sent a frame"),
                Output::StoreRingSeq { .. }
                | Output::StoreExpectedVotes { .. }
                | Output::Follow(_)
                | Output::ReadStat { .. }
                | Output::ClearStats(_)
                | Output::Measure(_)
                | Output::Recover(_)
                | Output::StorePromises(_)
                | Output::StoreQuorumMemory(_)
                | Output::Sentinel(_)
                | Output::Session(_)
                | Output::Observed(_)
                | Output::Debug(_)
                | Output::Health(_)
                | Output::Log(_) => continue,
                Output::Shutdown { .. }
                | Output::Reload
                | Output::ReopenLogs { .. }
                | Output::Dump { .. }
                | Output::Crypto(_)
                | Output::LogState => panic!("an output of cfg appeared without a request"),
            };
            assert!(encoded.len() <= MAX_BODY as usize, "the event does not fit");
            assert!(self.clients.contains_key(&to), "an output went to a client that is not connected");
            self.seen.events += 1;
        }
        assert_eq!(replies, usize::from(synchronous.is_some()), "a request got the wrong number of replies");
    }

    /// Checks that the member list equals the previous one, plus the joined and minus the left processes.
    fn check_members(&mut self, to: ClientId, change: &CpgConfchg) {
        let now: Vec<_> = change.members.iter().map(|member| (member.node, member.pid)).collect();
        let before = self.last_members.insert(to, (change.group, now.clone()));
        let Some((group, mut expected)) = before else { return };
        if group != change.group {
            return;
        }
        expected.retain(|one| !change.left.iter().any(|left| (left.node, left.pid) == *one));
        expected.extend(change.joined.iter().map(|member| (member.node, member.pid)));
        expected.sort();
        expected.dedup();
        let mut sorted = now;
        sorted.sort();
        assert_eq!(sorted, expected, "the member list does not match the joins and leaves");
    }
}

/// A record of any kind with any body.
fn raw(script: &mut Script<'_>) -> (RecordHeader, Vec<u8>) {
    let choice = script.u8();
    let kind = match KINDS.get(usize::from(choice & 31)) {
        Some(kind) => *kind,
        None => script.u32() as u16,
    };
    let flags = script.u32() as u16;
    let (a, b) = (script.u32(), script.u32());
    let len = usize::from(script.u8());
    let mut body = script.take(len);
    // Some bodies are padded to a length that the fuzzer's input could not supply.
    if choice & 0xe0 == 0xe0 {
        body.resize(body.len() + usize::from(script.u8()) * 4200, 0x5a);
    }
    body.truncate(MAX_BODY as usize);
    (RecordHeader { len: body.len() as u32, kind, flags, a, b }, body)
}

/// A well-formed record as the client library would write it. It may still be invalid in the client's state.
fn well_formed(script: &mut Script<'_>, service: Service) -> (RecordHeader, Vec<u8>) {
    let (choice, detail) = (script.u8(), script.u8());
    let kinds = if service == Service::Cpg { &KINDS[..11] } else { &KINDS[11..] };
    let kind = kinds[usize::from(choice) % kinds.len()];
    let name = GroupName::new(NAMES[usize::from(detail & 3)]).unwrap_or_else(|| panic!("names are short"));
    let guarantee = [Guarantee::Unordered, Guarantee::Fifo, Guarantee::Agreed, Guarantee::Safe];
    let guarantee = guarantee[usize::from(detail >> 2 & 3)];
    let pid = u32::from(detail >> 4 & 3);
    let groups: Vec<EvsGroup> = (0..detail >> 4).map(|n| EvsGroup([n & 3; 32])).collect();
    let message = vec![detail; usize::from(script.u8()) * usize::from(choice)];
    let (mut flags, mut a) = (request::mcast_flags(guarantee), 0);
    let body = match kind {
        request::kind::CPG_JOIN => request::cpg_join(pid, &name, u32::from(choice >> 7) | request::JOIN_NOTES),
        request::kind::CPG_NOTE => request::cpg_note(NodeId(1), pid, &[detail]),
        request::kind::CPG_LEAVE => request::cpg_leave(pid, &name),
        request::kind::CPG_MCAST | request::kind::EVS_MCAST_JOINED => message,
        request::kind::CPG_PARTIAL_MCAST => {
            let part = [Part::First, Part::Continued, Part::Last][usize::from(detail >> 4) % 3];
            flags = request::partial_flags(guarantee, part);
            a = message.len() as u32 * 3;
            message
        }
        request::kind::CPG_MEMBERSHIP => request::cpg_membership(&name),
        request::kind::CPG_ITERATION_START => {
            let kinds = [IterationKind::NameOnly, IterationKind::OneGroup, IterationKind::All];
            request::cpg_iteration_start(kinds[usize::from(detail >> 4) % 3], &name)
        }
        request::kind::CPG_ITERATION_NEXT | request::kind::CPG_ITERATION_END => {
            request::cpg_iteration(u64::from(detail & 7))
        }
        request::kind::EVS_JOIN | request::kind::EVS_LEAVE => request::evs_groups(&groups),
        request::kind::EVS_MCAST_GROUPS => {
            a = groups.len() as u32;
            [request::evs_groups(&groups), message].concat()
        }
        _ => Vec::new(),
    };
    (RecordHeader { len: body.len() as u32, kind, flags, a, b: 1 }, body)
}

/// Subtracts `to` from the recipients that the node counted for a message of `sender`.
fn count_recipient((sender, recipients): &mut (ClientId, Recipients), to: ClientId) {
    if to == *sender {
        assert!(std::mem::take(&mut recipients.sender), "the sender got a delivery that the node did not count");
    } else {
        recipients.others = recipients.others.checked_sub(1).expect("a recipient was not counted");
    }
}
