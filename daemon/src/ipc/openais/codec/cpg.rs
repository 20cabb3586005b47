//! Requests, replies and events of cpg.

use evensong_proto::event::CPG_MEMBERS_MAX;
use evensong_proto::ids::{GroupName, NodeId, GROUP_NAME_MAX};
use evensong_proto::{CpgConfchg, Request, Status};

use super::{expect_capacity, expect_size, guarantee, payload, word};
use super::{Call, Frame, Headers, Malformed, Overflow, Shape};

const JOIN: u32 = 0;
const LEAVE: u32 = 1;
const MCAST: u32 = 2;
const MEMBERSHIP: u32 = 3;
const TRACK_START: u32 = 4;
const TRACK_STOP: u32 = 5;
const LOCAL_GET: u32 = 6;
const CONFCHG: u32 = 4;
const DELIVER: u32 = 5;

/// Layout of the fields after the header.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fields {
    /// 4 bytes apart.
    Packed,
    /// 8 bytes apart.
    Aligned,
    /// As `Aligned`, plus a flow-control state in deliveries and multicast replies. It is always sent as
    /// "off": only a later delivery could clear it, and a client that stopped sending may never get one.
    FlowControl,
}

/// The cpg format of one client.
#[derive(Clone, Copy, Debug)]
pub struct Cpg {
    headers: Headers,
    fields: Fields,
}

impl Cpg {
    /// `flow_control` selects between 0.80.2 and its predecessors, which send identical requests.
    pub fn new(headers: Headers, flow_control: bool) -> Cpg {
        let fields = match (headers, flow_control) {
            (Headers::Wide, true) => Fields::FlowControl,
            (Headers::Wide, false) => Fields::Aligned,
            _ => Fields::Packed,
        };
        Cpg { headers, fields }
    }

    /// Decodes a complete request.
    pub fn decode(&mut self, frame: &[u8]) -> Result<Call, Malformed> {
        let (id, base) = (word(frame, self.headers.stride())?, self.headers.response());
        // 0.77 differs from 0.78 in the size of this request, which precedes every join.
        let packed = Cpg { fields: Fields::Packed, ..*self };
        if id == TRACK_START && frame.len() == packed.group_request_size() {
            *self = packed;
        }
        let (request, message, size) = match id {
            JOIN | LEAVE | TRACK_START | TRACK_STOP => (self.group_request(id, frame)?, 0, base),
            MCAST => {
                let (guarantee, len) = (guarantee(word(frame, base)?), word(frame, base + self.stride())?);
                expect_size(frame, base + 2 * self.stride(), len.into())?;
                let request =
                    payload(len, self.delivery_shape().size).map(|payload| Request::CpgMcast { guarantee, payload });
                (request, len as usize, base + self.flow_control_size())
            }
            // The libraries send no group name and read only the header of the reply.
            MEMBERSHIP => {
                expect_size(frame, self.headers.request(), 0)?;
                (Err(Status::Ok), 0, base)
            }
            LOCAL_GET => {
                expect_size(frame, self.headers.request(), 0)?;
                (Ok(Request::CpgLocalGet), 0, base + self.stride())
            }
            _ => return Err(Malformed::UnknownId(id)),
        };
        // Reply ids skip those of the two events.
        Ok(Call { request, message, reply: Shape { id: if id < CONFCHG { id } else { id + 2 }, size } })
    }

    fn group_request(&self, id: u32, frame: &[u8]) -> Result<Result<Request, Status>, Malformed> {
        expect_size(frame, self.group_request_size(), 0)?;
        let base = self.headers.request();
        let (group, pid) = (self.name(frame, base).map(Box::new), word(frame, base + self.name_size())?);
        Ok(match (id, group) {
            (JOIN, Some(group)) => Ok(Request::CpgJoin { pid, group, flags: 0 }),
            (LEAVE, Some(group)) => Ok(Request::CpgLeave { pid, group }),
            (_, None) => Err(Status::NameTooLong),
            // Members always receive configuration changes, so tracking needs no action.
            _ => Err(Status::Ok),
        })
    }

    /// Appends the reply to `cpg_local_get`.
    pub fn local_node(&self, out: &mut Vec<u8>, node: NodeId) {
        let base = self.headers.response();
        let shape = Shape { id: LOCAL_GET + 2, size: base + self.stride() };
        self.headers.frame(out, shape, Status::Ok.code()).word(base, node.0);
    }

    /// Appends a delivery up to its message of `len` bytes.
    pub fn deliver(
        &self,
        out: &mut Vec<u8>,
        group: &GroupName,
        (node, pid): (NodeId, u32),
        len: usize,
    ) -> Result<(), Overflow> {
        let frame = self.headers.delivery(out, self.delivery_shape(), len)?;
        self.fill_event(frame, group, [len as u32, node.0, pid]);
        Ok(())
    }

    /// Appends a configuration change.
    pub fn confchg(&self, out: &mut Vec<u8>, change: &CpgConfchg) -> Result<(), Overflow> {
        // The counts and the lists are in different orders.
        let counts = [change.members.len(), change.joined.len(), change.left.len()];
        let lists = [&change.members, &change.left, &change.joined];
        expect_capacity(&counts, CPG_MEMBERS_MAX)?;
        let size = self.event_size() + counts.iter().sum::<usize>() * 3 * self.stride();
        let frame = self.headers.frame(out, Shape { id: CONFCHG, size }, Status::Ok.code());
        let members = lists.into_iter().flatten().flat_map(|member| [member.node.0, member.pid, member.reason]);
        self.fill_event(frame, &change.group, counts.map(|count| count as u32).into_iter().chain(members));
        Ok(())
    }

    /// The group of an encoded event, if it is a configuration change.
    pub fn confchg_group(&self, event: &[u8]) -> Option<GroupName> {
        let is_confchg = word(event, self.headers.stride()) == Ok(CONFCHG);
        is_confchg.then(|| self.name(event, self.headers.response()))?
    }

    fn name(&self, frame: &[u8], at: usize) -> Option<GroupName> {
        GroupName::new(frame.get(at + self.stride()..)?.get(..word(frame, at).ok()? as usize)?)
    }

    fn fill_event(&self, mut frame: Frame<'_>, group: &GroupName, fields: impl IntoIterator<Item = u32>) {
        let base = self.headers.response();
        frame.word(base, group.bytes().len() as u32);
        frame.bytes(base + self.stride(), group.bytes());
        frame.words(base + self.name_size(), self.stride(), fields);
    }

    fn stride(&self) -> usize {
        match self.fields {
            Fields::Packed => 4,
            Fields::Aligned | Fields::FlowControl => 8,
        }
    }

    fn flow_control_size(&self) -> usize {
        usize::from(self.fields == Fields::FlowControl) * self.stride()
    }

    fn name_size(&self) -> usize {
        self.stride() + GROUP_NAME_MAX
    }

    fn group_request_size(&self) -> usize {
        self.headers.request() + self.name_size() + self.stride()
    }

    /// Both events start with a header, the group name and three fields.
    fn event_size(&self) -> usize {
        self.headers.response() + self.name_size() + 3 * self.stride()
    }

    fn delivery_shape(&self) -> Shape {
        Shape { id: DELIVER, size: self.event_size() + self.flow_control_size() }
    }
}
