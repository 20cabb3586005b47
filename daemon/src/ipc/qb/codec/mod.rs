//! The messages of corosync 2 and 3, one module per service. No I/O.
//!
//! They are C structures in host byte order, accessed here by offset. A request has its id at offset 0 and its size at
//! 8; responses and events also have an error code at 16. Padding holds garbage. A response must not exceed the size
//! that the library expects.

pub mod cfg;
pub mod cmap;
pub mod cpg;
mod fields;
#[cfg(test)]
mod fuzz;
pub mod quorum;
pub mod setup;
#[cfg(test)]
mod tests;
pub mod votequorum;

use evensong_proto::control::{ControlAnswer, ControlRequest};
use evensong_proto::{Reply, ReplyBody, Request, Service, Status};
use fields::Fields;
pub use fields::Message;

/// The services and the names of their sockets.
pub const SERVICES: [(Service, &str); 5] = [
    (Service::Cmap, "cmap"),
    (Service::Cfg, "cfg"),
    (Service::Cpg, "cpg"),
    (Service::Quorum, "quorum"),
    (Service::Votequorum, "votequorum"),
];
/// The smallest request.
pub const REQUEST_HEADER: u32 = 16;
/// The size of a response that has only a status.
const STATUS: usize = 24;
/// The id of the response to an unknown request.
const UNKNOWN_RESPONSE: u32 = 0;

/// A request that no library sends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Malformed {
    #[error("the request ends before its field at offset {0}")]
    Short(usize),
    #[error("invalid {0} in a request")]
    Field(&'static str),
}

/// What a request asks for.
#[derive(Debug, PartialEq, Eq)]
pub enum Action<'a> {
    /// A request for the node. Its payload, if any, starts at this offset.
    Node { request: Request, payload_at: u32 },
    /// The request fails with this status, without reaching the node.
    Refuse(Status),
    /// `cpg_zcb_alloc`.
    MapBuffer { path: &'a [u8], size: u64 },
    /// `cpg_zcb_free`.
    UnmapBuffer { key: u64 },
    /// `cpg_zcb_mcast_joined`.
    SendBuffer { key: u64 },
}

/// The response that a call expects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Response {
    id: u32,
    /// Its size without a variable part.
    size: usize,
    /// An argument of the request that is needed to encode the response, such as the size of the client's buffer.
    argument: u64,
}

/// A decoded request. Only `cpg_mcast_joined` has no response.
pub type Decoded<'a> = (Action<'a>, Option<Response>);

impl<'a> Action<'a> {
    fn node(request: Request) -> Action<'a> {
        Action::Node { request, payload_at: 0 }
    }

    fn control(request: impl Into<ControlRequest>) -> Action<'a> {
        Action::node(Request::Control(Box::new(request.into())))
    }

    /// Pairs the action with the `id` and `size` of the response that the library expects.
    fn answered(self, id: u32, size: usize) -> Decoded<'a> {
        self.answered_with(id, size, 0)
    }

    fn answered_with(self, id: u32, size: usize, argument: u64) -> Decoded<'a> {
        (self, Some(Response { id, size, argument }))
    }

    /// A later library may know more requests, so an unknown one gets `CS_ERR_INVALID_PARAM` and the connection stays
    /// open.
    fn unknown() -> Decoded<'a> {
        Action::Refuse(Status::InvalidParam).answered(UNKNOWN_RESPONSE, STATUS)
    }
}

/// The protocol state of one connection.
#[derive(Debug)]
pub struct Codec {
    service: Service,
    /// Whether the client is a member of a cpg group.
    joined: bool,
    quorum_model: u32,
}

impl Codec {
    pub fn new(service: Service) -> Codec {
        Codec { service, joined: false, quorum_model: 0 }
    }

    /// The model with which a quorum client initialized.
    pub fn quorum_model(&self) -> u32 {
        self.quorum_model
    }

    /// Whether the request with this id has a response.
    pub fn is_call(&self, id: u32) -> bool {
        self.service != Service::Cpg || id != cpg::request_id::MCAST
    }

    /// How many leading bytes [`Codec::decode`] needs from a request of `len` bytes.
    pub fn arguments_len(&self, len: u32) -> usize {
        (len as usize).min(if self.service == Service::Cpg { cpg::ARGUMENTS_MAX } else { cmap::ARGUMENTS_MAX })
    }

    /// Decodes a request of `len` bytes. `arguments` is a copy of its start, of the length that `arguments_len`
    /// returns.
    #[inline]
    pub fn decode<'a>(&self, arguments: &'a [u8], len: u32) -> Result<Decoded<'a>, Malformed> {
        let fields = Fields(arguments);
        let id = fields.u32(0)?;
        match self.service {
            Service::Cpg => cpg::decode(id, fields, len, self.joined),
            Service::Cmap => cmap::decode(id, fields),
            Service::Cfg => cfg::decode(id, fields),
            Service::Quorum => quorum::decode(id, fields),
            Service::Votequorum => votequorum::decode(id, fields),
            _ => Ok(Action::unknown()),
        }
    }

    /// Encodes a response. It also records a successful join, leave or choice of the quorum model.
    pub fn encode(&mut self, out: &mut Message, response: Response, reply: &Reply) {
        out.start(response.id, response.size).status(reply.error);
        if reply.error != Status::Ok.code() {
            return;
        }
        match (self.service, response.id) {
            (Service::Cpg, cpg::response_id::JOIN | cpg::response_id::LEAVE) => {
                self.joined = response.id == cpg::response_id::JOIN
            }
            (Service::Quorum, quorum::response_id::MODEL) => self.quorum_model = response.argument as u32,
            (Service::Cmap, cmap::response_id::TRACK_ADD | cmap::response_id::TRACK_DELETE) => {
                _ = out.u64(24, response.argument)
            }
            _ => {}
        }
        // A response that has only a status omits the node's answer, such as the new value after `cmap_inc`.
        match &reply.body {
            _ if response.size == STATUS => {}
            ReplyBody::Control(answer) => match &**answer {
                ControlAnswer::Cmap(answer) => cmap::answer(out, answer, response.argument),
                ControlAnswer::Cfg(answer) => cfg::answer(out, answer, response.argument as u32),
                ControlAnswer::Quorum(answer) => quorum::answer(out, answer),
                ControlAnswer::Votequorum(answer) => votequorum::answer(out, answer),
                _ => {}
            },
            body => cpg::answer(out, body),
        }
    }
}
