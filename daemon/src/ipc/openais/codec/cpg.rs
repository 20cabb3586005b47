//! Requests, replies and events of cpg in the wire formats of openais and corosync 1.

use evensong_proto::event::CPG_MEMBERS_MAX;
use evensong_proto::ids::{GroupName, NodeId, GROUP_NAME_MAX, NODES_MAX};
use evensong_proto::request::JOIN_NATIVE_FLAGS;
use evensong_proto::{
    CpgConfchg, Guarantee, IterationKind, Reply, ReplyBody, Request, Status, TotemConfchg, MAX_ATOMIC,
};

use super::{expect_capacity, expect_size, long, payload, word};
use super::{Call, Frame, Headers, Library, Malformed, Overflow, Shape, EVENT_MAX};

const CONFCHG: u32 = 4;
const DELIVER: u32 = 5;
const TOTEM_CONFCHG: u32 = 13;

/// What a request asks for. The ids depend on the release.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Join,
    Leave,
    Mcast,
    Membership,
    Track,
    LocalGet,
    GroupsGet,
    IterationStart,
    IterationNext,
    IterationEnd,
    Finalize,
}

/// Layout of the fields after the header.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fields {
    /// 4 bytes apart.
    Packed,
    /// 8 bytes apart.
    Aligned,
    /// As `Aligned`, plus a flow-control state in deliveries and multicast replies. The daemon always sends "off",
    /// because only a later delivery could clear an "on", and a client that has stopped sending may never get one.
    FlowControl,
}

/// The cpg format of one client.
#[derive(Clone, Copy, Debug)]
pub struct Cpg {
    headers: Headers,
    fields: Fields,
    /// The library of a shared-memory client; `None` for a socket-based client.
    library: Option<Library>,
    /// Whether the client's join request had flags, as it does from corosync 1.3.0. Older libraries fail on a totem
    /// configuration change event.
    has_model: bool,
}

impl Cpg {
    /// The format of a socket-based client. `flow_control` is true for openais 0.80.2 and later. The daemon cannot
    /// detect the release, because earlier releases send identical requests, so the value comes from the setting
    /// `openais_cpg_flow_control`.
    pub fn new(headers: Headers, flow_control: bool) -> Cpg {
        let fields = match (headers, flow_control) {
            (Headers::Wide, true) => Fields::FlowControl,
            (Headers::Wide, false) => Fields::Aligned,
            _ => Fields::Packed,
        };
        Cpg { headers, fields, library: None, has_model: false }
    }

    pub fn shared_memory(library: Library) -> Cpg {
        Cpg { library: Some(library), ..Cpg::new(Headers::Wide, false) }
    }

    pub fn uses_shared_memory(&self) -> bool {
        self.library.is_some()
    }

    fn is_corosync(&self) -> bool {
        matches!(self.library, Some(Library::Corosync { .. }))
    }

    /// The meaning of a request id, and the id of its reply.
    fn kind(&self, id: u32) -> Result<(Kind, u32), Malformed> {
        Ok(match (id, self.library) {
            (0, _) => (Kind::Join, 0),
            (1, _) => (Kind::Leave, 1),
            (2, _) => (Kind::Mcast, 2),
            (3, _) => (Kind::Membership, 3),
            (4 | 5, None) => (Kind::Track, id + 2),
            (6, None) => (Kind::LocalGet, 8),
            (7, None) => (Kind::GroupsGet, 10),
            (4, Some(Library::Openais)) => (Kind::LocalGet, 6),
            (4, Some(Library::Corosync { .. })) => (Kind::LocalGet, 7),
            (5, Some(Library::Corosync { .. })) => (Kind::IterationStart, 9),
            (6, Some(Library::Corosync { .. })) => (Kind::IterationNext, 10),
            (7, Some(Library::Corosync { .. })) => (Kind::IterationEnd, 11),
            (8, Some(Library::Corosync { .. })) => (Kind::Finalize, 12),
            _ => return Err(Malformed::UnknownId(id)),
        })
    }

    /// Decodes a complete request.
    pub fn decode(&mut self, frame: &[u8]) -> Result<Call, Malformed> {
        let ((kind, id), base) = (self.kind(word(frame, self.headers.stride())?)?, self.headers.response());
        // openais 0.77 has the headers of 0.78, but packed fields. The size of the `Track` request, which precedes
        // every join, tells them apart.
        let packed = Cpg { fields: Fields::Packed, ..*self };
        if kind == Kind::Track && frame.len() == packed.group_request_size() {
            *self = packed;
        }
        if kind == Kind::Join {
            self.has_model = self.is_corosync() && frame.len() > self.group_request_size();
        }
        let (header, mut message) = (self.headers.request(), 0);
        let bare = |request| expect_size(frame, header, 0).map(|()| request);
        let iteration = || expect_size(frame, header, 8).and_then(|()| long(frame, header));
        // `body` is the size of the reply without its header.
        let (request, body) = match kind {
            Kind::Join | Kind::Leave | Kind::Track => (self.group_request(kind, frame)?, 0),
            Kind::Mcast => {
                let (guarantee, len) = (Guarantee::from_c(word(frame, base)?), word(frame, base + self.stride())?);
                expect_size(frame, base + 2 * self.stride(), len.into())?;
                message = len as usize;
                let payload = payload(len, self.message_max().min(MAX_ATOMIC as usize));
                (payload.map(|payload| Request::CpgMcast { guarantee, payload }), self.flow_control_size())
            }
            // From corosync 1.2.3 the request has space for a group name, but the library does not fill it in. The
            // daemon's session for this client supplies the name of the group that the client joined last.
            Kind::Membership if self.is_corosync() && frame.len() == header + self.name_size() => {
                (Ok(Request::CpgMembership { group: unnamed() }), (1 + 3 * NODES_MAX) * self.stride())
            }
            // Older libraries send no name and read only the header of the reply.
            Kind::Membership => (bare(Err(Status::Ok))?, 0),
            Kind::LocalGet => (bare(Ok(Request::CpgLocalGet))?, self.stride()),
            Kind::GroupsGet => (bare(Err(Status::NotSupported))?, self.stride()),
            Kind::IterationStart => (self.group_request(kind, frame)?, 8),
            Kind::IterationNext => (Ok(Request::CpgIterationNext { iteration: iteration()? }), self.name_size() + 8),
            Kind::IterationEnd => (Ok(Request::CpgIterationEnd { iteration: iteration()? }), 0),
            Kind::Finalize => (bare(Ok(Request::CpgFinalize))?, 0),
        };
        Ok(Call { request, message, reply: Shape { id, size: base + body } })
    }

    /// A request with a group name and one field: a process id or the type of an iteration.
    fn group_request(&self, kind: Kind, frame: &[u8]) -> Result<Result<Request, Status>, Malformed> {
        let (base, has_flags) = (self.headers.request(), kind == Kind::Join && self.has_model);
        expect_size(frame, self.group_request_size(), if has_flags { 8 } else { 0 })?;
        let flags = if has_flags { word(frame, self.group_request_size())? & !JOIN_NATIVE_FLAGS } else { 0 };
        let group = self.name(frame, base).map(Box::new).ok_or(Status::NameTooLong);
        let iterate = |kind, group| Request::CpgIterationStart { kind, group };
        Ok(match (kind, word(frame, base + self.name_size())?) {
            (Kind::Join, pid) => group.map(|group| Request::CpgJoin { pid, group, flags }),
            (Kind::Leave, pid) => group.map(|group| Request::CpgLeave { pid, group }),
            // The library initializes the group name only for an iteration over one group.
            (Kind::IterationStart, 1) => Ok(iterate(IterationKind::NameOnly, unnamed())),
            (Kind::IterationStart, 2) => group.map(|group| iterate(IterationKind::OneGroup, group)),
            (Kind::IterationStart, 3) => Ok(iterate(IterationKind::All, unnamed())),
            (Kind::IterationStart, _) => Err(Status::InvalidParam),
            // This is a `Track` request, which starts or stops the tracking of configuration changes. Members always
            // receive those, so the request succeeds without any action.
            _ => group.and(Err(Status::Ok)),
        })
    }

    /// Appends the node's reply to the call that has this `shape`.
    pub fn reply(&self, out: &mut Vec<u8>, shape: Shape, reply: &Reply) -> Result<(), Overflow> {
        let (base, mut frame) = (self.headers.response(), self.headers.frame(out, shape, reply.error));
        match &reply.body {
            ReplyBody::NodeId(node) => frame.word(base, node.0),
            ReplyBody::Iteration(iteration) => frame.bytes(base, &iteration.to_ne_bytes()),
            ReplyBody::IterationItem { group, node, pid } => {
                frame.words(base + self.name_size(), 4, [node.0, *pid]);
                self.fill_event(frame, group, []);
            }
            ReplyBody::CpgMembership(members) => {
                expect_capacity(&[members.len()], CPG_MEMBERS_MAX)?;
                let fields = members.iter().flat_map(|member| [member.node.0, member.pid, member.reason]);
                frame.words(base, self.stride(), [members.len() as u32].into_iter().chain(fields));
            }
            _ => {}
        }
        Ok(())
    }

    /// Appends a totem configuration change, if the library knows that event.
    pub fn totem_confchg(&self, out: &mut Vec<u8>, change: &TotemConfchg) -> Result<(), Overflow> {
        if self.has_model {
            let count = change.members.len();
            expect_capacity(&[count], CPG_MEMBERS_MAX)?;
            let shape = Shape { id: TOTEM_CONFCHG, size: 48 + 4 * count };
            let mut frame = self.headers.frame(out, shape, Status::Ok.code());
            frame.word(24, change.ring.rep.0);
            frame.bytes(32, &change.ring.seq.to_ne_bytes());
            frame.words(40, 4, [count as u32].into_iter().chain(change.members.iter().map(|node| node.0)));
        }
        Ok(())
    }

    /// Appends the part of a delivery that precedes its message of `len` bytes.
    pub fn deliver(
        &self,
        out: &mut Vec<u8>,
        group: &GroupName,
        (node, pid): (NodeId, u32),
        len: usize,
    ) -> Result<(), Overflow> {
        let frame = self.headers.delivery(out, self.delivery_shape(), len, self.message_max())?;
        self.fill_event(frame, group, [len as u32, node.0, pid]);
        Ok(())
    }

    /// Appends a configuration change.
    pub fn confchg(&self, out: &mut Vec<u8>, change: &CpgConfchg) -> Result<(), Overflow> {
        // The counts are ordered members, joined, left, but the lists are ordered members, left, joined.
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

    /// Deliveries and configuration changes both start with a header, the group name and three fields.
    fn event_size(&self) -> usize {
        self.headers.response() + self.name_size() + 3 * self.stride()
    }

    fn message_max(&self) -> usize {
        self.library.map_or(EVENT_MAX, Library::event_max) - self.delivery_shape().size
    }

    fn delivery_shape(&self) -> Shape {
        Shape { id: DELIVER, size: self.event_size() + self.flow_control_size() }
    }
}

fn unnamed() -> Box<GroupName> {
    Box::new(GroupName::new(&[]).expect("the empty name fits"))
}
